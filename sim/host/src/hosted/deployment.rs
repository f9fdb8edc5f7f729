//! Runs a scenario's real server processes for the simulator, through [`RealServerProcesses`].

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::sync::Arc;

use rebound_engine::{Duration, Probability, RandomChooser, StreamId, Time};
use rebound_net::{CloseReason, ConnectFailure, HostId};
use rebound_sim::client::ConnSlot;
use rebound_sim::real::{
    Context, Effect, FinalNodeState, Input, RealServerProcesses, ServerError, SocketId,
    simulated_ip,
};
use rebound_sim::scenario::request::request;
use rebound_sim::scenario::{Plan, no_such};
use rebound_sim::sentinel::{InstanceId, SentinelCommand};
use rebound_sim::trace::{Event, ServerCoverage};
use rebound_sim::valkey::{LinkState, Message, Persistence};
use rustix::io::Errno;

use super::affinity::CpuPin;
use super::binary::{EPOCH, VerifiedBinarySet};
use super::clients::ServerSideClientConnection;
use super::comparison::ReplicaComparisons;
use super::directory::RunTempDir;
use super::exercise::ExerciseState;
use super::final_state::ClientSetCommandTracker;
use super::ledger::ReplicatedWriteTracker;
use super::links::PeerConnectionEnd;
use super::monitor::{NodeStateTracker, ReplIdAndShardMap};
use super::operator::{
    InFlightOperatorCommand, OperatorCommandSource, PendingWaitReplyCheck, pauses_all_clients,
};
use super::safety::SafetyRuleMonitor;
use super::server::{RealServerInstance, owner};
use super::{addresses, config, warm_up};
use crate::DebuggerAttachPoint;
use crate::kernel::{FileId, OpenFileTable};
use crate::resp::encode;

/// The probability that a delivery is split across two reads.
const SPLIT_READ: Probability = Probability::per_million(10_000);

/// The operating system resources of one run.
struct RunOsResources {
    seed: u64,
    directory: RunTempDir,
    _processor: Option<CpuPin>,
}

/// The servers of one scenario, for one run after another.
pub(super) struct RealServerDeployment {
    pub(super) plan: Arc<Plan>,
    pub(super) binaries: VerifiedBinarySet,
    /// The nodes, then the Sentinels.
    pub(super) servers: Vec<RealServerInstance>,
    pub(super) links: BTreeMap<FileId, PeerConnectionEnd>,
    pub(super) clients: BTreeMap<FileId, Box<ServerSideClientConnection>>,
    pub(super) ids: ReplIdAndShardMap,
    pub(super) safety: SafetyRuleMonitor,
    pub(super) ledger: ReplicatedWriteTracker,
    pub(super) writes: ClientSetCommandTracker,
    pub(super) waits: Vec<PendingWaitReplyCheck>,
    pub(super) exercise: ExerciseState,
    pub(super) comparisons: ReplicaComparisons,
    /// The number of the last message that a client has published.
    pub(super) messages: u32,
    pub(super) stream: StreamId,
    /// The wall clock at the start of the warm-up.
    epoch: Duration,
    /// The length of the warm-up: the machines' time at the scenario's time zero.
    pub(super) origin: Duration,
    /// True if the warm-up is over.
    pub(super) in_run: bool,
    breakpoint: Option<DebuggerAttachPoint>,
    debugged: bool,
    resources: Option<RunOsResources>,
}

impl RealServerDeployment {
    pub(super) fn new(
        binaries: VerifiedBinarySet,
        plan: &Arc<Plan>,
        chooser: &mut RandomChooser,
    ) -> RealServerDeployment {
        let nodes = plan
            .addresses
            .nodes()
            .map(|(node, _)| InstanceId::Node(node));
        let parties = nodes.chain(plan.sentinels().map(InstanceId::Sentinel));
        let servers = parties.enumerate().map(|(index, party)| {
            let binary = binaries.for_process(plan, party);
            RealServerInstance::new(plan, index, party, binary, chooser)
        });
        RealServerDeployment {
            servers: servers.collect(),
            plan: Arc::clone(plan),
            binaries,
            links: BTreeMap::new(),
            clients: BTreeMap::new(),
            ids: ReplIdAndShardMap::default(),
            safety: SafetyRuleMonitor::default(),
            ledger: ReplicatedWriteTracker::default(),
            writes: ClientSetCommandTracker::default(),
            waits: Vec::new(),
            exercise: ExerciseState::new(chooser),
            comparisons: ReplicaComparisons::default(),
            messages: 0,
            stream: chooser.stream("servers"),
            epoch: EPOCH,
            origin: Duration::ZERO,
            in_run: false,
            breakpoint: None,
            debugged: false,
            resources: None,
        }
    }

