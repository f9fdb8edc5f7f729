//! Failure detection: failure reports, and the transition from `PFAIL` to `FAIL`
//! (`clusterProcessGossipSection`, `markNodeAsFailingIfNeeded`, `clearNodeFailureIfNeeded`, 8.0.1,
//! cluster_legacy.c).

use super::Cluster;
use super::node::NodeFailureFlag;
use super::packet::GossipEntry;
use crate::valkey::{
    BusPacketId, ClusterEvent, EventLoopTurn, FailureReportCountRule, InjectedDefect, NodeId,
};
use rebound_engine::{Duration, Time};

impl Cluster {
    /// Returns whether the reports of `node` count towards a `FAIL`.
    fn reports_failures(&self, node: NodeId, turn: &EventLoopTurn<'_>) -> bool {
        let node = self.node(node);
        node.is_voting_primary()
            || (node.is_primary() && turn.version.cluster.empty_primaries_report)
    }

    /// `clusterProcessGossipSection` (8.0.1, cluster_legacy.c:2211)
    pub(super) fn process_gossip_section(
        &mut self,
        sender: NodeId,
        packet: BusPacketId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let mut next = 0;
        loop {
            let rest = &turn.packets.gossip(packet)[next..];
            let Some(skipped) = rest.iter().position(|entry| self.may_be_news(*entry)) else {
                return;
            };
            let entry = rest[skipped];
            next += skipped + 1;
            if self.node(entry.node).is_unknown() {
                self.add_gossiped_node(entry.node, entry.health, turn);
            } else if entry.node != self.me {
                self.process_gossip(sender, entry, turn);
                self.summarize(entry.node);
            }
        }
    }

    /// Returns `false` if an entry only confirms that a node was healthy.
    #[inline]
    fn may_be_news(&mut self, entry: GossipEntry) -> bool {
        let known = self.summary(entry.node);
        entry.health != NodeFailureFlag::Reachable
            || !known.is_unreported
            || entry.pong_received > known.pong_received
    }

    /// Applies one gossip entry: adds or removes the sender's failure report about its node.
    fn process_gossip(&mut self, sender: NodeId, entry: GossipEntry, turn: &mut EventLoopTurn<'_>) {
        let now = turn.now;
        let timeout = turn.config.cluster_node_timeout;
        let rules = &turn.version.cluster;
        let is_voter = self.reports_failures(sender, turn);

        let node = self.node_mut(entry.node);
        match entry.health {
            NodeFailureFlag::Reachable => {
                // Under `OfAll` (8.0) only a voting primary can withdraw its report.
                if is_voter || rules.failure_reports != FailureReportCountRule::OfAll {
                    node.remove_report(sender);
                }

                // Without evidence of a failure, adopt the sender's PONG time. Clocks may differ by
                // 500 ms.
                let pong_time = Time::ZERO + Duration::secs(u64::from(entry.pong_received));
                // Before PR 2512, a node did that even for a peer that it could not reach itself.
                let is_trusted =
                    rules.gossip_about_lost || node.health == NodeFailureFlag::Reachable;
                if is_trusted
                    && node.ping_sent.is_none()
                    && node.count_reports(timeout, now) == 0
                    && pong_time <= now + Duration::millis(500)
                    && pong_time > node.pong_received
                {
                    node.pong_received = pong_time;
                    node.silent_before = Duration::ZERO;
                }
            }
            NodeFailureFlag::PossiblyFailing | NodeFailureFlag::Failing => {
                if is_voter {
                    node.add_report(sender, rules.failure_reports, now);
                }
                // Since 8.1 any node's gossip causes a count (8.1.1, cluster_legacy.c:2355).
                if is_voter || rules.failure_reports != FailureReportCountRule::OfAll {
                    self.mark_node_as_failing_if_needed(entry.node, turn);
                }
            }
        }
    }

    /// `markNodeAsFailingIfNeeded`: a `PFAIL` node becomes `FAIL` once a majority of the primaries
    /// report it. The result is broadcast.
    pub(super) fn mark_node_as_failing_if_needed(
        &mut self,
        peer: NodeId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let now = turn.now;
        let timeout = turn.config.cluster_node_timeout;
        if self.node(peer).health != NodeFailureFlag::PossiblyFailing {
            return;
        }

        let mut reports = self.node_mut(peer).count_reports(timeout, now);
        if turn.version.cluster.failure_reports == FailureReportCountRule::OfVoters {
            let reporters = self.node(peer).failure_reporters();
            reports = reporters
                .filter(|from| self.node(*from).is_voting_primary())
                .count() as u32;
        }

        let has_quorum = reports + u32::from(self.reports_failures(self.me, turn)) >= self.quorum();
        if !has_quorum && !turn.has_defect(InjectedDefect::FailedByOne) {
            return;
        }

        self.mark_node_as_failing(peer, turn);
        self.send_fail(peer, turn);
    }

    /// `markNodeAsFailing`. If the node is this replica's primary, the replica sets its
    /// primary-failed flag (9.1) and schedules its election in this turn (9.0).
    fn mark_node_as_failing(&mut self, peer: NodeId, turn: &mut EventLoopTurn<'_>) {
        let rules = &turn.version.cluster;
        let node = self.node_mut(peer);
        node.health = NodeFailureFlag::Failing;
        node.failed_at = turn.now;
        self.replica_counts.invalidate();
        if self.myself().replicaof == Some(peer) {
            let me = self.me;
            self.node_mut(me).primary_failed = rules.best_replica_at_once;
            self.todo.handle_failover |= rules.planned_at_fail;
        }
        self.trace(ClusterEvent::Failed { peer }, turn);
        self.todo.update_state = true;
        self.todo.save_config = true;
    }

    /// Handles a FAIL message, whose sender has counted a majority.
    pub(super) fn process_fail(&mut self, about: NodeId, turn: &mut EventLoopTurn<'_>) {
        if about != self.me && self.knows(about) && !self.node(about).is_failed() {
            self.mark_node_as_failing(about, turn);
        }
    }

    /// `clearNodeFailureIfNeeded`, for a `FAIL` node that replies again. A replica or a slotless
    /// primary is cleared at once. A primary that still has slots is cleared after twice the node
    /// timeout (`CLUSTER_FAIL_UNDO_TIME_MULT`).
    pub(super) fn clear_node_failure_if_needed(
        &mut self,
        peer: NodeId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let undo_time = turn.config.cluster_node_timeout.times(2);
        let node = self.node_mut(peer);
        if !node.is_voting_primary() || turn.now.since(node.failed_at) > undo_time {
            node.health = NodeFailureFlag::Reachable;
            self.replica_counts.invalidate();
            if self.myself().replicaof == Some(peer) {
                // 9.1.2 clears the flag on the primary's entry instead (cluster_legacy.c:2621, 2636).
                let me = self.me;
                self.node_mut(me).primary_failed &= turn.version.cluster.stale_fail_flag;
            }
            self.trace(ClusterEvent::Reachable { peer }, turn);
            self.todo.update_state = true;
            self.todo.save_config = true;
        }
    }
}
