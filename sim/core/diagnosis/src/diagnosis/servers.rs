//! Finds a shard's available primaries, or the cause of its outage.

use rebound_net::HostId;
use rebound_scenario::results::ReadOrWrite;
use rebound_server::valkey::{Addr, FailoverState, Gate, NodeId};

use super::cluster::{ClusterDownReason, ClusterStage};
use super::sentinel::{SentinelRefusal, SentinelStage};
use crate::events::FaultKind;
use crate::state::retransmissions::HandOverLoss;
use crate::state::{DeploymentState, FailureFlag, ProcessState};

/// The reason why a node, or a whole shard, cannot serve a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ServerObstacle {
    /// The node does not answer. For a primary, the last field is the progress of its failover.
    Unavailable(NodeId, NodeCondition, Option<FailoverStage>),
    ClusterDown(NodeId, ClusterDownReason),
    Paused(NodeId, WritePause),
    TooFewReplicas(NodeId),
    /// The node has demoted itself for `FAILOVER`, and its target is still a replica.
    HandOver(NodeId, Addr),
    /// The hand-over of this node waits for TCP to retransmit a packet.
    HandOverRetransmission(NodeId, Box<HandOverLoss>),
    ReplicationCycle(Vec<NodeId>),
    /// The last primary is a replica of this address.
    Demoted(NodeId, Addr),
    /// The shard has no available primary, and the trace does not show why.
    Unknown,
}

impl ServerObstacle {
    /// Returns whether a cluster has too few running primaries to replace this one.
    pub(crate) fn lacks_voters(&self) -> bool {
        use {ClusterStage::TooFewVoters, FailoverStage::Cluster};
        matches!(
            self,
            Self::Unavailable(_, _, Some(Cluster(TooFewVoters { .. })))
        )
    }
}

/// The reason why a node does not answer.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum NodeCondition {
    Down,
    Starting,
    Stopped,
    /// It waits for this node in `MIGRATE`.
    Migrating(NodeId),
    Loading,
    CutOff,
}

/// The reason why no replica has replaced a primary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FailoverStage {
    /// Only an operator can promote a replica.
    Manual,
    /// Only the client is cut off.
    NotNeeded,
    LoadingCountsAsAlive,
    Cluster(ClusterStage),
    Sentinel(SentinelStage, Option<SentinelRefusal>),
}

/// The reason why a primary postpones writes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum WritePause {
    Failover(Option<Addr>),
    /// This replica has every write, and `FAILOVER` waits only because of replication PINGs.
    StalledFailover(NodeId),
    ManualFailover(NodeId),
    /// The manual failover has ended, and this release does not lift its pause.
    Leftover,
    Shutdown,
    ClientPause,
}

/// The requests whose outage is explained.
#[derive(Copy, Clone)]
pub(super) struct Requests {
    pub(super) from: HostId,
    pub(super) kind: ReadOrWrite,
    pub(super) shard: usize,
}

impl DeploymentState {
    /// Returns the primaries that can serve `requests`, the newest first.
    ///
    /// # Errors
    /// If no primary is available. The error is the cause of the outage.
    pub(super) fn servers_of(&self, requests: Requests) -> Result<Vec<NodeId>, ServerObstacle> {
        let primaries = self.primaries(requests.shard);
        let available = primaries.iter().copied();
        let available: Vec<NodeId> = available
            .filter(|node| self.obstacle_at(*node, requests).is_none())
            .collect();
        if !available.is_empty() {
            return Ok(available);
        }
        // A dead node that was replaced long ago still calls itself a primary.
        let newest = self.shard_members(requests.shard);
        let newest = newest.max_by_key(|(id, node)| (node.promoted_at, primaries.contains(id)));
        let current = primaries.iter().copied().find(|id| {
            self.node(*id).process() == ProcessState::Running
                || newest.is_some_and(|(newest, _)| newest == *id)
        });
        let obstacle = current.and_then(|node| self.obstacle_at(node, requests));
        Err(obstacle.unwrap_or_else(|| self.why_only_replicas(requests.shard)))
    }

    /// Returns why no node of a shard accepts writes, whatever the paths of clients are.
    pub(super) fn why_no_primary(&self, shard: usize) -> Option<ServerObstacle> {
        // No fault affects the paths of a host that does not exist.
        let requests = Requests {
            from: HostId(u32::MAX),
            kind: ReadOrWrite::Write,
            shard,
        };
        self.servers_of(requests).err()
    }

    /// Returns why a node does not answer anyone, if it does not.
    pub(super) fn silence_of(&self, id: NodeId) -> Option<ServerObstacle> {
        let condition = match self.node(id).process() {
            ProcessState::HostDown | ProcessState::Dead => NodeCondition::Down,
            ProcessState::Starting => NodeCondition::Starting,
            _ if self.node(id).has_fault(FaultKind::Pause) => NodeCondition::Stopped,
            ProcessState::Running | ProcessState::Loading => {
                NodeCondition::Migrating(self.node(id).migrate_target?)
            }
        };
        Some(ServerObstacle::Unavailable(
            id,
            condition,
            self.failover_stage(id),
        ))
    }

