//! The network: connections opened, used and closed.
//!
//! The world reports what processes do, passes on the network's events, and gets notices back.
//! Everything about a segment is drawn when it is sent; faults then adjust the computed times (see
//! `faults`). In steady state nothing is allocated: places of connections, and of what is in their
//! pipes, are used again, and generations make old identities harmless.
//!
//! Simplifications, all at the edge of a connection's life:
//! - A reset is repeated like a segment that was lost. (A real one is sent once; but the peer
//!   would meet another with whatever it sends next, and a dying process's kernel often sends
//!   a FIN, which is repeated.)
//! - Data that reaches an end that has closed normally is dropped silently; its peer learns of the
//!   close from the FIN.
//! - The acceptor has a connection as soon as the SYN arrives whose answer gets through.
//! - Acknowledgements matter only when a cut loses them: then retries may run out.

use super::connection::{Connection, Content, Items, Phase};
use super::path::{NONE, Paths};
use super::types::{
    Arrival, Closing, ConnId, Direction, HostId, More, NetEvent, Notice, Parcel, PathProfile, Side,
    TcpTimers,
};
use rebound_engine::{Agenda, Chooser, Time, memory};

/// TCP connections between hosts, carrying messages of type `M`.
///
/// After an end has received [`Arrival::Closed`], and after its own [`close`](Self::close) or
/// [`abort`](Self::abort), its process has finished with the connection: nothing more arrives
/// there, and what it still sends is dropped.
pub struct Network<M> {
    pub(super) connections: Vec<Connection>,
    pub(super) items: Items<M>,
    /// Places of `connections` that this run has used.
    pub(super) used: u32,
    /// Places that this run has used and freed.
    free: Vec<u32>,
    pub(super) paths: Paths,
    pub(super) timers: TcpTimers,
    /// Whether a process listens, per server.
    pub(super) listening: Vec<bool>,
    /// Whether the machine is silent, per host.
    pub(super) silent: Vec<bool>,
    open: u64,
    pub(super) in_flight: u64,
}

impl<M: Copy> Network<M> {
    /// A network of the hosts `names`, the first `servers` of which accept connections while
    /// the others only open them. Names must differ: they name the random streams. Every path has
    /// the first profile until [`assign`](Self::assign) changes it.
    ///
    /// # Panics
    /// If there is no profile.
    pub fn new(
        names: &[String],
        servers: u32,
        profiles: Vec<PathProfile>,
        tcp: TcpTimers,
        chooser: &mut Chooser,
    ) -> Self {
        Network {
            connections: Vec::new(),
            items: Items::default(),
            used: 0,
            free: Vec::new(),
            paths: Paths::new(names, servers, profiles, chooser),
            timers: tcp,
            listening: vec![true; servers as usize],
            silent: vec![false; names.len()],
            open: 0,
            in_flight: 0,
        }
    }

    /// Gives the path from `from` to `to` its profiles, by place in those of
    /// [`new`](Self::new): `forward` for what `from` sends on connections that it opens to
    /// `to`, `backward` for what comes back. Holds for connections that are opened afterwards, and
    /// survives [`reset`](Self::reset).
    ///
    /// # Panics
    /// If a host or a profile does not exist, or `to` is no server.
    pub fn assign(&mut self, from: HostId, to: HostId, forward: usize, backward: usize) {
        let path = self.paths.index(from, to);
        self.paths.assign(path, forward, backward);
    }

    /// Starts a new run: no connections and no faults, every server listens. Memory, profiles
    /// and streams stay. The agenda must have been reset as well.
    pub fn reset(&mut self) {
        let Network {
            connections,
            items,
            used,
            free,
            paths,
            timers: _,
            listening,
            silent,
            open,
            in_flight,
        } = self;
        for connection in &mut connections[..*used as usize] {
            if connection.phase != Phase::Free {
                let path = paths.path_mut(connection.path);
                (path.first, path.last) = (NONE, NONE);
                connection.pipes = Default::default();
                connection.phase = Phase::Free;
            }
            connection.generation = 0;
        }
        items.clear();
        *used = 0;
        free.clear();
        paths.heal();
        listening.fill(true);
        silent.fill(false);
        *open = 0;
        *in_flight = 0;
    }

    /// Bytes that the connections of this run take, each with the draws of its path, and what is in
    /// flight.
    pub fn memory(&self) -> u64 {
        const DRAWS: u64 = 2 * 512;
        let connections = self.used as usize;
        memory::of_list::<Connection>(connections)
            + Items::<M>::memory(self.in_flight as usize)
            + connections as u64 * DRAWS
    }

