//! The start of an injected fault: a time, or a trigger such as a promotion.

use rebound_engine::Duration;
use rebound_sim::scenario::{Plan, StepTiming, Trigger};
use rebound_sim::sentinel::SentinelEvent;
use serde_json::{Value, json};

use super::StableRoleInterval;
use crate::draw::Draw;

/// The Sentinel events that mark a decision.
pub const SENTINEL_DECISIONS: [SentinelEvent; 8] = [
    SentinelEvent::Down,
    SentinelEvent::ObjectivelyDown,
    SentinelEvent::TryFailover,
    SentinelEvent::ElectedLeader,
    SentinelEvent::Selected,
    SentinelEvent::Promoted,
    SentinelEvent::SwitchPrimary,
    SentinelEvent::ConvertToReplica,
];

/// The start of an injection. Times are in nanoseconds.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultStartCondition {
    /// The time. With a trigger, this is only the expected time.
    pub(super) at: u64,
    /// A timeline item that waits for the trigger, and the delay after it. Unlike a fixed time, it
    /// still hits when other injections, another seed or real servers move the failover.
    trigger_item: Option<(Value, u64)>,
}

impl FaultStartCondition {
    pub fn at(at: u64) -> FaultStartCondition {
        FaultStartCondition {
            at,
            trigger_item: None,
        }
    }

    pub(super) fn delayed_by(&self, later: u64) -> FaultStartCondition {
        FaultStartCondition {
            at: self.at + later,
            trigger_item: (self.trigger_item.clone()).map(|(item, after)| (item, after + later)),
        }
    }

    /// Returns a start `after` a trigger, which is `expected` at that time.
    pub fn on_trigger(plan: &Plan, trigger: Trigger, expected: u64, after: u64) -> Self {
        let item = json!({"when": format_trigger(plan, trigger)});
        FaultStartCondition {
            at: expected + after,
            trigger_item: Some((item, after)),
        }
    }

    /// Returns a start within `scene`, and before `end` if possible: at its beginning, at a random
    /// time, or shortly before its end. A short scene is always hit at its beginning.
    pub(super) fn within(
        plan: &Plan,
        scene: &StableRoleInterval,
        end: u64,
        draw: &mut Draw,
    ) -> FaultStartCondition {
        const MILLISECOND: u64 = 1_000_000;

        let from = scene.from.nanos();
        let millis = scene.until.nanos().min(end).saturating_sub(from) / MILLISECOND;
        let has_next = scene.until.nanos() < end;
        let after = match draw.between(0, 2) {
            0 if from > 0 => 0,
            1 if has_next => millis.saturating_sub(long_duration(draw) / 4 / MILLISECOND),
            _ => draw.between(0, millis),
        } * MILLISECOND;

        match scene.occasion {
            StepTiming::Then(_) => unreachable!("a scene starts at a time or at a trigger"),
            StepTiming::At(at) => FaultStartCondition::at(at.nanos() + after),
            StepTiming::When {
                trigger,
                not_before,
            } => {
                let mut start = FaultStartCondition::on_trigger(plan, trigger, from, after);
                if let Some((item, _)) = &mut start.trigger_item
                    && not_before.nanos() > 0
                {
                    item["not_before"] = json!(Duration(not_before.nanos().min(end - 1)));
                }
                start
            }
        }
    }

    /// Returns a timeline item without its action, delayed by `later` but before `end`, and its
    /// time if that is fixed.
    pub(super) fn timeline_item(&self, later: u64, end: u64) -> (Value, Option<u64>) {
        let Some((item, after)) = &self.trigger_item else {
            let at = (self.at + later).min(end - 1);
            return (json!({"at": Duration(at)}), Some(at));
        };
        let mut item = item.clone();
        let after = (after + later).min((end - 1).saturating_sub(self.at - after));
        if after > 0 {
            item["after"] = json!(Duration(after));
        }
        (item, None)
    }
}

/// Returns a trigger in scenario syntax.
fn format_trigger(plan: &Plan, trigger: Trigger) -> Value {
    let (node, field, value) = match trigger {
        Trigger::FailoverState(node, state) => (node, "failover_state", json!(state.name())),
        Trigger::Promoted(node) => (node, "becomes", json!("primary")),
        Trigger::Demoted(node) => (node, "becomes", json!("replica")),
        Trigger::Sends(node, message) => (node, "sends", json!(message)),
        Trigger::Receives(node, message) => (node, "receives", json!(message)),
        Trigger::Real(_) | Trigger::Request(_) => {
            unreachable!("a search does not add triggers for real servers or programs")
        }
        Trigger::Says(sentinel, what) => {
            let sentinel =
                sentinel.map_or("sentinel".to_owned(), |one| format!("sentinel/{}", one.0));
            return json!({"node": sentinel, "says": what.name()});
        }
    };
    json!({"node": plan.node_name(node), field: value})
}

/// Returns a delay from 16 µs, which is less than a network latency, to half a second.
pub fn short_delay(draw: &mut Draw) -> u64 {
    log_uniform(16_000, 14, draw)
}

/// Returns a duration from 4 ms, which a client may just notice, to 8 s.
pub(super) fn long_duration(draw: &mut Draw) -> u64 {
    log_uniform(4_000_000, 10, draw)
}

/// Returns a roughly log-uniform value: `least`, doubled up to `times` times.
fn log_uniform(least: u64, times: u64, draw: &mut Draw) -> u64 {
    let least = least << draw.between(0, times);
    // Round values keep the scenario readable.
    least / 4 * draw.between(4, 7)
}
