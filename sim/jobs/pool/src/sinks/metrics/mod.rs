//! Computes the per-run metrics of `rebound compare`, such as redirects and outages, from a trace.

mod hand_over;
mod judged_harm;
mod load;
mod postponed;
mod series;

pub use judged_harm::{GroupHarmCounts, JudgedHarm};
pub use series::{RedirectPostponeTimeSeries, TimeSeriesAccumulator};

use std::sync::Arc;

use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_sim::client::{ClientEvent, CommandOutcome};
use rebound_sim::results::{
    CheckId, ClientGroupTally, ReadOrWrite, ResyncCounts, RunReport, Verdict,
};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, FaultKind, Record, Sink};
use rebound_sim::valkey::{GateVerdict, NodeId, ServerEvent};
use rebound_sim::world::ScenarioRunner;
use strum::{EnumCount, IntoStaticStr, VariantArray};

use self::hand_over::FailoverHandOverTimer;
use self::load::PeakLoadTally;
use self::postponed::PostponedCommandTracker;
use crate::sinks::harm::{HarmSink, TracedHarm};

/// A quantity that is measured once per run.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, EnumCount, VariantArray, IntoStaticStr,
)]
#[strum(serialize_all = "kebab-case")]
pub enum Metric {
    /// 1 if the run was flagged, otherwise 0.
    Flagged,
    /// Clients that received more consecutive redirects than the `bounce` check allows.
    FlaggedClients,
    /// Redirects that commands received.
    Hops,
    /// Redirects to a node that had already redirected the command, or from a node to itself.
    Bounces,
    /// The longest chain of redirects.
    LongestChain,
    /// Commands that ended with an error.
    #[strum(serialize = "failed-commands")]
    Failed,
    /// Commands that had not ended when the run did.
    #[strum(serialize = "unfinished-commands")]
    Unfinished,
    /// The longest time that a `FAILOVER` spent in `failover-in-progress`.
    #[strum(serialize = "longest-hand-over")]
    HandOver,
    /// The longest time that a client's reads went unserved.
    ReadOutage,
    /// The longest time that a client's writes went unserved.
    WriteOutage,
    /// Commands that were postponed.
    #[strum(serialize = "postponed-commands")]
    Postponed,
    /// The longest time that a command was postponed.
    LongestPostponement,
    /// Commands whose acknowledged writes were gone at the end (findings of `lost-write`).
    LostWrites,
    /// 1 if a write was lost, otherwise 0.
    #[strum(serialize = "runs-with-lost-writes")]
    LostWriteRuns,
    /// Acknowledged writes that a node lacks which may yet become the only primary.
    WritesAtRisk,
    /// Findings of `two-primaries`.
    TwoPrimaries,
    /// 1 if there was a finding of `two-primaries`, otherwise 0.
    #[strum(serialize = "runs-with-two-primaries")]
    TwoPrimariesRuns,
    /// Reads that returned an already overwritten value, whether or not the `stale-read` check is
    /// on.
    StaleReads,
    /// 1 if a read was stale, otherwise 0.
    #[strum(serialize = "runs-with-stale-reads")]
    StaleReadRuns,
    /// Writes that were executed twice.
    DuplicateWrites,
    /// Full resyncs.
    FullResyncs,
    /// Partial resyncs.
    PartialResyncs,
    /// Connections that were opened.
    #[strum(serialize = "connections-opened")]
    Connections,
    /// The most requests that one node received within 10 ms.
    BusiestNode,
    /// The most requests within 10 ms after postponed commands were released.
    #[strum(serialize = "rush-after-release")]
    Rush,
}

/// The unit of a metric.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum MetricUnit {
    /// Zero or one per run, so the mean is a share of runs.
    Runs,
    /// A plain count.
    Count,
    /// Nanoseconds.
    Nanos,
}

impl Metric {
    /// All metrics, in the order of reports.
    pub const ALL: [Metric; Metric::COUNT] = *Metric::VARIANTS.first_chunk().unwrap();