    /// Looks through all connections, which is meant for the end of a run.
    ///
    /// # Panics
    /// If what is counted is not what there is.
    pub fn assert_invariants(&self) {
        let mut open = 0;
        let mut in_flight = 0;
        for connection in &self.connections[..self.used as usize] {
            let pipes = connection.pipes.iter();
            let items: usize = pipes.map(|pipe| pipe.iter(&self.items).count()).sum();
            if connection.phase == Phase::Free {
                assert_eq!(items, 0, "a free place holds nothing");
            } else {
                open += 1;
                in_flight += items as u64;
            }
        }
        assert_eq!(open, self.open, "open connections are counted");
        assert_eq!(in_flight, self.in_flight, "what is in flight is counted");
    }

    /// How many connections there are, from the first SYN until both ends have finished.
    pub fn open_connections(&self) -> u64 {
        self.open
    }

    /// How many messages and connection ends are in flight.
    pub fn in_flight(&self) -> u64 {
        self.in_flight
    }

    /// Whether `conn` still has its place: some end may still send or receive something.
    pub fn is_open(&self, conn: ConnId) -> bool {
        self.live(conn).is_some()
    }

    /// Stores a caller-defined cookie for one end of a connection; zero for the acceptor until it
    /// is set. No effect if the connection is gone.
    pub fn set_cookie(&mut self, conn: ConnId, side: Side, cookie: u32) {
        if let Some(index) = self.live(conn) {
            self.connections[index].ends[side.place()].cookie = cookie;
        }
    }

    /// The cookie of one end of a connection; still available after it has gone, until its slot is
    /// reused.
    #[inline]
    pub fn cookie(&self, conn: ConnId, side: Side) -> u32 {
        self.connections[conn.index as usize].ends[side.place()].cookie
    }

    /// Of what arrives at an end of a connection: the host that it comes from, the host there, and
    /// the cookie there.
    #[inline]
    pub fn receiver(&self, conn: ConnId, side: Side) -> (HostId, HostId, u32) {
        let connection = &self.connections[conn.index as usize];
        let hosts = connection.hosts;
        let cookie = connection.ends[side.place()].cookie;
        (hosts[side.other().place()], hosts[side.place()], cookie)
    }

    /// The host at an end of a connection; still available after it has gone, until its slot is
    /// reused.
    #[inline]
    pub fn host(&self, conn: ConnId, side: Side) -> HostId {
        self.connections[conn.index as usize].hosts[side.place()]
    }

    /// Whether what `side` sends now begins its way: the connection is there, and that end has
    /// neither finished nor forgotten it.
    #[inline]
    pub fn can_send(&self, conn: ConnId, side: Side) -> bool {
        self.live(conn).is_some_and(|index| {
            let end = &self.connections[index].ends[side.place()];
            !end.done && !end.forgotten
        })
    }

    /// Closes normally from `side`: the peer learns of it after all data that was sent, and nothing
    /// more is delivered to `side`. During the handshake this is an abort.
    pub fn close<E: Copy + From<NetEvent>>(
        &mut self,
        agenda: &mut Agenda<E>,
        at: Time,
        conn: ConnId,
        side: Side,
    ) {
        let Some(index) = self.live(conn) else {
            return;
        };
        let connection = &self.connections[index];
        let end = &connection.ends[side.place()];
        let early = side == Side::Initiator && connection.phase != Phase::Established;
        if end.done || end.forgotten || early {
            self.abort(agenda, at, conn, side);
            return;
        }
        self.transmit(agenda, at, index, side, Content::Fin);
        self.finish(index, side, false);
    }

    /// Aborts from `side`: unsent data is lost, and the peer gets a reset after the one-way delay.
    /// Nothing more is delivered to `side`.
    pub fn abort<E: Copy + From<NetEvent>>(
        &mut self,
        agenda: &mut Agenda<E>,
        at: Time,
        conn: ConnId,
        side: Side,
    ) {
        let Some(index) = self.live(conn) else {
            return;
        };
        let connection = &mut self.connections[index];
        let end = connection.ends[side.place()];
        if end.done {
            return;
        }
        match connection.phase {
            Phase::Free => unreachable!("a live connection has begun"),
            Phase::Connecting | Phase::Refusing => {
                assert_eq!(side, Side::Initiator, "the acceptor does not have it yet");
                self.free(index);
                return;
            }
            Phase::Accepted | Phase::Established => {}
        }
        if !end.forgotten {
            let at = at.max(agenda.now());
            let pipe = &mut connection.pipes[side.sends().place()];
            self.in_flight -= pipe.lose_unsent(&mut self.items, at) as u64;
            self.transmit(agenda, at, index, side, Content::Rst);
        }
        self.finish(index, side, true);
    }

