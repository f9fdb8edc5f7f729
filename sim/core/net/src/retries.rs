//! Retransmission timeouts, and resets from ends that have forgotten a connection.

use crate::connection::TcpItemPayload;
use crate::network::Network;
use crate::types::{ConnId, ConnectionSide, NetEvent, NetworkNotification};
use rebound_engine::{Scheduler, Time};

impl<M: Copy> Network<M> {
    /// Schedules the timeout of a segment that `side` sent at `sent_at`, unless a timeout is
    /// pending.
    #[cold]
    pub(super) fn arm_retries<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
        sent_at: Time,
    ) {
        let id = self.id(index);
        let pipe = &mut self.connections[index].pipes[side.sends().index()];
        if !pipe.retries_armed {
            pipe.retries_armed = true;
            let over = sent_at + self.timers.retries_limit;
            sched.schedule(over, NetEvent::RetriesOver(id, side).into());
        }
    }

    /// Records that a segment reached `side`, but that a cut loses its ACK.
    #[cold]
    pub(super) fn lose_acknowledgement<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
        sent_at: Time,
    ) {
        let sender = side.other();
        let pipe = &mut self.connections[index].pipes[sender.sends().index()];
        pipe.unacknowledged_since = pipe.unacknowledged_since.min(sent_at);
        self.arm_retries(sched, index, sender, sent_at);
    }

    /// Answers a segment for a forgotten connection with a reset. A reset gets no answer.
    #[cold]
    pub(super) fn answer_with_reset<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
    ) {
        let pipe = &mut self.connections[index].pipes[side.other().sends().index()];
        let answered = pipe
            .front(&self.items)
            .is_some_and(|item| !matches!(item.content, TcpItemPayload::Rst));
        self.in_flight -= pipe.drop_all(&mut self.items) as u64;
        if answered {
            self.transmit(sched, sched.now(), index, side, TcpItemPayload::Rst);
        }
    }

    /// Handles the keepalive timer, user timeout or retransmission timeout of `side`, whichever is due.
    #[cold]
    pub(super) fn retries_over<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        conn: ConnId,
        side: ConnectionSide,
    ) -> Option<NetworkNotification> {
        let index = self.live_slot(conn)?;
        if self.connections[index].keepalive[side.index()].fires_at == sched.now() {
            return self.keepalive_fires(sched, index, side);
        }
        if self.is_user_timer_due(index, side, sched.now()) {
            return self.check_user_timeout(sched, index, side);
        }

        // A user timeout replaces the limit on retransmissions.
        if self.time_limits_of(index, side).user_timeout.is_some() {
            return None;
        }

        let limit = self.timers.retries_limit;
        let connection = &mut self.connections[index];
        let pipe = &mut connection.pipes[side.sends().index()];
        pipe.retries_armed = false;
        let oldest = pipe.oldest_unacknowledged(&self.items);
        if oldest == Time::NEVER {
            return None;
        }
        if oldest + limit > sched.now() {
            if pipe.may_time_out(&self.items, limit) {
                self.arm_retries(sched, index, side, oldest);
            }
            return None;
        }

        self.stop_retransmitting(sched, index, side)
    }

    /// Discards the unacknowledged data of `side`, and times that end out.
    pub(super) fn stop_retransmitting<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
    ) -> Option<NetworkNotification> {
        let connection = &mut self.connections[index];
        connection.record_traffic(&self.items, side.other(), sched.now());
        let pipe = &mut connection.pipes[side.sends().index()];
        self.in_flight -= pipe.drop_all(&mut self.items) as u64;
        self.time_out(sched, index, side)
    }

    /// Makes the kernel at `side` give the connection up, and tells its process.
    pub(super) fn time_out<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
    ) -> Option<NetworkNotification> {
        let conn = self.id(index);
        let end = &mut self.connections[index].ends[side.index()];
        let notify = !end.is_closed && !end.forgotten;
        end.timed_out = notify;
        end.forgotten = true;
        self.arm_keepalive(sched, index, side.other());
        self.free_if_gone(index);
        notify.then_some(NetworkNotification::Arrivals(conn, side))
    }
}
