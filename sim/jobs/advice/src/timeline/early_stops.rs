//! Delays the stop of a primary that a failover has just replaced (Valkey issue 1930).

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::steps::StepSpec;

use super::{TimelineJson, stops_node};
use crate::patch::TimelineStepEdit;

/// Adds `wait` before each stop of an old primary. Later steps keep their distance from that stop.
pub(crate) fn wait_before_stops(plan: &Plan, wait: Duration) -> Vec<TimelineStepEdit> {
    let timeline = TimelineJson::of(plan);
    // A plan can have steps that its file lacks, and then their indices differ.
    if timeline.steps.len() != plan.timeline.len() {
        return Vec::new();
    }
    let times = plan.estimated_step_times();
    let in_order = (0..times.len()).sorted_by_key(|index| times[*index]);

    // These name a shard by its initial primary.
    let mut failovers = BTreeMap::new();
    let mut with_old_primary = BTreeSet::new();

    let mut delay = Duration::ZERO;
    let mut edits = Vec::new();
    for index in in_order {
        let mut step = timeline.steps[index].clone();
        step.at = step.at.map(|at| at + delay);

        let mut is_delayed_stop = false;
        if let Some(shard) = timeline.fails_over(&step) {
            *failovers.entry(shard).or_insert(0) += 1;
            with_old_primary.insert(shard);
        } else if stops_node(&step)
            && let Some(node) = timeline.node_of(&step)
        {
            let shard = plan.root_of(node);
            let may_have_led = node == shard || failovers.get(&shard) > Some(&1);
            is_delayed_stop = may_have_led && with_old_primary.remove(&shard);
        }

        if is_delayed_stop {
            delay += wait;
            edits.push(TimelineStepEdit::new(index, &delayed(step, wait)));
        } else if step.at != timeline.steps[index].at {
            edits.push(TimelineStepEdit::new(index, &[step]));
        }
    }

    edits.sort_by_key(|edit| edit.index);
    edits
}

/// Returns the steps that run the action of `step` later by `wait`.
fn delayed(mut step: StepSpec, wait: Duration) -> Vec<StepSpec> {
    // A step's `after` precedes its `wait_for`, so a wait that follows the state needs another step.
    if step.wait_for.is_some() {
        let stop = StepSpec {
            then: true,
            after: Some(wait),
            may_fail: step.may_fail,
            action: step.action.take(),
            ..StepSpec::default()
        };
        return vec![step, stop];
    }

    match &mut step.at {
        Some(at) => *at += wait,
        None => step.after = Some(step.after.unwrap_or(Duration::ZERO) + wait),
    }
    vec![step]
}
