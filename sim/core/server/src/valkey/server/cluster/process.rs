//! Handling of incoming packets (`clusterProcessPacket`, 8.0.1, cluster_legacy.c:3069).

use super::node::{BusLinkState, NodeFailureFlag};
use super::packet::{Packet, PacketBody, PublishHeader};
use super::{BusDirection, Cluster, ClusterToServerAction};
use crate::valkey::{
    BusKind, BusMessage, BusPacketId, ClusterEvent, EventLoopTurn, NodeId, RoleBroadcastTiming,
    StalePacketRule,
};
use rebound_engine::{Duration, Time};

impl Cluster {
    /// Handles a packet on the inbound or the outbound link.
    pub(super) fn process_packet(
        &mut self,
        sender: NodeId,
        direction: BusDirection,
        message: BusMessage,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if direction == BusDirection::Out && self.node(sender).link.state != BusLinkState::Connected
        {
            return;
        }
        let Some(packet) = turn.packets.get(message.packet).cloned() else {
            return;
        };
        debug_assert_eq!(packet.sender, sender);

        if !self.knows(sender) {
            self.process_packet_from_unknown(sender, direction, message.kind, &packet, turn);
            return;
        }

        // A light header has no epochs or offset, so it shows only that the sender is alive.
        if matches!(packet.body, PacketBody::Publish(_, _, header) if header != PublishHeader::Full)
        {
            self.node_mut(sender).data_received = turn.now;
        } else {
            self.read_header(sender, &packet, turn);
        }

        match (message.kind, &packet.body) {
            (BusKind::Ping | BusKind::Meet, _) => {
                if message.kind == BusKind::Meet {
                    self.process_repeated_meet(sender, turn);
                }
                self.send_ping(sender, direction, BusKind::Pong, turn);
                self.read_heartbeat(message.packet, &packet, turn);
            }
            (BusKind::Pong, _) => {
                if direction == BusDirection::Out {
                    self.process_pong(sender, turn);
                }
                self.read_heartbeat(message.packet, &packet, turn);
            }
            (BusKind::Fail, PacketBody::Fail(about)) => self.process_fail(*about, turn),
            (BusKind::FailoverAuthRequest, _) => {
                self.send_failover_auth_if_needed(sender, &packet, turn);
            }
            (BusKind::FailoverAuthAck, _) => self.process_vote(sender, &packet, turn),
            (BusKind::FailoverAuthNack, PacketBody::Refusal(epoch, why)) => {
                // Versions before 9.2 do not know the message.
                if turn.version.cluster.refusal_is_told {
                    self.process_vote_refusal(sender, *epoch, *why);
                }
            }
            (BusKind::MfStart, _) => self.manual_failover_requested(sender, direction, turn),
            (BusKind::Update, PacketBody::Update(about, epoch, slots)) => {
                self.process_update(*about, *epoch, *slots, turn);
            }
            (
                BusKind::Publish | BusKind::PublishShard,
                PacketBody::Publish(channel, message, _),
            ) => {
                self.actions
                    .push(ClusterToServerAction::Publish(*channel, *message));
            }
            (
                BusKind::Fail
                | BusKind::Update
                | BusKind::FailoverAuthNack
                | BusKind::Publish
                | BusKind::PublishShard,
                PacketBody::Nothing
                | PacketBody::Gossip
                | PacketBody::Fail(_)
                | PacketBody::Update(..)
                | PacketBody::Refusal(..)
                | PacketBody::Publish(..),
            ) => unreachable!("a packet is of the kind with which it was kept"),
        }
    }

    /// Handles a packet from an unknown node. A PING gets a PONG. Only a MEET, or the reply to this
    /// node's handshake, adds the sender. All other packets are ignored.
    fn process_packet_from_unknown(
        &mut self,
        sender: NodeId,
        direction: BusDirection,
        kind: BusKind,
        packet: &Packet,
        turn: &mut EventLoopTurn<'_>,
    ) {
        match kind {
            BusKind::Ping => self.send_ping(sender, direction, BusKind::Pong, turn),
            BusKind::Meet => {
                self.process_meet(sender, turn);
                self.send_ping(sender, direction, BusKind::Pong, turn);
            }
            BusKind::Pong if direction == BusDirection::Out => {
                self.complete_handshake(sender, packet, turn)
            }
            BusKind::Pong
            | BusKind::Fail
            | BusKind::FailoverAuthRequest
            | BusKind::FailoverAuthAck
            | BusKind::FailoverAuthNack
            | BusKind::Update
            | BusKind::MfStart
            | BusKind::Publish
            | BusKind::PublishShard => {}
        }
    }

