//! A cluster's initial state, node startup, and `nodes.conf` (`clusterSaveConfig` and
//! `clusterLoadConfig`, 8.0.1, cluster_legacy.c).

use std::sync::Arc;

use super::election::ReplicaElectionState;
use super::manual_failover::ManualFailover;
use super::membership::PeerHandshakeStatus;
use super::node::{ClusterNode, NodeFailureFlag};
use super::peer_summary::CompactClusterNode;
use super::replica_migration::CachedReplicaCounts;
use super::slot_table::SlotTable;
use super::{Cluster, ClusterTodoFlags, ReplStateForCluster};
use crate::valkey::server::boot::INITIAL_OFFSET;
use crate::valkey::slot_set::SlotSet;
use crate::valkey::{
    ClusterEvent, ClusterHealth, EventLoopTurn, HashSlot, NodeId, Server, ServerStartMode,
    SlotRange,
};
use rebound_engine::{DefaultChoice, Duration};

/// The initial state of a cluster, as if `valkey-cli --cluster create` had just formed it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct InitialClusterLayout {
    /// Each node's slots, as inclusive ranges.
    pub slots: Vec<Vec<(HashSlot, HashSlot)>>,
    /// Each node's primary, or `None` for a primary.
    pub replica_of: Vec<Option<NodeId>>,
    /// For each node, `true` if it starts outside the cluster and knows no other node.
    pub alone: Vec<bool>,
    /// The nodes loaded this state from `nodes.conf`, rather than being joined just now.
    pub loaded: bool,
    /// The number of consecutive keys that share a hash tag, and so a slot.
    pub keys_per_tag: u32,
    /// Slots can move to other shards in this run, so writes are tracked by key.
    pub slots_move: bool,
}

/// A node's line of `nodes.conf`.
#[derive(Clone, Debug, Hash)]
struct NodesConfLine {
    known: bool,
    replicaof: Option<NodeId>,
    shard: NodeId,
    health: NodeFailureFlag,
    config_epoch: u64,
    /// A PING was outstanding.
    pinged: bool,
}

/// `nodes.conf`
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct NodesConf {
    lines: Vec<NodesConfLine>,
    owners: SlotTable,
    migrating: Vec<(HashSlot, NodeId)>,
    importing: Vec<(HashSlot, NodeId)>,
    current_epoch: u64,
    last_vote_epoch: u64,
}

impl Cluster {
    pub(in crate::valkey::server) fn new(me: NodeId, spec: Arc<InitialClusterLayout>) -> Cluster {
        let mut cluster = Cluster {
            me,
            spec,
            nodes: Vec::new(),
            summaries: Vec::new(),
            table: Vec::new(),
            replica_counts: CachedReplicaCounts::default(),
            owners: SlotTable::default(),
            migrating: Vec::new(),
            importing: Vec::new(),
            current_epoch: 0,
            last_vote_epoch: 0,
            state: ClusterHealth::Ok,
            size: 0,
            election: ReplicaElectionState::default(),
            manual: ManualFailover::default(),
            todo: ClusterTodoFlags::default(),
            sent_this_turn: false,
            awake: false,
            role_broadcast_pending: false,
            actions: Vec::new(),
            server_view: ReplStateForCluster::default(),
            iteration: 0,
            pfail_nodes: 0,
            in_minority_at: None,
            writable_from: None,
            disk: NodesConf::default(),
            jobs: Vec::new(),
            migrated_slots: Vec::new(),
            blacklist: Vec::new(),
            scratch: Default::default(),
            peers_to_visit: Vec::new(),
        };
        cluster.form_initial_cluster();
        cluster
    }

    /// Builds the state that `valkey-cli --cluster create` leaves. Every node knows all others and
    /// has a distinct epoch, primaries first (`CLUSTER SET-CONFIG-EPOCH` before they met).
    pub(in crate::valkey::server) fn form_initial_cluster(&mut self) {
        let spec = self.spec.clone();
        self.clear_volatile_state();

        self.nodes.clear();
        self.nodes.reserve_exact(spec.replica_of.len());
        self.owners = SlotTable::default();
        for (index, replicaof) in spec.replica_of.iter().enumerate() {
            // Cluster mode flattens a chain of replicas. The primary at its top names the shard.
            let root = self.top_primary_of(NodeId(index as u16));
            let mut node = ClusterNode::new(root);
            node.replicaof = replicaof.map(|_| root);
            node.offset = INITIAL_OFFSET;
            // A node that starts alone knows no other node, and none knows it.
            let isolated = spec.alone[index] || spec.alone[usize::from(self.me.0)];
            if isolated && index != usize::from(self.me.0) {
                node.membership = PeerHandshakeStatus::Unknown;
            }
            self.nodes.push(node);
        }

        self.summaries.clear();
        self.summaries
            .resize(self.nodes.len(), CompactClusterNode::STALE);
        self.list_nodes();

        let mut epoch = 0;
        for is_primary_pass in [true, false] {
            for (node, alone) in self.nodes.iter_mut().zip(&spec.alone) {
                if node.is_primary() == is_primary_pass && !node.is_unknown() && !alone {
                    epoch += 1;
                    node.config_epoch = epoch;
                }
            }
        }

        for (index, ranges) in spec.slots.iter().enumerate() {
            if self.nodes[index].is_unknown() {
                continue;
            }
            for &(first, last) in ranges {
                self.add_slots(NodeId(index as u16), SlotRange { first, last });
            }
        }

        self.current_epoch = epoch;
        self.last_vote_epoch = 0;
        self.migrating.clear();
        self.importing.clear();
        self.size = self
            .nodes
            .iter()
            .filter(|node| node.is_voting_primary())
            .count() as u32;
        self.save_config();
    }

