//! A table of the command batches that a client sends: single commands, pipelines and transactions.

use std::ops::Range;

use super::pool::{ConnectionPurpose, PooledConn};
use super::tournament::TournamentTree;
use super::unhashed::ExcludedFromHash;
use crate::event::CommandOutcome;
use rebound_engine::{Time, prefetch};
use rebound_server::valkey::{Addr, Redirect};

/// The action that a batch takes after its backoff.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum AfterBackoffAction {
    /// Follows a redirect to this address.
    Follow(Addr),
    /// Resends after an error.
    Retry,
    /// Tries to connect again.
    Dial,
    /// Resends after a lost connection.
    Resend,
    /// Fails the batch, whose `unsent_timeout` has cut the backoff short.
    TimeOut,
    /// Counts a round of dials as failed, because the breaker is open.
    Reject,
}

/// The state of a batch.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum BatchState {
    Free,
    /// A transient state between two others, within one input.
    Idle,
    /// Waits for a connection.
    Queued,
    /// Waits for replies.
    Sent,
    Sleeping(AfterBackoffAction),
    /// Waits for a client-wide operation. Only [`BatchTable::park`] may set this state.
    Parked(BatchWaitReason),
}

/// A client-wide operation that batches wait for.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum BatchWaitReason {
    /// A move to a redirect's target.
    Move,
    /// A search for the primary.
    Primary,
    /// A slot map refresh.
    SlotMap,
}

/// Commands that are sent together.
#[derive(Clone, Debug, Hash)]
pub(crate) struct CommandBatch {
    pub state: BatchState,
    /// Indexes into the command table. The members before `first` have completed.
    pub members: Vec<u32>,
    pub first: usize,
    pub class: ConnectionPurpose,
    pub transaction: bool,
    /// If true, each member is handled as its reply arrives; otherwise after the last reply.
    pub each: bool,
    /// True if the commands were issued as part of a pipeline.
    pub pipelined: bool,
    pub addr: Addr,
    pub slot: u32,
    pub received: u32,
    pub expected: u32,
    /// The first redirect of a command queued in the transaction.
    pub inner_redirect: Option<Redirect>,
    /// In a cluster, true if `addr` comes from a redirect rather than the slot map.
    pub redirected: bool,
    /// In a cluster, true if `ASKING` must precede the batch.
    pub asking: bool,
    /// Only [`BatchTable::set_deadline`] may make this earlier.
    pub deadline: Time,
    pub issued_at: Time,
    pub redirects: u32,
    /// The number of redirects ignored since the last one that was followed.
    pub ignored_redirects: u32,
    pub dial_failures: u32,
    pub resends: u32,
    pub error_retries: u32,
    pub application_retries: u32,
    /// The failure that caused a search, which becomes the outcome if no primary is found.
    pub cause: CommandOutcome,
    /// The previous and next batch in the list of those that await replies on the connection.
    neighbours: ExcludedFromHash<[Option<u16>; 2]>,
}

impl CommandBatch {
    /// Resets the entry for new commands.
    #[inline]
    fn begin(&mut self, class: ConnectionPurpose, addr: Addr, now: Time) {
        self.members.clear();
        self.first = 0;
        self.class = class;
        self.transaction = false;
        self.each = true;
        self.pipelined = false;
        self.addr = addr;
        self.received = 0;
        self.expected = 0;
        self.redirected = false;
        self.asking = false;
        self.deadline = Time::NEVER;
        self.issued_at = now;
        self.redirects = 0;
        self.ignored_redirects = 0;
        self.dial_failures = 0;
        self.resends = 0;
        self.error_retries = 0;
        self.application_retries = 0;
    }

    /// Resets the entry to its canonical free form.
    pub(crate) fn vacate(&mut self) {
        self.begin(ConnectionPurpose::Shared, Addr(0), Time::ZERO);
        self.slot = 0;
        self.inner_redirect = None;
        self.cause = CommandOutcome::Disconnected;
    }
}

/// A client's batches, with indexes by deadline and by parked state.
#[derive(Clone, Debug, Hash)]
pub(crate) struct BatchTable {
    pub table: Vec<CommandBatch>,
    free: Vec<u16>,
    /// A lower bound on all deadlines.
    pub earliest: Time,
    deadlines: ExcludedFromHash<TournamentTree>,
    /// Parked batches have the key zero.
    parked: ExcludedFromHash<TournamentTree>,
}

impl Default for BatchTable {
    fn default() -> Self {
        BatchTable {
            table: Vec::with_capacity(1),
            free: Vec::with_capacity(8),
            earliest: Time::NEVER,
            deadlines: ExcludedFromHash::default(),
            parked: ExcludedFromHash::default(),
        }
    }
}

impl BatchTable {
    pub(crate) fn clear(&mut self) {
        self.free.clear();
        self.earliest = Time::NEVER;
        self.deadlines.0.clear();
        self.parked.0.clear();
        for (index, batch) in self.table.iter_mut().enumerate().rev() {
            batch.state = BatchState::Free;
            batch.deadline = Time::NEVER;
            batch.members.clear();
            self.free.push(index as u16);
        }
    }