    /// Processes the header fields that apply to every packet type.
    fn read_header(&mut self, sender: NodeId, packet: &Packet, turn: &mut EventLoopTurn<'_>) {
        self.current_epoch = self.current_epoch.max(packet.current_epoch);
        let node = self.node_mut(sender);
        node.data_received = turn.now;
        node.offset = packet.offset;
        node.supports_light_header = packet.supports_light_header;
        if packet.replicaof.is_none() && packet.config_epoch > node.config_epoch {
            node.config_epoch = packet.config_epoch;
            self.todo.save_config = true;
            self.reset_election_if_superseded(packet.config_epoch, turn);
        }
        self.record_paused_offset(sender, packet);
    }

    /// Handles the reply to this node's PING, which clears `PFAIL` and may clear `FAIL`.
    fn process_pong(&mut self, sender: NodeId, turn: &mut EventLoopTurn<'_>) {
        let node = self.node_mut(sender);
        // The first PONG answers the PING of a link that is new only in the model.
        if node.pong_received > Time::ZERO {
            node.silent_before = Duration::ZERO;
        }
        node.pong_received = turn.now;
        node.ping_sent = None;
        match node.health {
            NodeFailureFlag::Reachable => {}
            NodeFailureFlag::PossiblyFailing => {
                node.health = NodeFailureFlag::Reachable;
                self.todo.save_config = true;
                self.todo.update_state = true;
                self.trace(ClusterEvent::Reachable { peer: sender }, turn);
            }
            NodeFailureFlag::Failing => self.clear_node_failure_if_needed(sender, turn),
        }
    }

    /// Processes the role, slots, epoch and gossip of a PING or PONG.
    fn read_heartbeat(&mut self, id: BusPacketId, packet: &Packet, turn: &mut EventLoopTurn<'_>) {
        let sender = packet.sender;
        let was_replica = !self.node(sender).is_primary();
        let node = self.node_mut(sender);
        node.meet_pending = false;
        node.nofailover = packet.nofailover;
        node.primary_failed = packet.primary_failed;
        node.multi_meet = packet.multi_meet;

        match packet.replicaof {
            None => self.set_node_as_primary(sender),
            Some(primary) if !self.knows(primary) && primary != self.me => {
                // The sender's primary is not in the node table.
                self.del_node_slots(sender);
            }
            Some(primary) => {
                // Some versions ignore a demotion that has an older epoch than the one they know.
                if self.is_stale(sender, primary, packet, turn.version.cluster.stale_packets) {
                    return;
                }
                self.sender_is_replica(sender, primary, packet, turn);
            }
        }

        self.process_claimed_slots(packet, was_replica, turn);
        self.handle_config_epoch_collision(sender, packet, turn);
        self.process_gossip_section(sender, id, turn);
        self.process_forgotten_nodes(packet, turn);
        self.node_mut(sender).shard = packet.shard;
    }

    /// Compares a heartbeat's slots with the slot table, once the sender's role is up to date
    /// (`clusterProcessPacket`, 8.0.1, cluster_legacy.c:3418; 7.2.7, cluster.c:3098).
    fn process_claimed_slots(
        &mut self,
        packet: &Packet,
        was_replica: bool,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let sender = packet.sender;
        let rules = &turn.version.cluster;

        if packet.replicaof.is_none() {
            let forces_claim = was_replica && rules.promotion_is_claim;
            if forces_claim || !self.owns_exactly(sender, packet.slots, turn.packets) {
                self.update_slots_config_with(sender, packet.config_epoch, packet.slots, turn);
                self.send_update_if_stale(sender, packet, turn);
            }
        } else if rules.updates_stale_replicas
            && let Some(primary) = self.node(sender).replicaof
            && !self.owns_exactly(primary, packet.slots, turn.packets)
        {
            self.send_update_if_stale(sender, packet, turn);
        }
    }

