//! One simulated TCP connection: an ordered pipe per direction, and each end's kernel state.
//!
//! A loss never removes anything from a pipe: it delays it, and with it everything behind it
//! (head-of-line blocking). Each pipe has at most one event pending, for its head.

mod nagle;
mod recovery;

pub(super) use self::nagle::{NagleDecision, NagleState};

use crate::path::{CachedPathParameters, NONE, SegmentRandomDraws};
use crate::types::{HostId, TcpKeepalive, TcpTimeLimits, TcpTimers};
use rebound_engine::{Duration, ListArena, ListIndex, Time};

/// The payload of a pipe item.
#[derive(Copy, Clone)]
pub(super) enum TcpItemPayload<M> {
    Message(M),
    /// An orderly close.
    Fin,
    /// A reset.
    Rst,
}

/// The times of a segment. Everything written at the same instant forms one segment.
#[derive(Copy, Clone)]
pub(super) struct SegmentTiming {
    /// The time of the write.
    pub sent_at: Time,
    /// The first transmission. It equals `sent_at` unless Nagle's algorithm held the segment back.
    pub first_transmitted_at: Time,
    /// The transmission that gets through.
    pub transmitted_at: Time,
    /// The arrival of that transmission, ignoring order. [`Time::NEVER`] while a cut blocks it.
    pub arrives_at: Time,
    /// The one-way delay.
    pub latency: Duration,
    /// The time from `first_transmitted_at` to the transmission from which the timeouts count. It
    /// is zero unless an early retransmission was lost.
    timer_start_micros: u32,
    /// The number of lost transmissions from that one on.
    losses: u8,
}

impl SegmentTiming {
    /// Computes the times of a segment that is first sent at `at`.
    #[inline]
    pub fn new(at: Time, drawn: SegmentRandomDraws, timers: &TcpTimers) -> SegmentTiming {
        let transmitted_at = match drawn.losses {
            0 => at,
            n => at + timers.nth_retransmission_time(drawn.latency, n),
        };
        SegmentTiming {
            sent_at: at,
            first_transmitted_at: at,
            transmitted_at,
            arrives_at: transmitted_at + drawn.latency,
            latency: drawn.latency,
            losses: drawn.losses as u8,
            timer_start_micros: 0,
        }
    }

    /// Returns whether a cut blocks it.
    #[inline]
    pub(crate) fn is_stuck(&self) -> bool {
        self.arrives_at == Time::NEVER
    }

    /// Returns whether no transmission gets through within `limit` of the first, under the current
    /// faults.
    #[inline]
    pub(crate) fn is_late(&self, limit: Duration) -> bool {
        self.is_stuck() || self.transmitted_at.since(self.first_transmitted_at) > limit
    }

    /// Returns whether Nagle's algorithm still holds it back at `at`.
    pub fn waits(&self, at: Time) -> bool {
        self.first_transmitted_at > self.sent_at && self.first_transmitted_at > at
    }
}

/// A message, FIN or reset in flight.
#[derive(Copy, Clone)]
#[repr(C)] // What is written first is copied straight from the sender.
pub(super) struct InFlightTcpItem<M> {
    pub content: TcpItemPayload<M>,
    /// The time of in-order delivery. [`Time::NEVER`] while a cut blocks it or an earlier item.
    pub deliver_at: Time,
    pub timing: SegmentTiming,
}

/// The items of all pipes. They share one arena because most pipes are empty most of the time.
pub(super) type PipeItems<M> = ListArena<InFlightTcpItem<M>>;

