//! Cluster mode: a node's view of the cluster, and the bus protocol (8.0.1, cluster_legacy.c).
//!
//! [`Cluster`] cannot borrow the server that owns it. It reads a copy of the replication state, and
//! queues changes such as a new primary in `actions`. The server applies those before it does
//! anything else.

mod commands;
mod cron;
mod election;
mod epochs;
mod failing;
mod formation;
mod links;
mod manual;
mod membership;
mod migrateslots;
mod node;
mod owners;
mod packet;
mod ping;
mod process;
mod query;
mod rank;
mod replica_migration;
mod state;
mod survey;
#[cfg(test)]
mod tests;
mod update;
mod vote;

use std::sync::Arc;

pub use self::formation::ClusterSpec;
pub use self::packet::Packets;
pub use self::survey::{ClusterMember, ClusterSurvey};

use self::election::Election;
use self::formation::NodesConf;
use self::manual::ManualFailover;
use self::membership::Ban;
use self::node::ClusterNode;
use self::owners::Owners;
use super::blocked::RoleChange;
use super::handshake::ReplState;
use super::{Effect, Server, Turn};
use crate::valkey::address::{AddressBook, NodeId};
use crate::valkey::hash_slot::{HashSlot, SlotRange};
use crate::valkey::message::{BusMessage, LinkState};
use crate::valkey::note::{Claim, ClusterEvent, ClusterHealth, Note};
use crate::valkey::pause::{Actions, Purpose};
use crate::valkey::slot_set::SlotSet;
use rebound_engine::{Duration, Time};

/// The direction of a cluster bus link. Each of two nodes opens one link to the other.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum Way {
    /// The link that this node opened.
    Out,
    /// The link that the peer opened.
    In,
}

/// An event on a node's cluster bus links with one peer.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum BusInput {
    /// The outbound link was established.
    Connected,
    /// The outbound link could not be established.
    Failed,
    /// A link closed.
    Closed(Way),
    /// A message arrived.
    Message(Way, BusMessage),
}

/// The work deferred to `clusterBeforeSleep` (`CLUSTER_TODO_…`).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Todo {
    handle_failover: bool,
    handle_manual_failover: bool,
    update_state: bool,
    save_config: bool,
    /// `CLUSTER_TODO_BROADCAST_ALL` (8.1)
    broadcast: bool,
}

/// A change that the cluster state asks the server to make.
#[derive(Clone, Debug, Hash)]
enum Want {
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
}

/// The server's replication state, copied for the cluster logic.
#[derive(Copy, Clone, Debug, Default, Hash)]
struct Outside {
    /// `primary_repl_offset`
    offset: u64,
    /// `replicationGetReplicaOffset`
    replica_offset: u64,
    /// The time since the last data from the primary, or `None` if none ever arrived.
    data_age: Option<Duration>,
}

/// A node's view of the cluster (`clusterState`).
#[derive(Clone, Debug, Hash)]
pub(super) struct Cluster {
    me: NodeId,
    spec: Arc<ClusterSpec>,
    nodes: Vec<ClusterNode>,
    owners: Owners,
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
    election: Election,
    manual: ManualFailover,
    todo: Todo,
    /// A message was sent in this turn.
    written: bool,
    /// The next turn follows at once, because a message was sent and work remains.
    awake: bool,
    /// The node has yet to broadcast its role after `CLUSTER REPLICATE`.
    announces: bool,
    wants: Vec<Want>,
    outside: Outside,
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
    jobs: Vec<migrateslots::Job>,
    /// The slots that this process has imported by atomic migration.
    migrated: Vec<SlotRange>,
    /// `nodes_black_list`
    bans: Vec<Ban>,
    /// The slots lost in the current update. It is a field so that its memory is reused.
    scratch: SlotSet,
}

impl Cluster {
    fn myself(&self) -> &ClusterNode {
        &self.nodes[usize::from(self.me.0)]
    }

    /// Returns the slots and epoch that the node advertises.
    pub(super) fn claim(&self) -> Claim {
        let own = self.myself();
        Claim {
            slots: own.slots as u16,
            epoch: own.config_epoch as u32,
        }
    }

    fn node(&self, node: NodeId) -> &ClusterNode {
        &self.nodes[usize::from(node.0)]
    }

