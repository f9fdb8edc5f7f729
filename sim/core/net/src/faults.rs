//! Network faults: dead processes, hosts that are down, and cut, clogged, slow or lossy paths.
//!
//! Faults are counted per path and direction, so overlapping ones nest. Each visits only the open
//! connections of its path.

use crate::connection::{HandshakeWait, TcpItemPayload, TcpState};
use crate::network::Network;
use crate::path::NONE;
use crate::types::{ConnId, ConnectionSide, Direction, HostId, NetEvent};
use rebound_engine::{Duration, Probability, Scheduler, Time};

impl<M: Copy> Network<M> {
    /// Sets whether a process listens on a server. While none does, SYNs are answered with resets.
    pub fn listen(&mut self, host: HostId, up: bool) {
        self.listening[host.0 as usize] = up;
    }

    /// Returns, for each server, whether a process listens.
    pub fn listening(&self) -> &[bool] {
        &self.listening
    }

    /// Closes all connections of `host`, as its kernel does when the process dies (`__tcp_close`,
    /// Linux 6.18).
    ///
    /// The kernel goes on transmitting what the process wrote, and then sends a FIN. It aborts an
    /// end instead if `has_unread_input` returns `true` for the connection, the side and its cookie.
    pub fn close_all<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        host: HostId,
        mut has_unread_input: impl FnMut(ConnId, ConnectionSide, u32) -> bool,
    ) {
        self.each_open_end_of_host(host, |network, index, side| {
            let conn = network.id(index);
            let connection = &network.connections[index];
            let last_write = connection.pipes[side.sends().index()].last_sent_at;
            let at = last_write.max(sched.now());
            if has_unread_input(conn, side, connection.ends[side.index()].cookie) {
                network.abort(sched, at, conn, side);
            } else {
                network.close(sched, at, conn, side);
            }
        });
    }

    /// Takes back the writes of `host` that were announced for a time after `now`, because its
    /// process dies before it makes them. The caller must then close its connections.
    pub fn cancel_future_writes(&mut self, now: Time, host: HostId) {
        self.each_open_end_of_host(host, |network, index, side| {
            let pipe = &mut network.connections[index].pipes[side.sends().index()];
            network.in_flight -= pipe.cancel_writes_after(&mut network.items, now) as u64;
        });
    }

    /// Aborts all connections of `host`.
    ///
    /// Calls `gone` for each end that was still open. A host that is down sends no resets, but its
    /// connections are reported too.
    pub fn abort_all<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        host: HostId,
        mut gone: impl FnMut(ConnId, ConnectionSide),
    ) {
        self.each_open_end_of_host(host, |network, index, side| {
            let conn = network.id(index);
            network.abort(sched, sched.now(), conn, side);
            gone(conn, side);
        });
    }

    /// Takes a host down or brings it back up.
    ///
    /// While it is down, nothing gets in or out, and its kernel loses all connection state.
    /// Afterwards it answers data on an old connection with a reset, and an idle peer stays
    /// half-open.
    ///
    /// Processes on the host are not notified. Their ends are closed by
    /// [`abort_all`](Self::abort_all), or when the host comes back.
    pub fn set_host_up<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        host: HostId,
        up: bool,
    ) {
        // `silent` means down, so this is a host that is in the wanted state already.
        if self.silent[host.0 as usize] != up {
            return;
        }
        self.silent[host.0 as usize] = !up;

        if up {
            self.each_connection_of_host(host, |network, index, side| {
                let end = &network.connections[index].ends[side.index()];
                if end.forgotten && !end.is_closed {
                    network.finish(index, side, true);
                }
            });
            self.each_path_of_host(host, |network, from, to| {
                for direction in Direction::BOTH {
                    network.uncut(sched, from, to, direction);
                }
            });
        } else {
            self.each_path_of_host(host, |network, from, to| {
                for direction in Direction::BOTH {
                    network.cut(sched, from, to, direction);
                }
            });
            self.each_connection_of_host(host, |network, index, side| {
                network.forget(sched, index, side);
            });
        }
    }

    /// Cuts a direction of the path: segments transmitted from now on do not arrive, those in
    /// flight do. The senders' kernels go on retransmitting.
    pub fn cut<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        from: HostId,
        to: HostId,
        direction: Direction,
    ) {
        let path = self.paths.index(from, to);
        let cuts = &mut self.paths.faults_mut(path).cuts[direction.index()];
        *cuts += 1;
        if *cuts > 1 {
            return;
        }

        self.each_connection(path, |network, index| {
            // Probes that would be answered need no timer. Start the timers from the last traffic.
            let sides = Direction::BOTH.map(Direction::sender);
            let connection = &mut network.connections[index];
            for side in sides {
                connection.record_traffic(&network.items, side, sched.now());
            }
            connection.pipes[direction.index()].cut = true;
            for side in sides {
                network.arm_keepalive(sched, index, side);
            }
            network.block(sched, index, direction.sender(), false);

            // A SYN that is still to be transmitted has to wait for the end of the cut.
            let connection = &network.connections[index];
            let handshake = &connection.handshake;
            if connection.phase == TcpState::Connecting
                && handshake.wait == HandshakeWait::Arrival
                && handshake.transmitted_at > sched.now()
            {
                network.await_syn(sched, index as u32, HandshakeWait::Cut);
            }
        });
    }

    /// Ends a cut.
    ///
    /// Blocked segments and SYNs leave with their next retransmission. Because TCP backs off, that
    /// can take as long again as the cut lasted. Idle connections recover at once.
    ///
    /// # Panics
    /// If that direction is not cut.
    pub fn uncut<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        from: HostId,
        to: HostId,
        direction: Direction,
    ) {
        let path = self.paths.index(from, to);
        let faults = self.paths.faults_mut(path);
        let cuts = &mut faults.cuts[direction.index()];
        assert!(*cuts > 0, "a cut ends once");
        *cuts -= 1;
        if *cuts > 0 {
            return;
        }
        let whole = !faults.is_cut(direction.other());
        let timers = self.timers;
        self.each_connection(path, |network, index| {
            let connection = &mut network.connections[index];
            let pipe = &mut connection.pipes[direction.index()];
            pipe.cut = false;
            pipe.unblock(&mut network.items, sched.now(), &timers);
            connection.pipes[direction.other().index()].unacknowledged_since = Time::NEVER;
            network.schedule_arrival(sched, index, direction.sender().other());
            if whole {
                network.resume_syn(sched, index);
            }
        });
    }

    /// Clogs a direction of the path: everything is held, including what is in flight.
    pub fn clog(&mut self, from: HostId, to: HostId, direction: Direction) {
        let path = self.paths.index(from, to);
        let clogs = &mut self.paths.faults_mut(path).clogs[direction.index()];
        *clogs += 1;
        if *clogs == 1 {
            self.each_connection(path, |network, index| {
                network.connections[index].pipes[direction.index()].clogged = true;
            });
        }
    }

    /// Ends a clog: everything that it held is delivered at once and in order.
    ///
    /// # Panics
    /// If that direction is not clogged.
    pub fn unclog<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        from: HostId,
        to: HostId,
        direction: Direction,
    ) {
        let path = self.paths.index(from, to);
        let clogs = &mut self.paths.faults_mut(path).clogs[direction.index()];
        assert!(*clogs > 0, "a clog ends once");
        *clogs -= 1;
        if *clogs > 0 {
            return;
        }

        self.each_connection(path, |network, index| {
            let id = network.id(index);
            let connection = &mut network.connections[index];
            connection.pipes[direction.index()].clogged = false;

            // The clog may have held the SYN or its answer.
            let handshake_direction = match connection.phase {
                TcpState::Free => unreachable!("a path's connections have begun"),
                TcpState::Connecting => Some(Direction::Forward),
                TcpState::Refusing | TcpState::Accepted => Some(Direction::Backward),
                TcpState::Established => None,
            };
            if handshake_direction == Some(direction)
                && connection.handshake.wait == HandshakeWait::Clog
            {
                connection.handshake.wait = HandshakeWait::Arrival;
                let event = match direction {
                    Direction::Forward => {
                        connection.handshake.arrives_at = sched.now();
                        NetEvent::SynArrives(id)
                    }
                    Direction::Backward => NetEvent::SynAnswered(id),
                };
                sched.schedule(sched.now(), event.into());
            }

            network.schedule_arrival(sched, index, direction.sender().other());
        });
    }

    /// Adds `extra` to the one-way delay of everything sent from now on, in both directions.
    pub fn spike(&mut self, from: HostId, to: HostId, extra: Duration) {
        let path = self.paths.index(from, to);
        self.paths.faults_mut(path).extra += extra;
    }

    /// Removes a delay that [`spike`](Self::spike) added.
    ///
    /// # Panics
    /// If it was not added.
    pub fn unspike(&mut self, from: HostId, to: HostId, extra: Duration) {
        let path = self.paths.index(from, to);
        let present = &mut self.paths.faults_mut(path).extra;
        assert!(extra <= *present, "a spike ends once");
        *present = *present - extra;
    }

    /// Suspends the profiles' delays and losses on `paths` for everything sent from now on, in both
    /// directions, or restores them.
    pub fn set_instant(&mut self, paths: impl Iterator<Item = (HostId, HostId)>, is_instant: bool) {
        for (from, to) in paths {
            let path = self.paths.index(from, to);
            self.paths.faults_mut(path).is_instant = is_instant;
        }
        self.paths.forget_ended_faults();
    }

    /// Overrides the loss probability of both directions for future segments. `None` restores the
    /// profiles' values.
    pub fn add_loss(&mut self, from: HostId, to: HostId, probability: Option<Probability>) {
        let path = self.paths.index(from, to);
        self.paths.faults_mut(path).loss = probability;
    }

    /// Restores the profiles' loss probabilities, and lets the next retransmission of each lost
    /// segment and SYN get through. Their losses were drawn in advance, as if the fault were
    /// permanent.
    pub fn end_loss<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        from: HostId,
        to: HostId,
    ) {
        self.add_loss(from, to, None);
        let path = self.paths.index(from, to);
        let timers = self.timers;
        self.each_connection(path, |network, index| {
            for direction in Direction::BOTH {
                let connection = &mut network.connections[index];
                if connection.cancel_losses(&mut network.items, direction, sched.now(), &timers) {
                    network.schedule_arrival(sched, index, direction.sender().other());
                }
            }
            network.cancel_syn_losses(sched, index);
        });
    }

    /// Resets every established connection of the path, as a middlebox would.
    pub fn reset_path<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        from: HostId,
        to: HostId,
    ) {
        let path = self.paths.index(from, to);
        self.each_connection(path, |network, index| {
            let conn = network.id(index);
            network.cut_connection(sched, sched.now(), conn);
        });
    }

    /// Closes every established connection of the path with a FIN to each end, as a proxy would that
    /// discards the data in its buffers.
    pub fn close_path<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        from: HostId,
        to: HostId,
    ) {
        let path = self.paths.index(from, to);
        self.each_connection(path, |network, index| {
            let conn = network.id(index);
            network.end_connection(sched, sched.now(), conn, || TcpItemPayload::Fin);
        });
    }

    /// Ends one established connection, with a FIN to each end if `is_orderly` and else with a reset.
    pub fn break_connection<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        conn: ConnId,
        is_orderly: bool,
    ) {
        if is_orderly {
            self.end_connection(sched, sched.now(), conn, || TcpItemPayload::Fin);
        } else {
            self.cut_connection(sched, sched.now(), conn);
        }
    }

    /// Resets the connections of a path as a proxy beside `from` would, so that no cut hides it from `from`.
    pub fn reset_path_at_initiator<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        from: HostId,
        to: HostId,
    ) {
        let inbound = ConnectionSide::Initiator.other().sends().index();
        self.each_connection(self.paths.index(from, to), |network, index| {
            let was_cut = std::mem::take(&mut network.connections[index].pipes[inbound].cut);
            network.cut_connection(sched, sched.now(), network.id(index));
            network.connections[index].pipes[inbound].cut = was_cut;
        });
    }

    /// Returns whether a path has a connection, or an attempt at one.
    pub fn is_path_in_use(&self, from: HostId, to: HostId) -> bool {
        self.paths.path(self.paths.index(from, to)).oldest_conn != NONE
    }

    /// Drops the kernel state at `side` as its host goes down. The path must be cut already.
    fn forget<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        side: ConnectionSide,
    ) {
        match self.connections[index].phase {
            TcpState::Free => unreachable!("a path's connections have begun"),
            TcpState::Connecting | TcpState::Refusing => {
                if side == ConnectionSide::Initiator {
                    self.free_slot(index);
                }
                return;
            }
            TcpState::Accepted | TcpState::Established => {}
        }

        // Its own retransmissions are lost, and the peer's segments stay unacknowledged.
        let connection = &mut self.connections[index];
        let end = &mut connection.ends[side.index()];
        let sent_fin = end.is_closed && !end.forgotten;
        end.forgotten = true;
        end.timed_out = false;

        let pipe = &mut connection.pipes[side.sends().index()];
        let lost = pipe.lose_unsent(&mut self.items, sched.now());
        self.in_flight -= lost as u64;
        if sent_fin && lost > 0 {
            // The close discarded the peer's data, because the FIN was to end the connection.
            // Without the FIN, that data must arrive and provoke a reset.
            connection.pipes[side.other().sends().index()].ended = false;
        }

        self.schedule_arrival(sched, index, side.other());
        self.block(sched, index, side.other(), true);
        self.free_if_gone(index);
    }

    /// Blocks the future transmissions of `sender` or, with `all`, also those in flight.
    fn block<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
        sender: ConnectionSide,
        all: bool,
    ) {
        let pipe = &mut self.connections[index].pipes[sender.sends().index()];
        pipe.block(&mut self.items, sched.now(), all);
        let oldest = pipe.oldest_unacknowledged(&self.items);
        if pipe.may_time_out(&self.items, self.timers.retries_limit) {
            self.arm_retries(sched, index, sender, oldest);
        }
        self.schedule_arrival(sched, index, sender.other());
    }

    /// Lets the next SYN through, once neither direction is cut.
    fn resume_syn<E: Copy + From<NetEvent>>(&mut self, sched: &mut Scheduler<E>, index: usize) {
        let id = self.id(index);
        let timers = self.syn_timers(index);
        let connection = &mut self.connections[index];
        let handshake = &mut connection.handshake;
        if connection.phase != TcpState::Connecting || handshake.wait != HandshakeWait::Cut {
            return;
        }

        // The planned transmission fell into the cut, so the next retransmission takes its place.
        if handshake.transmitted_at < sched.now() {
            let elapsed = sched.now().since(handshake.opened_at);
            let Some(after) = timers.syn_retransmission_after(elapsed) else {
                handshake.wait = HandshakeWait::Nothing;
                return;
            };
            handshake.transmitted_at = handshake.opened_at + after;
        }

        handshake.wait = HandshakeWait::Arrival;
        handshake.arrives_at =
            handshake.transmitted_at + handshake.latencies[Direction::Forward.index()];
        sched.schedule(handshake.arrives_at, NetEvent::SynArrives(id).into());
    }

    /// Lets the next SYN through, if that is earlier than drawn.
    fn cancel_syn_losses<E: Copy + From<NetEvent>>(
        &mut self,
        sched: &mut Scheduler<E>,
        index: usize,
    ) {
        let id = self.id(index);
        let timers = self.syn_timers(index);
        let connection = &mut self.connections[index];
        let handshake = &mut connection.handshake;

        let elapsed = sched.now().since(handshake.opened_at);
        let Some(after) = timers.syn_retransmission_after(elapsed) else {
            return;
        };
        let next_at = handshake.opened_at + after;
        if connection.phase != TcpState::Connecting || next_at >= handshake.transmitted_at {
            return;
        }

        handshake.transmitted_at = next_at;
        if handshake.wait == HandshakeWait::Arrival {
            handshake.arrives_at = next_at + handshake.latencies[Direction::Forward.index()];
            sched.schedule(handshake.arrives_at, NetEvent::SynArrives(id).into());
        }
    }

    /// Calls `act` with each connection of a path, oldest first. It may free that connection,
    /// but no other.
    fn each_connection(&mut self, path: u32, mut act: impl FnMut(&mut Self, usize)) {
        let mut index = self.paths.path(path).oldest_conn;
        while index != NONE {
            let next = self.connections[index as usize].next_on_path;
            act(self, index as usize);
            index = next;
        }
    }

    /// Calls `act` with each path that begins or ends at `host`.
    fn each_path_of_host(&mut self, host: HostId, mut act: impl FnMut(&mut Self, HostId, HostId)) {
        for to in 0..self.paths.servers() {
            act(self, host, HostId(to));
        }
        if host.0 < self.paths.servers() {
            for from in (0..self.paths.hosts()).filter(|from| *from != host.0) {
                act(self, HostId(from), host);
            }
        } else if self.paths.peers.contains(&host) {
            for peer in self
                .paths
                .peers
                .clone()
                .into_iter()
                .filter(|peer| *peer != host)
            {
                act(self, host, peer);
                act(self, peer, host);
            }
        }
    }

    /// Calls `act` with each end that the process at `host` has and has not closed. It may free
    /// that connection, but no other.
    fn each_open_end_of_host(
        &mut self,
        host: HostId,
        mut act: impl FnMut(&mut Self, usize, ConnectionSide),
    ) {
        self.each_connection_of_host(host, |network, index, side| {
            let connection = &network.connections[index];
            let exists = match connection.phase {
                TcpState::Free => unreachable!("a path's connections have begun"),
                TcpState::Connecting | TcpState::Refusing => side == ConnectionSide::Initiator,
                TcpState::Accepted | TcpState::Established => true,
            };
            if exists && !connection.ends[side.index()].is_closed {
                act(network, index, side);
            }
        });
    }

    /// Calls `act` with each end at `host` of each connection. It may free that connection, but
    /// no other.
    fn each_connection_of_host(
        &mut self,
        host: HostId,
        mut act: impl FnMut(&mut Self, usize, ConnectionSide),
    ) {
        self.each_path_of_host(host, |network, from, to| {
            let path = network.paths.index(from, to);
            network.each_connection(path, |network, index| {
                let generation = network.connections[index].generation;
                for (end, side) in [
                    (from, ConnectionSide::Initiator),
                    (to, ConnectionSide::Acceptor),
                ] {
                    if end == host && network.connections[index].generation == generation {
                        act(network, index, side);
                    }
                }
            });
        });
    }
}
