//! Traces the events of the network, and passes each to the owner of its socket.

use super::process::{HostOwner, SocketOwner, with_owner};
use super::{ActiveRun, Scheduler};
use rebound_client::ConnSlot;
use rebound_engine::Time;
use rebound_net::{
    CloseReason, ConnId, ConnectFailure, ConnectionSide, HostId, MoreArrivalsHint, NetEvent,
    NetworkNotification, TcpEvent,
};
use rebound_scenario::scenario::programs::sockets::{PeerArrival, SynResponse};
use rebound_server::valkey::Message;

/// The receiving end of a connection.
#[derive(Copy, Clone)]
pub(super) struct ReceivingEndpoint {
    pub(super) conn: ConnId,
    pub(super) side: ConnectionSide,
    from: HostId,
    to: HostId,
    /// The number by which the receiver knows the connection.
    pub(super) cookie: u32,
}

impl ReceivingEndpoint {
    pub(super) fn closed_event(self, how: CloseReason) -> TcpEvent<Message> {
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
    pub(super) fn receiving_endpoint(
        &self,
        conn: ConnId,
        side: ConnectionSide,
    ) -> ReceivingEndpoint {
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
    pub(super) fn handle_net_event(&mut self, event: NetEvent, sched: &mut Scheduler) {
        // The receiver may drop or refuse a SYN, which the network must know before it answers.
        if let NetEvent::SynArrives(conn) = event {
            let host = self.state.net.host(conn, ConnectionSide::Acceptor);
            if with_owner!(self.state.owner_of(host), owner => owner.is_backlog_full(self, host)) {
                return self.state.net.drop_syn(sched, conn);
            }
            if self.is_between_programs(conn) && self.state.net.is_open(conn) {
                match self.answer_peer_syn(conn) {
                    SynResponse::Accept => {}
                    SynResponse::Refuse => self.state.net.miss_host(sched, conn, true),
                    SynResponse::Drop => return self.state.net.drop_syn(sched, conn),
                }
            }
        }

        match self.state.net.handle(sched, event) {
            None => {}
            Some(NetworkNotification::Arrivals(conn, side)) => {
                self.deliver_arrivals(conn, side, sched)
            }
            Some(NetworkNotification::Accepted(conn)) => {
                let host = self.state.net.host(conn, ConnectionSide::Acceptor);
                with_owner!(self.state.owner_of(host), owner => owner.accept(self, conn, sched));
            }
            Some(NetworkNotification::Connected(conn)) => {
                self.on_connect_outcome(conn, Ok(()), sched)
            }
            Some(NetworkNotification::ConnectFailed(conn, why)) => {
                self.on_connect_outcome(conn, Err(why), sched);
            }
        }
    }

    fn on_connect_outcome(
        &mut self,
        conn: ConnId,
        outcome: Result<(), ConnectFailure>,
        sched: &mut Scheduler,
    ) {
        let end = self.receiving_endpoint(conn, ConnectionSide::Initiator);
        if self.is_between_programs(conn) {
            return self.deliver_from_peer(conn, end.side, PeerArrival::Connected(outcome), sched);
        }

        // The trace names a connection from its initiator, which is the receiver here.
        let from = end.to;
        let to = end.from;
        let event = match outcome {
            Ok(()) => TcpEvent::Connected { conn, from, to },
            Err(why) => TcpEvent::ConnectFailed { from, to, why },
        };

        // The record does not say which of a real client's connections it concerns.
        if self.external.is_some()
            && self
                .state
                .plan
                .client_at(from)
                .is_some_and(|client| self.state.plan.is_external(client))
        {
            self.sink.inner.external_connection(ConnSlot(end.cookie));
        }
        self.emit_tcp(event, sched);
        with_owner!(self.state.owner_of(from), owner => {
            owner.connected(self, end, outcome, sched);
            owner.poll(self, sched);
        });
    }

    /// Delivers everything that has arrived at one end of a connection.
    fn deliver_arrivals(&mut self, conn: ConnId, side: ConnectionSide, sched: &mut Scheduler) {
        let end = self.receiving_endpoint(conn, side);
        let owner = self.state.owner_of(end.to);
        while let Some((received, more)) = self.state.net.receive(sched, conn, side) {
            match received {
                Ok((sent_at, message)) => {
                    self.trace_delivery(end, sent_at, message, sched);
                    with_owner!(owner, owner => owner.receive(self, end, &message, sched));
                }
                Err(how) => {
                    self.emit_tcp(end.closed_event(how), sched);
                    with_owner!(owner, owner => owner.closed(self, end, how, sched));
                }
            }
            if more == MoreArrivalsHint::No {
                break;
            }
        }
        with_owner!(owner, owner => owner.poll(self, sched));
    }

    /// The fast path for [`NetEvent::Arrives`], the most frequent event. It is compiled once per
    /// side, and falls back to the general path unless exactly one message is due.
    #[inline(never)]
    pub(super) fn deliver_arrivals_fast<const AT_ACCEPTOR: bool>(
        &mut self,
        conn: ConnId,
        sched: &mut Scheduler,
    ) {
        let side = if AT_ACCEPTOR {
            ConnectionSide::Acceptor
        } else {
            ConnectionSide::Initiator
        };
        let end = self.receiving_endpoint(conn, side);
        let Some((sent_at, message)) = self.state.net.receive_single(sched, conn, side) else {
            return self.handle_net_event(NetEvent::Arrives(conn, side), sched);
        };
        self.trace_delivery(end, sent_at, message, sched);
        with_owner!(self.state.owner_of(end.to), owner => {
            owner.receive(self, end, &message, sched);
            owner.poll(self, sched);
        });
    }

    #[inline(always)]
    fn trace_delivery(
        &mut self,
        end: ReceivingEndpoint,
        sent_at: Time,
        message: Message,
        sched: &Scheduler,
    ) {
        let delivered = TcpEvent::Delivered {
            conn: end.conn,
            from: end.from,
            to: end.to,
            message,
            sent_at,
        };
        (self.state.recorder).record_net(&mut self.sink, sched.now(), &delivered);
    }
}
