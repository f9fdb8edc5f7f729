//! Dispatch of network events to servers, cluster bus ports, clients and Sentinels.

use super::bus::BusNews;
use super::{Party, Pending, Session};
use crate::trace::Event as TraceEvent;
use rebound_client as client;
use rebound_net::{
    Arrival, Closing, ConnId, ConnectFailure, HostId, More, NetEvent, Note as NetNote, Notice,
    Parcel, Side,
};
use rebound_scenario::scenario::Trigger;
use rebound_server::sentinel;
use rebound_server::valkey::{ConnSlot, ErrorKind, Input, LinkNo, Message, Reply, Tag};

impl Session<'_> {
    /// Handles a network event on the general path.
    #[inline(never)]
    pub(super) fn net_event(&mut self, event: NetEvent, agenda: &mut Pending) {
        if let Some(notice) = self.state.net.handle(agenda, event) {
            self.notice(notice, agenda);
        }
    }

    /// Passes a network notice to a modelled process.
    #[inline(always)]
    pub(super) fn notice(&mut self, notice: Notice, agenda: &mut Pending) {
        match notice {
            Notice::Arrivals(conn, side) => self.arrivals(conn, side, agenda),
            Notice::Accepted(conn) => self.accepted(conn, agenda),
            Notice::Connected(conn) => self.connected(conn, agenda),
            Notice::ConnectFailed(conn, why) => self.connect_failed(conn, why, agenda),
        }
    }

    /// Offers an accepted connection to its server, which closes it if `maxclients` is reached.
    fn accepted(&mut self, conn: ConnId, agenda: &mut Pending) {
        let peer = self.state.net.host(conn, Side::Initiator);
        let host = self.state.net.host(conn, Side::Acceptor);
        match self.party(host) {
            Party::Bus(id) => return self.bus_accepts(id, conn, agenda),
            Party::Sentinel(id) => return self.sentinel_accepts(id, conn),
            Party::Node(_) | Party::Client(_) => {}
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
                let now = agenda.now();
                // `acceptCommonHandler` (8.0.1, networking.c); the model's clients would not read it.
                if self.guests.is_some() && matches!(self.party(peer), Party::Client(_)) {
                    let (tag, reply) = (Tag::PUSHED, Reply::Error(ErrorKind::MaxClients));
                    self.transmit(
                        now,
                        (conn, Side::Acceptor),
                        Message::Reply { tag, reply },
                        agenda,
                    );
                }
                self.state.net.close(agenda, now, conn, Side::Acceptor);
            }
        }
    }

    fn connected(&mut self, conn: ConnId, agenda: &mut Pending) {
        let now = agenda.now();
        let from = self.state.net.host(conn, Side::Initiator);
        let to = self.state.net.host(conn, Side::Acceptor);
        self.emit(now, &TraceEvent::Net(NetNote::Connected { conn, from, to }));
        let cookie = self.state.net.cookie(conn, Side::Initiator);
        match self.party(from) {
            Party::Node(id) => {
                self.node(id)
                    .server
                    .deliver(Input::LinkConnected(LinkNo(cookie)));
                self.node_ready(id, agenda);
            }
            Party::Bus(id) => self.bus_input(id, conn, Side::Initiator, BusNews::Connected, agenda),
            Party::Client(id) => {
                self.client_input(
                    id,
                    client::Input::Connected(client::ConnSlot(cookie)),
                    agenda,
                );
            }
            Party::Sentinel(id) => {
                let slot = sentinel::ConnSlot(cookie);
                self.sentinel_input(id, sentinel::Input::Connected(slot), agenda);
            }
        }
    }

    fn connect_failed(&mut self, conn: ConnId, why: ConnectFailure, agenda: &mut Pending) {
        let now = agenda.now();
        let from = self.state.net.host(conn, Side::Initiator);
        let to = self.state.net.host(conn, Side::Acceptor);
        let cookie = self.state.net.cookie(conn, Side::Initiator);
        self.emit(
            now,
            &TraceEvent::Net(NetNote::ConnectFailed { from, to, why }),
        );
        match self.party(from) {
            Party::Node(id) => {
                let node = self.node(id);
                node.forget_link(LinkNo(cookie));
                node.server.deliver(Input::LinkFailed(LinkNo(cookie), why));
                self.node_ready(id, agenda);
            }
            Party::Bus(id) => self.bus_input(id, conn, Side::Initiator, BusNews::Failed, agenda),
            Party::Client(id) => {
                let slot = client::ConnSlot(cookie);
                self.forget_client_slot(id, slot);
                self.client_input(id, client::Input::ConnectFailed(slot, why), agenda);
            }
            Party::Sentinel(id) => self.sentinel_loses(id, sentinel::ConnSlot(cookie), agenda),
        }
    }

    /// Delivers everything that has arrived at one end of a connection.
    fn arrivals(&mut self, conn: ConnId, side: Side, agenda: &mut Pending) {
        let (from, to, cookie) = self.state.net.receiver(conn, side);
        while let Some((arrival, more)) = self.state.net.take(agenda, conn, side) {
            match arrival {
                Arrival::Message(parcel) => {
                    self.deliver(parcel, (conn, side), (from, to, cookie), agenda);
                }
                Arrival::Closed(how) => {
                    self.emit(
                        agenda.now(),
                        &TraceEvent::Net(NetNote::Closed {
                            conn,
                            from,
                            to,
                            how,
                        }),
                    );
                    self.closed(self.party(to), (conn, side), cookie, how, agenda);
                }
            }
            if more == More::No {
                break;
            }
        }
        self.all_arrived(self.party(to), agenda);
    }

    /// The fast path for [`NetEvent::Arrives`], the most frequent event. It is compiled once per
    /// side, and falls back to the general path unless exactly one message is due.
    #[inline(never)]
    pub(super) fn arrives<const AT_ACCEPTOR: bool>(&mut self, conn: ConnId, agenda: &mut Pending) {
        let side = if AT_ACCEPTOR {
            Side::Acceptor
        } else {
            Side::Initiator
        };
        let (from, to, cookie) = self.state.net.receiver(conn, side);
        let Some(parcel) = self.state.net.take_single(agenda, conn, side) else {
            return self.net_event(NetEvent::Arrives(conn, side), agenda);
        };
        let party = self.deliver(parcel, (conn, side), (from, to, cookie), agenda);
        self.all_arrived(party, agenda);
    }

    /// Traces a message and hands it to its receiver, which is returned.
    #[inline(always)]
    fn deliver(
        &mut self,
        parcel: Parcel,
        (conn, side): (ConnId, Side),
        (from, to, cookie): (HostId, HostId, u32),
        agenda: &mut Pending,
    ) -> Party {
        let state = &mut *self.state;
        let (sent_at, message) = state.net.read(parcel);
        let way = (conn, from, to);
        (state.recorder).note_delivery(&mut self.sink, agenda.now(), way, sent_at, message);
        let party = state.party(to);
        match (party, message) {
            (Party::Node(id), _) => {
                let node = &mut state.nodes[usize::from(id.0)];
                if let Some(awaited) = node.receive(side, cookie, message) {
                    self.trigger(Trigger::Receives(id, awaited), agenda);
                }
            }
            (Party::Client(id), &Message::Reply { tag, ref reply }) => {
                let reply = *reply;
                self.client_reply(id, client::ConnSlot(cookie), tag, &reply, agenda);
            }
            (Party::Bus(id), &Message::Bus(message)) => {
                self.bus_hears(id, conn, side, BusNews::Message(message));
            }
            (Party::Sentinel(id), &Message::Reply { tag, reply }) => {
                let slot = sentinel::ConnSlot(cookie);
                self.sentinel_input(id, sentinel::Input::Reply(slot, tag, reply), agenda);
            }
            (Party::Sentinel(id), &Message::Request(request)) => {
                let slot = sentinel::PeerSlot(cookie);
                self.sentinel_input(id, sentinel::Input::Request(slot, request), agenda);
            }
            (Party::Client(_) | Party::Bus(_) | Party::Sentinel(_), _) => {}
        }
        party
    }

    /// Starts a server's turn after the last delivery, so that it reads them all at once.
    #[inline(always)]
    fn all_arrived(&mut self, at: Party, agenda: &mut Pending) {
        match at {
            Party::Node(id) | Party::Bus(id) => self.node_ready(id, agenda),
            Party::Client(_) | Party::Sentinel(_) => {}
        }
    }

    fn closed(
        &mut self,
        party: Party,
        (conn, side): (ConnId, Side),
        cookie: u32,
        how: Closing,
        agenda: &mut Pending,
    ) {
        match (party, side) {
            (Party::Node(id), Side::Acceptor) => {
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
            (Party::Node(id), Side::Initiator) => {
                let node = self.node(id);
                node.forget_link(LinkNo(cookie));
                node.server.deliver(Input::LinkClosed(LinkNo(cookie)));
            }
            (Party::Bus(id), _) => self.bus_hears(id, conn, side, BusNews::Closed),
            (Party::Client(id), _) => {
                let slot = client::ConnSlot(cookie);
                self.forget_client_slot(id, slot);
                self.client_input(id, client::Input::Closed(slot, how), agenda);
            }
            (Party::Sentinel(id), Side::Initiator) => {
                self.sentinel_loses(id, sentinel::ConnSlot(cookie), agenda);
            }
            (Party::Sentinel(id), Side::Acceptor) => {
                self.sentinel_left(id, sentinel::PeerSlot(cookie), agenda);
            }
        }
    }
}