    /// Something in the middle resets an established connection: everything in flight is lost, and
    /// each end learns of it after its one-way delay. A handshake is not affected.
    pub(crate) fn cut_connection<E: Copy + From<NetEvent>>(
        &mut self,
        agenda: &mut Agenda<E>,
        at: Time,
        conn: ConnId,
    ) {
        let Some(index) = self.live(conn) else {
            return;
        };
        match self.connections[index].phase {
            Phase::Free | Phase::Connecting | Phase::Refusing => return,
            Phase::Accepted | Phase::Established => {}
        }
        for direction in Direction::BOTH {
            let pipe = &mut self.connections[index].pipes[direction.place()];
            self.in_flight -= pipe.empty(&mut self.items) as u64;
            self.transmit(agenda, at, index, direction.sender(), Content::Rst);
        }
    }

    /// Handles one of the network's events. `None` if there is nothing to report: the event was
    /// superseded by others.
    #[inline]
    pub fn handle<E: Copy + From<NetEvent>>(
        &mut self,
        agenda: &mut Agenda<E>,
        event: NetEvent,
    ) -> Option<Notice> {
        match event {
            NetEvent::Arrives(conn, side) => {
                let index = self.live(conn)?;
                let connection = &mut self.connections[index];
                let pipe = &mut connection.pipes[side.other().sends().place()];
                if pipe.armed_at != agenda.now() {
                    return None;
                }
                pipe.armed_at = Time::NEVER;
                if pipe.due(&self.items) > agenda.now() {
                    self.arm(agenda, index, side);
                    return None;
                }
                if connection.phase != Phase::Established && side == Side::Initiator {
                    return None; // The handshake's end lets it in.
                }
                if connection.ends[side.place()].forgotten {
                    self.answer_with_reset(agenda, index, side);
                    return None;
                }
                Some(Notice::Arrivals(conn, side))
            }
            NetEvent::SynArrives(conn) => self.syn_arrives(agenda, conn),
            NetEvent::SynAnswered(conn) => self.syn_answered(agenda, conn),
            NetEvent::SynGivenUp(conn) => self.syn_given_up(conn),
            NetEvent::RetriesOver(conn, side) => self.retries_over(agenda, conn, side),
        }
    }

    /// [`handle`](Self::handle) of a [`NetEvent::Arrives`] and [`take`](Self::take) in one faster
    /// step, if a single message is there and nothing is wrong. Otherwise nothing has changed, and
    /// the event is yet to be handled.
    #[inline(always)]
    pub fn take_single<E: Copy + From<NetEvent>>(
        &mut self,
        agenda: &mut Agenda<E>,
        conn: ConnId,
        side: Side,
    ) -> Option<Parcel> {
        let now = agenda.now();
        let index = self.live(conn)?;
        let connection = &mut self.connections[index];
        let end = &connection.ends[side.place()];
        let acknowledges =
            !end.done && !end.forgotten && !connection.pipes[side.sends().place()].cut;
        if connection.phase != Phase::Established || !acknowledges {
            return None;
        }
        let pipe = &mut connection.pipes[side.other().sends().place()];
        let next_at = pipe.after_single(&self.items, now)?;
        let head = pipe.pop(&mut self.items);
        pipe.armed_at = next_at;
        self.in_flight -= 1;
        if next_at != Time::NEVER {
            agenda.schedule(next_at, NetEvent::Arrives(conn, side).into());
        }
        Some(Parcel(head))
    }

    /// When a message that was just taken was sent, and what it says.
    ///
    /// # Panics
    /// Perhaps, if something was sent since.
    #[inline(always)]
    pub fn read(&self, parcel: Parcel) -> (Time, &M) {
        let item = &self.items[parcel.0].value;
        let Content::Message(message) = &item.content else {
            panic!("a message is read before anything is sent");
        };
        (item.timing.sent_at, message)
    }

    /// Takes what has arrived at an end, and says whether there may be more. After
    /// [`Notice::Arrivals`] the world calls this until there is not (or it closes the end): only
    /// then is what comes later announced.
    #[inline]
    pub fn take<E: Copy + From<NetEvent>>(
        &mut self,
        agenda: &mut Agenda<E>,
        conn: ConnId,
        side: Side,
    ) -> Option<(Arrival, More)> {
        let index = self.live(conn)?;
        let connection = &mut self.connections[index];
        let end = &mut connection.ends[side.place()];
        if end.timed_out {
            end.timed_out = false;
            self.finish(index, side, true);
            return Some((Arrival::Closed(Closing::TimedOut), More::No));
        }
        if end.done || end.forgotten {
            return None;
        }
        let pipe = &mut connection.pipes[side.other().sends().place()];
        if pipe.due(&self.items) > agenda.now() {
            self.arm(agenda, index, side);
            return None;
        }
        let head = pipe.pop(&mut self.items);
        let sent_at = self.items[head].value.timing.sent_at;
        let more = if pipe.is_empty() {
            More::No
        } else if pipe.due(&self.items) <= agenda.now() {
            More::Perhaps
        } else {
            self.arm(agenda, index, side);
            More::No
        };
        self.in_flight -= 1;
        if self.connections[index].pipes[side.sends().place()].cut {
            self.lose_acknowledgement(agenda, index, side, sent_at);
        }
        let how = match self.items[head].value.content {
            Content::Message(_) => return Some((Arrival::Message(Parcel(head)), more)),
            Content::Fin => Closing::Fin,
            Content::Rst => Closing::Reset,
        };
        self.finish(index, side, how == Closing::Reset);
        Some((Arrival::Closed(how), More::No))
    }

