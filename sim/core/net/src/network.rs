//! The network's connection table: opening, receiving and closing.
//!
//! The world reports what processes do, passes on the network's events, and gets notices back. A
//! segment's delay and losses are drawn when it is sent, and faults adjust the computed times
//! afterwards (see `faults`). The steady state allocates nothing: connection slots and pipe items
//! are reused, and generations make stale IDs harmless.
//!
//! The simplifications all concern the start or end of a connection:
//! - A reset is retransmitted like a lost segment. A real one is sent once, but the peer would
//!   provoke another with its next send.
//! - Data that reaches a normally closed end is dropped silently. The peer learns of the close from
//!   the FIN.
//! - The acceptor has a connection as soon as the SYN arrives whose answer gets through.
//! - ACKs matter only when a cut loses them, because retries can then run out.

use std::collections::BTreeMap;

use crate::connection::{Connection, PipeItems, TcpItemPayload, TcpState, TimeLimitedEnd};
use crate::path::{NONE, PathTable};
use crate::trace::PacketLoss;
use crate::types::{
    CloseReason, ConnId, ConnectionSide, Direction, HostId, LatencyLossProfile, MoreArrivalsHint,
    NetEvent, NetworkNotification, Received, TcpTimers,
};
use rebound_engine::{RandomChooser, Scheduler, Time, memory};

/// TCP connections between hosts, carrying messages of type `M`.
///
/// An end is finished after it has received a [`CloseReason`], or after its own
/// [`close`](Self::close) or [`abort`](Self::abort). Nothing more arrives there, and its sends are
/// dropped.
pub struct Network<M> {
    pub(super) connections: Vec<Connection>,
    pub(super) items: PipeItems<M>,
    /// The number of slots in `connections` that this run has used.
    pub(super) used_slots: u32,
    /// The slots that this run has used and freed.
    free: Vec<u32>,
    pub(super) paths: PathTable,
    pub(super) timers: TcpTimers,
    /// Indexed by server: `true` if a process listens.
    pub(super) listening: Vec<bool>,
    /// Indexed by host: `true` if the host is down.
    pub(super) silent: Vec<bool>,
    open_count: u64,
    pub(super) in_flight: u64,
    /// The ends that have limits of their own, by slot and side.
    pub(super) time_limits: BTreeMap<(usize, usize), TimeLimitedEnd>,
    /// `true` if lost packets are added to `losses`.
    pub(super) logs_losses: bool,
    pub(super) losses: Vec<PacketLoss<M>>,
}

impl<M: Copy> Network<M> {
    /// Creates a network of the hosts `names`. Only the first `servers` accept connections.
    ///
    /// The names identify the random streams, so they must differ. Every path has the first profile
    /// until [`assign`](Self::assign) changes it.
    ///
    /// # Panics
    /// If there is no profile.
    pub fn new(
        names: &[String],
        servers: u32,
        profiles: Vec<LatencyLossProfile>,
        tcp: TcpTimers,
        chooser: &mut RandomChooser,
    ) -> Self {
        Network {
            connections: Vec::new(),
            items: PipeItems::default(),
            used_slots: 0,
            free: Vec::new(),
            paths: PathTable::new(names, servers, profiles, chooser),
            timers: tcp,
            listening: vec![true; servers as usize],
            silent: vec![false; names.len()],
            open_count: 0,
            in_flight: 0,
            time_limits: BTreeMap::new(),
            logs_losses: false,
            losses: Vec::new(),
        }
    }

    /// Sets the profiles of the path from `from` to `to`, as indices into those given to
    /// [`new`](Self::new). `forward` applies to what `from` sends, and `backward` to what comes
    /// back.
    ///
    /// This affects only new connections, and survives [`reset`](Self::reset).
    ///
    /// # Panics
    /// If a host or a profile does not exist, or `to` is not a server.
    pub fn assign(&mut self, from: HostId, to: HostId, forward: usize, backward: usize) {
        let path = self.paths.index(from, to);
        self.paths.assign(path, forward, backward);
    }

    /// Declares that each of these servers connects to all the others. The paths from one of them to
    /// the others then share their random streams, in whose names `name` stands for the destination.
    /// That takes a few hundred bytes per host instead of per pair.
    ///
    /// Call this before the first connection. It is meant for more than 48 servers: the streams of
    /// fewer are registered already.
    pub fn set_mesh(&mut self, hosts: std::ops::Range<u32>, name: &str) {
        const OTHER_CONNECTIONS: usize = 1 << 16;
        self.connections
            .reserve_exact(hosts.len().pow(2) + OTHER_CONNECTIONS);
        self.paths.mesh = (hosts, name.to_owned());
    }

