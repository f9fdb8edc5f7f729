//! The table of a client's connections: what each is for, and how far it has come.

use std::collections::VecDeque;

use super::derived::Derived;
use super::tournament::Tournament;
use rebound_engine::{Time, prefetch};
use rebound_server::valkey::{Addr, CommandKind};

/// Up to this many connections are looked through faster than they are ranked.
const FEW: usize = 16;

/// What a connection is for.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Class {
    /// Commands of all workers, one behind the other.
    Shared,
    /// One blocking command at a time.
    Blocking,
    /// Subscriptions.
    Subscriber,
    /// Dialled for a redirect; becomes the shared one of a client that moves there.
    Next,
    /// What a Sentinel publishes.
    Events,
    /// The library's own questions to a node.
    Questions,
}

impl Class {
    /// The connection that a command needs, if it is sent alone.
    #[inline]
    pub(super) fn of(kind: CommandKind) -> Class {
        if kind == CommandKind::BlPop {
            Class::Blocking
        } else if kind == CommandKind::Subscribe {
            Class::Subscriber
        } else {
            Class::Shared
        }
    }
}

/// How far a connection has come.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Stage {
    Free,
    Dialling,
    /// How many replies to the greeting are missing.
    Greeting(u8),
    Ready,
}

/// One of the client's connections.
#[derive(Clone, Debug, Hash)]
pub(super) struct Conn {
    pub stage: Stage,
    pub class: Class,
    pub addr: Addr,
    /// The address of the node that it leads to, if `addr` is a name: no library knows it, but
    /// records name nodes.
    pub node: Addr,
    /// Tells it from an earlier connection in the same slot.
    pub generation: u32,
    /// Batches and transactions in progress on it.
    pub load: u32,
    /// The last of them that was sent.
    pub latest: Derived<Option<u16>>,
    /// How many the client had dialled before it.
    number: Derived<u32>,
    /// A transaction is in progress: nothing may get into it.
    pub held: bool,
    /// The server may still be in MULTI.
    pub dirty: bool,
    /// The client has moved away from it.
    pub abandoned: bool,
    /// A `ROLE` waits for it.
    pub probe: bool,
    /// A `CLUSTER SLOTS` waits for it.
    pub asks_topology: bool,
    /// Until when it must be ready.
    pub deadline: Time,
    /// Units that wait for it, by index.
    pub waiting: VecDeque<u16>,
}

impl Conn {
    fn begin(&mut self, class: Class, addr: Addr, deadline: Time) {
        self.class = class;
        self.addr = addr;
        self.node = addr;
        self.load = 0;
        self.latest.0 = None;
        self.held = false;
        self.dirty = false;
        self.abandoned = false;
        self.probe = false;
        self.asks_topology = false;
        self.deadline = deadline;
    }

    /// Whether nothing is in progress on it, or waits for it.
    #[inline]
    pub(super) fn is_idle(&self) -> bool {
        self.load == 0 && self.waiting.is_empty()
    }

    #[inline]
    fn purpose(&self) -> Purpose {
        (self.class, self.addr)
    }

    /// Of two connections for one purpose, that of the lower rank is taken: the less busy one, or else
    /// the older one.
    #[inline]
    fn rank(&self) -> u64 {
        (u64::from(self.load) + self.waiting.len() as u64) << 32 | u64::from(self.number.0)
    }

    /// What it was is forgotten.
    pub(super) fn vacate(&mut self) {
        self.begin(Class::Shared, Addr(0), Time::NEVER);
    }
}

/// What a connection is for, and where it leads.
type Purpose = (Class, Addr);

/// The pool's connections for one purpose.
#[derive(Clone, Debug)]
struct Ranking {
    purpose: Purpose,
    count: u32,
    /// By slot.
    ranks: Tournament,
}

/// What spares a look at each connection of the pool.
#[derive(Clone, Debug, Default)]
struct Index {
    dialled: u32,
    /// Those with a lower number are ready.
    first_unready: u32,
    /// For the purposes that were asked for while the pool was large.
    rankings: Vec<Ranking>,
}

impl Index {
    #[inline]
    fn ranking(&mut self, purpose: Purpose) -> Option<&mut Ranking> {
        self.rankings.iter_mut().find(|one| one.purpose == purpose)
    }

    fn enter(&mut self, slot: u32, conn: &Conn) {
        if let Some(ranking) = self.ranking(conn.purpose()) {
            ranking.count += 1;
            ranking.ranks.lower(slot as usize, conn.rank());
        }
    }

    fn withdraw(&mut self, slot: u32, conn: &Conn) {
        if let Some(ranking) = self.ranking(conn.purpose()) {
            ranking.count -= 1;
            ranking.ranks.raise(slot as usize, Tournament::OUT);
        }
    }
}

