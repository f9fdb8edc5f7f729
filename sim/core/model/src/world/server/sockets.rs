//! The client port of a modelled server, and its connections to its primary and to migration
//! targets.

use super::{ModelledServer, ServerHandle};
use crate::trace::Annotation;
use crate::world::dispatch::ReceivingEndpoint;
use crate::world::process::{HostOwner, SocketOwner};
use crate::world::{ActiveRun, Scheduler, set_slot};
use rebound_engine::Time;
use rebound_net::{CloseReason, ConnId, ConnectFailure, ConnectionSide};
use rebound_scenario::scenario::{Trigger, TriggerMessage};
use rebound_server::valkey::{
    BusDirection, BusLinkEvent, Command, ConnSlot, ErrorKind, Input, Message, NodeId,
    PrimaryLinkId, Reply, RequestTag,
};

/// The cookie of a connection in [`ModelledServer::excess_conns`], which has no [`ConnSlot`].
const EXCESS_COOKIE: u32 = u32::MAX;

impl ModelledServer {
    pub(in crate::world) fn link(&self, link: PrimaryLinkId) -> Option<ConnId> {
        let mut links = self.links.iter();
        links
            .find(|(number, _)| *number == link)
            .map(|(_, conn)| *conn)
    }

    /// Returns the connections on which data has arrived that the server has not read.
    pub(super) fn connections_with_unread_input(&self) -> Vec<ConnId> {
        let inputs = self.server.unread_input().iter();
        let unread = inputs.filter_map(|input| match *input {
            Input::Request(slot, _) => *self.slots.get(slot.0 as usize)?,
            Input::LinkMessage(link, _) => self.link(link),
            Input::Bus(peer, BusLinkEvent::Message(way, _)) => self.bus.as_ref()?.link(peer, way),
            Input::Closed(..)
            | Input::LinkConnected(_)
            | Input::LinkFailed(..)
            | Input::LinkClosed(_)
            | Input::Bus(..)
            | Input::Terminate => None,
        });
        let mut unread: Vec<ConnId> = unread.chain(self.excess_conns.iter().copied()).collect();
        unread.dedup();
        unread
    }

    /// Removes an outgoing connection and returns it.
    pub(super) fn forget_link(&mut self, link: PrimaryLinkId) -> Option<ConnId> {
        let conn = self.link(link);
        self.links.retain(|(number, _)| *number != link);
        conn
    }

    /// Queues a message for the server's next turn. Returns its kind if a trigger can wait for it.
    #[inline(always)]
    fn receive(
        &mut self,
        side: ConnectionSide,
        cookie: u32,
        message: &Message,
        now: Time,
    ) -> Option<TriggerMessage> {
        match side {
            // The connection is beyond `maxclients`, and only waits to be rejected.
            ConnectionSide::Acceptor if cookie == EXCESS_COOKIE => None,
            ConnectionSide::Acceptor => {
                let Message::Request(request) = message else {
                    return None;
                };
                let slot = ConnSlot(cookie);
                let hands_over = matches!(request.command, Command::Psync { failover: true, .. });
                if hands_over {
                    self.handover_slot = Some(slot);
                }
                self.server.deliver(Input::Request(slot, *request));
                hands_over.then_some(TriggerMessage::PsyncFailover)
            }
            ConnectionSide::Initiator => {
                if let Message::Stream(entry) = message {
                    self.record_stream_arrival(PrimaryLinkId(cookie), entry.end.bytes(), now);
                }
                self.server
                    .deliver(Input::LinkMessage(PrimaryLinkId(cookie), *message));

                let Message::Reply { reply, .. } = message else {
                    return None;
                };
                // A newline only keeps the link alive while a full resync is prepared.
                let is_forwarded = message.number().is_some();
                let answers_hand_over = self.server.awaits_psync_failover_reply()
                    && *reply != Reply::NewLine
                    && !is_forwarded;
                answers_hand_over.then_some(TriggerMessage::PsyncFailoverReply)
            }
        }
    }
}

impl SocketOwner for ServerHandle {
    /// Offers the connection to the server, which closes it if `maxclients` is reached.
    fn accept(self, run: &mut ActiveRun<'_>, conn: ConnId, sched: &mut Scheduler) {
        let index = usize::from(self.0.0);
        let side = ConnectionSide::Acceptor;
        let state = &mut *run.state;
        let node = &state.nodes[index];
        let model = &mut state.modelled_servers[index];
        let peer = state.net.host(conn, ConnectionSide::Initiator);
        (state.net).set_keepalive(sched, conn, side, node.config.client_keepalive());

        match model.server.accept(peer, &node.config) {
            Some(slot) => {
                set_slot(&mut model.slots, slot.0, conn);
                state.net.set_cookie(conn, side, slot.0);
            }
            // The kernel has completed the handshake, but only the process can reject a connection.
            None if node.life.is_stopped() => {
                model.excess_conns.push(conn);
                state.net.set_cookie(conn, side, EXCESS_COOKIE);
            }
            None => run.reject_connection(conn, sched),
        }
    }

