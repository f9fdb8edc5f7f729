//! Starts and kills the server processes of a run, and owns their directories and clocks.

mod access;
pub(super) mod binary;
mod clock;
pub(super) mod command_table;
pub(super) mod config;
pub(super) mod crash_report;
mod disk_faults;
mod hostnames;
mod io_threads;
mod kept_logs;
mod key_specs;
mod log_folding;
pub(super) mod log_wording;
mod modules;
pub(super) mod padding;
mod probe;
mod routing;
pub(super) mod run_files;
pub(super) mod sanitizer;
mod server;
mod setting_table;

use std::ops::{Index, IndexMut};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_engine::{Duration, RandomChooser, StreamId, Time};
use rebound_kernel::affinity::CpuPin;
use rebound_kernel::directory::RunTempDir;
use rebound_kernel::{FileId, OpenFileTable};
use rebound_net::HostId;
use rebound_sim::real::{Context, Effect, ServerError};
use rebound_sim::scenario::{Plan, no_such};
use rebound_sim::sentinel::InstanceId;

use self::binary::EPOCH;
pub(crate) use self::binary::VerifiedBinarySet;
pub(super) use self::clock::RunClock;
pub(super) use self::server::{
    RealServerInstance, StartMethod, StartedProcess, is_script_socket, owning_server,
};
use super::cluster_ids::ClusterIds;
use crate::addresses;
use crate::{DebuggerAttachPoint, NodeScript, NodeScriptKind};

/// The operating system resources of one run.
struct RunOsResources {
    /// The directory that keeps the run's logs, if one does.
    logs: Option<PathBuf>,
    directory: RunTempDir,
    _processor: Option<CpuPin>,
}

/// The nodes and Sentinels of one scenario, for one run after another.
///
/// A server is known by its index: the nodes come first, and then the Sentinels.
pub(super) struct RealServers {
    plan: Arc<Plan>,
    pub(super) binaries: VerifiedBinarySet,
    servers: Vec<RealServerInstance>,
    pub(super) cluster_ids: ClusterIds,
    pub(super) clock: RunClock,
    breakpoint: Option<DebuggerAttachPoint>,
    /// True once the user has had the chance to attach a debugger.
    may_be_debugged: bool,
    /// `None` between runs.
    resources: Option<RunOsResources>,
}