    /// Processes a heartbeat from a replica.
    fn sender_is_replica(
        &mut self,
        sender: NodeId,
        primary: NodeId,
        packet: &Packet,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if self.node(sender).is_primary() {
            let same_shard = self.node(primary).shard == self.node(sender).shard;
            if same_shard && turn.version.cluster.slots_outlive_role {
                self.primary_has_changed(sender, primary, packet.config_epoch, turn);
            } else {
                self.del_node_slots(sender);
            }
            self.todo.save_config = true;
            self.todo.update_state = true;
        }

        let is_ignored =
            turn.version.cluster.ignores_replica_cycles && self.replicates_from(primary, sender);
        if self.node(sender).replicaof != Some(primary) && !is_ignored {
            self.set_replicaof(sender, Some(primary));
            if !turn.version.cluster.sub_replica_waits_for_claim {
                self.leave_sub_replica(turn);
            }
            self.node_mut(sender).shard = self.node(primary).shard;
            self.todo.save_config = true;
        }
    }

    /// `clusterReplicaChainReaches` (9.1.5, cluster_legacy.c)
    fn replicates_from(&self, node: NodeId, source: NodeId) -> bool {
        let chain = std::iter::successors(Some(node), |node| self.node(*node).replicaof);
        // A chain from an older table can already have a cycle.
        chain.take(self.nodes.len()).any(|link| link == source)
    }

    /// Returns whether to drop a primary's announcement of its demotion as outdated
    /// ([`StalePacketRule`]).
    fn is_stale(
        &self,
        sender: NodeId,
        primary: NodeId,
        packet: &Packet,
        rule: StalePacketRule,
    ) -> bool {
        // `nodeEpoch` (8.1.1, cluster_legacy.c:1132): a replica has its primary's epoch.
        let later = |node: NodeId| {
            let owner = self.node(node).replicaof.unwrap_or(node);
            self.node(owner).config_epoch > packet.config_epoch
        };
        self.node(sender).is_primary()
            && self.node(primary).shard == self.node(sender).shard
            && match rule {
                StalePacketRule::Believed => false,
                StalePacketRule::DroppedByPrimary => later(primary),
                StalePacketRule::DroppedByEither => later(primary) || later(sender),
            }
    }

    /// Handles an old primary that now replicates another node of its shard. Since 8.0 (lines
    /// 3315–3334) the receiver accepts that node as the primary, with the packet's epoch. Slots
    /// move with the new primary's own claim or, since 9.0, with this packet.
    fn primary_has_changed(
        &mut self,
        old: NodeId,
        new: NodeId,
        epoch: u64,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let rules = &turn.version.cluster;
        let is_trusted = match rules.stale_packets {
            StalePacketRule::Believed => self.node(old).config_epoch <= epoch,
            StalePacketRule::DroppedByPrimary | StalePacketRule::DroppedByEither => {
                !self.node(new).is_primary()
            }
        };
        // `clusterProcessPacket` (8.0.1, cluster_legacy.c:3328) does not exempt the receiver, so
        // a primary that has since bumped its epoch falls back to the packet's older one.
        if !is_trusted || (new == self.me && !self.myself().is_primary()) {
            return;
        }
        self.set_node_as_primary(new);
        self.node_mut(new).config_epoch = epoch;
        if rules.slots_by_old_primary {
            self.move_slots(old, new, turn);
        }
    }

    /// Follows the primary's primary, because a cluster node must not replicate from a replica.
    /// Valkey 8.0 checks this when a peer changes primary (`clusterProcessPacket`). Older versions
    /// and Redis check it only at a new slot claim (`clusterUpdateSlotsConfigWith`, 7.2.7,
    /// cluster.c:2489), which may never come.
    pub(super) fn leave_sub_replica(&mut self, turn: &mut EventLoopTurn<'_>) {
        let Some(above) = self
            .myself()
            .replicaof
            .and_then(|primary| self.node(primary).replicaof)
        else {
            return;
        };
        if above != self.me {
            let full_sync = !self.in_my_shard(above);
            self.set_primary(above, true, full_sync, turn);
            self.todo.broadcast |=
                turn.version.cluster.news == RoleBroadcastTiming::AlsoOfSubReplicas;
            self.todo.save_config = true;
            self.todo.update_state = true;
        }
    }

    /// `clusterSetNodeAsPrimary`
    pub(super) fn set_node_as_primary(&mut self, node: NodeId) {
        if !self.node(node).is_primary() {
            self.set_replicaof(node, None);
            self.todo.save_config = true;
            self.todo.update_state = true;
        }
    }

    /// Sends an UPDATE if the sender claims slots that another node owns under a higher epoch.
    fn send_update_if_stale(
        &mut self,
        sender: NodeId,
        packet: &Packet,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if let Some(owner) = self.later_owner(packet, turn) {
            self.send_update(sender, owner, turn);
        }
    }
}
