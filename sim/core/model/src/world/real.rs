//! Drives real server processes in the simulation: schedules them, and relays their socket I/O.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use rebound_engine::{Duration, RandomChooser, StopReason, Time};
use rebound_net::{CloseReason, ConnId, ConnectFailure, ConnectionSide, HostId, TcpEvent};
use rebound_scenario::scenario::programs::requests::RequestStage;

use super::dispatch::ReceivingEndpoint;
use super::process::{HostOwner, Process, SocketOwner};
use super::{ActiveRun, ScheduledEvent, Scheduler, WorldState};
use crate::check::RawFinding;
use crate::dns::DnsResolver;
use crate::real::{
    ConnectDestination, Context, Effect, FinalNodeState, Input, RealServerProcesses, ServerError,
    ServerLauncher, SocketId,
};
use rebound_scenario::results::Cause;
use rebound_scenario::scenario::external_clients::ExternalClients;
use rebound_scenario::scenario::{Plan, Trigger};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{Command, Message, NodeId};

/// The scheduling state of a real process.
#[derive(Copy, Clone)]
struct RealProcessSchedule {
    /// The end of its current turn.
    busy_until: Time,
    /// The earliest pending wake-up.
    wake_at: Time,
    /// The number of times that it was killed. Effects of an earlier generation are void.
    generation: u32,
}

impl RealProcessSchedule {
    const IDLE: RealProcessSchedule = RealProcessSchedule {
        busy_until: Time::ZERO,
        wake_at: Time::NEVER,
        generation: 0,
    };
}

/// The world's side of a run's real servers.
pub(super) struct RealServerDriver {
    /// Never locked. The mutex only keeps `ScenarioRunner` `Sync`.
    servers: Mutex<Box<dyn RealServerProcesses>>,
    /// By the host of the process.
    schedules: Vec<RealProcessSchedule>,
    /// The open connections, by socket.
    connections: BTreeMap<SocketId, (InstanceId, ConnId, ConnectionSide)>,
    /// The nodes after the last run.
    pub(super) final_states: Vec<FinalNodeState>,
    /// The error that is stopping the run.
    error: Option<ServerError>,
}

impl RealServerDriver {
    pub(super) fn new(
        launcher: &dyn ServerLauncher,
        plan: &Arc<Plan>,
        chooser: &mut RandomChooser,
    ) -> Self {
        RealServerDriver {
            servers: Mutex::new(launcher.prepare(plan, chooser)),
            schedules: vec![RealProcessSchedule::IDLE; plan.servers() as usize],
            connections: BTreeMap::new(),
            final_states: Vec::new(),
            error: None,
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        self.schedules.fill(RealProcessSchedule::IDLE);
        self.connections.clear();
        self.final_states.clear();
    }

    /// Returns the processes, unless an error has left them in an unknown state.
    pub(super) fn servers(&mut self) -> Option<&mut dyn RealServerProcesses> {
        let servers = self
            .servers
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner);
        self.error.is_none().then_some(servers.as_mut())
    }
}

/// The real process of a node or a Sentinel.
#[derive(Copy, Clone)]
pub(super) struct RealProcess(pub(super) InstanceId);

impl Process for RealProcess {
    /// Its hosts refuse connections until it listens.
    fn start(&self, run: &mut ActiveRun<'_>, _restarted: bool, sched: &mut Scheduler) {
        let host = run.host_of(self.0);
        run.state.net.listen(host, false);
        if let InstanceId::Node(node) = self.0 {
            run.listen_on_bus(node, false);
        }
        run.deliver_real_input(self.0, Input::Start, sched);
    }

    fn handle(&self, run: &mut ActiveRun<'_>, input: Input, sched: &mut Scheduler) {
        if let (InstanceId::Node(node), Input::Command(command)) = (self.0, input) {
            return run.deliver_real_command(node, command, sched);
        }
        if let Input::JumpClock(nanos) = input {
            let direction = if nanos < 0 { "back" } else { "forward" };
            let by = Duration(nanos.unsigned_abs());
            let text = format!("(the machine's clock jumps {direction} by {by})");
            let line = Effect::Log { text, hashed: true };
            run.apply_real_effect(self.0, line, sched.now(), sched);
        }
        run.deliver_real_input(self.0, input, sched);
    }

