//! Nagle's algorithm and delayed ACKs, for an end that has not set `TCP_NODELAY`.
//!
//! A write is held back while a small segment is unacknowledged (RFC 896; `tcp_nagle_test`, Linux).
//!
//! A receiver that has replied recently delays its ACK by up to [`TcpTimers::delayed_ack`], to
//! piggyback it on the next reply. After one ACK without a reply, it acknowledges at once again
//! (`inet_csk_in_pingpong_mode`). So the second of two unanswered messages can be late by that
//! delay. Measured on Linux 6.18.

use super::{Connection, PipeItems, SegmentTiming, TcpHalfConnection};
use crate::types::{ConnectionSide, TcpTimers};
use rebound_engine::{Duration, Time};

/// The ACK state of both kernels, for one end's segments.
#[derive(Copy, Clone)]
pub(crate) struct NagleState {
    /// The end that has not set `TCP_NODELAY`.
    pub sender: ConnectionSide,
    /// The arrival of the latest segment.
    arrives_at: Time,
    /// The latest time at which the sender gets its ACK.
    acknowledged_at: Time,
    /// The expiry of the delayed-ACK timer, or [`Time::NEVER`] if the ACK is not delayed.
    ack_timer_at: Time,
    /// The arrival of the previous segment, for whose ACK the latest one may be waiting.
    previous_arrives_at: Time,
    /// `true` if the receiver has replied since its delayed-ACK timer last expired.
    ping_pong: bool,
}

/// The segment in which a write travels.
pub(crate) enum NagleDecision {
    /// A new segment, first transmitted at this time.
    At(Time),
    /// The previous segment, which has these times.
    With(SegmentTiming),
}

impl NagleState {
    /// Returns the state of a sender with no unacknowledged segment.
    pub fn new(sender: ConnectionSide) -> Self {
        NagleState {
            sender,
            arrives_at: Time::ZERO,
            acknowledged_at: Time::ZERO,
            ack_timer_at: Time::NEVER,
            previous_arrives_at: Time::ZERO,
            ping_pong: false,
        }
    }

    /// Returns the segment for a message that is written at `at`.
    pub(crate) fn place_message<M>(
        &self,
        pipe: &TcpHalfConnection,
        items: &PipeItems<M>,
        at: Time,
    ) -> NagleDecision {
        match pipe.back(items) {
            Some(last) if last.timing.waits(at) => {
                let mut timing = last.timing;
                timing.sent_at = at;
                NagleDecision::With(timing)
            }
            Some(_) | None => NagleDecision::At(at.max(self.acknowledged_at)),
        }
    }

    /// Returns the segment for a FIN or reset, which is never held back and flushes earlier writes.
    pub(crate) fn place_close<M>(
        &mut self,
        pipe: &mut TcpHalfConnection,
        items: &mut PipeItems<M>,
        at: Time,
        timers: &TcpTimers,
    ) -> NagleDecision {
        self.release(pipe, items, at, timers);
        NagleDecision::At(at)
    }

    /// Transmits the held-back segments at `at`, and returns whether there were any.
    pub fn release<M>(
        &mut self,
        pipe: &mut TcpHalfConnection,
        items: &mut PipeItems<M>,
        at: Time,
        timers: &TcpTimers,
    ) -> bool {
        let released = pipe.release(items, at);
        if released && let Some(last) = pipe.back(items) {
            self.schedule_ack(last.deliver_at, last.timing, timers);
        }
        released
    }

    /// Brings the held-back segments and the expected ACK forward, after the deliveries in `pipe`
    /// have moved forward at `now`.
    pub(super) fn reschedule<M>(
        &mut self,
        pipe: &mut TcpHalfConnection,
        items: &mut PipeItems<M>,
        now: Time,
        timers: &TcpTimers,
    ) {
        let sent = pipe.iter(items).take_while(|item| !item.timing.waits(now));
        let awaited = sent.last().map(|last| (last.deliver_at, last.timing));
        if let Some((arrives_at, timing)) = awaited
            && arrives_at != Time::NEVER
        {
            self.previous_arrives_at = self.previous_arrives_at.min(arrives_at);
            pipe.release(items, now.max(arrives_at + timing.latency));
        }
        if let Some(last) = pipe.back(items)
            && last.deliver_at != Time::NEVER
        {
            self.schedule_ack(last.deliver_at, last.timing, timers);
        }
    }

    /// Computes the ACK of the latest segment, which is delivered at `arrives_at`.
    fn schedule_ack(&mut self, arrives_at: Time, timing: SegmentTiming, timers: &TcpTimers) {
        let (arrives_at, back) = if timers.proxied {
            (timing.first_transmitted_at, Duration::ZERO)
        } else {
            (arrives_at, timing.latency)
        };
        self.ping_pong &= self.ack_timer_at > arrives_at;
        self.arrives_at = arrives_at;
        let delayed = self.ping_pong && timers.delayed_ack > Duration::ZERO;
        let ack_timer_at = if delayed {
            arrives_at + timers.delayed_ack
        } else {
            arrives_at
        };
        self.acknowledged_at = ack_timer_at + back;
        self.ack_timer_at = if delayed { ack_timer_at } else { Time::NEVER };
    }

    /// Handles a piggybacked ACK that the receiver sends at `at` and that arrives at `back_at`.
    /// Returns whether it releases held-back segments.
    fn on_piggybacked_ack<M>(
        &mut self,
        pipe: &mut TcpHalfConnection,
        items: &mut PipeItems<M>,
        at: Time,
        back_at: Time,
        timers: &TcpTimers,
    ) -> bool {
        let last = pipe.back(items);
        let waits = last.is_some_and(|last| last.timing.waits(back_at));
        let came_at = if waits {
            self.previous_arrives_at
        } else {
            self.arrives_at
        };
        if came_at > at {
            return false;
        }
        let is_answer = at.since(came_at) < TcpTimers::DELAYED_ACK;
        self.ping_pong = is_answer || (self.ping_pong && self.ack_timer_at > at);
        self.ack_timer_at = Time::NEVER;
        if waits {
            return self.release(pipe, items, back_at, timers);
        }
        self.acknowledged_at = self.acknowledged_at.min(back_at);
        false
    }
}

impl Connection {
    /// Updates the ACK state after `side` has sent a new segment. Returns whether that makes the
    /// other end transmit earlier.
    #[cold]
    pub(crate) fn update_acks<M>(
        &mut self,
        items: &mut PipeItems<M>,
        side: ConnectionSide,
        timing: SegmentTiming,
        timers: &TcpTimers,
    ) -> bool {
        let pipe = &self.pipes[side.sends().index()];
        let arrives_at = pipe.back(items).map_or(Time::NEVER, |last| last.deliver_at);
        let Some(nagle) = &mut self.nagle else {
            return false;
        };
        // Behind a cut, ACK timing makes no difference.
        if arrives_at == Time::NEVER {
            return false;
        }
        if side == nagle.sender {
            nagle.previous_arrives_at = nagle.arrives_at;
            nagle.schedule_ack(arrives_at, timing, timers);
            return false;
        }
        let at = if timers.proxied {
            arrives_at
        } else {
            timing.first_transmitted_at
        };
        let delayed = &mut self.pipes[nagle.sender.sends().index()];
        nagle.on_piggybacked_ack(delayed, items, at, arrives_at, timers)
    }
}