/// Connections by slot.
#[derive(Clone, Debug, Hash)]
pub(super) struct Conns {
    pub table: Vec<Conn>,
    free: Vec<u32>,
    /// Those that are in use and not abandoned, the oldest first.
    pool: VecDeque<u32>,
    index: Derived<Index>,
    /// Abandoned ones that are to be closed: when, slot, generation.
    pub lingering: VecDeque<(Time, u32, u32)>,
    /// No connection's deadline is earlier.
    pub earliest: Time,
    /// Lists of waiting units, for reuse.
    pub scratch: Vec<u16>,
    /// One may be over since the subscriptions were last looked at.
    pub has_lost: bool,
}

impl Default for Conns {
    fn default() -> Self {
        Conns {
            table: Vec::with_capacity(2),
            free: Vec::with_capacity(4),
            pool: VecDeque::with_capacity(4),
            index: Derived::default(),
            lingering: VecDeque::new(),
            earliest: Time::NEVER,
            scratch: Vec::new(),
            has_lost: false,
        }
    }
}

impl Conns {
    pub(super) fn clear(&mut self) {
        self.has_lost = false;
        self.pool.clear();
        let Index {
            dialled,
            first_unready,
            rankings,
        } = &mut self.index.0;
        (*dialled, *first_unready) = (0, 0);
        for ranking in rankings {
            ranking.count = 0;
            ranking.ranks.clear();
        }
        self.lingering.clear();
        self.free.clear();
        self.earliest = Time::NEVER;
        for (slot, conn) in self.table.iter_mut().enumerate().rev() {
            conn.stage = Stage::Free;
            conn.waiting.clear();
            conn.generation = 0;
            self.free.push(slot as u32);
        }
    }

    #[inline]
    pub(super) fn at(&mut self, slot: u32) -> &mut Conn {
        &mut self.table[slot as usize]
    }

    #[inline(always)]
    pub(super) fn prefetch(&self) {
        prefetch::first(&self.table, 2);
        prefetch::first(self.pool.as_slices().0, 1);
    }

    /// Whether something is open or being opened in this slot.
    pub(super) fn is_used(&self, slot: u32) -> bool {
        self.table
            .get(slot as usize)
            .is_some_and(|conn| conn.stage != Stage::Free)
    }