    /// The place of a connection that is not gone.
    #[inline]
    pub(super) fn live(&self, conn: ConnId) -> Option<usize> {
        let index = conn.index as usize;
        let connection = self.connections.get(index)?;
        let live = connection.generation == conn.generation && connection.phase != Phase::Free;
        live.then_some(index)
    }

    /// The identity of the connection in a place.
    pub(super) fn id(&self, index: usize) -> ConnId {
        ConnId {
            index: index as u32,
            generation: self.connections[index].generation,
        }
    }

    /// Ensures that an event is pending for the head of what goes to `side`, and no later
    /// than it is due.
    #[inline(never)]
    pub(super) fn arm<E: Copy + From<NetEvent>>(
        &mut self,
        agenda: &mut Agenda<E>,
        index: usize,
        side: Side,
    ) {
        let id = self.id(index);
        let pipe = &mut self.connections[index].pipes[side.other().sends().place()];
        let due = pipe.due(&self.items);
        if due == Time::NEVER {
            pipe.armed_at = Time::NEVER;
            return;
        }
        let due = due.max(agenda.now());
        if due != pipe.armed_at {
            pipe.armed_at = due;
            agenda.schedule(due, NetEvent::Arrives(id, side).into());
        }
    }

    /// The process at `side` has finished with the connection; with `forgotten`, so has its kernel.
    pub(super) fn finish(&mut self, index: usize, side: Side, forgotten: bool) {
        let connection = &mut self.connections[index];
        let end = &mut connection.ends[side.place()];
        assert!(!end.done, "an end is finished once");
        end.done = true;
        end.forgotten |= forgotten;
        if !end.forgotten {
            let pipe = &mut connection.pipes[side.other().sends().place()];
            self.in_flight -= pipe.empty(&mut self.items) as u64;
            pipe.ended = true;
        }
        self.free_if_gone(index);
    }

    /// Frees a place if nothing more can be delivered to either end.
    pub(super) fn free_if_gone(&mut self, index: usize) {
        let [initiator, acceptor] = &self.connections[index].ends;
        if initiator.is_gone() && acceptor.is_gone() {
            self.free(index);
        }
    }

    /// Takes a place for a new connection of a path.
    pub(super) fn occupy(&mut self, path: u32) -> u32 {
        let index = self.free.pop().unwrap_or(self.used);
        if index == self.used {
            assert!(index < NONE, "fewer than 2^32 connections");
            self.used += 1;
            if self.connections.len() < self.used as usize {
                self.add_place();
            }
        }
        self.open += 1;
        let entry = self.paths.path_mut(path);
        let previous = std::mem::replace(&mut entry.last, index);
        if previous == NONE {
            entry.first = index;
        } else {
            self.connections[previous as usize].next = index;
        }
        let connection = &mut self.connections[index as usize];
        assert_eq!(connection.phase, Phase::Free, "a place is taken once");
        connection.path = path;
        connection.previous = previous;
        connection.next = NONE;
        index
    }

    /// The list is aligned, so each time it grows it is copied to new pages. Once it is long it gets
    /// room for a storm, which takes no memory until it is used.
    #[cold]
    fn add_place(&mut self) {
        const MANY: usize = 512;
        if self.connections.len() == MANY {
            self.connections.reserve_exact(31 * MANY);
        }
        self.connections.push(Connection::default());
    }

    /// Frees the place of a connection.
    pub(super) fn free(&mut self, index: usize) {
        let connection = &mut self.connections[index];
        assert_ne!(connection.phase, Phase::Free, "a place is freed once");
        connection.phase = Phase::Free;
        connection.generation += 1;
        for pipe in &mut connection.pipes {
            self.in_flight -= pipe.empty(&mut self.items) as u64;
        }
        connection.pipes = Default::default();
        let (path, previous, next) = (connection.path, connection.previous, connection.next);
        if next == NONE {
            self.paths.path_mut(path).last = previous;
        } else {
            self.connections[next as usize].previous = previous;
        }
        if previous == NONE {
            self.paths.path_mut(path).first = next;
        } else {
            self.connections[previous as usize].next = next;
        }
        self.open -= 1;
        self.free.push(index as u32);
    }
}
