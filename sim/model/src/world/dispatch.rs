//! Dispatch of network events to servers, cluster bus ports, clients and Sentinels.

use super::bus::BusEvent;
use super::nodes::EXCESS_COOKIE;
use super::{ActiveRun, HostProcess, Scheduler, set_slot};
use rebound_client as client;
use rebound_engine::Time;
use rebound_net::{
    CloseReason, ConnId, ConnectFailure, ConnectionSide, HostId, MoreArrivalsHint, NetEvent,
    NetworkNotification, TcpEvent, TcpKeepalive,
};
use rebound_scenario::scenario::Trigger;
use rebound_server::sentinel;
use rebound_server::valkey::{
    Config, ConnSlot, ErrorKind, Input, Message, NodeId, PrimaryLinkId, Reply, RequestTag,
};

/// The receiving end of a connection.
#[derive(Copy, Clone)]
pub(super) struct ReceivingEndpoint {
    conn: ConnId,
    side: ConnectionSide,
    from: HostId,
    to: HostId,
    /// The number by which the receiver knows the connection.
    pub cookie: u32,
}

impl ReceivingEndpoint {
    #[inline(always)]
    pub(super) fn delivered(self, sent_at: Time, message: Message) -> TcpEvent<Message> {
        TcpEvent::Delivered {
            conn: self.conn,
            from: self.from,
            to: self.to,
            message,
            sent_at,
        }
    }

    pub(super) fn closed(self, how: CloseReason) -> TcpEvent<Message> {
        TcpEvent::Closed {
            conn: self.conn,
            from: self.from,
            to: self.to,
            how,
        }
    }
}

