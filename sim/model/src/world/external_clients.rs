//! Connects real client programs, live or recorded, to the simulated network.

use super::{ActiveRun, Scheduler};
use crate::trace::Event as TraceEvent;
use rebound_client::{ClientId, ConnSlot, Effect, Input};
use rebound_net::{ConnId, ConnectFailure, ConnectionSide, TcpEvent};
use rebound_scenario::scenario::external_clients::{Effects, ExternalClients};
use rebound_server::valkey::{Addr, ExternalCommandHandler, Message, WriteId};

/// The external clients of a run, with their connections.
pub(super) struct ExternalClientConnections<'a> {
    pub(super) external: &'a mut dyn ExternalClients,
    /// Indexed by [`ConnSlot`].
    slots: Vec<Option<ConnId>>,
}

impl<'a> ExternalClientConnections<'a> {
    pub(super) fn new(external: &'a mut dyn ExternalClients) -> ExternalClientConnections<'a> {
        ExternalClientConnections {
            external,
            slots: Vec::new(),
        }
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
        let Some(mut clients) = self.external.take() else {
            return;
        };
        let (now, mut effects) = (sched.now(), Effects::new());
        match input {
            Some(input) => clients.external.handle(now, input, &mut effects),
            None => clients.external.step(now, &mut effects),
        }
        let first_external = self.state.clients.len() as u32;
        let mut done = 0;
        while let Some(&(client, effect)) = effects.get(done) {
            done += 1;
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
        while let Some((slot, message)) = clients.external.take_message() {
            if let Some(conn) = clients.slots[slot.0 as usize] {
                self.transmit(now, (conn, ConnectionSide::Initiator), message, sched);
            }
        }
        let event = clients.external.take_program_event();
        self.external = Some(clients);
        if let Some((program, event)) = event {
            self.apply_program_event(program, event, sched);
        }
    }

    /// Returns the connection in a slot, unless its client has closed it.
    pub(super) fn external_connection(&self, slot: ConnSlot) -> Option<ConnId> {
        self.external.as_ref()?.slots[slot.0 as usize]
    }

    /// Opens a connection. The clients of one machine share the paths of the first of them.
    fn dial_from_external(
        &mut self,
        client: ClientId,
        slot: ConnSlot,
        address: Addr,
        sched: &mut Scheduler,
    ) -> Option<ConnId> {
        let (now, to) = (sched.now(), self.resolve_host(address)?);
        let from = self.state.plan.client_host(client);
        let shared_host = self.program_host(self.state.plan.program_at(from).unwrap_or(0));
        let conn = self.state.net.connect(sched, now, shared_host, to, slot.0);
        self.miss_if_vacated(conn, address, sched);
        self.state.net.attribute(conn, from);
        self.sink.external_connection(slot);
        self.emit_tcp(TcpEvent::Dialled { conn, from, to }, sched);
        Some(conn)
    }
}
