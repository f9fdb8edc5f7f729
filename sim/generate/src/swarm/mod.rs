//! Random injections for the fault search.
//!
//! A run adds a few [`Disturbance`]s, each of one [`Feature`]. They are aimed at a [`Scene`] of an
//! earlier run, or placed without feedback ([`Aim`]).
//!
//! Injections become ordinary timeline items and client groups, so each run is a self-contained
//! scenario that can be replayed without this module.

mod disturbance;
mod feature;
mod moment;
mod scene;
mod steps;

use std::sync::Arc;

use rebound_sim::scenario::{Occasion, Plan, parse};
use rebound_sim::valkey::NodeId;
use serde_json::{Value, json};

pub use disturbance::Disturbance;
pub use feature::Feature;
pub use moment::SENTINEL_DECIDES;
pub use scene::{Scene, Side};

use crate::draw::Draw;
use moment::Moment;
use steps::{NEWCOMERS, Stage};

/// The placement of injections without feedback from earlier runs.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Aim {
    /// At a uniformly random time and node.
    Anywhere,
    /// On failover triggers and near the operator's steps. Each run enables about half of the
    /// features, and so gets more of each (Groce et al., "Swarm testing", ISSTA 2012).
    Moments,
}

/// A generator of injections for one base scenario.
pub struct Swarm {
    plan: Arc<Plan>,
    written: Value,
    /// The times of the scenario's own steps, in nanoseconds.
    steps: Vec<u64>,
    features: Vec<Feature>,
    budget: usize,
}

/// The maximum length of a timeline.
const MOST_ITEMS: usize = 1_000;

impl Swarm {
    /// Creates a generator that adds up to `budget` injections to each run of `plan`.
    pub fn new(plan: &Arc<Plan>, budget: u32) -> Swarm {
        let mut written = Value::Object(plan.written_for_runs());
        if !written["timeline"].is_array() {
            written["timeline"] = json!([]);
        }
        let steps = plan.timeline.iter().filter_map(|item| match item.occasion {
            Occasion::At(at) => Some((at + item.after).nanos()),
            Occasion::When { .. } => None,
        });
        let mut swarm = Swarm {
            plan: Arc::clone(plan),
            written,
            steps: steps.collect(),
            features: Feature::all().filter(|one| one.fits(plan)).collect(),
            budget: budget as usize,
        };
        if !swarm.has_room_for_newcomers() {
            swarm.features.retain(|one| *one != Feature::Newcomers);
        }
        swarm
    }

    /// Returns whether the scenario stays within its limits of clients, keys and memory with the
    /// most newcomers possible.
    fn has_room_for_newcomers(&self) -> bool {
        let Some(groups) = self.written["clients"].as_array() else {
            return false;
        };
        let copies = self.budget * NEWCOMERS.div_ceil(groups.len().max(1));
        let crowd = groups.iter().cycle().take(copies * groups.len());
        let crowd = crowd.cloned().map(|mut group| {
            group["count"] = json!(1);
            group
        });
        let mut scenario = self.written.clone();
        self.admit(&mut scenario, crowd);
        parse(&scenario.to_string(), &self.plan.path).is_ok()
    }

    /// Returns the maximum number of injections per run.
    pub fn budget(&self) -> usize {
        self.budget
    }

    /// Returns the features that apply to the scenario.
    pub fn features(&self) -> &[Feature] {
        &self.features
    }

    /// Returns a full budget of injections, placed without feedback.
    pub fn blind(&self, aim: Aim, draw: &mut Draw) -> Vec<Disturbance> {
        let mut features = self.features.clone();
        features.retain(|_| aim == Aim::Anywhere || draw.once_in(2));
        if features.is_empty() {
            return Vec::new();
        }
        let mut scene = Scene::opening(&self.plan);
        let nodes: Vec<NodeId> = scene.nodes().collect();
        let thing = |_| {
            let feature = *draw.entry(&features);
            let any_time = draw.between(0, feature.end(&self.plan) / 1_000) * 1_000;
            let step = if self.steps.is_empty() {
                any_time
            } else {
                *draw.entry(&self.steps)
            };
            let node = *draw.entry(&nodes);
            scene.about[0] = Some(node);
            let moment = match aim {
                Aim::Anywhere => Moment::at(any_time),
                Aim::Moments if draw.once_in(4) => Moment::near(step, draw),
                Aim::Moments => Moment::on_occasion(&self.plan, node, step, draw),
            };
            let side = *draw.entry(&Side::BOTH);
            self.thing((feature, side), &scene, moment, draw)
        };
        (0..self.budget).map(thing).collect()
    }

