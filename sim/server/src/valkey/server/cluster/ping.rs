//! Construction and sending of packets: the common header, and PING and PONG with their gossip
//! (`clusterBuildMessageHdr`, `clusterSendPing`, `clusterBroadcastPong`, 8.0.1, cluster_legacy.c).

use super::node::NodeFailureFlag;
use super::packet::{Gossip, Packet, PacketBody};
use super::{BusDirection, Cluster};
use crate::valkey::{BusKind, ClusterHealth, EventLoopTurn, GossipChoice, NodeId};
use rebound_engine::{DefaultChoice, Time};

/// The recipients of `clusterBroadcastPong`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum PongRecipients {
    /// `CLUSTER_BROADCAST_ALL`
    All,
    /// `CLUSTER_BROADCAST_LOCAL_REPLICAS`: the replicas of this node's primary, or its own.
    LocalReplicas,
}

/// Truncates a time to the whole seconds that gossip carries.
pub(super) fn seconds(time: Time) -> u32 {
    (time.0 / 1_000_000_000) as u32
}

impl Cluster {
    /// `clusterBuildMessageHdr`: a replica sends its primary's slots and epoch.
    pub(super) fn packet(&mut self, body: PacketBody, turn: &mut EventLoopTurn<'_>) -> Packet {
        let primary = self.my_primary();
        let slots = self.slots_id(primary, turn.packets);
        let forgotten = match body {
            PacketBody::Gossip(_) => self.forgotten(turn),
            PacketBody::Nothing
            | PacketBody::Fail(_)
            | PacketBody::Update(..)
            | PacketBody::Refusal(..)
            | PacketBody::Publish(..) => Box::default(),
        };
        let myself = self.myself();
        Packet {
            sender: self.me,
            shard: myself.shard,
            replicaof: myself.replicaof,
            nofailover: myself.nofailover,
            primary_failed: myself.primary_failed,
            paused: myself.is_primary() && self.manual.end.is_some(),
            force_ack: false,
            up: self.state == ClusterHealth::Ok,
            current_epoch: self.current_epoch,
            config_epoch: self.node(primary).config_epoch,
            offset: if myself.is_primary() {
                self.server_view.offset
            } else {
                self.server_view.replica_offset
            },
            slots,
            forgotten,
            body,
        }
    }

    /// `clusterSendPing` gossips about a random tenth of the nodes, but at least three, and about
    /// all `PFAIL` nodes.
    pub(super) fn send_ping(
        &mut self,
        peer: NodeId,
        direction: BusDirection,
        kind: BusKind,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if direction == BusDirection::Out && kind == BusKind::Ping {
            self.node_mut(peer).ping_sent = Some(turn.now);
        }
        if kind == BusKind::Meet {
            self.node_mut(peer).meet_sent = turn.now;
        }
        let body = PacketBody::Gossip(self.gossip_section(peer, turn));
        let packet = self.packet(body, turn);
        let message = turn.packets.store(kind, packet);
        self.send_message(peer, direction, message, turn);
    }

    fn gossip_section(&self, peer: NodeId, turn: &mut EventLoopTurn<'_>) -> std::ops::Range<u32> {
        let begin = turn.packets.gossip_len();
        let count = self.count();
        let fresh = count.saturating_sub(2);
        let wanted = (count / 10).max(3).min(fresh) as u32;
        match turn.behaviour.cluster.gossip_choice {
            GossipChoice::OneByOne => self.gossip_random_nodes(peer, wanted, begin, turn),
            GossipChoice::InARow => self.gossip_in_a_row(peer, wanted, turn),
        }
        let mut left = self.pfail_nodes;
        for id in self.others() {
            if left > 0 && self.node(id).health == NodeFailureFlag::PossiblyFailing {
                self.push_gossip(id, turn);
                left -= 1;
            }
        }
        turn.packets.gossip_since(begin)
    }

    /// Returns whether a randomly picked node is included. The sender and receiver are not, nor are
    /// `PFAIL` nodes, which are appended anyway.
    fn should_gossip_about(&self, id: NodeId, peer: NodeId) -> bool {
        id != self.me
            && id != peer
            && self.knows(id)
            && self.node(id).health != NodeFailureFlag::PossiblyFailing
    }

