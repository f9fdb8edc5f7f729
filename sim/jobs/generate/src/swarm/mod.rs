//! Random faults and operator commands for the fault search.
//!
//! A run adds a few [`FaultInjection`]s, each of one [`Feature`]. They are aimed at a
//! *scene* ([`StableRoleInterval`]) of an earlier run, or placed without feedback.
//!
//! Injections become ordinary timeline items and client groups, so each run is a self-contained
//! scenario that can be replayed without this module.

mod cluster;
mod feature;
mod injection;
mod operator_write;
mod overlap;
mod resharding;
mod scene;
mod site;
mod start;

use std::sync::Arc;

use rebound_sim::scenario::{Plan, StepTiming, validate_document};
use rebound_sim::valkey::NodeId;
use serde_json::{Value, json};

pub use feature::Feature;
pub use injection::FaultInjection;
pub use scene::{FaultTargetSelector, StableRoleInterval};
pub use start::{FaultStartCondition, SENTINEL_DECISIONS, short_delay};

use crate::draw::Draw;
use site::{FaultTargetContext, NEWCOMERS};

/// A generator of injections for one base scenario.
pub struct FaultInjectionGenerator {
    plan: Arc<Plan>,
    written: Value,
    /// The times of the scenario's own steps, in nanoseconds.
    steps: Vec<u64>,
    /// The features that apply to the scenario.
    pub features: Vec<Feature>,
    /// The maximum number of injections per run.
    pub budget: usize,
    real_servers: bool,
}

/// The maximum length of a timeline.
const MAX_ITEMS: usize = 1_000;

impl FaultInjectionGenerator {
    /// Creates a generator that adds up to `budget` injections to each run of `plan`.
    pub fn new(plan: &Arc<Plan>, budget: u32) -> FaultInjectionGenerator {
        let mut written = Value::Object(plan.runnable_fields());
        // Omitted phases would follow the injections, and move the scenes at which those are aimed.
        if plan.document.phases.load_until.is_none() {
            written["phases"] = plan.spelled_out(plan.version)["phases"].take();
        }
        if !written["timeline"].is_array() {
            written["timeline"] = json!([]);
        }
        let steps = plan.timeline.iter().filter_map(|item| match item.occasion {
            StepTiming::At(at) => Some((at + item.after).nanos()),
            StepTiming::When { .. } | StepTiming::Then(_) => None,
        });
        let mut generator = FaultInjectionGenerator {
            plan: Arc::clone(plan),
            written,
            steps: steps.collect(),
            features: Feature::all()
                .filter(|one| one.applies_to(plan, false))
                .collect(),
            budget: budget as usize,
            real_servers: false,
        };
        if !generator.has_room_for_newcomers() {
            generator.features.retain(|one| *one != Feature::Newcomers);
        }
        generator
    }

    /// Like [`new`](Self::new), with the injections that only real servers can run.
    pub fn for_real_servers(plan: &Arc<Plan>, budget: u32) -> FaultInjectionGenerator {
        let mut generator = FaultInjectionGenerator::new(plan, budget);
        let more = Feature::all().filter(|one| one.needs_real_servers());
        generator.features.extend(more);
        generator.features.retain(|one| one.applies_to(plan, true));
        generator.real_servers = true;
        generator
    }

    /// Returns whether the scenario stays within its limits of clients, keys and memory with the
    /// most newcomers possible.
    fn has_room_for_newcomers(&self) -> bool {
        let Some(groups) = self.written["clients"].as_array() else {
            return false;
        };
        let copies = self.budget * NEWCOMERS.div_ceil(groups.len().max(1));
        let newcomers = groups.iter().cycle().take(copies * groups.len());
        let newcomers = newcomers.cloned().map(|mut group| {
            group["count"] = json!(1);
            group
        });
        let mut scenario = self.written.clone();
        self.add_groups(&mut scenario, newcomers);
        validate_document(&scenario, &self.plan.path).is_ok()
    }

    /// Returns a full budget of injections, at uniformly random times and nodes.
    pub fn blind(&self, draw: &mut Draw) -> Vec<FaultInjection> {
        self.blind_with(&self.features, draw, |any_time, _, _, _| {
            FaultStartCondition::at(any_time)
        })
    }

