//! Drives real server processes in the simulation: schedules them, and relays their socket I/O.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use rebound_engine::{Duration, RandomChooser, Time};
use rebound_net::{
    ConnId, ConnectFailure, ConnectionSide, HostId, MoreArrivalsHint, NetEvent,
    NetworkNotification, TcpEvent,
};

use super::{ActiveRun, HostProcess, ScheduledEvent, Scheduler};
use crate::check::RawFinding;
use crate::real::{
    ConnectDestination, Context, Effect, FinalNodeState, Input, RealServerProcesses, ServerError,
    ServerLauncher, SocketId,
};
use rebound_scenario::results::Cause;
use rebound_scenario::scenario::external_clients::ExternalClients;
use rebound_scenario::scenario::{Plan, Trigger};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{Command, NodeId};

/// The scheduling state of a real process.
#[derive(Copy, Clone)]
struct RealProcessSchedule {
    /// The end of its current turn.
    busy_until: Time,
    /// The earliest pending wake-up.
    armed: Time,
    /// The number of times that it was killed. Effects of an earlier generation are void.
    generation: u32,
}

impl RealProcessSchedule {
    const IDLE: RealProcessSchedule = RealProcessSchedule {
        busy_until: Time::ZERO,
        armed: Time::NEVER,
        generation: 0,
    };
}

/// The world's side of a run's real servers.
pub(super) struct RealServerDriver {
    /// Never locked. The mutex only keeps `ScenarioRunner` `Sync`.
    servers: Mutex<Box<dyn RealServerProcesses>>,
    /// By the host of the process.
    timers: Vec<RealProcessSchedule>,
    /// The open connections, by socket.
    ends: BTreeMap<SocketId, (InstanceId, ConnId, ConnectionSide)>,
    /// The nodes after the last run.
    pub(super) finals: Vec<FinalNodeState>,
}

impl RealServerDriver {
    pub(super) fn new(
        launcher: &dyn ServerLauncher,
        plan: &Arc<Plan>,
        chooser: &mut RandomChooser,
    ) -> Self {
        RealServerDriver {
            servers: Mutex::new(launcher.prepare(plan, chooser)),
            timers: vec![RealProcessSchedule::IDLE; plan.servers() as usize],
            ends: BTreeMap::new(),
            finals: Vec::new(),
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        self.timers.fill(RealProcessSchedule::IDLE);
        self.ends.clear();
        self.finals.clear();
    }

    /// Returns whether the socket with this cookie has input that its process has not read.
    pub(super) fn has_unread_input(&mut self, cookie: u32) -> bool {
        self.servers().has_unread_input(SocketId(cookie))
    }

    fn servers(&mut self) -> &mut dyn RealServerProcesses {
        let servers = self.servers.get_mut();
        servers.unwrap_or_else(PoisonError::into_inner).as_mut()
    }
}

impl ActiveRun<'_> {
    /// Returns whether the nodes and Sentinels are real processes.
    #[inline]
    pub(super) fn is_real(&self) -> bool {
        self.state.real.is_some()
    }

    fn real(&mut self) -> &mut RealServerDriver {
        self.state.real.as_mut().expect("the servers are real")
    }

    fn host_of(&self, process: InstanceId) -> HostId {
        self.state.plan.names().party_host(process)
    }

    fn timers(&mut self, process: InstanceId) -> &mut RealProcessSchedule {
        let host = self.host_of(process);
        &mut self.real().timers[host.0 as usize]
    }

    /// Returns the process at a host, unless a client is there.
    fn process_at(&self, host: HostId) -> Option<InstanceId> {
        match self.owner_of(host) {
            HostProcess::Node(node) | HostProcess::Bus(node) => Some(InstanceId::Node(node)),
            HostProcess::Sentinel(sentinel) => Some(InstanceId::Sentinel(sentinel)),
            HostProcess::Client(_) => None,
        }
    }

