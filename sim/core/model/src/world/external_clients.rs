//! Connects real client programs, live or recorded, to the simulated network.

use super::control::RunController;
use super::{ActiveRun, Scheduler};
use crate::trace::Event as TraceEvent;
use rebound_client::{ClientId, ConnSlot, Effect, Input};
use rebound_engine::Time;
use rebound_net::{ConnId, ConnectFailure, ConnectionSide, TcpEvent};
use rebound_scenario::scenario::external_clients::{Effects, ExternalClients};
use rebound_scenario::scenario::programs::requests::RequestStage;
use rebound_scenario::scenario::programs::sockets::{
    DeliveryProgress, PeerArrival, ProgramEndpoint,
};
use rebound_server::valkey::{Addr, ExternalCommandHandler, Message, WriteId};

/// The external clients of a run, with their connections.
pub(super) struct ExternalClientConnections<'a> {
    pub(super) external: &'a mut dyn ExternalClients,
    pub(super) controller: Option<&'a mut dyn RunController>,
    /// Indexed by [`ConnSlot`].
    slots: Vec<Option<ConnId>>,
    /// Indexed by the number in a [`ProgramEndpoint`].
    pub(super) between_programs: Vec<ConnId>,
    /// The half-closed connections that a modelled process has yet to close.
    pub(super) half_closed: Vec<ConnId>,
    /// The connections whose TLS handshake waits for the server's process.
    pub(super) handshaking: Vec<ConnId>,
}

/// One end of a connection of the network.
type NetworkEnd = (ConnId, ConnectionSide);

fn locate_in(
    slots: &[Option<ConnId>],
    between_programs: &[ConnId],
    endpoint: ProgramEndpoint,
) -> Option<NetworkEnd> {
    use ConnectionSide::{Acceptor, Initiator};
    Some(match endpoint {
        ProgramEndpoint::ToServer(slot) => (slots[slot as usize]?, Initiator),
        ProgramEndpoint::ToPeer(number) => (between_programs[number as usize], Initiator),
        ProgramEndpoint::FromPeer(number) => (between_programs[number as usize], Acceptor),
    })
}