impl ActiveRun<'_> {
    #[inline(always)]
    pub(super) fn inbound(&self, conn: ConnId, side: ConnectionSide) -> ReceivingEndpoint {
        let (from, to, cookie) = self.state.net.receiver(conn, side);
        ReceivingEndpoint {
            conn,
            side,
            from,
            to,
            cookie,
        }
    }

    /// Handles a network event on the general path.
    #[inline(never)]
    pub(super) fn net_event(&mut self, event: NetEvent, sched: &mut Scheduler) {
        if let Some(notice) = self.state.net.handle(sched, event) {
            self.notice(notice, sched);
        }
    }

    /// Passes a network notice to a modelled process.
    #[inline(always)]
    pub(super) fn notice(&mut self, notice: NetworkNotification, sched: &mut Scheduler) {
        match notice {
            NetworkNotification::Arrivals(conn, side) => self.arrivals(conn, side, sched),
            NetworkNotification::Accepted(conn) => self.accepted(conn, sched),
            NetworkNotification::Connected(conn) => self.connected(conn, sched),
            NetworkNotification::ConnectFailed(conn, why) => self.connect_failed(conn, why, sched),
        }
    }

    /// Returns the keepalive that a process sets on the connections that it accepts.
    fn keepalive_of(&mut self, process: HostProcess) -> Option<TcpKeepalive> {
        match process {
            HostProcess::Node(id) => self.node(id).config.client_keepalive(),
            HostProcess::Bus(id) => {
                let node = self.node(id);
                node.config.bus_keepalive(node.behaviour)
            }
            HostProcess::Sentinel(_) => Config::default().client_keepalive(),
            HostProcess::Client(_) => None,
        }
    }

    /// Offers an accepted connection to its server, which closes it if `maxclients` is reached.
    fn accepted(&mut self, conn: ConnId, sched: &mut Scheduler) {
        let peer = self.state.net.host(conn, ConnectionSide::Initiator);
        let host = self.state.net.host(conn, ConnectionSide::Acceptor);
        let owner = self.owner_of(host);
        let keepalive = self.keepalive_of(owner);
        (self.state.net).set_keepalive(sched, conn, ConnectionSide::Acceptor, keepalive);
        match owner {
            // A node learns the peer of a bus connection from its first packet.
            HostProcess::Bus(_) => return,
            HostProcess::Sentinel(id) => return self.sentinel_accepts(id, conn),
            HostProcess::Node(_) | HostProcess::Client(_) => {}
        }
        let node = &mut self.state.nodes[host.0 as usize];
        match node.server.accept(peer, &node.config) {
            Some(slot) => {
                set_slot(&mut node.slots, slot.0, conn);
                self.state
                    .net
                    .set_cookie(conn, ConnectionSide::Acceptor, slot.0);
            }
            // The kernel has completed the handshake, but only the process can reject a connection.
            None if node.stopped > 0 => {
                node.excess.push(conn);
                (self.state.net).set_cookie(conn, ConnectionSide::Acceptor, EXCESS_COOKIE);
            }
            None => self.reject_connection(conn, sched),
        }
    }

    /// Closes a connection beyond `maxclients` (`acceptCommonHandler`, 8.0.1, networking.c:1403).
    fn reject_connection(&mut self, conn: ConnId, sched: &mut Scheduler) {
        let now = sched.now();
        let peer = self.state.net.host(conn, ConnectionSide::Initiator);
        if matches!(self.owner_of(peer), HostProcess::Client(_)) {
            let (tag, reply) = (RequestTag::PUSHED, Reply::Error(ErrorKind::MaxClients));
            let message = Message::Reply { tag, reply };
            self.transmit(now, (conn, ConnectionSide::Acceptor), message, sched);
        }
        self.state
            .net
            .close(sched, now, conn, ConnectionSide::Acceptor);
    }

    /// Rejects the connections that exceeded `maxclients` during a pause, unless the process is
    /// still stopped.
    pub(super) fn reject_excess_connections(&mut self, id: NodeId, sched: &mut Scheduler) {
        let node = self.node(id);
        if node.stopped > 0 {
            return;
        }
        for conn in std::mem::take(&mut node.excess) {
            if self.state.net.can_send(conn, ConnectionSide::Acceptor) {
                self.reject_connection(conn, sched);
            }
        }
    }

    fn connected(&mut self, conn: ConnId, sched: &mut Scheduler) {
        let (to, from, cookie) = self.state.net.receiver(conn, ConnectionSide::Initiator);
        self.emit_tcp(TcpEvent::Connected { conn, from, to }, sched);
        match self.owner_of(from) {
            HostProcess::Node(id) => {
                let connected = Input::LinkConnected(PrimaryLinkId(cookie));
                self.node(id).server.deliver(connected);
                self.node_ready(id, sched);
            }
            HostProcess::Bus(id) => self.bus_input(
                id,
                conn,
                ConnectionSide::Initiator,
                BusEvent::Connected,
                sched,
            ),
            HostProcess::Client(id) => {
                let slot = client::ConnSlot(cookie);
                self.client_input(id, client::Input::Connected(slot), sched);
            }
            HostProcess::Sentinel(id) => {
                let slot = sentinel::ConnSlot(cookie);
                self.sentinel_input(id, sentinel::Input::Connected(slot), sched);
            }
        }
    }

    fn connect_failed(&mut self, conn: ConnId, why: ConnectFailure, sched: &mut Scheduler) {
        let (to, from, cookie) = self.state.net.receiver(conn, ConnectionSide::Initiator);
        self.emit_tcp(TcpEvent::ConnectFailed { from, to, why }, sched);
        match self.owner_of(from) {
            HostProcess::Node(id) => {
                let node = self.node(id);
                node.forget_link(PrimaryLinkId(cookie));
                node.server
                    .deliver(Input::LinkFailed(PrimaryLinkId(cookie), why));
                self.node_ready(id, sched);
            }
            HostProcess::Bus(id) => {
                self.bus_input(id, conn, ConnectionSide::Initiator, BusEvent::Failed, sched)
            }
            HostProcess::Client(id) => {
                let slot = client::ConnSlot(cookie);
                self.forget_client_slot(id, slot);
                self.client_input(id, client::Input::ConnectFailed(slot, why), sched);
            }
            HostProcess::Sentinel(id) => {
                self.sentinel_disconnected(id, sentinel::ConnSlot(cookie), sched)
            }
        }
    }

    /// Delivers everything that has arrived at one end of a connection.
    fn arrivals(&mut self, conn: ConnId, side: ConnectionSide, sched: &mut Scheduler) {
        let end = self.inbound(conn, side);
        while let Some((received, more)) = self.state.net.receive(sched, conn, side) {
            match received {
                Ok((sent_at, message)) => {
                    self.deliver(end, sent_at, message, sched);
                }
                Err(how) => self.closed(end, how, sched),
            }
            if more == MoreArrivalsHint::No {
                break;
            }
        }
        self.all_arrived(self.owner_of(end.to), sched);
    }

    /// The fast path for [`NetEvent::Arrives`], the most frequent event. It is compiled once per
    /// side, and falls back to the general path unless exactly one message is due.
    #[inline(never)]
    pub(super) fn arrives<const AT_ACCEPTOR: bool>(&mut self, conn: ConnId, sched: &mut Scheduler) {
        let side = if AT_ACCEPTOR {
            ConnectionSide::Acceptor
        } else {
            ConnectionSide::Initiator
        };
        let end = self.inbound(conn, side);
        let Some((sent_at, message)) = self.state.net.receive_single(sched, conn, side) else {
            return self.net_event(NetEvent::Arrives(conn, side), sched);
        };
        let owner = self.deliver(end, sent_at, message, sched);
        self.all_arrived(owner, sched);
    }

    /// Traces a message and hands it to its receiver, which is returned.
    #[inline(always)]
    fn deliver(
        &mut self,
        end: ReceivingEndpoint,
        sent_at: Time,
        message: Message,
        sched: &mut Scheduler,
    ) -> HostProcess {
        let (conn, side, to, cookie) = (end.conn, end.side, end.to, end.cookie);
        let state = &mut *self.state;
        let delivered = end.delivered(sent_at, message);
        (state.recorder).record_net(&mut self.sink, sched.now(), &delivered);
        let owner = state.owner_of(to);
        match (owner, &message) {
            (HostProcess::Node(id), _) => {
                let node = &mut state.nodes[usize::from(id.0)];
                if let Some(awaited) = node.receive(side, cookie, &message, sched.now()) {
                    self.trigger(Trigger::Receives(id, awaited), sched);
                }
            }
            (HostProcess::Client(id), &Message::Reply { tag, ref reply }) => {
                self.client_reply(id, client::ConnSlot(cookie), tag, reply, sched);
            }
            (HostProcess::Bus(id), &Message::Bus(message)) => {
                self.queue_bus_event(id, conn, side, BusEvent::Message(message), sched);
            }
            (HostProcess::Sentinel(id), &Message::Reply { tag, reply }) => {
                let slot = sentinel::ConnSlot(cookie);
                self.sentinel_input(id, sentinel::Input::Reply(slot, tag, reply), sched);
            }
            (HostProcess::Sentinel(id), &Message::Request(request)) => {
                let slot = sentinel::IncomingConnSlot(cookie);
                self.sentinel_input(id, sentinel::Input::Request(slot, request), sched);
            }
            (HostProcess::Client(_) | HostProcess::Bus(_) | HostProcess::Sentinel(_), _) => {}
        }
        owner
    }

    /// Starts a server's turn after the last delivery, so that it reads them all at once.
    #[inline]
    fn all_arrived(&mut self, at: HostProcess, sched: &mut Scheduler) {
        match at {
            HostProcess::Node(id) | HostProcess::Bus(id) => self.node_ready(id, sched),
            HostProcess::Client(_) | HostProcess::Sentinel(_) => {}
        }
    }

    fn closed(&mut self, end: ReceivingEndpoint, how: CloseReason, sched: &mut Scheduler) {
        let (conn, side, to, cookie) = (end.conn, end.side, end.to, end.cookie);
        self.emit_tcp(end.closed(how), sched);
        match (self.owner_of(to), side) {
            (HostProcess::Node(id), ConnectionSide::Acceptor) if cookie == EXCESS_COOKIE => {
                self.node(id).excess.retain(|other| *other != conn);
            }
            (HostProcess::Node(id), ConnectionSide::Acceptor) => {
                let node = self.node(id);
                let slot = ConnSlot(cookie);
                if let Some(conn) = node.slots.get_mut(cookie as usize) {
                    *conn = None;
                }
                if node.handover == Some(slot) {
                    node.handover = None;
                }
                node.server.deliver(Input::Closed(slot, how));
            }
            (HostProcess::Node(id), ConnectionSide::Initiator) => {
                let node = self.node(id);
                node.forget_link(PrimaryLinkId(cookie));
                node.server
                    .deliver(Input::LinkClosed(PrimaryLinkId(cookie)));
            }
            (HostProcess::Bus(id), _) => {
                self.queue_bus_event(id, conn, side, BusEvent::Closed, sched);
            }
            (HostProcess::Client(id), _) => {
                let slot = client::ConnSlot(cookie);
                self.forget_client_slot(id, slot);
                self.client_input(id, client::Input::Closed(slot, how), sched);
            }
            (HostProcess::Sentinel(id), ConnectionSide::Initiator) => {
                self.sentinel_disconnected(id, sentinel::ConnSlot(cookie), sched);
            }
            (HostProcess::Sentinel(id), ConnectionSide::Acceptor) => {
                self.sentinel_left(id, sentinel::IncomingConnSlot(cookie), sched);
            }
        }
    }
}
