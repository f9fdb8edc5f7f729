//! A cluster node's periodic tasks: `clusterCron`, ten times a second, and `clusterBeforeSleep`, in
//! every event-loop iteration (8.0.1, cluster_legacy.c:4917 and 5107).

use super::node::NodeFailureFlag;
use super::ping::PongRecipients;
use super::{BusDirection, Cluster, ClusterTodoFlags};
use crate::valkey::{BusKind, ClusterEvent, ClusterHealth, EventLoopTurn, NodeId};
use rebound_engine::Duration;

/// The sample size for the once-a-second random PING.
const RANDOM_NODES: usize = 5;

/// The result of checking a peer for timeouts.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum PeerTimeoutResult {
    Fine,
    PossiblyFailing,
}

impl Cluster {
    /// `clusterCron`: maintains the links, detects silent peers, and advances failovers.
    pub(super) fn cron(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.update_state_at_startup(turn);
        self.iteration += 1;
        self.pfail_nodes = 0;

        // `clusterUpdateMyselfFlags` (8.0.1, config.c:2628), which Valkey calls at `CONFIG SET`.
        let me = self.me;
        self.node_mut(me).nofailover = turn.config.cluster_replica_no_failover;

        // The first pass over the peers counts those in `PFAIL` and opens missing links.
        let mut budget = self.reconnect_budget(turn.config.cluster_node_timeout);
        let mut due = std::mem::take(&mut self.peers_to_visit);
        // Valkey visits every peer. For speed, the model skips those whose compact summary shows
        // that there is nothing to do, and `summarize` renews the summaries of the others.
        due.extend(self.due_peers(turn.now, turn.config.cluster_node_timeout));
        for &peer in &due {
            if self.node(peer).health == NodeFailureFlag::PossiblyFailing {
                self.pfail_nodes += 1;
            }
            if self.check_handshake(peer, turn) {
                self.handle_reconnect(peer, &mut budget, turn);
            }
        }

        // Once a second.
        if self.iteration.is_multiple_of(10) {
            self.ping_random_node(turn);
        }

        // The second pass sends overdue pings and marks silent peers `PFAIL`.
        let mut update_state = false;
        for peer in due.drain(..) {
            update_state |= self.check_peer(peer, turn) == PeerTimeoutResult::PossiblyFailing;
            self.summarize(peer);
        }
        self.peers_to_visit = due;

        self.manual_failover_check_timeout(turn);
        if !self.myself().is_primary() {
            self.handle_manual_failover(turn);
            self.handle_replica_failover(turn);
            self.handle_replica_migration(turn);
        }

        if update_state || self.state != ClusterHealth::Ok {
            self.update_state(turn);
        }

        // The broadcast after `CLUSTER REPLICATE` waits until every known peer is connected.
        if self.role_broadcast_pending
            && self
                .other_nodes()
                .all(|peer| !self.knows(peer) || self.is_connected(peer))
        {
            self.role_broadcast_pending = false;
            self.broadcast_pong(PongRecipients::All, turn);
        }
    }

    /// Pings the longest-silent node of a random sample. Runs once a second.
    fn ping_random_node(&mut self, turn: &mut EventLoopTurn<'_>) {
        let mut oldest: Option<NodeId> = None;
        for _ in 0..RANDOM_NODES {
            let peer = self.random_node("ping", turn);
            if peer == self.me
                || !self.knows(peer)
                || !self.has_link(peer)
                || self.node(peer).ping_sent.is_some()
            {
                continue;
            }
            let silence = self.node(peer).time_since_pong(turn.now);
            if oldest.is_none_or(|oldest| self.node(oldest).time_since_pong(turn.now) < silence) {
                oldest = Some(peer);
            }
        }
        if let Some(peer) = oldest {
            self.send_ping(peer, BusDirection::Out, BusKind::Ping, turn);
        }
    }

    /// Reopens a silent link, pings a peer after half the node timeout, and marks it `PFAIL` after
    /// the whole timeout.
    fn check_peer(&mut self, peer: NodeId, turn: &mut EventLoopTurn<'_>) -> PeerTimeoutResult {
        if !self.knows(peer) {
            return PeerTimeoutResult::Fine;
        }

        let now = turn.now;
        let timeout = turn.config.cluster_node_timeout;
        let half_timeout = Duration(timeout.0 / 2);
        let node = self.node(peer);
        let silence = now.since(node.data_received);
        if let Some(sent) = node.ping_sent
            && self.has_link(peer)
            && now.since(node.link.opened_at) > timeout
            && self.should_reopen_link(now.since(sent), silence, turn)
        {
            self.free_link(peer, turn);
        }

        let node = self.node(peer);
        let waited = node.ping_sent.map(|sent| now.since(sent));
        if self.has_link(peer) {
            let overdue = waited.is_none() && node.time_since_pong(now) > half_timeout;
            let is_failover_target = self.manual.end.is_some()
                && self.myself().is_primary()
                && self.manual.replica == Some(peer);
            if overdue || is_failover_target {
                self.send_ping(peer, BusDirection::Out, BusKind::Ping, turn);
                return PeerTimeoutResult::Fine;
            }
        }

        let Some(waited) = waited else {
            return PeerTimeoutResult::Fine;
        };
        // Any data from the peer shows that it is alive, even while the PONG is outstanding.
        if waited.min(silence) <= timeout || self.node(peer).health != NodeFailureFlag::Reachable {
            return PeerTimeoutResult::Fine;
        }

        self.node_mut(peer).health = NodeFailureFlag::PossiblyFailing;
        self.trace(ClusterEvent::PossiblyFailing { peer }, turn);
        let rules = &turn.version.cluster;
        // Without one of these version rules, only incoming gossip causes a count. `size` is the
        // number of voting primaries, and a sole one gets no report from another.
        let counts_reports_now =
            (self.size == 1 && rules.sole_primary_marks_fail) || rules.fail_checked_at_pfail;
        if counts_reports_now && self.myself().is_voting_primary() {
            self.mark_node_as_failing_if_needed(peer, turn);
        }
        PeerTimeoutResult::PossiblyFailing
    }

    /// Returns whether to reopen a link. Both the PONG and all other data must be missing for half
    /// the node timeout. Since 9.2 a PONG that is missing for the whole timeout also suffices.
    fn should_reopen_link(
        &self,
        waited: Duration,
        silence: Duration,
        turn: &EventLoopTurn<'_>,
    ) -> bool {
        let timeout = turn.config.cluster_node_timeout;
        let half = Duration(timeout.0 / 2);
        (waited > half && silence > half)
            || (turn.version.cluster.renewed_despite_data && waited > timeout)
    }

    pub(super) fn before_sleep(&mut self, turn: &mut EventLoopTurn<'_>) {
        let todo = std::mem::take(&mut self.todo);
        // Since 9.0 the cluster state is updated before the election is scheduled.
        let state_first = turn.version.cluster.planned_at_fail;
        if todo.update_state && state_first {
            self.update_state(turn);
        }
        if todo.handle_manual_failover {
            if !self.myself().is_primary() {
                self.handle_manual_failover(turn);
                self.handle_replica_failover(turn);
            }
        } else if todo.handle_failover || self.todo.handle_failover {
            // The second flag is from an election that the update has just reset (9.2).
            self.handle_replica_failover(turn);
        }
        if todo.update_state && !state_first {
            self.update_state(turn);
        }
        if todo.save_config {
            self.save_config();
        }
        if todo.broadcast {
            self.broadcast_pong(PongRecipients::All, turn);
        }
        self.awake =
            std::mem::take(&mut self.sent_this_turn) && self.todo != ClusterTodoFlags::default();
    }
}
