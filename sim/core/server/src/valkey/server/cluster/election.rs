//! The candidate's side of a cluster election (`clusterHandleReplicaFailover`,
//! `clusterFailoverReplaceYourPrimary`, 8.0.1, cluster_legacy.c).

use super::packet::{Packet, PacketBody};
use super::ping::PongRecipients;
use super::rank::{ElectionDelayTerms, ReplicaRank};
use super::{Cluster, ClusterToServerAction};
use crate::valkey::{
    BusKind, CannotFailOver, ClusterEvent, Effect, ElectionReset, EventLoopTurn, InjectedDefect,
    NodeId, RoleBroadcastTiming, VoteRefusal,
};
use rebound_engine::{Duration, Time};

/// A replica's election (`failover_auth_…`).
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct ReplicaElectionState {
    /// `failover_auth_time`: the start time, or `None` if no election is scheduled.
    pub(super) at: Option<Time>,
    /// The voters that have voted (`failover_auth_count`).
    votes_from: Vec<NodeId>,
    /// The voters that have refused (`VOTER_NACKED`, 9.2).
    refusals_from: Vec<NodeId>,
    /// `failover_auth_sent`
    request_sent: bool,
    /// The rank that is included in `at`.
    rank: ReplicaRank,
    /// `failover_auth_epoch`
    epoch: u64,
    /// `cant_failover_reason`: the last reason traced.
    cant_failover_reason: Option<CannotFailOver>,
}

impl ReplicaElectionState {
    fn has_answered(&self, voter: NodeId) -> bool {
        self.votes_from.contains(&voter) || self.refusals_from.contains(&voter)
    }
}

/// `CLUSTER_OPERATION_TIMEOUT`
const OPERATION_TIMEOUT: Duration = Duration::millis(2_000);

impl Cluster {
    /// `clusterHandleReplicaFailover` (8.0.1, cluster_legacy.c:4511) schedules an election, starts
    /// it, and takes over once it is won. It runs in `clusterCron` and after every relevant change.
    pub(super) fn handle_replica_failover(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.todo.handle_failover = false;
        let now = turn.now;
        let timeout = turn
            .config
            .cluster_node_timeout
            .times(2)
            .max(OPERATION_TIMEOUT);
        let manual = self.manual.end.is_some() && self.manual.can_start;

        let Some(primary) = self.myself().replicaof else {
            return;
        };
        let no_failover = turn.config.cluster_replica_no_failover;
        let has_nothing_to_win =
            self.node(primary).slots == 0 && !turn.version.cluster.empty_shards_fail_over;
        let may_fail_over = manual || (self.node(primary).is_failed() && !no_failover);
        if has_nothing_to_win || !may_fail_over {
            self.election.cant_failover_reason = None;
            return;
        }
        if !manual && !self.data_is_recent(turn) {
            return self.cannot_fail_over(CannotFailOver::DataTooOld, turn);
        }
        if !manual && self.must_wait_for_data(turn) {
            return self.cannot_fail_over(CannotFailOver::Empty, turn);
        }

        // A new election is scheduled only after twice the timeout of the previous one.
        let age = self.election.at.map(|at| now.0.saturating_sub(at.0));
        if age.is_none_or(|age| age > timeout.times(2).0) {
            if !self.schedule_election(turn) {
                return;
            }
        } else if !self.election.request_sent && self.manual.end.is_none() {
            self.update_rank(turn);
        }

        let Some(at) = self.election.at.filter(|at| *at <= now) else {
            return;
        };
        if now.since(at) > timeout {
            return self.cannot_fail_over(CannotFailOver::Expired, turn);
        }

        if !self.election.request_sent {
            self.request_failover_auth(turn);
        } else if self.election.votes_from.len() as u32 >= self.votes_to_win(turn) {
            self.election_won(turn);
        }
    }

    /// Returns whether `cluster-replica-no-failover if-empty` forbids an automatic failover: the
    /// replica has received nothing from its primary (9.2, as PR 4425 describes it).
    fn must_wait_for_data(&self, turn: &EventLoopTurn<'_>) -> bool {
        turn.version.cluster.no_failover_if_empty
            && turn.config.cluster_replica_no_failover_if_empty
            && self.server_view.replica_offset == 0
    }

    fn votes_to_win(&self, turn: &EventLoopTurn<'_>) -> u32 {
        if turn.has_defect(InjectedDefect::OneVoteWins) {
            1
        } else {
            self.quorum()
        }
    }

    /// `clusterLogCantFailover` (8.0.1, cluster_legacy.c) traces the reason whenever it changes.
    fn cannot_fail_over(&mut self, why: CannotFailOver, turn: &mut EventLoopTurn<'_>) {
        if self.election.cant_failover_reason.replace(why) != Some(why) {
            self.trace(ClusterEvent::CannotFailOver { why }, turn);
        }
    }