    fn index(&self, process: InstanceId) -> usize {
        match process {
            InstanceId::Node(node) => usize::from(node.0),
            InstanceId::Sentinel(sentinel) => self.plan.nodes.len() + usize::from(sentinel.0),
        }
    }

    /// Returns the hosts of a server in the simulated network, each with its port.
    pub(super) fn hosts(&self, index: usize) -> impl Iterator<Item = (HostId, u16)> + use<> {
        let (party, port) = (
            self.servers[index].party,
            self.servers[index].address.port(),
        );
        let bus = match party {
            InstanceId::Node(node) if self.plan.cluster.is_some() => {
                Some((self.plan.bus_host(node), addresses::bus_port(port)))
            }
            InstanceId::Node(_) | InstanceId::Sentinel(_) => None,
        };
        [(self.plan.names().party_host(party), port)]
            .into_iter()
            .chain(bus)
    }

    /// Returns the time since 1970 that the machine of the server at `index` shows at `now`.
    pub(super) fn wall_clock(&self, index: usize, now: Time) -> Duration {
        let exact = self.epoch + self.origin + now.since(Time::ZERO);
        Duration(
            exact
                .as_nanos()
                .saturating_add_signed(self.servers[index].clock_error),
        )
    }

    /// Calls `change` on the file table that `file` belongs to, unless its process is gone.
    pub(super) fn with_files<T: Default>(
        &mut self,
        file: FileId,
        change: impl FnOnce(&mut OpenFileTable) -> T,
    ) -> T {
        let process = self.servers[owner(file)].process.as_mut();
        process
            .map(|process| change(&mut process.machine.files))
            .unwrap_or_default()
    }

    fn check_plan(&self) -> Result<(), ServerError> {
        let mut names: Vec<&str> = self
            .servers
            .iter()
            .map(|server| server.name.as_str())
            .collect();
        names.extend(self.plan.sentinel.as_ref().map(|_| "sentinel"));
        let mut overrides = self.binaries.overrides.iter();
        if let Some((name, _)) = overrides.find(|(name, _)| !names.contains(&name.as_str())) {
            let problem = no_such("node", "nodes", name, &names);
            return Err(ServerError::new(format!(
                "--server {name}=…: {} has {problem}",
                self.plan.path
            )));
        }
        config::obstacle(&self.plan).map_or(Ok(()), |why| {
            Err(ServerError::new(format!(
                "{} cannot run on real servers: {why}",
                self.plan.path
            )))
        })
    }

    pub(super) fn boot(
        &mut self,
        index: usize,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let resources = self.resources.as_ref().expect("the run has begun");
        let server = &mut self.servers[index];
        server.boot(&self.plan, resources.directory.path(), context.chooser)?;
        server.set_clock(self.epoch);
        if let Some(process) = &mut server.process {
            process.machine.debugged = self.debugged;
        }
        let directory = resources.directory.path().join(server.file_name());
        self.watch_boot(index, &directory, context.now);
        Ok(())
    }

    /// Tells the world the state of a process that has been running since the warm-up.
    fn announce(&mut self, index: usize, context: &mut Context<'_>) {
        context.effects.extend(
            self.hosts(index)
                .map(|(host, _)| Effect::Listen(host, true)),
        );
        let server = &mut self.servers[index];
        if let (InstanceId::Node(node), Some(process)) = (server.party, &mut server.process)
            && let Some(status) = std::mem::take(&mut process.monitor).status
        {
            let notes = process
                .monitor
                .update(&self.plan, node, status, &mut self.ids);
            let events = notes.into_iter().map(|note| Event::Node(node, note));
            context.effects.extend(events.map(Effect::Record));
        }
        self.redial(index, context.effects);
    }

    fn operate(&mut self, index: usize, words: &[impl AsRef<str>], origin: OperatorCommandSource) {
        self.safety.note_command(index, words);
        self.note_settings_change(index, words);
        if let Some(process) = &mut self.servers[index].process {
            if pauses_all_clients(words) {
                process.observer.set_exempt_from_pauses(true);
                process.observer.flush(&mut process.machine.files);
            }
            process
                .operator
                .send(words, InFlightOperatorCommand::new(words, origin));
            process.operator.flush(&mut process.machine.files);
        }
    }

