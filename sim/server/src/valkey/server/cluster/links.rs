//! A node's outbound cluster bus links, one to each peer (`clusterLink`).
//!
//! The driver manages inbound links. The node only replies on them.

use super::node::LinkState;
use super::{Cluster, Way};
use crate::valkey::address::NodeId;
use crate::valkey::message::{BusKind, BusMessage};
use crate::valkey::server::{Effect, Turn};
use rebound_engine::Duration;

/// The time from one `clusterCron` to the next.
const CRON: Duration = Duration::millis(100);

impl Cluster {
    /// Returns the budget of extra reconnects in one `clusterCron` (PR 2154). It allows ten
    /// attempts per node in half the node timeout, rounded down to a multiple of ten.
    pub(super) fn dials_in_a_cron(&self, node_timeout: Duration) -> i64 {
        let half = (node_timeout.0 / 2).max(1);
        (self.count() as u64 * CRON.0 / half * 10) as i64
    }

    /// `clusterNodeCronHandleReconnect` opens a missing link. Since 9.0 it does so only if the peer
    /// has an inbound link, the last attempt is a twentieth of the node timeout old, or the budget
    /// is non-zero. As in Valkey, a negative budget counts as non-zero.
    pub(super) fn handle_reconnect(&mut self, peer: NodeId, budget: &mut i64, turn: &mut Turn<'_>) {
        let (now, pause) = (turn.now, turn.config.cluster_node_timeout.0 / 20);
        let node = self.node_mut(peer);
        let waits = turn.behaviour.cluster.dials_are_rationed
            && !node.is_connected_here
            && node.dialled_at.is_some_and(|at| now.since(at).0 < pause)
            && *budget == 0;
        let link = &mut node.link;
        if link.state == LinkState::None && !waits {
            *budget -= 1;
            node.dialled_at = Some(now);
            link.state = LinkState::Connecting;
            link.opened_at = turn.now;
            link.queue.clear();
            turn.effects.push(Effect::BusDial(peer));
        }
    }

    /// `clusterLinkConnectHandler` sends the queued messages, then PING or MEET. A PING that was
    /// outstanding on an earlier link keeps its send time.
    pub(super) fn link_connected(&mut self, peer: NodeId, turn: &mut Turn<'_>) {
        let link = &mut self.node_mut(peer).link;
        if link.state != LinkState::Connecting {
            return;
        }
        link.state = LinkState::Connected;
        let waiting = !link.queue.is_empty();
        for message in link.queue.drain(..) {
            turn.effects.push(Effect::BusSend(peer, Way::Out, message));
        }
        self.written |= waiting;
        let unanswered = self.node(peer).ping_sent;
        let kind = if self.node(peer).greets {
            BusKind::Meet
        } else {
            BusKind::Ping
        };
        self.send_ping(peer, Way::Out, kind, turn);
        if unanswered.is_some() {
            self.node_mut(peer).ping_sent = unanswered;
        }
    }

    /// Resets an outbound link that has closed or failed to connect (`freeClusterLink`).
    pub(super) fn link_lost(&mut self, peer: NodeId) {
        let link = &mut self.node_mut(peer).link;
        link.state = LinkState::None;
        link.queue.clear();
    }

    /// Closes an outbound link (`freeClusterLink`).
    pub(super) fn free_link(&mut self, peer: NodeId, turn: &mut Turn<'_>) {
        turn.effects.push(Effect::BusClose(peer, Way::Out));
        self.link_lost(peer);
    }

    pub(super) fn has_link(&self, peer: NodeId) -> bool {
        self.node(peer).link.state != LinkState::None
    }

    pub(super) fn is_connected(&self, peer: NodeId) -> bool {
        self.node(peer).link.state == LinkState::Connected
    }

    /// `clusterSendMessage` drops the message if there is no link, and queues it while connecting.
    pub(super) fn send_message(
        &mut self,
        peer: NodeId,
        way: Way,
        message: BusMessage,
        turn: &mut Turn<'_>,
    ) {
        match way {
            Way::In => {
                self.written = true;
                turn.effects.push(Effect::BusSend(peer, Way::In, message));
            }
            Way::Out => {
                let link = &mut self.node_mut(peer).link;
                match link.state {
                    LinkState::None => {}
                    LinkState::Connecting => link.queue.push(message),
                    LinkState::Connected => {
                        self.written = true;
                        turn.effects.push(Effect::BusSend(peer, Way::Out, message));
                    }
                }
            }
        }
    }

    /// `clusterBroadcastMessage`
    pub(super) fn broadcast(&mut self, message: BusMessage, turn: &mut Turn<'_>) {
        for peer in self.others() {
            self.send_message(peer, Way::Out, message, turn);
        }
    }
}