    /// Sorts the free list, so that the next index does not depend on the client's history.
    pub(crate) fn sort_free(&mut self) {
        self.free.sort_unstable_by(|one, other| other.cmp(one));
    }

    #[inline]
    pub(crate) fn batch_mut(&mut self, batch: u16) -> &mut CommandBatch {
        &mut self.table[usize::from(batch)]
    }

    #[inline]
    pub(crate) fn prefetch(&self) {
        prefetch::first(&self.table, 1);
        self.deadlines.0.prefetch();
    }

    pub(crate) fn take(&mut self, class: ConnectionPurpose, addr: Addr, now: Time) -> u16 {
        let index = self.free.pop().unwrap_or_else(|| {
            self.table.push(CommandBatch {
                state: BatchState::Free,
                members: Vec::new(),
                first: 0,
                class,
                transaction: false,
                each: true,
                pipelined: false,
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
                ignored_redirects: 0,
                dial_failures: 0,
                resends: 0,
                error_retries: 0,
                application_retries: 0,
                cause: CommandOutcome::Disconnected,
                neighbours: ExcludedFromHash::default(),
            });
            self.table.len() as u16 - 1
        });

        let batch = self.batch_mut(index);
        batch.begin(class, addr, now);
        batch.state = BatchState::Idle;
        index
    }

    pub(crate) fn release(&mut self, batch: u16) {
        let entry = self.batch_mut(batch);
        entry.state = BatchState::Free;
        entry.deadline = Time::NEVER;
        self.free.push(batch);
    }

    pub(crate) fn set_deadline(&mut self, batch: u16, at: Time) {
        self.batch_mut(batch).deadline = at;
        self.earliest = self.earliest.min(at);
        self.deadlines.0.lower_bound_to(usize::from(batch), at.0);
    }

    /// Returns the current range of indexes, as a cursor for [`next_due`](Self::next_due) and
    /// [`unpark`](Self::unpark).
    pub(crate) fn index_range(&self) -> Range<usize> {
        0..self.table.len()
    }

    /// Returns the next batch in `left` whose deadline has passed, and clears that deadline.
    pub(crate) fn next_due(&mut self, left: &mut Range<usize>, now: Time) -> Option<u16> {
        loop {
            let index = advance(left, &self.deadlines.0, now.0)?;
            if self.table[index].deadline <= now {
                self.table[index].deadline = Time::NEVER;
                return Some(index as u16);
            }
        }
    }

    /// Raises `earliest` to the earliest deadline that is still set.
    pub(crate) fn update_earliest(&mut self) {
        let first = self
            .deadlines
            .0
            .winner(|batch| self.table[batch].deadline.0);
        self.earliest = first.map_or(Time::NEVER, |batch| self.table[batch].deadline);
    }

    /// Makes a batch wait for a client-wide operation.
    pub(crate) fn park(&mut self, batch: u16, until: BatchWaitReason) {
        self.batch_mut(batch).state = BatchState::Parked(until);
        self.parked.0.lower_bound_to(usize::from(batch), 0);
    }

    /// Returns the next batch in `left` that is parked for `reason`, and makes it idle.
    pub(crate) fn unpark(
        &mut self,
        left: &mut Range<usize>,
        reason: BatchWaitReason,
    ) -> Option<u16> {
        loop {
            let index = advance(left, &self.parked.0, 0)?;
            if self.table[index].state == BatchState::Parked(reason) {
                self.table[index].state = BatchState::Idle;
                self.parked.0.set_bound(index, TournamentTree::ABSENT);
                return Some(index as u16);
            }
        }
    }

    /// Adds a batch to those that await replies on a connection.
    #[inline]
    pub(crate) fn load(&mut self, batch: u16, conn: &mut PooledConn) {
        conn.load += 1;
        let before = conn.latest.0.replace(batch);
        self.batch_mut(batch).neighbours.0 = [before, None];
        if let Some(before) = before {
            self.batch_mut(before).neighbours.0[1] = Some(batch);
        }
    }

    /// Reverses [`load`](Self::load).
    #[inline]
    pub(crate) fn unload(&mut self, batch: u16, conn: &mut PooledConn) {
        conn.load -= 1;
        let [before, after] = self.batch_mut(batch).neighbours.0;
        if let Some(before) = before {
            self.batch_mut(before).neighbours.0[1] = after;
        }
        match after {
            Some(after) => self.batch_mut(after).neighbours.0[0] = before,
            None => conn.latest.0 = before,
        }
    }

    /// Returns the batches that await replies on a connection, latest first.
    pub(crate) fn awaiting_replies_on(&self, conn: &PooledConn) -> impl Iterator<Item = u16> {
        let before = |batch: &u16| self.table[usize::from(*batch)].neighbours.0[0];
        std::iter::successors(conn.latest.0, before)
    }
}

/// Advances `left` past the first index whose bound is at most `most`, and returns that index.
fn advance(left: &mut Range<usize>, keys: &TournamentTree, most: u64) -> Option<usize> {
    left.nth(keys.first_at_most(left.start, most)? - left.start)
}
