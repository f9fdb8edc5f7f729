//! The voter's side of a cluster election (`clusterSendFailoverAuthIfNeeded`, 8.0.1,
//! cluster_legacy.c:4286).

use super::packet::{Packet, PacketBody};
use super::slot_table::SlotAssignment;
use super::{BusDirection, Cluster};
use crate::valkey::{
    BusKind, ClusterEvent, ClusterHealth, EventLoopTurn, InjectedDefect, NodeId, VoteRefusal,
};

impl Cluster {
    /// Handles a replica's vote request.
    pub(super) fn send_failover_auth_if_needed(
        &mut self,
        sender: NodeId,
        request: &Packet,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if !self.myself().is_voting_primary() {
            return;
        }
        let epoch = request.current_epoch;
        if let Some(why) = self.reason_to_refuse(sender, request, turn) {
            let event = ClusterEvent::VoteRefused {
                to: sender,
                epoch,
                why,
            };
            self.trace(event, turn);
            self.explain_refusal(sender, request, why, turn);
            return;
        }
        self.last_vote_epoch = self.current_epoch;
        if let Some(primary) = self.node(sender).replicaof {
            self.node_mut(primary).voted_at = Some(turn.now);
        }
        self.todo.save_config = true;
        self.send_bare(sender, BusKind::FailoverAuthAck, turn);
        self.trace(ClusterEvent::Voted { to: sender, epoch }, turn);
    }

    /// Sends the version's response to a refused request: an UPDATE with the slots' owner, then a
    /// NACK on the same link.
    fn explain_refusal(
        &mut self,
        sender: NodeId,
        request: &Packet,
        why: VoteRefusal,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let rules = &turn.version.cluster;
        if why == VoteRefusal::OldSlots
            && rules.refusal_with_update
            && let Some(owner) = self.later_owner(request, turn)
        {
            self.send_update(sender, owner, turn);
        }
        if rules.refusal_is_told && self.has_link(sender) {
            let packet = self.build_packet(PacketBody::Refusal(request.current_epoch, why), turn);
            let message = turn.packets.store(BusKind::FailoverAuthNack, packet);
            self.send_message(sender, BusDirection::Out, message, turn);
        }
    }

    /// Returns whether the node has just restarted and has not seen the cluster up since
    /// (`safe_to_join`, PR 1032).
    fn has_just_started(&self, turn: &EventLoopTurn<'_>) -> bool {
        self.state != ClusterHealth::Ok && self.writable_from.is_none_or(|from| turn.now < from)
    }

    /// Returns a node that owns one of the packet's slots under a later epoch.
    pub(super) fn later_owner(&self, packet: &Packet, turn: &EventLoopTurn<'_>) -> Option<NodeId> {
        let claimed = turn.packets.slot_ranges(packet.slots);
        self.owners.owners_of(claimed).find_map(|owner| {
            let SlotAssignment { node, claims } = owner?;
            let is_later = self.node(node).config_epoch > packet.config_epoch;
            (node != packet.sender && claims && is_later).then_some(node)
        })
    }

    /// Returns the reason to refuse a vote, with the checks in Valkey's order.
    fn reason_to_refuse(
        &self,
        sender: NodeId,
        request: &Packet,
        turn: &EventLoopTurn<'_>,
    ) -> Option<VoteRefusal> {
        let rules = &turn.version.cluster;
        if !rules.restarted_votes && self.has_just_started(turn) {
            return Some(VoteRefusal::JustStarted);
        }

        if request.current_epoch < self.current_epoch
            && !turn.has_defect(InjectedDefect::OldEpochVoted)
        {
            return Some(VoteRefusal::OldEpoch);
        }
        if self.last_vote_epoch == self.current_epoch
            && !turn.has_defect(InjectedDefect::SecondVote)
        {
            return Some(VoteRefusal::AlreadyVoted);
        }

        let Some(primary) = self.node(sender).replicaof else {
            return Some(VoteRefusal::NotAReplica);
        };
        let primary = self.node(primary);
        if !primary.is_failed() && !request.force_ack {
            return Some(VoteRefusal::PrimaryIsUp);
        }

        // In 8.0 this also applies to manual failovers.
        let vote_interval = turn.config.cluster_node_timeout.times(2);
        let voted_lately = |at| turn.now.since(at) < vote_interval;
        if rules.votes_are_rationed && primary.voted_at.is_some_and(voted_lately) {
            return Some(VoteRefusal::VotedLately);
        }

        let outdated = self.later_owner(request, turn).is_some();
        outdated.then_some(VoteRefusal::OldSlots)
    }
}
