//! The facts of a run that its report lacks: its steps, roles, crashes, resyncs, replies and logs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_diagnosis::state::DeploymentState;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::SentinelEvent;
use rebound_sim::trace::{
    CommandExchange, Event, FaultKind, Record, ReplicatedCommand, ServerCoverage, Sink,
};
use rebound_sim::valkey::{Behaviour, LinkState, NodeId, Resync, Role, ServerEvent};

use super::diagram::ProcessStateLog;
use super::logs::ServerLogs;

/// An attempt at a full resync.
#[derive(Copy, Clone, Debug)]
pub(super) struct FullResyncAttempt {
    pub(super) at: Time,
    pub(super) source: NodeId,
    pub(super) replica: NodeId,
    /// `true` if the source was itself a replica.
    pub(super) is_chained: bool,
    /// `true` if the replica's link came up before its next attempt.
    pub(super) succeeded: bool,
}

/// A partial resync that `source` has granted.
#[derive(Copy, Clone, Debug)]
pub(super) struct PartialResync {
    pub(super) at: Time,
    pub(super) source: NodeId,
    pub(super) replica: NodeId,
}

/// A sink that keeps the facts by which an audit recognizes hazards and compares builds.
#[derive(Default)]
pub(super) struct RunHistory {
    /// The times and the indices of the timeline's steps that ran.
    pub(super) steps: Vec<(Time, usize)>,
    /// The times at which a node's process or its host died.
    pub(super) crashes: Vec<(Time, HostId)>,
    pub(super) partial_resyncs: Vec<PartialResync>,
    pub(super) full_resyncs: Vec<FullResyncAttempt>,
    pub(super) promoted: BTreeSet<NodeId>,
    pub(super) logs: ServerLogs,
    pub(super) states: ProcessStateLog,
    pub(super) exchanges: Vec<CommandExchange>,
    pub(super) streams: BTreeMap<(HostId, HostId), Vec<ReplicatedCommand>>,
    /// The IDs of the watched lines that ran.
    pub(super) reached_lines: BTreeSet<u32>,
    /// The times at which a Sentinel saw that the replica of its choice had been promoted.
    pub(super) sentinel_promotions: Vec<Time>,
    /// `None` for a run that is not traced.
    pub(super) deployment: Option<DeploymentState>,
}

impl RunHistory {
    /// Returns the sink that traces a run of `plan` on `build`.
    pub(super) fn new(plan: &Arc<Plan>, build: &'static Behaviour) -> RunHistory {
        RunHistory {
            deployment: Some(DeploymentState::new(plan, build)),
            ..RunHistory::default()
        }
    }

    pub(super) fn failed_resyncs(&self) -> impl Iterator<Item = &FullResyncAttempt> {
        self.full_resyncs.iter().filter(|resync| !resync.succeeded)
    }
}

impl Sink for RunHistory {
    fn record(&mut self, record: &Record) {
        let Some(state) = &mut self.deployment else {
            return;
        };
        state.observe(record);
        self.states.record(state, record);

        if let Event::Sentinel {
            what: SentinelEvent::Promoted,
            ..
        } = record.event
        {
            self.sentinel_promotions.push(record.at);
        } else if let Event::Node(node, ServerEvent::Role { link, .. }) = record.event {
            // `promoted_at` is zero for a node that has not been promoted.
            if state.node(node).promoted_at > Time::ZERO {
                self.promoted.insert(node);
            }
            // The replica's latest full resync has succeeded once its link is up.
            let mut resyncs = self.full_resyncs.iter_mut();
            if let Some(latest) = resyncs.rfind(|resync| resync.replica == node) {
                latest.succeeded |= link == LinkState::Up;
            }
        } else if let Event::Node(source, ServerEvent::Resync { peer, how }) = record.event {
            // The nodes are the first hosts.
            let replica = NodeId(peer.0 as u16);
            let at = record.at;
            if how == Resync::Partial {
                self.partial_resyncs.push(PartialResync {
                    at,
                    source,
                    replica,
                });
            } else {
                self.full_resyncs.push(FullResyncAttempt {
                    at,
                    source,
                    replica,
                    is_chained: state.node(source).is.role == Role::Replica,
                    succeeded: false,
                });
            }
        } else if let Event::Fault {
            kind: FaultKind::Crash | FaultKind::HostDown,
            from,
            ..
        } = record.event
        {
            self.crashes.push((record.at, from));
        }
    }

    fn log(&mut self, at: Time, host: HostId, line: &str) {
        self.logs.add(at, host, line);
    }

    fn server_coverage(&mut self, coverage: &ServerCoverage) {
        self.exchanges.clone_from(&coverage.exchanges);
        self.streams.clone_from(&coverage.streams);
        self.reached_lines.clone_from(&coverage.lines);
    }

    fn step(&mut self, at: Time, index: usize) {
        self.steps.push((at, index));
    }
}
