//! A client's connection pool, with an index for choosing the least busy connection.

use std::collections::VecDeque;

use super::tournament::TournamentTree;
use super::unhashed::ExcludedFromHash;
use rebound_engine::{Time, prefetch};
use rebound_server::valkey::{Addr, CommandKind};

/// Up to this many connections, a linear scan is faster than the index.
const MAX_LINEAR_SCAN: usize = 16;

/// The purpose of a connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ConnectionPurpose {
    /// Carries the commands of all workers, pipelined.
    Shared,
    /// Carries one blocking command at a time.
    Blocking,
    /// Carries subscriptions.
    Subscriber,
    /// Dialled to a redirect's target. Becomes the shared connection once the client moves there.
    Move,
    /// Subscribed to a Sentinel's events.
    Events,
    /// Carries the library's own queries.
    Queries,
    /// Tests whether a node accepts connections, and is closed as soon as it is ready.
    Check,
}

impl ConnectionPurpose {
    /// Returns the class that a command needs when it is not pipelined.
    #[inline]
    pub(crate) fn of(kind: CommandKind) -> ConnectionPurpose {
        if kind == CommandKind::BlPop {
            ConnectionPurpose::Blocking
        } else if kind.subscribes() {
            ConnectionPurpose::Subscriber
        } else {
            ConnectionPurpose::Shared
        }
    }
}

/// The state of a connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ConnState {
    Free,
    Dialling,
    /// Waits for this many replies to the handshake.
    Handshake(u8),
    Ready,
}

/// An entry of the connection table.
#[derive(Clone, Debug, Hash)]
pub(crate) struct PooledConn {
    pub state: ConnState,
    pub class: ConnectionPurpose,
    pub addr: Addr,
    /// The address of the node reached, which differs from `addr` if that is a host name. Only
    /// trace events use it, since no library knows it.
    pub node: Addr,
    /// Distinguishes this connection from earlier ones in the same slot.
    pub generation: u32,
    /// The number of batches that await replies.
    pub load: u32,
    /// The head of the linked list of those batches: the one sent last.
    pub(super) latest: ExcludedFromHash<Option<u16>>,
    /// The position in the order of dialling.
    number: ExcludedFromHash<u32>,
    /// True during a transaction, when no other command may be sent.
    pub in_transaction: bool,
    /// The server may still be in MULTI.
    pub dirty: bool,
    /// The connection has left the pool, and closes once it is idle or has lingered.
    pub abandoned: bool,
    /// The probe's query is to be sent once the connection is ready.
    pub probe: bool,
    /// `CLUSTER SLOTS` is to be sent once the connection is ready.
    pub asks_topology: bool,
    /// Like `asks_topology`, for a query that no refresh waits for.
    pub asks_also: bool,
    /// The dial timeout, which includes the handshake.
    pub deadline: Time,
    /// The first reply timeout since the latest reply. It is set only under `keepalive.max_silence`.
    pub first_timeout: Option<Time>,
    /// The batches queued for this connection.
    pub waiting_batches: VecDeque<u16>,
}

impl PooledConn {
    fn begin(&mut self, class: ConnectionPurpose, addr: Addr, deadline: Time) {
        self.class = class;
        self.addr = addr;
        self.node = addr;
        self.load = 0;
        self.latest.0 = None;
        self.in_transaction = false;
        self.dirty = false;
        self.abandoned = false;
        self.probe = false;
        self.asks_topology = false;
        self.asks_also = false;
        self.deadline = deadline;
        self.first_timeout = None;
    }

    /// Returns true if no batch is in progress or queued.
    #[inline]
    pub(crate) fn is_idle(&self) -> bool {
        self.load == 0 && self.waiting_batches.is_empty()
    }

    #[inline]
    fn purpose(&self) -> PoolKey {
        (self.class, self.addr)
    }

    /// Returns the sort key for selection. The lowest wins: the least busy connection, then the
    /// oldest.
    #[inline]
    fn selection_key(&self) -> u64 {
        (u64::from(self.load) + self.waiting_batches.len() as u64) << 32 | u64::from(self.number.0)
    }

