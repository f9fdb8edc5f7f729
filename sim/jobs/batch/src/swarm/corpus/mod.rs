//! The fuzzer's corpus: the abstract states that it has reached, a run that leads to each, and the
//! injections tried there.
//!
//! A trial returns to a state by repeating the run that reached it, then injects something not yet
//! tried there (Ecoffet et al., "First return, then explore", Nature 590, 2021). So a state that
//! lasts 200 µs gets as many tries as one that lasts ten seconds, and one that needs three
//! injections in a row has to be reached by luck only once.
//!
//! A *scene* is the interval in which one run stays in one abstract state.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use rebound_engine::Duration;
use rebound_generate::Draw;
use rebound_generate::swarm::{
    FaultInjection, FaultInjectionGenerator, FaultTargetSelector, Feature, StableRoleInterval,
};
use rebound_pool::sinks::coverage::{AbstractDeploymentState, AbstractStateSequence};

use super::trial::FaultSearchTrial;

/// The maximum number of entries, which bounds the memory of a search.
const MAX_ENTRIES: usize = 4_096;

/// A trial with its scenes, each paired with the index of its corpus entry.
struct CorpusTrial {
    trial: FaultSearchTrial,
    scenes: Vec<(usize, StableRoleInterval)>,
}

/// The record of one abstract state.
struct CorpusEntry {
    /// A run that reached the state with the fewest injections. `scene` indexes its scenes.
    path: Arc<CorpusTrial>,
    scene: usize,
    /// The number of injections needed to reach the state.
    depth: usize,
    in_failover: bool,
    /// The injections not yet tried here. The list is refilled when it runs out.
    untried_injections: Vec<(Feature, FaultTargetSelector)>,
    /// The number of trials that returned here. `gains` of them found something new.
    tries: u64,
    gains: u64,
}

#[derive(Default)]
pub(super) struct Corpus {
    indices: BTreeMap<AbstractDeploymentState, usize>,
    entries: Vec<CorpusEntry>,
}

impl Corpus {
    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Adds the states of a run. `is_new` says whether the run found something new.
    /// `route` pairs each state with its scene: the interval that the run spent in it.
    pub(super) fn add(
        &mut self,
        trial: &FaultSearchTrial,
        route: &AbstractStateSequence,
        is_new: bool,
    ) {
        if let Some(entry) = trial.entry {
            self.entries[entry].gains += u64::from(is_new);
        }

        // Give each state an index. New states are dropped once the corpus is full.
        let mut scenes = Vec::new();
        let mut in_failover = Vec::new();
        for (state, scene) in route {
            let next = self.indices.len();
            let index = match self.indices.entry(state.clone()) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(new) if next < MAX_ENTRIES => *new.insert(next),
                Entry::Vacant(_) => continue,
            };
            scenes.push((index, scene.clone()));
            in_failover.push(state.in_failover());
        }

