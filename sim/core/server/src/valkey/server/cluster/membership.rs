//! Cluster membership: `CLUSTER MEET`, `CLUSTER FORGET`, `CLUSTER REPLICATE`, and discovery by
//! gossip (8.0.1, cluster_legacy.c: `clusterStartHandshake`, `clusterDelNode`, `nodes_black_list`).

use super::node::{ClusterNode, NodeFailureFlag};
use super::packet::Packet;
use super::ping::{PongRecipients, truncate_to_seconds};
use super::{BusDirection, Cluster};
use crate::valkey::{BusKind, ClusterEvent, Effect, ErrorKind, EventLoopTurn, NodeId, Reply};
use rebound_engine::{DefaultChoice, Duration, Time};

/// A peer's status in the node table.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum PeerHandshakeStatus {
    /// Not in the table.
    Unknown,
    /// Known only by its address (`CLUSTER_NODE_HANDSHAKE`).
    Handshake,
    /// Known by its ID.
    Known,
}

/// A forgotten node that gossip may not add back for a while (`nodes_black_list`).
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct BlacklistEntry {
    pub(super) node: NodeId,
    /// The last second in which the entry applies.
    until: u32,
}

/// `cluster-blacklist-ttl`, in seconds.
const BLACKLIST_TTL: u32 = 60;

/// `getHandshakeTimeout`
fn handshake_timeout(turn: &EventLoopTurn<'_>) -> Duration {
    turn.config.cluster_node_timeout.max(Duration::secs(1))
}

impl Cluster {
    /// Returns whether `node` is known, and has not announced `cluster-replica-no-failover`.
    pub(in crate::valkey::server) fn may_fail_over_to(&self, node: NodeId) -> bool {
        self.node(node).is_known() && !self.node(node).nofailover
    }

    pub(super) fn knows(&self, node: NodeId) -> bool {
        self.node(node).is_known()
    }

    /// Returns the number of nodes in the table.
    pub(super) fn count(&self) -> usize {
        self.table.len()
    }

    /// Updates the list of the nodes in the table, after one has entered or left it.
    pub(super) fn list_nodes(&mut self) {
        let nodes = (0..).map(NodeId).zip(&self.nodes);
        self.table.clear();
        (self.table).extend(nodes.filter_map(|(id, node)| (!node.is_unknown()).then_some(id)));
        self.replica_counts.invalidate();
    }

    /// `dictGetRandomKey` of the node table.
    #[inline]
    pub(super) fn random_node(&self, topic: &'static str, turn: &mut EventLoopTurn<'_>) -> NodeId {
        let count = self.table.len() as u64;
        self.table[turn.chance.below(topic, count, DefaultChoice::InTurn) as usize]
    }

    /// `CLUSTER MEET` sends a MEET on the existing link, or else on the next one.
    pub(super) fn meet_command(&mut self, peer: NodeId, turn: &mut EventLoopTurn<'_>) -> Reply {
        if peer == self.me {
            return Reply::Ok;
        }
        if self.node(peer).is_unknown() {
            self.begin_handshake(peer, turn.now);
        }
        self.node_mut(peer).meet_pending = true;
        if self.is_connected(peer) {
            self.send_ping(peer, BusDirection::Out, BusKind::Meet, turn);
        }
        Reply::Ok
    }

    fn begin_handshake(&mut self, peer: NodeId, now: Time) {
        let node = self.node_mut(peer);
        node.membership = PeerHandshakeStatus::Handshake;
        node.mark_added(now);
        self.list_nodes();
        self.todo.save_config = true;
    }

    /// Handles a MEET by starting a handshake with an unknown sender.
    pub(super) fn process_meet(&mut self, sender: NodeId, turn: &EventLoopTurn<'_>) {
        if self.node(sender).is_unknown() {
            self.begin_handshake(sender, turn.now);
        }
    }

    /// Handles a MEET from a known peer, which lacks an inbound link from this node. Closing the
    /// outbound link makes the next `clusterCron` open a new one (`clusterProcessPacket`, 8.1.1,
    /// cluster_legacy.c:3393). A recently added peer may still be in its own handshake.
    pub(super) fn process_repeated_meet(&mut self, sender: NodeId, turn: &mut EventLoopTurn<'_>) {
        if turn.version.cluster.meet_reopens_link
            && self.has_link(sender)
            && self.exceeds_handshake_timeout(sender, turn)
        {
            self.free_link(sender, turn);
        }
    }

