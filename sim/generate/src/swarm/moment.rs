//! When something happens: at a time, or on an occasion.

use rebound_sim::scenario::{Occasion, Plan, Trigger, TriggerMessage};
use rebound_sim::sentinel::Note;
use rebound_sim::valkey::{FailoverState, NodeId};
use serde_json::{Value, json};

use super::Scene;
use crate::draw::Draw;

/// The events of a Sentinel at which something is decided.
pub const SENTINEL_DECIDES: [Note; 8] = [
    Note::Down,
    Note::ObjectivelyDown,
    Note::TryFailover,
    Note::ElectedLeader,
    Note::Selected,
    Note::Promoted,
    Note::SwitchPrimary,
    Note::ConvertToReplica,
];

/// When something happens. Times are in nanoseconds.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Moment {
    /// The time; with an occasion, when that is expected.
    pub(super) at: u64,
    /// An item that waits for the occasion, and how long after it this is. It still hits when other
    /// things, another seed or real servers move the failover.
    occasion: Option<(Value, u64)>,
}

impl Moment {
    pub(super) fn at(at: u64) -> Moment {
        Moment { at, occasion: None }
    }

    pub(super) fn after(&self, later: u64) -> Moment {
        Moment {
            at: self.at + later,
            occasion: (self.occasion.clone()).map(|(item, after)| (item, after + later)),
        }
    }

    /// A little before or after a step.
    pub(super) fn near(step: u64, draw: &mut Draw) -> Moment {
        let distance = soon(draw);
        Moment::at(if draw.once_in(4) {
            step.saturating_sub(distance)
        } else {
            step + distance
        })
    }

    /// On some occasion that a failover may have at a node, `expected` then, or soon after it.
    pub(super) fn on_occasion(plan: &Plan, node: NodeId, expected: u64, draw: &mut Draw) -> Moment {
        let mut triggers = vec![Trigger::Promoted(node), Trigger::Demoted(node)];
        if plan.cluster.is_none() {
            triggers.extend([
                Trigger::FailoverState(node, FailoverState::WaitForSync),
                Trigger::FailoverState(node, FailoverState::InProgress),
                Trigger::FailoverState(node, FailoverState::NoFailover),
                Trigger::Sends(node, TriggerMessage::HandshakePing),
                Trigger::Sends(node, TriggerMessage::PsyncFailover),
                Trigger::Receives(node, TriggerMessage::PsyncFailover),
                Trigger::Sends(node, TriggerMessage::PsyncFailoverReply),
            ]);
        }
        if plan.sentinel.is_some() {
            triggers.extend(SENTINEL_DECIDES.map(|what| Trigger::Says(None, what)));
        }
        let item = json!({"when": when(plan, *draw.entry(&triggers))});
        let after = at_once_or_soon(draw);
        Moment {
            at: expected + after,
            occasion: Some((item, after)),
        }
    }

    /// In a scene, and before `end` if possible: as it begins, at any time of it, or shortly before
    /// the next one. A short scene is hit as it begins.
    pub(super) fn within(plan: &Plan, scene: &Scene, end: u64, draw: &mut Draw) -> Moment {
        const MILLISECOND: u64 = 1_000_000;
        let from = scene.from.nanos();
        let millis = scene.until.nanos().min(end).saturating_sub(from) / MILLISECOND;
        let has_next = scene.until.nanos() < end;
        let after = match draw.between(0, 2) {
            0 if from > 0 => 0,
            1 if has_next => millis.saturating_sub(long(draw) / 4 / MILLISECOND),
            _ => draw.between(0, millis),
        } * MILLISECOND;
        match scene.occasion {
            Occasion::At(at) => Moment::at(at.nanos() + after),
            Occasion::When {
                trigger,
                not_before,
            } => {
                let mut item = json!({"when": when(plan, trigger)});
                if not_before.nanos() > 0 {
                    item["not_before"] = written(not_before.nanos().min(end - 1));
                }
                Moment {
                    at: from + after,
                    occasion: Some((item, after)),
                }
            }
        }
    }

    /// An item without its action that happens `later` than this, and before `end`; and when it
    /// does, if that is known.
    pub(super) fn item(&self, later: u64, end: u64) -> (Value, Option<u64>) {
        let Some((item, after)) = &self.occasion else {
            let at = (self.at + later).min(end - 1);
            return (json!({"at": written(at)}), Some(at));
        };
        let mut item = item.clone();
        let after = (after + later).min((end - 1).saturating_sub(self.at - after));
        if after > 0 {
            item["after"] = written(after);
        }
        (item, None)
    }
}

/// A trigger as timelines write it.
fn when(plan: &Plan, trigger: Trigger) -> Value {
    let name = |message| match message {
        TriggerMessage::HandshakePing => "handshake-ping",
        TriggerMessage::PsyncFailover => "psync-failover",
        TriggerMessage::PsyncFailoverReply => "psync-failover-reply",
    };
    let (node, field, value) = match trigger {
        Trigger::FailoverState(node, state) => (node, "failover_state", state.name()),
        Trigger::Promoted(node) => (node, "becomes", "primary"),
        Trigger::Demoted(node) => (node, "becomes", "replica"),
        Trigger::Sends(node, message) => (node, "sends", name(message)),
        Trigger::Receives(node, message) => (node, "receives", name(message)),
        Trigger::Real(_) => unreachable!("a search does not add triggers for real servers"),
        Trigger::Says(who, what) => {
            let who = who.map_or("sentinel".to_owned(), |one| format!("sentinel/{}", one.0));
            return json!({"node": who, "says": what.name()});
        }
    };
    json!({"node": plan.node_name(node), field: value})
}

/// Usually at once.
fn at_once_or_soon(draw: &mut Draw) -> u64 {
    if draw.once_in(4) { soon(draw) } else { 0 }
}

/// From 16 µs, which is less than a message takes, to half a second.
pub(super) fn soon(draw: &mut Draw) -> u64 {
    doubled(16_000, 14, draw)
}

/// From 4 ms, after which a client may notice, to 8 s.
pub(super) fn long(draw: &mut Draw) -> u64 {
    doubled(4_000_000, 10, draw)
}

/// At least this, doubled up to so many times: each order of magnitude is as likely as any other.
fn doubled(least: u64, times: u64, draw: &mut Draw) -> u64 {
    let least = least << draw.between(0, times);
    // Round, for whoever reads the scenario.
    least / 4 * draw.between(4, 7)
}

/// A duration as scenarios write it, in the largest unit in which it is a whole number.
pub(super) fn written(nanos: u64) -> Value {
    let units = [
        (1_000_000_000, "s"),
        (1_000_000, "ms"),
        (1_000, "us"),
        (1, "ns"),
    ];
    let fits = units.iter().find(|(scale, _)| nanos.is_multiple_of(*scale));
    let (scale, unit) = fits.unwrap_or(&(1, "ns"));
    json!(format!("{}{unit}", nanos / scale))
}
