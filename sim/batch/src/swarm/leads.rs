//! The situations that a search has reached, how to get back to each, and what was tried there.
//!
//! A run returns to a situation by repeating the run that reached it, and then does something that
//! was not yet done there (Ecoffet et al., "First return, then explore", Nature 590, 2021). So a
//! situation that lasts 200 µs gets as many tries as one of ten seconds, and one that takes three
//! things in a row has to be reached by luck only once.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use rebound_engine::Duration;
use rebound_generate::Draw;
use rebound_generate::swarm::{Disturbance, Feature, Scene, Side, Swarm};

use super::coverage::{Route, Situation};
use super::hunt::Trial;

/// The most situations that are kept, which bounds the memory of a search.
const MOST_LEADS: usize = 4_096;

/// A run, and the situations that it went through, by their places among the leads.
struct Path {
    trial: Trial,
    scenes: Vec<(usize, Scene)>,
}

/// A situation.
struct Lead {
    /// A run that reached it with the fewest things, and the scene in which it did.
    path: Arc<Path>,
    scene: usize,
    /// How many things that took.
    depth: usize,
    is_delicate: bool,
    /// What was not yet tried in it. When all was, all is tried again.
    untried: Vec<(Feature, Side)>,
    /// How many runs returned to it, and how many of these saw something new.
    tries: u64,
    gains: u64,
}

/// The situations of a search.
#[derive(Default)]
pub(super) struct Leads {
    places: BTreeMap<Situation, usize>,
    leads: Vec<Lead>,
}

impl Leads {
    pub(super) fn is_empty(&self) -> bool {
        self.leads.is_empty()
    }

    /// Takes in the route of a run, and whether it saw something new.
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
                // The scenes after it would be those of things that are not repeated.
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

    /// A run that returns to a situation and tries something there; none if nothing can be tried.
    /// What is left of its budget goes to the other situations on that path.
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

    /// Most runs return to where the scenario comes by itself, a fifth also to what takes one thing,
    /// and so on: there are ever more situations, and each matters less.
    fn choose(&self, budget: usize, draw: &mut Draw) -> Option<usize> {
        let deepest = (1..budget).take_while(|_| draw.once_in(5)).count();
        let weight = |lead: &Lead| u64::from(lead.depth <= deepest) * lead.weight();
        weighted(&self.leads, weight, draw)
    }

    /// A scene of a path: a delicate one, or any by its length.
    fn elsewhere<'p>(&self, path: &'p Path, draw: &mut Draw) -> Option<&'p (usize, Scene)> {
        let aims = draw.once_in(2);
        let delicate = |(place, _): &(usize, _)| u64::from(aims && self.leads[*place].is_delicate);
        let length = |(_, scene): &(_, Scene)| scene.until.since(scene.from).as_nanos();
        let drawn = weighted(&path.scenes, delicate, draw);
        let drawn = drawn.or_else(|| weighted(&path.scenes, length, draw))?;
        path.scenes.get(drawn)
    }
}

/// The place of one of them, drawn by weight; none if nothing has any.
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
    /// The things that lead to a scene.
    fn up_to(&self, scene: usize) -> impl Iterator<Item = &Disturbance> {
        let from = self.scenes[scene].1.from;
        (self.trial.added.iter()).filter(move |thing| thing.begins_by(from))
    }
}

impl Lead {
    /// How likely the next try is to see something new, by the rule of succession. A short situation
    /// outside a failover, such as a replica that reconnects, counts a tenth.
    fn weight(&self) -> u64 {
        let scene = &self.path.scenes[self.scene].1;
        let is_long = scene.until.since(scene.from) >= Duration::millis(500);
        let worth = if self.is_delicate || is_long { 10 } else { 1 };
        worth * (1 + 1_000_000 * (1 + self.gains) / (2 + self.tries))
    }

    /// Something that was not yet tried here.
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