/// One direction of a connection.
pub(super) struct TcpHalfConnection {
    /// The ends of the list of items in flight, oldest first.
    pub oldest_item: ListIndex,
    newest_item: ListIndex,
    /// The stream and profile for its segments. It is set by the handshake.
    pub route: Option<CachedPathParameters>,
    /// The time of the pending arrival event, or [`Time::NEVER`].
    pub armed_at: Time,
    /// The time of the latest write.
    pub last_sent_at: Time,
    /// The time until which a new segment can speed up the retransmission of a lost one.
    recovering_until: Time,
    /// The send time of the oldest segment whose ACK a cut lost, or [`Time::NEVER`].
    pub unacknowledged_since: Time,
    /// `true` if a [`RetriesOver`](crate::NetEvent::RetriesOver) event is pending.
    pub retries_armed: bool,
    /// `true` once a FIN or reset has been sent.
    pub ended: bool,
    /// `true` while this direction of the path is cut.
    pub cut: bool,
    /// `true` while this direction of the path is clogged.
    pub clogged: bool,
}

impl Default for TcpHalfConnection {
    fn default() -> Self {
        TcpHalfConnection {
            oldest_item: ListIndex::END,
            newest_item: ListIndex::END,
            route: None,
            armed_at: Time::NEVER,
            last_sent_at: Time::ZERO,
            recovering_until: Time::ZERO,
            unacknowledged_since: Time::NEVER,
            retries_armed: false,
            ended: false,
            cut: false,
            clogged: false,
        }
    }
}

impl TcpHalfConnection {
    #[inline]
    pub(crate) fn route(&self) -> CachedPathParameters {
        self.route
            .expect("a connection has routes from its first SYN on")
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.oldest_item == ListIndex::END
    }

