//! Which other nodes a node knows: `CLUSTER MEET`, `CLUSTER FORGET`, and what it hears of them
//! (8.0.1, cluster_legacy.c: `clusterStartHandshake`, `clusterDelNode`, `nodes_black_list`).

use super::node::{ClusterNode, Health};
use super::packet::Packet;
use super::ping::{Audience, seconds};
use super::{Cluster, Way};
use crate::valkey::address::NodeId;
use crate::valkey::error::ErrorKind;
use crate::valkey::message::{BusKind, Reply};
use crate::valkey::note::ClusterEvent;
use crate::valkey::server::{Effect, Turn};
use rebound_engine::{Duration, Time};

/// How well a node knows another.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Acquaintance {
    /// Not at all: it is not in the table of nodes.
    Stranger,
    /// By its address (`CLUSTER_NODE_HANDSHAKE`), since this time (`ctime`).
    Handshake { since: Time },
    /// By its id.
    Known,
}

/// A forgotten node that nobody's gossip brings back for a while (`nodes_black_list`).
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Ban {
    pub(super) node: NodeId,
    /// The last second of it.
    until: u32,
}

/// `cluster-blacklist-ttl`, in seconds.
const BAN: u32 = 60;

/// `getHandshakeTimeout`
fn patience(turn: &Turn<'_>) -> Duration {
    turn.config.cluster_node_timeout.max(Duration::secs(1))
}

impl Cluster {
    pub(super) fn knows(&self, node: NodeId) -> bool {
        self.node(node).acquaintance == Acquaintance::Known
    }

    /// How many nodes are in the table.
    pub(super) fn count(&self) -> usize {
        self.nodes.iter().filter(|node| !node.is_stranger()).count()
    }

    /// One of the nodes in the table.
    pub(super) fn nth_node(&self, nth: u64, count: usize) -> NodeId {
        if count == self.nodes.len() {
            return NodeId(nth as u16);
        }
        let all = (0..self.nodes.len() as u16).map(NodeId);
        let mut table = all.filter(|node| !self.node(*node).is_stranger());
        table.nth(nth as usize).unwrap_or(self.me)
    }

    /// `CLUSTER MEET`: the other is greeted with the next connection, or on the one that is there.
    pub(super) fn meet_command(&mut self, peer: NodeId, turn: &mut Turn<'_>) -> Reply {
        if peer == self.me {
            return Reply::Ok;
        }
        if self.node(peer).is_stranger() {
            self.begin_handshake(peer, turn.now);
        }
        self.node_mut(peer).greets = true;
        if self.is_connected(peer) {
            self.send_ping(peer, Way::Out, BusKind::Meet, turn);
        }
        Reply::Ok
    }

    fn begin_handshake(&mut self, peer: NodeId, since: Time) {
        self.node_mut(peer).acquaintance = Acquaintance::Handshake { since };
        self.todo.save_config = true;
    }

    /// A MEET: whoever sends it is to be known, and told so.
    pub(super) fn meet_arrives(&mut self, sender: NodeId, turn: &Turn<'_>) {
        if self.node(sender).is_stranger() {
            self.begin_handshake(sender, turn.now);
        }
    }

    /// The answer by which the node learns who listens at an address. What else it says counts from
    /// the next packet on.
    pub(super) fn handshake_ends(&mut self, peer: NodeId, packet: &Packet, turn: &mut Turn<'_>) {
        let now = turn.now;
        let node = self.node_mut(peer);
        node.acquaintance = Acquaintance::Known;
        node.shard = packet.shard;
        node.pong_received = now;
        node.ping_sent = None;
        self.todo.save_config = true;
        self.note(ClusterEvent::NodeMet { peer }, turn);
    }

    /// Somebody whom the node knows gossips about a stranger.
    pub(super) fn hear_of(&mut self, stranger: NodeId, health: Health, turn: &mut Turn<'_>) {
        let now = seconds(turn.now);
        if self
            .bans
            .iter()
            .any(|ban| ban.node == stranger && ban.until >= now)
        {
            return;
        }
        let node = self.node_mut(stranger);
        node.acquaintance = Acquaintance::Known;
        node.health = health;
        node.failed_at = turn.now;
        self.note(ClusterEvent::NodeMet { peer: stranger }, turn);
    }

