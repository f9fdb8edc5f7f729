//! One real node or Sentinel: its directory, its disk, its log and its current process.

mod scripted;

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_engine::{Duration, RandomChooser, RandomStreamName, StreamId, Time};
use rebound_kernel::{
    DiskChangeId, EmulatedDisk, EmulatedKernel, EmulatedKernelOptions, FileId, KernelError,
    OpenFileTable, ProcessExit,
};
use rebound_sim::real::{Context, Effect, ServerError};
use rebound_sim::results::{Cause, FindingDetail};
use rebound_sim::scenario::{DiskFault, Plan, truncate};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::text::mask_secrets;
use rebound_sim::valkey::{Config, NodeId, Persistence};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use self::scripted::ScriptedIdentity;
pub(crate) use self::scripted::StartMethod;
use super::access::ServerAccess;
use super::binary::VerifiedServerBinary;
use super::clock::RunClock;
use super::config::{self, CONFIG_FILE};
use super::disk_faults::DiskFaultState;
use super::log_folding::LogFolder;
use super::log_wording::LogTopic;
use super::padding::{
    LOAD_STEP_SETTING, PADDED_FILES, SLOW_LOAD, add_filler, has_load_step_setting,
    may_resync_slowly, padded_snapshot, padding_bytes, startup_load,
};
use super::{crash_report, io_threads, modules, sanitizer};
use crate::addresses;
use crate::hosted::admin::AdminConnection;
use crate::hosted::launch::run_files::{shortage_error, write_error};
use crate::server_log::LogLine;

/// A file's ID has the index of its server above this many bits.
const FILE_BITS: u32 = 24;

/// Returns the index of the server that a file belongs to.
pub(crate) fn owning_server(file: FileId) -> usize {
    (file.0 >> FILE_BITS) as usize
}

/// The highest file IDs of each server are for the sockets of its scripts.
const SCRIPT_SOCKETS: u32 = 1 << 20;
const FIRST_SCRIPT_SOCKET: u32 = (1 << FILE_BITS) - SCRIPT_SOCKETS;

pub(crate) fn is_script_socket(file: FileId) -> bool {
    file.0 % (1 << FILE_BITS) >= FIRST_SCRIPT_SOCKET
}

/// The random streams of a server.
#[derive(Copy, Clone)]
pub(crate) struct ServerRandomStreams {
    pub(crate) boot: StreamId,
    pub(crate) reads: StreamId,
    pub(crate) disk: StreamId,
}

/// A running process, and the state that ends with it.
struct ServerProcess {
    kernel: EmulatedKernel,
    /// The binary that it runs. The server's may already be that of the next process.
    binary: Arc<VerifiedServerBinary>,
    /// The lines of the crash report, once one has begun.
    crash_report: Option<Vec<String>>,
}

/// The facts about a new process that its observer and the checks need.
pub(crate) struct StartedProcess {
    pub(crate) directory: PathBuf,
    /// The text of its configuration file, which an earlier process may have rewritten.
    pub(crate) config_text: String,
    /// True if [`LOAD_STEP_SETTING`] was raised for the start, and must be set back.
    pub(crate) needs_load_step: bool,
}

/// A node or Sentinel. It outlives its processes.
pub(crate) struct RealServerInstance {
    pub(crate) id: InstanceId,
    pub(crate) name: String,
    /// The name as a sentence has it.
    pub(crate) quoted_name: String,
    pub(crate) address: SocketAddrV4,
    /// The binary on which its next process starts.
    pub(crate) binary: Arc<VerifiedServerBinary>,
    /// `address` and `binary` at the start of a run.
    initial: (SocketAddrV4, Arc<VerifiedServerBinary>),
    /// True if a restart has set the address, which then overrides the configuration file.
    has_moved: bool,
    /// The scenario's configuration of a node, or the defaults for a Sentinel.
    pub(crate) config: Config,
    pub(crate) access: ServerAccess,
    pub(crate) streams: ServerRandomStreams,
    process: Option<ServerProcess>,
    /// The offset of its wall clock from the other machines', in nanoseconds.
    clock_error: i64,
    log: String,
    log_folder: LogFolder,
    /// True if any of its processes has listened in this run.
    pub(crate) has_listened: bool,
    /// The IDs of the watched lines that its killed processes have reached in this run.
    pub(crate) reached_lines: Vec<u32>,
    /// The latest time at which each changed line has run, by its ID.
    pub(crate) last_line_hits: BTreeMap<u32, Time>,
    /// The disk while no process has it.
    idle_disk: EmulatedDisk,
    disk_faults: DiskFaultState,
    first_file: FileId,
    /// The first file ID of the next process. IDs are not reused, because a peer's link can
    /// still name a socket of a dead process.
    next_file: FileId,
    starts: u32,
    script_sockets: u32,
    scripted: ScriptedIdentity,
    /// The number of times that it has lost its volume, and with it its ID.
    pub(crate) incarnation: u32,
    /// The address of its last process.
    last_address: SocketAddrV4,
}

