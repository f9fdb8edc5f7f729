//! One connection: two ordered pipes, and the state of each end's kernel.
//!
//! A loss never removes anything from a pipe: it delays it, and with it everything behind it
//! (head-of-line blocking). Each pipe has at most one event pending, for its head.

use super::nagle::Nagle;
use super::path::{Fate, NONE, Route};
use super::types::{HostId, TcpTimers};
use rebound_engine::{Duration, LinkId, Pool, Time};

/// Later segments that must get through before a lost one is sent again early: RACK and the
/// classic three duplicate acknowledgements agree there (RFC 8985, RFC 5681).
const FAST_AFTER: u8 = 3;

/// What travels in a pipe.
#[derive(Copy, Clone)]
pub(super) enum Content<M> {
    /// A message.
    Message(M),
    /// The orderly end.
    Fin,
    /// The abrupt end.
    Rst,
}

/// When a segment travels. All that was written at the same instant is one segment.
#[derive(Copy, Clone)]
pub(super) struct Timing {
    /// When it was written.
    pub sent_at: Time,
    /// When it was first transmitted: at once, unless it had to wait for an acknowledgement.
    pub first_at: Time,
    /// When the transmission that gets through is sent.
    pub transmitted_at: Time,
    /// When that arrives, whatever is before it; [`Time::NEVER`] while a cut keeps it.
    pub arrives_at: Time,
    /// One-way delay.
    pub latency: Duration,
    /// Times it was lost.
    losses: u8,
    /// Later segments that got through within one round trip, counted if it was lost once.
    later: u8,
}

impl Timing {
    /// The times of a segment that is first sent at `at`.
    #[inline]
    pub fn new(at: Time, fate: Fate, timers: &TcpTimers) -> Timing {
        let transmitted_at = match fate.losses {
            0 => at,
            n => at + timers.retransmission(fate.latency, n),
        };
        Timing {
            sent_at: at,
            first_at: at,
            transmitted_at,
            arrives_at: transmitted_at + fate.latency,
            latency: fate.latency,
            losses: fate.losses as u8,
            later: 0,
        }
    }

    /// Whether its first transmission gets through.
    #[inline]
    pub fn at_once(&self) -> bool {
        self.losses == 0
    }

    /// Whether a cut keeps it.
    #[inline]
    pub(crate) fn is_stuck(&self) -> bool {
        self.arrives_at == Time::NEVER
    }

    /// Whether no transmission within `limit` of the first gets through, as things are.
    #[inline]
    pub fn is_late(&self, limit: Duration) -> bool {
        self.is_stuck() || self.transmitted_at.since(self.first_at) > limit
    }

    /// Whether it still waits for an acknowledgement at `at` before it is transmitted.
    pub fn waits(&self, at: Time) -> bool {
        self.first_at > self.sent_at && self.first_at > at
    }

    /// The last instant at which later segments can hasten it.
    fn hastened_until(&self) -> Time {
        self.first_at + self.latency.times(2)
    }
}

/// Something in a pipe.
#[derive(Copy, Clone)]
#[repr(C)] // What is written first is copied straight from the sender.
pub(super) struct Item<M> {
    /// What it is.
    pub content: Content<M>,
    /// When it reaches the receiver in its turn; [`Time::NEVER`] while a cut keeps it or what
    /// is before it.
    pub deliver_at: Time,
    /// When it travels.
    pub timing: Timing,
}

/// What is in all pipes of a network. Most pipes are empty most of the time.
pub(super) type Items<M> = Pool<Item<M>>;

/// One direction of a connection.
pub(super) struct Pipe {
    /// What has been sent and not been taken, oldest first: a list among the [`Items`].
    first: LinkId,
    last: LinkId,
    /// What decides its segments' fates, from the handshake on.
    pub route: Option<Route>,
    /// When the pending event for the head is due; [`Time::NEVER`] if there is none.
    pub armed_at: Time,
    /// When something was last sent.
    pub last_sent_at: Time,
    /// Until when a lost segment can be hastened by a later one.
    hasten_until: Time,
    /// When the oldest segment was sent whose acknowledgement a cut swallowed;
    /// [`Time::NEVER`] if none was.
    pub unacknowledged_since: Time,
    /// Whether an event for the end of the sender's retries is pending.
    pub retries_armed: bool,
    /// Whether its end has been sent: nothing follows.
    pub ended: bool,
    /// Whether its direction of the path is cut.
    pub cut: bool,
    /// Whether its direction of the path is clogged.
    pub clogged: bool,
}

