//! Cluster state as `CLUSTER NODES`, `SHARDS` and `INFO` report it to real clients
//! (`clusterGenNodeDescription`, 8.0.1, cluster_legacy.c).

use super::membership::PeerHandshakeStatus;
use super::node::{BusLinkState, NodeFailureFlag};
use crate::valkey::{Addr, ClusterHealth, EventLoopTurn, HashSlot, NodeId, Server, SlotRange};

/// A cluster as one of its nodes sees it.
#[derive(Clone, Debug)]
pub struct ClusterInfo {
    /// `cluster_state`
    pub health: ClusterHealth,
    /// `currentEpoch`
    pub epoch: u64,
    /// The nodes that have completed their handshake, including this one.
    pub members: Vec<ReportedClusterNode>,
    /// The migrating slots, with their targets.
    pub migrating: Vec<(HashSlot, NodeId)>,
    /// The importing slots, with their sources.
    pub importing: Vec<(HashSlot, NodeId)>,
}

/// A node as another one sees it.
#[derive(Clone, Debug)]
pub struct ReportedClusterNode {
    /// The node described.
    pub node: NodeId,
    /// The address given to clients.
    pub endpoint: Addr,
    /// Its primary, if it is a replica.
    pub replica_of: Option<NodeId>,
    /// The node's shard, identified by its original primary.
    pub shard: NodeId,
    /// `PFAIL`
    pub suspected: bool,
    /// `FAIL`
    pub failed: bool,
    /// The reporting node has a link to it.
    pub connected: bool,
    /// `configEpoch`; a replica has its primary's.
    pub epoch: u64,
    /// Its replication offset.
    pub offset: u64,
    /// The slots that it owns.
    pub slots: Vec<SlotRange>,
}

impl Server {
    /// Returns this node's view of the cluster, or `None` outside cluster mode.
    pub fn cluster_info(&self, turn: &EventLoopTurn<'_>) -> Option<ClusterInfo> {
        let cluster = self.cluster.as_ref()?;

        let slot_ranges = cluster.owners.ranges();
        let nodes = (0..).map(NodeId).zip(&cluster.nodes);
        let known = nodes.filter(|(_, node)| node.membership == PeerHandshakeStatus::Known);
        let members = known.map(|(id, node)| {
            let node_ranges = slot_ranges.iter().filter(|(_, owner)| *owner == id);
            ReportedClusterNode {
                node: id,
                endpoint: turn.client_endpoint(id),
                replica_of: node.replicaof,
                shard: node.shard,
                suspected: node.health == NodeFailureFlag::PossiblyFailing,
                failed: node.is_failed(),
                connected: id == cluster.me || node.link.state != BusLinkState::None,
                // A replica is listed with its primary's epoch (`nodeEpoch`).
                epoch: cluster.node(node.replicaof.unwrap_or(id)).config_epoch,
                offset: match (id == cluster.me, node.is_primary()) {
                    (true, true) => self.offset,
                    (true, false) => self.server_view(turn).replica_offset,
                    (false, _) => node.offset,
                },
                slots: node_ranges.map(|(slots, _)| *slots).collect(),
            }
        });

        Some(ClusterInfo {
            health: cluster.state,
            epoch: cluster.current_epoch,
            members: members.collect(),
            migrating: cluster.migrating.clone(),
            importing: cluster.importing.clone(),
        })
    }
}