    /// Pending output is still sent, because the event-loop iteration that produced it has already
    /// changed the server's files.
    fn close_sockets(&self, run: &mut ActiveRun<'_>, host: HostId, sched: &mut Scheduler) {
        let WorldState { net, real, .. } = &mut *run.state;
        let servers = real.as_mut().and_then(|real| real.servers());
        net.close_all(sched, host, |_, _, cookie| {
            (servers.as_ref()).is_some_and(|servers| servers.has_unread_input(SocketId(cookie)))
        });
    }

    fn kill(&self, run: &mut ActiveRun<'_>, _was_alive: bool) {
        let timers = run.process_schedule(self.0);
        *timers = RealProcessSchedule {
            generation: timers.generation + 1,
            ..RealProcessSchedule::IDLE
        };
        let real = run.real_driver();
        real.connections.retain(|_, (owner, ..)| *owner != self.0);
        if let Some(servers) = real.servers() {
            servers.kill(self.0);
        }
    }
}

impl SocketOwner for RealProcess {
    fn is_backlog_full(self, run: &mut ActiveRun<'_>, host: HostId) -> bool {
        (run.real_driver().servers()).is_some_and(|servers| servers.is_backlog_full(host))
    }

    #[inline(never)]
    fn accept(self, run: &mut ActiveRun<'_>, conn: ConnId, sched: &mut Scheduler) {
        let (host, peer, cookie) = run.state.net.receiver(conn, ConnectionSide::Initiator);
        let servers = run.real_driver().servers();
        let side = ConnectionSide::Acceptor;
        if let Some(socket) = servers.and_then(|servers| servers.accept(host, peer, cookie)) {
            run.state.net.set_cookie(conn, side, socket.0);
            run.real_driver()
                .connections
                .insert(socket, (self.0, conn, side));
            run.queue_input(self.0, Input::Connected(socket), sched);
        } else {
            run.state.net.abort(sched, sched.now(), conn, side);
        }
        self.poll(run, sched);
    }

    fn connected(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        outcome: Result<(), ConnectFailure>,
        sched: &mut Scheduler,
    ) {
        let socket = SocketId(end.cookie);
        match outcome {
            Ok(()) => run.queue_input(self.0, Input::Connected(socket), sched),
            Err(why) => {
                run.real_driver().connections.remove(&socket);
                run.queue_input(self.0, Input::ConnectFailed(socket, why), sched);
            }
        }
    }

    #[inline]
    fn receive(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        message: &Message,
        sched: &mut Scheduler,
    ) {
        let input = Input::Received(SocketId(end.cookie), *message);
        run.queue_input(self.0, input, sched);
    }

    fn closed(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        how: CloseReason,
        sched: &mut Scheduler,
    ) {
        let socket = SocketId(end.cookie);
        run.real_driver().connections.remove(&socket);
        run.queue_input(self.0, Input::Closed(socket, how), sched);
    }

    #[cold]
    fn poll(self, run: &mut ActiveRun<'_>, sched: &mut Scheduler) {
        run.run_real_turn(self.0, sched);
    }
}

/// Returns the finding that an effect reports, if it reports one.
fn to_finding(effect: Effect, now: Time) -> Option<RawFinding> {
    if let Effect::Violation(cause, why) = effect {
        Some(RawFinding::of_nodes(cause, now, why))
    } else if let Effect::DetailedViolation(cause, why, details) = effect {
        Some(RawFinding::of_nodes(cause, now, why).with_details(details))
    } else {
        None
    }
}