    /// Picks consecutive nodes. It scans two extra, in case the sender and receiver are among them.
    fn gossip_in_a_row(&self, peer: NodeId, wanted: u32, turn: &mut EventLoopTurn<'_>) {
        let count = self.count();
        let first = turn
            .chance
            .below("gossip", count as u64, DefaultChoice::InTurn);
        let row = first..first + u64::from(wanted) + 2;
        let row = row.map(|at| self.nth_node(at % count as u64, count));
        let row = row.take(count);
        let worth = row.filter(|id| {
            self.should_gossip_about(*id, peer) && (self.has_link(*id) || self.node(*id).slots > 0)
        });
        for id in worth.take(wanted as usize) {
            self.push_gossip(id, turn);
        }
    }

    /// Picks nodes independently. Duplicates are skipped, so the result can be fewer than `wanted`.
    fn gossip_random_nodes(
        &self,
        peer: NodeId,
        wanted: u32,
        begin: u32,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let count = self.count();
        let mut fresh = count.saturating_sub(2);
        let mut left = wanted * 3;
        let mut chosen = 0;
        while fresh > 0 && chosen < wanted && left > 0 {
            left -= 1;
            let id = self.nth_node(
                turn.chance
                    .below("gossip", count as u64, DefaultChoice::InTurn),
                count,
            );
            if !self.should_gossip_about(id, peer) {
                continue;
            }
            if !self.has_link(id) && self.node(id).slots == 0 {
                fresh -= 1;
                continue;
            }
            let range = turn.packets.gossip_since(begin);
            if range
                .into_iter()
                .any(|at| turn.packets.gossip(at).node == id)
            {
                continue;
            }
            self.push_gossip(id, turn);
            fresh -= 1;
            chosen += 1;
        }
    }

    /// `clusterSetGossipEntry`
    fn push_gossip(&self, node: NodeId, turn: &mut EventLoopTurn<'_>) {
        let about = self.node(node);
        turn.packets.push_gossip(Gossip {
            node,
            health: about.health,
            pong_received: seconds(about.pong_received),
        });
    }

    /// `clusterBroadcastPong`
    pub(super) fn broadcast_pong(
        &mut self,
        audience: PongRecipients,
        turn: &mut EventLoopTurn<'_>,
    ) {
        for peer in self.others() {
            let replicaof = self.node(peer).replicaof;
            let meant = match audience {
                PongRecipients::All => true,
                PongRecipients::LocalReplicas => {
                    replicaof.is_some()
                        && (replicaof == Some(self.me) || replicaof == self.myself().replicaof)
                }
            };
            if meant && self.has_link(peer) {
                self.send_ping(peer, BusDirection::Out, BusKind::Pong, turn);
            }
        }
    }

    /// Sends a packet without a payload.
    pub(super) fn send_bare(&mut self, peer: NodeId, kind: BusKind, turn: &mut EventLoopTurn<'_>) {
        if self.has_link(peer) {
            let packet = self.packet(PacketBody::Nothing, turn);
            let message = turn.packets.store(kind, packet);
            self.send_message(peer, BusDirection::Out, message, turn);
        }
    }

    /// `clusterSendFail`
    pub(super) fn send_fail(&mut self, about: NodeId, turn: &mut EventLoopTurn<'_>) {
        let packet = self.packet(PacketBody::Fail(about), turn);
        let message = turn.packets.store(BusKind::Fail, packet);
        self.broadcast(message, turn);
    }

    /// `clusterSendUpdate`. It omits slots that their owner has stopped claiming.
    pub(super) fn send_update(
        &mut self,
        peer: NodeId,
        about: NodeId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if !self.has_link(peer) {
            return;
        }
        let slots = turn.packets.keep_slots(&self.owners.claimed_by(about));
        let epoch = self.node(about).config_epoch;
        let packet = self.packet(PacketBody::Update(about, epoch, slots), turn);
        let message = turn.packets.store(BusKind::Update, packet);
        self.send_message(peer, BusDirection::Out, message, turn);
    }
}
