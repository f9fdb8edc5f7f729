//! The clients in the world: their wake-ups, and where their effects go.

use super::{Event, Pending, Session};
use crate::client::{Client, ClientId, ClientStreams, ConnSlot, Context, Effect, Input};
use crate::trace::Event as TraceEvent;
use crate::valkey::{Addr, Message};
use rebound_engine::Time;
use rebound_net::{ConnId, HostId, Note as NetNote, Side};

/// A client and what connects it with the world.
pub(super) struct ClientPort {
    pub(super) client: Client,
    /// Its place in the run's specifications.
    pub(super) group: usize,
    pub(super) start: Addr,
    /// The connection in each of its slots.
    pub(super) slots: Vec<Option<ConnId>>,
    pub(super) streams: ClientStreams,
}

impl ClientPort {
    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        let ClientPort {
            client,
            group: _,
            start,
            slots,
            streams: _,
        } = self;
        client.reset(*start);
        slots.clear();
    }
}

impl Session<'_> {
    pub(super) fn client_wake(&mut self, id: ClientId, agenda: &mut Pending) {
        self.client_input(id, Input::Wake, agenda);
    }

    /// Hands a client an input and does what it wants done.
    #[inline]
    pub(super) fn client_input(&mut self, id: ClientId, input: Input, agenda: &mut Pending) {
        let now = agenda.now();
        let state = &mut *self.state;
        let Some(port) = state.clients.get_mut(id.0 as usize) else {
            return self.guests_turn(Some(input), agenda);
        };
        let mut context = Context {
            now,
            chooser: &mut agenda.chooser,
            workload_stream: port.streams.workload,
            policy_stream: port.streams.policy,
            next_write: &mut state.next_write,
            addresses: &state.plan.addresses,
            topologies: &state.topologies,
            effects: &mut state.client_effects,
        };
        port.client
            .handle(&state.specs[port.group], input, &mut context);
        // Nothing here hands a client another input, so the effects are this input's.
        let mut effects = std::mem::take(&mut self.state.client_effects);
        for effect in &effects {
            match effect {
                &Effect::Dial(slot, address) => self.client_dials(id, slot, address, now, agenda),
                &Effect::Send(slot, request) => {
                    let conn = self.state.clients[id.0 as usize].slots[slot.0 as usize];
                    if let Some(conn) = conn {
                        let message = Message::Request(request);
                        self.transmit(now, (conn, Side::Initiator), message, agenda);
                    }
                }
                &Effect::Close(slot) => {
                    let conn = self.state.clients[id.0 as usize].slots[slot.0 as usize].take();
                    if let Some(conn) = conn {
                        self.state.net.close(agenda, now, conn, Side::Initiator);
                    }
                }
                &Effect::WakeAt(at) => agenda.schedule(at, Event::ClientWake(id).into()),
                Effect::Note(note) => {
                    let recorder = &mut self.state.recorder;
                    recorder.note_elements(&mut self.sink, now, (id, note), &self.state.elements);
                    recorder.note(&mut self.sink, now, &TraceEvent::Client(id, *note));
                }
            }
        }
        effects.clear();
        self.state.client_effects = effects;
        if !self.state.unresolved.is_empty() {
            self.tell_unresolved(id, agenda);
        }
    }

    /// Tells a client which addresses failed to resolve.
    #[cold]
    fn tell_unresolved(&mut self, id: ClientId, agenda: &mut Pending) {
        for slot in std::mem::take(&mut self.state.unresolved) {
            let why = rebound_net::ConnectFailure::TimedOut;
            self.client_input(id, Input::ConnectFailed(slot, why), agenda);
        }
    }

    /// Opens a connection for a client. If there is no such host (its name does not resolve), a
    /// library reports that at once.
    fn client_dials(
        &mut self,
        id: ClientId,
        slot: ConnSlot,
        address: Addr,
        now: Time,
        agenda: &mut Pending,
    ) {
        let from = self.state.plan.client_host(id);
        let Some(to) = self.host_at(address) else {
            self.state.unresolved.push(slot);
            return;
        };
        let conn = self.state.net.connect(agenda, now, from, to, slot.0);
        let slots = &mut self.state.clients[id.0 as usize].slots;
        let index = slot.0 as usize;
        if index >= slots.len() {
            slots.resize(index + 1, None);
        }
        slots[index] = Some(conn);
        if let Some(node) = self.state.plan.node_at(to) {
            let client = &mut self.state.clients[id.0 as usize].client;
            client.leads_to(slot, node);
        }
        self.emit(now, &TraceEvent::Net(NetNote::Dialled { conn, from, to }));
    }

    /// The node or Sentinel that a client's new connection to an address reaches.
    pub(super) fn host_at(&mut self, address: Addr) -> Option<HostId> {
        if let Some(sentinel) = self.state.plan.sentinel_listening(address) {
            return Some(self.state.plan.sentinel_host(sentinel));
        }
        let node = self.reached_at(address)?;
        Some(self.state.plan.node_host(node))
    }

    pub(super) fn forget_client_slot(&mut self, id: ClientId, slot: ConnSlot) {
        // Guests never use a slot again.
        if let Some(port) = self.state.clients.get_mut(id.0 as usize) {
            port.slots[slot.0 as usize] = None;
        }
    }
}
