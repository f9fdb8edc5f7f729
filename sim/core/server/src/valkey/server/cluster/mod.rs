//! Cluster mode: a node's view of the cluster, and the bus protocol (8.0.1, cluster_legacy.c).
//!
//! [`Cluster`] cannot borrow the server that owns it. It reads a copy of the replication state, and
//! queues changes such as a new primary in `actions`. The server applies those before it does
//! anything else.
//!
//! The bus has no buffer limits and no accept limit (PR 2009). Saving `nodes.conf` takes no time,
//! whereas real saves widen the window for epoch collisions. `cluster-message-gossip-perc` is fixed
//! at 10, and `cluster-allow-pubsubshard-when-down` is always on.

mod commands;
mod cron;
mod election;
mod epochs;
mod failure_detection;
mod info;
mod links;
mod manual_failover;
mod membership;
mod migrateslots;
mod node;
mod packet;
mod peer_summary;
mod ping;
mod process;
mod pubsub;
mod rank;
mod replica_migration;
mod routing;
mod setslot;
mod slot_table;
mod slot_update;
mod startup;
mod state;
#[cfg(test)]
mod tests;
mod vote;

use std::sync::Arc;

pub use self::info::{ClusterInfo, ReportedClusterNode};
pub use self::packet::BusPacketStore;
pub use self::startup::InitialClusterLayout;

use self::election::ReplicaElectionState;
use self::manual_failover::ManualFailover;
use self::membership::BlacklistEntry;
use self::node::ClusterNode;
use self::peer_summary::CompactClusterNode;
use self::replica_migration::CachedReplicaCounts;
use self::slot_table::SlotTable;
use self::startup::NodesConf;
use super::blocked::RoleChange;
use super::primary_link::ReplState;
use super::{Effect, EventLoopTurn, Server};
use crate::valkey::pause::PausePurpose;
use crate::valkey::slot_set::SlotSet;
use crate::valkey::{
    AddressBook, AdvertisedSlotsAndEpoch, BusMessage, ClusterEvent, ClusterHealth, HashSlot,
    LinkState, MessageId, NodeId, ServerEvent, SlotRange,
};
use rebound_engine::{Duration, Time};

/// The direction of a cluster bus link. Each of two nodes opens one link to the other.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum BusDirection {
    /// The link that this node opened.
    Out,
    /// The link that the peer opened.
    In,
}

/// An event on a node's cluster bus links with one peer.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum BusLinkEvent {
    /// The outbound link was established.
    Connected,
    /// The outbound link could not be established.
    Failed,
    /// A link closed.
    Closed(BusDirection),
    /// A message arrived.
    Message(BusDirection, BusMessage),
}

/// The work deferred to `clusterBeforeSleep` (`CLUSTER_TODO_…`).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
struct ClusterTodoFlags {
    handle_failover: bool,
    handle_manual_failover: bool,
    update_state: bool,
    save_config: bool,
    /// `CLUSTER_TODO_BROADCAST_ALL` (8.1)
    broadcast: bool,
}

/// A change that the cluster state asks the server to make.
#[derive(Clone, Debug, Hash)]
enum ClusterToServerAction {
    /// `replicationSetPrimary`
    SetPrimary {
        primary: NodeId,
        /// The new primary has an unrelated replication history (`full_sync_required`).
        full_sync: bool,
    },
    /// `replicationUnsetPrimary`
    UnsetPrimary,
    /// `pauseActions(PAUSE_DURING_FAILOVER, …)`
    PauseWrites { until: Time },
    /// `unpauseActions(PAUSE_DURING_FAILOVER)`
    Unpause,
    /// `delKeysInSlot` of slots that were lost.
    DeleteKeys(Box<SlotSet>),
    /// The node has given a slot to another shard: see [`Server::settled_writes`].
    SettleWrites(HashSlot),
    /// `clusterProcessPublishPacket`: deliver a message to this channel's subscribers.
    Publish(u32, MessageId),
    /// `removeChannelsInSlot`
    Unsubscribe(SlotRange),
}

/// The server's replication state, copied for the cluster logic.
#[derive(Copy, Clone, Debug, Default, Hash)]
struct ReplStateForCluster {
    /// `primary_repl_offset`
    offset: u64,
    /// `replicationGetReplicaOffset`
    replica_offset: u64,
    /// The time since the last data from the primary, or `None` if none ever arrived.
    data_age: Option<Duration>,
    /// A client is subscribed to some channel.
    has_subscribers: bool,
}