impl Default for Pipe {
    fn default() -> Self {
        Pipe {
            first: LinkId::END,
            last: LinkId::END,
            route: None,
            armed_at: Time::NEVER,
            last_sent_at: Time::ZERO,
            hasten_until: Time::ZERO,
            unacknowledged_since: Time::NEVER,
            retries_armed: false,
            ended: false,
            cut: false,
            clogged: false,
        }
    }
}

impl Pipe {
    /// The route of a pipe that is in use.
    #[inline]
    pub fn route(&self) -> Route {
        self.route
            .expect("a connection has routes from its first SYN on")
    }

    /// Whether nothing is in it.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.first == LinkId::END
    }

    /// What is in it, oldest first.
    pub fn iter<'a, M>(&self, items: &'a Items<M>) -> impl Iterator<Item = &'a Item<M>> {
        items.iter(self.first).map(|(_, item)| item)
    }

    /// The oldest of what is in it.
    #[inline]
    pub fn front<'a, M>(&self, items: &'a Items<M>) -> Option<&'a Item<M>> {
        items.get(self.first).map(|link| &link.value)
    }

    /// The newest of what is in it.
    #[inline]
    pub fn back<'a, M>(&self, items: &'a Items<M>) -> Option<&'a Item<M>> {
        items.get(self.last).map(|link| &link.value)
    }

    /// Drops what follows `kept`, or all. Gives the number of items.
    fn drop_after<M>(&mut self, items: &mut Items<M>, kept: Option<LinkId>) -> usize {
        let rest = kept.map_or(&mut self.first, |kept| &mut items[kept].next);
        let mut next = std::mem::replace(rest, LinkId::END);
        self.last = kept.unwrap_or(LinkId::END);
        let mut count = 0;
        while next != LinkId::END {
            next = items.remove(next);
            count += 1;
        }
        count
    }

    /// Drops everything in it. Gives the number of items.
    pub fn empty<M>(&mut self, items: &mut Items<M>) -> usize {
        let count = self.drop_after(items, None);
        *self = Pipe {
            route: self.route,
            cut: self.cut,
            clogged: self.clogged,
            retries_armed: self.retries_armed,
            ..Pipe::default()
        };
        count
    }

    /// Appends something; it is delivered no earlier than what precedes it. Returns when its
    /// arrival is to be announced, if it is the head and no event is pending by then.
    #[inline(always)]
    pub fn push<M>(
        &mut self,
        items: &mut Items<M>,
        timing: Timing,
        content: impl FnOnce() -> Content<M>,
    ) -> Option<Time> {
        self.last_sent_at = timing.sent_at;
        if timing.losses == 1 {
            self.hasten_until = self.hasten_until.max(timing.hastened_until());
        }
        let deliver_at = timing.arrives_at;
        let new = items.insert(LinkId::END, || Item {
            timing,
            deliver_at,
            content: content(),
        });
        let last = std::mem::replace(&mut self.last, new);
        if self.is_empty() {
            self.first = new;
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

    /// Takes out the head, which must be there. It can be read until something is sent.
    #[inline(always)]
    pub fn pop<M>(&mut self, items: &mut Items<M>) -> LinkId {
        let head = self.first;
        let item = &items[head].value;
        assert!(
            item.timing.sent_at <= item.deliver_at,
            "something arrives before it was sent"
        );
        self.first = items.remove(head);
        if self.is_empty() {
            self.last = LinkId::END;
        }
        head
    }

    /// When the head is to be delivered; [`Time::NEVER`] if nothing is, or a clog holds it.
    #[inline]
    pub fn due<M>(&self, items: &Items<M>) -> Time {
        match self.front(items) {
            Some(first) if !self.clogged => first.deliver_at,
            Some(_) | None => Time::NEVER,
        }
    }

    /// If one message is due `now` as was announced, and nothing else: when what follows it is.
    #[inline(always)]
    pub(crate) fn after_single<M>(&self, items: &Items<M>, now: Time) -> Option<Time> {
        let head = items.get(self.first)?;
        let is_due = self.armed_at == now && head.value.deliver_at == now && !self.clogged;
        let next_at = items
            .get(head.next)
            .map_or(Time::NEVER, |next| next.value.deliver_at);
        (is_due && matches!(head.value.content, Content::Message(_)) && next_at > now)
            .then_some(next_at)
    }

    /// Whether a segment sent at `at` may hasten an earlier one.
    #[inline]
    pub(crate) fn may_hasten(&self, at: Time) -> bool {
        at <= self.hasten_until
    }

    /// A segment sent at `at` gets through: what was lost once in the round trip before may be
    /// sent again early, one round trip after it was lost. Whether delivery times changed.
    #[cold]
    pub(crate) fn hasten<M>(&mut self, items: &mut Items<M>, at: Time) -> bool {
        let mut hastened = false;
        items.for_each(self.first, |item| {
            let timing = &mut item.timing;
            let until = timing.hastened_until();
            if timing.losses == 1
                && !timing.is_stuck()
                && timing.later < FAST_AFTER
                && timing.first_at < at
                && at <= until
            {
                timing.later += 1;
                if timing.later == FAST_AFTER && until < timing.transmitted_at {
                    timing.transmitted_at = until;
                    timing.arrives_at = until + timing.latency;
                    hastened = true;
                }
            }
        });
        if hastened {
            self.settle(items);
        }
        hastened
    }

    /// What waits for an acknowledgement is transmitted at `at`, which is earlier, or as soon as it is
    /// written: a process may yet be busy until then. Whether anything does.
    #[cold]
    pub(super) fn release<M>(&mut self, items: &mut Items<M>, at: Time) -> bool {
        let Some((first, _)) = items
            .iter(self.first)
            .find(|(_, item)| item.timing.waits(at))
        else {
            return false;
        };
        items.for_each(first, |Item { timing, .. }| {
            let begins = at.max(timing.sent_at);
            let earlier = timing.first_at.since(begins);
            timing.first_at = begins;
            for time in [&mut timing.transmitted_at, &mut timing.arrives_at] {
                if *time != Time::NEVER {
                    *time = Time(time.0 - earlier.0);
                }
            }
        });
        self.settle(items);
        true
    }

    /// Recomputes delivery times, each no earlier than the one before.
    fn settle<M>(&mut self, items: &mut Items<M>) {
        let mut earliest = Time::ZERO;
        items.for_each(self.first, |item| {
            earliest = earliest.max(item.timing.arrives_at);
            item.deliver_at = earliest;
        });
    }

    /// The direction is cut at `now`: segments transmitted later do not arrive. With `all`, neither
    /// do those in flight.
    pub(crate) fn stick<M>(&mut self, items: &mut Items<M>, now: Time, all: bool) {
        items.for_each(self.first, |item| {
            if all || item.timing.transmitted_at > now {
                item.timing.arrives_at = Time::NEVER;
            }
        });
        self.settle(items);
    }

    /// The cut is over at `now`: the oldest segment that was kept is sent again at its next
    /// retransmission, and what was lost behind it comes with it.
    pub(crate) fn unstick<M>(&mut self, items: &mut Items<M>, now: Time, timers: &TcpTimers) {
        let mut resumed_at = None;
        items.for_each(self.first, |item| {
            let timing = &mut item.timing;
            if !timing.is_stuck() {
                return;
            }
            if timing.transmitted_at < now {
                let elapsed = now.since(timing.first_at);
                timing.transmitted_at = resumed_at.unwrap_or_else(|| {
                    timing.first_at + timers.retransmission_after(timing.latency, elapsed)
                });
            }
            timing.arrives_at = timing.transmitted_at + timing.latency;
            resumed_at = resumed_at.or(Some(timing.transmitted_at));
        });
        self.settle(items);
    }

    /// Drops what is not in flight at `at`: what has yet to be transmitted (again). Gives the
    /// number of items.
    pub(crate) fn lose_unsent<M>(&mut self, items: &mut Items<M>, at: Time) -> usize {
        let unsent = |item: &Item<M>| item.timing.is_stuck() || item.timing.transmitted_at > at;
        let sent = items.iter(self.first).take_while(|(_, item)| !unsent(item));
        let kept = sent.last().map(|(id, _)| id);
        let count = self.drop_after(items, kept);
        if count > 0 {
            self.ended = false;
            self.last_sent_at = self.back(items).map_or(Time::ZERO, |i| i.timing.sent_at);
        }
        count
    }

    /// When the oldest segment was sent that the sender knows no acknowledgement of (except those
    /// still in flight); [`Time::NEVER`] if there is none.
    pub(crate) fn oldest_unacknowledged<M>(&self, items: &Items<M>) -> Time {
        let first = self.front(items).map(|item| item.timing.sent_at);
        self.unacknowledged_since.min(first.unwrap_or(Time::NEVER))
    }

    /// Whether something that was sent will not be acknowledged within `limit` as things are.
    pub(crate) fn is_in_trouble<M>(&self, items: &Items<M>, limit: Duration) -> bool {
        let late = |item: &Item<M>| item.timing.is_late(limit);
        self.unacknowledged_since != Time::NEVER || self.iter(items).any(late)
    }
}

/// The state of one end of a connection.
#[derive(Copy, Clone, Default)]
pub(super) struct End {
    /// The process's cookie for the connection.
    pub cookie: u32,
    /// The process is finished with it: it has closed it, or learned that it is closed.
    pub done: bool,
    /// The kernel has forgotten it: it answers with a reset.
    pub forgotten: bool,
    /// Retransmissions ran out, and the process does not know yet.
    pub timed_out: bool,
}

impl End {
    /// Whether nothing more can be delivered to it.
    pub(crate) fn is_gone(&self) -> bool {
        self.done || (self.forgotten && !self.timed_out)
    }
}

/// The phase of a connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// This slot is free.
    Free,
    /// The SYN has not reached the acceptor.
    Connecting,
    /// A reset is on its way in answer to the SYN.
    Refusing,
    /// The SYN-ACK is on its way: the acceptor has the connection, the initiator not yet.
    Accepted,
    /// Both have it.
    Established,
}

