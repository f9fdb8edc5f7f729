//! Drives the simulated clients: wakes them up, and executes the actions that they request.

use super::dispatch::ReceivingEndpoint;
use super::process::SocketOwner;
use super::{ActiveRun, ScheduledEvent, Scheduler, transmit};
use rebound_client::{
    Client, ClientId, ClientRandomStreams, ConnSlot, Context, Effect, FastPathEffects, Input,
};
use rebound_engine::Time;
use rebound_net::{
    CloseReason, ConnId, ConnectFailure, ConnectionSide, HostId, TcpEvent, TcpTimeLimits,
};
use rebound_scenario::scenario::programs::sockets::PeerArrival;
use rebound_server::valkey::{Addr, Message, Reply, Request, RequestTag};
use smallvec::SmallVec;

/// A simulated client, with its connections and random streams.
#[repr(C, align(64))] // What each input needs comes first.
pub(super) struct SimulatedClient {
    /// The index of its group in the plan.
    pub(super) group: usize,
    /// Indexed by [`ConnSlot`]. The first are stored inline, which saves each send a cache miss.
    pub(super) slots: SmallVec<[Option<ConnId>; 4]>,
    /// The slot on which it sent last. Prefetching assumes that it will use it again.
    pub(super) latest_slot: ConnSlot,
    pub(super) streams: ClientRandomStreams,
    pub(super) start_address: Addr,
    pub(super) client: Client,
    /// The latest answer for `start_address`, under `keepalive.lookup_every`.
    pub(super) monitored_address: Option<Addr>,
}

impl SimulatedClient {
    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        let SimulatedClient {
            client,
            group: _,
            start_address,
            slots,
            latest_slot: _,
            streams: _,
            monitored_address,
        } = self;
        *monitored_address = None;
        client.reset(*start_address);
        slots.clear();
    }
}

/// A client, simulated or external.
#[derive(Copy, Clone)]
pub(super) struct ClientHandle(pub(super) ClientId);

impl SocketOwner for ClientHandle {
    fn accept(self, run: &mut ActiveRun<'_>, conn: ConnId, sched: &mut Scheduler) {
        run.deliver_from_peer(conn, ConnectionSide::Acceptor, PeerArrival::Accepted, sched);
    }