    /// Returns whether the replica's data are recent enough for an automatic failover
    /// (`cluster-replica-validity-factor`).
    fn data_is_recent(&self, turn: &EventLoopTurn<'_>) -> bool {
        let config = &*turn.config;
        let factor = u64::from(config.cluster_replica_validity_factor);
        if factor == 0 {
            return true;
        }
        let allowed = Duration::secs(u64::from(config.repl_ping_replica_period))
            + config.cluster_node_timeout.times(factor);
        self.server_view.data_age.is_some_and(|age| {
            let age = if age > config.cluster_node_timeout {
                age - config.cluster_node_timeout
            } else {
                age
            };
            age <= allowed
        })
    }

    /// Schedules an election. An automatic one is delayed so that the FAIL can spread. Returns
    /// whether the election may start in this turn.
    fn schedule_election(&mut self, turn: &mut EventLoopTurn<'_>) -> bool {
        let rules = &turn.version.cluster;
        let Some(terms) = ElectionDelayTerms::new(rules, turn.config.cluster_node_timeout) else {
            // With a node timeout below 30 ms, some versions compute `random() % 0` and crash.
            turn.effects.push(Effect::Panic);
            return false;
        };

        let manual = self.manual.end.is_some();
        let rank = if manual {
            ReplicaRank::default()
        } else {
            self.rank(turn)
        };
        let jitter = terms.jitter(self.me, self.nodes.len(), turn.chance);
        // Since 9.1 a replica of rank zero that has data does not wait if all its siblings report
        // the failure too.
        let delay = if manual || self.is_best_ranked(rank, rules) {
            Duration::ZERO
        } else {
            let no_data_delay = terms.without_data(self.server_view.replica_offset);
            terms.base_delay() + jitter + no_data_delay + terms.delay_for_rank(rank)
        };
        self.election = ReplicaElectionState {
            at: Some(turn.now + delay),
            rank,
            epoch: self.election.epoch,
            ..ReplicaElectionState::default()
        };

        let in_one_turn = rules.best_replica_at_once || (manual && rules.manual_in_one_turn);
        // The election of a manual failover begins in the next turn at the latest.
        self.todo.handle_failover |= manual && !in_one_turn;

        let ReplicaRank {
            replicas,
            primaries,
        } = rank;
        let event = ClusterEvent::ElectionPlanned {
            delay,
            rank: replicas,
            primaries,
        };
        self.trace(event, turn);
        self.broadcast_pong(PongRecipients::LocalReplicas, turn);
        in_one_turn
    }

    /// Reschedules the election if the rank has changed, because siblings have reported new offsets
    /// or another primary has failed or recovered.
    fn update_rank(&mut self, turn: &mut EventLoopTurn<'_>) {
        let old_rank = self.election.rank;
        let Some(at) = self.election.at else {
            return;
        };
        let rules = &turn.version.cluster;
        let Some(terms) = ElectionDelayTerms::new(rules, turn.config.cluster_node_timeout) else {
            return;
        };

        let rank = self.rank(turn);
        if !rules.ranks_by_id && rank.replicas < old_rank.replicas {
            // `clusterHandleSlaveFailover` (7.2.7, cluster.c:4347) only delays an election.
            return;
        }

        let new_time = if self.is_best_ranked(rank, rules) {
            at.min(turn.now)
        } else {
            Time(
                (at.0 + terms.delay_for_rank(rank).0)
                    .saturating_sub(terms.delay_for_rank(old_rank).0),
            )
        };
        self.election.rank = rank;
        if new_time != at {
            self.election.at = Some(new_time);
            let delay = Duration(new_time.0.saturating_sub(turn.now.0));
            self.trace(ClusterEvent::ElectionMoved { delay }, turn);
        }
    }

    /// `clusterRequestFailoverAuth` requests votes from all nodes under a new epoch. Since 9.1,
    /// voters that have not seen the FAIL still vote for the best-ranked replica.
    fn request_failover_auth(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.current_epoch += 1;
        self.election.epoch = self.current_epoch;
        self.election.request_sent = true;

        let rules = &turn.version.cluster;
        let forces_votes = self.is_best_ranked(self.election.rank, rules)
            && (rules.forces_retried_votes || self.primary_failed_recently(turn));
        let mut packet = self.build_packet(PacketBody::Nothing, turn);
        packet.force_ack = self.manual.end.is_some() || forces_votes;
        let message = turn.packets.store(BusKind::FailoverAuthRequest, packet);
        self.broadcast(message, turn);
        self.todo.save_config = true;
        self.todo.update_state = true;
        let epoch = self.election.epoch;
        self.trace(ClusterEvent::ElectionStarted { epoch }, turn);
    }

    /// Returns whether the primary's FAIL is too young for any voter to have cleared it
    /// (`clusterFailUndoTime`, 9.1.5, cluster_legacy.c).
    fn primary_failed_recently(&self, turn: &EventLoopTurn<'_>) -> bool {
        let undo_time = turn.config.cluster_node_timeout.times(2);
        let primary = self.myself().replicaof;
        primary.is_some_and(|primary| turn.now.since(self.node(primary).failed_at) <= undo_time)
    }

