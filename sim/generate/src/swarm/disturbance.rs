//! One thing that a run adds to a scenario.

use rebound_engine::Time;
use rebound_sim::valkey::NodeId;
use serde_json::Value;

use super::Feature;
use super::moment::{Moment, written};
use crate::actions::Length;

/// One thing that a run adds: a fault, some clients, or what an operator does in one go.
#[derive(Clone, Debug, PartialEq)]
pub struct Disturbance {
    /// What it is.
    pub feature: Feature,
    pub(super) moment: Moment,
    /// The node that is hit, and its counterpart.
    pub(super) nodes: [NodeId; 2],
    pub(super) steps: Vec<Step>,
}

/// A step of it. Times are in nanoseconds.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Step {
    /// How long after the moment.
    pub(super) later: u64,
    /// What is done, without its length. For newcomers, their group without name and arrival.
    pub(super) what: Value,
    /// Whether it has a length, and which.
    pub(super) lasts: Option<(Length, u64)>,
}

impl Step {
    /// Something that is over at once.
    pub(super) fn new(what: Value) -> Step {
        Step {
            later: 0,
            what,
            lasts: None,
        }
    }

    pub(super) fn after(self, later: u64) -> Step {
        Step { later, ..self }
    }

    pub(super) fn lasting(self, length: Length, nanos: u64) -> Step {
        let lasts = Some((length, nanos));
        Step { lasts, ..self }
    }
}

/// About how long a client takes to connect and introduce itself, in nanoseconds.
const CONNECTING: u64 = 1_000_000;

impl Disturbance {
    /// Whether it is expected to have begun by then.
    pub fn begins_by(&self, time: Time) -> bool {
        self.moment.at <= time.nanos()
    }

    /// The items of the timeline that it is. All begin before `end`.
    pub(super) fn items(&self, end: u64) -> impl Iterator<Item = Value> {
        self.steps.iter().map(move |step| {
            let (mut item, at) = self.moment.item(step.later, end);
            item["do"] = step.what.clone();
            item["may_fail"] = Value::Bool(true);
            if let Some((length, lasts)) = step.lasts {
                // What begins at a time is over when everything heals.
                let most = end - at.unwrap_or(0);
                length.give(&mut item["do"], written(lasts.min(most)));
            }
            item
        })
    }

    /// The groups of clients that it is, without names. Clients cannot wait for an occasion, so
    /// they come when it is expected.
    pub(super) fn groups(&self, end: u64) -> impl Iterator<Item = Value> {
        self.steps.iter().map(move |step| {
            let at = (self.moment.at + step.later).saturating_sub(CONNECTING);
            let mut group = step.what.clone();
            group["arrive"] = written(at.min(end - 1));
            group
        })
    }
}