impl RealServerInstance {
    pub(super) fn new(
        plan: &Plan,
        index: usize,
        id: InstanceId,
        binary: Arc<VerifiedServerBinary>,
        chooser: &mut RandomChooser,
    ) -> RealServerInstance {
        let name = plan.names().party(id);
        let mut stream = |purpose| chooser.stream(RandomStreamName::new("server", &name, purpose));
        let streams = ServerRandomStreams {
            boot: stream("boot"),
            reads: stream("reads"),
            disk: stream("disk"),
        };

        let first_file = FileId((index as u32) << FILE_BITS);
        let address = addresses::of_process(plan, id);
        let config = match id {
            InstanceId::Node(node) => plan.nodes[usize::from(node.0)].config.clone(),
            InstanceId::Sentinel(_) => Config::default(),
        };

        RealServerInstance {
            id,
            name,
            quoted_name: plan.names().quoted().party(id),
            address,
            initial: (address, Arc::clone(&binary)),
            has_moved: false,
            binary,
            access: ServerAccess::new(plan, id),
            config,
            streams,
            process: None,
            clock_error: 0,
            log: String::new(),
            log_folder: LogFolder::default(),
            has_listened: false,
            reached_lines: Vec::new(),
            last_line_hits: BTreeMap::new(),
            idle_disk: EmulatedDisk::default(),
            disk_faults: DiskFaultState::default(),
            first_file,
            next_file: first_file,
            starts: 0,
            script_sockets: 0,
            scripted: ScriptedIdentity::default(),
            incarnation: 0,
            last_address: address,
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        self.process = None;
        self.log.clear();
        self.log_folder = LogFolder::default();
        self.script_sockets = 0;
        self.scripted = ScriptedIdentity::default();
        self.reached_lines.clear();
        self.last_line_hits.clear();
        (self.address, self.binary) = self.initial.clone();
        self.has_moved = false;
        self.idle_disk = EmulatedDisk::default();
        self.disk_faults = DiskFaultState::default();
        self.clock_error = 0;
        self.has_listened = false;
        self.next_file = self.first_file;
        self.starts = 0;
        self.incarnation = 0;
    }

    /// Returns its ID as a node, or `None` for a Sentinel.
    pub(crate) fn node(&self) -> Option<NodeId> {
        match self.id {
            InstanceId::Node(node) => Some(node),
            InstanceId::Sentinel(_) => None,
        }
    }

    /// Returns the kernel of its process, or `None` if it has no process.
    pub(crate) fn kernel(&self) -> Option<&EmulatedKernel> {
        self.process.as_ref().map(|process| &process.kernel)
    }

    pub(crate) fn kernel_mut(&mut self) -> Option<&mut EmulatedKernel> {
        self.process.as_mut().map(|process| &mut process.kernel)
    }

    pub(crate) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Returns whether its process is between two iterations of the event loop.
    pub(crate) fn is_polling(&self) -> bool {
        self.kernel().is_some_and(EmulatedKernel::is_polling)
    }

    /// Records `now` as the time of the changed lines that have run since the last call.
    pub(crate) fn time_changed_lines(&mut self, now: Time) {
        if let Some(process) = &self.process
            && let Some(lines) = &process.binary.watched_lines
        {
            let changed = lines.changed_breakpoints.iter();
            for index in changed.filter(|index| process.kernel.take_breakpoint_hit(**index)) {
                self.last_line_hits
                    .extend(lines.lines_at[*index].iter().map(|id| (*id, now)));
            }
        }
    }

    /// Returns a loopback connection to it, which opens when it is first flushed.
    pub(crate) fn admin_connection<T>(&self) -> AdminConnection<T> {
        self.access.operator_connection(self.address.port())
    }

    /// Like [`admin_connection`](Self::admin_connection), but it can also use disabled commands.
    pub(crate) fn observer_connection<T>(&self) -> AdminConnection<T> {
        self.access.observer_connection(self.address.port())
    }

    /// Gives its next process a new address.
    pub(crate) fn move_to(&mut self, ip: Ipv4Addr) {
        self.address.set_ip(ip);
        self.has_moved = true;
    }

    /// Returns the name as a file name.
    pub(super) fn file_name(&self) -> String {
        rebound_sim::scenario::portable_file_name(&self.name.replace('/', "."))
    }

    /// Writes the configuration on an empty volume. Before any other start, deletes the data if the
    /// scenario says that none persist. A node without data gets the padding.
    fn prepare_directory(
        &mut self,
        plan: &Plan,
        directory: &Path,
        method: StartMethod,
    ) -> io::Result<()> {
        let changes_address =
            std::mem::replace(&mut self.last_address, self.address) != self.address;
        let (loses_volume, loses_data) = match method {
            StartMethod::Container { loses_volume } => (loses_volume, false),
            StartMethod::Direct | StartMethod::Script => (
                plan.loses_volume(self.id, changes_address),
                self.config.persistence == Persistence::None,
            ),
        };
        let loses_volume = self.starts > 0 && loses_volume;

        if loses_volume {
            // A later power loss must not bring back the old files.
            self.idle_disk.write_back();
            fs::remove_dir_all(directory)?;
            // In a new incarnation, the checks expect no memory of earlier votes.
            if method == StartMethod::Direct {
                self.incarnation += 1;
            } else {
                self.forget_identity();
            }
        }

        if self.starts == 0 || loses_volume {
            fs::create_dir(directory)?;
            // A script finds an empty volume, as it does in a new deployment.
            if method == StartMethod::Direct {
                for (name, text) in
                    config::initial_files(plan, self.id, self.incarnation, &self.binary)
                {
                    fs::write(directory.join(name), text)?;
                }
            }
        } else if loses_data {
            for entry in fs::read_dir(directory)? {
                let path = entry?.path();
                if path.is_dir() {
                    fs::remove_dir_all(path)?;
                } else if path.extension().is_none_or(|extension| extension != "conf") {
                    fs::remove_file(path)?;
                }
            }
        } else {
            // The node keeps its data.
            let load = startup_load(&self.config);
            // Redis 6.2 serves clients once per 2 MB that it loads, so it needs a larger file.
            if load >= SLOW_LOAD && !has_load_step_setting(&self.binary) {
                add_filler(&directory.join("dump.rdb"), load)?;
            }
            return Ok(());
        }

        // The padding makes a snapshot large enough to be saved and loaded slowly.
        if let (InstanceId::Node(_), Some(bytes)) = (self.id, padding_bytes(plan)) {
            let snapshot = padded_snapshot(bytes, self.binary.is_at_least(7, 0));
            for name in PADDED_FILES {
                fs::write(directory.join(name), &snapshot)?;
            }
        }
        Ok(())
    }

    /// Writes the role of `restarts_as` over the one that an earlier process has saved.
    fn restore_role(&self, plan: &Plan, directory: &Path) -> io::Result<()> {
        let roles = &plan.restart_roles;
        let Some(&primary) = self.node().and_then(|node| roles.get(&node)) else {
            return Ok(());
        };

        let path = directory.join(CONFIG_FILE);
        let saved = fs::read(&path)?;
        fs::write(
            path,
            config::with_role(&String::from_utf8_lossy(&saved), plan, primary),
        )
    }

    pub(super) fn prepare_start(
        &mut self,
        plan: &Plan,
        directory: &Path,
        method: StartMethod,
    ) -> Result<(), ServerError> {
        self.prepare_directory(plan, directory, method)
            .map_err(|error| write_error(&error))?;
        // A start script chooses the role itself.
        if self.starts > 0 && method == StartMethod::Direct {
            self.restore_role(plan, directory)
                .map_err(|error| write_error(&error))?;
        }
        self.starts += 1;
        Ok(())
    }

    /// Returns the seed for the random bytes of a new process or script.
    pub(crate) fn draw_seed(&self, chooser: &mut RandomChooser) -> u64 {
        // The name keeps the servers' IDs distinct when a schedule leaves every draw at zero.
        let entropy = chooser.below(self.streams.boot, "entropy", 1 << 32);
        xxh3_64_with_seed(self.name.as_bytes(), entropy << 32 | u64::from(self.starts))
    }

    pub(crate) fn new_script_socket(&mut self) -> FileId {
        self.script_sockets = (self.script_sockets + 1) % SCRIPT_SOCKETS;
        FileId(self.first_file.0 + FIRST_SCRIPT_SOCKET + self.script_sockets)
    }

    /// Starts a process in its prepared directory.
    pub(super) fn start(
        &mut self,
        plan: &Plan,
        directory: PathBuf,
        chooser: &mut RandomChooser,
    ) -> Result<StartedProcess, ServerError> {
        if !self.binary.is_unchanged() {
            return Err(self.server_error(
                "has changed on disk since this command started; run the command again",
            ));
        }

        // The salt changes the server's random bytes without changing the scheduler's choices.
        let seed = self.draw_seed(chooser) ^ plan.execution.entropy_salt;
        let ip = self.address.ip().to_string();
        // `cluster-announce-ip` replaces the node's own stale address in `nodes.conf`.
        let arguments: &[&str] = match self.id {
            InstanceId::Node(_) if self.has_moved && plan.real.announces_cluster_ip => {
                &[CONFIG_FILE, "--bind", &ip, "--cluster-announce-ip", &ip]
            }
            InstanceId::Node(_) if self.has_moved => &[CONFIG_FILE, "--bind", &ip],
            InstanceId::Node(_) => &[CONFIG_FILE],
            InstanceId::Sentinel(_) if self.has_moved => {
                &[CONFIG_FILE, "--bind", &ip, "--sentinel"]
            }
            InstanceId::Sentinel(_) => &[CONFIG_FILE, "--sentinel"],
        };

        let polls_while_loading = self.node().is_some()
            && padding_bytes(plan).is_some()
            && has_load_step_setting(&self.binary);
        // A server that polls for events while it loads also skips its first `replicationCron`.
        let starts_at_once = polls_while_loading && startup_load(&self.config) < SLOW_LOAD;
        let option = format!("--{LOAD_STEP_SETTING}");
        let never = i32::MAX.to_string();
        let mut arguments = arguments.to_vec();
        if starts_at_once {
            arguments.extend([option.as_str(), &never]);
        }

        let config_text =
            fs::read(directory.join(CONFIG_FILE)).map_err(|error| write_error(&error))?;
        let config_text = String::from_utf8_lossy(&config_text).into_owned();
        let has_io_threads = io_threads::are_configured(&config_text);
        if has_io_threads {
            if !io_threads::can_be_scheduled(&self.binary) {
                return Err(self.server_error(io_threads::UNSUPPORTED));
            }
            arguments.extend(io_threads::ALWAYS_ACTIVE);
        }

        let modules = if self.node().is_some() {
            &self.binary.modules[..]
        } else {
            &[]
        };
        let loads = modules::install(modules, &directory, &config_text)
            .map_err(|error| write_error(&error))?;
        arguments.extend(loads.iter().map(String::as_str));

        let mut kernel = EmulatedKernel::boot(EmulatedKernelOptions {
            program: &self.binary.program,
            arguments: &arguments,
            sanitizer_runtime: self.binary.sanitizer_runtime.as_deref(),
            directory: &directory,
            seed,
            address_salt: plan.execution.entropy_salt,
            files: OpenFileTable::new(*self.address.ip(), self.next_file),
            // A slow load needs the file accesses, and so may any condition that is not a request.
            watch_files: padding_bytes(plan).is_some() || !plan.real.conditions.is_empty(),
        })
        .map_err(|error| self.kernel_failure(&error))?;

        kernel.call_log = crate::call_logs::create(&self.file_name())
            .map_err(|error| self.kernel_failure(&error))?;
        if let Some(lines) = &self.binary.watched_lines {
            kernel.set_breakpoints(&lines.offsets);
        }
        // Without preemption a thread runs until it blocks, which these threads may never do.
        if has_io_threads || !modules.is_empty() {
            kernel.enable_preemption();
        }

        // The disk outlives each process. The kernel has it while one runs.
        self.disk_faults.forget_restart();
        self.idle_disk.mount(&directory);
        kernel.disk = std::mem::take(&mut self.idle_disk);
        self.process = Some(ServerProcess {
            kernel,
            binary: Arc::clone(&self.binary),
            crash_report: None,
        });
        Ok(StartedProcess {
            directory,
            config_text,
            needs_load_step: starts_at_once && may_resync_slowly(plan, &self.config),
        })
    }

    /// Kills its process, if it has one.
    pub(crate) fn kill(&mut self) {
        let Some(mut process) = self.process.take() else {
            return;
        };
        if let Some(lines) = &process.binary.watched_lines {
            let hits = process.kernel.breakpoint_hits().zip(&lines.lines_at);
            (self.reached_lines).extend(hits.filter(|(hit, _)| *hit).flat_map(|(_, ids)| ids));
        }
        self.idle_disk = std::mem::take(&mut process.kernel.disk);
        self.next_file = process.kernel.files.next_id();
    }

    /// Makes the files of the warm-up durable, and marks its end in the log.
    pub(super) fn end_warm_up(&mut self) {
        self.sync_disk();
        self.note_folded_lines();
        // The story begins here, so it must show a loop that is already running.
        self.log_folder = LogFolder::default();
        self.annotate_log("--- The scenario starts here. ---");
    }

    /// Makes every change on its disk durable.
    pub(crate) fn sync_disk(&mut self) {
        self.disk_and_faults().0.write_back();
    }

    /// Adds a line to the log that is not the server's.
    pub(crate) fn annotate_log(&mut self, line: &str) {
        self.log.extend([line, "\n"]);
    }

    /// Returns the time since 1970 that its machine shows at `now`.
    pub(crate) fn wall_clock(&self, clock: RunClock, now: Time) -> Duration {
        self.with_clock_error(clock.epoch + clock.kernel_time(now).since(Time::ZERO))
    }

    /// Returns what its machine shows when the other wall clocks show `exact`.
    pub(crate) fn with_clock_error(&self, exact: Duration) -> Duration {
        // A thousand jumps of a week each stay far from both bounds.
        Duration(exact.as_nanos().saturating_add_signed(self.clock_error))
    }

    pub(super) fn set_wall_clock(&self, clock: RunClock) {
        if let Some(kernel) = self.kernel() {
            kernel.set_wall_clock(self.with_clock_error(clock.epoch));
        }
    }

    /// Moves the wall clock of its machine.
    pub(crate) fn jump_clock(&mut self, clock: RunClock, nanos: i64) {
        self.clock_error += nanos;
        self.set_wall_clock(clock);
    }

    /// Returns its machine's disk, whether or not a process has it.
    pub(crate) fn disk(&self) -> &EmulatedDisk {
        self.kernel().map_or(&self.idle_disk, |kernel| &kernel.disk)
    }

    fn disk_and_faults(&mut self) -> (&mut EmulatedDisk, &mut DiskFaultState) {
        let disk = match &mut self.process {
            Some(process) => &mut process.kernel.disk,
            None => &mut self.idle_disk,
        };
        (disk, &mut self.disk_faults)
    }

    /// Destroys unsynced changes on its disk, and returns them. Its process must be dead.
    pub(crate) fn lose_power(
        &mut self,
        clock: RunClock,
        context: &mut Context<'_>,
    ) -> Result<Vec<DiskChangeId>, ServerError> {
        let stream = self.streams.disk;
        let (disk, faults) = self.disk_and_faults();
        faults.lose_power(disk, stream, clock.kernel_time(context.now), context)
    }

    /// Begins or ends a fault of its disk.
    pub(crate) fn change_disk(
        &mut self,
        fault: DiskFault,
        begins: bool,
        context: &mut Context<'_>,
    ) {
        let stream = self.streams.disk;
        let (disk, faults) = self.disk_and_faults();
        faults.begin_or_end(disk, stream, fault, begins, context);
    }

    /// See [`DiskFaultState::excuse_exit`].
    pub(crate) fn excuse_exit(
        &mut self,
        exit: ProcessExit,
        report: Option<&[String]>,
        is_loading_strictly: bool,
        effects: &mut Vec<Effect>,
    ) -> bool {
        // Without the usual message, any panic may be that of a full disk.
        let panic = if self.binary.has_reworded(LogTopic::FullDiskPanic) {
            "Guru Meditation"
        } else {
            "unable to write command to disk"
        };
        let (disk, faults) = self.disk_and_faults();
        faults.excuse_exit(disk, exit, report, panic, is_loading_strictly, effects)
    }

    /// Returns the raw log of all its processes in this run.
    pub(super) fn log(&self) -> &str {
        &self.log
    }

    /// Returns whether a line repeats too often to be shown. A crash report is never folded.
    pub(crate) fn fold_log_line(&mut self, now: Time, raw: &str, line: LogLine<'_>) -> bool {
        let is_folded = !self.is_crashing() && self.log_folder.fold(now, line.text);
        if is_folded && let Some(kernel) = self.kernel_mut() {
            kernel.exempt_from_log_limit(raw);
        }
        is_folded
    }

    /// Adds the number of lines that were just folded to the log, and returns that note.
    pub(crate) fn note_folded_lines(&mut self) -> Option<String> {
        self.log_folder
            .take_note()
            .inspect(|note| self.annotate_log(note))
    }

    /// Adds a line to the log, and to the crash report if one has begun.
    pub(crate) fn append_to_log(&mut self, raw: &str, line: LogLine<'_>) {
        self.log.extend([&mask_secrets(raw), "\n"]);
        if let Some(process) = &mut self.process {
            if line.text.contains("BUG REPORT START") {
                process.crash_report = Some(Vec::new());
            } else if sanitizer::error_line(raw).is_some() {
                process.crash_report.get_or_insert_default();
            }
            if let Some(report) = &mut process.crash_report {
                report.push(mask_secrets(line.text).into_owned());
            }
        }
    }

    /// Returns whether its process has begun a crash report.
    pub(crate) fn is_crashing(&self) -> bool {
        (self.process.as_ref()).is_some_and(|process| process.crash_report.is_some())
    }

    pub(crate) fn take_crash_report(&mut self) -> Option<Vec<String>> {
        self.process.as_mut()?.crash_report.take()
    }

    /// Returns the effect that reports a crash, which the sentence `what` describes.
    pub(crate) fn crash_effect(
        &self,
        what: &str,
        exit: ProcessExit,
        report: Option<Vec<String>>,
    ) -> Effect {
        let lines = report.as_deref().unwrap_or_default();
        let mut details = crash_report::details(lines);
        let binary = (self.process.as_ref()).map_or(&self.binary, |process| &process.binary);
        let site = sanitizer::site(lines, &binary.executable).or_else(|| crash_report::site(lines));
        if let Some(site) = site {
            details.push(FindingDetail::Site(site));
        }
        if matches!(exit, ProcessExit::Spun(_)) {
            details.push(FindingDetail::EndlessLoop);
        }
        let why = match report.map(|report| self.crash_summary(&report)) {
            Some(summary) if !summary.is_empty() => {
                format!(
                    "{what} Its crash report says: {summary} `rebound replay --kind log` prints all of it."
                )
            }
            Some(_) => format!("{what} The story has its crash report."),
            None => format!("{what} Its log ends: {}", self.log_tail()),
        };
        Effect::DetailedViolation(Cause::ServerCrashed, why, details)
    }

    /// Returns the last lines of the log, as one line of text.
    fn log_tail(&self) -> String {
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
    pub(crate) fn crash_summary(&self, report: &[String]) -> String {
        let binary = (self.process.as_ref()).map_or(&self.binary, |process| &process.binary);
        sanitizer::summary(report, &binary.executable)
            .unwrap_or_else(|| crash_report::summary(report))
    }

    /// Returns an error that names the server and its binary.
    pub(crate) fn server_error(&self, what: &str) -> ServerError {
        ServerError::new(format!(
            "the server {} ({}) {what}",
            self.name,
            self.binary.given_path.display()
        ))
    }

    /// Like [`server_error`](Self::server_error), with the end of the log.
    pub(crate) fn failure_with_log(&self, what: &str) -> ServerError {
        match self.log_tail() {
            tail if tail.is_empty() => self.server_error(what),
            tail => self.server_error(&format!("{what}. Its log ends: {tail}")),
        }
    }

    pub(crate) fn kernel_failure(&self, error: &KernelError) -> ServerError {
        if let Some(shortage) = error.shortage() {
            shortage_error(&shortage)
        } else if let KernelError::NotHosted { output, .. } = error {
            self.server_error(&format!("{error}; it printed {:?}", truncate(output, 400)))
        } else {
            self.failure_with_log(&error.to_string())
                .of_machine(error.is_of_machine())
        }
    }
}