    /// Like [`blind`](Self::blind), with other `features` and starts. `start` receives a random time,
    /// that of a random step, and the node.
    pub fn blind_with(
        &self,
        features: &[Feature],
        draw: &mut Draw,
        start: impl Fn(u64, u64, NodeId, &mut Draw) -> FaultStartCondition,
    ) -> Vec<FaultInjection> {
        if features.is_empty() {
            return Vec::new();
        }

        let mut scene = StableRoleInterval::opening(&self.plan);
        let nodes: Vec<NodeId> = scene.nodes().collect();
        let injection = |_| {
            let feature = *draw.entry(features);
            let any_time =
                draw.between(0, feature.end(&self.plan, self.real_servers) / 1_000) * 1_000;
            let step = if self.steps.is_empty() {
                any_time
            } else {
                *draw.entry(&self.steps)
            };
            let node = *draw.entry(&nodes);
            scene.about[0] = Some(node);

            let start = start(any_time, step, node, draw);
            let side = *draw.entry(&FaultTargetSelector::BOTH);
            self.inject((feature, side), &scene, start, draw)
        };
        (0..self.budget).map(injection).collect()
    }

    /// Returns an injection of one feature, aimed at one side of a scene of an earlier run.
    pub fn aimed(
        &self,
        what: (Feature, FaultTargetSelector),
        scene: &StableRoleInterval,
        draw: &mut Draw,
    ) -> FaultInjection {
        let start = FaultStartCondition::within(
            &self.plan,
            scene,
            what.0.end(&self.plan, self.real_servers),
            draw,
        );
        self.inject(what, scene, start, draw)
    }

    /// Returns injections that help `injection` to have a visible effect. Each is added at random:
    ///
    /// - in a real cluster, two changes of the topology that overlap with a bus fault;
    /// - if the scene `outside_failover`, a failover on the same nodes within a second;
    /// - newcomers, because a fault that no client meets does no harm;
    /// - different settings, from the start of the run.
    pub fn companion_injections(
        &self,
        injection: &FaultInjection,
        scene: &StableRoleInterval,
        outside_failover: bool,
        draw: &mut Draw,
    ) -> Vec<FaultInjection> {
        let scene = StableRoleInterval {
            about: injection.nodes.map(Some),
            ..scene.clone()
        };
        let mut companions = Vec::new();
        if self.features.contains(&Feature::BusFault) && draw.once_in(2) {
            companions.extend(self.changes_under_bus_fault(injection.start.at, &scene, draw));
        }

        let mut add = |feature, start: &FaultStartCondition, draw: &mut Draw| {
            if self.features.contains(&feature) {
                let side = *draw.entry(&FaultTargetSelector::BOTH);
                companions.push(self.inject((feature, side), &scene, start.clone(), draw));
            }
        };

        let mut failovers = self.features.clone();
        failovers.retain(|feature| feature.is_failover());
        let mut start = injection.start.clone();
        if outside_failover
            && !injection.feature.is_failover()
            && !failovers.is_empty()
            && draw.once_in(2)
        {
            start = start.delayed_by(draw.between(0, 10) * 100_000_000);
            add(*draw.entry(&failovers), &start, draw);
        }

        if !draw.once_in(3) {
            add(Feature::Newcomers, &start, draw);
        }
        if draw.once_in(3) {
            add(Feature::ConfigSet, &FaultStartCondition::at(0), draw);
        }
        companions
    }

    fn inject(
        &self,
        (feature, side): (Feature, FaultTargetSelector),
        scene: &StableRoleInterval,
        start: FaultStartCondition,
        draw: &mut Draw,
    ) -> FaultInjection {
        let (node, other) = scene.pick_target_and_peer(side, draw);
        let site = FaultTargetContext {
            plan: &self.plan,
            scene,
            node,
            counterpart: other,
            until_healing: self.plan.limits.heal_at.nanos().saturating_sub(start.at),
            real_servers: self.real_servers,
        };
        FaultInjection {
            feature,
            start,
            nodes: [node, other],
            steps: site.injection_actions(feature, draw),
        }
    }

    /// Returns the scenario with the `added` injections.
    pub fn scenario(&self, added: &[FaultInjection]) -> Value {
        let mut scenario = self.written.clone();
        let end = |injection: &FaultInjection| injection.feature.end(&self.plan, self.real_servers);
        let (clients, others): (Vec<_>, Vec<_>) =
            (added.iter()).partition(|injection| injection.feature == Feature::Newcomers);

        if let Some(timeline) = scenario["timeline"].as_array_mut() {
            let room = MAX_ITEMS.saturating_sub(timeline.len());
            timeline.extend(
                others
                    .iter()
                    .flat_map(|injection| injection.timeline_items(end(injection)))
                    .take(room),
            );
        }

        let groups = clients
            .iter()
            .flat_map(|injection| injection.client_groups(end(injection)));
        self.add_groups(&mut scenario, groups);
        scenario
    }

    /// Adds groups under unused names, so that a search's output can itself be searched.
    fn add_groups(&self, scenario: &mut Value, groups: impl Iterator<Item = Value>) {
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