        // Each state keeps a run that reaches it with the fewest injections.
        let trial = trial.clone();
        let path = Arc::new(CorpusTrial { trial, scenes });
        for (scene, (index, _)) in path.scenes.iter().enumerate() {
            let depth = path.up_to(scene).count();
            let path = Arc::clone(&path);
            match self.entries.get_mut(*index) {
                Some(entry) if entry.depth < depth => {}
                // On a tie, a run with further injections loses: its later scenes depend on
                // injections that a follow-up trial does not repeat.
                Some(entry) if entry.depth == depth && depth < path.trial.injections.len() => {}
                Some(entry) => {
                    entry.path = path;
                    entry.scene = scene;
                    entry.depth = depth;
                }
                // New indices were assigned in the order of the scenes, so this entry gets `index`.
                None => self.entries.push(CorpusEntry {
                    path,
                    scene,
                    depth,
                    in_failover: in_failover[scene],
                    untried_injections: Vec::new(),
                    tries: 0,
                    gains: 0,
                }),
            }
        }
    }

    /// Returns a trial that goes back to a state and injects something there, or `None` if nothing
    /// can be injected. The remaining budget goes to other states of the same run.
    pub(super) fn follow_up_trial(
        &mut self,
        generator: &FaultInjectionGenerator,
        draw: &mut Draw,
    ) -> Option<FaultSearchTrial> {
        let index = self.choose(generator.budget, draw)?;
        let entry = &mut self.entries[index];
        entry.tries += 1;
        let path = Arc::clone(&entry.path);
        let scene = &path.scenes[entry.scene].1;

        // Repeat the injections that led to the state, then add one that is aimed at it.
        let injection = generator.aimed(entry.next(generator, draw)?, scene, draw);
        let companions =
            generator.companion_injections(&injection, scene, !entry.in_failover, draw);
        let added = path
            .up_to(entry.scene)
            .cloned()
            .chain([injection])
            .chain(companions);
        let mut added: Vec<FaultInjection> = added.take(generator.budget).collect();

        while added.len() < generator.budget {
            let (other, scene) = self.pick_scene(&path, draw)?;
            added.push(generator.aimed(self.entries[*other].next(generator, draw)?, scene, draw));
        }
        Some(FaultSearchTrial {
            injections: added,
            // Another seed would change the timing, and might not reach the state.
            seed: path.trial.seed,
            entry: Some(index),
        })
    }

    /// Picks an entry. Most trials return to states that need no injection, a fifth also to those
    /// that need one, and so on: deeper states are more numerous and each matters less.
    fn choose(&self, budget: usize, draw: &mut Draw) -> Option<usize> {
        let deepest = (1..budget).take_while(|_| draw.once_in(5)).count();
        let weight = |entry: &CorpusEntry| u64::from(entry.depth <= deepest) * entry.weight();
        pick_by_weight(&self.entries, weight, draw)
    }

    /// Picks a scene of `path`: either one during a failover, or any, weighted by duration.
    fn pick_scene<'p>(
        &self,
        path: &'p CorpusTrial,
        draw: &mut Draw,
    ) -> Option<&'p (usize, StableRoleInterval)> {
        let aims = draw.once_in(2);
        let critical =
            |(index, _): &(usize, _)| u64::from(aims && self.entries[*index].in_failover);
        let length =
            |(_, scene): &(_, StableRoleInterval)| scene.until.since(scene.from).as_nanos();
        let drawn = pick_by_weight(&path.scenes, critical, draw);
        let drawn = drawn.or_else(|| pick_by_weight(&path.scenes, length, draw))?;
        path.scenes.get(drawn)
    }
}

/// Picks an index by weight. Returns `None` if all weights are zero.
fn pick_by_weight<T>(all: &[T], weight: impl Fn(&T) -> u64, draw: &mut Draw) -> Option<usize> {
    let total: u64 = all.iter().map(&weight).sum();
    let drawn = draw.between(0, total.checked_sub(1)?);
    let mut sum = 0;
    all.iter().position(|one| {
        sum += weight(one);
        drawn < sum
    })
}

impl CorpusTrial {
    /// Returns the injections that precede a scene.
    fn up_to(&self, scene: usize) -> impl Iterator<Item = &FaultInjection> {
        let from = self.scenes[scene].1.from;
        (self.trial.injections.iter()).filter(move |injection| injection.begins_by(from))
    }
}

impl CorpusEntry {
    /// Estimates the chance that the next try finds something new, by Laplace's rule of succession.
    /// A short state outside a failover, such as a replica reconnecting, counts a tenth.
    fn weight(&self) -> u64 {
        let scene = &self.path.scenes[self.scene].1;
        let is_long = scene.until.since(scene.from) >= Duration::millis(500);
        let worth = if self.in_failover || is_long { 10 } else { 1 };
        // The weight never drops to zero, so an exhausted state can still be picked.
        worth * (1 + 1_000_000 * (1 + self.gains) / (2 + self.tries))
    }

    /// Picks an injection that has not been tried here.
    fn next(
        &mut self,
        generator: &FaultInjectionGenerator,
        draw: &mut Draw,
    ) -> Option<(Feature, FaultTargetSelector)> {
        if self.untried_injections.is_empty() {
            let at_both =
                |feature: &Feature| FaultTargetSelector::BOTH.map(|side| (*feature, side));
            self.untried_injections = generator.features.iter().flat_map(at_both).collect();
        }
        let last = self.untried_injections.len().checked_sub(1)?;
        let drawn = draw.between(0, last as u64);
        Some(self.untried_injections.swap_remove(drawn as usize))
    }
}

#[cfg(test)]
mod tests;
