//! The metrics on which real-server runs and model runs are compared, and their tolerances.
//!
//! | Subject | Metrics |
//! |---|---|
//! | Nodes | Each change of role, link or failover state; the time in each state; the final state and primary |
//! | Replication | Partial and full resyncs by reason; `PSYNC FAILOVER`; the end of each `FAILOVER` |
//! | Cluster | `FAIL` marks, `cluster_state`, elections with their rank and delay, votes, epochs taken without a vote |
//! | Sentinels | Each logged event |
//! | Clients | Reads and writes by outcome and node; the longest outage; the longest redirect chain |
//! | Scenario | Replies to the operator; the outcome of each step; findings by check |
//!
//! An event has two rows: its count, and the time of its first occurrence. Events at servers are
//! measured until `load_until`. The model's replicas connect at time zero, so both sides start the
//! scenario at least 300 ms later.

use std::collections::BTreeMap;

use rebound_engine::Duration;
use rebound_sim::results::CheckId;

/// Tolerance of a time. A real server notices some things, such as the end of a snapshot's child
/// process, only at its next `serverCron`, where the model acts at once.
const TIME_TOLERANCE: Duration = Duration::millis(100);
/// A long time may instead be off by one part in this many. `serverCron` is rescheduled after it
/// has run, so real timers drift.
const TIME_TOLERANCE_PARTS: u64 = 20;
/// A count may be off by one part in this many, since it grows with times that have a tolerance.
const COUNT_TOLERANCE_PARTS: u64 = 4;
/// A count of clients' commands may also be off by this many, which were in flight.
const COMMANDS_IN_FLIGHT: u64 = 2;

/// The part of the system that a metric describes. Causes come before their effects.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum MetricSubsystem {
    Operator,
    Sentinel,
    Cluster,
    State,
    Replication,
    Step,
    Clients,
    Check,
}

/// The unit of a metric, which decides its tolerance and the meaning of an absent value.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ComparedMetricUnit {
    /// Events at servers. A run without the metric has zero.
    Events,
    /// Commands of clients. A run without the metric has zero.
    Commands,
    /// A duration, or a time since the scenario's start. A run without the metric is left out.
    Nanoseconds,
}

impl ComparedMetricUnit {
    /// Returns the inclusive range of the model's values that count as equal to a real `value`.
    /// Whether something happens at all has no tolerance.
    pub(super) fn tolerated_range(self, value: u64) -> (u64, u64) {
        let (by, floor) = match self {
            ComparedMetricUnit::Events | ComparedMetricUnit::Commands if value == 0 => (0, 0),
            ComparedMetricUnit::Events => (value / COUNT_TOLERANCE_PARTS, 1),
            ComparedMetricUnit::Commands => (value / COUNT_TOLERANCE_PARTS + COMMANDS_IN_FLIGHT, 1),
            ComparedMetricUnit::Nanoseconds => {
                (TIME_TOLERANCE.0.max(value / TIME_TOLERANCE_PARTS), 0)
            }
        };
        let least = value.saturating_sub(by).max(floor);
        (least, value.saturating_add(by))
    }
}

/// A quantity that has at most one value in each run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RunMetricKey {
    pub topic: MetricSubsystem,
    /// The nodes or clients concerned, by name.
    pub subject: String,
    /// The quantity, without any name from the scenario.
    pub kind: String,
    pub unit: ComparedMetricUnit,
}

/// The measurements of one run, of the model or of real servers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ComparedRunMetrics {
    pub(super) values: BTreeMap<RunMetricKey, u64>,
    /// For each check with findings, their number and the explanation of the first.
    pub(super) findings: BTreeMap<CheckId, (u64, String)>,
}

impl ComparedRunMetrics {
    /// Returns the number of a check's findings and the explanation of the first, if it has any.
    pub fn findings(&self, check: CheckId) -> Option<(u64, &str)> {
        let (total, first) = self.findings.get(&check)?;
        Some((*total, first))
    }

    /// Returns the metrics of `subject`, for recording.
    pub(super) fn writer_for(
        &mut self,
        topic: MetricSubsystem,
        subject: &str,
    ) -> NodeOrClientMetricWriter<'_> {
        NodeOrClientMetricWriter {
            values: &mut self.values,
            topic,
            subject: subject.to_owned(),
        }
    }
}

/// The metrics of one subject in one run.
pub(super) struct NodeOrClientMetricWriter<'a> {
    values: &'a mut BTreeMap<RunMetricKey, u64>,
    topic: MetricSubsystem,
    subject: String,
}

impl NodeOrClientMetricWriter<'_> {
    fn value_mut(&mut self, kind: &str, unit: ComparedMetricUnit, initial: u64) -> &mut u64 {
        let key = RunMetricKey {
            topic: self.topic,
            subject: self.subject.clone(),
            kind: kind.to_owned(),
            unit,
        };
        self.values.entry(key).or_insert(initial)
    }

    /// Adds to a count or to a total duration.
    pub(super) fn add(&mut self, kind: &str, unit: ComparedMetricUnit, amount: u64) {
        *self.value_mut(kind, unit, 0) += amount;
    }

    /// Records that something holds in this run, however often.
    pub(super) fn set_flag(&mut self, kind: &str) {
        self.value_mut(kind, ComparedMetricUnit::Events, 1);
    }

    /// Records a duration, unless the run has one of this kind.
    pub(super) fn record_first_duration(&mut self, kind: &str, duration: Duration) {
        self.value_mut(kind, ComparedMetricUnit::Nanoseconds, duration.0);
    }

    /// Counts an event, and records the time of the first of its kind.
    pub(super) fn count_event(&mut self, kind: &str, at: Duration) {
        self.add(kind, ComparedMetricUnit::Events, 1);
        self.record_first_duration(&format!("{kind}, first at"), at);
    }
}