/// A node's view of the cluster (`clusterState`).
#[derive(Clone, Debug, Hash)]
pub(super) struct Cluster {
    me: NodeId,
    spec: Arc<InitialClusterLayout>,
    /// By ID, including the nodes that are not in the table.
    nodes: Vec<ClusterNode>,
    /// By ID.
    summaries: Vec<CompactClusterNode>,
    /// The nodes in the table, in order.
    table: Vec<NodeId>,
    replica_counts: CachedReplicaCounts,
    owners: SlotTable,
    /// `migrating_slots_to`
    migrating: Vec<(HashSlot, NodeId)>,
    /// `importing_slots_from`
    importing: Vec<(HashSlot, NodeId)>,
    /// `currentEpoch`
    current_epoch: u64,
    /// `lastVoteEpoch`
    last_vote_epoch: u64,
    state: ClusterHealth,
    /// `size`: the number of primaries with slots.
    size: u32,
    election: ReplicaElectionState,
    manual: ManualFailover,
    todo: ClusterTodoFlags,
    /// A message was sent in this turn.
    sent_this_turn: bool,
    /// The next turn follows at once, because a message was sent and work remains.
    awake: bool,
    /// The node has yet to broadcast its role after `CLUSTER REPLICATE`.
    role_broadcast_pending: bool,
    actions: Vec<ClusterToServerAction>,
    server_view: ReplStateForCluster,
    /// Runs of `clusterCron`.
    iteration: u64,
    /// `stats_pfail_nodes`
    pfail_nodes: u32,
    /// `among_minority_time`
    in_minority_at: Option<Time>,
    /// The earliest time at which a newly started primary may consider the cluster up.
    writable_from: Option<Time>,
    disk: NodesConf,
    /// `slot_migration_jobs`
    jobs: Vec<migrateslots::MigrationJob>,
    /// The slots that this process has imported by atomic migration.
    migrated_slots: Vec<SlotRange>,
    /// `nodes_black_list`
    blacklist: Vec<BlacklistEntry>,
    /// The slots lost in the current update. It is a field so that its memory is reused.
    scratch: SlotSet,
    /// The peers that the current `clusterCron` visits. It is a field for the same reason.
    peers_to_visit: Vec<NodeId>,
}

impl Cluster {
    fn myself(&self) -> &ClusterNode {
        &self.nodes[usize::from(self.me.0)]
    }

    /// Returns the slots and epoch that the node advertises.
    pub(super) fn advertised_claim(&self) -> AdvertisedSlotsAndEpoch {
        let own = self.myself();
        AdvertisedSlotsAndEpoch {
            slots: own.slots as u16,
            epoch: own.config_epoch as u32,
        }
    }

    fn node(&self, node: NodeId) -> &ClusterNode {
        &self.nodes[usize::from(node.0)]
    }

    fn node_mut(&mut self, node: NodeId) -> &mut ClusterNode {
        self.summaries[usize::from(node.0)] = CompactClusterNode::STALE;
        &mut self.nodes[usize::from(node.0)]
    }

    /// Returns all other nodes in scenario order, including unknown ones. Valkey iterates over a
    /// hash table, in arbitrary order.
    fn other_nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        let me = self.me;
        (0..self.nodes.len() as u16)
            .map(NodeId)
            .filter(move |node| *node != me)
    }

    /// `clusterNodeGetPrimary(myself)`
    fn my_primary(&self) -> NodeId {
        self.myself().replicaof.unwrap_or(self.me)
    }

    fn in_my_shard(&self, node: NodeId) -> bool {
        self.node(node).shard == self.myself().shard
    }

    fn quorum(&self) -> u32 {
        self.size / 2 + 1
    }

    fn trace(&self, event: ClusterEvent, turn: &mut EventLoopTurn<'_>) {
        turn.effects.push(Effect::Note(ServerEvent::Cluster(event)));
    }

    /// Returns whether the next turn follows at once. `clusterSendMessage` (8.0.1,
    /// cluster_legacy.c) installs a write handler, so the event loop does not sleep. The model
    /// skips that turn if it has no work.
    pub(super) fn is_awake(&self) -> bool {
        self.awake
    }

    /// Returns the connections that the bus reserves (`getClusterConnectionsCount`, 8.0.1,
    /// cluster_legacy.c:1451).
    pub(super) fn reserved_connections(&self) -> usize {
        2 * (self.count() - 1)
    }

    /// Returns whether a manual failover is running, which suppresses PINGs in the replication
    /// stream (8.0.1, replication.c:4550, `clusterManualFailoverTimeLimit`).
    pub(super) fn manual_failover_runs(&self) -> bool {
        self.manual.end.is_some()
    }
}

impl Server {
    /// Returns a slot's owner in this node's table, or `None` if it has none or outside cluster
    /// mode.
    pub fn slot_owner(&self, slot: HashSlot) -> Option<NodeId> {
        self.cluster.as_ref()?.owners.owner_of(slot)
    }

    /// Returns the assigned slots in this node's table, as maximal ranges in order.
    pub fn slot_owners(&self) -> Vec<(crate::valkey::SlotRange, NodeId)> {
        (self.cluster.as_ref()).map_or_else(Vec::new, |cluster| cluster.owners.ranges())
    }

    /// Returns whether `node` is in this node's table.
    pub fn knows_node(&self, node: NodeId) -> bool {
        (self.cluster.as_ref()).is_some_and(|cluster| cluster.knows(node))
    }