impl RealServers {
    pub(super) fn new(
        binaries: VerifiedBinarySet,
        plan: &Arc<Plan>,
        chooser: &mut RandomChooser,
    ) -> RealServers {
        let nodes = plan
            .addresses
            .nodes()
            .map(|(node, _)| InstanceId::Node(node));
        let ids = nodes.chain(plan.sentinels().map(InstanceId::Sentinel));
        let servers = ids.enumerate().map(|(index, id)| {
            let binary = binaries.for_process(plan, id);
            RealServerInstance::new(plan, index, id, binary, chooser)
        });
        RealServers {
            servers: servers.collect(),
            plan: Arc::clone(plan),
            binaries,
            cluster_ids: ClusterIds::new(plan),
            clock: RunClock::new(EPOCH),
            breakpoint: None,
            may_be_debugged: false,
            resources: None,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.servers.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &RealServerInstance> {
        self.servers.iter()
    }

    pub(super) fn index_of(&self, id: InstanceId) -> usize {
        match id {
            InstanceId::Node(node) => usize::from(node.0),
            InstanceId::Sentinel(sentinel) => self.plan.nodes.len() + usize::from(sentinel.0),
        }
    }

    /// Returns the hosts of a server in the simulated network, each with its port.
    pub(super) fn hosts(&self, index: usize) -> impl Iterator<Item = (HostId, u16)> + use<> {
        let id = self[index].id;
        let port = self[index].address.port();
        let bus = match id {
            InstanceId::Node(node) if self.plan.cluster.is_some() => {
                Some((self.plan.bus_host(node), addresses::bus_port(port)))
            }
            InstanceId::Node(_) | InstanceId::Sentinel(_) => None,
        };
        [(self.plan.names().party_host(id), port)]
            .into_iter()
            .chain(bus)
    }

    /// Returns the index of the server at a host of the simulated network, and the host's port.
    pub(super) fn listener_at(&self, host: HostId) -> Option<(usize, u16)> {
        let index = self.index_of(addresses::process_at(&self.plan, host)?);
        let (_, port) = self.hosts(index).find(|(listener, _)| *listener == host)?;
        Some((index, port))
    }

    /// Calls `change` on the file table that `file` belongs to, unless its process is gone or is a
    /// script.
    pub(super) fn with_files<T: Default>(
        &mut self,
        file: FileId,
        change: impl FnOnce(&mut OpenFileTable) -> T,
    ) -> T {
        match self[owning_server(file)].kernel_mut() {
            Some(kernel) if !is_script_socket(file) => change(&mut kernel.files),
            Some(_) | None => T::default(),
        }
    }

    /// Prepares a run in which no process has started yet. `stream` chooses its wall clock.
    pub(super) fn begin_run(
        &mut self,
        seed: u64,
        stream: StreamId,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        self.end_run()?;
        self.check_plan()?;

        for server in &mut self.servers {
            server.reset();
        }
        self.cluster_ids = ClusterIds::new(&self.plan);
        self.breakpoint = self.binaries.take_breakpoint();

        // A server that does not answer `COMMAND` fails with a better message when it starts.
        if let Some(external) = &mut context.external
            && let Some(Ok(table)) = self.binaries.all().next().map(|binary| binary.commands())
        {
            external.set_command_catalog(table);
        }

        // Real clients may compute deadlines from their own clock.
        let date = context
            .external
            .as_ref()
            .and_then(|external| external.wall_clock());
        let fraction = context
            .chooser
            .between(stream, "clock", Duration::ZERO, Duration::secs(1));
        // The salt varies a run without changing the scheduler's choices. It advances the clock by
        // about as much as a build would that reads the clock more often.
        let skew = Duration::micros(self.plan.execution.entropy_salt % 8);
        self.clock = RunClock::new(date.map_or(EPOCH, |date| date.max(EPOCH)) + fraction + skew);

        self.resources = Some(RunOsResources {
            logs: (self.binaries.logs.as_ref()).and_then(|logs| logs.claim(&self.plan, seed)),
            directory: run_files::create_directory()?,
            _processor: CpuPin::to_idlest_processor(),
        });
        Ok(())
    }

    fn check_plan(&self) -> Result<(), ServerError> {
        let mut names: Vec<&str> = self
            .servers
            .iter()
            .map(|server| server.name.as_str())
            .collect();
        if self.plan.sentinel.is_some() {
            names.push("sentinel");
        }
        let mut overrides = self.binaries.overrides.iter();
        if let Some((name, _)) = overrides.find(|(name, _)| !names.contains(&name.as_str())) {
            let problem = no_such("node", "nodes", name, &names);
            return Err(ServerError::new(format!(
                "--server {name}=…: {} has {problem}",
                self.plan.path
            )));
        }
        config::why_unsupported(&self.plan).map_or(Ok(()), |why| {
            Err(ServerError::new(format!(
                "{} cannot run on real servers: {why}",
                self.plan.path
            )))
        })
    }

    /// Makes the kernels' time `now` the scenario's time zero.
    pub(super) fn end_warm_up(&mut self, now: Time) {
        self.clock.end_warm_up(now);
        for server in &mut self.servers {
            server.end_warm_up();
        }
    }

    pub(super) fn has_scripts(&self) -> bool {
        !self.binaries.scripts.is_empty() || self.binaries.script_folder.is_some()
    }

    /// Returns the script of this kind for the server at `index`. A Sentinel has none.
    pub(super) fn script_of(&self, index: usize, kind: NodeScriptKind) -> Option<NodeScript> {
        self[index].node()?;
        self.binaries
            .scripts
            .iter()
            .find(|script| script.kind == kind)
            .cloned()
    }

    /// Returns the real directory that the server at `index` sees as `/data`.
    pub(super) fn directory_of(&self, index: usize) -> PathBuf {
        self.run_directory().join(self[index].file_name())
    }

    pub(super) fn run_directory(&self) -> &Path {
        let resources = self.resources.as_ref().expect("the run has begun");
        resources.directory.path()
    }

    /// Gives a server's directory the files that its next process finds.
    pub(super) fn prepare_start(
        &mut self,
        index: usize,
        method: StartMethod,
    ) -> Result<(), ServerError> {
        let directory = self.directory_of(index);
        self.servers[index].prepare_start(&self.plan, &directory, method)
    }

    /// Starts a process of the server at `index`, after [`prepare_start`](Self::prepare_start). It runs
    /// no code of its own before its first turn.
    pub(super) fn start(
        &mut self,
        index: usize,
        chooser: &mut RandomChooser,
    ) -> Result<StartedProcess, ServerError> {
        let directory = self.directory_of(index);
        let server = &mut self.servers[index];
        let started = server.start(&self.plan, directory, chooser)?;
        server.set_wall_clock(self.clock);
        if let Some(kernel) = server.kernel_mut() {
            kernel.may_be_debugged = self.may_be_debugged;
        }
        Ok(started)
    }

    /// Selects the binary for the version of the entry `restart` of [`Plan::restart_changes`].
    pub(super) fn change_version(
        &mut self,
        index: usize,
        restart: usize,
        context: &mut Context<'_>,
    ) {
        let changes = self.plan.restart_changes().nth(restart);
        let version = changes.and_then(|(_, changes)| changes.version.as_ref());
        if let Some(binary) =
            version.and_then(|version| self.binaries.nearest_to_version(&version.name))
        {
            let text = format!("(the next process runs {})", binary.build.label());
            context.effects.push(Effect::Log { text, hashed: true });
            self.servers[index].binary = Arc::clone(binary);
        }
    }

    /// Hands control to the user at the breakpoint.
    pub(super) fn stop_if_due(&mut self, now: Time) {
        let Some(breakpoint) = self.breakpoint.take_if(|breakpoint| breakpoint.at <= now) else {
            return;
        };
        self.may_be_debugged = true;
        let mut running = Vec::new();
        for server in &mut self.servers {
            if let Some(kernel) = server.kernel_mut() {
                kernel.may_be_debugged = true;
                if let Some(pid) = kernel.real_pid() {
                    running.push((server.name.clone(), pid));
                }
            }
        }
        (breakpoint.on_stop)(&running);
    }

    /// Kills the processes, saves their logs and removes their directory.
    pub(super) fn end_run(&mut self) -> Result<(), ServerError> {
        for server in &mut self.servers {
            server.kill();
            server.note_folded_lines();
        }
        let Some(directory) = self.resources.take().and_then(|resources| resources.logs) else {
            return Ok(());
        };
        self.iter()
            .try_for_each(|server| kept_logs::save(&directory, &server.file_name(), server.log()))
    }
}

impl Drop for RealServers {
    fn drop(&mut self) {
        // A run is unfinished here only if it has failed, and that error has been reported.
        let _ = self.end_run();
    }
}

impl Index<usize> for RealServers {
    type Output = RealServerInstance;

    fn index(&self, index: usize) -> &RealServerInstance {
        &self.servers[index]
    }
}

impl IndexMut<usize> for RealServers {
    fn index_mut(&mut self, index: usize) -> &mut RealServerInstance {
        &mut self.servers[index]
    }
}
