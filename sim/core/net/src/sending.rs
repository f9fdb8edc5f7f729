//! The send path: coalesces writes into TCP segments, and samples their latency and loss.

use crate::connection::{NagleDecision, NagleState, SegmentTiming, TcpItemPayload, TcpState};
use crate::network::Network;
use crate::trace::LostPacket;
use crate::types::{ConnId, ConnectionSide, NetEvent};
use rebound_engine::{Scheduler, Time};

impl<M: Copy> Network<M> {
    /// Sends a message from `side` at `at`, which may be slightly in the future, such as the end of
    /// a server's turn. Messages that one end sends at the same instant travel in one segment.
    #[inline(always)]
    pub fn send<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        at: Time,
        conn: ConnId,
        side: ConnectionSide,
        message: &M,
    ) {
        let Some(index) = self.live_slot(conn) else {
            return;
        };
        let connection = &mut self.connections[index];
        let end = &connection.ends[side.index()];
        if end.is_closed || end.forgotten {
            return;
        }
        assert!(
            connection.phase == TcpState::Established
                || (connection.phase == TcpState::Accepted && side == ConnectionSide::Acceptor),
            "an end sends when it has the connection"
        );

        let peer = &connection.ends[side.other().index()];
        let pipe = &mut connection.pipes[side.sends().index()];
        let at = at.max(sched.now()).max(pipe.last_sent_at);
        let is_independent = pipe.is_empty() || (at > pipe.last_sent_at && !pipe.is_recovering(at));
        if !is_independent || pipe.cut || pipe.ended || peer.is_closed || connection.nagle.is_some()
        {
            return self.transmit(sched, at, index, side, TcpItemPayload::Message(*message));
        }

        // The fast path: no segment to join, no ACK to wait for, and no loss to recover.
        let path = (connection.path, conn);
        let drawn = self
            .paths
            .draw(path, side.sends(), pipe.route(), &mut sched.chooser);
        let timing = SegmentTiming::new(at, drawn, &self.timers);

        self.in_flight += 1;
        if let Some(due) = pipe.push(&mut self.items, timing, || {
            TcpItemPayload::Message(*message)
        }) {
            sched.schedule(due, NetEvent::Arrives(conn, side.other()).into());
        }
        if drawn.losses > 0 {
            let packet = LostPacket::Message(*message);
            self.log_loss(sched.now(), at, index, side, packet, drawn.losses);
            if timing.is_late(self.timers.retries_limit) {
                self.arm_retries(sched, index, side, at);
            }
        }
    }

    /// Sets or clears `TCP_NODELAY` at `side`. Setting it transmits the held-back segments at `at`.
    ///
    /// Nagle's algorithm applies to one end of a connection. If neither has the option, that is the
    /// acceptor.
    pub fn set_nodelay<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        at: Time,
        conn: ConnId,
        side: ConnectionSide,
        nodelay: bool,
    ) {
        let Some(index) = self.live_slot(conn) else {
            return;
        };
        let connection = &mut self.connections[index];
        let ends = |nagle: &mut NagleState| {
            if nagle.sender == side {
                nodelay
            } else {
                !nodelay && side == ConnectionSide::Acceptor
            }
        };
        if let Some(mut nagle) = connection.nagle.take_if(ends) {
            let pipe = &mut connection.pipes[nagle.sender.sends().index()];
            if nagle.release(pipe, &mut self.items, at.max(sched.now()), &self.timers) {
                self.schedule_arrival(sched, index, nagle.sender.other());
            }
        }
        if !nodelay {
            (self.connections[index].nagle).get_or_insert(NagleState::new(side));
        }
    }

    /// The general send path, for messages, FINs and resets.
    #[inline(never)]
    pub(super) fn transmit<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        at: Time,
        index: usize,
        side: ConnectionSide,
        content: TcpItemPayload<M>,
    ) {
        let direction = side.sends();
        let id = self.id(index);
        let connection = &mut self.connections[index];
        let peer = connection.ends[side.other().index()];
        let pipe = &mut connection.pipes[direction.index()];
        if pipe.ended || (peer.is_closed && !peer.forgotten) {
            return;
        }

        // Writes of one instant share a segment, unless Nagle's algorithm decides otherwise.
        let at = at.max(sched.now()).max(pipe.last_sent_at);
        let mut placement = match pipe.back(&self.items) {
            Some(last) if last.timing.sent_at == at => NagleDecision::With(last.timing),
            Some(_) | None => NagleDecision::At(at),
        };
        if let Some(nagle) = &mut connection.nagle
            && nagle.sender == side
        {
            placement = match content {
                TcpItemPayload::Message(_) => nagle.place_message(pipe, &self.items, at),
                TcpItemPayload::Fin | TcpItemPayload::Rst => {
                    nagle.place_close(pipe, &mut self.items, at, &self.timers)
                }
            };
        }

        // Only a new segment draws a latency and losses.
        let mut losses = 0;
        let (mut timing, joined) = match placement {
            NagleDecision::With(timing) => (timing, true),
            NagleDecision::At(first_at) => {
                let path = (connection.path, id);
                let drawn = self
                    .paths
                    .draw(path, direction, pipe.route(), &mut sched.chooser);
                losses = drawn.losses;
                let mut timing = SegmentTiming::new(first_at, drawn, &self.timers);
                timing.sent_at = at;
                if pipe.cut {
                    timing.arrives_at = Time::NEVER;
                }
                (timing, false)
            }
        };

        // A new segment can reveal earlier losses, and so bring their retransmission forward.
        let recovered = !joined
            && pipe.is_recovering(timing.first_transmitted_at)
            && connection.recover_losses(&mut self.items, direction, &mut timing, &self.timers);

        let pipe = &mut connection.pipes[direction.index()];
        match content {
            TcpItemPayload::Message(_) => {}
            TcpItemPayload::Fin | TcpItemPayload::Rst => pipe.ended = true,
        }
        self.in_flight += 1;
        if let Some(due) = pipe.push(&mut self.items, timing, || content) {
            sched.schedule(due, NetEvent::Arrives(id, side.other()).into());
        }
        if losses > 0 {
            self.log_loss(sched.now(), at, index, side, content.into(), losses);
        }

        let connection = &mut self.connections[index];
        // The segment may carry the ACK for which Nagle's algorithm waits at the other end.
        let tracks_acks = connection.nagle.is_some() && !joined;
        if tracks_acks && connection.update_acks(&mut self.items, side, timing, &self.timers) {
            self.schedule_arrival(sched, index, side);
        }

        if timing.is_late(self.timers.retries_limit) {
            self.arm_retries(sched, index, side, at);
        }
        if recovered {
            self.schedule_arrival(sched, index, side.other());
        }
    }
}
