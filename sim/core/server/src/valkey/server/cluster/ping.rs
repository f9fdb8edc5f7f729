//! Construction and sending of packets: the common header, and PING and PONG with their gossip
//! (`clusterBuildMessageHdr`, `clusterSendPing`, `clusterBroadcastPong`, 8.0.1, cluster_legacy.c).

use super::node::NodeFailureFlag;
use super::packet::{GossipEntry, Packet, PacketBody};
use super::peer_summary::{CompactClusterNode, GossipEligibility};
use super::{BusDirection, Cluster};
use crate::valkey::{BusKind, ClusterHealth, EventLoopTurn, GossipSelectionRule, NodeId};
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
pub(super) fn truncate_to_seconds(time: Time) -> u32 {
    (time.0 / 1_000_000_000) as u32
}

/// `clusterSetGossipEntry`
fn gossip_entry(node: NodeId, about: CompactClusterNode) -> GossipEntry {
    GossipEntry {
        node,
        health: about.health,
        pong_received: about.pong_received,
    }
}

impl Cluster {
    /// `clusterBuildMessageHdr`: a replica sends its primary's slots and epoch.
    pub(super) fn build_packet(
        &mut self,
        body: PacketBody,
        turn: &mut EventLoopTurn<'_>,
    ) -> Packet {
        let primary = self.my_primary();
        let slots = self.slots_id(primary, turn.packets);
        let forgotten = match body {
            PacketBody::Gossip => self.blacklisted_nodes(turn),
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
            multi_meet: turn.version.cluster.greets_again,
            supports_light_header: turn.version.cluster.light_publish_header,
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

    /// `clusterSendPing` (8.0.1, cluster_legacy.c:3898) gossips about a random tenth of the nodes,
    /// but at least three, and about all `PFAIL` nodes.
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
        self.draft_gossip(peer, turn);
        let packet = self.build_packet(PacketBody::Gossip, turn);
        let message = turn.packets.store(kind, packet);
        self.send_message(peer, direction, message, turn);
    }

    /// Selects the gossip for `peer`. It is never about the sender, and about the receiver only if
    /// that is `PFAIL`.
    fn draft_gossip(&mut self, peer: NodeId, turn: &mut EventLoopTurn<'_>) {
        turn.packets.draft.begin(self.nodes.len());
        let count = self.count();
        let wanted = (count / 10).max(3).min(count.saturating_sub(2));
        match turn.version.cluster.gossip_choice {
            GossipSelectionRule::OneByOne => self.gossip_random_nodes(peer, wanted, turn),
            GossipSelectionRule::InARow => self.gossip_in_a_row(peer, wanted, turn),
        }
        let mut left = self.pfail_nodes;
        for id in self.other_nodes() {
            if left == 0 {
                break;
            }
            let about = self.summary(id);
            if about.health == NodeFailureFlag::PossiblyFailing {
                turn.packets.draft.push(gossip_entry(id, about));
                left -= 1;
            }
        }
    }

    /// Picks consecutive nodes (`dictGetSomeKeys`; 9.1.2, cluster_legacy.c:4841). It scans two
    /// extra, in case the sender and receiver are among them.
    fn gossip_in_a_row(&mut self, peer: NodeId, wanted: usize, turn: &mut EventLoopTurn<'_>) {
        let count = self.count();
        let first = (turn.chance).below("gossip", count as u64, DefaultChoice::InTurn) as usize;
        let mut left = wanted;
        for at in first..first + (wanted + 2).min(count) {
            let id = self.table[if at < count { at } else { at - count }];
            let about = self.summary(id);
            let is_third = id != self.me && id != peer;
            if left > 0 && is_third && about.gossip == GossipEligibility::Included {
                turn.packets.draft.push(gossip_entry(id, about));
                left -= 1;
            }
        }
    }

    /// Picks nodes independently. Duplicates are skipped, so the result can be fewer than `wanted`.
    fn gossip_random_nodes(&mut self, peer: NodeId, wanted: usize, turn: &mut EventLoopTurn<'_>) {
        let mut fresh = self.count().saturating_sub(2);
        let mut left = wanted * 3;
        let mut chosen = 0;
        while fresh > 0 && chosen < wanted && left > 0 {
            left -= 1;
            let id = self.random_node("gossip", turn);
            if id == self.me || id == peer {
                continue;
            }
            let about = self.summary(id);
            match about.gossip {
                GossipEligibility::Disconnected => fresh -= 1,
                GossipEligibility::Included if turn.packets.draft.claim(id) => {
                    turn.packets.draft.push(gossip_entry(id, about));
                    fresh -= 1;
                    chosen += 1;
                }
                GossipEligibility::Included | GossipEligibility::Skipped => {}
            }
        }
    }

    /// `clusterBroadcastPong`
    pub(super) fn broadcast_pong(
        &mut self,
        audience: PongRecipients,
        turn: &mut EventLoopTurn<'_>,
    ) {
        for peer in self.other_nodes() {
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
            let packet = self.build_packet(PacketBody::Nothing, turn);
            let message = turn.packets.store(kind, packet);
            self.send_message(peer, BusDirection::Out, message, turn);
        }
    }

    /// `clusterSendFail`
    pub(super) fn send_fail(&mut self, about: NodeId, turn: &mut EventLoopTurn<'_>) {
        let packet = self.build_packet(PacketBody::Fail(about), turn);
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
        let packet = self.build_packet(PacketBody::Update(about, epoch, slots), turn);
        let message = turn.packets.store(BusKind::Update, packet);
        self.send_message(peer, BusDirection::Out, message, turn);
    }
}
