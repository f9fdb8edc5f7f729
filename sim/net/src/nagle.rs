//! Nagle's algorithm and delayed ACKs, for an initiator that has not set `TCP_NODELAY`.
//!
//! A write is held back while a small segment is unacknowledged (RFC 896; `tcp_nagle_test`, Linux).
//!
//! A receiver that has replied recently delays its ACK by up to [`TcpTimers::delayed_ack`], to
//! piggyback it on the next reply. After one ACK without a reply, it acknowledges at once again
//! (`inet_csk_in_pingpong_mode`). So the second of two unanswered messages can be late by that
//! delay. Measured on Linux 6.18.

use super::connection::{Connection, Items, Pipe, Timing};
use super::network::Network;
use super::types::{ConnId, Side, TcpTimers};
use rebound_engine::{Duration, Time};

/// The ACK state of both kernels, for the initiator's segments.
#[derive(Copy, Clone)]
pub(super) struct Nagle {
    /// The arrival of the latest segment.
    arrives_at: Time,
    /// The latest time at which the initiator gets its ACK.
    acknowledged_at: Time,
    /// The expiry of the delayed-ACK timer, or [`Time::NEVER`] if the ACK is not delayed.
    goes_at: Time,
    /// The arrival of the previous segment, for whose ACK the latest one may be waiting.
    before_arrives_at: Time,
    /// `true` if the acceptor has replied since its delayed-ACK timer last expired.
    answers: bool,
}

/// The segment in which a write travels.
pub(super) enum Begins {
    /// A new segment, first transmitted at this time.
    At(Time),
    /// The previous segment, which has these times.
    With(Timing),
}

impl Default for Nagle {
    fn default() -> Self {
        Nagle {
            arrives_at: Time::ZERO,
            acknowledged_at: Time::ZERO,
            goes_at: Time::NEVER,
            before_arrives_at: Time::ZERO,
            answers: false,
        }
    }
}

impl Nagle {
    /// Returns the segment for a message that is written at `at`.
    pub fn begins<M>(&self, pipe: &Pipe, items: &Items<M>, at: Time) -> Begins {
        match pipe.back(items) {
            Some(last) if last.timing.waits(at) => {
                let mut timing = last.timing;
                timing.sent_at = at;
                Begins::With(timing)
            }
            Some(_) | None => Begins::At(at.max(self.acknowledged_at)),
        }
    }

    /// Returns the segment for a FIN or reset, which is never held back and flushes earlier writes.
    pub fn ends<M>(
        &mut self,
        pipe: &mut Pipe,
        items: &mut Items<M>,
        at: Time,
        timers: &TcpTimers,
    ) -> Begins {
        self.release(pipe, items, at, timers);
        Begins::At(at)
    }

    /// Transmits the held-back segments at `at`, and returns whether there were any.
    fn release<M>(
        &mut self,
        pipe: &mut Pipe,
        items: &mut Items<M>,
        at: Time,
        timers: &TcpTimers,
    ) -> bool {
        let released = pipe.release(items, at);
        if released && let Some(last) = pipe.back(items) {
            self.expect(last.deliver_at, last.timing, timers);
        }
        released
    }

    /// Computes the ACK of the latest segment, which is delivered at `arrives_at`.
    fn expect(&mut self, arrives_at: Time, timing: Timing, timers: &TcpTimers) {
        let (arrives_at, back) = if timers.proxied {
            (timing.first_at, Duration::ZERO)
        } else {
            (arrives_at, timing.latency)
        };
        self.answers &= self.goes_at > arrives_at;
        self.arrives_at = arrives_at;
        let delayed = self.answers && timers.delayed_ack > Duration::ZERO;
        let goes_at = if delayed {
            arrives_at + timers.delayed_ack
        } else {
            arrives_at
        };
        self.acknowledged_at = goes_at + back;
        self.goes_at = if delayed { goes_at } else { Time::NEVER };
    }

    /// Handles a piggybacked ACK that the acceptor sends at `at` and that arrives at `back_at`.
    /// Returns whether it releases held-back segments.
    fn answered<M>(
        &mut self,
        pipe: &mut Pipe,
        items: &mut Items<M>,
        at: Time,
        back_at: Time,
        timers: &TcpTimers,
    ) -> bool {
        let last = pipe.back(items);
        let waits = last.is_some_and(|last| last.timing.waits(back_at));
        let came_at = if waits {
            self.before_arrives_at
        } else {
            self.arrives_at
        };
        if came_at > at {
            return false;
        }
        let is_answer = at.since(came_at) < TcpTimers::DELAYED_ACK;
        self.answers = is_answer || (self.answers && self.goes_at > at);
        self.goes_at = Time::NEVER;
        if waits {
            return self.release(pipe, items, back_at, timers);
        }
        self.acknowledged_at = self.acknowledged_at.min(back_at);
        false
    }
}

impl<M: Copy> Network<M> {
    /// The initiator has not set `TCP_NODELAY`: what it sends may wait until all before is
    /// acknowledged. To be said before it sends anything.
    pub fn clear_nodelay(&mut self, conn: ConnId) {
        if let Some(index) = self.live(conn) {
            self.connections[index].nagle = Some(Nagle::default());
        }
    }
}

impl Connection {
    /// Updates the ACK state after `side` has sent a new segment. Returns whether that makes the
    /// initiator transmit earlier.
    #[cold]
    pub(super) fn acknowledges<M>(
        &mut self,
        items: &mut Items<M>,
        side: Side,
        timing: Timing,
        timers: &TcpTimers,
    ) -> bool {
        let [forward, backward] = &mut self.pipes;
        let pipe = match side {
            Side::Initiator => &*forward,
            Side::Acceptor => &*backward,
        };
        let arrives_at = pipe.back(items).map_or(Time::NEVER, |last| last.deliver_at);
        let Some(nagle) = &mut self.nagle else {
            return false;
        };
        // Behind a cut, ACK timing makes no difference.
        if arrives_at == Time::NEVER {
            return false;
        }
        match side {
            Side::Initiator => {
                nagle.before_arrives_at = nagle.arrives_at;
                nagle.expect(arrives_at, timing, timers);
                false
            }
            Side::Acceptor => {
                let at = if timers.proxied {
                    arrives_at
                } else {
                    timing.first_at
                };
                nagle.answered(forward, items, at, arrives_at, timers)
            }
        }
    }
}