    /// Calls the servers. Returns the result and the effects, or unwinds with the error.
    fn with_servers<T>(
        &mut self,
        sched: &mut Scheduler,
        call: impl FnOnce(&mut dyn RealServerProcesses, &mut Context<'_>) -> Result<T, ServerError>,
    ) -> (T, Vec<Effect>) {
        let state = &mut *self.state;
        let real = state.real.as_mut().expect("the servers are real");
        let mut effects = Vec::new();
        let mut context = Context {
            now: sched.now(),
            chooser: &mut sched.chooser,
            elements: &mut state.payloads.elements,
            topologies: &mut state.payloads.topologies,
            external: self
                .external
                .as_mut()
                .map(|port| &mut *port.external as &mut dyn ExternalClients),
            effects: &mut effects,
            next_write: &mut state.next_write,
        };
        match call(real.servers(), &mut context) {
            Ok(result) => (result, effects),
            // Unlike a panic, this prints nothing: the error is the user's to fix.
            Err(error) => std::panic::resume_unwind(Box::new(error)),
        }
    }

    /// Brings the servers into the scenario's initial state.
    pub(super) fn begin_real(&mut self, seed: u64, sched: &mut Scheduler) {
        self.with_servers(sched, |servers, context| servers.begin(seed, context));
    }

    /// Inspects the nodes and stops all processes.
    pub(super) fn finish_real(&mut self, sched: &mut Scheduler) {
        let (finals, effects) =
            self.with_servers(sched, |servers, context| servers.finish(context));
        self.real().finals = finals;
        let coverage = self.real().servers().coverage();
        self.sink.server_coverage(&coverage);
        for effect in effects {
            if let Effect::Crashed(why) = effect {
                let why = format!("During the final inspection: {why}");
                self.report_violation(sched.now(), Cause::ServerCrashed, why);
            } else if let Effect::Violation(cause, why) = effect {
                self.report_violation(sched.now(), cause, why);
            }
        }
    }

    fn report_violation(&mut self, now: Time, cause: Cause, why: String) {
        if self.state.plan.checks.enabled(cause.check()) {
            let found = || RawFinding::of_nodes(cause, now, why);
            self.state.recorder.checks.findings.add(cause, found);
        }
    }

    /// Sends these entries of the plan's raw commands. The model's servers do not receive them.
    pub(super) fn send_raw(
        &mut self,
        process: InstanceId,
        commands: Range<u32>,
        sched: &mut Scheduler,
    ) {
        if self.is_real() {
            commands.for_each(|index| self.real_input(process, Input::RawCommand(index), sched));
        }
    }

    /// Starts this entry of the plan's exercises at every node. The model's servers ignore it.
    pub(super) fn start_exercise(&mut self, index: u32, sched: &mut Scheduler) {
        if self.is_real() {
            for node in (0..self.state.nodes.len() as u16).map(NodeId) {
                self.real_input(InstanceId::Node(node), Input::Exercise(index), sched);
            }
        }
    }

    /// Starts a process. Its hosts refuse connections until it listens.
    pub(super) fn start_real(&mut self, process: InstanceId, sched: &mut Scheduler) {
        let host = self.host_of(process);
        self.state.net.listen(host, false);
        if let InstanceId::Node(node) = process {
            self.listen_on_bus(node, false);
        }
        self.real_input(process, Input::Start, sched);
    }

    /// Kills a process. The caller closes its connections.
    pub(super) fn kill_real(&mut self, process: InstanceId) {
        let timers = self.timers(process);
        *timers = RealProcessSchedule {
            generation: timers.generation + 1,
            ..RealProcessSchedule::IDLE
        };
        let real = self.real();
        real.ends.retain(|_, (owner, ..)| *owner != process);
        real.servers().kill(process);
    }

    /// Hands a process an input and schedules its turn.
    ///
    /// The turn never runs inside this call, so a trigger cannot start one turn within another.
    pub(super) fn real_input(&mut self, process: InstanceId, input: Input, sched: &mut Scheduler) {
        self.queue_input(process, input, sched);
        self.arm_real(process, sched);
    }

    /// Gives a node an operator's command. An idle node runs it at once, as the model's servers do,
    /// so that it precedes a fault at the same instant.
    pub(super) fn real_command(&mut self, node: NodeId, command: Command, sched: &mut Scheduler) {
        let process = InstanceId::Node(node);
        self.queue_input(process, Input::Command(command), sched);
        if self.timers(process).busy_until < sched.now() {
            self.run_real(process, sched);
        } else {
            self.arm_real(process, sched);
        }
    }

    fn queue_input(&mut self, process: InstanceId, input: Input, sched: &mut Scheduler) {
        let ((), effects) = self.with_servers(sched, |servers, context| {
            servers.handle(process, input, context)
        });
        self.apply_real(process, effects, sched.now(), sched);
    }

    fn is_stopped(&self, process: InstanceId) -> bool {
        match process {
            InstanceId::Node(node) => self.state.nodes[usize::from(node.0)].stopped > 0,
            InstanceId::Sentinel(sentinel) => {
                self.state.sentinels[usize::from(sentinel.0)].is_stopped()
            }
        }
    }

    /// Returns when a process can take its next turn.
    fn due(&mut self, process: InstanceId) -> Time {
        if self.is_stopped(process) {
            return Time::NEVER;
        }
        let next = self.real().servers().next_turn(process);
        next.max(self.timers(process).busy_until)
    }

    fn arm_real(&mut self, process: InstanceId, sched: &mut Scheduler) {
        let at = self.due(process).max(sched.now());
        let host = self.host_of(process);
        let timers = self.timers(process);
        if at < timers.armed {
            timers.armed = at;
            sched.schedule(at, ScheduledEvent::RealWake(host).into());
        }
    }

    /// Handles a wake-up that was armed.
    #[cold]
    pub(super) fn real_wake(&mut self, host: HostId, sched: &mut Scheduler) {
        if let Some(process) = self.process_at(host)
            && self.timers(process).armed <= sched.now()
        {
            self.timers(process).armed = Time::NEVER;
            self.run_real(process, sched);
        }
    }

    /// Runs a turn if one is due. Its output leaves at its end, as with the model's servers.
    fn run_real(&mut self, process: InstanceId, sched: &mut Scheduler) {
        let now = sched.now();
        if self.due(process) <= now {
            let (mut takes, effects) =
                self.with_servers(sched, |servers, context| servers.turn(process, context));
            if let InstanceId::Node(node) = process {
                takes = self.node(node).slow_down(now, takes);
            }
            self.timers(process).busy_until = now + takes;
            // A step that waits for a log line or a file runs now, and must find the output that
            // preceded its condition on the wire.
            let is_cut_short = effects.iter().any(|effect| self.starts_a_step(effect, now));
            let leaves_at = if is_cut_short { now } else { now + takes };
            self.apply_real(process, effects, leaves_at, sched);
        }
        self.arm_real(process, sched);
    }

    /// Returns whether an effect reports a log line or a file for which a step waits.
    fn starts_a_step(&self, effect: &Effect, now: Time) -> bool {
        let Effect::Trigger(trigger @ Trigger::Real(_)) = effect else {
            return false;
        };
        (self.state.waiting.iter()).any(|step| step.trigger == *trigger && step.not_before <= now)
    }

    /// Handles an event of the network.
    #[cold]
    pub(super) fn real_net_event(&mut self, event: NetEvent, sched: &mut Scheduler) {
        if let NetEvent::SynArrives(conn) = event {
            let host = self.state.net.host(conn, ConnectionSide::Acceptor);
            if self.real().servers().is_backlog_full(host) {
                return self.state.net.drop_syn(sched, conn);
            }
        }
        let Some(notice) = self.state.net.handle(sched, event) else {
            return;
        };
        let (conn, side) = match notice {
            NetworkNotification::Arrivals(conn, side) => (conn, side),
            NetworkNotification::Accepted(conn) => (conn, ConnectionSide::Acceptor),
            NetworkNotification::Connected(conn) | NetworkNotification::ConnectFailed(conn, _) => {
                (conn, ConnectionSide::Initiator)
            }
        };
        let (peer, host, cookie) = self.state.net.receiver(conn, side);
        let Some(process) = self.process_at(host) else {
            return self.notice(notice, sched);
        };
        let (from, to, socket) = (host, peer, SocketId(cookie));
        match notice {
            NetworkNotification::Arrivals(..) => self.real_arrivals(process, conn, side, sched),
            NetworkNotification::Accepted(_) => self.real_accept(process, conn, sched),
            NetworkNotification::Connected(_) => {
                let note = TcpEvent::Connected { conn, from, to };
                self.emit_tcp(note, sched);
                self.queue_input(process, Input::Connected(socket), sched);
            }
            NetworkNotification::ConnectFailed(_, why) => {
                let note = TcpEvent::ConnectFailed { from, to, why };
                self.emit_tcp(note, sched);
                self.real().ends.remove(&socket);
                self.queue_input(process, Input::ConnectFailed(socket, why), sched);
            }
        }
        self.run_real(process, sched);
    }

    fn real_accept(&mut self, process: InstanceId, conn: ConnId, sched: &mut Scheduler) {
        let (host, peer, cookie) = self.state.net.receiver(conn, ConnectionSide::Initiator);
        let Some(socket) = self.real().servers().accept(host, peer, cookie) else {
            return (self.state.net).abort(sched, sched.now(), conn, ConnectionSide::Acceptor);
        };
        self.state
            .net
            .set_cookie(conn, ConnectionSide::Acceptor, socket.0);
        let end = (process, conn, ConnectionSide::Acceptor);
        self.real().ends.insert(socket, end);
        self.queue_input(process, Input::Connected(socket), sched);
    }

    fn real_arrivals(
        &mut self,
        process: InstanceId,
        conn: ConnId,
        side: ConnectionSide,
        sched: &mut Scheduler,
    ) {
        let end = self.inbound(conn, side);
        let socket = SocketId(end.cookie);
        while let Some((arrival, more)) = self.state.net.receive(sched, conn, side) {
            let (note, input) = match arrival {
                Ok((sent_at, message)) => (
                    end.delivered(sent_at, message),
                    Input::Received(socket, message),
                ),
                Err(how) => {
                    self.real().ends.remove(&socket);
                    (end.closed(how), Input::Closed(socket, how))
                }
            };
            self.emit_tcp(note, sched);
            self.queue_input(process, input, sched);
            if more == MoreArrivalsHint::No {
                break;
            }
        }
    }

    /// Carries out a process's effects. Whatever they send leaves at `at`.
    fn apply_real(
        &mut self,
        process: InstanceId,
        effects: Vec<Effect>,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let generation = self.timers(process).generation;
        for effect in effects {
            // A step that waited for an earlier effect may have killed the process.
            if self.timers(process).generation != generation {
                return;
            }
            self.apply_real_effect(process, effect, at, sched);
        }
    }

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
                let refusing = matches!(self.owner_of(host), HostProcess::Node(node) if self.node(node).refusing > 0);
                self.state.net.listen(host, up && !refusing);
            }
            Effect::Dial { socket, from, to } => {
                let vacated = match to {
                    ConnectDestination::Vacated(_, address) => Some(address),
                    ConnectDestination::Host(_) | ConnectDestination::Name(_) => None,
                };
                let to = match to {
                    ConnectDestination::Host(host) | ConnectDestination::Vacated(host, _) => {
                        Some(host)
                    }
                    ConnectDestination::Name(name) => self.resolve_host(name),
                };
                let Some(to) = to else {
                    let refused = Input::ConnectFailed(socket, ConnectFailure::Refused);
                    return self.queue_input(process, refused, sched);
                };
                let conn = self.state.net.connect(sched, at, from, to, socket.0);
                if let Some(address) = vacated {
                    self.miss_if_vacated(conn, address, sched);
                }
                let end = (process, conn, ConnectionSide::Initiator);
                self.real().ends.insert(socket, end);
                self.emit_tcp(TcpEvent::Dialled { conn, from, to }, sched);
            }
            Effect::Send(socket, message, after) => {
                if let Some(&(_, conn, side)) = self.real().ends.get(&socket) {
                    self.transmit(at + after, (conn, side), message, sched);
                }
            }
            Effect::Close(socket) => {
                if let Some((_, conn, side)) = self.real().ends.remove(&socket) {
                    self.state.net.close(sched, at, conn, side);
                }
            }
            Effect::Abort(socket) => {
                if let Some((_, conn, side)) = self.real().ends.remove(&socket) {
                    self.state.net.abort(sched, at, conn, side);
                }
            }
            Effect::Keepalive(socket, options) => {
                if let Some(&(_, conn, side)) = self.real().ends.get(&socket) {
                    self.state.net.set_keepalive(sched, conn, side, options);
                }
            }
            Effect::NoDelay(socket, nodelay) => {
                if let Some(&(_, conn, side)) = self.real().ends.get(&socket) {
                    self.state.net.set_nodelay(sched, at, conn, side, nodelay);
                }
            }
            Effect::Wake(other) => self.arm_real(other, sched),
            Effect::Record(event) => self.emit_and_trigger(&event, sched),
            Effect::Log { text, hashed } => {
                let host = self.host_of(process);
                if hashed {
                    self.state.recorder.hash.absorb_log(now, host, &text);
                }
                self.sink.log(now, host, &text);
            }
            Effect::Trigger(trigger) => self.trigger(trigger, sched),
            Effect::Crashed(why) => self.report_violation(now, Cause::ServerCrashed, why),
            Effect::Violation(cause, why) => self.report_violation(now, cause, why),
            Effect::Replied(reply) => {
                self.state.recorder.steps.raw_reply(&reply);
                if let InstanceId::Node(node) = process {
                    (self.state.recorder.checks.inspection(node).replies).push(reply);
                }
            }
            Effect::SentinelError(command, error) => {
                if let InstanceId::Sentinel(sentinel) = process {
                    let steps = &mut self.state.recorder.steps;
                    steps.sentinel_error(sentinel, command, error);
                }
            }
            Effect::Restart => match process {
                InstanceId::Node(node) => {
                    if self.node(node).alive {
                        self.panicked(node, sched);
                    }
                    self.restart(node, sched);
                }
                InstanceId::Sentinel(sentinel) => self.restart_sentinel(sentinel, sched),
            },
            Effect::Exited(orderly) => match process {
                InstanceId::Node(node) if orderly => self.exits(node, at, sched),
                InstanceId::Node(node) => self.panicked(node, sched),
                InstanceId::Sentinel(sentinel) => self.kill_sentinel(sentinel, sched),
            },
        }
    }

    /// Hands a real server's machine an input. The model's servers ignore it.
    pub(super) fn machine_input(
        &mut self,
        process: InstanceId,
        input: Input,
        sched: &mut Scheduler,
    ) {
        if self.is_real() {
            self.real_input(process, input, sched);
        }
    }

    /// Makes a machine's wall clock jump. The model's servers have no wall clock to change.
    pub(super) fn jump_clock(&mut self, process: InstanceId, nanos: i64, sched: &mut Scheduler) {
        if self.is_real() {
            let direction = if nanos < 0 { "back" } else { "forward" };
            let by = Duration(nanos.unsigned_abs());
            let text = format!("(the machine's clock jumps {direction} by {by})");
            let note = Effect::Log { text, hashed: true };
            self.apply_real_effect(process, note, sched.now(), sched);
            self.real_input(process, Input::JumpClock(nanos), sched);
        }
    }
}