    /// Iterates over the items, oldest first.
    pub fn iter<'a, M>(
        &self,
        items: &'a PipeItems<M>,
    ) -> impl Iterator<Item = &'a InFlightTcpItem<M>> {
        items.iter(self.oldest_item).map(|(_, item)| item)
    }

    /// Returns the oldest item.
    #[inline]
    pub(crate) fn front<'a, M>(&self, items: &'a PipeItems<M>) -> Option<&'a InFlightTcpItem<M>> {
        items.get(self.oldest_item).map(|link| &link.value)
    }

    /// Returns the newest item.
    #[inline]
    pub(crate) fn back<'a, M>(&self, items: &'a PipeItems<M>) -> Option<&'a InFlightTcpItem<M>> {
        items.get(self.newest_item).map(|link| &link.value)
    }

    /// Drops the items after `kept`, or all of them, and returns their number.
    fn drop_after<M>(&mut self, items: &mut PipeItems<M>, kept: Option<ListIndex>) -> usize {
        let rest = kept.map_or(&mut self.oldest_item, |kept| &mut items[kept].next);
        let mut next = std::mem::replace(rest, ListIndex::END);
        self.newest_item = kept.unwrap_or(ListIndex::END);
        let mut count = 0;
        while next != ListIndex::END {
            next = items.remove(next);
            count += 1;
        }
        count
    }

    /// Drops all items and returns their number.
    pub(crate) fn drop_all<M>(&mut self, items: &mut PipeItems<M>) -> usize {
        let count = self.drop_after(items, None);
        *self = TcpHalfConnection {
            route: self.route,
            cut: self.cut,
            clogged: self.clogged,
            retries_armed: self.retries_armed,
            ..TcpHalfConnection::default()
        };
        count
    }

    /// Appends an item, which is delivered no earlier than its predecessor.
    ///
    /// Returns the time for a new arrival event if the item is the head and no event is pending by
    /// then.
    #[inline(always)]
    pub fn push<M>(
        &mut self,
        items: &mut PipeItems<M>,
        timing: SegmentTiming,
        content: impl FnOnce() -> TcpItemPayload<M>,
    ) -> Option<Time> {
        self.last_sent_at = timing.sent_at;
        if timing.losses > 0 {
            self.recovering_until = self.recovering_until.max(timing.transmitted_at);
        }

        let deliver_at = timing.arrives_at;
        let new = items.insert(ListIndex::END, || InFlightTcpItem {
            timing,
            deliver_at,
            content: content(),
        });
        let last = std::mem::replace(&mut self.newest_item, new);

        if self.is_empty() {
            self.oldest_item = new;
            if self.clogged || deliver_at >= self.armed_at {
                return None;
            }
            self.armed_at = deliver_at;
            return Some(deliver_at);
        }

        let last = &mut items[last];
        assert!(
            last.value.timing.sent_at <= timing.sent_at,
            "bytes are in order"
        );
        last.next = new;
        items[new].value.deliver_at = deliver_at.max(last.value.deliver_at);
        None
    }

    /// Removes and returns the head, which must exist.
    #[inline]
    pub fn pop<'a, M>(&mut self, items: &'a mut PipeItems<M>) -> &'a InFlightTcpItem<M> {
        let head = self.oldest_item;
        let item = &items[head].value;
        assert!(
            item.timing.sent_at <= item.deliver_at,
            "something arrives before it was sent"
        );
        self.oldest_item = items.remove(head);
        if self.is_empty() {
            self.newest_item = ListIndex::END;
        }
        // The slot is free, and the borrow keeps a send from reusing it while it is read.
        &items[head].value
    }

    /// Returns the delivery time of the head, or [`Time::NEVER`] if the pipe is empty or clogged.
    #[inline]
    pub fn due<M>(&self, items: &PipeItems<M>) -> Time {
        match self.front(items) {
            Some(first) if !self.clogged => first.deliver_at,
            Some(_) | None => Time::NEVER,
        }
    }

    /// If exactly one message is due `now`, as scheduled, returns the delivery time of its
    /// successor.
    #[inline]
    pub(crate) fn due_after_single<M>(&self, items: &PipeItems<M>, now: Time) -> Option<Time> {
        let head = items.get(self.oldest_item)?;
        let is_due = self.armed_at == now && head.value.deliver_at == now && !self.clogged;
        let next_at = items
            .get(head.next)
            .map_or(Time::NEVER, |next| next.value.deliver_at);
        (is_due && matches!(head.value.content, TcpItemPayload::Message(_)) && next_at > now)
            .then_some(next_at)
    }

    /// Returns whether a lost segment may still await its retransmission at `at`.
    #[inline]
    pub(crate) fn is_recovering(&self, at: Time) -> bool {
        at < self.recovering_until
    }

    /// Transmits the segments that Nagle's algorithm holds back at the earlier time `at`. A segment
    /// that a busy process writes after `at` leaves when it is written. Returns whether there were
    /// any.
    #[cold]
    pub(super) fn release<M>(&mut self, items: &mut PipeItems<M>, at: Time) -> bool {
        let Some((first, _)) = items
            .iter(self.oldest_item)
            .find(|(_, item)| item.timing.waits(at))
        else {
            return false;
        };
        items.for_each(first, |InFlightTcpItem { timing, .. }| {
            let begins = at.max(timing.sent_at);
            let earlier = timing.first_transmitted_at.since(begins);
            timing.first_transmitted_at = begins;
            for time in [&mut timing.transmitted_at, &mut timing.arrives_at] {
                if *time != Time::NEVER {
                    *time = Time(time.0 - earlier.0);
                }
            }
        });
        self.recompute_delivery(items);
        true
    }

    /// Recomputes delivery times, each no earlier than the one before.
    fn recompute_delivery<M>(&mut self, items: &mut PipeItems<M>) {
        let mut earliest = Time::ZERO;
        items.for_each(self.oldest_item, |item| {
            earliest = earliest.max(item.timing.arrives_at);
            item.deliver_at = earliest;
        });
    }

    /// Cuts this direction at `now`: later transmissions never arrive. With `all`, neither do those
    /// in flight.
    pub(crate) fn block<M>(&mut self, items: &mut PipeItems<M>, now: Time, all: bool) {
        items.for_each(self.oldest_item, |item| {
            if all || item.timing.transmitted_at > now {
                item.timing.arrives_at = Time::NEVER;
            }
        });
        self.recompute_delivery(items);
    }

    /// Ends a cut at `now`. The oldest blocked segment leaves with its next retransmission, and
    /// those behind it follow at once.
    pub(crate) fn unblock<M>(&mut self, items: &mut PipeItems<M>, now: Time, timers: &TcpTimers) {
        let mut resumed_at = None;
        items.for_each(self.oldest_item, |item| {
            let timing = &mut item.timing;
            if !timing.is_stuck() {
                return;
            }
            if timing.transmitted_at < now {
                let elapsed = now.since(timing.first_transmitted_at);
                timing.transmitted_at = resumed_at.unwrap_or_else(|| {
                    timing.first_transmitted_at
                        + timers.retransmission_after(timing.latency, elapsed)
                });
            }
            timing.arrives_at = timing.transmitted_at + timing.latency;
            resumed_at = resumed_at.or(Some(timing.transmitted_at));
        });
        self.recompute_delivery(items);
    }

    /// Drops the items that still await a transmission or retransmission at `at`, and returns their
    /// number.
    pub(crate) fn lose_unsent<M>(&mut self, items: &mut PipeItems<M>, at: Time) -> usize {
        self.drop_from(items, |item| {
            item.timing.is_stuck() || item.timing.transmitted_at > at
        })
    }

    /// Drops the messages that are written after `at`, and returns their number. A pipe that has
    /// been reset is left alone.
    pub(crate) fn cancel_writes_after<M>(&mut self, items: &mut PipeItems<M>, at: Time) -> usize {
        if self.ended {
            return 0;
        }
        self.drop_from(items, |item| item.timing.sent_at > at)
    }

    /// Drops the first item for which `is_lost` is `true` and all later ones. Returns their number.
    fn drop_from<M>(
        &mut self,
        items: &mut PipeItems<M>,
        is_lost: impl Fn(&InFlightTcpItem<M>) -> bool,
    ) -> usize {
        let before = items
            .iter(self.oldest_item)
            .take_while(|(_, item)| !is_lost(item));
        let kept = before.last().map(|(id, _)| id);
        let count = self.drop_after(items, kept);
        if count > 0 {
            self.ended = false;
            self.last_sent_at = self.back(items).map_or(Time::ZERO, |i| i.timing.sent_at);
        }
        count
    }

    /// Returns the send time of the oldest segment that is undelivered or whose ACK was lost, or
    /// [`Time::NEVER`].
    pub(crate) fn oldest_unacknowledged<M>(&self, items: &PipeItems<M>) -> Time {
        let first = self.front(items).map(|item| item.timing.sent_at);
        self.unacknowledged_since.min(first.unwrap_or(Time::NEVER))
    }

    /// Returns whether some segment will not be acknowledged within `limit`, under the current
    /// faults.
    pub(crate) fn may_time_out<M>(&self, items: &PipeItems<M>, limit: Duration) -> bool {
        let late = |item: &InFlightTcpItem<M>| item.timing.is_late(limit);
        self.unacknowledged_since != Time::NEVER || self.iter(items).any(late)
    }
}

