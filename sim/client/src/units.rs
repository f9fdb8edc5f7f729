//! The units in which logical commands are sent: a single command, a pipeline, or a transaction.

use std::ops::Range;

use super::derived::Derived;
use super::note::CommandOutcome;
use super::pool::{Class, Conn};
use super::tournament::Tournament;
use rebound_engine::{Time, prefetch};
use rebound_server::valkey::{Addr, Redirect};

/// What a unit does when its sleep is over.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Next {
    /// Follows a redirect to this address.
    Follow(Addr),
    /// Is sent again after an error.
    Retry,
    /// Tries to connect again.
    Dial,
    /// Sends again what was on a lost connection.
    Resend,
}

/// Where a unit stands.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Progress {
    Free,
    /// Between two others, within one input.
    Idle,
    /// Waits for a connection.
    Queued,
    /// Waits for replies.
    Sent,
    Sleeping(Next),
    /// Waits for the client as a whole. Only [`Units::park`] makes it so.
    Parked(Awaited),
}

/// What a client does once for all units that wait for it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Awaited {
    /// It moves to a redirect's target.
    Move,
    /// It finds a primary.
    Primary,
    /// It learns who serves which slot.
    Map,
}

/// Logical commands that are sent together.
#[derive(Clone, Debug, Hash)]
pub(super) struct Unit {
    pub state: Progress,
    /// Flights, by index; those before `first` have ended.
    pub members: Vec<u32>,
    pub first: usize,
    pub class: Class,
    pub transaction: bool,
    /// Each member is dealt with as its reply comes.
    pub each: bool,
    /// Was issued as part of a pipeline.
    pub piped: bool,
    pub addr: Addr,
    pub slot: u32,
    pub received: u32,
    pub expected: u32,
    /// The redirect that a transaction met first.
    pub inner_redirect: Option<Redirect>,
    /// Cluster: its address is where a redirect pointed, not where the client's map does.
    pub redirected: bool,
    /// Cluster: `ASKING` goes before it.
    pub asking: bool,
    /// Only [`Units::set_deadline`] may make it earlier.
    pub deadline: Time,
    pub issued_at: Time,
    pub redirects: u32,
    /// Redirects that it has ignored since it followed one.
    pub ignored: u32,
    pub dial_failures: u32,
    pub resends: u32,
    pub error_retries: u32,
    pub application_retries: u32,
    /// Why it searches; how it ends if nobody is found.
    pub cause: CommandOutcome,
    /// Once it is sent: the units in progress that were sent on its connection before and after it.
    neighbours: Derived<[Option<u16>; 2]>,
}

impl Unit {
    /// Nothing has become of it yet.
    #[inline]
    fn begin(&mut self, class: Class, addr: Addr, now: Time) {
        self.members.clear();
        self.first = 0;
        self.class = class;
        self.transaction = false;
        self.each = true;
        self.piped = false;
        self.addr = addr;
        self.received = 0;
        self.expected = 0;
        self.redirected = false;
        self.asking = false;
        self.deadline = Time::NEVER;
        self.issued_at = now;
        self.redirects = 0;
        self.ignored = 0;
        self.dial_failures = 0;
        self.resends = 0;
        self.error_retries = 0;
        self.application_retries = 0;
    }

    /// What it was is forgotten.
    pub(super) fn vacate(&mut self) {
        self.begin(Class::Shared, Addr(0), Time::ZERO);
        self.slot = 0;
        self.inner_redirect = None;
        self.cause = CommandOutcome::Disconnected;
    }
}

/// Units by index.
#[derive(Clone, Debug, Hash)]
pub(super) struct Units {
    pub table: Vec<Unit>,
    free: Vec<u16>,
    /// No unit's deadline is earlier.
    pub earliest: Time,
    deadlines: Derived<Tournament>,
    /// Those that wait for the client as a whole have the key zero.
    parked: Derived<Tournament>,
}

impl Default for Units {
    fn default() -> Self {
        Units {
            table: Vec::with_capacity(1),
            free: Vec::with_capacity(8),
            earliest: Time::NEVER,
            deadlines: Derived::default(),
            parked: Derived::default(),
        }
    }
}

impl Units {
    pub(super) fn clear(&mut self) {
        self.free.clear();
        self.earliest = Time::NEVER;
        self.deadlines.0.clear();
        self.parked.0.clear();
        for (index, unit) in self.table.iter_mut().enumerate().rev() {
            unit.state = Progress::Free;
            unit.deadline = Time::NEVER;
            unit.members.clear();
            self.free.push(index as u16);
        }
    }

    /// Which free one is taken next depends on nothing that has happened.
    pub(super) fn sort_free(&mut self) {
        self.free.sort_unstable_by(|one, other| other.cmp(one));
    }