    fn operate_sentinel(&mut self, index: usize, command: SentinelCommand) {
        let plan = Arc::clone(&self.plan);
        let service = plan.sentinel_service();
        let mut commands = vec![command.words(service, |addr| addresses::endpoint(&plan, addr))];
        // The new entry lacks the password that Rebound had configured for the old one.
        if matches!(command, SentinelCommand::Monitor(..))
            && plan.nodes.iter().any(|node| node.config.requirepass)
        {
            let words = [
                "SENTINEL",
                "SET",
                service,
                "auth-pass",
                config::password(&plan),
            ];
            commands.push(words.map(str::to_owned).to_vec());
        }
        for words in commands {
            self.operate(index, &words, OperatorCommandSource::Sentinel(command));
        }
    }

    /// Selects the binary for the version of the entry `restart` of [`Plan::restart_changes`].
    fn change_version(&mut self, index: usize, restart: usize, context: &mut Context<'_>) {
        let changes = self.plan.restart_changes().nth(restart);
        let version = changes.and_then(|(_, changes)| changes.version.as_ref());
        if let Some(binary) = version.and_then(|version| self.binaries.nearest(&version.name)) {
            let text = format!("(the next process runs {})", binary.build.label());
            context.effects.push(Effect::Log { text, hashed: true });
            self.servers[index].binary = Arc::clone(binary);
        }
    }

    fn receive(&mut self, socket: FileId, message: Message, context: &mut Context<'_>) {
        let bytes = match message {
            Message::Request(request) if self.clients.contains_key(&socket) => {
                self.client_request(socket, request, context)
            }
            Message::Request(_)
            | Message::Reply { .. }
            | Message::Stream(_)
            | Message::Snapshot(_)
            | Message::Bus(_)
            | Message::Bytes { .. } => {
                self.arrive_on_link(socket, message, context.now, context.effects)
            }
        };
        let Some(bytes) = bytes else { return };
        self.watch_arrival(socket, &bytes, context.now);
        let stream = self.servers[owner(socket)].streams.reads;
        let split = self.in_run && context.chooser.happens(stream, "split", SPLIT_READ);
        // A second draw would shift the stream, so the bytes choose the place.
        let place = split.then(|| xxhash_rust::xxh3::xxh3_64(&bytes) as usize % bytes.len().max(1));
        self.with_files(socket, |files| files.receive(socket, &bytes, place));
    }

    /// Hands control to the user at the breakpoint.
    fn stop_if_due(&mut self, now: Time) {
        let Some(breakpoint) = self.breakpoint.take_if(|breakpoint| breakpoint.at <= now) else {
            return;
        };
        self.debugged = true;
        let mut running = Vec::new();
        for server in &mut self.servers {
            if let Some(process) = &mut server.process {
                process.machine.debugged = true;
                running.extend(
                    process
                        .machine
                        .real_pid()
                        .map(|pid| (server.name.clone(), pid)),
                );
            }
        }
        (breakpoint.on_stop)(&running);
    }

    fn save_logs(&self, seed: u64) -> io::Result<()> {
        let Some(parent) = &self.binaries.logs else {
            return Ok(());
        };
        let name = rebound_sim::scenario::portable_file_name(&self.plan.name);
        let directory = parent.join(format!("{name}-seed-{seed}"));
        fs::create_dir_all(&directory)?;
        (self.servers.iter()).try_for_each(|server| {
            fs::write(directory.join(server.file_name() + ".log"), &server.log)
        })
    }

    /// Kills the processes, saves their logs and removes their directory.
    fn end(&mut self) -> Result<(), ServerError> {
        for server in &mut self.servers {
            server.kill();
        }
        let saved = self
            .resources
            .take()
            .map_or(Ok(()), |resources| self.save_logs(resources.seed));
        saved.map_err(|error| {
            let directory = self.binaries.logs.clone().unwrap_or_default();
            ServerError::new(format!(
                "--logs {}: cannot write the logs: {error}",
                directory.display()
            ))
        })
    }
}

impl Drop for RealServerDeployment {
    fn drop(&mut self) {
        // A run is unfinished here only if it has failed, and that error has been reported.
        let _ = self.end();
    }
}

