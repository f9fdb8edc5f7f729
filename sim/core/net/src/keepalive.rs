//! TCP keepalive, after Linux's `tcp_keepalive_timer`.
//!
//! On a healthy connection every probe is answered and changes nothing, so no timer runs. It starts
//! when the path is cut or the peer forgets the connection, in the phase that it would have had,
//! and stops with the first answer. Probes pass clogs, and random loss does not affect them.

use crate::connection::{
    Connection, KeepaliveTimer, PipeItems, TcpHalfConnection, TcpItemPayload, TcpState,
};
use crate::network::Network;
use crate::types::{ConnId, ConnectionSide, NetEvent, NetworkNotification, TcpKeepalive};
use rebound_engine::{Duration, Scheduler, Time};

impl Connection {
    /// Returns the keepalive options of `side`, if it has any and still has the connection.
    fn keepalive_of(&self, side: ConnectionSide) -> Option<TcpKeepalive> {
        let end = &self.ends[side.index()];
        let connected = self.phase == TcpState::Established
            || (self.phase == TcpState::Accepted && side == ConnectionSide::Acceptor);
        let options = self.keepalive[side.index()].options;
        if connected && !end.is_closed && !end.forgotten {
            options
        } else {
            None
        }
    }

    fn is_cut(&self) -> bool {
        self.pipes.iter().any(|pipe| pipe.cut)
    }

    /// Returns whether a probe from `side` would be acknowledged.
    fn answers_probes_of(&self, side: ConnectionSide) -> bool {
        !self.is_cut() && !self.ends[side.other().index()].forgotten
    }

    /// Restarts the idle time of `side` at the latest data or ACK that got through to it. It reads
    /// the pipes, so that sending and receiving need not know of keepalive.
    pub(super) fn record_traffic<M>(
        &mut self,
        items: &PipeItems<M>,
        side: ConnectionSide,
        now: Time,
    ) {
        let latest = |pipe: &TcpHalfConnection| {
            let waits = pipe
                .front(items)
                .is_some_and(|item| item.timing.is_stuck() || item.timing.transmitted_at > now);
            if pipe.cut || waits {
                Time::ZERO
            } else {
                pipe.last_sent_at.min(now)
            }
        };
        let mut heard_at = latest(&self.pipes[side.other().sends().index()]);
        if self.answers_probes_of(side) {
            heard_at = heard_at.max(latest(&self.pipes[side.sends().index()]));
        }
        let timer = &mut self.keepalive[side.index()];
        if heard_at > timer.heard_at {
            (timer.heard_at, timer.unanswered_probes) = (heard_at, 0);
        }
    }
}

impl<M: Copy> Network<M> {
    /// Turns keepalive on or off at one end (`SO_KEEPALIVE`). The idle time counts from this call,
    /// or from the end of the handshake if that is later.
    ///
    /// An end whose probes go unanswered receives [`TimedOut`](crate::CloseReason::TimedOut). One
    /// whose peer has forgotten the connection receives a reset.
    pub fn set_keepalive<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        conn: ConnId,
        side: ConnectionSide,
        options: Option<TcpKeepalive>,
    ) {
        if let Some(index) = self.live_slot(conn) {
            self.connections[index].keepalive[side.index()].options = options;
            self.restart_keepalive(sched, index, side);
        }
    }

    /// Resets the keepalive idle timer of `side`.
    pub(super) fn restart_keepalive<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
    ) {
        let timer = &mut self.connections[index].keepalive[side.index()];
        *timer = KeepaliveTimer {
            options: timer.options,
            heard_at: sched.now(),
            ..KeepaliveTimer::OFF
        };
        self.arm_keepalive(sched, index, side);
    }

    /// Starts the timer of `side` if its next probe would not be acknowledged.
    pub(super) fn arm_keepalive<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
    ) {
        let connection = &mut self.connections[index];
        let Some(options) = connection.keepalive_of(side) else {
            return;
        };
        if connection.answers_probes_of(side) {
            return;
        }

        let timer = &mut connection.keepalive[side.index()];
        if timer.fires_at == Time::NEVER {
            // Until now, a probe was answered after each idle time.
            let quiet = sched.now().since(timer.heard_at);
            let idle = options.idle();
            timer.heard_at += Duration(quiet.0 - quiet.0 % idle.0);
            let at = timer.heard_at + idle;
            self.schedule_keepalive(sched, index, side, at);
        }
    }

    fn schedule_keepalive<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
        at: Time,
    ) {
        self.connections[index].keepalive[side.index()].fires_at = at;
        sched.schedule(at, NetEvent::RetriesOver(self.id(index), side).into());
    }

    /// Handles the timer of `side`: waits, probes or gives up.
    #[cold]
    pub(super) fn keepalive_fires<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
    ) -> Option<NetworkNotification> {
        let now = sched.now();
        let outgoing = side.sends().index();
        let user_timeout = self.time_limits_of(index, side).user_timeout;
        let connection = &mut self.connections[index];
        connection.keepalive[side.index()].fires_at = Time::NEVER;
        let options = connection.keepalive_of(side)?;
        connection.record_traffic(&self.items, side, now);

        let is_cut = connection.is_cut();
        let answered = connection.answers_probes_of(side);
        let retransmits =
            connection.pipes[outgoing].oldest_unacknowledged(&self.items) != Time::NEVER;
        let timer = &mut connection.keepalive[side.index()];
        // As in Linux, `TCP_USER_TIMEOUT` replaces the limit on the number of probes.
        let gives_up = match user_timeout {
            Some(timeout) => timer.unanswered_probes > 0 && now >= timer.heard_at + timeout,
            None => timer.unanswered_probes >= options.count(),
        };

        let next = if retransmits {
            // Unacknowledged data is a matter for the retransmission timer.
            now + options.idle()
        } else if now < timer.heard_at + options.idle() {
            timer.heard_at + options.idle()
        } else if gives_up {
            // Linux sends one reset, and does not repeat it.
            if !connection.pipes[outgoing].cut {
                self.transmit(sched, now, index, side, TcpItemPayload::Rst);
            }
            return self.time_out(sched, index, side);
        } else if is_cut {
            timer.unanswered_probes = timer.unanswered_probes.saturating_add(1);
            now + options.interval()
        } else if answered {
            timer.heard_at = now;
            timer.unanswered_probes = 0;
            return None;
        } else {
            // The peer has forgotten the connection, and answers the probe with a reset.
            // The answer overtakes a reset that still waits for its retransmission.
            let arrives_at = now + connection.handshake.latencies[outgoing];
            let back = &mut connection.pipes[side.other().sends().index()];
            self.in_flight -= back.lose_unsent(&mut self.items, now) as u64;
            self.transmit(sched, arrives_at, index, side.other(), TcpItemPayload::Rst);
            return None;
        };

        // The timer does not run while probes would be answered.
        if !answered {
            self.schedule_keepalive(sched, index, side, next);
        }
        None
    }
}
