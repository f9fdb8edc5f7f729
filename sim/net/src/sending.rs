//! The send path: coalescing of writes into segments, and the draws for each segment.

use super::connection::{Content, Phase, Timing};
use super::nagle::Begins;
use super::network::Network;
use super::types::{ConnId, NetEvent, Side};
use rebound_engine::{Agenda, Time};

impl<M: Copy> Network<M> {
    /// Sends a message from `side` at `at`, which may be slightly in the future, such as the end of
    /// a server's turn. Messages that one end sends at the same instant travel in one segment.
    #[inline(always)]
    pub fn send<E: Copy + From<NetEvent>>(
        &mut self,
        agenda: &mut Agenda<E>,
        at: Time,
        conn: ConnId,
        side: Side,
        message: &M,
    ) {
        let Some(index) = self.live(conn) else {
            return;
        };
        let connection = &mut self.connections[index];
        let end = &connection.ends[side.place()];
        if end.done || end.forgotten {
            return;
        }
        assert!(
            connection.phase == Phase::Established
                || (connection.phase == Phase::Accepted && side == Side::Acceptor),
            "an end sends when it has the connection"
        );
        let peer = &connection.ends[side.other().place()];
        let pipe = &mut connection.pipes[side.sends().place()];
        let at = at.max(agenda.now()).max(pipe.last_sent_at);
        let alone = pipe.is_empty() || (at > pipe.last_sent_at && !pipe.may_hasten(at));
        if !alone || pipe.cut || pipe.ended || peer.done || connection.nagle.is_some() {
            return self.transmit(agenda, at, index, side, Content::Message(*message));
        }
        // The fast path: no segment to join, no ACK to wait for, and no fast retransmit to trigger.
        let path = (connection.path, conn);
        let fate = self
            .paths
            .draw(path, side.sends(), pipe.route(), &mut agenda.chooser);
        let timing = Timing::new(at, fate, &self.timers);
        self.in_flight += 1;
        if let Some(due) = pipe.push(&mut self.items, timing, || Content::Message(*message)) {
            agenda.schedule(due, NetEvent::Arrives(conn, side.other()).into());
        }
        if timing.is_late(self.timers.retries_limit) {
            self.arm_retries(agenda, index, side, at);
        }
    }

    /// The general send path, for messages, FINs and resets.
    #[inline(never)]
    pub(super) fn transmit<E: Copy + From<NetEvent>>(
        &mut self,
        agenda: &mut Agenda<E>,
        at: Time,
        index: usize,
        side: Side,
        content: Content<M>,
    ) {
        let direction = side.sends();
        let id = self.id(index);
        let connection = &mut self.connections[index];
        let peer = connection.ends[side.other().place()];
        let pipe = &mut connection.pipes[direction.place()];
        if pipe.ended || (peer.done && !peer.forgotten) {
            return;
        }
        let at = at.max(agenda.now()).max(pipe.last_sent_at);
        let mut begins = match pipe.back(&self.items) {
            Some(last) if last.timing.sent_at == at => Begins::With(last.timing),
            Some(_) | None => Begins::At(at),
        };
        if let (Some(nagle), Side::Initiator) = (&mut connection.nagle, side) {
            begins = match content {
                Content::Message(_) => nagle.begins(pipe, &self.items, at),
                Content::Fin | Content::Rst => nagle.ends(pipe, &mut self.items, at, &self.timers),
            };
        }
        let (timing, joined) = match begins {
            Begins::With(timing) => (timing, true),
            Begins::At(first_at) => {
                let path = (connection.path, id);
                let fate = self
                    .paths
                    .draw(path, direction, pipe.route(), &mut agenda.chooser);
                let mut timing = Timing::new(first_at, fate, &self.timers);
                timing.sent_at = at;
                if pipe.cut {
                    timing.arrives_at = Time::NEVER;
                }
                (timing, false)
            }
        };
        match content {
            Content::Message(_) => {}
            Content::Fin | Content::Rst => pipe.ended = true,
        }
        self.in_flight += 1;
        if let Some(due) = pipe.push(&mut self.items, timing, || content) {
            agenda.schedule(due, NetEvent::Arrives(id, side.other()).into());
        }
        let connection = &mut self.connections[index];
        let new = connection.nagle.is_some() && !joined;
        if new && connection.acknowledges(&mut self.items, side, timing, &self.timers) {
            self.arm(agenda, index, Side::Acceptor);
        }
        if timing.is_late(self.timers.retries_limit) {
            self.arm_retries(agenda, index, side, at);
        } else if !joined && timing.at_once() {
            let pipe = &mut self.connections[index].pipes[direction.place()];
            if pipe.may_hasten(timing.first_at) && pipe.hasten(&mut self.items, timing.first_at) {
                self.arm(agenda, index, side.other());
            }
        }
    }
}
