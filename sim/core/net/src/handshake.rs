//! The TCP handshake: SYNs, their answers and connect timeouts.
//!
//! The initiator retransmits whether the SYN or its answer is lost. So a handshake is modelled as
//! the one transmission that gets through, which is computed at the start and moved by faults.

use crate::connection::{
    Connection, HandshakeWait, KeepaliveTimer, NagleState, TcpHandshakeTiming, TcpState,
};
use crate::network::Network;
use crate::trace::LostPacket;
use crate::types::{
    ConnId, ConnectFailure, ConnectionSide, Direction, HostId, NetEvent, NetworkNotification,
    TcpTimeLimits,
};
use rebound_engine::{Duration, Scheduler, Time};

impl<M: Copy> Network<M> {
    /// Opens a connection whose first SYN leaves at `at`. [`NetworkNotification::Connected`] or
    /// [`NetworkNotification::ConnectFailed`] follows, unless the initiator closes first.
    ///
    /// # Panics
    /// If `to` is not a server.
    pub fn connect<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        at: Time,
        from: HostId,
        to: HostId,
        cookie: u32,
    ) -> ConnId {
        let at = at.max(sched.now());
        let path = self.paths.index(from, to);
        let index = self.allocate_slot(path);
        let id = self.id(index as usize);

        let [syn, answer] = Direction::BOTH.map(|direction| {
            let route = self.paths.route(path, direction, &mut sched.chooser);
            self.connections[index as usize].pipes[direction.index()].route = Some(route);
            self.paths
                .draw((path, id), direction, route, &mut sched.chooser)
        });

        let faults = *self.paths.faults(path);
        let connection = &mut self.connections[index as usize];
        connection.hosts = [from, to];
        connection.phase = TcpState::Connecting;
        connection.ends = Default::default();
        connection.nagle = None;
        connection.keepalive = [KeepaliveTimer::OFF; 2];
        connection.ends[ConnectionSide::Initiator.index()].cookie = cookie;
        for direction in Direction::BOTH {
            let pipe = &mut connection.pipes[direction.index()];
            assert!(pipe.is_empty(), "a free place holds nothing");
            pipe.cut = faults.is_cut(direction);
            pipe.clogged = faults.is_clogged(direction);
        }

        // Whether the SYN or its answer is lost, the initiator sends the SYN again.
        let retransmission = self.timers.syn_retransmission(syn.losses + answer.losses);
        let transmitted_at = retransmission.map_or(Time::NEVER, |after| at + after);
        connection.handshake = TcpHandshakeTiming {
            opened_at: at,
            transmitted_at,
            arrives_at: transmitted_at + syn.latency,
            latencies: [syn.latency, answer.latency],
            wait: HandshakeWait::Arrival,
            armed: false,
            is_refused: false,
        };

        if retransmission.is_none() {
            self.await_syn(sched, index, HandshakeWait::Nothing);
        } else if faults.is_cut(Direction::Forward) || faults.is_cut(Direction::Backward) {
            self.await_syn(sched, index, HandshakeWait::Cut);
        } else {
            let arrives_at = connection.handshake.arrives_at;
            sched.schedule(arrives_at, NetEvent::SynArrives(id).into());
        }

        let packets = [
            (Direction::Forward, LostPacket::Syn(retransmission), syn),
            (
                Direction::Backward,
                LostPacket::SynAck(retransmission),
                answer,
            ),
        ];
        for (direction, packet, drawn) in packets {
            if drawn.losses > 0 {
                let side = direction.sender();
                self.log_loss(sched.now(), at, index as usize, side, packet, drawn.losses);
            }
        }
        id
    }

    /// Makes a new connection miss its host, which has left the address that was dialled. The SYN
    /// is refused if `refuses` is `true`, and is otherwise never answered.
    pub fn miss_host<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        conn: ConnId,
        refuses: bool,
    ) {
        if refuses {
            self.connections[conn.index as usize].handshake.is_refused = true;
        } else {
            self.await_syn(sched, conn.index, HandshakeWait::Nothing);
        }
    }

    /// Handles a [`NetEvent::SynArrives`] by dropping the SYN, as a full accept queue does. The
    /// initiator sends it again.
    pub fn drop_syn<E: Copy + From<NetEvent>>(&mut self, sched: &mut Scheduler<E>, conn: ConnId) {
        let Some(index) = self.due_syn(conn, sched.now()) else {
            return;
        };
        let timers = self.syn_timers(index);
        let Connection {
            handshake, pipes, ..
        } = &mut self.connections[index];
        let elapsed = sched.now().since(handshake.opened_at) + Duration(1);
        let Some(after) = timers.syn_retransmission_after(elapsed) else {
            return self.await_syn(sched, conn.index, HandshakeWait::Nothing);
        };
        handshake.transmitted_at = handshake.opened_at + after;
        if pipes.iter().any(|pipe| pipe.cut) {
            return self.await_syn(sched, conn.index, HandshakeWait::Cut);
        }
        handshake.arrives_at =
            handshake.transmitted_at + handshake.latencies[Direction::Forward.index()];
        sched.schedule(handshake.arrives_at, NetEvent::SynArrives(conn).into());
    }

    /// Returns the slot of `conn` if its SYN arrives `now`, and `None` for a superseded event.
    fn due_syn(&self, conn: ConnId, now: Time) -> Option<usize> {
        self.live_slot(conn).filter(|index| {
            let connection = &self.connections[*index];
            connection.phase == TcpState::Connecting
                && connection.handshake.wait == HandshakeWait::Arrival
                && connection.handshake.arrives_at == now
        })
    }

    /// Attributes a new connection to `host`. It stays on the path of the host that opened it, just
    /// as processes on one machine share a path.
    pub fn attribute(&mut self, conn: ConnId, host: HostId) {
        self.connections[conn.index as usize].hosts[ConnectionSide::Initiator.index()] = host;
    }

    /// Enables Nagle's algorithm at the initiator, as if it had not set `TCP_NODELAY`. Call this
    /// before its first send.
    pub fn clear_nodelay(&mut self, conn: ConnId) {
        if let Some(index) = self.live_slot(conn) {
            self.connections[index].nagle = Some(NagleState::new(ConnectionSide::Initiator));
        }
    }

    /// Suspends the handshake, and schedules its timeout.
    pub(super) fn await_syn<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: u32,
        wait: HandshakeWait,
    ) {
        let id = self.id(index as usize);
        let handshake = &mut self.connections[index as usize].handshake;
        handshake.wait = wait;
        if !handshake.armed {
            handshake.armed = true;
            let at = handshake.opened_at + self.timers.syn_timed_out();
            sched.schedule(at, NetEvent::SynGivenUp(id).into());
        }
    }

    pub(super) fn syn_arrives<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        conn: ConnId,
    ) -> Option<NetworkNotification> {
        let index = self.due_syn(conn, sched.now())?;
        let connection = &mut self.connections[index];
        let handshake = &connection.handshake;
        let [forward, backward] = &connection.pipes;
        if forward.clogged {
            self.await_syn(sched, conn.index, HandshakeWait::Clog);
            return None;
        }
        if backward.cut {
            self.await_syn(sched, conn.index, HandshakeWait::Cut);
            return None;
        }
        let answered_at = sched.now() + handshake.latencies[Direction::Backward.index()];
        sched.schedule(answered_at, NetEvent::SynAnswered(conn).into());
        let acceptor = connection.hosts[ConnectionSide::Acceptor.index()];
        let listening =
            !handshake.is_refused && self.listening.get(acceptor.0 as usize) != Some(&false);
        connection.phase = if listening {
            TcpState::Accepted
        } else {
            TcpState::Refusing
        };
        listening.then_some(NetworkNotification::Accepted(conn))
    }

    pub(super) fn syn_answered<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        conn: ConnId,
    ) -> Option<NetworkNotification> {
        let index = self.live_slot(conn)?;
        let connection = &mut self.connections[index];
        match connection.phase {
            TcpState::Free | TcpState::Connecting | TcpState::Established => return None,
            TcpState::Refusing | TcpState::Accepted => {}
        }
        if connection.pipes[Direction::Backward.index()].clogged {
            self.await_syn(sched, conn.index, HandshakeWait::Clog);
            return None;
        }
        if connection.phase == TcpState::Refusing {
            self.free_slot(index);
            return Some(NetworkNotification::ConnectFailed(
                conn,
                ConnectFailure::Refused,
            ));
        }
        connection.phase = TcpState::Established;
        connection.handshake.wait = HandshakeWait::Nothing;
        let there = !connection.ends[ConnectionSide::Initiator.index()].is_gone();
        self.schedule_arrival(sched, index, ConnectionSide::Initiator);
        self.restart_keepalive(sched, index, ConnectionSide::Initiator);
        there.then_some(NetworkNotification::Connected(conn))
    }

    #[cold]
    pub(super) fn syn_timed_out<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        conn: ConnId,
    ) -> Option<NetworkNotification> {
        let index = self.live_slot(conn)?;
        // Only the socket's own limit can come before a SYN that gets through.
        let gets_through = self.connections[index].handshake.wait == HandshakeWait::Arrival
            && self.time_limits_of(index, ConnectionSide::Initiator) == TcpTimeLimits::default();
        if gets_through || sched.now() < self.connect_deadline(index) {
            return None;
        }
        let connection = &mut self.connections[index];
        match connection.phase {
            TcpState::Free | TcpState::Established => return None,
            TcpState::Connecting | TcpState::Refusing => self.free_slot(index),
            TcpState::Accepted => {
                if connection.ends[ConnectionSide::Initiator.index()].is_gone() {
                    return None;
                }
                self.finish(index, ConnectionSide::Initiator, true);
                self.arm_keepalive(sched, index, ConnectionSide::Acceptor);
            }
        }
        Some(NetworkNotification::ConnectFailed(
            conn,
            ConnectFailure::TimedOut,
        ))
    }
}
