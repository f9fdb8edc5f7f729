//! The event loop of a modelled server: schedules its turns, and executes their output.
//!
//! A *turn* is one iteration of a server's event loop. It is computed at once, but keeps the
//! process busy for a virtual duration.
//!
//! # Re-entrancy
//!
//! Applying an effect can fire a timeline trigger. A step without a delay runs immediately, so it
//! can start another node's turn, or kill this node, while this node's effects are half applied.
//! All nodes therefore use `node_effects` as a stack: a turn appends its effects, applies only
//! those, and truncates the vector to its previous length.

use crate::trace::{Annotation, Event as TraceEvent};
use crate::world::bus::NodeRandomSource;
use crate::world::memory::LARGE_TURN;
use crate::world::prefetch::EFFECTS_AHEAD;
use crate::world::{ActiveRun, ScheduledEvent, Scheduler, WorldState, transmit};
use rebound_engine::Time;
use rebound_net::{ConnectFailure, ConnectionSide, HostId, TcpEvent};
use rebound_scenario::scenario::intervention::ExecutionEvidence;
use rebound_scenario::scenario::programs::requests::RequestStage;
use rebound_scenario::scenario::{Trigger, TriggerMessage};
use rebound_server::valkey::{
    Addr, Command, CommandKind, ConnSlot, Effect, ErrorKind, EventLoopTurn, FailoverState,
    GateVerdict, Input, Message, NodeId, PrimaryLinkId, Reply, Request, RequestTag, Server,
    ServerEvent, ServerStartMode, codec,
};

/// Returns the tag of the operator's command at this index.
fn operator_tag(order: usize) -> RequestTag {
    RequestTag::own(order as u32)
}