    fn connected(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        outcome: Result<(), ConnectFailure>,
        sched: &mut Scheduler,
    ) {
        let slot = ConnSlot(end.cookie);
        match outcome {
            Ok(()) => run.deliver_client_input(self.0, Input::Connected(slot), sched),
            Err(why) => {
                run.forget_client_slot(self.0, slot);
                run.deliver_client_input(self.0, Input::ConnectFailed(slot, why), sched);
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
        if let Message::Reply { tag, reply } = message {
            run.deliver_client_reply(self.0, ConnSlot(end.cookie), *tag, reply, sched);
        } else {
            run.deliver_opaque_segment(end.conn, end.side, sched);
        }
    }

    fn closed(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        how: CloseReason,
        sched: &mut Scheduler,
    ) {
        if run.is_between_programs(end.conn) {
            return run.deliver_from_peer(end.conn, end.side, PeerArrival::Closed(how), sched);
        }
        let slot = ConnSlot(end.cookie);
        let is_external = self.0.0 as usize >= run.state.clients.len();
        if is_external && how == CloseReason::Fin {
            run.report_orderly_close(end.conn, slot);
        }
        run.forget_client_slot(self.0, slot);
        run.deliver_client_input(self.0, Input::Closed(slot, how), sched);
    }
}

impl ActiveRun<'_> {
    #[inline(never)]
    pub(super) fn wake_client(&mut self, id: ClientId, sched: &mut Scheduler) {
        self.deliver_client_input_inline(id, Input::Wake, sched);
    }

    /// Hands a client a reply. One that takes the fast path needs no [`Context`].
    #[inline(always)]
    fn deliver_client_reply(
        &mut self,
        id: ClientId,
        slot: ConnSlot,
        tag: RequestTag,
        reply: &Reply,
        sched: &mut Scheduler,
    ) {
        if let Some(simulated) = self.state.clients.get_mut(id.0 as usize)
            && let Some(step) = (simulated.client).complete_fast(sched.now(), slot, tag, reply)
        {
            return self.apply_fast_step(id, step, sched);
        }
        self.deliver_client_input(id, Input::Reply(slot, tag, *reply), sched);
    }

    /// Hands a client an input and applies its effects.
    #[inline(never)]
    pub(super) fn deliver_client_input(
        &mut self,
        id: ClientId,
        input: Input,
        sched: &mut Scheduler,
    ) {
        self.deliver_client_input_inline(id, input, sched);
    }

    /// The body of `deliver_client_input`. Inlining specializes it for the caller's kind of input.
    #[inline(always)]
    fn deliver_client_input_inline(&mut self, id: ClientId, input: Input, sched: &mut Scheduler) {
        let state = &mut *self.state;
        // Real clients are numbered after the modelled ones.
        let Some(simulated) = state.clients.get_mut(id.0 as usize) else {
            return self.run_external_turn(Some(input), sched);
        };

        let mut context = Context {
            now: sched.now(),
            chooser: &mut sched.chooser,
            workload_stream: simulated.streams.workload,
            policy_stream: simulated.streams.policy,
            next_write: &mut state.next_write,
            addresses: &state.plan.addresses,
            topologies: &state.payloads.topologies,
            effects: &mut state.client_effects,
        };
        // A step on the client's fast path returns its effects. Any other has queued them.
        let spec = &state.client_specs[simulated.group];
        match simulated.client.step(spec, input, &mut context) {
            Some(step) => self.apply_fast_step(id, step, sched),
            None => self.apply_client_effects(id, sched),
        }
    }

    #[inline(always)]
    fn apply_fast_step(&mut self, id: ClientId, step: FastPathEffects, sched: &mut Scheduler) {
        let now = sched.now();
        let state = &mut *self.state;
        let sink = &mut self.sink;
        (state.recorder).record_elements(sink, now, (id, &step.note), &state.payloads.elements);
        state.recorder.record_client(sink, now, id, &step.note);
        if sink.wants_records() {
            self.report_open_commands(id, now);
        }
        if let Some((slot, request)) = step.send {
            self.send_from_client(id, slot, request, sched);
        }
        if let Some(at) = step.wake_at {
            sched.schedule(at, ScheduledEvent::ClientWake(id).into());
        }
    }

    #[inline(always)]
    fn send_from_client(
        &mut self,
        id: ClientId,
        slot: ConnSlot,
        request: Request,
        sched: &mut Scheduler,
    ) {
        let state = &mut *self.state;
        let simulated = &mut state.clients[id.0 as usize];
        simulated.latest_slot = slot;
        if let Some(conn) = simulated.slots[slot.0 as usize] {
            let end = (conn, ConnectionSide::Initiator);
            let message = Message::Request(request);
            let now = sched.now();
            transmit(&mut state.net, &mut self.sink, now, end, &message, sched);
        }
    }

    /// Carries out the effects that a client has queued, and clears them.
    #[inline(never)]
    fn apply_client_effects(&mut self, id: ClientId, sched: &mut Scheduler) {
        let now = sched.now();
        // No effect gives a client another input, so the vector does not change during the loop.
        for index in 0..self.state.client_effects.len() {
            let state = &mut *self.state;
            match &state.client_effects[index] {
                &Effect::Dial(slot, address) => {
                    self.dial_from_client(id, slot, address, now, sched)
                }
                &Effect::Send(slot, request) => self.send_from_client(id, slot, request, sched),
                &Effect::Close(slot) => {
                    if let Some(conn) = state.clients[id.0 as usize].slots[slot.0 as usize].take() {
                        state.net.close(sched, now, conn, ConnectionSide::Initiator);
                    }
                }
                &Effect::WakeAt(at) => sched.schedule(at, ScheduledEvent::ClientWake(id).into()),
                Effect::Note(event) => {
                    let recorder = &mut state.recorder;
                    let sink = &mut self.sink;
                    recorder.record_elements(sink, now, (id, event), &state.payloads.elements);
                    recorder.record_client(sink, now, id, event);
                }
            }
        }
        self.state.client_effects.clear();

        if self.sink.wants_records() {
            self.report_open_commands(id, now);
        }
        if !self.state.unresolved_slots.is_empty() {
            self.report_unresolved(id, sched);
        }
    }

    #[cold]
    fn report_open_commands(&mut self, id: ClientId, now: Time) {
        let mut commands = self.state.clients[id.0 as usize].client.unfinished();
        self.sink.inner.open_commands(now, id, &mut commands);
    }

    /// Tells a client which addresses failed to resolve.
    #[cold]
    fn report_unresolved(&mut self, id: ClientId, sched: &mut Scheduler) {
        for slot in std::mem::take(&mut self.state.unresolved_slots) {
            let why = ConnectFailure::TimedOut;
            self.deliver_client_input(id, Input::ConnectFailed(slot, why), sched);
        }
    }

    /// Opens a connection for a client. If the name does not resolve, the attempt fails as soon as
    /// the client's other effects have been applied.
    #[inline(never)]
    fn dial_from_client(
        &mut self,
        id: ClientId,
        slot: ConnSlot,
        address: Addr,
        now: Time,
        sched: &mut Scheduler,
    ) {
        let from = self.state.plan.client_host(id);
        let address = self.state.clients[id.0 as usize].address_to_dial(address);
        let Some((conn, to)) = self.connect_by_name(from, address, slot.0, now, sched) else {
            self.state.unresolved_slots.push(slot);
            return;
        };

        let group = self.state.clients[id.0 as usize].group;
        if let Some(keepalive) = self.state.client_specs[group].policy.keepalive {
            let side = ConnectionSide::Initiator;
            let net = &mut self.state.net;
            net.set_keepalive(sched, conn, side, keepalive.options());

            if keepalive.user_timeout.is_some() {
                let limits = TcpTimeLimits {
                    user_timeout: keepalive.user_timeout,
                    syn_retries: None,
                };
                net.set_time_limits(sched, conn, side, limits);
            }
        }

        let SimulatedClient { slots, client, .. } = &mut self.state.clients[id.0 as usize];
        slots.resize(slots.len().max(slot.0 as usize + 1), None);
        slots[slot.0 as usize] = Some(conn);
        if let Some(node) = self.state.plan.node_at(to) {
            client.set_resolved_node(slot, node);
        }

        self.emit_tcp(TcpEvent::Dialled { conn, from, to }, sched);
    }

    /// Resolves `address` to the host of a node or Sentinel, for a new connection.
    pub(super) fn resolve_host(&mut self, address: Addr) -> Option<HostId> {
        if let Some(sentinel) = self.state.plan.sentinel_listening(address) {
            return Some(self.state.plan.sentinel_host(sentinel));
        }
        let node = self.resolve_node(address)?;
        Some(self.state.plan.node_host(node))
    }

    fn forget_client_slot(&mut self, id: ClientId, slot: ConnSlot) {
        // External clients never reuse a slot.
        if let Some(simulated) = self.state.clients.get_mut(id.0 as usize) {
            simulated.slots[slot.0 as usize] = None;
        }
    }
}