    fn connected(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        outcome: Result<(), ConnectFailure>,
        _sched: &mut Scheduler,
    ) {
        let model = run.modelled_server(self.0);
        let link = PrimaryLinkId(end.cookie);
        match outcome {
            Ok(()) => model.server.deliver(Input::LinkConnected(link)),
            Err(why) => {
                model.forget_link(link);
                model.server.deliver(Input::LinkFailed(link, why));
            }
        }
    }

    #[inline(always)]
    fn receive(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        message: &Message,
        sched: &mut Scheduler,
    ) {
        assert!(
            run.node_mut(self.0).life.alive,
            "nothing reaches a dead process"
        );
        if let Message::Request(request) = message
            && let Command::ReplConfAck(offset) = request.command
        {
            run.examine_ack(self.0, end.conn, offset.bytes(), sched.now());
        }

        let model = run.modelled_server(self.0);
        if let Some(awaited) = model.receive(end.side, end.cookie, message, sched.now()) {
            run.fire_trigger(Trigger::Receives(self.0, awaited), sched);
        }
    }

    fn closed(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        how: CloseReason,
        _sched: &mut Scheduler,
    ) {
        let model = run.modelled_server(self.0);
        match end.side {
            ConnectionSide::Acceptor if end.cookie == EXCESS_COOKIE => {
                model.excess_conns.retain(|other| *other != end.conn);
            }
            ConnectionSide::Acceptor => {
                let slot = ConnSlot(end.cookie);
                if let Some(conn) = model.slots.get_mut(end.cookie as usize) {
                    *conn = None;
                }
                if model.handover_slot == Some(slot) {
                    model.handover_slot = None;
                }
                model.server.deliver(Input::Closed(slot, how));
            }
            ConnectionSide::Initiator => {
                let link = PrimaryLinkId(end.cookie);
                model.forget_link(link);
                model.server.deliver(Input::LinkClosed(link));
            }
        }
    }

    #[inline(always)]
    fn poll(self, run: &mut ActiveRun<'_>, sched: &mut Scheduler) {
        run.run_or_schedule_turn(self.0, sched);
    }
}

impl ActiveRun<'_> {
    /// Annotates an ACK that would have ended the wait of `FAILOVER`, but for replication PINGs.
    #[cold]
    fn examine_ack(&mut self, id: NodeId, conn: ConnId, offset: u64, now: Time) {
        let server = &self.modelled_server(id).server;
        if !server.is_ack_outdated_by_pings(offset) {
            return;
        }
        let (peer, host, _) = self.state.net.receiver(conn, ConnectionSide::Acceptor);
        if let Some(replica) = self.state.plan.node_at(peer) {
            self.annotate(now, host, &Annotation::OutdatedAck(replica));
        }
    }

    /// Closes a connection beyond `maxclients` (`acceptCommonHandler`, 8.0.1, networking.c:1403).
    fn reject_connection(&mut self, conn: ConnId, sched: &mut Scheduler) {
        let now = sched.now();
        let (peer, host, _) = self.state.net.receiver(conn, ConnectionSide::Acceptor);
        self.annotate(now, host, &Annotation::RefusedConnection(peer));
        if matches!(self.state.owner_of(peer), HostOwner::Client(_)) {
            let message = Message::Reply {
                tag: RequestTag::PUSHED,
                reply: Reply::Error(ErrorKind::MaxClients),
            };
            self.transmit(now, (conn, ConnectionSide::Acceptor), message, sched);
        }
        self.state
            .net
            .close(sched, now, conn, ConnectionSide::Acceptor);
    }

    /// Rejects the connections that exceeded `maxclients` during a pause, unless the process is
    /// still stopped.
    pub(super) fn reject_excess_connections(&mut self, id: NodeId, sched: &mut Scheduler) {
        if self.node_mut(id).life.is_stopped() {
            return;
        }
        for conn in std::mem::take(&mut self.modelled_server(id).excess_conns) {
            if self.state.net.can_send(conn, ConnectionSide::Acceptor) {
                self.reject_connection(conn, sched);
            }
        }
    }

    /// Closes every connection after the data that the last turn has sent, as an orderly exit does.
    pub(super) fn close_connections(&mut self, id: NodeId, at: Time, sched: &mut Scheduler) {
        let model = self.modelled_server(id);
        let accepted = std::mem::take(&mut model.slots).into_iter().flatten();
        let accepted = accepted.map(|conn| (conn, ConnectionSide::Acceptor));
        let opened = std::mem::take(&mut model.links).into_iter();
        let opened = opened.map(|(_, conn)| (conn, ConnectionSide::Initiator));
        for (conn, side) in accepted.chain(opened) {
            self.state.net.close(sched, at, conn, side);
        }
        for peer in (0..self.state.nodes.len() as u16).map(NodeId) {
            for way in [BusDirection::In, BusDirection::Out] {
                self.close_bus_link(id, (peer, way), at, sched);
            }
        }
    }
}