impl RealServerProcesses for RealServerDeployment {
    fn begin(&mut self, seed: u64, context: &mut Context<'_>) -> Result<(), ServerError> {
        self.end()?;
        self.check_plan()?;
        self.servers.iter_mut().for_each(RealServerInstance::reset);
        self.safety = SafetyRuleMonitor::new(&self.plan, self.servers.len());
        self.links.clear();
        self.clients.clear();
        self.waits.clear();
        self.exercise.reset(&self.plan);
        self.comparisons = ReplicaComparisons::new(&self.plan, &self.binaries);
        self.ids = ReplIdAndShardMap::new(&self.plan);
        self.ledger = ReplicatedWriteTracker::new(self.plan.nodes.len());
        (self.writes, self.messages) = (ClientSetCommandTracker::default(), 0);
        (self.origin, self.in_run) = (Duration::ZERO, false);
        self.breakpoint = self.binaries.take_breakpoint();
        // Real clients may compute deadlines from their own clock.
        let date = context
            .external
            .as_ref()
            .and_then(|external| external.wall_clock());
        self.epoch = date.map_or(EPOCH, |date| date.max(EPOCH))
            + context
                .chooser
                .between(self.stream, "clock", Duration::ZERO, Duration::secs(1));
        self.resources = Some(RunOsResources {
            seed,
            directory: RunTempDir::create()?,
            _processor: CpuPin::to_idlest_processor(),
        });

        warm_up::run(self, context)?;

        (self.origin, self.in_run) = (context.now.since(Time::ZERO), true);
        self.detach_links();
        // The trace numbers replication IDs by their primaries, and forgets those of the warm-up.
        self.ids = ReplIdAndShardMap::new(&self.plan);
        for server in &mut self.servers {
            server.disk().write_back();
            server.log += "--- The scenario starts here. ---\n";
            if let (InstanceId::Node(node), Some(process)) = (server.party, &server.process)
                && let Some(status) = &process.monitor.status
            {
                self.ids.replid(&status.replid, self.plan.root_of(node));
            }
        }
        Ok(())
    }

    fn handle(
        &mut self,
        process: InstanceId,
        input: Input,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let index = self.index(process);
        match input {
            Input::Start if self.servers[index].process.is_some() => self.announce(index, context),
            Input::Start => self.boot(index, context)?,
            Input::Continue => self.servers[index]
                .process
                .iter_mut()
                .for_each(|process| process.machine.interrupt()),
            Input::JumpClock(nanos) => {
                self.safety.clock_has_jumped = true;
                self.servers[index].clock_error += nanos;
                self.servers[index].durability.clock_went_back |= nanos < 0;
                self.servers[index].set_clock(self.epoch);
            }
            Input::PowerLoss => self.lose_power(index, context)?,
            Input::DiskFaultBegins(fault) => self.change_disk(index, fault, true, context),
            Input::DiskFaultEnds(fault) => self.change_disk(index, fault, false, context),
            Input::Command(command) => {
                let command = config::reserve_admin_connections(command);
                // `check_plan` has made sure that the command has words.
                let words = request(command, self.plan.cluster.as_ref(), |addr| {
                    addresses::endpoint(&self.plan, addr)
                });
                self.operate(
                    index,
                    &words.unwrap_or_default(),
                    OperatorCommandSource::Modelled(command.kind()),
                );
            }
            Input::RawCommand(command) => {
                let words = self.plan.real.commands[command as usize]
                    .words(|node| self.servers[usize::from(node.0)].address.ip().to_string());
                self.operate(index, &words, OperatorCommandSource::Raw(command));
            }
            Input::SentinelCommand(command) => self.operate_sentinel(index, command),
            Input::Exercise(number) => self.start_exercise(index, number, context)?,
            Input::Terminate => (self.servers[index].process.iter_mut())
                .for_each(|process| process.machine.terminate()),
            Input::Move(address) => {
                self.servers[index].address.set_ip(simulated_ip(address));
                self.servers[index].has_moved = true;
            }
            Input::ChangeVersion(restart) => self.change_version(index, restart, context),
            Input::Connected(socket) => {
                let socket = FileId(socket.0);
                self.with_files(socket, |files| files.connected(socket));
                // A socket of the warm-up got its options before the world had its connection.
                if let Some(options) = self.with_files(socket, |files| files.keepalive(socket)) {
                    context
                        .effects
                        .push(Effect::Keepalive(socket.0.into(), Some(options)));
                }
                self.attach_link(socket, context.effects);
            }
            Input::ConnectFailed(socket, why) => {
                let socket = FileId(socket.0);
                let errno = if why == ConnectFailure::Refused {
                    Errno::CONNREFUSED
                } else {
                    Errno::TIMEDOUT
                };
                self.with_files(socket, |files| files.fail(socket, errno));
                self.drop_link(socket);
            }
            Input::Received(socket, message) => self.receive(FileId(socket.0), message, context),
            Input::Closed(socket, how) => {
                let socket = FileId(socket.0);
                self.with_files(socket, |files| match how {
                    CloseReason::Fin => files.finish(socket),
                    CloseReason::Reset => files.fail(socket, Errno::CONNRESET),
                    CloseReason::TimedOut => files.fail(socket, Errno::TIMEDOUT),
                });
            }
            _ => {
                return Err(ServerError::new(format!(
                    "real servers cannot handle {input:?}"
                )));
            }
        }
        Ok(())
    }

