//! `FAILOVER`: from `waiting-for-sync` through `failover-in-progress` to its end (8.0.1,
//! replication.c:4739–4990; the same in 7.2.7 and 8.0.0-rc1).

use super::blocked::RoleChange;
use super::primary_link::ReplState;
use super::replicas::Replica;
use super::{EventLoopTurn, Server};
use crate::valkey::pause::PausePurpose;
use crate::valkey::{
    Addr, DemotionTiming, ErrorKind, FailoverEnd, FailoverState, InjectedDefect, ReplOp, Reply,
};
use rebound_engine::{Duration, Time};

/// `failover_state` and its related fields.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Failover {
    pub(super) state: FailoverState,
    /// `failover_end_time`; none without TIMEOUT.
    pub(super) end: Option<Time>,
    /// `force_failover`
    pub(super) force: bool,
    /// `target_replica_host` and `target_replica_port`
    pub(super) target: Option<Addr>,
    /// Without `TO`: the first replica to catch up, while a remedy delays the hand-over to it.
    pub(super) chosen_target: Option<Addr>,
    /// The target has been announced to the replicas (target-holds).
    pub(super) announced: bool,
    /// `PSYNC … FAILOVER` has been sent, so the target may already be a primary.
    pub(super) psync_sent: bool,
}

impl Failover {
    /// Returns the target of the failover, if it is known yet.
    pub(super) fn known_target(&self) -> Option<Addr> {
        self.target.or(self.chosen_target)
    }
}

impl Server {
    /// Returns whether the node has sent `PSYNC … FAILOVER` and has not handled the reply.
    pub fn awaits_psync_failover_reply(&self) -> bool {
        self.failover.state == FailoverState::InProgress
            && self.link.repl_state == ReplState::ReceivePsync
    }

    /// Returns whether `FAILOVER` would keep waiting after an ACK of `offset` only because of the
    /// PINGs that it does not suppress (`replicationCron`, 8.0.1, replication.c:4551).
    pub fn is_ack_outdated_by_pings(&self, offset: u64) -> bool {
        let sends_pings =
            self.failover.state == FailoverState::WaitForSync && self.failover.end.is_none();
        if !sends_pings || offset >= self.offset || !self.backlog.covers(offset) {
            return false;
        }

        let mut are_all_pings = true;
        self.backlog
            .for_each_after(offset, |entry| are_all_pings &= entry.op == ReplOp::Ping);
        are_all_pings
    }

    /// `failoverCommand` (8.0.1, replication.c:4825): the checks in their order, then the pause
    /// and `waiting-for-sync`. The arguments have been parsed before (a malformed command is
    /// answered first, whatever the state).
    pub(super) fn failover_command(
        &mut self,
        to: Option<Addr>,
        force: bool,
        timeout_ms: Option<u32>,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        if self.failover.state != FailoverState::NoFailover {
            return Reply::Error(ErrorKind::FailoverInProgress);
        }
        if self.primary.is_some() {
            return Reply::Error(ErrorKind::FailoverOnReplica);
        }
        if self.replicas.is_empty() {
            return Reply::Error(ErrorKind::FailoverNoReplicas);
        }
        if force && (timeout_ms.is_none() || to.is_none()) {
            return Reply::Error(ErrorKind::FailoverForce);
        }
        if let Some(target) = to {
            match self.find_replica(target) {
                None => return Reply::Error(ErrorKind::FailoverNotAReplica),
                Some(replica) if !replica.is_online() => {
                    return Reply::Error(ErrorKind::FailoverNotOnline);
                }
                Some(_) => {}
            }
        }

        let to = match self.replicas.first() {
            Some(first) if turn.has_defect(InjectedDefect::TargetIgnored) => first.address,
            Some(_) | None => to,
        };
        self.failover = Failover {
            state: FailoverState::WaitForSync,
            end: timeout_ms.map(|ms| turn.now + Duration::millis(u64::from(ms))),
            force: force && !turn.has_defect(InjectedDefect::ForceIgnored),
            target: to,
            chosen_target: None,
            announced: false,
            psync_sent: false,
        };

        // Neither a timeout nor CLIENT UNPAUSE ends this pause, only `clearFailoverState`.
        self.pause_writes(PausePurpose::DuringFailover, Time::NEVER, turn);
        if let Some(target) = to {
            // This has an effect only under target-holds, or a rule for the target.
            self.announce_target(target, turn);
        }
        self.trace_failover(FailoverEnd::Underway, turn);
        Reply::Ok
    }

    /// `FAILOVER ABORT`
    pub(super) fn failover_abort_command(&mut self, turn: &mut EventLoopTurn<'_>) -> Reply {
        if self.failover.state == FailoverState::NoFailover {
            return Reply::Error(ErrorKind::NoFailoverInProgress);
        }
        if !turn.has_defect(InjectedDefect::AbortIgnored) {
            self.abort_failover(FailoverEnd::Aborted, turn);
        }
        Reply::Ok
    }

    /// `updateFailoverStatus` (8.0.1, replication.c:4931), in every `beforeSleep` and at the head
    /// of `replicationCron`. It does nothing in `failover-in-progress`, which has no timeout.
    #[cold]
    pub(super) fn update_failover_status(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.failover.state == FailoverState::InProgress
            && turn.has_defect(InjectedDefect::TimeoutInProgress)
            && self.failover.end.is_some_and(|end| end <= turn.now)
        {
            self.abort_failover(FailoverEnd::TimedOut, turn);
        }

        if self.failover.state != FailoverState::WaitForSync {
            return;
        }

        // The timeout is checked first, so a replica that catches up in the same turn is too late.
        if self.failover.end.is_some_and(|end| end <= turn.now) {
            if self.failover.force {
                self.proceed_with_failover(turn);
            } else {
                self.abort_failover(FailoverEnd::TimedOut, turn);
            }
            return;
        }

        // The target is the replica named by `TO`, or else the first one that has caught up.
        let Some(candidate) = self.failover.known_target() else {
            self.choose_target(turn);
            return;
        };
        match self.find_replica(candidate) {
            Some(replica) if self.is_caught_up(replica, turn) => self.proceed_with_failover(turn),
            Some(_) => {}
            // A target named by `TO` may reconnect. One that was only chosen is not waited for.
            None if self.failover.target.is_none() => {
                self.failover.chosen_target = None;
                self.close_link(turn);
            }
            None => {}
        }
    }