    /// `nodeExceedsHandshakeTimeout` (8.1.1, cluster_legacy.c:5219)
    fn exceeds_handshake_timeout(&self, peer: NodeId, turn: &EventLoopTurn<'_>) -> bool {
        turn.now.since(self.node(peer).added_at) > handshake_timeout(turn)
    }

    /// Completes a handshake with the PONG that reveals the peer's ID. The rest of the peer's state
    /// is taken from later packets.
    pub(super) fn complete_handshake(
        &mut self,
        peer: NodeId,
        packet: &Packet,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let now = turn.now;
        let node = self.node_mut(peer);
        node.membership = PeerHandshakeStatus::Known;
        node.shard = packet.shard;
        node.pong_received = now;
        node.ping_sent = None;
        self.list_nodes();
        self.todo.save_config = true;
        self.trace(ClusterEvent::NodeMet { peer }, turn);
    }

    /// `clusterBlacklistExists` (8.0.1, cluster_legacy.c:1983)
    fn is_blacklisted(&self, node: NodeId, now: Time) -> bool {
        let now = truncate_to_seconds(now);
        (self.blacklist.iter()).any(|entry| entry.node == node && entry.until >= now)
    }

    /// Adds an unknown node that a known peer gossips about, unless it is blacklisted.
    pub(super) fn add_gossiped_node(
        &mut self,
        unknown: NodeId,
        health: NodeFailureFlag,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if self.is_blacklisted(unknown, turn.now) {
            return;
        }
        let node = self.node_mut(unknown);
        node.membership = PeerHandshakeStatus::Known;
        node.mark_added(turn.now);
        node.health = health;
        node.failed_at = turn.now;
        self.list_nodes();
        self.trace(ClusterEvent::NodeMet { peer: unknown }, turn);
    }

    /// Repeats a MEET where needed, and drops a handshake that has exceeded the node timeout
    /// (`clusterNodeCronHandleReconnect`). Returns whether the peer is still in the table.
    pub(super) fn check_handshake(&mut self, peer: NodeId, turn: &mut EventLoopTurn<'_>) -> bool {
        match self.node(peer).membership {
            PeerHandshakeStatus::Unknown => false,
            PeerHandshakeStatus::Known => {
                self.resend_meet(peer, turn);
                true
            }
            PeerHandshakeStatus::Handshake if self.exceeds_handshake_timeout(peer, turn) => {
                self.del_node(peer, turn);
                false
            }
            PeerHandshakeStatus::Handshake => true,
        }
    }

    /// Sends a MEET to a peer that has had no inbound link for a while, since it may not know this
    /// node (PR 1307). Since 9.0 peers before 8.1 get none (`nodeSupportsMultiMeet`, 9.1.2,
    /// cluster_legacy.c:6093). The peer must have no MEET or failure flag (`nodeInNormalState`), and
    /// a link that is still connecting suffices (8.1.1, cluster_legacy.c:5240).
    fn resend_meet(&mut self, peer: NodeId, turn: &mut EventLoopTurn<'_>) {
        let now = turn.now;
        let handshake_timeout = handshake_timeout(turn);
        let node = self.node(peer);
        let timed_out = |since: Time| now.since(since) > handshake_timeout;

        if turn.version.cluster.greets_again
            && (node.multi_meet || !turn.version.cluster.checks_multi_meet)
            && node.health == NodeFailureFlag::Reachable
            && !node.meet_pending
            && self.has_link(peer)
            && !node.has_inbound_link
            && timed_out(node.inbound_freed_at)
            && timed_out(node.meet_sent)
        {
            self.node_mut(peer).meet_pending = true;
            self.send_ping(peer, BusDirection::Out, BusKind::Meet, turn);
        }
    }

    /// `CLUSTER FORGET`
    pub(super) fn forget_command(
        &mut self,
        peer: NodeId,
        turn: &mut EventLoopTurn<'_>,
    ) -> Result<Reply, ErrorKind> {
        if peer == self.me {
            return Err(ErrorKind::ForgetMyself);
        }
        if !self.knows(peer) {
            let banned = self.is_blacklisted(peer, turn.now);
            return if banned && turn.version.cluster.forgotten_by_all {
                Ok(Reply::Ok)
            } else {
                Err(ErrorKind::UnknownNode)
            };
        }
        if self.myself().replicaof == Some(peer) {
            return Err(ErrorKind::ForgetPrimary);
        }
        self.forget(peer, truncate_to_seconds(turn.now) + BLACKLIST_TTL, turn);
        Ok(Reply::Ok)
    }

