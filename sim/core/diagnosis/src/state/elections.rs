//! The automatic failovers that chose a replica without the data over a synchronized one.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_server::sentinel::{InstanceId, SentinelEvent};
use rebound_server::valkey::{ClusterEvent, LinkState, NodeId, ServerEvent};

use super::{DeploymentState, ElectionState, TrackedNodeState};
use crate::events::{Event, FaultKind, Record};

/// A synchronized replica that could have won an election, and lost it to an unsynchronized one.
pub(crate) struct BypassedReplica {
    pub(crate) at: Time,
    pub(crate) replica: NodeId,
    pub(crate) winner: NodeId,
}

#[derive(Default)]
pub(crate) struct ElectionHistory {
    pub(crate) bypassed: Vec<BypassedReplica>,
    /// The replicas that an operator has told to fail over, and that have not won since.
    manual: BTreeSet<NodeId>,
    /// The end of the last fault between two servers, or of one server.
    fault_ends: BTreeMap<[HostId; 2], Time>,
}

/// Returns whether a replica's current process has had a link to its current primary.
fn has_synchronized(node: &TrackedNodeState) -> bool {
    node.is.link == LinkState::Up || node.history.link_lost_at > Some(node.history.reconfigured_at)
}

impl ElectionHistory {
    /// Applies a record that `state` has not observed yet.
    pub(super) fn observe(&mut self, state: &DeploymentState, record: &Record) {
        match record.event {
            Event::Fault { kind, from, to, .. } if state.plan.client_at(from).is_none() => {
                // A node's own state has its active faults.
                let lasts = from != to && !matches!(kind, FaultKind::Healed | FaultKind::Reset);
                let end = if lasts { Time::NEVER } else { record.at };
                self.fault_ends.insert([from, to], end);
            }
            Event::Node(id, ServerEvent::Cluster(event)) => {
                if let ClusterEvent::ManualFailoverStarted { replica } = event {
                    self.manual.insert(replica);
                } else if matches!(event, ClusterEvent::ElectionWon { .. })
                    && !self.manual.remove(&id)
                {
                    self.on_election(state, record.at, id);
                }
            }
            Event::Sentinel {
                what: SentinelEvent::WaitPromotion,
                about: InstanceId::Node(id),
                ..
            } => self.on_election(state, record.at, id),
            Event::Net(_)
            | Event::Client(..)
            | Event::Node(..)
            | Event::Fault { .. }
            | Event::Sentinel { .. } => {}
        }
    }

    /// If `winner` has never synchronized, records each synchronized replica that could have won.
    fn on_election(&mut self, state: &DeploymentState, at: Time, winner: NodeId) {
        let plan = &state.plan;
        let winner_state = state.node(winner);
        let primary_of = |node: &TrackedNodeState| state.resolve(node.is.primary?);
        let Some(primary) = primary_of(winner_state) else {
            return;
        };
        if has_synchronized(winner_state) {
            return;
        }

        let priority = |id: NodeId| plan.nodes[usize::from(id.0)].config.replica_priority;
        for (replica, node) in state
            .nodes()
            .filter(|(_, node)| primary_of(node) == Some(primary))
        {
            let is_candidate = if plan.cluster.is_some() {
                !matches!(
                    node.membership.election,
                    ElectionState::Idle | ElectionState::Barred(_)
                )
            } else {
                // Sentinel prefers the lowest priority, and never promotes one of 0.
                (1..=priority(winner)).contains(&priority(replica))
            };

            // A fault since the loss of the primary may have hidden the replica from the voters.
            let is_hindered = self.fault_ends.iter().any(|(hosts, end)| {
                hosts.contains(&plan.node_host(replica))
                    && !hosts.contains(&plan.node_host(primary))
                    && Some(*end) >= node.history.link_lost_at
            });
            let is_healthy = state.is_running(replica) && node.faults.is_empty() && !is_hindered;

            if is_candidate && is_healthy && has_synchronized(node) {
                self.bypassed.push(BypassedReplica {
                    at,
                    replica,
                    winner,
                });
            }
        }
    }
}