impl ActiveRun<'_> {
    fn real_driver(&mut self) -> &mut RealServerDriver {
        self.state.real.as_mut().expect("the servers are real")
    }

    /// Returns the wall clock of the real servers at time zero, if there are any.
    pub(super) fn real_wall_clock(&mut self) -> Option<Duration> {
        self.state.real.as_mut()?.servers()?.wall_clock()
    }

    pub(super) fn has_unread_real_input(&mut self, socket: SocketId) -> bool {
        (self.real_driver().servers()).is_some_and(|servers| servers.has_unread_input(socket))
    }

    fn host_of(&self, process: InstanceId) -> HostId {
        self.state.plan.names().party_host(process)
    }

    fn process_schedule(&mut self, process: InstanceId) -> &mut RealProcessSchedule {
        let host = self.host_of(process);
        &mut self.real_driver().schedules[host.0 as usize]
    }

    /// Calls the servers, and returns the result and the effects.
    ///
    /// An error stops the run before its next event. Until then, every call yields the default.
    fn with_servers<T: Default>(
        &mut self,
        sched: &mut Scheduler,
        call: impl FnOnce(&mut dyn RealServerProcesses, &mut Context<'_>) -> Result<T, ServerError>,
    ) -> (T, Vec<Effect>) {
        let state = &mut *self.state;
        let real = state.real.as_mut().expect("the servers are real");
        let Some(servers) = real.servers() else {
            return Default::default();
        };

        let mut effects = Vec::new();
        let mut context = Context {
            now: sched.now(),
            chooser: &mut sched.chooser,
            elements: &mut state.payloads.elements,
            topologies: &mut state.payloads.topologies,
            external: (self.external.as_mut())
                .map(|clients| &mut *clients.external as &mut dyn ExternalClients),
            effects: &mut effects,
            next_write: &mut state.next_write,
            resolver: &mut state.resolver,
        };

        match call(servers, &mut context) {
            Ok(result) => (result, effects),
            Err(error) => {
                real.error = Some(error);
                // The runner returns the error, and never reports this reason.
                sched.stop(StopReason::Deadline);
                Default::default()
            }
        }
    }

    /// Brings the real servers, if there are any, into the scenario's initial state.
    pub(super) fn begin_real(
        &mut self,
        seed: u64,
        sched: &mut Scheduler,
    ) -> Result<(), ServerError> {
        if self.state.real.is_none() {
            return Ok(());
        }
        self.with_servers(sched, |servers, context| servers.begin(seed, context));
        // The warm-up has its own clock, so its cached answers must not carry over.
        self.state.resolver = DnsResolver::new(&self.state.plan);
        self.real_driver().error.take().map_or(Ok(()), Err)
    }

    /// Inspects the real nodes, if there are any, and stops all processes.
    ///
    /// # Errors
    /// With the error that has stopped the run, or one of the inspection.
    pub(super) fn finish_real(&mut self, sched: &mut Scheduler) -> Result<(), ServerError> {
        if self.state.real.is_none() {
            return Ok(());
        }
        let ((finals, coverage), effects) = self.with_servers(sched, |servers, context| {
            Ok((servers.finish(context)?, servers.coverage()))
        });
        if let Some(error) = self.real_driver().error.take() {
            return Err(error);
        }
        self.real_driver().final_states = finals;
        self.sink.inner.server_coverage(&coverage);
        for effect in effects {
            if let Effect::InspectionLog(process, _) = effect {
                self.apply_real_effect(process, effect, sched.now(), sched);
            } else if let Some(mut found) = to_finding(effect, sched.now()) {
                if found.cause == Cause::ServerCrashed {
                    found.why.insert_str(0, "During the final inspection: ");
                }
                self.report_violation(found);
            }
        }
        Ok(())
    }

    fn report_violation(&mut self, found: RawFinding) {
        let findings = &mut self.state.recorder.checks.findings;
        if found.cause == Cause::MissingFile {
            findings.missing_file = Some(found.why);
        } else {
            findings.add(found.cause, || found);
        }
    }

    /// Hands a process an input and schedules its turn.
    ///
    /// The turn never runs inside this call, so a trigger cannot start one turn within another.
    fn deliver_real_input(&mut self, process: InstanceId, input: Input, sched: &mut Scheduler) {
        self.queue_input(process, input, sched);
        self.schedule_real_turn(process, sched);
    }

    /// Gives a node an operator's command. An idle node runs it at once, as the model's servers do,
    /// so that it precedes a fault at the same instant.
    fn deliver_real_command(&mut self, node: NodeId, command: Command, sched: &mut Scheduler) {
        let process = InstanceId::Node(node);
        self.queue_input(process, Input::Command(command), sched);
        if self.process_schedule(process).busy_until < sched.now() {
            self.run_real_turn(process, sched);
        } else {
            self.schedule_real_turn(process, sched);
        }
    }

    #[inline(never)]
    fn queue_input(&mut self, process: InstanceId, input: Input, sched: &mut Scheduler) {
        let ((), effects) = self.with_servers(sched, |servers, context| {
            servers.handle(process, input, context)
        });
        self.apply_real_effects(process, effects, sched.now(), sched);
    }

    fn is_stopped(&self, process: InstanceId) -> bool {
        match process {
            InstanceId::Node(node) => self.state.nodes[usize::from(node.0)].life.is_stopped(),
            InstanceId::Sentinel(sentinel) => self.state.sentinels[usize::from(sentinel.0)]
                .life
                .is_stopped(),
        }
    }

    /// Returns the end of a process's latest turn, unless it is stopped.
    pub(super) fn real_idle_at(&mut self, process: InstanceId) -> Option<Time> {
        let busy_until = self.process_schedule(process).busy_until;
        (!self.is_stopped(process)).then_some(busy_until)
    }

    /// Returns when a process can take its next turn.
    fn next_turn_time(&mut self, process: InstanceId) -> Time {
        if self.is_stopped(process) {
            return Time::NEVER;
        }
        let next = (self.real_driver().servers())
            .map_or(Time::NEVER, |servers| servers.next_turn(process));
        next.max(self.process_schedule(process).busy_until)
    }

    fn schedule_real_turn(&mut self, process: InstanceId, sched: &mut Scheduler) {
        let at = self.next_turn_time(process).max(sched.now());
        let host = self.host_of(process);
        let timers = self.process_schedule(process);
        if at < timers.wake_at {
            timers.wake_at = at;
            sched.schedule(at, ScheduledEvent::RealWake(host).into());
        }
    }

    /// Handles a wake-up that was armed.
    #[cold]
    pub(super) fn wake_real_process(&mut self, host: HostId, sched: &mut Scheduler) {
        if let HostOwner::Real(RealProcess(process)) = self.state.owner_of(host)
            && self.process_schedule(process).wake_at <= sched.now()
        {
            self.process_schedule(process).wake_at = Time::NEVER;
            self.run_real_turn(process, sched);
        }
    }

    /// Runs a turn if one is due. Its output leaves at its end, as with the model's servers.
    fn run_real_turn(&mut self, process: InstanceId, sched: &mut Scheduler) {
        let now = sched.now();
        if self.next_turn_time(process) <= now {
            let (mut takes, effects) =
                self.with_servers(sched, |servers, context| servers.turn(process, context));
            self.log_dns_notes(now);
            if let InstanceId::Node(node) = process {
                takes = self.node_mut(node).slowed_turn_length(now, takes);
            }
            self.process_schedule(process).busy_until = now + takes;
            // A step that waits for a log line or a file runs now, and must find the output that
            // preceded its condition on the wire.
            let is_cut_short = effects.iter().any(|effect| self.starts_a_step(effect, now));
            let leaves_at = if is_cut_short { now } else { now + takes };
            self.apply_real_effects(process, effects, leaves_at, sched);
        }
        self.schedule_real_turn(process, sched);
    }

    /// Returns whether an effect reports a log line or a file for which a step waits.
    fn starts_a_step(&self, effect: &Effect, now: Time) -> bool {
        let Effect::Trigger(trigger @ Trigger::Real(_)) = effect else {
            return false;
        };
        (self.state.pending_steps.iter())
            .any(|step| step.trigger == *trigger && step.not_before <= now)
    }

    /// Carries out a process's effects. Whatever they send leaves at `at`.
    fn apply_real_effects(
        &mut self,
        process: InstanceId,
        effects: Vec<Effect>,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let generation = self.process_schedule(process).generation;
        for effect in effects {
            // A step that waited for an earlier effect may have killed the process.
            if self.process_schedule(process).generation != generation {
                return;
            }
            self.apply_real_effect(process, effect, at, sched);
        }
    }

    fn send_from_real(
        &mut self,
        socket: SocketId,
        message: Message,
        at: Time,
        sched: &mut Scheduler,
    ) {
        if self.external.is_some()
            && let Some(&(_, conn, _)) = self.real_driver().connections.get(&socket)
        {
            self.fire_request_triggers(
                self.request_in(conn, &message),
                RequestStage::BeforeReply,
                sched,
            );
        }
        // The trigger may have killed the process, so the connection is looked up again.
        if let Some(&(_, conn, side)) = self.real_driver().connections.get(&socket) {
            self.transmit(at, (conn, side), message, sched);
        }
    }

    /// Carries out one effect of a real process. What it sends leaves at `at` or later.
    fn apply_real_effect(
        &mut self,
        process: InstanceId,
        effect: Effect,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let now = sched.now();
        match effect {
            Effect::Listen(host, up) => {
                // The first hosts are the nodes' client ports, which alone can refuse connections.
                let node = self.state.nodes.get(host.0 as usize);
                let refusing = node.is_some_and(|node| node.refuse_faults > 0);
                self.state.net.listen(host, up && !refusing);
            }
            Effect::Dial { socket, from, to } => {
                self.dial_from_real(process, socket, (from, to), at, sched)
            }
            Effect::Send(socket, message, after) => {
                self.send_from_real(socket, message, at + after, sched)
            }
            Effect::Close(socket) => {
                if let Some((_, conn, side)) = self.real_driver().connections.remove(&socket) {
                    self.state.net.close(sched, at, conn, side);
                }
            }
            Effect::Abort(socket) => {
                if let Some((_, conn, side)) = self.real_driver().connections.remove(&socket) {
                    self.state.net.abort(sched, at, conn, side);
                }
            }
            Effect::Keepalive(socket, options) => {
                if let Some(&(_, conn, side)) = self.real_driver().connections.get(&socket) {
                    self.state.net.set_keepalive(sched, conn, side, options);
                }
            }
            Effect::NoDelay(socket, nodelay) => {
                if let Some(&(_, conn, side)) = self.real_driver().connections.get(&socket) {
                    self.state.net.set_nodelay(sched, at, conn, side, nodelay);
                }
            }
            Effect::Wake(other) => self.schedule_real_turn(other, sched),
            Effect::Record(event) => self.emit_and_trigger(&event, sched),
            Effect::Log { text, hashed } => {
                let host = self.host_of(process);
                // A crash report contains raw memory, so it stays out of the trace hash.
                if hashed {
                    self.state.recorder.hash.absorb_log(now, host, &text);
                }
                self.sink.log(now, host, &text);
            }
            Effect::InspectionLog(author, text) => self.sink.log(now, self.host_of(author), &text),
            Effect::Annotate(annotation) => self.annotate(now, self.host_of(process), &annotation),
            Effect::Trigger(trigger) => self.fire_trigger(trigger, sched),
            Effect::Violation(..) | Effect::DetailedViolation(..) => {
                if let Some(found) = to_finding(effect, now) {
                    self.report_violation(found);
                }
            }
            Effect::Replied(reply) => {
                self.state.recorder.steps.on_raw_reply(&reply);
                if let InstanceId::Node(node) = process {
                    (self.state.recorder.checks.inspected_state_mut(node).replies).push(reply);
                }
            }
            Effect::ReshardReply(id, reply) => {
                if let InstanceId::Node(node) = process {
                    self.on_reshard_reply(id, node, reply, sched);
                }
            }
            Effect::SentinelError(command, error) => {
                if let InstanceId::Sentinel(sentinel) = process {
                    let steps = &mut self.state.recorder.steps;
                    steps.on_sentinel_error(sentinel, command, error);
                }
            }
            // The process has ended by itself, and is started again as its supervisor would.
            Effect::Restart => match process {
                InstanceId::Node(node) => {
                    if self.node_mut(node).life.alive {
                        self.on_server_panicked(node, sched);
                    }
                    self.restart(node, sched);
                }
                InstanceId::Sentinel(sentinel) => self.restart_sentinel(sentinel, sched),
            },
            Effect::Exited(orderly) => match process {
                InstanceId::Node(node) if orderly => self.on_server_exited(node, sched),
                InstanceId::Node(node) => self.on_server_panicked(node, sched),
                InstanceId::Sentinel(sentinel) => self.kill_sentinel(sentinel, sched),
            },
        }
    }

    /// Opens a connection for a real process. It is refused at once if a name does not resolve.
    fn dial_from_real(
        &mut self,
        process: InstanceId,
        socket: SocketId,
        (from, destination): (HostId, ConnectDestination),
        at: Time,
        sched: &mut Scheduler,
    ) {
        let to = match destination {
            ConnectDestination::Host(host) | ConnectDestination::Vacated(host, _) => Some(host),
            ConnectDestination::Name(name) => self.resolve_host(name),
        };
        let Some(to) = to else {
            let refused = Input::ConnectFailed(socket, ConnectFailure::Refused);
            return self.queue_input(process, refused, sched);
        };

        let conn = self.state.net.connect(sched, at, from, to, socket.0);
        self.count_server_dial((from, to), sched);
        if let ConnectDestination::Vacated(_, address) = destination {
            self.miss_vacated(conn, address, sched);
        }

        let end = (process, conn, ConnectionSide::Initiator);
        self.real_driver().connections.insert(socket, end);
        self.emit_tcp(TcpEvent::Dialled { conn, from, to }, sched);
    }
}