impl<'a> ExternalClientConnections<'a> {
    pub(super) fn new(external: &'a mut dyn ExternalClients) -> ExternalClientConnections<'a> {
        ExternalClientConnections {
            external,
            controller: None,
            slots: Vec::new(),
            between_programs: Vec::new(),
            half_closed: Vec::new(),
            handshaking: Vec::new(),
        }
    }

    /// Returns the connection of an endpoint, unless it led to a server and has been closed.
    pub(super) fn locate(&self, endpoint: ProgramEndpoint) -> Option<NetworkEnd> {
        locate_in(&self.slots, &self.between_programs, endpoint)
    }

    pub(super) fn collect_acknowledgements(
        &mut self,
        until: Time,
        mut progress: impl FnMut(Option<NetworkEnd>) -> DeliveryProgress,
    ) {
        self.external
            .collect_acknowledgements(until, &mut |endpoint| {
                progress(locate_in(&self.slots, &self.between_programs, endpoint))
            });
    }

    /// Returns the module through which servers execute these clients' commands. Their writes get
    /// IDs from `next_write` on.
    #[cold]
    pub(super) fn command_handler(
        &mut self,
        next_write: WriteId,
    ) -> &mut dyn ExternalCommandHandler {
        self.external.skip_write_ids(next_write);
        self.external
    }
}

impl ActiveRun<'_> {
    /// Hands the external clients an input, or lets them take their next step if there is none.
    /// Then applies their effects.
    #[cold]
    pub(super) fn run_external_turn(&mut self, input: Option<Input>, sched: &mut Scheduler) {
        // The request is looked up before the clients see its reply, while it is still open.
        let answered = if let Some(Input::Reply(slot, tag, reply)) = input {
            self.external_connection(slot)
                .and_then(|conn| self.request_in(conn, &Message::Reply { tag, reply }))
        } else {
            None
        };
        let Some(mut clients) = self.external.take() else {
            return;
        };

        let now = sched.now();
        let mut effects = Effects::new();
        match input {
            Some(input) => clients.external.handle(now, input, &mut effects),
            None => clients.external.step(now, &mut effects),
        }

        // The list can grow meanwhile, because a dial without a target is refused at once.
        let first_external = self.state.clients.len() as u32;
        let mut applied = 0;
        while let Some(&(client, effect)) = effects.get(applied) {
            applied += 1;
            // In the trace, real clients are numbered after the modelled ones.
            let client = ClientId(first_external + client.0);
            match effect {
                Effect::Dial(slot, address) => {
                    let conn = self.dial_from_external(client, slot, address, sched);
                    clients.slots.push(conn);
                    if conn.is_none() {
                        let refused = Input::ConnectFailed(slot, ConnectFailure::Refused);
                        clients.external.handle(now, refused, &mut effects);
                    }
                }
                Effect::Send(slot, request) => {
                    if let Some(conn) = clients.slots[slot.0 as usize] {
                        let message = Message::Request(request);
                        self.transmit(now, (conn, ConnectionSide::Initiator), message, sched);
                    }
                }
                Effect::Close(slot) => {
                    if let Some(conn) = clients.slots[slot.0 as usize].take() {
                        self.state
                            .net
                            .close(sched, now, conn, ConnectionSide::Initiator);
                    }
                }
                Effect::Note(event) => self.emit(now, &TraceEvent::Client(client, event)),
                Effect::WakeAt(_) => unreachable!("external clients have a clock of their own"),
            }
        }

        let event = clients.external.take_program_event();
        self.external = Some(clients);

        while let Some((slot, message)) = self
            .external
            .as_mut()
            .and_then(|clients| clients.external.take_message())
        {
            if let Some(conn) = self.external_connection(slot) {
                self.fire_request_triggers(
                    self.request_in(conn, &message),
                    RequestStage::BeforeExecution,
                    sched,
                );
                self.transmit(now, (conn, ConnectionSide::Initiator), message, sched);
            }
        }

        if let Some((program, event)) = event {
            self.apply_program_event(program, event, sched);
        }
        self.fire_request_triggers(answered, RequestStage::AfterReply, sched);
    }

    fn external_connection(&self, slot: ConnSlot) -> Option<ConnId> {
        self.external.as_ref()?.slots[slot.0 as usize]
    }

    /// Delivers a segment that completes no reply: a part of one, or the bytes of another program.
    #[cold]
    pub(super) fn deliver_opaque_segment(
        &mut self,
        conn: ConnId,
        side: ConnectionSide,
        sched: &Scheduler,
    ) {
        if self.is_between_programs(conn) {
            self.deliver_from_peer(conn, side, PeerArrival::Segment, sched);
        } else if let Some(clients) = &mut self.external {
            let slot = ConnSlot(self.state.net.cookie(conn, side));
            clients.external.deliver_partial_reply(sched.now(), slot);
        }
    }

    /// Opens a connection. The clients of one machine share the paths of the first of them.
    fn dial_from_external(
        &mut self,
        client: ClientId,
        slot: ConnSlot,
        address: Addr,
        sched: &mut Scheduler,
    ) -> Option<ConnId> {
        let now = sched.now();
        let to = self.resolve_host(address)?;
        let from = self.state.plan.client_host(client);
        let shared_host = self.program_host(self.state.plan.program_at(from).unwrap_or(0));
        let conn = self.state.net.connect(sched, now, shared_host, to, slot.0);
        self.miss_if_vacated(conn, address, sched);
        self.state.net.attribute(conn, from);
        self.sink.inner.external_connection(slot);
        self.emit_tcp(TcpEvent::Dialled { conn, from, to }, sched);
        Some(conn)
    }
}