    /// Returns the key in JSON reports.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the label in text reports.
    pub const fn words(self) -> &'static str {
        match self {
            Metric::Flagged => "runs flagged",
            Metric::FlaggedClients => "clients bounced",
            Metric::Hops => "redirects",
            Metric::Bounces => "bounces",
            Metric::LongestChain => "longest chain",
            Metric::Failed => "failed commands",
            Metric::Unfinished => "unfinished commands",
            Metric::HandOver => "longest hand-over",
            Metric::ReadOutage => "longest read outage",
            Metric::WriteOutage => "longest write outage",
            Metric::Postponed => "postponed commands",
            Metric::LongestPostponement => "longest postponement",
            Metric::LostWrites => "lost writes",
            Metric::LostWriteRuns => "runs with lost writes",
            Metric::WritesAtRisk => "writes at risk",
            Metric::TwoPrimaries => "two primaries",
            Metric::TwoPrimariesRuns => "runs with two primaries",
            Metric::StaleReads => "stale reads",
            Metric::StaleReadRuns => "runs with stale reads",
            Metric::DuplicateWrites => "duplicate writes",
            Metric::FullResyncs => "full resyncs",
            Metric::PartialResyncs => "partial resyncs",
            Metric::Connections => "connections opened",
            Metric::BusiestNode => "requests in 10ms, busiest node",
            Metric::Rush => "requests in 10ms after release",
        }
    }

    /// Returns the metric's unit.
    pub const fn unit(self) -> MetricUnit {
        match self {
            Metric::Flagged
            | Metric::LostWriteRuns
            | Metric::TwoPrimariesRuns
            | Metric::StaleReadRuns => MetricUnit::Runs,
            Metric::HandOver
            | Metric::ReadOutage
            | Metric::WriteOutage
            | Metric::LongestPostponement => MetricUnit::Nanos,
            Metric::FlaggedClients
            | Metric::Hops
            | Metric::Bounces
            | Metric::LongestChain
            | Metric::Failed
            | Metric::Unfinished
            | Metric::Postponed
            | Metric::LostWrites
            | Metric::WritesAtRisk
            | Metric::TwoPrimaries
            | Metric::StaleReads
            | Metric::DuplicateWrites
            | Metric::FullResyncs
            | Metric::PartialResyncs
            | Metric::Connections
            | Metric::BusiestNode
            | Metric::Rush => MetricUnit::Count,
        }
    }
}

/// A trace sink that computes the metrics of one run.
#[derive(Debug)]
pub struct MetricsSink {
    plan: Arc<Plan>,
    postponed: PostponedCommandTracker,
    hand_overs: FailoverHandOverTimer,
    series: TimeSeriesAccumulator,
    load: PeakLoadTally,
    harm: HarmSink,
    steps: Vec<(usize, Time)>,
}

impl MetricsSink {
    /// Creates a sink for a run of `plan`.
    pub fn new(plan: &Arc<Plan>) -> MetricsSink {
        MetricsSink {
            plan: Arc::clone(plan),
            postponed: PostponedCommandTracker::default(),
            hand_overs: FailoverHandOverTimer::default(),
            series: TimeSeriesAccumulator::default(),
            load: PeakLoadTally::default(),
            harm: HarmSink::new(plan),
            steps: Vec::new(),
        }
    }

    /// Returns the metrics. `report` must be that of the latest run of `runner`.
    pub fn finish(mut self, report: &RunReport, runner: &ScenarioRunner) -> RunMetrics {
        let end = Time(report.virtual_ns);
        let outages = ReadOrWrite::ALL.map(|kind| runner.outages(kind).collect::<Vec<u64>>());
        let worst = |kind| outages[kind as usize].iter().copied().max().unwrap_or(0);
        let found = |check: CheckId| {
            let total = report.findings_total.get(check.name());
            total.copied().unwrap_or(0)
        };

        self.postponed.end(end, |_| true);
        self.series.finish(end, self.postponed.bins);
        let hand_over = self.hand_overs.finish(end);
        let traced = self.harm.finish(report.harm.clone().unwrap_or_default());

        let value = |metric| match metric {
            Metric::Flagged => u64::from(report.verdict == Verdict::Flagged),
            Metric::FlaggedClients => report.clients.flagged,
            Metric::Hops => report.hops.total,
            Metric::Bounces => report.bounces.total,
            Metric::LongestChain => report.hops.max_chain,
            Metric::Failed => report.commands.failed,
            Metric::Unfinished => report.commands.unfinished,
            Metric::HandOver => hand_over.as_nanos(),
            Metric::ReadOutage => worst(ReadOrWrite::Read),
            Metric::WriteOutage => worst(ReadOrWrite::Write),
            Metric::Postponed => self.postponed.count,
            Metric::LongestPostponement => self.postponed.longest.as_nanos(),
            Metric::LostWrites => report.writes.lost,
            Metric::LostWriteRuns => u64::from(report.writes.lost > 0),
            Metric::WritesAtRisk => traced.record.writes_at_risk,
            Metric::TwoPrimaries => found(CheckId::TwoPrimaries),
            Metric::TwoPrimariesRuns => u64::from(found(CheckId::TwoPrimaries) > 0),
            Metric::StaleReads => traced.stale_reads(),
            Metric::StaleReadRuns => u64::from(traced.stale_reads() > 0),
            Metric::DuplicateWrites => report.writes.duplicated,
            Metric::FullResyncs => report.resyncs.values().map(ResyncCounts::full).sum(),
            Metric::PartialResyncs => report.resyncs.values().map(|node| node.partial).sum(),
            Metric::Connections => report.connections_opened,
            Metric::BusiestNode => self.load.busiest,
            Metric::Rush => self.load.rush,
        };

        RunMetrics {
            values: Metric::ALL.map(value),
            outages,
            groups: runner.groups().to_vec(),
            harm: JudgedHarm::of(&self.plan, report, &traced),
            traced,
            series: self.series,
            steps: self.steps,
        }
    }

