//! The table of a client's connections: what each is for, and how far it has come.

use std::collections::VecDeque;

use crate::valkey::{Addr, CommandKind};
use rebound_engine::Time;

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
        self.held = false;
        self.dirty = false;
        self.abandoned = false;
        self.probe = false;
        self.asks_topology = false;
        self.deadline = deadline;
    }

    /// What it was is forgotten.
    pub(super) fn vacate(&mut self) {
        self.begin(Class::Shared, Addr(0), Time::NEVER);
    }
}

/// Connections by slot.
#[derive(Clone, Debug, Hash)]
pub(super) struct Conns {
    pub table: Vec<Conn>,
    free: Vec<u32>,
    /// Those that are in use and not abandoned.
    pub pool: Vec<u32>,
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
            pool: Vec::with_capacity(4),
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
        let conn = self.at(slot);
        conn.begin(class, addr, deadline);
        conn.stage = Stage::Dialling;
        self.pool.push(slot);
        self.earliest = self.earliest.min(deadline);
        slot
    }

    pub(super) fn leave_pool(&mut self, slot: u32) {
        if let Some(place) = self.pool.iter().position(|other| *other == slot) {
            self.pool.remove(place);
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