    /// Lets these hosts, which are not servers, accept connections from each other. They always
    /// listen; [`miss_host`](Self::miss_host) refuses a connection. Call this at most once.
    pub fn set_peers(&mut self, hosts: Vec<HostId>) {
        self.paths.set_peers(hosts);
    }

    /// Starts a new run without connections or faults, in which every server listens.
    ///
    /// Allocations, profiles and streams are kept. The scheduler must be reset too.
    pub fn reset(&mut self) {
        let Network {
            connections,
            items,
            used_slots,
            free,
            paths,
            timers: _,
            listening,
            silent,
            open_count,
            in_flight,
            time_limits,
            logs_losses,
            losses,
        } = self;

        for connection in &mut connections[..*used_slots as usize] {
            if connection.phase != TcpState::Free {
                let path = paths.path_mut(connection.path);
                path.oldest_conn = NONE;
                path.newest_conn = NONE;
                connection.pipes = Default::default();
                connection.phase = TcpState::Free;
            }
            connection.generation = 0;
        }

        items.clear();
        time_limits.clear();
        *logs_losses = false;
        losses.clear();
        *used_slots = 0;
        free.clear();
        paths.heal();
        listening.fill(true);
        silent.fill(false);
        *open_count = 0;
        *in_flight = 0;
    }

    /// Returns the bytes that this run's connections, their random streams and their segments take.
    pub fn memory(&self) -> u64 {
        const DRAWS: u64 = 2 * 512;
        let connections = self.used_slots as usize;
        // The connections of a mesh have reserved places, and share their streams.
        let in_mesh = connections.min(self.paths.mesh.0.len().pow(2));
        let others = connections - in_mesh;
        (in_mesh * size_of::<Connection>()) as u64
            + memory::of_list::<Connection>(others)
            + Self::memory_of_messages(self.in_flight as usize)
            + others as u64 * DRAWS
    }

    /// Returns the bytes that `count` messages in flight take.
    pub fn memory_of_messages(count: usize) -> u64 {
        PipeItems::<M>::memory(count)
    }

    /// Recounts all connections and segments. This is slow, and meant for the end of a run.
    ///
    /// # Panics
    /// If a counter is wrong.
    pub fn assert_invariants(&self) {
        let mut open = 0;
        let mut in_flight = 0;
        for connection in &self.connections[..self.used_slots as usize] {
            let pipes = connection.pipes.iter();
            let items: usize = pipes.map(|pipe| pipe.iter(&self.items).count()).sum();
            if connection.phase == TcpState::Free {
                assert_eq!(items, 0, "a free place holds nothing");
            } else {
                open += 1;
                in_flight += items as u64;
            }
        }
        assert_eq!(open, self.open_count, "open connections are counted");
        assert_eq!(in_flight, self.in_flight, "what is in flight is counted");
    }

    /// Returns the number of connections between their first SYN and the close of both ends.
    pub fn open_connections(&self) -> u64 {
        self.open_count
    }

    /// Returns the number of messages, FINs and resets in flight.
    pub fn in_flight(&self) -> u64 {
        self.in_flight
    }

    /// Returns whether either end of `conn` can still send or receive.
    pub fn is_open(&self, conn: ConnId) -> bool {
        self.live_slot(conn).is_some()
    }

    /// Stores a caller-defined cookie for one end of a connection, unless the connection is gone.
    /// The acceptor's cookie starts at zero.
    pub fn set_cookie(&mut self, conn: ConnId, side: ConnectionSide, cookie: u32) {
        if let Some(index) = self.live_slot(conn) {
            self.connections[index].ends[side.index()].cookie = cookie;
        }
    }

    /// Returns the cookie of one end. It stays readable until the connection's slot is reused.
    #[inline]
    pub fn cookie(&self, conn: ConnId, side: ConnectionSide) -> u32 {
        self.connections[conn.index as usize].ends[side.index()].cookie
    }

    /// Returns the peer's host, the host at `side`, and the cookie at `side`.
    #[inline]
    pub fn receiver(&self, conn: ConnId, side: ConnectionSide) -> (HostId, HostId, u32) {
        let connection = &self.connections[conn.index as usize];
        let hosts = connection.hosts;
        let cookie = connection.ends[side.index()].cookie;
        (hosts[side.other().index()], hosts[side.index()], cookie)
    }

    /// Returns the host at one end. It stays readable until the connection's slot is reused.
    #[inline]
    pub fn host(&self, conn: ConnId, side: ConnectionSide) -> HostId {
        self.connections[conn.index as usize].hosts[side.index()]
    }

