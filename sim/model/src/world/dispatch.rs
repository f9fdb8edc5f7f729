//! Dispatch of network events to servers, cluster bus ports, clients and Sentinels.

use super::bus::BusEvent;
use super::{ActiveRun, HostOwner, Scheduler};
use crate::trace::Event as TraceEvent;
use rebound_client as client;
use rebound_engine::Time;
use rebound_net::{
    CloseReason, ConnId, ConnectFailure, HostId, More, NetEvent, Notice, Side, TcpEvent,
};
use rebound_scenario::scenario::Trigger;
use rebound_server::sentinel;
use rebound_server::valkey::{ConnSlot, ErrorKind, Input, LinkNo, Message, Reply, Tag};

/// The receiving end of a connection.
#[derive(Copy, Clone)]
struct Inbound {
    conn: ConnId,
    side: Side,
    from: HostId,
    to: HostId,
    /// The number by which the receiver knows the connection.
    cookie: u32,
}

impl ActiveRun<'_> {
    #[inline(always)]
    fn inbound(&self, conn: ConnId, side: Side) -> Inbound {
        let (from, to, cookie) = self.state.net.receiver(conn, side);
        Inbound {
            conn,
            side,
            from,
            to,
            cookie,
        }
    }

    /// Handles a network event on the general path.
    #[inline(never)]
    pub(super) fn net_event(&mut self, event: NetEvent, scheduler: &mut Scheduler) {
        if let Some(notice) = self.state.net.handle(scheduler, event) {
            self.notice(notice, scheduler);
        }
    }

    /// Passes a network notice to a modelled process.
    #[inline(always)]
    pub(super) fn notice(&mut self, notice: Notice, scheduler: &mut Scheduler) {
        match notice {
            Notice::Arrivals(conn, side) => self.arrivals(conn, side, scheduler),
            Notice::Accepted(conn) => self.accepted(conn, scheduler),
            Notice::Connected(conn) => self.connected(conn, scheduler),
            Notice::ConnectFailed(conn, why) => self.connect_failed(conn, why, scheduler),
        }
    }

    /// Offers an accepted connection to its server, which closes it if `maxclients` is reached.
    fn accepted(&mut self, conn: ConnId, scheduler: &mut Scheduler) {
        let peer = self.state.net.host(conn, Side::Initiator);
        let host = self.state.net.host(conn, Side::Acceptor);
        match self.owner_of(host) {
            HostOwner::Bus(id) => return self.bus_accepts(id, conn, scheduler),
            HostOwner::Sentinel(id) => return self.sentinel_accepts(id, conn),
            HostOwner::Node(_) | HostOwner::Client(_) => {}
        }
        let node = &mut self.state.nodes[host.0 as usize];
        match node.server.accept(peer, &node.config) {
            Some(slot) => {
                let index = slot.0 as usize;
                if index >= node.slots.len() {
                    node.slots.resize(index + 1, None);
                }
                node.slots[index] = Some(conn);
                self.state.net.set_cookie(conn, Side::Acceptor, slot.0);
            }
            None => {
                let now = scheduler.now();
                // `acceptCommonHandler` (8.0.1, networking.c); the model's clients would not read it.
                if self.guests.is_some() && matches!(self.owner_of(peer), HostOwner::Client(_)) {
                    let (tag, reply) = (Tag::PUSHED, Reply::Error(ErrorKind::MaxClients));
                    self.transmit(
                        now,
                        (conn, Side::Acceptor),
                        Message::Reply { tag, reply },
                        scheduler,
                    );
                }
                self.state.net.close(scheduler, now, conn, Side::Acceptor);
            }
        }
    }

    fn connected(&mut self, conn: ConnId, scheduler: &mut Scheduler) {
        let now = scheduler.now();
        let from = self.state.net.host(conn, Side::Initiator);
        let to = self.state.net.host(conn, Side::Acceptor);
        self.emit(
            now,
            &TraceEvent::Net(TcpEvent::Connected { conn, from, to }),
        );
        let cookie = self.state.net.cookie(conn, Side::Initiator);
        match self.owner_of(from) {
            HostOwner::Node(id) => {
                self.node(id)
                    .server
                    .deliver(Input::LinkConnected(LinkNo(cookie)));
                self.node_ready(id, scheduler);
            }
            HostOwner::Bus(id) => {
                self.bus_input(id, conn, Side::Initiator, BusEvent::Connected, scheduler)
            }
            HostOwner::Client(id) => {
                self.client_input(
                    id,
                    client::Input::Connected(client::ConnSlot(cookie)),
                    scheduler,
                );
            }
            HostOwner::Sentinel(id) => {
                let slot = sentinel::ConnSlot(cookie);
                self.sentinel_input(id, sentinel::Input::Connected(slot), scheduler);
            }
        }
    }

    fn connect_failed(&mut self, conn: ConnId, why: ConnectFailure, scheduler: &mut Scheduler) {
        let now = scheduler.now();
        let from = self.state.net.host(conn, Side::Initiator);
        let to = self.state.net.host(conn, Side::Acceptor);
        let cookie = self.state.net.cookie(conn, Side::Initiator);
        self.emit(
            now,
            &TraceEvent::Net(TcpEvent::ConnectFailed { from, to, why }),
        );
        match self.owner_of(from) {
            HostOwner::Node(id) => {
                let node = self.node(id);
                node.forget_link(LinkNo(cookie));
                node.server.deliver(Input::LinkFailed(LinkNo(cookie), why));
                self.node_ready(id, scheduler);
            }
            HostOwner::Bus(id) => {
                self.bus_input(id, conn, Side::Initiator, BusEvent::Failed, scheduler)
            }
            HostOwner::Client(id) => {
                let slot = client::ConnSlot(cookie);
                self.forget_client_slot(id, slot);
                self.client_input(id, client::Input::ConnectFailed(slot, why), scheduler);
            }
            HostOwner::Sentinel(id) => {
                self.sentinel_disconnected(id, sentinel::ConnSlot(cookie), scheduler)
            }
        }
    }

    /// Delivers everything that has arrived at one end of a connection.
    fn arrivals(&mut self, conn: ConnId, side: Side, scheduler: &mut Scheduler) {
        let end = self.inbound(conn, side);
        while let Some((received, more)) = self.state.net.receive(scheduler, conn, side) {
            match received {
                Ok((sent_at, message)) => {
                    self.deliver(end, sent_at, message, scheduler);
                }
                Err(how) => self.closed(end, how, scheduler),
            }
            if more == More::No {
                break;
            }
        }
        self.all_arrived(self.owner_of(end.to), scheduler);
    }

    /// The fast path for [`NetEvent::Arrives`], the most frequent event. It is compiled once per
    /// side, and falls back to the general path unless exactly one message is due.
    #[inline(never)]
    pub(super) fn arrives<const AT_ACCEPTOR: bool>(
        &mut self,
        conn: ConnId,
        scheduler: &mut Scheduler,
    ) {
        let side = if AT_ACCEPTOR {
            Side::Acceptor
        } else {
            Side::Initiator
        };
        let end = self.inbound(conn, side);
        let Some((sent_at, message)) = self.state.net.receive_single(scheduler, conn, side) else {
            return self.net_event(NetEvent::Arrives(conn, side), scheduler);
        };
        let owner = self.deliver(end, sent_at, message, scheduler);
        self.all_arrived(owner, scheduler);
    }

    /// Traces a message and hands it to its receiver, which is returned.
    #[inline(always)]
    fn deliver(
        &mut self,
        end: Inbound,
        sent_at: Time,
        message: Message,
        scheduler: &mut Scheduler,
    ) -> HostOwner {
        let Inbound {
            conn,
            side,
            from,
            to,
            cookie,
        } = end;
        let state = &mut *self.state;
        let delivered = TcpEvent::Delivered {
            conn,
            from,
            to,
            message,
            sent_at,
        };
        (state.recorder).record_net(&mut self.sink, scheduler.now(), &delivered);
        let owner = state.owner_of(to);
        match (owner, &message) {
            (HostOwner::Node(id), _) => {
                let node = &mut state.nodes[usize::from(id.0)];
                if let Some(awaited) = node.receive(side, cookie, &message) {
                    self.trigger(Trigger::Receives(id, awaited), scheduler);
                }
            }
            (HostOwner::Client(id), &Message::Reply { tag, ref reply }) => {
                self.client_reply(id, client::ConnSlot(cookie), tag, reply, scheduler);
            }
            (HostOwner::Bus(id), &Message::Bus(message)) => {
                self.queue_bus_event(id, conn, side, BusEvent::Message(message));
            }
            (HostOwner::Sentinel(id), &Message::Reply { tag, reply }) => {
                let slot = sentinel::ConnSlot(cookie);
                self.sentinel_input(id, sentinel::Input::Reply(slot, tag, reply), scheduler);
            }
            (HostOwner::Sentinel(id), &Message::Request(request)) => {
                let slot = sentinel::PeerSlot(cookie);
                self.sentinel_input(id, sentinel::Input::Request(slot, request), scheduler);
            }
            (HostOwner::Client(_) | HostOwner::Bus(_) | HostOwner::Sentinel(_), _) => {}
        }
        owner
    }

    /// Starts a server's turn after the last delivery, so that it reads them all at once.
    #[inline(always)]
    fn all_arrived(&mut self, at: HostOwner, scheduler: &mut Scheduler) {
        match at {
            HostOwner::Node(id) | HostOwner::Bus(id) => self.node_ready(id, scheduler),
            HostOwner::Client(_) | HostOwner::Sentinel(_) => {}
        }
    }

    fn closed(&mut self, end: Inbound, how: CloseReason, scheduler: &mut Scheduler) {
        let Inbound {
            conn,
            side,
            from,
            to,
            cookie,
        } = end;
        let closed = TcpEvent::Closed {
            conn,
            from,
            to,
            how,
        };
        self.emit(scheduler.now(), &TraceEvent::Net(closed));
        match (self.owner_of(to), side) {
            (HostOwner::Node(id), Side::Acceptor) => {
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
            (HostOwner::Node(id), Side::Initiator) => {
                let node = self.node(id);
                node.forget_link(LinkNo(cookie));
                node.server.deliver(Input::LinkClosed(LinkNo(cookie)));
            }
            (HostOwner::Bus(id), _) => self.queue_bus_event(id, conn, side, BusEvent::Closed),
            (HostOwner::Client(id), _) => {
                let slot = client::ConnSlot(cookie);
                self.forget_client_slot(id, slot);
                self.client_input(id, client::Input::Closed(slot, how), scheduler);
            }
            (HostOwner::Sentinel(id), Side::Initiator) => {
                self.sentinel_disconnected(id, sentinel::ConnSlot(cookie), scheduler);
            }
            (HostOwner::Sentinel(id), Side::Acceptor) => {
                self.sentinel_left(id, sentinel::PeerSlot(cookie), scheduler);
            }
        }
    }
}