/// What the handshake waits for.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// For the SYN or its answer, in flight.
    Arrival,
    /// For the end of a cut and the next SYN.
    Cut,
    /// For the end of a clog.
    Clog,
    /// For nothing: every SYN is lost.
    Nothing,
}

/// A handshake.
#[derive(Copy, Clone)]
pub(super) struct Handshake {
    /// When the first SYN was sent.
    pub opened_at: Time,
    /// When the SYN that gets through is sent.
    pub transmitted_at: Time,
    /// When it arrives.
    pub arrives_at: Time,
    /// One-way delays of SYN and answer.
    pub latencies: [Duration; 2],
    /// What it waits for.
    pub wait: Wait,
    /// Whether an event for its failure is pending.
    pub armed: bool,
}

/// A place for connections. What each message needs comes first.
#[repr(C, align(64))]
pub(super) struct Connection {
    /// How many it has had before.
    pub generation: u32,
    /// How far the present one is.
    pub phase: Phase,
    /// Its path.
    pub path: u32,
    /// The hosts of its two ends.
    pub hosts: [HostId; 2],
    /// Its two ends.
    pub ends: [End; 2],
    /// What each end sends.
    pub pipes: [Pipe; 2],
    /// What is acknowledged, if its initiator waits for that.
    pub nagle: Option<Nagle>,
    /// Its beginning.
    pub handshake: Handshake,
    /// The next older connection of the path.
    pub previous: u32,
    /// The next younger connection of the path.
    pub next: u32,
}

impl Default for Connection {
    fn default() -> Self {
        Connection {
            generation: 0,
            phase: Phase::Free,
            path: NONE,
            previous: NONE,
            next: NONE,
            hosts: [HostId(NONE); 2],
            ends: [End::default(); 2],
            pipes: [Pipe::default(), Pipe::default()],
            handshake: Handshake {
                opened_at: Time::ZERO,
                transmitted_at: Time::ZERO,
                arrives_at: Time::ZERO,
                latencies: [Duration::ZERO; 2],
                wait: Wait::Nothing,
                armed: false,
            },
            nagle: None,
        }
    }
}