    fn accept(&mut self, host: HostId, peer: HostId, cookie: u32) -> Option<SocketId> {
        let index = self.index(addresses::process_at(&self.plan, host)?);
        let (_, port) = self.hosts(index).find(|(own, _)| *own == host)?;
        let from = match addresses::process_at(&self.plan, peer) {
            Some(process) => *self.servers[self.index(process)].address.ip(),
            None => addresses::of_host(&self.plan, peer),
        };
        let open = |deployment: &mut RealServerDeployment| {
            deployment.servers[index]
                .process
                .as_mut()?
                .machine
                .files
                .incoming(port, from)
        };
        if self.plan.client_at(peer).is_none() {
            return self
                .accept_link(FileId(cookie), host, open)
                .map(|socket| socket.0.into());
        }
        let socket = open(self)?;
        // Real clients authenticate themselves.
        let authenticates = self.servers[index].config.requirepass && self.plan.visit.is_none();
        let mut connection = ServerSideClientConnection::new(peer, ConnSlot(cookie), authenticates);
        if authenticates {
            let bytes = encode(&["AUTH", config::password(&self.plan)]);
            connection.unread = bytes.len();
            self.with_files(socket, |files| files.receive(socket, &bytes, None));
        }
        self.clients.insert(socket, Box::new(connection));
        Some(socket.0.into())
    }

    fn turn(
        &mut self,
        process: InstanceId,
        context: &mut Context<'_>,
    ) -> Result<Duration, ServerError> {
        self.stop_if_due(context.now);
        self.run_turn(self.index(process), context)
    }

    fn next_turn(&self, process: InstanceId) -> Time {
        let index = self.index(process);
        let Some(running) = &self.servers[index].process else {
            return Time::NEVER;
        };
        if running.sampling.is_requested {
            return Time::ZERO;
        }
        let own = match running.machine.next_turn() {
            Time::NEVER => Time::NEVER,
            at => Time(at.nanos().saturating_sub(self.origin.as_nanos())),
        };
        own.min(self.exercise.next_batch(index))
    }

    fn is_backlog_full(&self, host: HostId) -> bool {
        let is_full = || {
            let index = self.index(addresses::process_at(&self.plan, host)?);
            let (_, port) = self.hosts(index).find(|(own, _)| *own == host)?;
            let process = self.servers[index].process.as_ref()?;
            Some(process.machine.files.is_backlog_full(port))
        };
        is_full() == Some(true)
    }

    fn has_unread_input(&self, socket: SocketId) -> bool {
        let socket = FileId(socket.0);
        let running = self.servers[owner(socket)].process.as_ref();
        running.is_some_and(|process| process.machine.files.resets_on_close(socket))
    }

    fn kill(&mut self, process: InstanceId) {
        let index = self.index(process);
        let observed: Option<(NodeStateTracker, u64)> = self.servers[index].kill();
        if let (InstanceId::Node(node), Some((monitor, streamed))) = (process, observed) {
            if monitor.belief().link == LinkState::Up {
                self.ledger.stream(node, streamed);
            }
            let keeps_files = self.servers[index].config.persistence != Persistence::None;
            self.ledger.kill(node, keeps_files);
        }
        self.clients.retain(|socket, _| owner(*socket) != index);
        let sockets: Vec<FileId> = self
            .links
            .keys()
            .copied()
            .filter(|socket| owner(*socket) == index)
            .collect();
        sockets
            .into_iter()
            .for_each(|socket| self.drop_link(socket));
    }

    fn finish(&mut self, context: &mut Context<'_>) -> Result<Vec<FinalNodeState>, ServerError> {
        self.stop_if_due(context.now);
        self.comparisons.is_periodic = false;
        self.exercise.stop();
        let mut finals = self.inspect(context)?;
        self.exercise.hand_over_writes(&mut finals);
        self.inspect_for_checks(&mut finals, context)?;
        self.check_aof_reloads(context)?;
        self.end()?;
        Ok(finals)
    }

    fn coverage(&self) -> ServerCoverage {
        let mut coverage = ServerCoverage::default();
        for server in &self.servers {
            coverage.lines.extend(&server.reached_lines);
        }
        (coverage.write_commands).clone_from(&self.exercise.write_commands);
        coverage
    }
}
