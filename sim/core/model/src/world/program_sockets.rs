//! The TCP of programs beyond requests and replies: socket options, acknowledgements, half-closed
//! connections, and connections between programs.
//!
//! Acknowledgements and half-closes are polled between events. Only runs with external clients do
//! that, so the delivery of a message pays nothing for them.

use rebound_engine::Time;
use rebound_net::{CloseReason, ConnId, ConnectionSide};
use rebound_scenario::scenario::programs::ProgramInput;
use rebound_scenario::scenario::programs::sockets::{
    DeliveryProgress, EndpointAction, HALF_CLOSE, PeerArrival, ProgramEndpoint, SynResponse,
};

use super::process::{HostOwner, SocketOwner, with_owner};
use super::{ActiveRun, Scheduler};
use crate::real::{Input, SocketId};
use ConnectionSide::{Acceptor, Initiator};

impl ActiveRun<'_> {
    pub(super) fn acceptor_of(&self, conn: ConnId) -> HostOwner {
        self.state.owner_of(self.state.net.host(conn, Acceptor))
    }

    /// Carries out what a program has done with one of its sockets.
    pub(super) fn apply_endpoint_action(
        &mut self,
        endpoint: ProgramEndpoint,
        action: EndpointAction,
        sched: &mut Scheduler,
    ) {
        let Some(clients) = &mut self.external else {
            return;
        };
        let Some((conn, side)) = clients.locate(endpoint) else {
            return;
        };

        let net = &mut self.state.net;
        let now = sched.now();
        match action {
            EndpointAction::SetKeepalive(options) => net.set_keepalive(sched, conn, side, options),
            EndpointAction::SetTimeLimits(limits) => net.set_time_limits(sched, conn, side, limits),
            EndpointAction::Close => net.close(sched, now, conn, side),
            EndpointAction::Abort => net.abort(sched, now, conn, side),
            EndpointAction::Send(message) if endpoint.peer().is_some() => {
                net.send(sched, now, conn, side, &message)
            }
            EndpointAction::Send(message) => {
                // For a modelled process, `due_half_close` polls for the arrival of this FIN.
                if message == HALF_CLOSE && self.state.real.is_none() {
                    clients.half_closed.push(conn);
                }
                self.transmit(now, (conn, side), message, sched);
            }
            EndpointAction::AwaitHandshake => clients.handshaking.push(conn),
            EndpointAction::OpenWindow(count) => {
                let socket = SocketId(net.cookie(conn, Acceptor));
                if net.can_send(conn, Acceptor)
                    && let HostOwner::Real(process) = self.acceptor_of(conn)
                {
                    self.send_input(process.0, Input::WindowOpened(socket, count), sched);
                }
            }
        }
    }

    /// Returns the end of the latest turn of a connection's modelled server or Sentinel, if that is
    /// running and has read all its input.
    pub(super) fn modelled_acceptor_idle_at(&mut self, conn: ConnId) -> Option<Time> {
        match self.acceptor_of(conn) {
            HostOwner::Server(server) => self.server_idle_at(server.0),
            HostOwner::Sentinel(sentinel) => self.sentinel_idle_at(sentinel.0),
            HostOwner::Bus(_) | HostOwner::Client(_) | HostOwner::Real(_) => None,
        }
    }

    fn delivery_progress(&mut self, end: Option<(ConnId, ConnectionSide)>) -> DeliveryProgress {
        let Some((conn, side)) = end.filter(|(conn, _)| self.state.net.is_open(*conn)) else {
            return DeliveryProgress {
                delivered_before: Time::NEVER,
                is_read: true,
            };
        };
        let is_read = if let HostOwner::Real(_) = self.acceptor_of(conn) {
            !self.has_unread_real_input(SocketId(self.state.net.cookie(conn, Acceptor)))
        } else {
            self.modelled_acceptor_idle_at(conn).is_some()
        };
        DeliveryProgress {
            delivered_before: self.state.net.oldest_unacknowledged(conn, side),
            is_read,
        }
    }

    /// Lets the programs ask how far their writes have got.
    pub(super) fn acknowledge_program_writes(&mut self, until: Time) {
        if let Some(mut clients) = self.external.take() {
            clients.collect_acknowledgements(until, |end| self.delivery_progress(end));
            self.external = Some(clients);
        }
    }

    /// Returns a half-closed connection whose FIN a modelled process reads next, and when it does.
    pub(super) fn due_half_close(&mut self) -> Option<(ConnId, Time)> {
        let net = &self.state.net;
        let waiting = &mut self.external.as_mut()?.half_closed;
        waiting.retain(|conn| net.can_send(*conn, Initiator) && net.can_send(*conn, Acceptor));

        let arrived: Vec<_> = waiting
            .iter()
            .copied()
            .filter(|conn| net.undelivered(*conn, Initiator) == 0)
            .collect();
        arrived
            .into_iter()
            .find_map(|conn| Some((conn, self.modelled_acceptor_idle_at(conn)?)))
    }

    /// Makes a modelled process close a connection at the end of its input, as `readQueryFromClient`
    /// does. That also ends a blocked command.
    pub(super) fn answer_half_close(&mut self, conn: ConnId, at: Time, sched: &mut Scheduler) {
        let end = self.receiving_endpoint(conn, Acceptor);
        self.emit_tcp(end.closed_event(CloseReason::Fin), sched);
        self.state.net.close(sched, at, conn, Acceptor);
        with_owner!(self.acceptor_of(conn), owner => {
            owner.closed(self, end, CloseReason::Fin, sched);
            owner.poll(self, sched);
        });
    }

    pub(super) fn dial_peer(&mut self, program: usize, peer: usize, sched: &mut Scheduler) {
        let from = self.program_host(program);
        let to = self.program_host(peer);
        if let Some(clients) = &mut self.external {
            let number = clients.between_programs.len() as u32;
            let conn = self.state.net.connect(sched, sched.now(), from, to, number);
            clients.between_programs.push(conn);
        }
    }

    /// Returns whether both ends of a connection are programs.
    pub(super) fn is_between_programs(&self, conn: ConnId) -> bool {
        self.external.is_some() && matches!(self.acceptor_of(conn), HostOwner::Client(_))
    }

    /// Returns the reaction of a program's kernel to the SYN of another program.
    pub(super) fn answer_peer_syn(&self, conn: ConnId) -> SynResponse {
        let number = self.state.net.cookie(conn, Initiator);
        match &self.external {
            Some(clients) => clients.external.answer_syn(number),
            None => SynResponse::Refuse,
        }
    }

    #[cold]
    pub(super) fn deliver_from_peer(
        &mut self,
        conn: ConnId,
        side: ConnectionSide,
        arrival: PeerArrival,
        sched: &Scheduler,
    ) {
        let endpoint = ProgramEndpoint::of_peers(self.state.net.cookie(conn, Initiator), side);
        if let Some(program) = self.state.plan.program_at(self.state.net.host(conn, side)) {
            self.control_program(program, ProgramInput::Peer(endpoint, arrival), sched);
        }
    }
}