    /// Greets again who seems not to know the node, and gives up who has not answered a greeting for
    /// the node time-out (`clusterNodeCronHandleReconnect`). Whether the other is in the table then.
    pub(super) fn follow_up_greeting(&mut self, peer: NodeId, turn: &mut Turn<'_>) -> bool {
        match self.node(peer).acquaintance {
            Acquaintance::Stranger => false,
            Acquaintance::Known => {
                self.greet_again(peer, turn);
                true
            }
            Acquaintance::Handshake { since } if turn.now.since(since) > patience(turn) => {
                self.del_node(peer, turn);
                false
            }
            Acquaintance::Handshake { .. } => true,
        }
    }

    /// A node that has opened no connection to this one for a while does not know it, perhaps
    /// (PR 1307).
    fn greet_again(&mut self, peer: NodeId, turn: &mut Turn<'_>) {
        let (now, patience) = (turn.now, patience(turn));
        let node = self.node(peer);
        let waits = |since: Time| now.since(since) > patience;
        if turn.behaviour.cluster.greets_again
            && self.is_connected(peer)
            && !node.is_connected_here
            && waits(node.cut_off_at)
            && waits(node.greeted_at)
        {
            self.node_mut(peer).greets = true;
            self.send_ping(peer, Way::Out, BusKind::Meet, turn);
        }
    }

    /// `CLUSTER FORGET`
    pub(super) fn forget_command(
        &mut self,
        peer: NodeId,
        turn: &mut Turn<'_>,
    ) -> Result<Reply, ErrorKind> {
        if peer == self.me {
            return Err(ErrorKind::ForgetMyself);
        }
        if !self.knows(peer) {
            let banned = self.bans.iter().any(|ban| ban.node == peer);
            return if banned && turn.behaviour.cluster.forgotten_by_all {
                Ok(Reply::Ok)
            } else {
                Err(ErrorKind::UnknownNode)
            };
        }
        if self.myself().replicaof == Some(peer) {
            return Err(ErrorKind::ForgetPrimary);
        }
        self.forget(peer, seconds(turn.now) + BAN, turn);
        Ok(Reply::Ok)
    }

    fn forget(&mut self, peer: NodeId, until: u32, turn: &mut Turn<'_>) {
        self.bans.retain(|ban| ban.node != peer);
        self.bans.push(Ban { node: peer, until });
        self.del_node(peer, turn);
        self.todo.update_state = true;
        self.todo.save_config = true;
        self.note(ClusterEvent::NodeForgotten { peer }, turn);
    }

    /// `clusterDelNode`
    fn del_node(&mut self, peer: NodeId, turn: &mut Turn<'_>) {
        self.migrating.retain(|(_, partner)| *partner != peer);
        self.importing.retain(|(_, partner)| *partner != peer);
        self.del_node_slots(peer);
        for node in (0..self.nodes.len() as u16).map(NodeId) {
            self.node_mut(node).remove_report(peer);
            if self.node(node).replicaof == Some(peer) {
                self.set_replicaof(node, None);
            }
        }
        self.free_link(peer, turn);
        turn.effects.push(Effect::BusClose(peer, Way::In));
        *self.node_mut(peer) = ClusterNode::stranger(peer, turn.now);
    }

    /// Whom a PING or PONG says to be forgotten, and for how many seconds more (7.2;
    /// `CLUSTERMSG_EXT_TYPE_FORGOTTEN_NODE`).
    pub(super) fn forgotten(&self, turn: &Turn<'_>) -> Box<[(NodeId, u32)]> {
        if self.bans.is_empty() || !turn.behaviour.cluster.forgotten_by_all {
            return Box::default();
        }
        let now = seconds(turn.now);
        let lasting = self.bans.iter().filter(|ban| ban.until >= now);
        lasting.map(|ban| (ban.node, ban.until - now)).collect()
    }

    /// Forgets whom another has forgotten, but not its own primary.
    pub(super) fn forget_with(&mut self, packet: &Packet, turn: &mut Turn<'_>) {
        for (peer, left) in &packet.forgotten {
            if *peer != self.me && self.knows(*peer) && self.myself().replicaof != Some(*peer) {
                self.forget(*peer, seconds(turn.now) + left, turn);
            }
        }
    }

    /// `CLUSTER REPLICATE`
    pub(super) fn replicate_command(
        &mut self,
        primary: NodeId,
        has_keys: bool,
        turn: &mut Turn<'_>,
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
        if self.myself().replicaof != Some(primary) {
            self.set_primary(primary, true, true, turn);
            self.broadcast_pong(Audience::All, turn);
            self.todo.update_state = true;
            self.todo.save_config = true;
        }
        Ok(Reply::Ok)
    }
}