    /// Resets the entry to its canonical free form.
    pub(crate) fn vacate(&mut self) {
        self.begin(ConnectionPurpose::Shared, Addr(0), Time::NEVER);
    }
}

/// The class and address that make connections interchangeable.
type PoolKey = (ConnectionPurpose, Addr);

/// The pooled connections of one [`PoolKey`], ordered by rank.
#[derive(Clone, Debug)]
struct ConnectionLoadRanking {
    purpose: PoolKey,
    count: u32,
    /// Indexed by slot.
    ranks: TournamentTree,
}

/// An index that avoids scanning a large pool.
#[derive(Clone, Debug, Default)]
struct ConnectionPoolIndex {
    dialled: u32,
    /// All pooled connections with a lower number are ready.
    first_unready: u32,
    /// Built on demand, for each key that is looked up while the pool is large.
    rankings: Vec<ConnectionLoadRanking>,
}

impl ConnectionPoolIndex {
    #[inline]
    fn ranking_mut(&mut self, purpose: PoolKey) -> Option<&mut ConnectionLoadRanking> {
        self.rankings.iter_mut().find(|one| one.purpose == purpose)
    }

    fn enter(&mut self, slot: u32, conn: &PooledConn) {
        if let Some(ranking) = self.ranking_mut(conn.purpose()) {
            ranking.count += 1;
            ranking
                .ranks
                .lower_bound_to(slot as usize, conn.selection_key());
        }
    }

    fn withdraw(&mut self, slot: u32, conn: &PooledConn) {
        if let Some(ranking) = self.ranking_mut(conn.purpose()) {
            ranking.count -= 1;
            ranking
                .ranks
                .set_bound(slot as usize, TournamentTree::ABSENT);
        }
    }
}

/// An abandoned connection that stays open until a deadline.
#[derive(Copy, Clone, Debug, Hash)]
pub(crate) struct LingeringConn {
    pub until: Time,
    pub slot: u32,
    pub generation: u32,
}

/// A client's connections, indexed by slot.
#[derive(Clone, Debug, Hash)]
pub(crate) struct ConnPool {
    pub table: Vec<PooledConn>,
    free: Vec<u32>,
    /// The slots that are in use and not abandoned, oldest first.
    pool: VecDeque<u32>,
    index: ExcludedFromHash<ConnectionPoolIndex>,
    /// Abandoned connections in the order in which they close.
    pub lingering: VecDeque<LingeringConn>,
    /// A lower bound on all dial timeouts.
    pub earliest: Time,
    /// A reusable buffer for lists of batches.
    pub scratch: Vec<u16>,
    /// True if a connection may have closed since the subscriptions were last checked.
    pub has_lost: bool,
}

impl Default for ConnPool {
    fn default() -> Self {
        ConnPool {
            table: Vec::with_capacity(2),
            free: Vec::with_capacity(4),
            pool: VecDeque::with_capacity(4),
            index: ExcludedFromHash::default(),
            lingering: VecDeque::new(),
            earliest: Time::NEVER,
            scratch: Vec::new(),
            has_lost: false,
        }
    }
}

impl ConnPool {
    pub(crate) fn clear(&mut self) {
        self.has_lost = false;
        self.pool.clear();
        let ConnectionPoolIndex {
            dialled,
            first_unready,
            rankings,
        } = &mut self.index.0;
        *dialled = 0;
        *first_unready = 0;
        for ranking in rankings {
            ranking.count = 0;
            ranking.ranks.clear();
        }
        self.lingering.clear();
        self.free.clear();
        self.earliest = Time::NEVER;
        for (slot, conn) in self.table.iter_mut().enumerate().rev() {
            conn.state = ConnState::Free;
            conn.waiting_batches.clear();
            conn.generation = 0;
            self.free.push(slot as u32);
        }
    }

    #[inline]
    pub(crate) fn conn_mut(&mut self, slot: u32) -> &mut PooledConn {
        &mut self.table[slot as usize]
    }

    #[inline]
    pub(crate) fn prefetch(&self) {
        prefetch::first(&self.table, 2);
        prefetch::first(self.pool.as_slices().0, 1);
    }

