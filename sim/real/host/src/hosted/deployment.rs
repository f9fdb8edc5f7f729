//! The real servers of one scenario with their observers, connections and checks, and the routing
//! of the world's inputs to those parts.

use std::sync::Arc;

use rebound_engine::{Duration, RandomChooser, StreamId, Time};
use rebound_kernel::{EmulatedKernel, FileId, ProcessExit};
use rebound_net::HostId;
use rebound_sim::real::reshard::{ReshardRequest, ReshardingId};
use rebound_sim::real::{
    Context, Effect, FinalNodeState, Input, ServerError, SocketId, simulated_ip,
};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::request::request;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::{Event, ServerCoverage};
use rebound_sim::valkey::{Command, CommandKind, Message, NodeId};

use super::checks::Checks;
use super::checks::exchanges::ExchangeConnection;
use super::checks::keyspace::Query;
use super::exercise::ExerciseState;
use super::launch::{RealServers, VerifiedBinarySet, config};
use super::observe::{ObserverQuery, Observers, ProcessObserver};
use super::relay::{
    OperatorCommand, OperatorCommandSource, OperatorConnectionId, OperatorConnections, Relay,
    reshard,
};
use super::scripts::{AfterScript, NodeScriptRunner, ScriptHost};
use super::turn::Turn;
use crate::addresses;
use crate::reply::Resp;

/// The servers of one scenario, for one run after another. A server is known by its index in
/// [`RealServers`].
pub(super) struct RealServerDeployment {
    pub(super) plan: Arc<Plan>,
    pub(super) servers: RealServers,
    pub(super) observers: Observers,
    pub(super) relay: Relay,
    operators: Vec<OperatorConnections>,
    pub(super) checks: Checks,
    exercise: ExerciseState,
    pub(super) scripts: NodeScriptRunner,
    /// The random stream for choices that concern all servers.
    pub(super) stream: StreamId,
    /// The events of the warm-up that the world has yet to see, each with the index of its server.
    pub(super) deferred_events: Vec<(usize, Event)>,
}

impl RealServerDeployment {
    pub(super) fn new(
        binaries: VerifiedBinarySet,
        plan: &Arc<Plan>,
        chooser: &mut RandomChooser,
    ) -> RealServerDeployment {
        let servers = RealServers::new(binaries, plan, chooser);
        RealServerDeployment {
            plan: Arc::clone(plan),
            observers: Observers::new(plan, &servers),
            relay: Relay::new(plan, &servers),
            operators: servers.iter().map(OperatorConnections::new).collect(),
            checks: Checks::new(plan, &servers),
            exercise: ExerciseState::new(plan, chooser),
            scripts: NodeScriptRunner::default(),
            stream: chooser.stream("servers"),
            deferred_events: Vec::new(),
            servers,
        }
    }

    /// Prepares a run in which no process has started yet.
    pub(super) fn begin_run(
        &mut self,
        seed: u64,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        self.scripts = NodeScriptRunner::default();
        self.servers.begin_run(seed, self.stream, context)?;
        self.scripts = NodeScriptRunner::new(&self.plan, &self.servers, context)?;
        self.observers = Observers::new(&self.plan, &self.servers);
        self.relay = Relay::new(&self.plan, &self.servers);
        self.checks = Checks::new(&self.plan, &self.servers);
        self.exercise.reset(&self.servers);
        self.deferred_events.clear();
        Ok(())
    }

    /// Makes the kernels' time `now` the scenario's time zero.
    pub(super) fn end_warm_up(&mut self, now: Time) {
        self.servers.end_warm_up(now);
        self.relay.end_warm_up();
        self.observers.end_warm_up();
    }

    /// Stops the scripts and Rebound's own commands, so that the nodes' data stay as they are.
    pub(super) fn end_scenario(&mut self, context: &mut Context<'_>) {
        let unfinished = std::mem::take(&mut self.scripts).unfinished(&self.servers, context.now);
        context.effects.extend(
            unfinished
                .into_iter()
                .map(|(cause, text)| Effect::Violation(cause, text)),
        );
        self.checks.stop(&self.servers, &self.observers);
        self.exercise.stop();
    }

    /// Returns the scripts, with the parts that those of the server at `index` use.
    fn scripts_at(&mut self, index: usize) -> (&mut NodeScriptRunner, ScriptHost<'_>) {
        let host = ScriptHost {
            plan: &self.plan,
            index,
            servers: &mut self.servers,
            observers: &mut self.observers,
            relay: &mut self.relay,
        };
        (&mut self.scripts, host)
    }

    /// Adds what the workload and the checks have collected during the run to the final states.
    pub(super) fn hand_over(&mut self, finals: &mut [FinalNodeState]) {
        self.exercise.hand_over_writes(finals);
        self.checks.hand_over_results(finals);
    }

