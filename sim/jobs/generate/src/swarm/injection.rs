//! An injected fault or command, and its conversion to timeline items and client groups.

use rebound_engine::{Duration, Time};
use rebound_sim::valkey::NodeId;
use serde_json::{Value, json};

use super::Feature;
use super::start::FaultStartCondition;
use crate::actions::set_duration;

/// One addition to a scenario: a fault, some clients, or a sequence of operator commands.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultInjection {
    /// The kind of injection.
    pub feature: Feature,
    pub(super) start: FaultStartCondition,
    /// The target node and its counterpart.
    pub(super) nodes: [NodeId; 2],
    pub(super) steps: Vec<InjectedAction>,
}

/// One action of an injection. Times are in nanoseconds.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct InjectedAction {
    /// The delay after the event that `timing` names.
    pub(super) later: u64,
    /// The action without its duration. For newcomers, their group without name and arrival.
    pub(super) action: Value,
    /// The duration in nanoseconds, unless the action is instantaneous.
    pub(super) duration_ns: Option<u64>,
    timing: ActionTiming,
}

/// The event for which an action waits.
#[derive(Clone, Debug, PartialEq)]
enum ActionTiming {
    /// The injection's start.
    Start,
    /// A trigger, from the injection's start on. The action has no delay.
    Trigger(Value),
    /// The previous action, and then the state in a `wait_for`.
    Previous(Value),
}

impl InjectedAction {
    /// Returns an instantaneous action without delay.
    pub(super) fn new(what: Value) -> InjectedAction {
        InjectedAction {
            later: 0,
            action: what,
            duration_ns: None,
            timing: ActionTiming::Start,
        }
    }

    pub(super) fn delayed_by(self, later: u64) -> InjectedAction {
        InjectedAction { later, ..self }
    }

    pub(super) fn triggered_by(self, trigger: Value) -> InjectedAction {
        let timing = ActionTiming::Trigger(trigger);
        InjectedAction { timing, ..self }
    }

    /// Makes the action wait for the reply to the previous one. An error ends the injection.
    pub(super) fn once_accepted(self) -> InjectedAction {
        let timing = ActionTiming::Previous(json!({"is": "accepted"}));
        InjectedAction { timing, ..self }
    }

    /// Makes the action follow the previous one, but not before `node` has exited.
    pub(super) fn once_stopped(self, node: &str) -> InjectedAction {
        let timing = ActionTiming::Previous(json!({"node": node, "is": "stopped"}));
        InjectedAction { timing, ..self }
    }

    /// Makes the action follow the previous one, and skips it unless `node` is a replica then.
    pub(super) fn if_replica(self, node: &str) -> InjectedAction {
        let timing = ActionTiming::Previous(json!({"node": node, "is": "replica", "within": "0s"}));
        InjectedAction { timing, ..self }
    }

    pub(super) fn with_duration(self, nanos: u64) -> InjectedAction {
        InjectedAction {
            duration_ns: Some(nanos),
            ..self
        }
    }
}

/// The approximate time that a client needs to connect and complete its handshake, in nanoseconds.
const CONNECTING: u64 = 1_000_000;

/// An action's own trigger is armed this many nanoseconds early, because a server saves a change
/// of state before Rebound sees it.
const TRIGGER_LEAD: u64 = 1_000_000;

impl FaultInjection {
    /// Returns whether the injection is expected to have started by `time`.
    pub fn begins_by(&self, time: Time) -> bool {
        self.start.at <= time.nanos()
    }

    /// Returns the timeline items. All start before `end`, unless what they wait for comes late.
    pub(super) fn timeline_items(&self, end: u64) -> impl Iterator<Item = Value> {
        self.steps.iter().map(move |step| {
            let delay = || Duration(step.later.min((end - 1).saturating_sub(self.start.at)));
            let (mut item, at) = match &step.timing {
                ActionTiming::Start => self.start.timeline_item(step.later, end),
                ActionTiming::Trigger(when) => {
                    let from = self.start.at.saturating_sub(TRIGGER_LEAD).min(end - 1);
                    (json!({"when": when, "not_before": Duration(from)}), None)
                }
                ActionTiming::Previous(state) => (
                    json!({"then": true, "after": delay(), "wait_for": state}),
                    None,
                ),
            };
            item["do"] = step.action.clone();
            // A random step often cannot take effect, which must not make the run inconclusive.
            item["may_fail"] = Value::Bool(true);
            if let Some(lasts) = step.duration_ns {
                // A timed fault must end before the healing phase.
                let most = end - at.unwrap_or(0);
                set_duration(&mut item["do"], json!(Duration(lasts.min(most))));
            }
            item
        })
    }

    /// Returns the client groups, without names. Clients cannot wait for a trigger, so they arrive
    /// when it is expected.
    pub(super) fn client_groups(&self, end: u64) -> impl Iterator<Item = Value> {
        self.steps.iter().map(move |step| {
            let at = (self.start.at + step.later).saturating_sub(CONNECTING);
            let mut group = step.action.clone();
            group["arrive"] = json!(Duration(at.min(end - 1)));
            group
        })
    }
}