    #[inline]
    pub(super) fn at(&mut self, unit: u16) -> &mut Unit {
        &mut self.table[usize::from(unit)]
    }

    #[inline(always)]
    pub(super) fn prefetch(&self) {
        prefetch::first(&self.table, 1);
        self.deadlines.0.prefetch();
    }

    pub(super) fn take(&mut self, class: Class, addr: Addr, now: Time) -> u16 {
        let index = self.free.pop().unwrap_or_else(|| {
            self.table.push(Unit {
                state: Progress::Free,
                members: Vec::new(),
                first: 0,
                class,
                transaction: false,
                each: true,
                piped: false,
                addr,
                slot: 0,
                received: 0,
                expected: 0,
                inner_redirect: None,
                redirected: false,
                asking: false,
                deadline: Time::NEVER,
                issued_at: now,
                redirects: 0,
                ignored: 0,
                dial_failures: 0,
                resends: 0,
                error_retries: 0,
                application_retries: 0,
                cause: CommandOutcome::Disconnected,
                neighbours: Derived::default(),
            });
            self.table.len() as u16 - 1
        });
        let unit = self.at(index);
        unit.begin(class, addr, now);
        unit.state = Progress::Idle;
        index
    }

    pub(super) fn release(&mut self, unit: u16) {
        let work = self.at(unit);
        work.state = Progress::Free;
        work.deadline = Time::NEVER;
        self.free.push(unit);
    }

    pub(super) fn set_deadline(&mut self, unit: u16, at: Time) {
        self.at(unit).deadline = at;
        self.earliest = self.earliest.min(at);
        self.deadlines.0.lower(usize::from(unit), at.0);
    }

    /// All that there are now, for [`next_due`](Self::next_due) and [`unpark`](Self::unpark) to go
    /// through in order.
    pub(super) fn all(&self) -> Range<usize> {
        0..self.table.len()
    }

    /// The next unit of those `left` whose deadline has come. It has none afterwards.
    pub(super) fn next_due(&mut self, left: &mut Range<usize>, now: Time) -> Option<u16> {
        loop {
            let index = advance(left, &self.deadlines.0, now.0)?;
            if self.table[index].deadline <= now {
                self.table[index].deadline = Time::NEVER;
                return Some(index as u16);
            }
        }
    }

    /// Forgets the deadlines before the earliest one that still holds.
    pub(super) fn update_earliest(&mut self) {
        let first = self.deadlines.0.winner(|unit| self.table[unit].deadline.0);
        self.earliest = first.map_or(Time::NEVER, |unit| self.table[unit].deadline);
    }

    /// Lets a unit wait for the client as a whole.
    pub(super) fn park(&mut self, unit: u16, until: Awaited) {
        self.at(unit).state = Progress::Parked(until);
        self.parked.0.lower(usize::from(unit), 0);
    }

    /// The next unit of those `left` that has waited for this. It is idle afterwards.
    pub(super) fn unpark(&mut self, left: &mut Range<usize>, come: Awaited) -> Option<u16> {
        loop {
            let index = advance(left, &self.parked.0, 0)?;
            if self.table[index].state == Progress::Parked(come) {
                self.table[index].state = Progress::Idle;
                self.parked.0.raise(index, Tournament::OUT);
                return Some(index as u16);
            }
        }
    }

    /// A unit is in progress on a connection from now on.
    #[inline]
    pub(super) fn load(&mut self, unit: u16, conn: &mut Conn) {
        conn.load += 1;
        let before = conn.latest.0.replace(unit);
        self.at(unit).neighbours.0 = [before, None];
        if let Some(before) = before {
            self.at(before).neighbours.0[1] = Some(unit);
        }
    }

    /// It is not any more.
    #[inline]
    pub(super) fn unload(&mut self, unit: u16, conn: &mut Conn) {
        conn.load -= 1;
        let [before, after] = self.at(unit).neighbours.0;
        if let Some(before) = before {
            self.at(before).neighbours.0[1] = after;
        }
        match after {
            Some(after) => self.at(after).neighbours.0[0] = before,
            None => conn.latest.0 = before,
        }
    }

    /// The units in progress on a connection, the latest first.
    pub(super) fn on(&self, conn: &Conn) -> impl Iterator<Item = u16> {
        let before = |unit: &u16| self.table[usize::from(*unit)].neighbours.0[0];
        std::iter::successors(conn.latest.0, before)
    }
}

/// Takes from `left` all up to the first whose key may be `most` or less, and returns that one.
fn advance(left: &mut Range<usize>, keys: &Tournament, most: u64) -> Option<usize> {
    left.nth(keys.first(left.start, most)? - left.start)
}