    /// Returns an injection of one feature, aimed at one side of a scene of an earlier run.
    pub fn aimed(&self, what: (Feature, Side), scene: &Scene, draw: &mut Draw) -> Disturbance {
        let moment = Moment::within(&self.plan, scene, what.0.end(&self.plan), draw);
        self.thing(what, scene, moment, draw)
    }

    /// Returns injections that help `thing` to have a visible effect. Each is added at random:
    ///
    /// - if the scene `is_calm`, a failover on the same nodes within a second;
    /// - newcomers, because a fault that no client meets does no harm;
    /// - different settings, from the start of the run.
    pub fn company(
        &self,
        thing: &Disturbance,
        scene: &Scene,
        is_calm: bool,
        draw: &mut Draw,
    ) -> Vec<Disturbance> {
        let scene = Scene {
            about: thing.nodes.map(Some),
            ..scene.clone()
        };
        let mut company = Vec::new();
        let mut add = |feature, moment: &Moment, draw: &mut Draw| {
            if self.features.contains(&feature) {
                let side = *draw.entry(&Side::BOTH);
                company.push(self.thing((feature, side), &scene, moment.clone(), draw));
            }
        };
        let mut failovers = self.features.clone();
        failovers.retain(|one| one.is_failover());
        let mut moment = thing.moment.clone();
        if is_calm && !thing.feature.is_failover() && !failovers.is_empty() && draw.once_in(2) {
            moment = moment.after(draw.between(0, 10) * 100_000_000);
            add(*draw.entry(&failovers), &moment, draw);
        }
        if !draw.once_in(3) {
            add(Feature::Newcomers, &moment, draw);
        }
        if draw.once_in(3) {
            add(Feature::ConfigSet, &Moment::at(0), draw);
        }
        company
    }

    fn thing(
        &self,
        (feature, side): (Feature, Side),
        scene: &Scene,
        moment: Moment,
        draw: &mut Draw,
    ) -> Disturbance {
        let (node, other) = scene.pair(side, draw);
        let stage = Stage {
            plan: &self.plan,
            scene,
            node,
            other,
        };
        Disturbance {
            feature,
            moment,
            nodes: [node, other],
            steps: stage.steps(feature, draw),
        }
    }

    /// Returns the scenario with the `added` injections.
    pub fn scenario(&self, added: &[Disturbance]) -> Value {
        let mut scenario = self.written.clone();
        let end = |one: &Disturbance| one.feature.end(&self.plan);
        let (clients, others): (Vec<_>, Vec<_>) =
            (added.iter()).partition(|one| one.feature == Feature::Newcomers);
        if let Some(timeline) = scenario["timeline"].as_array_mut() {
            let room = MOST_ITEMS.saturating_sub(timeline.len());
            timeline.extend(others.iter().flat_map(|one| one.items(end(one))).take(room));
        }
        let groups = clients.iter().flat_map(|one| one.groups(end(one)));
        self.admit(&mut scenario, groups);
        scenario
    }

    /// Adds groups under unused names, so that a search's output can itself be searched.
    fn admit(&self, scenario: &mut Value, groups: impl Iterator<Item = Value>) {
        let is_free = |name: &String| self.plan.groups.iter().all(|group| group.name != *name);
        let names = (1..).map(|n| format!("newcomer-{n}")).filter(is_free);
        if let Some(Value::Array(clients)) = scenario.get_mut("clients") {
            clients.extend(groups.zip(names).map(|(mut group, name)| {
                group["name"] = json!(name);
                group
            }));
        }
    }
}

#[cfg(test)]
mod tests;
