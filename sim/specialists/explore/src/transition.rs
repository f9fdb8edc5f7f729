//! Executes a model checker step: delivers input to processes, and queues the messages they send.

use std::collections::VecDeque;

use rebound_engine::{
    DefaultChoice, Duration, RandomChooser, ReplayFallback, Schedule, StreamId, Time,
};
use rebound_net::{CloseReason, ConnectFailure, HostId};
use rebound_sim::client;
use rebound_sim::valkey::{
    AddressBook, Command, ConnSlot, Effect, EventLoopTurn, HostClock, Input, Message,
    MessagePayloadStore, NodeId, RandomSource, RequestTag, RuleUse, Server, ServerEvent,
    ServerStartMode,
};

use crate::scenario::{UntimedScenario, UntimedTimelineStep};
use crate::state::{ExploredNodeState, InternTables, ModelCheckerState, ServerWithConfig};
use crate::step::SearchStep;
use crate::wire::{
    ConnectionDirection, ConnectionOpener, ExploredConnection, ExploredConnectionState,
    InFlightPayload, QueuedPayload,
};

/// Scratch space for transitions. It is not part of any state.
pub(crate) struct TransitionBuffers {
    pub chooser: RandomChooser,
    pub stream: StreamId,
    pub payloads: MessagePayloadStore,
    node_effects: Vec<Effect>,
    pub client_effects: Vec<client::Effect>,
    interned: InternTables,
    /// The number of connections opened so far.
    opened_count: u32,
    /// The connection events, while they are being recorded.
    pub events: Option<Vec<ExploredNetworkEvent>>,
    /// The different uses of the stated rule, in all interleavings.
    pub rule_uses: Vec<RuleUse>,
}

impl Default for TransitionBuffers {
    fn default() -> TransitionBuffers {
        let mut chooser = RandomChooser::default();
        let stream = chooser.stream("exploration");
        chooser.follow(&Schedule::default(), ReplayFallback::Calm);
        TransitionBuffers {
            chooser,
            stream,
            payloads: MessagePayloadStore::default(),
            node_effects: Vec::new(),
            client_effects: Vec::new(),
            interned: InternTables::default(),
            opened_count: 0,
            events: None,
            rule_uses: Vec::new(),
        }
    }
}

/// An event on a connection, which is identified by its number.
#[derive(Copy, Clone, Debug)]
pub(crate) enum ExploredNetworkEvent {
    Made(u32, ConnectionOpener, NodeId),
    /// The flag is set if the payload starts a segment.
    Sent(u32, ConnectionDirection, InFlightPayload, bool),
    /// A segment arrived. The payload is its first.
    Arrived(u32, ConnectionDirection, InFlightPayload),
}

/// A source of randomness that always gives the default.
struct DefaultOnlyRandomSource;

impl RandomSource for DefaultOnlyRandomSource {
    fn below(&mut self, _: &'static str, _: u64, default: DefaultChoice) -> u64 {
        match default {
            DefaultChoice::Always(answer) => answer,
            DefaultChoice::InTurn => 0,
        }
    }
}

/// A step in progress.
pub(crate) struct TransitionExecutor<'m> {
    pub scenario: &'m UntimedScenario,
    pub scratch: &'m mut TransitionBuffers,
    pub state: &'m mut ModelCheckerState,
    /// Inputs that clients receive within this step.
    pub client_inputs: VecDeque<(u8, client::Input)>,
    /// The connections on which the current process has already sent, in this turn.
    pub sent_this_turn: Vec<(usize, ConnectionDirection)>,
    /// Set if anything happened besides the passing of time.
    pub busy: bool,
}