    /// Removes a node, and bans it (`clusterBlacklistAddNode`, 8.0.1). In the model, its replicas
    /// count as empty primaries until they report.
    fn forget(&mut self, peer: NodeId, until: u32, turn: &mut EventLoopTurn<'_>) {
        self.blacklist.retain(|entry| entry.node != peer);
        self.blacklist.push(BlacklistEntry { node: peer, until });
        self.del_node(peer, turn);
        self.todo.update_state = true;
        self.todo.save_config = true;
        self.trace(ClusterEvent::NodeForgotten { peer }, turn);
    }

    /// `clusterDelNode`
    fn del_node(&mut self, peer: NodeId, turn: &mut EventLoopTurn<'_>) {
        self.migrating.retain(|(_, partner)| *partner != peer);
        self.importing.retain(|(_, partner)| *partner != peer);
        self.del_node_slots(peer);
        // `freeClusterNode` calls `clusterNodeRemoveReplica` (9.1.2, cluster_legacy.c), so a primary
        // whose last replica is forgotten is no longer a migration target.
        self.set_replicaof(peer, None);
        for node in (0..self.nodes.len() as u16).map(NodeId) {
            self.node_mut(node).remove_report(peer);
            if self.node(node).replicaof == Some(peer) {
                self.set_replicaof(node, None);
            }
        }
        self.free_link(peer, turn);
        turn.effects.push(Effect::BusClose(peer, BusDirection::In));
        *self.node_mut(peer) = ClusterNode::unknown(peer);
        self.list_nodes();
    }

    /// Returns the blacklisted nodes with their remaining seconds, for a PING or PONG (7.2;
    /// `CLUSTERMSG_EXT_TYPE_FORGOTTEN_NODE`).
    pub(super) fn blacklisted_nodes(&self, turn: &EventLoopTurn<'_>) -> Box<[(NodeId, u32)]> {
        if self.blacklist.is_empty() || !turn.version.cluster.forgotten_by_all {
            return Box::default();
        }
        let now = truncate_to_seconds(turn.now);
        let lasting = self.blacklist.iter().filter(|entry| entry.until >= now);
        lasting
            .map(|entry| (entry.node, entry.until - now))
            .collect()
    }

    /// Forgets the nodes that a packet lists as forgotten, except this node's primary. Versions
    /// before 7.2 do not know that extension (`clusterProcessPingExtensions`, Redis 7.0.15).
    pub(super) fn process_forgotten_nodes(
        &mut self,
        packet: &Packet,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if !turn.version.cluster.forgotten_by_all {
            return;
        }
        for (peer, left) in &packet.forgotten {
            if *peer != self.me && self.knows(*peer) && self.myself().replicaof != Some(*peer) {
                self.forget(*peer, truncate_to_seconds(turn.now) + left, turn);
            }
        }
    }

    /// `CLUSTER REPLICATE` (`clusterCommandSpecial`, 8.0.1). Older versions and Redis reconnect
    /// even to the current primary. Before Valkey 8.0 and Redis 8.6, the peers learn of the change
    /// only with the next heartbeat (`clusterCommand`, 7.2.7, cluster.c:6381).
    pub(super) fn replicate_command(
        &mut self,
        primary: NodeId,
        has_keys: bool,
        turn: &mut EventLoopTurn<'_>,
    ) -> Result<Reply, ErrorKind> {
        if primary == self.me {
            return Err(ErrorKind::ReplicateMyself);
        }
        if !self.knows(primary) {
            return Err(ErrorKind::UnknownNode);
        }
        if !self.node(primary).is_primary() {
            return Err(ErrorKind::ReplicateReplica);
        }
        if self.myself().is_primary() && (self.myself().slots > 0 || has_keys) {
            return Err(ErrorKind::ReplicateNotEmpty);
        }
        let rules = &turn.version.cluster;
        if self.myself().replicaof != Some(primary) || rules.replicate_always_reconnects {
            self.set_primary(primary, true, true, turn);
            if rules.broadcasts_replicate {
                self.broadcast_pong(PongRecipients::All, turn);
            }
            self.todo.update_state = true;
            self.todo.save_config = true;
        }
        Ok(Reply::Ok)
    }
}