    fn node_of_host(&self, host: HostId) -> Option<NodeId> {
        (host.0 < self.plan.nodes.len() as u32).then_some(NodeId(host.0 as u16))
    }
}

impl Sink for MetricsSink {
    fn step(&mut self, at: Time, index: usize) {
        self.steps.push((index, at));
    }

    fn record(&mut self, record: &Record) {
        let now = record.at;
        self.harm.record(record);

        match record.event {
            Event::Client(_, ClientEvent::Hop { .. }) => self.series.on_redirect(now),
            Event::Client(_, ClientEvent::Ended { outcome, .. }) => {
                self.series
                    .on_command_ended(now, outcome == CommandOutcome::Served);
            }
            Event::Node(node, ServerEvent::Gate { peer, verdict, .. })
                if self.plan.client_at(peer).is_some() =>
            {
                if matches!(verdict, GateVerdict::Postponed(_)) {
                    self.postponed.on_postponed(node, peer, now);
                }
                self.load.request(node, now);
            }
            // The node executes the commands again. One that is postponed again counts again.
            Event::Node(node, ServerEvent::Released { peer, .. }) => {
                let is_released = |client| peer.is_none_or(|peer| peer == client);
                self.postponed
                    .end(now, |held| held.node == node && is_released(held.peer));
                self.load.on_commands_released(now);
            }
            Event::Net(TcpEvent::Closed { from, to, .. }) => {
                // A server may close it too, as `CLIENT KILL` does.
                let connection = |node, peer| Some((self.node_of_host(node)?, peer));
                if let Some(connection) = connection(to, from).or(connection(from, to)) {
                    self.postponed
                        .end(now, |held| (held.node, held.peer) == connection);
                }
            }
            Event::Fault {
                kind: FaultKind::Crash | FaultKind::HostDown,
                from,
                ..
            } => {
                if let Some(node) = self.node_of_host(from) {
                    self.postponed.end(now, |held| held.node == node);
                    self.hand_overs.end_at_node(node, now);
                }
            }
            Event::Node(node, ServerEvent::Failover { state, .. }) => {
                self.hand_overs.state(node, state, now);
            }
            Event::Fault { .. }
            | Event::Node(
                _,
                ServerEvent::Gate { .. }
                | ServerEvent::Role { .. }
                | ServerEvent::Operator { .. }
                | ServerEvent::Cluster(_)
                | ServerEvent::Process(_)
                | ServerEvent::Repeated { .. }
                | ServerEvent::Published { .. }
                | ServerEvent::Resync { .. },
            )
            | Event::Client(
                _,
                ClientEvent::Issued { .. }
                | ClientEvent::Element { .. }
                | ClientEvent::Ignored { .. }
                | ClientEvent::Heard { .. }
                | ClientEvent::SubscriptionLost { .. },
            )
            | Event::Net(
                TcpEvent::ConnectFailed { .. }
                | TcpEvent::Dialled { .. }
                | TcpEvent::Connected { .. }
                | TcpEvent::Delivered { .. },
            )
            | Event::Sentinel { .. } => {}
        }
    }
}

/// The metrics of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunMetrics {
    values: [u64; Metric::ALL.len()],
    /// Each client's longest outage in nanoseconds, by [`ReadOrWrite`].
    pub outages: [Vec<u64>; 2],
    /// The application-level results of each client group.
    pub groups: Vec<ClientGroupTally>,
    /// The harm to each client group that `groups` lacks.
    pub harm: JudgedHarm,
    pub traced: TracedHarm,
    pub series: TimeSeriesAccumulator,
    /// The index and the time of each timeline step that ran.
    pub steps: Vec<(usize, Time)>,
}

impl RunMetrics {
    /// Returns the value of `metric`.
    pub fn value(&self, metric: Metric) -> u64 {
        self.values[metric as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn metrics_are_in_their_places_and_have_names_of_their_own() {
        let mut names = BTreeSet::new();
        for (index, metric) in Metric::ALL.into_iter().enumerate() {
            assert_eq!(metric as usize, index);
            assert!(names.insert(metric.name()));
            assert!(names.insert(metric.words()) || metric.words() == metric.name());
        }
    }
}