impl TransitionExecutor<'_> {
    /// Takes a step, with all its immediate consequences.
    pub(crate) fn take(&mut self, step: SearchStep) {
        // Work that is unfinished at the deadline `until` counts as stuck. Each step moves that
        // deadline, except a delivery and a wait with nothing in flight.
        let mut extends_deadline = true;
        match step {
            SearchStep::Deliver(wire, direction) => {
                self.deliver(usize::from(wire), direction);
                extends_deadline = false;
            }
            SearchStep::Wait => extends_deadline = self.wait(),
            SearchStep::Begin {
                client,
                start,
                program,
            } => self.begin(client, start, program),
            SearchStep::Scripted => {
                let (_, step) = self.scenario.steps[usize::from(self.state.steps)].clone();
                self.state.steps += 1;
                self.run_scripted(step);
            }
            SearchStep::Break(wire) => {
                self.state.remaining_faults.losses -= 1;
                self.break_wire(usize::from(wire));
            }
            SearchStep::Crash(node) => {
                self.state.remaining_faults.crashes -= 1;
                self.kill(node);
            }
            SearchStep::Restart(node) => self.restart(node),
        }

        self.settle();
        if extends_deadline {
            self.state.until = self.state.now + self.scenario.stuck_after;
        }

        self.check_properties();
        self.canonicalise();
        self.state.sort_and_hash(&mut self.scratch.interned);
    }

    /// Canonicalises the changed processes, so that equivalent states have equal hashes.
    fn canonicalise(&mut self) {
        let now = self.state.now;
        for node in &mut self.state.nodes {
            if let Some(ServerWithConfig { server, config }) = node.process.get_if_modified() {
                server.canonicalize(now, config);
            }
        }
        for (snapshot, own) in self.state.clients.iter_mut().zip(&self.scenario.clients) {
            if let Some(client) = snapshot.client.get_if_modified() {
                client.canonicalize(&own.specs[0]);
            }
        }
    }

    fn run_scripted(&mut self, step: UntimedTimelineStep) {
        match step {
            UntimedTimelineStep::Operator(node, commands) => {
                for (order, command) in commands.into_iter().enumerate() {
                    if self.state.nodes[usize::from(node.0)].up {
                        self.server_mut(node)
                            .operator(RequestTag::own(order as u32), command);
                    }
                }
            }
            UntimedTimelineStep::Crash(node) => self.kill(node),
            UntimedTimelineStep::Restart(node) => self.restart(node),
        }
    }

    /// Runs everything that needs no step of its own: pending turns, and deliveries that commute
    /// with all other steps.
    pub(crate) fn settle(&mut self) {
        loop {
            if let Some((client, input)) = self.client_inputs.pop_front() {
                self.call(client, input);
            } else if let Some(node) = self.server_with_input() {
                self.run_turn(node);
            } else if let Some((wire, direction)) = self.commuting_delivery() {
                self.deliver(wire, direction);
            } else {
                return;
            }
        }
    }

    /// Returns a server that has unprocessed input.
    pub(crate) fn server_with_input(&self) -> Option<NodeId> {
        let ready = |node: &ExploredNodeState| node.up && node.process.get().server.has_input();
        let index = self.state.nodes.iter().position(ready)?;
        Some(NodeId(index as u16))
    }

    pub(crate) fn server_mut(&mut self, node: NodeId) -> &mut Server {
        &mut self.state.nodes[usize::from(node.0)]
            .process
            .make_mut()
            .server
    }

    /// Runs one turn of a server's event loop.
    pub(crate) fn run_turn(&mut self, node: NodeId) {
        self.with_turn(node, |process, turn| {
            process.turn(turn);
        });
        self.apply_effects(node);
    }

    fn with_turn(&mut self, node: NodeId, act: impl FnOnce(&mut Server, &mut EventLoopTurn<'_>)) {
        let ServerWithConfig { server, config } =
            self.state.nodes[usize::from(node.0)].process.make_mut();
        let scratch = &mut *self.scratch;
        // Snapshots in transit belong to the state that the search branches on, so the payloads hold
        // them only during the turn.
        let snapshots = self.state.snapshots.make_mut();
        std::mem::swap(&mut scratch.payloads.snapshots, snapshots);
        let own_version = self.scenario.plan.nodes[usize::from(node.0)].version;
        let mut random = DefaultOnlyRandomSource;
        let mut turn = scratch.payloads.turn(
            self.state.now,
            config,
            own_version.unwrap_or(self.scenario.version),
            &self.scenario.plan.addresses,
            &mut random,
            &mut scratch.node_effects,
        );
        turn.pops_until = self.state.until;
        act(server, &mut turn);
        std::mem::swap(&mut scratch.payloads.snapshots, snapshots);
    }

    /// Applies a server's effects.
    fn apply_effects(&mut self, node: NodeId) {
        self.start_segments();
        let mut effects = std::mem::take(&mut self.scratch.node_effects);
        for effect in effects.drain(..) {
            self.apply_effect(node, effect);
        }
        self.scratch.node_effects = effects;
    }

    fn apply_effect(&mut self, node: NodeId, effect: Effect) {
        match effect {
            Effect::Send(slot, message) => {
                if let Some(wire) = self.conn_accepted_by(node, slot) {
                    self.send(wire, ConnectionDirection::Backward, message);
                }
            }
            Effect::Close(slot) => {
                if let Some(wire) = self.conn_accepted_by(node, slot) {
                    self.close(wire, ConnectionDirection::Backward);
                }
            }
            Effect::Dial(link, to) => {
                let opener = ConnectionOpener::Node(node, link);
                let host = HostId(node.0.into());
                let connected = (self.scenario.plan.addresses.node(to))
                    .is_some_and(|to| self.connect(opener, host, to));
                let input = if connected {
                    Input::LinkConnected(link)
                } else {
                    Input::LinkFailed(link, ConnectFailure::Refused)
                };
                self.server_mut(node).deliver(input);
            }
            Effect::LinkSend(link, message) => {
                if let Some(wire) = self.conn_opened_by(ConnectionOpener::Node(node, link))
                    && !self.absorb_repeated_ack(wire, message)
                {
                    self.check_forward(wire, message);
                    self.send(wire, ConnectionDirection::Forward, message);
                }
            }
            Effect::LinkClose(link) => {
                if let Some(wire) = self.conn_opened_by(ConnectionOpener::Node(node, link)) {
                    self.close(wire, ConnectionDirection::Forward);
                }
            }
            Effect::Panic | Effect::Exit => self.kill(node),
            Effect::Note(ServerEvent::Gate {
                peer,
                verdict,
                rule_use,
                ..
            }) => {
                self.observe_gate(peer, verdict);
                if let Some(rule_use) = rule_use
                    && !self.scratch.rule_uses.contains(&rule_use)
                {
                    self.scratch.rule_uses.push(rule_use);
                }
            }
            Effect::Note(_) => {}
            Effect::BusDial(_) | Effect::BusSend(..) | Effect::BusClose(..) => {
                unreachable!("standalone servers have no bus")
            }
        }
    }

    /// Returns whether `message` repeats the previous `REPLCONF ACK`, which is then not queued. On
    /// an idle connection it is delivered at once, as a sign of life. Otherwise the next one serves
    /// that purpose.
    fn absorb_repeated_ack(&mut self, wire: usize, message: Message) -> bool {
        let Message::Request(request) = message else {
            return false;
        };
        let Command::ReplConfAck(offset) = request.command else {
            return false;
        };

        let offset = offset.bytes();
        let wire = &mut self.state.wires[wire];
        if std::mem::replace(&mut wire.acked_offset, offset) != offset {
            return false;
        }

        let to = wire.to;
        let slot = wire.slot;
        if wire.queues[0].is_empty() && wire.has[1] && !wire.cut {
            self.server_mut(to).deliver(Input::Request(slot, request));
        }
        true
    }

    fn conn_accepted_by(&self, node: NodeId, slot: ConnSlot) -> Option<usize> {
        let is = |wire: &ExploredConnection| wire.to == node && wire.slot == slot && wire.has[1];
        self.state.wires.iter().position(is)
    }

    pub(crate) fn conn_opened_by(&self, opener: ConnectionOpener) -> Option<usize> {
        let is = |wire: &ExploredConnection| wire.opener == opener && wire.has[0];
        self.state.wires.iter().position(is)
    }

    /// Queues a message. Messages that one turn sends in one direction share a segment.
    pub(crate) fn send(&mut self, wire: usize, direction: ConnectionDirection, message: Message) {
        self.busy = true;
        let first = !self.sent_this_turn.contains(&(wire, direction));
        if first {
            self.sent_this_turn.push((wire, direction));
        }
        self.put(wire, direction, InFlightPayload::Message(message), first);
    }

    /// Queues a payload, unless it cannot arrive. `first` starts a new segment.
    fn put(
        &mut self,
        wire: usize,
        direction: ConnectionDirection,
        payload: InFlightPayload,
        first: bool,
    ) {
        let wire = &mut self.state.wires[wire];
        if wire.has[1 - direction as usize] && !wire.cut {
            let joined = !first;
            wire.direction(direction)
                .push(QueuedPayload { payload, joined });
        }
        let event = ExploredNetworkEvent::Sent(wire.number, direction, payload, first);
        self.record_event(event);
    }

    /// Sends the end of the stream, in a segment of its own.
    fn put_end(&mut self, wire: usize, direction: ConnectionDirection, how: CloseReason) {
        self.put(wire, direction, InFlightPayload::End(how), true);
    }

    /// Breaks a connection. Its data in flight is lost, and each end sees the reset in a step of
    /// its own.
    fn break_wire(&mut self, wire: usize) {
        for direction in [ConnectionDirection::Forward, ConnectionDirection::Backward] {
            self.state.wires[wire].direction(direction).clear();
            self.put_end(wire, direction, CloseReason::Reset);
        }
        self.state.wires[wire].cut = true;
    }

    /// Closes the end that sends in direction `direction`.
    pub(crate) fn close(&mut self, wire: usize, direction: ConnectionDirection) {
        self.busy = true;
        self.put_end(wire, direction, CloseReason::Fin);
        self.state.wires[wire].leave(direction);
    }

    fn record_event(&mut self, what: ExploredNetworkEvent) {
        if let Some(events) = &mut self.scratch.events {
            events.push(what);
        }
    }

    /// Makes the next message on each connection start a new segment.
    pub(crate) fn start_segments(&mut self) {
        self.sent_this_turn.clear();
    }

    /// Opens a connection instantly. Returns `false` if it is refused.
    pub(crate) fn connect(&mut self, opener: ConnectionOpener, host: HostId, to: NodeId) -> bool {
        self.busy = true;
        let node = &mut self.state.nodes[usize::from(to.0)];
        if !node.up {
            return false;
        }
        let ServerWithConfig { server, config } = node.process.make_mut();
        let Some(slot) = server.accept(host, config) else {
            return false;
        };
        self.scratch.opened_count += 1;
        let number = self.scratch.opened_count;
        self.state
            .wires
            .push(ExploredConnection::new(opener, to, slot, number));
        self.record_event(ExploredNetworkEvent::Made(number, opener, to));
        true
    }

    /// Delivers the next segment in one direction.
    pub(crate) fn deliver(&mut self, wire: usize, direction: ConnectionDirection) {
        let carried = self.state.wires[wire].take(direction);
        let ExploredConnection { number, ref state } = self.state.wires[wire];
        let ExploredConnectionState {
            opener, to, slot, ..
        } = *state.get();
        self.record_event(ExploredNetworkEvent::Arrived(number, direction, carried[0]));

        for payload in carried {
            // The receiving end no longer has the connection.
            if let InFlightPayload::End(_) = payload {
                self.state.wires[wire].has[1 - direction as usize] = false;
            }

            match (direction, opener) {
                (ConnectionDirection::Forward, _) => {
                    let input = match payload {
                        InFlightPayload::Message(Message::Request(request)) => {
                            Input::Request(slot, request)
                        }
                        // The end that opens a connection sends only requests.
                        InFlightPayload::Message(_) => continue,
                        InFlightPayload::End(how) => Input::Closed(slot, how),
                    };
                    self.server_mut(to).deliver(input);
                }
                (ConnectionDirection::Backward, ConnectionOpener::Node(node, link)) => {
                    let input = match payload {
                        InFlightPayload::Message(message) => Input::LinkMessage(link, message),
                        InFlightPayload::End(_) => Input::LinkClosed(link),
                    };
                    self.server_mut(node).deliver(input);
                }
                (ConnectionDirection::Backward, ConnectionOpener::Client(client, slot)) => {
                    let input = match payload {
                        InFlightPayload::Message(Message::Reply { tag, reply }) => {
                            let wire = &mut self.state.wires[wire];
                            wire.open_requests = wire.open_requests.saturating_sub(1);
                            client::Input::Reply(slot, tag, reply)
                        }
                        // Only replicas receive the replication stream and snapshots.
                        InFlightPayload::Message(_) => continue,
                        InFlightPayload::End(how) => client::Input::Closed(slot, how),
                    };
                    self.client_inputs.push_back((client, input));
                }
            }
        }
    }

    /// Ends a process and closes its connections.
    fn kill(&mut self, node: NodeId) {
        self.busy = true;
        let index = usize::from(node.0);
        if !std::mem::replace(&mut self.state.nodes[index].up, false) {
            return;
        }
        let ServerWithConfig { server, config } = self.state.nodes[index].process.make_mut();
        server.crash(config);
        for index in 0..self.state.wires.len() {
            let wire = &self.state.wires[index];
            let opened = matches!(wire.opener, ConnectionOpener::Node(opener, _) if opener == node);
            let ends = [
                (ConnectionDirection::Forward, opened),
                (ConnectionDirection::Backward, wire.to == node),
            ];
            for (direction, own) in ends {
                if own && self.state.wires[index].has[direction as usize] {
                    self.close(index, direction);
                }
            }
        }
    }

    fn restart(&mut self, node: NodeId) {
        if !std::mem::replace(&mut self.state.nodes[usize::from(node.0)].up, true) {
            self.boot(node, ServerStartMode::Now);
            self.apply_effects(node);
        }
    }

    fn boot(&mut self, node: NodeId, start: ServerStartMode) {
        let primary = self.scenario.plan.nodes[usize::from(node.0)].replica_of;
        self.with_turn(node, |server, turn| {
            server.boot(primary.map(AddressBook::of), start, turn);
        });
    }

    /// Boots all nodes as at the start of a run, and advances time to `begins`.
    pub(crate) fn start(&mut self, begins: Time) {
        let clock = HostClock {
            ahead: Duration::ZERO,
            late: Duration::micros(400),
        };
        let nodes = (0..self.state.nodes.len() as u16).map(NodeId);
        let mut wanted = Vec::new();
        for node in nodes {
            let start = ServerStartMode::Earlier {
                phase: Duration::ZERO,
                clock,
                in_turn: true,
            };
            self.boot(node, start);
            let effects = std::mem::take(&mut self.scratch.node_effects);
            wanted.extend(effects.into_iter().map(|effect| (node, effect)));
        }
        // Effects are applied only now, so that every primary is up when its replicas dial.
        for (node, effect) in wanted {
            self.apply_effect(node, effect);
        }
        self.run_until(begins);
        self.state.until = begins + self.scenario.stuck_after;
        self.state.sort_and_hash(&mut self.scratch.interned);
    }
}