    /// Returns why a node that has the data cannot serve `requests`, if it cannot.
    pub(super) fn obstacle_at(&self, id: NodeId, requests: Requests) -> Option<ServerObstacle> {
        let node = self.node(id);
        let unavailable =
            |condition, stage| Some(ServerObstacle::Unavailable(id, condition, stage));

        if let Some(silence) = self.silence_of(id) {
            Some(silence)
        } else if node.loading {
            let stage = match (&self.plan.sentinel, node.is.primary) {
                (Some(_), None) if self.is_suspected(id) => self.failover_stage(id),
                (Some(_), None) => Some(FailoverStage::LoadingCountsAsAlive),
                _ => None,
            };
            unavailable(NodeCondition::Loading, stage)
        } else if !self.is_cut(requests.from, self.plan.node_host(id)) {
            let cluster_down = self.why_cluster_is_down(id);
            if requests.kind == ReadOrWrite::Write {
                cluster_down.or_else(|| self.write_obstacle_at(id))
            } else {
                cluster_down
            }
        } else if self.is_suspected(id) || self.is_cut_from_watchers(id) {
            unavailable(NodeCondition::CutOff, self.failover_stage(id))
        } else {
            unavailable(NodeCondition::CutOff, Some(FailoverStage::NotNeeded))
        }
    }

    fn write_obstacle_at(&self, id: NodeId) -> Option<ServerObstacle> {
        let node = self.node(id);
        let pause = match (node.membership.paused_for, node.write_gate) {
            _ if node.failover != FailoverState::NoFailover => WritePause::Failover(node.target),
            (Some(replica), _) => WritePause::ManualFailover(replica),
            _ if node.shuts_down => WritePause::Shutdown,
            (_, Some(Gate::ClientPause)) => WritePause::ClientPause,
            (_, Some(Gate::MinReplicas)) => return Some(ServerObstacle::TooFewReplicas(id)),
            _ => return None,
        };
        Some(ServerObstacle::Paused(id, pause))
    }

    /// Returns whether a Sentinel or a cluster node considers a node down.
    fn is_suspected(&self, id: NodeId) -> bool {
        let mut flags = self.node(id).membership.flagged_by.iter();
        flags.any(|(_, flag)| *flag == FailureFlag::Failed)
            || (self.sentinels.iter()).any(|sentinel| sentinel.sdown_nodes.contains(&id))
    }

    /// Returns whether a node is cut off from a process that watches it.
    fn is_cut_from_watchers(&self, id: NodeId) -> bool {
        let plan = &self.plan;
        let mut sentinels = plan
            .sentinels()
            .map(|sentinel| plan.sentinel_host(sentinel));
        sentinels.any(|host| self.is_cut(host, plan.node_host(id)))
            || (plan.buses()).any(|peer| self.is_cut(plan.bus_host(peer), plan.bus_host(id)))
    }

    fn failover_stage(&self, id: NodeId) -> Option<FailoverStage> {
        if self.node(id).is.primary.is_some() {
            None
        } else if self.plan.cluster.is_some() {
            Some(FailoverStage::Cluster(self.cluster_stage(id)))
        } else if let Some(sentinels) = &self.plan.sentinel {
            let stage = self.sentinel_stage(sentinels, id);
            Some(FailoverStage::Sentinel(stage, self.last_refusal()))
        } else {
            (self.plan.nodes.len() > 1).then_some(FailoverStage::Manual)
        }
    }

    /// Says why a shard has replicas and no primary.
    fn why_only_replicas(&self, shard: usize) -> ServerObstacle {
        let upstream = |id: NodeId| self.resolve(self.node(id).is.primary?);
        let mut members = self.shard_members(shard);
        if let Some((id, node)) =
            members.find(|(_, node)| node.failover == FailoverState::InProgress)
            && let Some(target) = node.is.primary
        {
            return ServerObstacle::HandOver(id, target);
        }
        let count = self.shard_members(shard).count();
        let is_in_cycle = |id: &NodeId| {
            let chain = std::iter::successors(upstream(*id), |node| upstream(*node));
            chain.take(count).any(|node| node == *id)
        };
        let members = self.shard_members(shard).map(|(id, _)| id);
        let cycle: Vec<NodeId> = members.filter(is_in_cycle).collect();
        let last = self
            .shard_members(shard)
            .max_by_key(|(_, node)| node.promoted_at);
        match last.and_then(|(id, node)| Some((id, node.is.primary?))) {
            _ if !cycle.is_empty() => ServerObstacle::ReplicationCycle(cycle),
            Some((id, primary)) => ServerObstacle::Demoted(id, primary),
            None => ServerObstacle::Unknown,
        }
    }
}