impl ActiveRun<'_> {
    /// Runs the start-up of a server, which is a replica if it has a `primary`.
    pub(super) fn run_first_turn(
        &mut self,
        id: NodeId,
        primary: Option<Addr>,
        start: ServerStartMode,
        sched: &mut Scheduler,
    ) {
        let before = self.state.node_effects.len();
        self.with_turn(id, sched, |server, turn| server.boot(primary, start, turn));
        self.apply_effects(id, before, sched.now(), sched);
        self.arm_timer(id, sched);
    }

    /// Runs a turn for newly queued input, or schedules one if the server is busy or loading.
    #[inline(always)]
    pub(in crate::world) fn run_or_schedule_turn(&mut self, id: NodeId, sched: &mut Scheduler) {
        if !self.node_mut(id).is_running() {
            return;
        }
        let now = sched.now();
        let model = self.modelled_server(id);
        let until = model.server.next_poll(now.max(model.busy_until));
        if now < until {
            self.arm_timer_at(id, until, sched);
        } else {
            self.run_turn(id, sched);
        }
    }

    /// Returns the end of a server's latest turn, if it is running and has read all its input.
    pub(in crate::world) fn server_idle_at(&mut self, id: NodeId) -> Option<Time> {
        let is_running = self.node_mut(id).is_running();
        let model = self.modelled_server(id);
        (is_running && !model.server.has_input()).then_some(model.busy_until)
    }

    /// Handles a scheduled wake-up.
    pub(in crate::world) fn wake_node(&mut self, id: NodeId, sched: &mut Scheduler) {
        let now = sched.now();
        let is_running = self.node_mut(id).is_running();
        let model = self.modelled_server(id);
        // Wake-ups cannot be cancelled, so a superseded one is ignored when it fires.
        if now < model.wake_at {
            return;
        }
        model.wake_at = Time::NEVER;
        if !is_running {
            return;
        }

        let until = model.server.next_poll(now.max(model.busy_until));
        if now < until {
            self.arm_timer_at(id, until, sched);
        } else if model.server.has_input() || model.server.next_wake() <= now {
            self.run_turn(id, sched);
        } else {
            self.arm_timer(id, sched);
        }
    }

    #[inline(always)]
    fn arm_timer(&mut self, id: NodeId, sched: &mut Scheduler) {
        let model = self.modelled_server(id);
        let at = model.server.next_wake().max(model.busy_until);
        self.arm_timer_at(id, at, sched);
    }

    #[inline]
    fn arm_timer_at(&mut self, id: NodeId, at: Time, sched: &mut Scheduler) {
        let model = self.modelled_server(id);
        if at < model.wake_at {
            model.wake_at = at;
            sched.schedule(at, ScheduledEvent::NodeWake(id).into());
        }
    }

    /// Calls `act` with a node's server and its [`EventLoopTurn`]. Effects are appended to `node_effects`.
    #[inline(always)]
    pub(in crate::world) fn with_turn<R>(
        &mut self,
        id: NodeId,
        sched: &mut Scheduler,
        act: impl FnOnce(&mut Server, &mut EventLoopTurn<'_>) -> R,
    ) -> R {
        let now = sched.now();
        let state = &mut *self.state;
        let model = &mut state.modelled_servers[usize::from(id.0)];
        let mut random = NodeRandomSource::of(model, &mut sched.chooser);
        let mut turn = state.payloads.turn(
            now,
            &mut state.nodes[usize::from(id.0)].config,
            model.version,
            &state.addresses,
            &mut random,
            &mut state.node_effects,
        );
        turn.pops_until = state.plan.limits.load_until;
        turn.module = self
            .external
            .as_mut()
            .map(|clients| clients.command_handler(state.next_write));
        let result = act(&mut model.server, &mut turn);
        if let Some(clients) = &mut self.external {
            state.next_write = clients.external.skip_write_ids(state.next_write);
        }
        result
    }

    /// Runs one iteration of a server's event loop. Its output leaves at the end, as in
    /// `beforeSleep`.
    #[inline(never)]
    fn run_turn(&mut self, id: NodeId, sched: &mut Scheduler) {
        let now = sched.now();
        let state = &mut *self.state;
        let model = &mut state.modelled_servers[usize::from(id.0)];
        assert!(
            state.nodes[usize::from(id.0)].is_running() && model.busy_until <= now,
            "a process that is dead, stopped or busy has no turn"
        );
        // After a signal such as `SIGCONT`, `epoll_wait` fails with `EINTR`, so the timers run
        // before any input is read.
        let interrupted = std::mem::take(&mut model.interrupted);

        // A connection's output buffer is what the network has not delivered yet.
        let net = &state.net;
        model.server.measure_output_buffers(|slot| {
            let conn = model.slots.get(slot.0 as usize).copied().flatten();
            conn.map_or(0, |conn| net.undelivered(conn, ConnectionSide::Acceptor))
        });

        let before = self.state.node_effects.len();
        let takes = self.with_turn(id, sched, |server, turn| {
            if interrupted {
                server.turn_without_input(turn)
            } else {
                server.turn(turn)
            }
        });
        let end = now + self.node_mut(id).slowed_turn_length(now, takes);
        // Set before the effects are applied, so that a trigger cannot start a nested turn of this
        // node while the present one lasts.
        self.modelled_server(id).busy_until = end;

        if self.state.node_effects.len() > LARGE_TURN {
            self.state.check_budgets_of_turn(before, sched);
        }
        self.apply_effects(id, before, end, sched);
        rebound_engine::memory::release_burst(&mut self.state.node_effects);

        // An interrupted turn has read no input, so another follows as soon as it ends.
        if interrupted {
            self.arm_timer_at(id, end, sched);
        }
        self.arm_timer(id, sched);
    }

    /// Applies the effects from index `before` on, and pops them. Messages leave at `at`.
    ///
    /// The effects below `before` belong to the enclosing turn whose trigger led to this one.
    #[inline(always)]
    fn apply_effects(&mut self, id: NodeId, before: usize, at: Time, sched: &mut Scheduler) {
        // Iterate by index: `apply_effect` may re-enter `run_turn`, which pushes onto the same
        // vector and can reallocate it. The nested turn pops its effects before it returns.
        let mut next = before;
        if self.external.is_some() {
            next = self.apply_awaited_effects(id, next, at, sched);
        }
        while let Some(other) = self.apply_fast_effects(id, next, at, sched) {
            self.apply_effect(id, other, at, sched);
            next = other + 1;
        }
        self.state.node_effects.truncate(before);
    }

    /// Applies effects while a step may be waiting for one of the replies. Returns the next index.
    #[cold]
    fn apply_awaited_effects(
        &mut self,
        id: NodeId,
        mut next: usize,
        at: Time,
        sched: &mut Scheduler,
    ) -> usize {
        while next < self.state.node_effects.len()
            && self.awaits_request()
            && self.node_mut(id).life.alive
        {
            if let Effect::Send(slot, message) = self.state.node_effects[next]
                && let Some(&Some(conn)) = self.modelled_server(id).slots.get(slot.0 as usize)
            {
                self.fire_request_triggers(
                    self.request_in(conn, &message),
                    RequestStage::BeforeReply,
                    sched,
                );
            }
            self.apply_effect(id, next, at, sched);
            next += 1;
        }
        next
    }

    /// The fast path for sends and gate events, which cannot fire a trigger.
    ///
    /// Applies such effects from `first` on, and returns the index of the first other effect.
    #[inline(always)]
    fn apply_fast_effects(
        &mut self,
        id: NodeId,
        first: usize,
        at: Time,
        sched: &mut Scheduler,
    ) -> Option<usize> {
        let WorldState {
            nodes,
            modelled_servers,
            node_effects,
            net,
            recorder,
            ..
        } = &mut *self.state;
        let model = &modelled_servers[usize::from(id.0)];
        if !nodes[usize::from(id.0)].life.alive {
            // A trigger fired by an earlier effect has killed the process, so the rest is void.
            return None;
        }

        let mut remaining = &node_effects[first..];
        while let [effect, rest @ ..] = remaining {
            if let Effect::Send(slot, message) = effect
                && *slot != ConnSlot::OPERATOR
                // The reply to a pending `PSYNC FAILOVER` can fire a trigger.
                && model.handover_slot.is_none()
                && let Some(&Some(conn)) = model.slots.get(slot.0 as usize)
            {
                let end = (conn, ConnectionSide::Acceptor);
                transmit(net, &mut self.sink, at, end, message, sched);
                if remaining.len() > 3 * EFFECTS_AHEAD {
                    model.prefetch_replies(remaining, net, &sched.chooser);
                }
            } else if let Effect::Note(event @ ServerEvent::Gate { verdict, .. }) = *effect
                && matches!(verdict, GateVerdict::Passed)
            {
                // The compiler knows the variant and verdict of this copy, and drops other code.
                recorder.record_node(&mut self.sink, sched.now(), id, &event);
            } else if let Effect::Note(event @ ServerEvent::Gate { .. }) = effect {
                recorder.record_node(&mut self.sink, sched.now(), id, event);
            } else {
                return Some(node_effects.len() - remaining.len());
            }
            remaining = rest;
        }
        None
    }

    /// Carries out the effect at `index` on the general path. What it sends leaves at `at`.
    #[inline(never)]
    fn apply_effect(&mut self, id: NodeId, index: usize, at: Time, sched: &mut Scheduler) {
        match self.state.node_effects[index] {
            Effect::Send(ConnSlot::OPERATOR, message) => self.on_operator_reply(id, message, sched),
            Effect::Send(slot, message) => self.send_from_node(id, slot, message, at, sched),
            Effect::Close(slot) => {
                let slots = &mut self.modelled_server(id).slots;
                if let Some(conn) = slots.get_mut(slot.0 as usize).and_then(Option::take) {
                    self.state
                        .net
                        .close(sched, at, conn, ConnectionSide::Acceptor);
                } else {
                    self.on_modelled_reshard_closed(id, slot, sched);
                }
            }
            Effect::Dial(link, address) => self.dial_from_node(id, link, address, at, sched),
            Effect::LinkSend(link, message) => {
                self.fire_hand_over_triggers(id, message, sched);
                if let Some(conn) = self.modelled_server(id).link(link) {
                    self.transmit(at, (conn, ConnectionSide::Initiator), message, sched);
                }
            }
            Effect::LinkClose(link) => {
                if let Some(conn) = self.modelled_server(id).forget_link(link) {
                    self.state
                        .net
                        .close(sched, at, conn, ConnectionSide::Initiator);
                }
            }
            Effect::BusDial(peer) => self.dial_bus(id, peer, at, sched),
            Effect::BusSend(peer, way, message) => {
                self.send_on_bus(id, (peer, way), message, at, sched);
            }
            Effect::BusClose(peer, way) => self.close_bus_link(id, (peer, way), at, sched),
            Effect::Panic => self.on_server_panicked(id, sched),
            Effect::Exit => {
                self.close_connections(id, at, sched);
                self.on_server_exited(id, sched);
            }
            Effect::Note(event) => self.emit_and_trigger(&TraceEvent::Node(id, event), sched),
        }
    }

    #[inline]
    fn send_from_node(
        &mut self,
        id: NodeId,
        slot: ConnSlot,
        message: Message,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let model = self.modelled_server(id);
        if model.handover_slot == Some(slot) {
            model.handover_slot = None;
            self.fire_trigger(
                Trigger::Sends(id, TriggerMessage::PsyncFailoverReply),
                sched,
            );
        }
        // The trigger may have killed the process, so the connection is looked up only now.
        let conn = self.modelled_server(id).slots.get(slot.0 as usize);
        if let Some(conn) = conn.copied().flatten() {
            self.transmit(at, (conn, ConnectionSide::Acceptor), message, sched);
        } else {
            self.on_modelled_reshard_reply(id, slot, message, sched);
        }
    }

    /// Fires the triggers that wait for a message of the hand-over to be sent.
    fn fire_hand_over_triggers(&mut self, id: NodeId, message: Message, sched: &mut Scheduler) {
        if self.state.pending_steps.is_empty() {
            return;
        }
        let Message::Request(Request { command, .. }) = message else {
            return;
        };
        let handing_over = match self.modelled_server(id).server.failover_state() {
            FailoverState::NoFailover => false,
            // In `waiting-for-sync`, a primary dials the target only if it demotes itself on
            // connecting.
            FailoverState::WaitForSync | FailoverState::InProgress => true,
        };
        if let Command::Psync { failover: true, .. } = command {
            self.fire_trigger(Trigger::Sends(id, TriggerMessage::PsyncFailover), sched);
        } else if command == Command::Ping && handing_over {
            self.fire_trigger(Trigger::Sends(id, TriggerMessage::HandshakePing), sched);
        }
    }

    fn dial_from_node(
        &mut self,
        id: NodeId,
        link: PrimaryLinkId,
        address: Addr,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let from = HostId(u32::from(id.0));
        let Some(target) = self.resolve_node(address) else {
            // Nobody listens there. The attempt fails in the server's next turn.
            self.modelled_server(id)
                .server
                .deliver(Input::LinkFailed(link, ConnectFailure::Refused));
            self.arm_timer_at(id, at, sched);
            return;
        };
        let to = HostId(u32::from(target.0));
        let conn = self.state.net.connect(sched, at, from, to, link.0);
        // Cluster nodes learn each other's addresses over the bus.
        if self.state.plan.cluster.is_none() {
            self.miss_if_vacated(conn, address, sched);
        }
        self.modelled_server(id).links.push((link, conn));
        self.emit_tcp(TcpEvent::Dialled { conn, from, to }, sched);
    }

    fn on_operator_reply(&mut self, id: NodeId, message: Message, sched: &mut Scheduler) {
        let Message::Reply { tag, reply } = message else {
            return;
        };
        let orders = self
            .modelled_server(id)
            .operator_commands
            .iter()
            .enumerate();
        let command = orders.rev().find(|(order, _)| operator_tag(*order) == tag);
        let command = command.map(|(_, command)| *command);
        let Some(command) = command else { return };
        let now = sched.now();
        self.inspect_operator_reply(id, command, reply, now);
        self.trace_operator_reply(id, command.kind(), command, reply, now);
    }

    /// Traces the reply to an operator's command, under the name `kind`.
    pub(in crate::world) fn trace_operator_reply(
        &mut self,
        id: NodeId,
        kind: CommandKind,
        command: Command,
        reply: Reply,
        now: Time,
    ) {
        self.annotate_interventions(id, command, reply, now);
        let event = ServerEvent::Operator {
            command: kind,
            reply,
            claim: self.modelled_server(id).server.claim(),
        };
        self.emit(now, &TraceEvent::Node(id, event));

        // The trace has no text for these errors.
        if kind == CommandKind::Migrate && reply == Reply::Error(ErrorKind::Other) {
            let error = self.error_text(id, kind, reply);
            let line = format!("(the reply to the operator's MIGRATE is -{error})");
            self.sink.log(now, self.state.plan.node_host(id), &line);
            self.state.recorder.steps.on_migrate_error(id, error);
        }
    }

    /// Returns the text of an error or a redirect that a server has just sent, without its `-`.
    pub(in crate::world) fn error_text(
        &self,
        id: NodeId,
        kind: CommandKind,
        reply: Reply,
    ) -> String {
        let address = |address| self.state.plan.names().listener(address);
        let server = &self.state.modelled_servers[usize::from(id.0)].server;
        match server.migrate_error() {
            Some(error)
                if kind == CommandKind::Migrate && reply == Reply::Error(ErrorKind::Other) =>
            {
                error.text(address)
            }
            Some(_) | None => reply.summary(address).trim_start_matches('-').to_owned(),
        }
    }

    fn annotate_interventions(&mut self, id: NodeId, command: Command, reply: Reply, now: Time) {
        let evidence = if reply == Reply::Queued {
            ExecutionEvidence::Queued
        } else if matches!(
            reply,
            Reply::Error(_) | Reply::Redirect(_) | Reply::Nil | Reply::Int(0)
        ) {
            ExecutionEvidence::NoEffect
        } else {
            ExecutionEvidence::Executed
        };
        // No intervention depends on a key or an address.
        let words = codec::encode(command, |_| String::new(), |_| (String::new(), 0));
        let words = words.iter().flatten().map(String::as_bytes);
        let host = self.state.plan.node_host(id);
        for found in self.modelled_server(id).interventions.read(words, evidence) {
            self.annotate(now, host, &Annotation::Intervention(found));
        }
    }

    /// Runs an operator command on the node's own host, so no network fault affects it.
    pub(super) fn run_operator_command(
        &mut self,
        id: NodeId,
        command: Command,
        sched: &mut Scheduler,
    ) {
        let model = self.modelled_server(id);
        model.operator_commands.push(command);
        let tag = operator_tag(model.operator_commands.len() - 1);
        model.server.operator(tag, command);
        self.run_or_schedule_turn(id, sched);
    }
}