    /// Returns the primary at the top of a node's replication chain. Cluster mode flattens chains.
    fn top_primary_of(&self, mut node: NodeId) -> NodeId {
        while let Some(primary) = self.spec.replica_of[usize::from(node.0)] {
            node = primary;
        }
        node
    }

    /// Clears the process's memory. The pattern names every field, so a new one does not compile
    /// until it is classified as volatile or persistent.
    pub(in crate::valkey::server) fn clear_volatile_state(&mut self) {
        let Cluster {
            me: _,
            spec: _,
            election,
            manual,
            todo,
            sent_this_turn,
            awake,
            role_broadcast_pending,
            actions,
            server_view,
            iteration,
            pfail_nodes,
            in_minority_at,
            writable_from,
            jobs,
            migrated_slots,
            blacklist,
            // `boot` loads these from `nodes.conf`, which `form_initial_cluster` rewrites for each
            // run.
            disk: _,
            nodes: _,
            summaries: _,
            table: _,
            replica_counts: _,
            owners: _,
            migrating: _,
            importing: _,
            current_epoch: _,
            last_vote_epoch: _,
            state: _,
            size: _,
            // Overwritten before it is read.
            scratch: _,
            peers_to_visit: _,
        } = self;

        *election = ReplicaElectionState::default();
        *manual = ManualFailover::default();
        *todo = ClusterTodoFlags::default();
        *sent_this_turn = false;
        *awake = false;
        *role_broadcast_pending = false;
        actions.clear();
        *server_view = ReplStateForCluster::default();
        *iteration = 0;
        *pfail_nodes = 0;
        *in_minority_at = None;
        *writable_from = None;
        jobs.clear();
        migrated_slots.clear();
        blacklist.clear();
    }