    /// Returns whether a send from `side` would be transmitted: the connection exists, and that end
    /// has neither closed nor forgotten it.
    #[inline]
    pub fn can_send(&self, conn: ConnId, side: ConnectionSide) -> bool {
        self.live_slot(conn).is_some_and(|index| {
            let end = &self.connections[index].ends[side.index()];
            !end.is_closed && !end.forgotten
        })
    }

    /// Returns the number of messages that `side` has sent and that have not arrived. It counts
    /// them one by one.
    pub fn undelivered(&self, conn: ConnId, side: ConnectionSide) -> u64 {
        self.live_slot(conn).map_or(0, |index| {
            let pipe = &self.connections[index].pipes[side.sends().index()];
            pipe.iter(&self.items).count() as u64
        })
    }

    /// Returns the time of the oldest write of `side` that has no ACK yet, or [`Time::NEVER`]. An ACK
    /// takes no time, but a cut loses it.
    pub fn oldest_unacknowledged(&self, conn: ConnId, side: ConnectionSide) -> Time {
        self.live_slot(conn).map_or(Time::NEVER, |index| {
            self.connections[index].pipes[side.sends().index()].oldest_unacknowledged(&self.items)
        })
    }

    /// Closes `side` with a FIN, which arrives after all sent data. Nothing more is delivered to
    /// `side`. During the handshake this aborts.
    pub fn close<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        at: Time,
        conn: ConnId,
        side: ConnectionSide,
    ) {
        let Some(index) = self.live_slot(conn) else {
            return;
        };
        let connection = &self.connections[index];
        let end = &connection.ends[side.index()];
        let early = side == ConnectionSide::Initiator && connection.phase != TcpState::Established;
        if end.is_closed || end.forgotten || early {
            self.abort(sched, at, conn, side);
            return;
        }
        self.transmit(sched, at, index, side, TcpItemPayload::Fin);
        self.finish(index, side, false);
    }

    /// Aborts from `side`: unsent data is lost, and the peer gets a reset after the one-way delay.
    /// Nothing more is delivered to `side`.
    pub fn abort<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        at: Time,
        conn: ConnId,
        side: ConnectionSide,
    ) {
        let Some(index) = self.live_slot(conn) else {
            return;
        };
        let connection = &mut self.connections[index];
        let end = connection.ends[side.index()];
        if end.is_closed {
            return;
        }

        match connection.phase {
            TcpState::Free => unreachable!("a live connection has begun"),
            TcpState::Connecting | TcpState::Refusing => {
                assert_eq!(
                    side,
                    ConnectionSide::Initiator,
                    "the acceptor does not have it yet"
                );
                self.free_slot(index);
                return;
            }
            TcpState::Accepted | TcpState::Established => {}
        }

        // A kernel that has forgotten the connection has nothing to reset.
        if !end.forgotten {
            let at = at.max(sched.now());
            let pipe = &mut connection.pipes[side.sends().index()];
            self.in_flight -= pipe.lose_unsent(&mut self.items, at) as u64;
            self.transmit(sched, at, index, side, TcpItemPayload::Rst);
        }
        self.finish(index, side, true);
    }

    /// Resets an established connection as a middlebox would. Everything in flight is lost, and
    /// each end gets a reset after its one-way delay. A handshake is not affected.
    pub(crate) fn cut_connection<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        at: Time,
        conn: ConnId,
    ) {
        self.end_connection(sched, at, conn, || TcpItemPayload::Rst);
    }

    /// Drops everything in flight, and sends each end the segment that `last` returns.
    pub(crate) fn end_connection<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        at: Time,
        conn: ConnId,
        last: fn() -> TcpItemPayload<M>,
    ) {
        let Some(index) = self.live_slot(conn) else {
            return;
        };
        match self.connections[index].phase {
            TcpState::Free | TcpState::Connecting | TcpState::Refusing => return,
            TcpState::Accepted | TcpState::Established => {}
        }
        for direction in Direction::BOTH {
            let pipe = &mut self.connections[index].pipes[direction.index()];
            self.in_flight -= pipe.drop_all(&mut self.items) as u64;
            self.transmit(sched, at, index, direction.sender(), last());
        }
    }

    /// Handles a network event. Returns `None` if there is nothing to report, for example because
    /// the event was superseded.
    #[inline]
    pub fn handle<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        event: NetEvent,
    ) -> Option<NetworkNotification> {
        match event {
            NetEvent::Arrives(conn, side) => {
                let index = self.live_slot(conn)?;
                let connection = &mut self.connections[index];
                let pipe = &mut connection.pipes[side.other().sends().index()];
                // Only the event that the pipe armed last is valid.
                if pipe.armed_at != sched.now() {
                    return None;
                }
                pipe.armed_at = Time::NEVER;

                if pipe.due(&self.items) > sched.now() {
                    self.schedule_arrival(sched, index, side);
                    return None;
                }
                if connection.phase != TcpState::Established && side == ConnectionSide::Initiator {
                    // `syn_answered` schedules the arrival again once the handshake is complete.
                    return None;
                }
                if connection.ends[side.index()].forgotten {
                    self.answer_with_reset(sched, index, side);
                    return None;
                }

                Some(NetworkNotification::Arrivals(conn, side))
            }
            NetEvent::SynArrives(conn) => self.syn_arrives(sched, conn),
            NetEvent::SynAnswered(conn) => self.syn_answered(sched, conn),
            NetEvent::SynGivenUp(conn) => self.syn_timed_out(sched, conn),
            NetEvent::RetriesOver(conn, side) => self.retries_over(sched, conn, side),
        }
    }

    /// The fast path: [`handle`](Self::handle) of a [`NetEvent::Arrives`] and
    /// [`receive`](Self::receive) in one step. Returns the send time and the message.
    ///
    /// It applies if exactly one message is due on a healthy connection. Otherwise it changes
    /// nothing and returns `None`, and the caller must still handle the event.
    #[inline(always)]
    pub fn receive_single<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        conn: ConnId,
        side: ConnectionSide,
    ) -> Option<(Time, M)> {
        let now = sched.now();
        let index = self.live_slot(conn)?;
        let connection = &mut self.connections[index];
        let end = &connection.ends[side.index()];
        let acknowledges =
            !end.is_closed && !end.forgotten && !connection.pipes[side.sends().index()].cut;
        if connection.phase != TcpState::Established || !acknowledges {
            return None;
        }
        let pipe = &mut connection.pipes[side.other().sends().index()];
        let next_at = pipe.due_after_single(&self.items, now)?;
        let head = pipe.pop(&mut self.items);
        pipe.armed_at = next_at;
        self.in_flight -= 1;
        if next_at != Time::NEVER {
            sched.schedule(next_at, NetEvent::Arrives(conn, side).into());
        }
        let TcpItemPayload::Message(message) = head.content else {
            unreachable!("the head was just seen to be a message");
        };
        Some((head.timing.sent_at, message))
    }

    /// Takes the next arrival at an end, and reports whether more may be due.
    ///
    /// After [`NetworkNotification::Arrivals`], call this until it returns `None` or [`MoreArrivalsHint::No`], or close the
    /// end. Later arrivals are announced only after that.
    #[inline]
    pub fn receive<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        conn: ConnId,
        side: ConnectionSide,
    ) -> Option<(Received<M>, MoreArrivalsHint)> {
        let index = self.live_slot(conn)?;
        let connection = &mut self.connections[index];
        let end = &mut connection.ends[side.index()];
        if end.timed_out {
            end.timed_out = false;
            self.finish(index, side, true);
            return Some((Err(CloseReason::TimedOut), MoreArrivalsHint::No));
        }

        if end.is_closed || end.forgotten {
            return None;
        }
        let pipe = &mut connection.pipes[side.other().sends().index()];
        if pipe.due(&self.items) > sched.now() {
            self.schedule_arrival(sched, index, side);
            return None;
        }

        let head = pipe.pop(&mut self.items);
        let sent_at = head.timing.sent_at;
        let content = head.content;
        let more = if pipe.is_empty() {
            MoreArrivalsHint::No
        } else if pipe.due(&self.items) <= sched.now() {
            MoreArrivalsHint::Perhaps
        } else {
            self.schedule_arrival(sched, index, side);
            MoreArrivalsHint::No
        };

        self.in_flight -= 1;
        // The segment's ACK travels in the direction in which this end sends.
        if self.connections[index].pipes[side.sends().index()].cut {
            self.lose_acknowledgement(sched, index, side, sent_at);
        }

        let reason = match content {
            TcpItemPayload::Message(message) => return Some((Ok((sent_at, message)), more)),
            TcpItemPayload::Fin => CloseReason::Fin,
            TcpItemPayload::Rst => CloseReason::Reset,
        };
        self.finish(index, side, reason == CloseReason::Reset);
        Some((Err(reason), MoreArrivalsHint::No))
    }

    /// Returns the slot of `conn`, unless the connection is gone.
    #[inline]
    pub(super) fn live_slot(&self, conn: ConnId) -> Option<usize> {
        let index = conn.index as usize;
        let connection = self.connections.get(index)?;
        let live = connection.generation == conn.generation && connection.phase != TcpState::Free;
        live.then_some(index)
    }

    /// Returns the ID of the connection in a slot.
    pub(super) fn id(&self, index: usize) -> ConnId {
        ConnId {
            index: index as u32,
            generation: self.connections[index].generation,
        }
    }

    /// Schedules an arrival event for the head of the pipe to `side`, unless one is pending for
    /// that time.
    #[inline(never)]
    pub(super) fn schedule_arrival<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
    ) {
        let id = self.id(index);
        let pipe = &mut self.connections[index].pipes[side.other().sends().index()];
        let due = pipe.due(&self.items);
        if due == Time::NEVER {
            pipe.armed_at = Time::NEVER;
            return;
        }
        let due = due.max(sched.now());
        if due != pipe.armed_at {
            pipe.armed_at = due;
            sched.schedule(due, NetEvent::Arrives(id, side).into());
        }
    }

    /// Marks the process at `side` as finished with the connection. With `forgotten`, so is its
    /// kernel.
    pub(super) fn finish(&mut self, index: usize, side: ConnectionSide, forgotten: bool) {
        let connection = &mut self.connections[index];
        let end = &mut connection.ends[side.index()];
        assert!(!end.is_closed, "an end is finished once");
        end.is_closed = true;
        end.forgotten |= forgotten;
        if !end.forgotten {
            let pipe = &mut connection.pipes[side.other().sends().index()];
            self.in_flight -= pipe.drop_all(&mut self.items) as u64;
            pipe.ended = true;
        }
        self.free_if_gone(index);
    }

    /// Frees a slot if nothing more can be delivered to either end.
    pub(super) fn free_if_gone(&mut self, index: usize) {
        let [initiator, acceptor] = &self.connections[index].ends;
        if initiator.is_gone() && acceptor.is_gone() {
            self.free_slot(index);
        }
    }

    /// Allocates a slot for a new connection, and appends it to the list of `path`.
    pub(super) fn allocate_slot(&mut self, path: u32) -> u32 {
        let index = self.free.pop().unwrap_or(self.used_slots);
        if index == self.used_slots {
            assert!(index < NONE, "fewer than 2^32 connections");
            self.used_slots += 1;
            if self.connections.len() < self.used_slots as usize {
                self.grow();
            }
        }
        self.open_count += 1;
        let entry = self.paths.path_mut(path);
        let previous = std::mem::replace(&mut entry.newest_conn, index);
        if previous == NONE {
            entry.oldest_conn = index;
        } else {
            self.connections[previous as usize].next_on_path = index;
        }
        let connection = &mut self.connections[index as usize];
        assert_eq!(connection.phase, TcpState::Free, "a place is taken once");
        connection.path = path;
        connection.previous = previous;
        connection.next_on_path = NONE;
        index
    }

    /// Grows the table. It is over-aligned, so each growth copies it to new pages. A long table
    /// therefore reserves room for a connection storm, which takes no physical memory until it is
    /// used.
    #[cold]
    fn grow(&mut self) {
        const MANY: usize = 512;
        if self.connections.len() == MANY {
            self.connections.reserve_exact(31 * MANY);
        }
        self.connections.push(Connection::default());
    }

    /// Frees a slot and unlinks it from its path.
    pub(super) fn free_slot(&mut self, index: usize) {
        let connection = &mut self.connections[index];
        assert_ne!(connection.phase, TcpState::Free, "a place is freed once");
        connection.phase = TcpState::Free;
        // The new generation makes the connection's ID and its pending events stale.
        connection.generation += 1;
        for pipe in &mut connection.pipes {
            self.in_flight -= pipe.drop_all(&mut self.items) as u64;
        }
        connection.pipes = Default::default();

        let path = connection.path;
        let previous = connection.previous;
        let next = connection.next_on_path;
        if next == NONE {
            self.paths.path_mut(path).newest_conn = previous;
        } else {
            self.connections[next as usize].previous = previous;
        }
        if previous == NONE {
            self.paths.path_mut(path).oldest_conn = next;
        } else {
            self.connections[previous as usize].next_on_path = next;
        }

        if !self.time_limits.is_empty() {
            for side in 0..2 {
                self.time_limits.remove(&(index, side));
            }
        }
        self.open_count -= 1;
        self.free.push(index as u32);
    }
}
