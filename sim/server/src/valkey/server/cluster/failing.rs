//! How nodes agree that one of them is failed (`clusterProcessGossipSection`,
//! `markNodeAsFailingIfNeeded`, `clearNodeFailureIfNeeded`, 8.0.1, cluster_legacy.c).

use super::Cluster;
use super::node::Health;
use super::packet::{Body, Gossip, Packet};
use crate::valkey::address::NodeId;
use crate::valkey::cluster_rules::FailureReports;
use crate::valkey::defect::Defect;
use crate::valkey::note::ClusterEvent;
use crate::valkey::server::Turn;
use rebound_engine::{Duration, Time};

impl Cluster {
    /// `clusterProcessGossipSection`: only primaries with slots can report a failure.
    pub(super) fn process_gossip_section(
        &mut self,
        sender: NodeId,
        packet: &Packet,
        turn: &mut Turn<'_>,
    ) {
        let Body::Gossip(range) = packet.body.clone() else {
            return;
        };
        for index in range {
            let said = turn.packets.gossip(index);
            if self.node(said.node).is_stranger() {
                self.hear_of(said.node, said.health, turn);
            } else if said.node != self.me {
                self.process_gossip(sender, said, turn);
            }
        }
    }

    fn process_gossip(&mut self, sender: NodeId, said: Gossip, turn: &mut Turn<'_>) {
        let (now, timeout) = (turn.now, turn.config.cluster_node_timeout);
        let rules = &turn.behaviour.cluster;
        let voter = self.node(sender).votes();
        let node = self.node_mut(said.node);
        match said.health {
            Health::Reachable => {
                if voter || rules.failure_reports != FailureReports::OfAll {
                    node.remove_report(sender);
                }
                // A node of which nothing is known to the contrary was heard of when others heard
                // of it; clocks may differ by half a second.
                let heard = Time::ZERO + Duration::secs(u64::from(said.pong_received));
                let believed = rules.gossip_about_lost || node.health == Health::Reachable;
                if believed
                    && node.ping_sent.is_none()
                    && node.count_reports(timeout, now) == 0
                    && heard <= now + Duration::millis(500)
                    && heard > node.pong_received
                {
                    node.pong_received = heard;
                    node.silent_before = Duration::ZERO;
                }
            }
            Health::PossiblyFailing | Health::Failing => {
                if voter {
                    node.add_report(sender, rules.failure_reports, now);
                    self.mark_node_as_failing_if_needed(said.node, turn);
                }
            }
        }
    }

    /// `markNodeAsFailingIfNeeded`: a node that this one cannot reach is failed if a majority of
    /// the primaries cannot either; everybody is told.
    pub(super) fn mark_node_as_failing_if_needed(&mut self, peer: NodeId, turn: &mut Turn<'_>) {
        let (now, timeout) = (turn.now, turn.config.cluster_node_timeout);
        if self.node(peer).health != Health::PossiblyFailing {
            return;
        }
        let mut reports = self.node_mut(peer).count_reports(timeout, now);
        if turn.behaviour.cluster.failure_reports == FailureReports::OfVoters {
            let voters = self.node(peer).reporters();
            reports = voters.filter(|from| self.node(*from).votes()).count() as u32;
        }
        let failed = reports + u32::from(self.myself().votes()) >= self.quorum();
        if !failed && !turn.has(Defect::FailedByOne) {
            return;
        }
        self.mark_node_as_failing(peer, turn);
        self.send_fail(peer, turn);
    }

    /// `markNodeAsFailing`: a replica whose primary that is says so from now on (9.1), and sees to
    /// its election in this turn (9.0).
    fn mark_node_as_failing(&mut self, peer: NodeId, turn: &mut Turn<'_>) {
        let rules = &turn.behaviour.cluster;
        let node = self.node_mut(peer);
        node.health = Health::Failing;
        node.failed_at = turn.now;
        if self.myself().replicaof == Some(peer) {
            let me = self.me;
            self.node_mut(me).primary_failed = rules.best_replica_at_once;
            self.todo.handle_failover |= rules.planned_at_fail;
        }
        self.note(ClusterEvent::Failed { peer }, turn);
        self.todo.update_state = true;
        self.todo.save_config = true;
    }

    /// A FAIL: somebody has seen the majority.
    pub(super) fn fail_arrives(&mut self, about: NodeId, turn: &mut Turn<'_>) {
        if about != self.me && self.knows(about) && !self.node(about).is_failed() {
            self.mark_node_as_failing(about, turn);
        }
    }

    /// `clearNodeFailureIfNeeded`: a failed node answers again. A replica, or a primary without
    /// slots, is taken back at once; a primary whose slots nobody has taken after twice the node
    /// time-out (`CLUSTER_FAIL_UNDO_TIME_MULT`).
    pub(super) fn clear_node_failure_if_needed(&mut self, peer: NodeId, turn: &mut Turn<'_>) {
        let patience = turn.config.cluster_node_timeout.times(2);
        let node = self.node_mut(peer);
        if !node.votes() || turn.now.since(node.failed_at) > patience {
            node.health = Health::Reachable;
            if self.myself().replicaof == Some(peer) {
                let me = self.me;
                self.node_mut(me).primary_failed = false;
            }
            self.note(ClusterEvent::Reachable { peer }, turn);
            self.todo.update_state = true;
            self.todo.save_config = true;
        }
    }
}
