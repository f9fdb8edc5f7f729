//! Manages one real node or Sentinel: its directory, its current process and its observed state.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::net::SocketAddrV4;
use std::path::Path;
use std::sync::Arc;

use rebound_engine::{Duration, RandomChooser, RandomStreamName, StreamId};
use rebound_sim::real::ServerError;
use rebound_sim::scenario::{Plan, truncate};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{Config, Persistence, WriteId};
use rustix::io::Errno;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::addresses;
use super::admin::AdminConnection;
use super::binary::VerifiedServerBinary;
use super::comparison::SamplingState;
use super::config::{self, CONFIG_FILE};
use super::directory::unwritable;
use super::disk_faults::DiskFaultState;
use super::durability::DurabilityMonitor;
use super::exercise::ExerciseClients;
use super::log::{self, LogLine};
use super::monitor::NodeStateTracker;
use super::operator::{InFlightOperatorCommand, WaitCommandContext};
use super::padding::{
    LOAD_STEP, LOAD_STEP_SETTING, PADDED_FILES, SLOW_LOAD, add_filler, has_load_step_setting,
    may_resync_slowly, padded_snapshot, padding_bytes, startup_load,
};
use super::sanitizer;
use crate::kernel::{
    EmulatedDisk, EmulatedKernel, EmulatedKernelError, EmulatedKernelOptions, FileId, OpenFileTable,
};
use crate::reply::Resp;

/// A file's ID has the index of its server above this many bits.
const FILE_BITS: u32 = 24;

/// Returns the index of the server that a file belongs to.
pub(super) fn owner(file: FileId) -> usize {
    (file.0 >> FILE_BITS) as usize
}

/// The purpose of a command that the observer has sent.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum StatusQueryKind {
    /// `ROLE`, for a primary's offset at the start of a turn.
    Offset,
    /// A part of the status. The last part completes it.
    Status { last: bool },
    /// The query that tests whether a node has the write that the `WAIT` with this index covers.
    WaitProbe(usize),
    /// `GET` of a key to which the node had acknowledged this write before it restarted.
    PromisedWrite(u32, WriteId),
    /// A command whose reply is of no interest.
    Ignored,
    /// Any other command, whose reply goes to [`RunningServerHandles::replies`].
    Other,
    /// `INFO clients`, for the number of blocked clients.
    BlockedClients,
    /// `ROLE`, for a replica's offset, which decides whether its data are read.
    ReplicaOffset,
    /// A part of a snapshot of the data. The last part completes it.
    Snapshot { last: bool },
}

/// The random streams of a server.
#[derive(Copy, Clone)]
pub(super) struct ServerRandomStreams {
    pub(super) boot: StreamId,
    pub(super) reads: StreamId,
    pub(super) disk: StreamId,
}

/// A running server, and the state that ends with it.
pub(super) struct RunningServerHandles {
    pub(super) machine: EmulatedKernel,
    /// The binary that it runs. The server's may already be that of the next process.
    pub(super) binary: Arc<VerifiedServerBinary>,
    pub(super) observer: AdminConnection<StatusQueryKind>,
    pub(super) operator: AdminConnection<InFlightOperatorCommand>,
    pub(super) session: WaitCommandContext,
    pub(super) monitor: NodeStateTracker,
    pub(super) exercise: ExerciseClients,
    pub(super) sampling: SamplingState,
    /// True if the status may have changed since the observer last asked for it.
    pub(super) status_is_stale: bool,
    /// True if a status has shown that it has loaded its files.
    pub(super) has_loaded: bool,
    /// The parts of the status that have arrived.
    pub(super) status_text: String,
    pub(super) replies: Vec<Resp>,
    /// The writes that clients have sent and that it has not answered.
    pub(super) open_writes: usize,
    /// The connections whose `BLPOP` it has read, and has either blocked or postponed.
    pub(super) waiting_pops: BTreeSet<FileId>,
    /// The bytes that it has read from its primary since the last status query.
    pub(super) streamed: u64,
    /// The lines of the crash report, once one has begun.
    pub(super) crash_report: Option<Vec<String>>,
    /// A Sentinel's `current_epoch`.
    pub(super) epoch: u32,
}