    /// Reports the servers that have begun a crash report and not exited. Valkey's signal handler
    /// waits for the stacks of its threads, and no time passes during the final inspection.
    pub(super) fn report_unfinished_crashes(&mut self, context: &mut Context<'_>) {
        for index in 0..self.servers.len() {
            let server = &mut self.servers[index];
            let exit = ProcessExit::Unknown;
            let report = server.take_crash_report();
            if report.is_some()
                && !server.excuse_exit(exit, report.as_deref(), false, context.effects)
            {
                let what = format!("{} crashed.", server.quoted_name);
                context
                    .effects
                    .push(server.crash_effect(&what, exit, report));
            }
        }
    }

    pub(super) fn coverage(&self) -> ServerCoverage {
        let mut coverage = ServerCoverage {
            exchanges: self.checks.exchanges.exchanges.clone(),
            streams: self.checks.exchanges.streams.clone(),
            judged_causes: self.checks.durability.judged_causes.clone(),
            ..ServerCoverage::default()
        };
        for server in self.servers.iter() {
            coverage.lines.extend(&server.reached_lines);
            for (id, at) in &server.last_line_hits {
                let hit = (*at, self.plan.names().party_host(server.id));
                let latest = coverage.last_hits.entry(*id).or_insert(hit);
                *latest = hit.max(*latest);
                coverage.lines.insert(*id);
            }
        }
        (coverage.write_commands).clone_from(&self.exercise.write_commands);
        coverage
    }

    /// Starts a process of the server at `index`, or its start script if it has one.
    pub(super) fn start(
        &mut self,
        index: usize,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let (scripts, mut host) = self.scripts_at(index);
        if scripts.start(&mut host, context)? {
            return Ok(());
        }
        self.start_server(index, context)
    }

    fn start_server(&mut self, index: usize, context: &mut Context<'_>) -> Result<(), ServerError> {
        let started = self.servers.start(index, context.chooser)?;
        self.observers
            .process_started(&self.servers, index, &started);
        self.operators[index] = OperatorConnections::new(&self.servers[index]);
        self.checks
            .process_started(&mut self.servers, index, &started, context.now);
        self.exercise.process_started(&self.servers, index);
        Ok(())
    }

    /// Kills the process of the server at `index`, and forgets its connections.
    pub(super) fn kill(&mut self, index: usize) {
        if self.servers[index].is_running() {
            self.checks
                .process_killed(&self.servers[index], &self.observers[index]);
        }
        self.reap(index);
        self.scripts.kill(index);
        self.relay.process_killed(&mut self.servers, index);
    }

    /// Sends `SIGTERM` to the process of the server at `index`.
    fn terminate(&mut self, index: usize) {
        if let Some(kernel) = self.servers[index].kernel_mut() {
            kernel.terminate();
            self.checks.on_terminate(index);
        }
    }

    /// Kills a process without telling the checks or its peers.
    fn reap(&mut self, index: usize) {
        self.servers[index].kill();
        self.observers.forget_process(&self.servers, index);
    }

    /// See [`Relay::accept`].
    pub(super) fn accept(&mut self, host: HostId, peer: HostId, cookie: u32) -> Option<SocketId> {
        let socket = self.relay.accept(&mut self.servers, host, peer, cookie)?;
        Some(socket.0.into())
    }

