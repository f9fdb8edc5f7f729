//! The timeline steps that a finding needs, and the edits that remove the others.

use std::sync::Arc;

use itertools::Itertools;
use rebound_engine::{Schedule, Time};
use rebound_sim::scenario::{ActionKind, ActionTarget, AwaitedState, Plan, StepTiming};
use rebound_sim::world::ScenarioRunner;
use serde_json::{Value, json};

use crate::explain::steps::StepTimes;

/// The parts of a needed step that no edit may remove. Its times and arguments can still shrink.
#[derive(Clone, Debug)]
pub(super) struct NeededStep {
    action: ActionKind,
    node: Option<String>,
    /// True if it waits for a state or an event that may relate it to another needed step.
    keeps_trigger: bool,
}

impl NeededStep {
    /// Describes the step at `index`, which is one of `needed`.
    pub(super) fn of(plan: &Plan, index: usize, needed: &[usize]) -> NeededStep {
        let step = &plan.timeline[index];
        let keeps_trigger = match step.occasion {
            StepTiming::At(_) | StepTiming::Then(None) => false,
            StepTiming::Then(Some(wait)) if wait.state == AwaitedState::Accepted => {
                needed.iter().any(|other| other + 1 == index)
            }
            StepTiming::Then(Some(_)) | StepTiming::When { .. } => needed.len() > 1,
        };
        NeededStep {
            action: step.action.kind(),
            node: target_node(plan, index).map(str::to_owned),
            keeps_trigger,
        }
    }

    /// Returns whether the step at `index` can be this one.
    pub(super) fn matches(&self, plan: &Plan, index: usize) -> bool {
        let step = &plan.timeline[index];
        let has_trigger = !matches!(step.occasion, StepTiming::At(_) | StepTiming::Then(None));
        step.action.kind() == self.action
            && target_node(plan, index) == self.node.as_deref()
            && (has_trigger || !self.keeps_trigger)
    }
}

fn target_node(plan: &Plan, index: usize) -> Option<&str> {
    let ActionTarget::Node(node) = plan.timeline[index].action.target() else {
        return None;
    };
    Some(plan.node_name(node))
}

/// Steps to remove. A step that may have waited for them runs at its former time instead.
#[derive(Clone, Debug)]
pub(super) struct StepsToRemove {
    indices: Vec<usize>,
    times: Arc<StepTimes>,
}

impl StepsToRemove {
    /// Returns the sets to try: all steps that are not needed, and then ever smaller blocks.
    pub(super) fn all(plan: Plan, choices: &Schedule, needed: &[NeededStep]) -> Vec<StepsToRemove> {
        let plan = Arc::new(plan);
        let steps: Vec<usize> = (0..plan.timeline.len()).collect();
        let roles_of = |index| {
            needed
                .iter()
                .filter(|step| step.matches(&plan, index))
                .collect_vec()
        };

        let mut times = StepTimes::default();
        let mut timings = plan.timeline.iter().map(|step| step.occasion);
        if steps.len() > 1 && !timings.all(|timing| matches!(timing, StepTiming::At(_))) {
            ScenarioRunner::new(Arc::clone(&plan), plan.version).follow(0, choices, &mut times);
        }
        let keeps_trigger = |index| roles_of(index).iter().any(|step| step.keeps_trigger);
        times.0.retain(|index, _| !keeps_trigger(*index));
        let times = Arc::new(times);

        let unneeded = steps.iter().filter(|index| roles_of(**index).is_empty());
        let mut sets = vec![unneeded.copied().collect_vec()];
        let mut length = steps.len() / 2;
        while length > 0 {
            sets.extend(steps.chunks(length).map(<[usize]>::to_vec));
            length /= 2;
        }
        sets.retain(|indices| !indices.is_empty());

        let removal = |indices| StepsToRemove {
            indices,
            times: Arc::clone(&times),
        };
        sets.into_iter().map(removal).collect()
    }

    /// Returns `scenario` without these steps.
    pub(super) fn without(&self, scenario: &Value) -> Value {
        let mut scenario = scenario.clone();
        let Some(timeline) = scenario["timeline"].as_array_mut() else {
            return scenario;
        };

        for (&index, at) in &self.times.0 {
            let step = &mut timeline[index];
            let follows_removed = self.indices.iter().any(|removed| removed + 1 == index);
            if step.get("when").is_some() || (step["then"] == true && follows_removed) {
                let fields = step.as_object_mut().expect("a valid step is an object");
                fields.retain(|field, _| !TIMING_FIELDS.contains(&field.as_str()));
                step["at"] = json!(at.since(Time::ZERO));
            }
        }
        for index in self.indices.iter().rev() {
            timeline.remove(*index);
        }
        scenario
    }
}

/// The fields that a step with a fixed time does not need.
const TIMING_FIELDS: [&str; 5] = ["when", "not_before", "then", "wait_for", "after"];