    fn is_caught_up(&self, replica: &Replica, turn: &EventLoopTurn<'_>) -> bool {
        replica.acked_offset == self.offset || turn.has_defect(InjectedDefect::OffsetUnchecked)
    }

    /// Without `TO`, the first replica to catch up becomes the target. Under target-holds it must
    /// first acknowledge the announcement.
    fn choose_target(&mut self, turn: &mut EventLoopTurn<'_>) {
        let first = self
            .replicas
            .iter()
            .find(|replica| self.is_caught_up(replica, turn));
        let Some(chosen) = first.and_then(|replica| replica.address) else {
            return;
        };
        self.failover.chosen_target = Some(chosen);
        if turn.announces_target() {
            self.announce_target(chosen, turn);
        } else {
            self.proceed_with_failover(turn);
        }
    }

    /// Proceeds once the target has caught up or is forced. The node demotes itself at once, or
    /// when the hand-over connection is ready ([`DemotionTiming`]). Until then it is a waiting primary,
    /// subject to TIMEOUT, ABORT, and a target that falls behind or disconnects.
    fn proceed_with_failover(&mut self, turn: &mut EventLoopTurn<'_>) {
        match turn.version.demotion {
            DemotionTiming::BeforeDialling => self.fail_over(turn),
            DemotionTiming::WhenConnected => match self.link.repl_state {
                ReplState::None => self.connect_with_primary(turn),
                ReplState::Ready => self.fail_over(turn),
                // `replicationCron` retries a failed attempt.
                ReplState::Connect
                | ReplState::Connecting
                | ReplState::ReceivePing
                | ReplState::ReceiveAuth
                | ReplState::ReceiveAddress
                | ReplState::ReceiveCapa(_)
                | ReplState::ReceivePsync
                | ReplState::Transfer(..)
                | ReplState::Received { .. }
                | ReplState::Connected => {}
            },
        }
    }

    /// Enters `failover-in-progress`. The node demotes itself and connects to the target
    /// (`replicationSetPrimary`), or sends PSYNC on the connection that it already has.
    fn fail_over(&mut self, turn: &mut EventLoopTurn<'_>) {
        let target = self
            .failover
            .known_target()
            .expect("a failover that proceeds has a target");
        self.failover.target = Some(target);
        self.failover.state = FailoverState::InProgress;
        let replica = self.find_replica(target);
        let caught_up = replica.is_some_and(|replica| replica.acked_offset == self.offset);
        let how = if caught_up {
            FailoverEnd::Underway
        } else {
            FailoverEnd::Forced
        };
        self.trace_failover(how, turn);
        self.limit_earlier_holds(turn);
        if turn.has_defect(InjectedDefect::PauseLiftedEarly) {
            self.unpause(PausePurpose::DuringFailover, turn);
        }
        match turn.version.demotion {
            DemotionTiming::BeforeDialling => {
                self.replication_set_primary(target, RoleChange::FailoverInProgress, turn);
            }
            DemotionTiming::WhenConnected => {
                self.become_replica(target, RoleChange::FailoverInProgress, turn);
                self.send_psync(turn);
            }
        }
    }

    /// `abortFailover` (8.0.1, replication.c:4783). In `failover-in-progress` the node becomes a
    /// primary again, with a new replication ID.
    pub(super) fn abort_failover(&mut self, how: FailoverEnd, turn: &mut EventLoopTurn<'_>) {
        match self.failover.state {
            FailoverState::NoFailover => {}
            FailoverState::WaitForSync => {
                self.announce_cancellation();
                self.close_link(turn);
            }
            FailoverState::InProgress if turn.has_defect(InjectedDefect::DemotedForGood) => {}
            FailoverState::InProgress => self.replication_unset_primary(turn),
        }
        self.clear_failover_state(how, turn);
    }

    /// `clearFailoverState` (8.0.1, replication.c:4772) resets the state and lifts the failover's
    /// pause. The pause table decides whether that releases postponed clients. After a success,
    /// blocked clients are handled between the two steps (PR 848, PR 2329).
    pub(super) fn clear_failover_state(&mut self, how: FailoverEnd, turn: &mut EventLoopTurn<'_>) {
        let target = self.failover.target;
        self.failover = Failover {
            target,
            ..Failover::default()
        };
        self.trace_failover(how, turn);
        self.failover.target = None;
        match how {
            FailoverEnd::Success => {
                self.has_handed_over = turn.config.rule.is_some();
                self.role_changed_for_blocked_clients(RoleChange::FailoverSucceeded, turn);
            }
            // The node is still a primary, so blocked clients stay blocked.
            FailoverEnd::Underway
            | FailoverEnd::Forced
            | FailoverEnd::Aborted
            | FailoverEnd::TimedOut
            | FailoverEnd::Rejected => {}
        }
        if turn.has_defect(InjectedDefect::PauseNeverLifted) {
            return;
        }
        let release = self.pause.unpause(turn.now, PausePurpose::DuringFailover);
        if !turn.has_defect(InjectedDefect::PostponedForgotten) {
            self.release(release, turn);
        }
    }
}