    /// Abandons the current election, if any. The next `clusterHandleReplicaFailover` schedules
    /// another.
    pub(super) fn reset_election(&mut self, why: ElectionReset, turn: &mut EventLoopTurn<'_>) {
        if self.election.at.take().is_some() {
            let epoch = self.election.epoch;
            self.trace(ClusterEvent::ElectionReset { epoch, why }, turn);
            self.todo.handle_failover = true;
        }
    }

    /// Handles a primary's new config epoch. An election in that epoch or an earlier one cannot be
    /// won (PR 1339).
    pub(super) fn reset_election_if_superseded(
        &mut self,
        epoch: u64,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if turn.version.cluster.reset_by_foreign_epoch
            && self.election.request_sent
            && epoch >= self.election.epoch
        {
            self.reset_election(ElectionReset::EpochTaken, turn);
        }
    }

    /// Counts a vote if it is from a voting primary, and for this election's epoch or a later one.
    /// Until a scheduled election sends its request, that epoch is still the previous election's.
    pub(super) fn process_vote(
        &mut self,
        sender: NodeId,
        packet: &Packet,
        turn: &EventLoopTurn<'_>,
    ) {
        let is_awaited = self.awaits_answer_from(sender) || turn.version.cluster.late_votes;
        if is_awaited
            && self.node(sender).is_voting_primary()
            && packet.current_epoch >= self.election.epoch
        {
            self.election.votes_from.push(sender);
            self.todo.handle_failover = true;
        }
    }

    /// Returns whether a request for votes is outstanding, and `voter` has not answered it.
    fn awaits_answer_from(&self, voter: NodeId) -> bool {
        self.election.at.is_some()
            && self.election.request_sent
            && !self.election.has_answered(voter)
    }

    /// Counts a refusal whose reason the next epoch removes (`clusterProcessFailoverAuthNack`, 9.2.2).
    pub(super) fn process_vote_refusal(&mut self, sender: NodeId, epoch: u64, why: VoteRefusal) {
        let counts = self.awaits_answer_from(sender)
            && epoch == self.election.epoch
            && self.node(sender).is_voting_primary()
            && !self.node(sender).is_failed()
            && why.is_per_round_reason();
        if counts {
            self.election.refusals_from.push(sender);
            self.todo.update_state = true;
        }
    }

    /// Restarts an election that a voter has refused, if its votes and the voters that can still
    /// answer are no majority (`clusterFailoverAbortIfQuorumUnreachable`, 9.2.2, cluster_legacy.c).
    pub(super) fn reset_election_if_lost(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.election.refusals_from.is_empty() {
            return;
        }

        let open = self.other_nodes().filter(|voter| {
            let node = self.node(*voter);
            node.is_voting_primary() && !node.is_failed() && !self.election.has_answered(*voter)
        });
        let within_reach = self.election.votes_from.len() + open.count();
        if (within_reach as u32) < self.quorum() {
            self.reset_election(ElectionReset::Refused, turn);
        }
    }

    fn election_won(&mut self, turn: &mut EventLoopTurn<'_>) {
        let epoch = self.election.epoch;
        let me = self.me;
        let myself = self.node_mut(me);
        myself.config_epoch = myself.config_epoch.max(epoch);
        self.trace(ClusterEvent::ElectionWon { epoch }, turn);
        if turn.version.cluster.new_primary_resets_election {
            // Since PR 1711 (8.1). 8.0 resets it when it becomes a replica, to the same effect.
            self.election.at = None;
        }
        self.replace_your_primary(turn);
    }

    /// `clusterFailoverReplaceYourPrimary` (8.0.1, cluster_legacy.c:4473): the node becomes a
    /// primary, takes its old primary's slots in its own table, and broadcasts the change.
    pub(super) fn replace_your_primary(&mut self, turn: &mut EventLoopTurn<'_>) {
        let Some(old) = self.myself().replicaof else {
            return;
        };
        let me = self.me;
        self.set_node_as_primary(me);
        self.actions.push(ClusterToServerAction::UnsetPrimary);
        let slots: Vec<_> = self.owners.ranges_of(old).collect();
        self.give_slots(&slots, me, turn);
        self.update_state(turn);
        self.save_config();
        match turn.version.cluster.news {
            // The manual failover has not ended yet, so this PONG carries PAUSED.
            RoleBroadcastTiming::WithNextPing => self.broadcast_pong(PongRecipients::All, turn),
            // `CLUSTER_TODO_BROADCAST_ALL`. An election is won inside `clusterBeforeSleep`, so an
            // idle node broadcasts with its next cron (measured with 8.1.1 and 9.1.0: after 4 to
            // 101 ms).
            RoleBroadcastTiming::AtOnce | RoleBroadcastTiming::AlsoOfSubReplicas => {
                self.todo.broadcast = true
            }
        }
        self.reset_manual_failover(turn);
    }
}
