//! The socket options that make an end give up sooner or later: `TCP_USER_TIMEOUT` and `TCP_SYNCNT`.
//!
//! Few sockets have them, so they live in a side table. The user timeout has a periodic timer of its
//! own, which keeps it out of the send path.

use crate::connection::{TcpState, TimeLimitedEnd};
use crate::network::Network;
use crate::types::{
    ConnId, ConnectionSide, NetEvent, NetworkNotification, TcpTimeLimits, TcpTimers,
};
use rebound_engine::{Scheduler, Time};

impl<M: Copy> Network<M> {
    /// Sets the limits of one end. They also apply to a handshake or to data that is under way.
    pub fn set_time_limits<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        conn: ConnId,
        side: ConnectionSide,
        limits: TcpTimeLimits,
    ) {
        let Some(index) = self.live_slot(conn) else {
            return;
        };
        let check_at = sched.now();
        let end = TimeLimitedEnd { limits, check_at };
        self.time_limits.insert((index, side.index()), end);
        sched.schedule(check_at, NetEvent::RetriesOver(conn, side).into());
        if self.connections[index].phase != TcpState::Established {
            let at = self.connect_deadline(index).max(sched.now());
            sched.schedule(at, NetEvent::SynGivenUp(conn).into());
        }
    }

    pub(super) fn time_limits_of(&self, index: usize, side: ConnectionSide) -> TcpTimeLimits {
        let end = self.time_limits.get(&(index, side.index()));
        end.map(|end| end.limits).unwrap_or_default()
    }

    /// Returns the timers of a connection's handshake.
    pub(super) fn syn_timers(&self, index: usize) -> TcpTimers {
        let limits = self.time_limits_of(index, ConnectionSide::Initiator);
        TcpTimers {
            syn_retries: limits.syn_retries.unwrap_or(self.timers.syn_retries),
            ..self.timers
        }
    }

    /// Returns when an unanswered `connect` fails (`tcp_write_timeout`, measured on Linux 7.3).
    pub(super) fn connect_deadline(&self, index: usize) -> Time {
        let limits = self.time_limits_of(index, ConnectionSide::Initiator);
        let timers = self.syn_timers(index);
        let by_time = match (limits.user_timeout, limits.syn_retries) {
            (Some(timeout), _) => Some(timeout.max(timers.syn_timeout)),
            // Linux also converts the count to a time, as if every timeout doubled.
            (None, Some(_)) => {
                let doubling = TcpTimers {
                    syn_linear_timeouts: 0,
                    ..timers
                };
                timers.syn_retransmission_after(doubling.syn_timed_out())
            }
            (None, None) => None,
        };
        let by_count = timers.syn_timed_out();
        self.connections[index].handshake.opened_at + by_time.unwrap_or(by_count).min(by_count)
    }

    /// Returns whether the user timeout of `side` is to be checked at `now`.
    pub(super) fn is_user_timer_due(&self, index: usize, side: ConnectionSide, now: Time) -> bool {
        let end = self.time_limits.get(&(index, side.index()));
        end.is_some_and(|end| end.check_at == now)
    }

    /// Gives up if data has been unacknowledged for too long. Otherwise schedules the next check for
    /// the earliest time at which that could be so.
    pub(super) fn check_user_timeout<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
    ) -> Option<NetworkNotification> {
        let conn = self.id(index);
        let connection = &self.connections[index];
        let direction = side.sends().index();
        let oldest = connection.pipes[direction].oldest_unacknowledged(&self.items);
        let end = self.time_limits.get_mut(&(index, side.index()))?;
        if oldest == Time::NEVER && connection.ends[side.index()].is_gone() {
            return None;
        }

        // The time counts from the first timeout, which follows the tail loss probe.
        let latency = connection.handshake.latencies[direction];
        let first_timeout = self.timers.nth_retransmission_time(latency, 2);
        let limit = end
            .limits
            .user_timeout
            .map_or(self.timers.retries_limit, |timeout| first_timeout + timeout);

        end.check_at = oldest.min(sched.now()) + limit;
        if end.check_at <= sched.now() {
            return self.stop_retransmitting(sched, index, side);
        }
        sched.schedule(end.check_at, NetEvent::RetriesOver(conn, side).into());
        None
    }
}