    /// Returns true if the slot holds a connection or a connection attempt.
    pub(crate) fn is_used(&self, slot: u32) -> bool {
        self.table
            .get(slot as usize)
            .is_some_and(|conn| conn.state != ConnState::Free)
    }

    pub(crate) fn open(&mut self, class: ConnectionPurpose, addr: Addr, deadline: Time) -> u32 {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.table.push(PooledConn {
                state: ConnState::Free,
                class,
                addr,
                node: addr,
                generation: 0,
                load: 0,
                latest: ExcludedFromHash(None),
                number: ExcludedFromHash(0),
                in_transaction: false,
                dirty: false,
                abandoned: false,
                probe: false,
                asks_topology: false,
                asks_also: false,
                deadline,
                first_timeout: None,
                waiting_batches: VecDeque::new(),
            });
            self.table.len() as u32 - 1
        });

        let conn = &mut self.table[slot as usize];
        let index = &mut self.index.0;
        conn.begin(class, addr, deadline);
        conn.state = ConnState::Dialling;
        conn.number.0 = index.dialled;
        index.dialled += 1;
        index.enter(slot, conn);

        self.pool.push_back(slot);
        self.earliest = self.earliest.min(deadline);
        slot
    }

    /// Returns the pooled connections with their slots, oldest first.
    #[inline]
    pub(crate) fn pooled_conns(&self) -> impl Iterator<Item = (u32, &PooledConn)> {
        (self.pool.iter()).map(|slot| (*slot, &self.table[*slot as usize]))
    }

    /// Returns the position in `pool` at which connection `number` is or would be.
    fn position_in_pool(&self, number: u32) -> usize {
        (self.pool).partition_point(|slot| self.table[*slot as usize].number.0 < number)
    }

    /// Returns the number of connections dialled so far.
    pub(crate) fn dialled(&self) -> u32 {
        self.index.0.dialled
    }

    /// Returns the first pooled connection whose number is at least `passed`, and advances `passed`
    /// beyond it. The pool may change between calls.
    pub(crate) fn next_pooled(&self, passed: &mut u32) -> Option<u32> {
        let slot = *self.pool.get(self.position_in_pool(*passed))?;
        *passed = self.table[slot as usize].number.0 + 1;
        Some(slot)
    }

    /// Returns the oldest pooled connection that is not ready. All attempts have the same timeout,
    /// so its deadline is the earliest.
    pub(crate) fn oldest_unready(&mut self) -> Option<u32> {
        let mut passed = self.index.0.first_unready;
        loop {
            let slot = self.next_pooled(&mut passed)?;
            if self.conn_mut(slot).state != ConnState::Ready {
                return Some(slot);
            }
            self.index.0.first_unready = passed;
        }
    }

    /// Returns an idle connection, or the least busy one if `most` exist already. `None` means that
    /// the caller should dial.
    #[inline]
    pub(crate) fn choose(&mut self, purpose: PoolKey, most: u32) -> Option<u32> {
        if self.pool.len() > MAX_LINEAR_SCAN {
            self.choose_by_ranking(purpose, most)
        } else {
            self.choose_by_scan(purpose, most)
        }
    }

    /// Returns an idle connection, or the least busy one if the pool already has `limit` of them.
    #[inline]
    fn choose_by_scan(&self, purpose: PoolKey, limit: u32) -> Option<u32> {
        let mut count = 0;
        let mut least_busy = (TournamentTree::ABSENT, None);
        for (slot, conn) in self.pooled_conns() {
            if conn.purpose() != purpose {
                continue;
            }
            if conn.is_idle() {
                return Some(slot);
            }
            count += 1;
            least_busy = least_busy.min((conn.selection_key(), Some(slot)));
        }

        if count >= limit { least_busy.1 } else { None }
    }

    #[cold]
    fn choose_by_ranking(&mut self, purpose: PoolKey, limit: u32) -> Option<u32> {
        if self.index.0.ranking_mut(purpose).is_none() {
            let mut count = 0;
            let mut ranks = TournamentTree::default();
            for (slot, conn) in self
                .pooled_conns()
                .filter(|(_, conn)| conn.purpose() == purpose)
            {
                count += 1;
                ranks.lower_bound_to(slot as usize, conn.selection_key());
            }
            self.index.0.rankings.push(ConnectionLoadRanking {
                purpose,
                count,
                ranks,
            });
        }

        let ranking = self.index.0.ranking_mut(purpose)?;
        let slot = ranking
            .ranks
            .winner(|slot| self.table[slot].selection_key())?;
        (ranking.count >= limit || self.table[slot].is_idle()).then_some(slot as u32)
    }

    /// Schedules the closing of an abandoned connection.
    pub(crate) fn schedule_close(&mut self, slot: u32, until: Time) {
        let generation = self.conn_mut(slot).generation;
        self.lingering.push_back(LingeringConn {
            until,
            slot,
            generation,
        });
    }

    /// Updates the index after a connection's load has dropped.
    #[inline(always)]
    pub(crate) fn update_rank(&mut self, slot: u32) {
        let conn = &self.table[slot as usize];
        if let Some(ranking) = self.index.0.ranking_mut(conn.purpose())
            && !conn.abandoned
        {
            ranking
                .ranks
                .lower_bound_to(slot as usize, conn.selection_key());
        }
    }

    /// Removes a batch from a connection's queue. It is usually at the front.
    pub(crate) fn stop_waiting(&mut self, slot: u32, batch: u16) {
        let waiting = &mut self.conn_mut(slot).waiting_batches;
        if let Some(place) = waiting.iter().position(|other| *other == batch) {
            waiting.remove(place);
            self.update_rank(slot);
        }
    }

    /// Changes the class of a pooled connection to `Shared`.
    pub(crate) fn mark_shared(&mut self, slot: u32) {
        let conn = &mut self.table[slot as usize];
        self.index.0.withdraw(slot, conn);
        conn.class = ConnectionPurpose::Shared;
        self.index.0.enter(slot, conn);
    }

    pub(crate) fn leave_pool(&mut self, slot: u32) {
        let conn = &self.table[slot as usize];
        let place = self.position_in_pool(conn.number.0);
        if self.pool.get(place) == Some(&slot) {
            self.pool.remove(place);
            self.index.0.withdraw(slot, conn);
        }
    }

    /// Sorts the free list, so that the next slot does not depend on the client's history.
    pub(crate) fn sort_free(&mut self) {
        self.free.sort_unstable_by(|one, other| other.cmp(one));
    }

    pub(crate) fn release(&mut self, slot: u32) {
        self.has_lost = true;
        self.leave_pool(slot);
        let conn = self.conn_mut(slot);
        conn.state = ConnState::Free;
        conn.generation += 1;
        self.free.push(slot);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_index_matches_a_linear_scan(
            steps in prop::collection::vec((0..100, any::<prop::sample::Index>(), 0_u16..2, any::<bool>()), 0..400)
        ) {
            let mut conns = ConnPool::default();
            for (step, which, node, shared) in steps {
                let class = if shared { ConnectionPurpose::Shared } else { ConnectionPurpose::Move };
                let addr = Addr(node);
                let used: Vec<u32> = (0..400).filter(|slot| conns.is_used(*slot)).collect();
                if step < 20 || used.is_empty() {
                    conns.open(class, addr, Time::ZERO);
                    continue;
                }
                let slot = *which.get(&used);
                let conn = conns.conn_mut(slot);
                match step {
                    20..50 => conn.waiting_batches.push_back(0),
                    50..70 => conns.stop_waiting(slot, 0),
                    70..80 => conn.state = ConnState::Ready,
                    80..85 if !conn.abandoned => conns.mark_shared(slot),
                    85..90 => {
                        conn.abandoned = true;
                        conns.leave_pool(slot);
                    }
                    99 => conns.clear(),
                    _ => conns.release(slot),
                }
                for most in 1..8 {
                    let looked = conns.choose_by_scan((class, addr), most);
                    prop_assert_eq!(conns.choose_by_ranking((class, addr), most), looked);
                }
                let unready = conns.pooled_conns().find(|(_, conn)| conn.state != ConnState::Ready);
                let unready = unready.map(|(slot, _)| slot);
                prop_assert_eq!(conns.oldest_unready(), unready);
            }
        }
    }
}
