//! Runs the simulated clients during a state transition of the model checker.

use rebound_engine::Duration;
use rebound_net::{ConnectFailure, HostId};
use rebound_sim::client::{ClientEvent, CommandOutcome, Context, Effect, Input, ReadResult};
use rebound_sim::results::CheckId;
use rebound_sim::valkey::{Command, CommandKind, GateVerdict, Message, StoredValue};

use crate::transition::TransitionExecutor;
use crate::wire::{ConnectionDirection, ConnectionOpener};

/// The time that a refused connection attempt takes. In reality it is one round trip, but then some
/// libraries would retry thousands of times before anything else happened.
const CONNECT_ATTEMPT: Duration = Duration::millis(100);

impl TransitionExecutor<'_> {
    /// Starts a client at its `start`th address, with this command sequence.
    pub(crate) fn begin(&mut self, client: u8, start: u8, program: u32) {
        let index = usize::from(client);
        let snapshot = &mut self.state.clients[index];
        snapshot.begun = true;
        snapshot.program = program;
        let start = self.scenario.clients[index].start[usize::from(start)];
        snapshot.client.make_mut().reset(start);
        self.call(client, Input::Start);
    }

    /// Passes an input to a client and applies its effects.
    pub(crate) fn call(&mut self, client: u8, input: Input) {
        let index = usize::from(client);
        let snapshot = &mut self.state.clients[index];
        if snapshot.is_removed {
            return;
        }

        // `program` has a digit for each command. The lowest is the kind of the next.
        let specs = &self.scenario.clients[index].specs;
        let kind = snapshot.program as usize % specs.len();
        let scratch = &mut *self.scratch;
        let mut context = Context {
            now: self.state.now,
            chooser: &mut scratch.chooser,
            workload_stream: scratch.stream,
            policy_stream: scratch.stream,
            next_write: &mut snapshot.next_write,
            addresses: &self.scenario.plan.addresses,
            topologies: &scratch.payloads.topologies,
            effects: &mut scratch.client_effects,
        };
        snapshot
            .client
            .make_mut()
            .handle(&specs[kind], input, &mut context);

        self.start_segments();
        let mut effects = std::mem::take(&mut self.scratch.client_effects);
        for effect in effects.drain(..) {
            self.apply_client_effect(client, effect);
        }
        self.scratch.client_effects = effects;
    }

    fn apply_client_effect(&mut self, client: u8, effect: Effect) {
        match effect {
            Effect::Dial(slot, address) => {
                // The hosts of the clients are numbered after those of the nodes.
                let host = HostId(self.state.nodes.len() as u32 + u32::from(client));
                let opener = ConnectionOpener::Client(client, slot);
                let connected = (self.scenario.plan.addresses.node(address))
                    .is_some_and(|to| self.connect(opener, host, to));
                if connected {
                    self.client_inputs
                        .push_back((client, Input::Connected(slot)));
                } else {
                    let fails_at = self.state.now + CONNECT_ATTEMPT;
                    self.state.failing_attempts.push((fails_at, client, slot));
                }
            }
            Effect::Send(slot, request) => {
                if let Some(wire) = self.conn_opened_by(ConnectionOpener::Client(client, slot)) {
                    self.state.wires[wire].open_requests += 1;
                    self.send(
                        wire,
                        ConnectionDirection::Forward,
                        Message::Request(request),
                    );
                }
            }
            Effect::Close(slot) => {
                self.state
                    .failing_attempts
                    .retain(|(_, other, other_slot)| !(*other == client && *other_slot == slot));
                if let Some(wire) = self.conn_opened_by(ConnectionOpener::Client(client, slot)) {
                    self.close(wire, ConnectionDirection::Forward);
                }
            }
            // The search reads a client's next timer from `next_due` instead.
            Effect::WakeAt(_) => {}
            Effect::Note(event) => self.observe_event(client, event),
        }
    }

    /// Updates the state for a client's event, and records the checks that it violates.
    fn observe_event(&mut self, client: u8, event: ClientEvent) {
        // `wait` fires timers until one has an effect, and a client's event counts as one.
        self.busy = true;
        self.observe_freshness(client, event);

        let checks = &self.scenario.plan.checks;
        match event {
            ClientEvent::Issued { .. } => {
                let kinds = self.scenario.clients[usize::from(client)].specs.len();
                // `program` has a digit for the kind of each command. This one's is used up.
                self.state.clients[usize::from(client)].program /= kinds as u32;
            }
            ClientEvent::Hop { hops, .. } => {
                if hops > checks.bounce.max_hops {
                    self.state.broken.add(CheckId::Bounce);
                    self.retire_client(client);
                }
            }
            ClientEvent::Ended {
                kind,
                outcome,
                writes,
                saw,
                ..
            } => {
                // As in `lost-write`, pops are left out: one that found nothing has a write ID too.
                let deleted_nothing =
                    kind == CommandKind::Del && saw == ReadResult::Value(StoredValue::Number(0));
                let wrote = kind != CommandKind::BlPop && !deleted_nothing;
                if outcome == CommandOutcome::Served && wrote {
                    for write in 0..u32::from(writes.count) {
                        self.state.acknowledged_writes |= 1 << (writes.first.0 + write);
                    }
                }

                let state = &mut self.state.clients[usize::from(client)];
                let is_only_fault = self.scenario.needs_failover_for_errors
                    && !std::mem::take(&mut state.has_met_failover)
                    && !matches!(outcome, CommandOutcome::Error(_) | CommandOutcome::Redirect);
                if let Some(code) = outcome.code()
                    && !is_only_fault
                    && !checks
                        .error_surfaced
                        .ignore
                        .iter()
                        .any(|other| other == code)
                {
                    self.state.broken.add(CheckId::ErrorSurfaced);
                }
            }
            ClientEvent::Ignored { .. }
            | ClientEvent::Element { .. }
            | ClientEvent::Heard { .. }
            | ClientEvent::SubscriptionLost { .. } => {}
        }
    }

    /// Records a node's decision about a request of the client at `peer`.
    pub(crate) fn observe_gate(&mut self, peer: HostId, verdict: GateVerdict) {
        let client = peer.0.checked_sub(self.state.nodes.len() as u32);
        if self.scenario.needs_failover_for_errors
            && verdict != GateVerdict::Passed
            && let Some(client) = client
        {
            self.state.clients[client as usize].has_met_failover = true;
        }
    }

    /// Records a violation of `bounce` if `message` begins a forward beyond the limit. Its connection
    /// then carries nothing, because the command could circle forever.
    pub(crate) fn check_forward(&mut self, wire: usize, message: Message) {
        if let Message::Request(request) = message
            && let Command::ForwardedFor { client, hops, .. } = request.command
            && u32::from(hops) > self.scenario.plan.checks.bounce.max_hops
        {
            self.state.broken.add(CheckId::Bounce);
            self.state.wires[wire].cut = true;
            self.retire_client((client.0 - self.state.nodes.len() as u32) as u8);
        }
    }

    /// Fails the connection attempts that are due.
    pub(crate) fn fail_due_connects(&mut self) {
        let now = self.state.now;
        let failing = std::mem::take(&mut self.state.failing_attempts);
        let (due, others): (Vec<_>, Vec<_>) = failing.into_iter().partition(|(at, ..)| *at <= now);
        self.state.failing_attempts = others;
        for (_, client, slot) in due {
            self.call(client, Input::ConnectFailed(slot, ConnectFailure::Refused));
        }
    }

    /// Removes a client that violated `bounce`, because it would be redirected forever.
    fn retire_client(&mut self, client: u8) {
        self.state.clients[usize::from(client)].is_removed = true;
        for wire in &mut self.state.wires {
            if matches!(wire.opener, ConnectionOpener::Client(of, _) if of == client) {
                wire.queues.iter_mut().for_each(Vec::clear);
                wire.has[0] = false;
            }
        }
        self.client_inputs.retain(|(of, _)| *of != client);
        self.state
            .failing_attempts
            .retain(|(_, of, _)| *of != client);
    }
}