/// A node or Sentinel.
pub(super) struct RealServerInstance {
    pub(super) party: InstanceId,
    pub(super) name: String,
    pub(super) address: SocketAddrV4,
    pub(super) binary: Arc<VerifiedServerBinary>,
    /// `address` and `binary` at the start of a run.
    initial: (SocketAddrV4, Arc<VerifiedServerBinary>),
    /// True if a restart has set the address, which then overrides the configuration file.
    pub(super) has_moved: bool,
    /// The scenario's configuration of a node; the defaults for a Sentinel.
    pub(super) config: Config,
    pub(super) streams: ServerRandomStreams,
    pub(super) process: Option<RunningServerHandles>,
    /// The offset of its wall clock from the other machines', in nanoseconds.
    pub(super) clock_error: i64,
    /// The raw log of all its processes in this run.
    pub(super) log: String,
    /// True if any of its processes has listened in this run.
    pub(super) has_listened: bool,
    /// The IDs of the watched lines that its killed processes have reached in this run.
    pub(super) reached_lines: Vec<u32>,
    /// The disk while no process has it.
    idle_disk: EmulatedDisk,
    pub(super) disk_faults: DiskFaultState,
    /// The durability check's view of the running or last process.
    pub(super) durability: DurabilityMonitor,
    /// By key, the last `SET` that must survive a restart.
    pub(super) promised_writes: BTreeMap<u32, WriteId>,
    first_file: FileId,
    next_file: FileId,
    boots: u32,
}