    /// Handles an input for the server at `index`. The server reacts in its next turn.
    pub(super) fn handle(
        &mut self,
        index: usize,
        input: Input,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let (scripts, mut host) = self.scripts_at(index);
        if scripts.handle(&mut host, input, context)? {
            return Ok(());
        }

        let clock = self.servers.clock;
        let server = &mut self.servers[index];
        match input {
            // The process has been running since the warm-up.
            Input::Start if server.is_running() => self.announce(index, context.effects),
            Input::Start => self.start(index, context)?,
            // After `SIGCONT`, Linux makes `epoll_wait` fail with `EINTR`.
            Input::Continue => {
                if let Some(kernel) = server.kernel_mut() {
                    kernel.interrupt();
                }
            }
            Input::Terminate => self.terminate(index),
            Input::JumpClock(nanos) => {
                server.jump_clock(clock, nanos);
                self.checks.on_clock_jump(index, nanos);
            }
            Input::PowerLoss => {
                let lost = server.lose_power(clock, context)?;
                if let Some(node) = server.node() {
                    self.checks.power_lost(node, &lost);
                }
            }
            Input::DiskFaultBegins(fault) => server.change_disk(fault, true, context),
            Input::DiskFaultEnds(fault) => server.change_disk(fault, false, context),
            Input::Move(address) => server.move_to(simulated_ip(address)),
            Input::ChangeVersion(restart) => self.servers.change_version(index, restart, context),
            Input::Command(command) => self.run_modelled_command(index, context.now, command),
            Input::Reshard(id, request) => self.run_reshard_command(index, id, request, context),
            Input::RawCommand(number) => {
                let ip = |node: NodeId| self.servers[usize::from(node.0)].address.ip().to_string();
                let raw = &self.plan.real.commands[number as usize];
                let password = |node| {
                    let access = self.plan.access_of(InstanceId::Node(node));
                    access.required_password.unwrap_or_default()
                };
                let words = raw.words_with_passwords(ip, password);
                let mut command = OperatorCommand::new(OperatorCommandSource::Raw(number), words);
                command.connection = raw.connection;
                self.run_operator_command(index, context.now, command);
            }
            Input::SentinelCommand(command) => {
                for command in OperatorCommand::for_sentinel(&self.plan, server.id, command) {
                    self.run_operator_command(index, context.now, command);
                }
            }
            Input::Exercise(step) => {
                self.exercise
                    .start(&self.servers, index, step as usize, context)?
            }
            Input::Connected(socket) => {
                self.relay
                    .on_connected(&mut self.servers, FileId(socket.0), context.effects)
            }
            Input::ConnectFailed(socket, why) => {
                self.relay
                    .connect_failed(&mut self.servers, FileId(socket.0), why)
            }
            Input::Received(socket, message) => self.deliver(FileId(socket.0), message, context),
            // The relay keeps the connection until the server closes the socket, because the server
            // may first read what has arrived.
            Input::Closed(socket, how) => {
                let socket = FileId(socket.0);
                self.servers
                    .with_files(socket, |files| files.close_remotely(socket, how));
            }
            Input::WindowOpened(socket, count) => {
                let socket = FileId(socket.0);
                self.servers
                    .with_files(socket, |files| files.acknowledge(socket, count));
            }
            // Only a pre-stop script reacts to this.
            Input::GraceOver => {}
        }
        Ok(())
    }

    /// Sends the server at `index` one of the operator's commands that the model has too.
    fn run_modelled_command(&mut self, index: usize, now: Time, command: Command) {
        let command = config::reserve_admin_connections(command);
        // `RealServers::begin_run` has made sure that the command has words.
        let words = request(command, self.plan.cluster.as_ref(), |addr| {
            if command.kind() == CommandKind::Failover {
                let (host, port) = addresses::announced_host_and_port(&self.plan, addr);
                let scripted = self
                    .plan
                    .addresses
                    .node(addr)
                    .and_then(|node| self.servers[usize::from(node.0)].scripted_host());
                (scripted.unwrap_or(host), port)
            } else {
                addresses::host_and_port(&self.plan, addr)
            }
        });

        let source = OperatorCommandSource::Modelled(command.kind());
        let mut words = words.unwrap_or_default();
        let mut moved_keys = None;
        if let Command::Migrate(arguments) = command {
            // The options begin after the timeout.
            let access = self.plan.access_of(InstanceId::Node(arguments.target));
            words.splice(6..6, access.migrate_login());
            let keys = arguments.keys.range().filter(|_| !arguments.copy);
            moved_keys = keys.map(|keys| (arguments.target, keys.collect()));
        }
        let mut command = OperatorCommand::new(source, words);
        command.moved_keys = moved_keys;
        self.run_operator_command(index, now, command);
    }

    /// Sends the server at `index` a command of a resharding, and shows it in a replay.
    fn run_reshard_command(
        &mut self,
        index: usize,
        id: ReshardingId,
        request: ReshardRequest,
        context: &mut Context<'_>,
    ) {
        let words = reshard::request_words(&self.plan, request, |node| {
            let address = self.servers[usize::from(node.0)].address;
            (address.ip().to_string(), address.port())
        });
        let mut command = OperatorCommand::new(OperatorCommandSource::Reshard(id, request), words);
        command.connection = OperatorConnectionId::Reshard(id).for_checks();

        if let ReshardRequest::Migrate(target, _) = request {
            let listed = self.operators[index].listed_keys.get(&id);
            command.keys = listed.cloned().unwrap_or_default();
            let numbers = command
                .keys
                .iter()
                .filter_map(|name| reshard::key_number(&self.plan, name));
            command.moved_keys = Some((target, numbers.collect()));
        }

        let text = reshard::describe(&self.plan, &command);
        context.effects.push(Effect::Log {
            text,
            hashed: false,
        });
        self.run_operator_command(index, context.now, command);
    }

    /// Tells the world the state of a process that has been running since the warm-up.
    fn announce(&mut self, index: usize, effects: &mut Vec<Effect>) {
        let hosts = self.servers.hosts(index);
        effects.extend(hosts.map(|(host, _)| Effect::Listen(host, true)));
        if let Some(node) = self.servers[index].node() {
            self.observers.announce(node, effects);
        }
        let deferred = self
            .deferred_events
            .extract_if(.., |(server, _)| *server == index);
        effects.extend(deferred.map(|(_, event)| Effect::Record(event)));
        self.relay.links.redial(index, effects);
    }

