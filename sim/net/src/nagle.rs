//! Nagle's rule, at an initiator that has not set `TCP_NODELAY`: what it writes while something small
//! has yet to be acknowledged waits for that (RFC 896; `tcp_nagle_test`, Linux).
//!
//! Acknowledgements of small segments are delayed where the receiver has answered lately: they wait
//! for its next answer, to go with it, for [`TcpTimers::delayed_ack`] at most. After one that no
//! answer came for, they go at once again (`inet_csk_in_pingpong_mode`). So the second of two
//! messages that are not answered may be that much later. Measured on Linux 6.18.

use super::connection::{Connection, Items, Pipe, Timing};
use super::network::Network;
use super::types::{ConnId, Side, TcpTimers};
use rebound_engine::{Duration, Time};

/// What the initiator's kernel waits for, and the acceptor's.
#[derive(Copy, Clone)]
pub(super) struct Nagle {
    /// When the latest segment arrives.
    arrives_at: Time,
    /// When that is known to be acknowledged, at the latest.
    acknowledged_at: Time,
    /// When its acknowledgement goes by itself; [`Time::NEVER`] if it is not delayed.
    goes_at: Time,
    /// When the segment before it arrives, whose acknowledgement it may be waiting for.
    before_arrives_at: Time,
    /// Whether the acceptor has answered since an acknowledgement went by itself.
    answers: bool,
}

/// How something that is written begins its way.
pub(super) enum Begins {
    /// In a segment of its own, at this time.
    At(Time),
    /// In the segment before it, which has these times.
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
    /// For a message that is written at `at`.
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

    /// For the end of the connection, which waits for nothing and takes along what does.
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

    /// What waits is transmitted at `at`. Whether anything does.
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

    /// The latest segment arrives in its turn at `arrives_at`.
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

    /// The acceptor's kernel sends something at `at`, which is back at `back_at`, and acknowledges all
    /// that has come. Whether what waited for that goes out.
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
    /// `side` has just put a new segment with these times into its pipe. Whether the initiator's kernel
    /// now transmits something earlier, since the acceptor's acknowledges what came before.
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
        // Behind a cut everything is late, whatever has waited for what.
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