impl RealServerInstance {
    pub(super) fn new(
        plan: &Plan,
        index: usize,
        party: InstanceId,
        binary: Arc<VerifiedServerBinary>,
        chooser: &mut RandomChooser,
    ) -> RealServerInstance {
        let name = plan.names().party(party);
        let mut stream = |purpose| chooser.stream(RandomStreamName::new("server", &name, purpose));
        let streams = ServerRandomStreams {
            boot: stream("boot"),
            reads: stream("reads"),
            disk: stream("disk"),
        };
        let first_file = FileId((index as u32) << FILE_BITS);
        RealServerInstance {
            party,
            name,
            address: addresses::of_process(plan, party),
            initial: (addresses::of_process(plan, party), Arc::clone(&binary)),
            has_moved: false,
            binary,
            config: match party {
                InstanceId::Node(node) => plan.nodes[usize::from(node.0)].config.clone(),
                InstanceId::Sentinel(_) => Config::default(),
            },
            streams,
            process: None,
            clock_error: 0,
            log: String::new(),
            has_listened: false,
            reached_lines: Vec::new(),
            idle_disk: EmulatedDisk::default(),
            disk_faults: DiskFaultState::default(),
            durability: DurabilityMonitor::default(),
            promised_writes: BTreeMap::new(),
            first_file,
            next_file: first_file,
            boots: 0,
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        self.process = None;
        self.log.clear();
        self.reached_lines.clear();
        (self.address, self.binary) = self.initial.clone();
        self.has_moved = false;
        (self.idle_disk, self.disk_faults, self.promised_writes) = Default::default();
        (self.clock_error, self.has_listened) = (0, false);
        (self.next_file, self.boots) = (self.first_file, 0);
    }

    /// Returns the name as a file name.
    pub(super) fn file_name(&self) -> String {
        rebound_sim::scenario::portable_file_name(&self.name.replace('/', "."))
    }

    /// Writes the configuration before the first start. Before a later one, deletes the data if the
    /// scenario says that none persist. A node without data gets the padding.
    fn prepare_directory(&self, plan: &Plan, directory: &Path) -> io::Result<()> {
        if self.boots == 0 {
            fs::create_dir(directory)?;
            for (name, text) in config::files(plan, self.party, &self.binary) {
                fs::write(directory.join(name), text)?;
            }
        } else if self.config.persistence == Persistence::None {
            for entry in fs::read_dir(directory)? {
                let path = entry?.path();
                if path.is_dir() {
                    fs::remove_dir_all(path)?;
                } else if path.extension().is_none_or(|extension| extension != "conf") {
                    fs::remove_file(path)?;
                }
            }
        } else {
            let load = startup_load(&self.config);
            if load >= SLOW_LOAD && !has_load_step_setting(&self.binary) {
                add_filler(&directory.join("dump.rdb"), load)?;
            }
            return Ok(());
        }
        if let (InstanceId::Node(_), Some(bytes)) = (self.party, padding_bytes(plan)) {
            let snapshot = padded_snapshot(bytes, self.binary.is_at_least(7, 0));
            for name in PADDED_FILES {
                fs::write(directory.join(name), &snapshot)?;
            }
        }
        Ok(())
    }

    /// Starts a process below the run's directory.
    pub(super) fn boot(
        &mut self,
        plan: &Plan,
        run: &Path,
        chooser: &mut RandomChooser,
    ) -> Result<(), ServerError> {
        if !self.binary.is_unchanged() {
            return Err(self
                .failure("has changed on disk since this command started; run the command again"));
        }
        let directory = run.join(self.file_name());
        self.prepare_directory(plan, &directory)
            .map_err(|error| unwritable(&error))?;
        self.boots += 1;
        // The name keeps the servers' IDs distinct when a schedule leaves every draw at zero.
        let entropy = chooser.below(self.streams.boot, "entropy", 1 << 32);
        let seed = xxh3_64_with_seed(self.name.as_bytes(), entropy << 32 | u64::from(self.boots));
        let ip = self.address.ip().to_string();
        // As in a pod, `cluster-announce-ip` replaces the node's own stale address in `nodes.conf`.
        let arguments: &[&str] = match self.party {
            InstanceId::Node(_) if self.has_moved && plan.cluster.is_some() => {
                &[CONFIG_FILE, "--bind", &ip, "--cluster-announce-ip", &ip]
            }
            InstanceId::Node(_) if self.has_moved => &[CONFIG_FILE, "--bind", &ip],
            InstanceId::Node(_) => &[CONFIG_FILE],
            InstanceId::Sentinel(_) => &[CONFIG_FILE, "--sentinel"],
        };
        let is_node = matches!(self.party, InstanceId::Node(_));
        let polls_while_loading =
            is_node && padding_bytes(plan).is_some() && has_load_step_setting(&self.binary);
        // A server that polls for events while it loads also skips its first `replicationCron`.
        let starts_at_once = polls_while_loading && startup_load(&self.config) < SLOW_LOAD;
        let (option, never) = (format!("--{LOAD_STEP_SETTING}"), i32::MAX.to_string());
        let mut arguments = arguments.to_vec();
        if starts_at_once {
            arguments.extend([option.as_str(), &never]);
        }
        let machine = EmulatedKernel::boot(EmulatedKernelOptions {
            program: &self.binary.program,
            arguments: &arguments,
            sanitizer_runtime: self.binary.sanitizer_runtime.as_deref(),
            directory: &directory,
            seed,
            files: OpenFileTable::new(*self.address.ip(), self.next_file),
            watch_files: padding_bytes(plan).is_some() || !plan.real.conditions.is_empty(),
        })
        .map_err(|error| self.kernel_failure(&error))?;
        if let Some(lines) = &self.binary.watched_lines {
            machine.set_breakpoints(&lines.offsets);
        }
        let password = (self.config.requirepass).then(|| config::password(plan).to_owned());
        let mut observer = AdminConnection::new(self.address.port(), password.clone());
        let exercise = ExerciseClients::new(self.address.port(), password.as_deref());
        let mut operator = AdminConnection::new(self.address.port(), password);

        (observer.stays_open, operator.stays_open) = (is_node, is_node);
        if starts_at_once && may_resync_slowly(plan, &self.config) {
            let restore = ["CONFIG", "SET", LOAD_STEP_SETTING, &LOAD_STEP.to_string()];
            observer.send(&restore, StatusQueryKind::Ignored);
        }
        self.process = Some(RunningServerHandles {
            machine,
            binary: Arc::clone(&self.binary),
            observer,
            operator,
            session: WaitCommandContext::default(),
            monitor: NodeStateTracker::default(),
            exercise,
            sampling: SamplingState::default(),
            status_is_stale: false,
            has_loaded: false,
            status_text: String::new(),
            replies: Vec::new(),
            open_writes: 0,
            waiting_pops: BTreeSet::new(),
            streamed: 0,
            crash_report: None,
            epoch: 0,
        });
        self.mount_disk(&directory)
    }

    /// Hands the machine's disk to the new process, and starts the durability check.
    fn mount_disk(&mut self, directory: &Path) -> Result<(), ServerError> {
        let config = fs::read(directory.join(CONFIG_FILE)).map_err(|error| unwritable(&error))?;
        // Not all releases of Redis 7.0 sync the directory after a rename.
        let syncs_directories = self.binary.is_at_least(7, 2);
        let config = String::from_utf8_lossy(&config);
        self.durability = DurabilityMonitor::new(&self.name, &config, syncs_directories);
        if self.config.persistence == Persistence::None {
            self.promised_writes.clear();
        }
        self.disk_faults.awaits_space = false;
        self.idle_disk.mount(directory);
        if let Some(RunningServerHandles { machine, .. }) = &mut self.process {
            machine.disk = std::mem::take(&mut self.idle_disk);
            machine.files.reports_input =
                (self.durability.needs_input()).then_some(self.address.port());
        }
        Ok(())
    }

    /// Returns the machine's disk.
    pub(super) fn disk(&mut self) -> &mut EmulatedDisk {
        match &mut self.process {
            Some(process) => &mut process.machine.disk,
            None => &mut self.idle_disk,
        }
    }

    /// Kills the process and returns what was observed of it.
    pub(super) fn kill(&mut self) -> Option<(NodeStateTracker, u64)> {
        let mut process = self.process.take()?;
        if let Some(lines) = &process.binary.watched_lines {
            let hits = process.machine.breakpoint_hits().zip(&lines.lines_at);
            (self.reached_lines).extend(hits.filter(|(hit, _)| *hit).flat_map(|(_, ids)| ids));
        }
        self.idle_disk = std::mem::take(&mut process.machine.disk);
        self.next_file = process.machine.files.next_id();
        Some((process.monitor, process.streamed))
    }

    /// Sets the process's wall clock, given the other machines' time at the start of the warm-up.
    pub(super) fn set_clock(&self, epoch: Duration) {
        if let Some(process) = &self.process {
            // A thousand jumps of a week each stay far from both bounds.
            let own = epoch.as_nanos().saturating_add_signed(self.clock_error);
            process.machine.set_wall_clock(Duration(own));
        }
    }

    /// Returns the last lines of the log, as one line of text.
    pub(super) fn log_tail(&self) -> String {
        let texts = self
            .log
            .lines()
            .rev()
            .map(|raw| LogLine::parse(raw).text.trim());
        let mut last: Vec<String> = (texts.filter(|text| !text.is_empty()).take(4))
            .map(|text| truncate(text, 200).to_string())
            .collect();
        last.reverse();
        last.join(" | ")
    }

    /// Returns the reason and the stack in a crash report of the server or of its sanitizer.
    pub(super) fn crash_summary(&self, report: &[String]) -> String {
        let binary = (self.process.as_ref()).map_or(&self.binary, |process| &process.binary);
        sanitizer::summary(report, &binary.executable).unwrap_or_else(|| log::crash_summary(report))
    }

    /// Returns an error that names the server and its binary.
    pub(super) fn failure(&self, what: &str) -> ServerError {
        ServerError::new(format!(
            "the server {} ({}) {what}",
            self.name,
            self.binary.given.display()
        ))
    }

    /// Like [`failure`](Self::failure), with the end of the log.
    pub(super) fn failure_with_log(&self, what: &str) -> ServerError {
        match self.log_tail() {
            tail if tail.is_empty() => self.failure(what),
            tail => self.failure(&format!("{what}. Its log ends: {tail}")),
        }
    }

    pub(super) fn kernel_failure(&self, error: &EmulatedKernelError) -> ServerError {
        use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
        if let EmulatedKernelError::Exhausted(cause) | EmulatedKernelError::Spawn(cause) = error
            && matches!(cause.kind(), StorageFull | QuotaExceeded | FileTooLarge)
        {
            unwritable(cause)
        } else if let EmulatedKernelError::Spawn(cause) | EmulatedKernelError::Inspection(cause) =
            error
            && Errno::from_io_error(cause) == Some(Errno::MFILE)
        {
            self.failure(&format!("{error}; raise `ulimit -n`, or lower --jobs"))
        } else if let EmulatedKernelError::NotHosted { output, .. } = error {
            self.failure(&format!("{error}; it printed {:?}", truncate(output, 400)))
        } else {
            self.failure_with_log(&error.to_string())
        }
    }
}