    fn run_operator_command(&mut self, index: usize, now: Time, mut command: OperatorCommand) {
        command.update_node_ids(&self.servers.cluster_ids, |node| {
            self.servers[usize::from(node.0)].incarnation
        });
        self.checks
            .on_operator_command(&self.observers, index, &command);
        self.checks.exchanges.on_sent(
            &self.servers,
            index,
            ExchangeConnection::Operator(command.connection),
            &command.words,
            now,
        );
        self.operators[index].send(
            command,
            &mut self.observers[index],
            &mut self.servers[index],
        );
    }

    fn deliver(&mut self, socket: FileId, message: Message, context: &mut Context<'_>) {
        let servers = &mut self.servers;
        let relay = &mut self.relay;
        if let Some(delivery) = relay.deliver(servers, &self.observers, socket, message, context) {
            self.checks
                .on_delivered(servers, relay, socket, &delivery, context.now);
        }
    }

    /// Like [`next_turn`](Self::next_turn), for the warm-up, which has no checks or workload.
    pub(super) fn next_warm_up_turn(&self, index: usize) -> Time {
        let server = self.servers[index]
            .kernel()
            .map_or(Time::NEVER, EmulatedKernel::next_turn);
        server.min(self.scripts.next_turn(index, self.servers.clock))
    }

    /// Returns the world's time at which the server at `index` needs its next turn.
    pub(super) fn next_turn(&self, index: usize) -> Time {
        let script = self.scripts.next_turn(index, self.servers.clock);
        let Some(kernel) = self.servers[index].kernel() else {
            return script;
        };
        if self.checks.comparisons.needs_turn(index) {
            return Time::ZERO;
        }
        let server_turn = self.servers.clock.world_time(kernel.next_turn());
        server_turn.min(self.exercise.next_batch(index)).min(script)
    }

    /// Runs a turn of the server at `index` and returns its virtual duration.
    pub(super) fn run_turn(
        &mut self,
        index: usize,
        context: &mut Context<'_>,
    ) -> Result<Duration, ServerError> {
        let (scripts, mut host) = self.scripts_at(index);
        match scripts.run_turn(&mut host, context)? {
            Some(AfterScript::StartServer) => self.start_server(index, context)?,
            Some(AfterScript::TerminateServer) => self.terminate(index),
            None => {}
        }
        let turn = Turn {
            plan: &self.plan,
            index,
            servers: &mut self.servers,
            observers: &mut self.observers,
            relay: &mut self.relay,
            operator: &mut self.operators[index],
            checks: &mut self.checks,
            exercise: &mut self.exercise,
        };
        let duration = turn.run(context)?;
        self.scripts
            .restart_after_shutdown(&self.servers, index, context.effects);
        Ok(duration)
    }

    /// Delivers the commands that `queue` gives to the observer of the server at `index`.
    pub(super) fn send_as_observer(
        &mut self,
        index: usize,
        queue: impl FnOnce(&mut ProcessObserver),
    ) {
        if let Some(kernel) = self.servers[index].kernel_mut() {
            queue(&mut self.observers[index]);
            self.observers[index].flush(&mut kernel.files);
        }
    }

    /// Runs a node, without letting time pass, until it has answered `queries`. Returns `None` if it
    /// is dead or paused.
    pub(super) fn ask(
        &mut self,
        index: usize,
        queries: &[Query],
        context: &mut Context<'_>,
    ) -> Result<Option<Vec<Resp>>, ServerError> {
        if !self.servers[index].is_running() {
            return Ok(None);
        }

        let observer = &mut self.observers[index];
        // These are left from the warm-up, or from queries that a pause has delayed.
        observer.take_replies();
        for words in queries {
            observer.connection.set_exempt_from_pauses(false);
            observer.send(words, ObserverQuery::Other);
        }

        // A server reads a limited number of bytes from one connection in each iteration.
        for _ in 0..queries.len() / 100 + 10 {
            let earlier_effects = context.effects.len();
            self.run_turn(index, context)?;
            for effect in &mut context.effects[earlier_effects..] {
                // An unhashed line belongs to a crash report. The final inspection mixes the
                // effects of all processes, so the line must name its server.
                if let Effect::Log {
                    text,
                    hashed: false,
                } = effect
                {
                    *effect = Effect::InspectionLog(self.servers[index].id, std::mem::take(text));
                }
            }

            if (context.effects[earlier_effects..].iter())
                .any(|effect| matches!(effect, Effect::Exited(_)))
            {
                self.reap(index);
                return Ok(None);
            }
            if self.observers[index].is_idle() {
                let replies = self.observers[index].take_replies();
                return Ok((replies.len() == queries.len()).then_some(replies));
            }
        }
        Ok(None)
    }
}