    /// Loads `nodes.conf` at process start, and returns the node's primary.
    ///
    /// At time zero the cluster is up. The last command was `CLUSTER REPLICATE`, which replicas
    /// have yet to broadcast (`clusterCommand`, 8.0.1, cluster_legacy.c:6666). A restarted node
    /// considers the cluster down until its first state update (`clusterInit`).
    pub(in crate::valkey::server) fn boot(
        &mut self,
        start: ServerStartMode,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<NodeId> {
        let now = turn.now;
        // A scenario can also say that its nodes had loaded the file before time zero.
        let loaded = start == ServerStartMode::Now || self.spec.loaded;
        self.load_config(loaded, turn);

        self.mark_migration_targets(start, turn);
        match start {
            ServerStartMode::Now => {
                self.state = ClusterHealth::Starting;
                // Until the first state update, which a primary delays, one node is a quorum.
                self.size = 0;
                self.trace(ClusterEvent::State { state: self.state }, turn);
                for node in &mut self.nodes {
                    node.offset = 0;
                }
            }
            ServerStartMode::Earlier { in_turn, .. } => {
                self.state = if self.spec.alone[usize::from(self.me.0)] {
                    ClusterHealth::NotCovered
                } else {
                    ClusterHealth::Ok
                };
                self.writable_from = Some(now);
                self.size = self
                    .nodes
                    .iter()
                    .filter(|node| node.is_voting_primary())
                    .count() as u32;
                self.role_broadcast_pending = !self.myself().is_primary();
                // Unless the pings are staggered (`in_turn`), all nodes ping at time zero.
                if in_turn {
                    self.randomize_ping_ages(turn);
                }
            }
        }
        let no_failover = turn.config.cluster_replica_no_failover;
        let me = self.me;
        self.node_mut(me).nofailover = no_failover;
        self.myself().replicaof
    }

    /// Returns whether the node has restarted and awaits its first `clusterCron`.
    pub(super) fn is_starting(&self) -> bool {
        self.iteration == 0 && self.state == ClusterHealth::Starting
    }

    /// At startup `clusterUpdateMyselfFlags` (8.0.1, cluster_legacy.c:955) sets the light-header
    /// flag, which `nodes.conf` lacks. The change makes `clusterBeforeSleep` update the state before
    /// the first cron or command, so a replica can serve and notice orphaned primaries at once.
    pub(super) fn update_state_at_startup(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.is_starting() && turn.version.cluster.light_publish_header {
            self.update_state(turn);
        }
    }

    /// Randomises the age of each peer's last PONG, for a cluster that was running before time
    /// zero. A node pings one peer each second, and any that is silent for half the node timeout.
    fn randomize_ping_ages(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.iteration = turn.chance.below("cron", 10, DefaultChoice::Always(0));
        let half = turn.config.cluster_node_timeout.0 / 2;
        let round = Duration::secs(self.nodes.len() as u64 - 1).0;
        for peer in self.other_nodes() {
            let ago =
                turn.chance
                    .below("silence", half.min(round).max(1), DefaultChoice::Always(0));
            self.node_mut(peer).silent_before = Duration(ago);
        }
    }

    /// `clusterLoadConfig`. Timestamps are not restored, only whether they were set. Replicas have
    /// no epoch of their own (redis PR 10798).
    fn load_config(&mut self, loaded: bool, turn: &EventLoopTurn<'_>) {
        let now = turn.now;
        let rules = &turn.version.cluster;

        self.owners.clone_from(&self.disk.owners);
        self.migrating.clone_from(&self.disk.migrating);
        self.importing.clone_from(&self.disk.importing);
        self.current_epoch = self.disk.current_epoch;
        self.last_vote_epoch = self.disk.last_vote_epoch;

        for (node, line) in self.nodes.iter_mut().zip(&self.disk.lines) {
            // `nodes.conf` has no offsets. The initial ones stay; `boot` clears them at a restart.
            let offset = node.offset;
            *node = ClusterNode::new(line.shard);
            node.offset = offset;
            node.membership = if line.known {
                PeerHandshakeStatus::Known
            } else {
                PeerHandshakeStatus::Unknown
            };
            node.replicaof = line.replicaof;
            node.health = line.health;
            node.failed_at = now;
            node.mark_added(now);
            node.config_epoch = match line.replicaof {
                Some(_) if loaded && !rules.replicas_keep_epochs => 0,
                Some(_) | None => line.config_epoch,
            };
            node.ping_sent = line.pinged.then_some(now);
            node.pong_received = now;
        }

        for (slots, owner) in self.owners.ranges_within(SlotRange::ALL) {
            if let Some(owner) = owner {
                self.nodes[usize::from(owner.0)].slots += slots.count();
            }
        }

        self.summaries.fill(CompactClusterNode::STALE);
        self.list_nodes();
    }

    /// `clusterSaveConfig`
    pub(super) fn save_config(&mut self) {
        self.todo.save_config = false;
        self.disk.lines.clear();
        self.disk
            .lines
            .extend(self.nodes.iter().map(|node| NodesConfLine {
                known: node.membership == PeerHandshakeStatus::Known,
                replicaof: node.replicaof,
                shard: node.shard,
                health: node.health,
                config_epoch: node.config_epoch,
                pinged: node.ping_sent.is_some(),
            }));
        self.disk.owners.clone_from(&self.owners);
        self.disk.migrating.clone_from(&self.migrating);
        self.disk.importing.clone_from(&self.importing);
        self.disk.current_epoch = self.current_epoch;
        self.disk.last_vote_epoch = self.last_vote_epoch;
    }
}

impl Server {
    /// `verifyClusterConfigWithData` (8.0.1, cluster_legacy.c:5396; measured with Redis 8.6.2): a
    /// restarted primary deletes the keys of other nodes' slots, unless it is importing them.
    pub(super) fn verify_cluster_config_with_data(&mut self, turn: &EventLoopTurn<'_>) {
        let Some(cluster) = &self.cluster else { return };
        if !cluster.is_starting()
            || !cluster.myself().is_primary()
            || !turn.version.cluster.deletes_foreign_keys_at_startup
        {
            return;
        }
        let mut foreign = SlotSet::default();
        for key in self.data.keys() {
            let slot = HashSlot::of_key(key, cluster.spec.keys_per_tag);
            let is_foreign =
                (cluster.owners.owner_of(slot)).is_some_and(|owner| owner != cluster.me);
            if is_foreign && cluster.importing_from(slot).is_none() {
                foreign.insert_all(slot.into());
            }
        }
        if !foreign.is_empty() {
            self.delete_keys_in(&foreign, turn.now);
        }
    }
}
