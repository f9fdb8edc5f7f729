//! A node's outbound cluster bus links, one to each peer (`clusterLink`).
//!
//! The driver manages inbound links. The node only replies on them or closes them.

use super::node::BusLinkState;
use super::packet::{PacketBody, PublishHeader};
use super::{BusDirection, Cluster};
use crate::valkey::{BusKind, BusMessage, Effect, EventLoopTurn, NodeId};
use rebound_engine::{Duration, Time};

/// The time from one `clusterCron` to the next.
const CRON: Duration = Duration::millis(100);

impl Cluster {
    /// Returns the budget of extra reconnects in one `clusterCron` (PR 2154). It allows ten
    /// attempts per node in half the node timeout, rounded down to a multiple of ten.
    pub(super) fn reconnect_budget(&self, node_timeout: Duration) -> i64 {
        let half = (node_timeout.0 / 2).max(1);
        (self.count() as u64 * CRON.0 / half * 10) as i64
    }

    /// `clusterNodeCronHandleReconnect` opens a missing link. Since 9.0 it does so only if the peer
    /// has an inbound link, the last attempt is a twentieth of the node timeout old, or the budget
    /// is non-zero. As in Valkey, a negative budget counts as non-zero.
    pub(super) fn handle_reconnect(
        &mut self,
        peer: NodeId,
        budget: &mut i64,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let now = turn.now;
        let retry_interval = turn.config.cluster_node_timeout.0 / 20;
        let node = self.node_mut(peer);
        let is_throttled = turn.version.cluster.dials_are_rationed
            && !node.has_inbound_link
            && node
                .dialled_at
                .is_some_and(|at| now.since(at).0 < retry_interval)
            && *budget == 0;

        let link = &mut node.link;
        if link.state == BusLinkState::None && !is_throttled {
            *budget -= 1;
            node.dialled_at = Some(now);
            link.state = BusLinkState::Connecting;
            link.opened_at = turn.now;
            link.queue.clear();
            turn.effects.push(Effect::BusDial(peer));
        }
    }

    /// `clusterLinkConnectHandler` sends the queued messages, then PING or MEET. A PING that was
    /// outstanding on an earlier link keeps its send time.
    pub(super) fn link_connected(&mut self, peer: NodeId, turn: &mut EventLoopTurn<'_>) {
        let link = &mut self.node_mut(peer).link;
        if link.state != BusLinkState::Connecting {
            return;
        }
        link.state = BusLinkState::Connected;
        let waiting = !link.queue.is_empty();
        for message in link.queue.drain(..) {
            turn.effects
                .push(Effect::BusSend(peer, BusDirection::Out, message));
        }
        self.sent_this_turn |= waiting;
        let unanswered = self.node(peer).ping_sent;
        let kind = if self.node(peer).meet_pending {
            BusKind::Meet
        } else {
            BusKind::Ping
        };
        self.send_ping(peer, BusDirection::Out, kind, turn);
        if unanswered.is_some() {
            self.node_mut(peer).ping_sent = unanswered;
        }
    }

    /// Resets an outbound link that has closed or failed to connect (`freeClusterLink`).
    pub(super) fn link_lost(&mut self, peer: NodeId) {
        let link = &mut self.node_mut(peer).link;
        link.state = BusLinkState::None;
        link.queue.clear();
    }

    /// Closes an outbound link (`freeClusterLink`).
    pub(super) fn free_link(&mut self, peer: NodeId, turn: &mut EventLoopTurn<'_>) {
        turn.effects.push(Effect::BusClose(peer, BusDirection::Out));
        self.link_lost(peer);
    }

    /// Records the end of an inbound link (`freeClusterLink`, 8.1.1, cluster_legacy.c:1440).
    pub(super) fn inbound_link_lost(&mut self, peer: NodeId, now: Time) {
        let node = self.node_mut(peer);
        if std::mem::take(&mut node.has_inbound_link) {
            node.inbound_freed_at = now;
        }
    }

    /// Processes a message, or closes its link if the sender cannot be identified.
    pub(super) fn receive_message(
        &mut self,
        peer: NodeId,
        direction: BusDirection,
        message: BusMessage,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if direction == BusDirection::In {
            // The rest of a closed link's messages may already be among this turn's inputs.
            if self.node(peer).inbound_rejected_at == Some(turn.now) {
                return;
            }
            if self.is_unidentified(peer, message, turn) {
                turn.effects.push(Effect::BusClose(peer, BusDirection::In));
                self.inbound_link_lost(peer, turn.now);
                self.node_mut(peer).inbound_rejected_at = Some(turn.now);
                return;
            }
            self.node_mut(peer).has_inbound_link = true;
        }
        self.process_packet(peer, direction, message, turn);
    }

    /// Returns whether a message has a light header, and no earlier message has tied its link to a
    /// known node (`clusterProcessPacket`, 8.0.1, cluster_legacy.c:3088).
    fn is_unidentified(&self, peer: NodeId, message: BusMessage, turn: &EventLoopTurn<'_>) -> bool {
        let body = turn.packets.get(message.packet).map(|packet| &packet.body);
        let Some(PacketBody::Publish(_, _, header)) = body else {
            return false;
        };
        turn.version.cluster.light_publish_header
            && match header {
                PublishHeader::Full => false,
                PublishHeader::Light => !self.knows(peer),
                PublishHeader::LightOnNewLink => true,
            }
    }

    pub(super) fn has_link(&self, peer: NodeId) -> bool {
        self.node(peer).link.state != BusLinkState::None
    }

    pub(super) fn is_connected(&self, peer: NodeId) -> bool {
        self.node(peer).link.state == BusLinkState::Connected
    }

    /// `clusterSendMessage` drops the message if there is no link, and queues it while connecting.
    pub(super) fn send_message(
        &mut self,
        peer: NodeId,
        direction: BusDirection,
        message: BusMessage,
        turn: &mut EventLoopTurn<'_>,
    ) {
        match direction {
            BusDirection::In => {
                self.sent_this_turn = true;
                turn.effects
                    .push(Effect::BusSend(peer, BusDirection::In, message));
            }
            BusDirection::Out => {
                let link = &mut self.node_mut(peer).link;
                match link.state {
                    BusLinkState::None => {}
                    BusLinkState::Connecting => link.queue.push(message),
                    BusLinkState::Connected => {
                        self.sent_this_turn = true;
                        turn.effects
                            .push(Effect::BusSend(peer, BusDirection::Out, message));
                    }
                }
            }
        }
    }

    /// `clusterBroadcastMessage`
    pub(super) fn broadcast(&mut self, message: BusMessage, turn: &mut EventLoopTurn<'_>) {
        for peer in self.other_nodes() {
            self.send_message(peer, BusDirection::Out, message, turn);
        }
    }
}