/// The state of one end of a connection.
#[derive(Copy, Clone, Default)]
pub(super) struct TcpEndpointState {
    /// The process's cookie for the connection.
    pub cookie: u32,
    /// The process has closed it, or has learned that it is closed.
    pub is_closed: bool,
    /// The kernel has no state for it, and answers with a reset.
    pub forgotten: bool,
    /// Retransmissions ran out, and the process does not know yet.
    pub timed_out: bool,
}

impl TcpEndpointState {
    /// Returns whether nothing more can be delivered to this end.
    pub(crate) fn is_gone(&self) -> bool {
        self.is_closed || (self.forgotten && !self.timed_out)
    }
}

/// The keepalive state of one end.
#[derive(Copy, Clone)]
pub(super) struct KeepaliveTimer {
    pub options: Option<TcpKeepalive>,
    /// The probes sent since `heard_at`.
    pub unanswered_probes: u8,
    /// The start of the idle time. It is brought up to date only at a cut and when the timer fires.
    pub heard_at: Time,
    /// The time of the pending event, or [`Time::NEVER`].
    pub fires_at: Time,
}

impl KeepaliveTimer {
    pub(crate) const OFF: KeepaliveTimer = KeepaliveTimer {
        options: None,
        unanswered_probes: 0,
        heard_at: Time::ZERO,
        fires_at: Time::NEVER,
    };
}

