//! The corpus: the abstract states that a search has reached, a run that leads to each, and the
//! injections tried there.
//!
//! A trial returns to a state by repeating the run that reached it, then injects something not yet
//! tried there (Ecoffet et al., "First return, then explore", Nature 590, 2021). So a state that
//! lasts 200 µs gets as many tries as one that lasts ten seconds, and one that needs three
//! injections in a row has to be reached by luck only once.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use rebound_engine::Duration;
use rebound_generate::Draw;
use rebound_generate::swarm::{Disturbance, Feature, Scene, Side, Swarm};

use super::coverage::{Route, Situation};
use super::trial::Trial;

/// The maximum number of entries, which bounds the memory of a search.
const MOST_LEADS: usize = 4_096;

/// A trial with its scenes, each paired with the index of its corpus entry.
struct Path {
    trial: Trial,
    scenes: Vec<(usize, Scene)>,
}

/// The record of one abstract state.
struct Lead {
    /// A run that reached the state with the fewest injections. `scene` indexes its scenes.
    path: Arc<Path>,
    scene: usize,
    /// The number of injections needed to reach the state.
    depth: usize,
    is_delicate: bool,
    /// The injections not yet tried here. The list is refilled when it runs out.
    untried: Vec<(Feature, Side)>,
    /// The number of trials that returned here. `gains` of them found something new.
    tries: u64,
    gains: u64,
}

#[derive(Default)]
pub(super) struct Leads {
    places: BTreeMap<Situation, usize>,
    leads: Vec<Lead>,
}

impl Leads {
    pub(super) fn is_empty(&self) -> bool {
        self.leads.is_empty()
    }

    /// Adds the states of a run. `is_new` says whether the run found something new.
    pub(super) fn add(&mut self, trial: &Trial, route: &Route, is_new: bool) {
        if let Some(lead) = trial.lead {
            self.leads[lead].gains += u64::from(is_new);
        }
        let mut scenes = Vec::new();
        let mut delicate = Vec::new();
        for (situation, scene) in route {
            let next = self.places.len();
            let place = match self.places.entry(situation.clone()) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(new) if next < MOST_LEADS => *new.insert(next),
                Entry::Vacant(_) => continue,
            };
            scenes.push((place, scene.clone()));
            delicate.push(situation.is_delicate());
        }
        let trial = trial.clone();
        let path = Arc::new(Path { trial, scenes });
        for (scene, (place, _)) in path.scenes.iter().enumerate() {
            let (depth, path) = (path.up_to(scene).count(), Arc::clone(&path));
            match self.leads.get_mut(*place) {
                Some(lead) if lead.depth < depth => {}
                // Its later scenes would depend on injections that are not repeated.
                Some(lead) if lead.depth == depth && depth < path.trial.added.len() => {}
                Some(lead) => (lead.path, lead.scene, lead.depth) = (path, scene, depth),
                None => self.leads.push(Lead {
                    path,
                    scene,
                    depth,
                    is_delicate: delicate[scene],
                    untried: Vec::new(),
                    tries: 0,
                    gains: 0,
                }),
            }
        }
    }

    /// Returns a trial that goes back to a state and injects something there, or `None` if nothing
    /// can be injected. The remaining budget goes to other states of the same run.
    pub(super) fn follow(&mut self, swarm: &Swarm, draw: &mut Draw) -> Option<Trial> {
        let place = self.choose(swarm.budget(), draw)?;
        let lead = &mut self.leads[place];
        lead.tries += 1;
        let path = Arc::clone(&lead.path);
        let scene = &path.scenes[lead.scene].1;
        let thing = swarm.aimed(lead.next(swarm, draw)?, scene, draw);
        let company = swarm.company(&thing, scene, !lead.is_delicate, draw);
        let added = path
            .up_to(lead.scene)
            .cloned()
            .chain([thing])
            .chain(company);
        let mut added: Vec<Disturbance> = added.take(swarm.budget()).collect();
        while added.len() < swarm.budget() {
            let (other, scene) = self.elsewhere(&path, draw)?;
            added.push(swarm.aimed(self.leads[*other].next(swarm, draw)?, scene, draw));
        }
        Some(Trial {
            added,
            seed: path.trial.seed,
            lead: Some(place),
        })
    }

    /// Picks an entry. Most trials return to states that need no injection, a fifth also to those
    /// that need one, and so on: deeper states are more numerous and each matters less.
    fn choose(&self, budget: usize, draw: &mut Draw) -> Option<usize> {
        let deepest = (1..budget).take_while(|_| draw.once_in(5)).count();
        let weight = |lead: &Lead| u64::from(lead.depth <= deepest) * lead.weight();
        weighted(&self.leads, weight, draw)
    }

    /// Picks a scene of `path`: either one during a failover, or any, weighted by duration.
    fn elsewhere<'p>(&self, path: &'p Path, draw: &mut Draw) -> Option<&'p (usize, Scene)> {
        let aims = draw.once_in(2);
        let delicate = |(place, _): &(usize, _)| u64::from(aims && self.leads[*place].is_delicate);
        let length = |(_, scene): &(_, Scene)| scene.until.since(scene.from).as_nanos();
        let drawn = weighted(&path.scenes, delicate, draw);
        let drawn = drawn.or_else(|| weighted(&path.scenes, length, draw))?;
        path.scenes.get(drawn)
    }
}

/// Picks an index by weight. Returns `None` if all weights are zero.
fn weighted<T>(all: &[T], weight: impl Fn(&T) -> u64, draw: &mut Draw) -> Option<usize> {
    let total: u64 = all.iter().map(&weight).sum();
    let drawn = draw.between(0, total.checked_sub(1)?);
    let mut sum = 0;
    all.iter().position(|one| {
        sum += weight(one);
        drawn < sum
    })
}

impl Path {
    /// Returns the injections that precede a scene.
    fn up_to(&self, scene: usize) -> impl Iterator<Item = &Disturbance> {
        let from = self.scenes[scene].1.from;
        (self.trial.added.iter()).filter(move |thing| thing.begins_by(from))
    }
}

impl Lead {
    /// Estimates the chance that the next try finds something new, by Laplace's rule of succession.
    /// A short state outside a failover, such as a replica reconnecting, counts a tenth.
    fn weight(&self) -> u64 {
        let scene = &self.path.scenes[self.scene].1;
        let is_long = scene.until.since(scene.from) >= Duration::millis(500);
        let worth = if self.is_delicate || is_long { 10 } else { 1 };
        worth * (1 + 1_000_000 * (1 + self.gains) / (2 + self.tries))
    }

    /// Picks an injection that has not been tried here.
    fn next(&mut self, swarm: &Swarm, draw: &mut Draw) -> Option<(Feature, Side)> {
        if self.untried.is_empty() {
            let at_both = |feature: &Feature| Side::BOTH.map(|side| (*feature, side));
            self.untried = swarm.features().iter().flat_map(at_both).collect();
        }
        let last = self.untried.len().checked_sub(1)?;
        let drawn = draw.between(0, last as u64);
        Some(self.untried.swap_remove(drawn as usize))
    }
}

#[cfg(test)]
mod tests;