    fn node_mut(&mut self, node: NodeId) -> &mut ClusterNode {
        &mut self.nodes[usize::from(node.0)]
    }

    /// Returns all other nodes in scenario order, including unknown ones. Valkey iterates over a
    /// hash table, in arbitrary order.
    fn others(&self) -> impl Iterator<Item = NodeId> + use<> {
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

    fn note(&self, what: ClusterEvent, turn: &mut Turn<'_>) {
        turn.effects.push(Effect::Note(Note::Cluster(what)));
    }

    /// Returns whether the next turn follows at once. `clusterSendMessage` (8.0.1,
    /// cluster_legacy.c) installs a write handler, so the event loop does not sleep. The model
    /// skips that turn if it has no work.
    pub(super) fn is_awake(&self) -> bool {
        self.awake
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
        self.cluster.as_ref()?.owners.of(slot)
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
        turn: &mut Turn<'_>,
        work: impl FnOnce(&mut Cluster, &mut Turn<'_>) -> R,
    ) -> R {
        let outside = self.outside(turn);
        let Some(cluster) = &mut self.cluster else {
            return R::default();
        };
        cluster.outside = outside;
        let result = work(cluster, turn);
        if !cluster.wants.is_empty() {
            let mut wants = std::mem::take(&mut cluster.wants);
            for want in wants.drain(..) {
                self.fulfil(want, turn);
            }
            if let Some(cluster) = &mut self.cluster {
                cluster.wants = wants;
            }
        }
        result
    }

    fn fulfil(&mut self, want: Want, turn: &mut Turn<'_>) {
        match want {
            Want::SetPrimary { primary, full_sync } => {
                let primary = AddressBook::of(primary);
                self.replication_set_primary(primary, RoleChange::ClusterSetPrimary, turn);
                if full_sync {
                    self.cached = None;
                    if turn.behaviour.cluster.stands_when_synced {
                        self.link.down_since = None;
                    }
                }
            }
            Want::UnsetPrimary => self.replication_unset_primary(turn),
            Want::PauseWrites { until } => {
                let release =
                    self.pause
                        .pause(turn.now, Purpose::DuringFailover, until, Actions::WRITE_SET);
                self.release(release, turn);
            }
            Want::Unpause => {
                let release = self.pause.unpause(turn.now, Purpose::DuringFailover);
                self.release(release, turn);
            }
            Want::DeleteKeys(slots) => self.delete_keys_in(&slots, turn.now),
        }
    }

    /// Copies the replication state. The data age is in whole seconds of the host's clock, as in
    /// `clusterHandleReplicaFailover`.
    fn outside(&self, turn: &Turn<'_>) -> Outside {
        let connected = self.link.repl_state == ReplState::Connected;
        let since = if connected {
            Some(self.link.last_io)
        } else {
            self.link.down_since
        };
        Outside {
            offset: self.offset,
            replica_offset: match (self.link.state(), self.cached) {
                (LinkState::Up, _) => self.offset,
                (_, Some((_, offset))) => offset,
                (_, None) => 0,
            },
            data_age: since.map(|since| self.clock.seconds(since, turn.now)),
        }
    }

    /// Handles an event on the cluster bus.
    pub(super) fn bus_input(&mut self, peer: NodeId, input: BusInput, turn: &mut Turn<'_>) {
        self.with_cluster(turn, |cluster, turn| match input {
            BusInput::Connected => cluster.link_connected(peer, turn),
            BusInput::Failed | BusInput::Closed(Way::Out) => cluster.link_lost(peer),
            BusInput::Closed(Way::In) => cluster.node_mut(peer).is_connected_here = false,
            BusInput::Message(way, message) => {
                cluster.node_mut(peer).is_connected_here |= way == Way::In;
                cluster.process_packet(peer, way, message, turn);
            }
        });
    }

    /// `clusterCron`, ten times a second.
    pub(super) fn cluster_cron(&mut self, turn: &mut Turn<'_>) {
        self.with_cluster(turn, Cluster::cron);
        self.slot_migration_cron(turn);
    }

    /// `clusterBeforeSleep`
    pub(super) fn cluster_before_sleep(&mut self, turn: &mut Turn<'_>) {
        self.with_cluster(turn, Cluster::before_sleep);
        self.slot_migrations_before_sleep(turn);
    }
}