/// The limits of one end, with the time of its next check for unacknowledged data.
#[derive(Copy, Clone)]
pub(super) struct TimeLimitedEnd {
    pub limits: TcpTimeLimits,
    pub check_at: Time,
}

/// The phase of a connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum TcpState {
    /// This slot is free.
    Free,
    /// The SYN has not reached the acceptor.
    Connecting,
    /// A reset is on its way in answer to the SYN.
    Refusing,
    /// The SYN-ACK is on its way: the acceptor has the connection, the initiator not yet.
    Accepted,
    /// Both ends have the connection.
    Established,
}

/// The event for which a handshake waits.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum HandshakeWait {
    /// The arrival of the SYN or of its answer.
    Arrival,
    /// The end of a cut, and the next SYN.
    Cut,
    /// The end of a clog.
    Clog,
    /// Nothing, because every SYN is lost or the handshake is complete.
    Nothing,
}

/// The timing of a TCP handshake.
#[derive(Copy, Clone)]
pub(super) struct TcpHandshakeTiming {
    /// The time of the first SYN.
    pub opened_at: Time,
    /// The transmission of the SYN that gets through.
    pub transmitted_at: Time,
    /// The arrival of that SYN.
    pub arrives_at: Time,
    /// The one-way delays of the SYN and of its answer.
    pub latencies: [Duration; 2],
    pub wait: HandshakeWait,
    /// `true` if a [`SynGivenUp`](crate::NetEvent::SynGivenUp) event is pending.
    pub armed: bool,
    /// `true` if the SYN is refused even if the host listens.
    pub(super) is_refused: bool,
}

/// A slot of the connection table. The fields that every message needs come first.
#[repr(C, align(64))]
pub(super) struct Connection {
    /// The number of earlier connections in this slot.
    pub generation: u32,
    pub phase: TcpState,
    /// The index of its path.
    pub path: u32,
    /// Indexed by side.
    pub hosts: [HostId; 2],
    /// Indexed by side.
    pub ends: [TcpEndpointState; 2],
    /// Indexed by direction.
    pub pipes: [TcpHalfConnection; 2],
    /// `Some` if an end has not set `TCP_NODELAY`.
    pub nagle: Option<NagleState>,
    pub handshake: TcpHandshakeTiming,
    /// Indexed by side.
    pub keepalive: [KeepaliveTimer; 2],
    /// The next older connection of the path.
    pub previous: u32,
    /// The next newer connection of the path.
    pub next_on_path: u32,
}

impl Default for Connection {
    fn default() -> Self {
        Connection {
            generation: 0,
            phase: TcpState::Free,
            path: NONE,
            previous: NONE,
            next_on_path: NONE,
            hosts: [HostId(NONE); 2],
            ends: [TcpEndpointState::default(); 2],
            pipes: [TcpHalfConnection::default(), TcpHalfConnection::default()],
            handshake: TcpHandshakeTiming {
                opened_at: Time::ZERO,
                transmitted_at: Time::ZERO,
                arrives_at: Time::ZERO,
                latencies: [Duration::ZERO; 2],
                wait: HandshakeWait::Nothing,
                armed: false,
                is_refused: false,
            },
            nagle: None,
            keepalive: [KeepaliveTimer::OFF; 2],
        }
    }
}