    /// Returns the config epoch of `node` in this node's table, or `None` outside cluster mode.
    pub fn config_epoch(&self, node: NodeId) -> Option<u64> {
        Some(self.cluster.as_ref()?.node(node).config_epoch)
    }

    /// Returns the node's `cluster_state`, or `None` outside cluster mode.
    pub fn cluster_health(&self) -> Option<ClusterHealth> {
        Some(self.cluster.as_ref()?.state)
    }

    /// Runs `work` on the cluster state, then applies the actions that it queued.
    fn with_cluster<R: Default>(
        &mut self,
        turn: &mut EventLoopTurn<'_>,
        work: impl FnOnce(&mut Cluster, &mut EventLoopTurn<'_>) -> R,
    ) -> R {
        let server_view = self.server_view(turn);
        let Some(cluster) = &mut self.cluster else {
            return R::default();
        };
        cluster.server_view = server_view;
        let result = work(cluster, turn);
        if !cluster.actions.is_empty() {
            let mut actions = std::mem::take(&mut cluster.actions);
            for action in actions.drain(..) {
                self.apply_action(action, turn);
            }
            if let Some(cluster) = &mut self.cluster {
                cluster.actions = actions;
            }
        }
        result
    }

    fn apply_action(&mut self, action: ClusterToServerAction, turn: &mut EventLoopTurn<'_>) {
        match action {
            ClusterToServerAction::SetPrimary { primary, full_sync } => {
                let primary = AddressBook::of(primary);
                let cached = self.cached_primary;
                self.replication_set_primary(primary, RoleChange::ClusterSetPrimary, turn);
                if full_sync {
                    // The call caches nothing, but keeps what an earlier loss of the link has cached
                    // (`replicationSetPrimary`, 8.0.1, replication.c:3754).
                    self.cached_primary = cached;
                    if turn.version.cluster.stands_when_synced {
                        // This remedy makes the node sync before it stands for election.
                        self.cached_primary = None;
                        self.link.down_since = None;
                    }
                }
            }
            ClusterToServerAction::UnsetPrimary => self.replication_unset_primary(turn),
            ClusterToServerAction::PauseWrites { until } => {
                self.pause_writes(PausePurpose::DuringFailover, until, turn);
            }
            ClusterToServerAction::Unpause => {
                self.unpause(PausePurpose::DuringFailover, turn);
            }
            ClusterToServerAction::DeleteKeys(slots) => self.delete_keys_in(&slots, turn.now),
            ClusterToServerAction::SettleWrites(slot) => {
                self.settled_writes
                    .extend(self.data.writes_of_absent_keys(slot));
            }
            ClusterToServerAction::Publish(channel, message) => {
                self.publish(channel, message, turn);
            }
            ClusterToServerAction::Unsubscribe(slots) => {
                self.unsubscribe_shard_channels(slots, turn)
            }
        }
    }

    /// Copies the replication state. The data age is in whole seconds of the host's clock, as in
    /// `clusterHandleReplicaFailover`.
    fn server_view(&self, turn: &EventLoopTurn<'_>) -> ReplStateForCluster {
        let connected = self.link.repl_state == ReplState::Connected;
        let since = if connected {
            Some(self.link.last_io)
        } else {
            self.link.down_since
        };
        ReplStateForCluster {
            offset: self.offset,
            replica_offset: match (self.link.state(), self.cached_primary) {
                (LinkState::Up, _) => self.offset,
                (_, Some((_, offset))) => offset,
                (_, None) => 0,
            },
            data_age: since.map(|since| self.clock.elapsed_whole_seconds(since, turn.now)),
            has_subscribers: !self.subscribers.is_empty(),
        }
    }

    /// Handles an event on the cluster bus.
    pub(super) fn handle_bus_input(
        &mut self,
        peer: NodeId,
        input: BusLinkEvent,
        turn: &mut EventLoopTurn<'_>,
    ) {
        self.with_cluster(turn, |cluster, turn| match input {
            BusLinkEvent::Connected => cluster.link_connected(peer, turn),
            BusLinkEvent::Failed | BusLinkEvent::Closed(BusDirection::Out) => {
                cluster.link_lost(peer)
            }
            BusLinkEvent::Closed(BusDirection::In) => cluster.inbound_link_lost(peer, turn.now),
            BusLinkEvent::Message(direction, message) => {
                cluster.receive_message(peer, direction, message, turn);
                turn.packets.release(message.packet);
            }
        });
    }

    /// `clusterCron`, ten times a second.
    pub(super) fn cluster_cron(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.verify_cluster_config_with_data(turn);
        self.with_cluster(turn, Cluster::cron);
        self.slot_migration_cron(turn);
    }

    /// `clusterBeforeSleep`
    pub(super) fn cluster_before_sleep(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.with_cluster(turn, Cluster::before_sleep);
        self.slot_migrations_before_sleep(turn);
    }
}
