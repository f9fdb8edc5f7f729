//! The proposed fix [`target-holds`](crate::valkey::Remedy::TargetHolds): the replica that
//! `FAILOVER` is promoting postpones clients instead of redirecting them. A stated rule for the
//! target relies on the same announcement.
//!
//! The old primary announces the failover with an entry in the replication stream. The failover's
//! `PAUSE_ACTION_REPLICA` does not prevent that. Valkey checks it before GETACK (`beforeSleep`,
//! 8.0.1, server.c:1660) and PING (`replicationCron`, replication.c:4550), and `propagateNow`
//! asserts that no *command* is propagated, but direct calls of `replicationFeedReplicas` pass.
//!
//! The entry is also harmless. The pause exists to freeze the offset until the target reaches it,
//! and the entry advances it only once, before the wait or at its end.
//!
//! Like GETACK, the entry is acknowledged at once. As a side effect every healthy failover is
//! shorter: it waits for one round trip rather than for the next once-a-second ACK.

use super::{EventLoopTurn, Server};
use crate::valkey::pause::PauseUpdateOutcome;
use crate::valkey::{Addr, FailoverState, FailoverTargetRedirectRule, ReplOp, RuleMoment};

impl EventLoopTurn<'_> {
    /// Returns whether the node sends and understands the announcement.
    pub(super) fn announces_target(&self) -> bool {
        let rule = self.config.rule.as_ref();
        self.version.failover_target == FailoverTargetRedirectRule::Holds
            || rule.is_some_and(|rule| rule.covers(RuleMoment::Target))
    }
}

impl Server {
    /// Announces the target of the failover to the replicas.
    pub(super) fn announce_target(&mut self, target: Addr, turn: &EventLoopTurn<'_>) {
        if turn.announces_target() {
            self.failover.announced = true;
            self.propagate(ReplOp::HandOver(target));
        }
    }

    /// Announces that the failover is cancelled, if the node is still a primary. A demoted node
    /// cannot write to its stream, and an abort then disconnects the replicas anyway.
    pub(super) fn announce_cancellation(&mut self) {
        if self.failover.state == FailoverState::WaitForSync && self.failover.announced {
            self.propagate(ReplOp::HandOverOff);
        }
    }

    /// Handles the primary's announcement. Only the named target holds clients, and only if it has
    /// the remedy or a rule.
    pub(super) fn handle_failover_announcement(
        &mut self,
        target: Addr,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if turn.addresses.node(target) != Some(self.node) {
            self.stop_holding(turn);
        } else if turn.announces_target() {
            self.is_announced_target = true;
            self.send_ack(turn);
        }
    }

    /// Releases the held clients. Their commands pass all gates again, under the node's current
    /// role.
    pub(super) fn stop_holding(&mut self, turn: &mut EventLoopTurn<'_>) {
        if std::mem::take(&mut self.is_announced_target) {
            self.release(PauseUpdateOutcome::Postponed, turn);
        }
    }
}