    pub(super) fn open(&mut self, class: Class, addr: Addr, deadline: Time) -> u32 {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.table.push(Conn {
                stage: Stage::Free,
                class,
                addr,
                node: addr,
                generation: 0,
                load: 0,
                latest: Derived(None),
                number: Derived(0),
                held: false,
                dirty: false,
                abandoned: false,
                probe: false,
                asks_topology: false,
                deadline,
                waiting: VecDeque::new(),
            });
            self.table.len() as u32 - 1
        });
        let (conn, index) = (&mut self.table[slot as usize], &mut self.index.0);
        conn.begin(class, addr, deadline);
        conn.stage = Stage::Dialling;
        conn.number.0 = index.dialled;
        index.dialled += 1;
        index.enter(slot, conn);
        self.pool.push_back(slot);
        self.earliest = self.earliest.min(deadline);
        slot
    }

    /// The connections of the pool with their slots, the oldest first.
    #[inline]
    pub(super) fn pooled(&self) -> impl Iterator<Item = (u32, &Conn)> {
        (self.pool.iter()).map(|slot| (*slot, &self.table[*slot as usize]))
    }

    /// Where in the pool the connection of this number is, or would be.
    fn place(&self, number: u32) -> usize {
        (self.pool).partition_point(|slot| self.table[*slot as usize].number.0 < number)
    }

    /// The number of connections that the client has dialled so far.
    pub(super) fn dialled(&self) -> u32 {
        self.index.0.dialled
    }

    /// The pool's next connection after the first `passed` that were dialled, which is then passed as
    /// well. The pool may change from one step to the next.
    pub(super) fn next_pooled(&self, passed: &mut u32) -> Option<u32> {
        let slot = *self.pool.get(self.place(*passed))?;
        *passed = self.table[slot as usize].number.0 + 1;
        Some(slot)
    }

    /// The pool's oldest connection that is not ready. All get the same time for that, so its deadline
    /// is the earliest.
    pub(super) fn oldest_unready(&mut self) -> Option<u32> {
        let mut passed = self.index.0.first_unready;
        loop {
            let slot = self.next_pooled(&mut passed)?;
            if self.at(slot).stage != Stage::Ready {
                return Some(slot);
            }
            self.index.0.first_unready = passed;
        }
    }

    /// The connection that is taken for a purpose: an idle one, or the least busy if there are `most`.
    /// None if another is to be dialled.
    #[inline]
    pub(super) fn choose(&mut self, purpose: Purpose, most: u32) -> Option<u32> {
        if self.pool.len() > FEW {
            self.choose_by_ranking(purpose, most)
        } else {
            self.choose_by_looking(purpose, most)
        }
    }

    #[inline]
    fn choose_by_looking(&self, purpose: Purpose, most: u32) -> Option<u32> {
        let (mut count, mut least) = (0, (Tournament::OUT, None));
        for (slot, conn) in self.pooled() {
            if conn.purpose() != purpose {
                continue;
            }
            if conn.is_idle() {
                return Some(slot);
            }
            count += 1;
            least = least.min((conn.rank(), Some(slot)));
        }
        least.1.filter(|_| count >= most)
    }

    #[cold]
    fn choose_by_ranking(&mut self, purpose: Purpose, most: u32) -> Option<u32> {
        if self.index.0.ranking(purpose).is_none() {
            let (mut count, mut ranks) = (0, Tournament::default());
            for (slot, conn) in self.pooled().filter(|(_, conn)| conn.purpose() == purpose) {
                count += 1;
                ranks.lower(slot as usize, conn.rank());
            }
            self.index.0.rankings.push(Ranking {
                purpose,
                count,
                ranks,
            });
        }
        let ranking = self.index.0.ranking(purpose)?;
        let slot = ranking.ranks.winner(|slot| self.table[slot].rank())?;
        (ranking.count >= most || self.table[slot].is_idle()).then_some(slot as u32)
    }

    /// A connection has become less busy.
    #[inline(always)]
    pub(super) fn relieved(&mut self, slot: u32) {
        let conn = &self.table[slot as usize];
        if let Some(ranking) = self.index.0.ranking(conn.purpose())
            && !conn.abandoned
        {
            ranking.ranks.lower(slot as usize, conn.rank());
        }
    }

    /// A unit gives up waiting for a connection. Mostly it has waited longest.
    pub(super) fn stop_waiting(&mut self, slot: u32, unit: u16) {
        let waiting = &mut self.at(slot).waiting;
        if let Some(place) = waiting.iter().position(|other| *other == unit) {
            waiting.remove(place);
            self.relieved(slot);
        }
    }

    /// A connection of the pool is for the commands of all workers from now on.
    pub(super) fn share(&mut self, slot: u32) {
        let conn = &mut self.table[slot as usize];
        self.index.0.withdraw(slot, conn);
        conn.class = Class::Shared;
        self.index.0.enter(slot, conn);
    }

    pub(super) fn leave_pool(&mut self, slot: u32) {
        let conn = &self.table[slot as usize];
        let place = self.place(conn.number.0);
        if self.pool.get(place) == Some(&slot) {
            self.pool.remove(place);
            self.index.0.withdraw(slot, conn);
        }
    }

    /// Which free slot is taken next depends on nothing that has happened.
    pub(super) fn sort_free(&mut self) {
        self.free.sort_unstable_by(|one, other| other.cmp(one));
    }

    pub(super) fn release(&mut self, slot: u32) {
        self.has_lost = true;
        self.leave_pool(slot);
        let conn = self.at(slot);
        conn.stage = Stage::Free;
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
        fn the_index_finds_what_a_look_at_each_connection_finds(
            steps in prop::collection::vec((0..100, any::<prop::sample::Index>(), 0_u16..2, any::<bool>()), 0..400)
        ) {
            let mut conns = Conns::default();
            for (step, which, node, shared) in steps {
                let (class, addr) = (if shared { Class::Shared } else { Class::Next }, Addr(node));
                let used: Vec<u32> = (0..400).filter(|slot| conns.is_used(*slot)).collect();
                if step < 20 || used.is_empty() {
                    conns.open(class, addr, Time::ZERO);
                    continue;
                }
                let slot = *which.get(&used);
                let conn = conns.at(slot);
                match step {
                    20..50 => conn.waiting.push_back(0),
                    50..70 => conns.stop_waiting(slot, 0),
                    70..80 => conn.stage = Stage::Ready,
                    80..85 if !conn.abandoned => conns.share(slot),
                    85..90 => {
                        conn.abandoned = true;
                        conns.leave_pool(slot);
                    }
                    99 => conns.clear(),
                    _ => conns.release(slot),
                }
                for most in 1..8 {
                    let looked = conns.choose_by_looking((class, addr), most);
                    prop_assert_eq!(conns.choose_by_ranking((class, addr), most), looked);
                }
                let unready = conns.pooled().find(|(_, conn)| conn.stage != Stage::Ready);
                let unready = unready.map(|(slot, _)| slot);
                prop_assert_eq!(conns.oldest_unready(), unready);
            }
        }
    }
}
