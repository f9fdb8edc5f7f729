//! The sink that collects a run's chart from its trace.

use std::sync::Arc;

use rebound_diagnosis::report::ExplainedOutage;
use rebound_diagnosis::state::{DeploymentState, TrackedNodeState};
use rebound_engine::Time;
use rebound_sim::client::{ClientEvent, CommandOutcome};
use rebound_sim::results::RunReport;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, FaultKind, LostWritesByTime, Record, Sink};
use rebound_sim::valkey::{Behaviour, LinkState, NodeId, Role, ServerEvent};
use rebound_sim::world::SampledFault;

use super::{ChartBandKind, ChartLane, CommandBin, RunChart, events};

/// As many as [`LostWritesByTime`] has, so that the bins of both line up.
const MAX_BINS: u64 = 256;

/// A sink that builds a [`RunChart`].
pub struct RunChartBuilder {
    deployment: DeploymentState,
    /// The base-2 logarithm of a bin's width in nanoseconds.
    exponent: u32,
    bins: Vec<CommandBin>,
    lost: LostWritesByTime,
    steps: Vec<(Time, usize)>,
    /// The changes of each node's role.
    roles: Vec<Vec<(u64, ChartBandKind)>>,
}

impl RunChartBuilder {
    pub fn new(plan: &Arc<Plan>, version: &'static Behaviour) -> RunChartBuilder {
        let lost = LostWritesByTime::default();
        RunChartBuilder {
            deployment: DeploymentState::new(plan, version),
            exponent: lost.exponent(),
            bins: Vec::new(),
            lost,
            steps: Vec::new(),
            roles: vec![vec![(0, ChartBandKind::Starting)]; plan.nodes.len()],
        }
    }

    /// Returns the chart. `faults` has the run's draws for `faults.may`.
    pub fn finish(
        mut self,
        report: &RunReport,
        faults: &[SampledFault],
        outages: &[ExplainedOutage],
    ) -> RunChart {
        let end_ns = report.virtual_ns.max(1);
        // The bins reach to the end of the run, and the lost writes are counted in the same ones.
        self.bin_at(Time(end_ns));
        self.lost.coarsen(self.exponent);
        for (bin, lost) in self.bins.iter_mut().zip(self.lost.sums()) {
            bin.lost = *lost;
        }
        if report.commands.issued == 0 {
            self.bins.clear();
        }

        let plan = &self.deployment.plan;
        let mut nodes = Vec::new();
        // A program that runs without a scenario has only a placeholder for a node.
        if plan.names().has_servers() {
            for (node, roles) in (0..).map(NodeId).zip(&self.roles) {
                let name = plan.names().short_node(node).to_owned();
                nodes.push(ChartLane::of_changes(name, roles, end_ns));
            }
        }

        RunChart {
            end_ns,
            bin_ns: 1 << self.exponent,
            bins: self.bins,
            events: events::collect(plan, report, &self.steps, faults),
            nodes,
            outages: outages.iter().map(outage_lane).collect(),
        }
    }

    /// The length of a run is not known in advance, so the bins double in width as it goes on.
    fn bin_at(&mut self, at: Time) -> &mut CommandBin {
        while at.nanos() >> self.exponent >= MAX_BINS {
            self.bins = self.bins.chunks(2).map(CommandBin::merge).collect();
            self.exponent += 1;
        }
        let index = (at.nanos() >> self.exponent) as usize;
        if index >= self.bins.len() {
            self.bins.resize(index + 1, CommandBin::default());
        }
        &mut self.bins[index]
    }
}

impl Sink for RunChartBuilder {
    fn record(&mut self, record: &Record) {
        match record.event {
            Event::Client(_, ClientEvent::Ended { outcome, took, .. }) => {
                let bin = self.bin_at(record.at);
                bin.served += u64::from(outcome == CommandOutcome::Served);
                bin.failed += u64::from(outcome != CommandOutcome::Served);
                bin.max_latency_ns = bin.max_latency_ns.max(Some(took.as_nanos()));
            }
            Event::Client(_, ClientEvent::Hop { .. }) => self.bin_at(record.at).redirects += 1,
            Event::Node(_, ServerEvent::Role { .. } | ServerEvent::Process(_))
            | Event::Fault { .. } => {
                self.deployment.observe(record);
                for node in &self.deployment.changed {
                    let role = role_of(self.deployment.node(*node));
                    let roles = &mut self.roles[usize::from(node.0)];
                    if roles.last().is_none_or(|(_, last)| *last != role) {
                        roles.push((record.at.nanos(), role));
                    }
                }
            }
            Event::Client(..) | Event::Node(..) | Event::Net(_) | Event::Sentinel { .. } => {}
        }
    }

    fn step(&mut self, at: Time, index: usize) {
        self.steps.push((at, index));
    }

    fn lost_writes(&mut self, lost: &LostWritesByTime) {
        self.lost.clone_from(lost);
    }
}

fn role_of(node: &TrackedNodeState) -> ChartBandKind {
    match node.reported() {
        _ if !node.up => ChartBandKind::Down,
        _ if node.has_fault(FaultKind::Pause) => ChartBandKind::Paused,
        None => ChartBandKind::Starting,
        Some(state) if state.role == Role::Primary => ChartBandKind::Primary,
        Some(state) if state.link == LinkState::Up => ChartBandKind::Replica,
        Some(_) => ChartBandKind::Unlinked,
    }
}

fn outage_lane(outage: &ExplainedOutage) -> ChartLane {
    let mut owners: Vec<_> = outage
        .phases
        .iter()
        .map(|phase| {
            (
                phase.since_ns,
                ChartBandKind::Outage(phase.owner.unwrap_or_default()),
            )
        })
        .collect();
    owners.dedup_by_key(|(_, owner)| *owner);
    ChartLane::of_changes(outage.group.clone(), &owners, outage.until_ns)
}
