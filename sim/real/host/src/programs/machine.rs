//! The interface between a traced program's kernel and the simulated world.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use rebound_engine::Time;
use rebound_kernel::traced::{
    DelayRules, FilePolicy, HOME_DIRECTORY, MachineLoad, MachineObservation, RealDirectories,
    ServerProfile, ServerSubstitute, StandardStream, TEMPORARY_DIRECTORY, TracedKernel,
    TracedKernelOptions, TracedOutput, WORKING_DIRECTORY,
};
use rebound_kernel::{FileId, KernelError, KernelOutput, MachineShortage};
use rebound_net::{CloseReason, ConnectFailure, TcpTimeLimits};
use rebound_sim::scenario::programs::ProgramExecution;
use rebound_sim::scenario::programs::held_request::HeldRequest;
use rebound_sim::scenario::programs::journal::MachineJournal;

use super::history::ProgramHistory;
use super::journal::JournalWriter;
use super::server_logs::ServerLogs;
use super::{
    ProgramCommand, ProgramError, ProgramExit, ProgramListener, ProgramMachineOptions,
    ProgramOutput, ProgramSocket,
};

pub(super) const SERVER_NAMES: &[&str] = &[
    "valkey-server",
    "valkey-sentinel",
    "redis-server",
    "redis-sentinel",
];

/// The servers that a test suite starts.
const SUITE_SERVERS: ServerProfile = ServerProfile {
    names: SERVER_NAMES,
    tools: &["valkey-benchmark", "redis-benchmark"],
    // With this file, Valkey 9.1 takes its clock from `rdtsc`, whose traps would more than double a
    // suite's cost.
    hidden_file: "/proc/cpuinfo",
    // `monotonicInit_x86linux` (9.1.2) then warns, and Sentinel's tests fail on any output. On Arm,
    // the slow counter that servers get has the same effects.
    muted_warning: "monotonic: ",
};

const FILE_POLICY: FilePolicy = FilePolicy {
    is_unlisted: is_written_by_rebound,
    // The files of other runs, and of a server that is installed on the real machine.
    hidden_from_containers: &["/dev/shm", "/etc/redis", "/etc/valkey", "/usr/local/etc"],
    // The accounts of the official images.
    container_files: &[
        (
            "/etc/passwd",
            "root:x:0:0::/:/bin/sh\nredis:x:999:999::/:/bin/sh\nvalkey:x:999:999::/:/bin/sh\n",
        ),
        ("/etc/group", "root:x:0:\nredis:x:999:\nvalkey:x:999:\n"),
    ],
};

/// Returns whether a file or a directory exists only because Rebound has written it. Python lists a
/// script's directory, so a lock, a report or the scenario of a seed would otherwise move its heap.
fn is_written_by_rebound(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default();
    if name.as_encoded_bytes().starts_with(b".rebound-") {
        return true;
    }
    if path.ends_with("rebound-test") {
        return path.is_dir();
    }

    path.ends_with("reports")
        && path.join("out").is_dir()
        && fs::read_dir(path).is_ok_and(|entries| entries.count() == 1)
}

impl From<KernelError> for ProgramError {
    fn from(error: KernelError) -> ProgramError {
        ProgramError {
            message: describe(&error),
            is_of_machine: error.is_of_machine(),
        }
    }
}

const MEMORY_VARIABLE: &str = "REBOUND_PROGRAM_MEMORY";

fn describe(error: &KernelError) -> String {
    if let KernelError::MemoryLimit(_) = error {
        format!("{error}; look for a leak, or set {MEMORY_VARIABLE} to a higher number of MiB")
    } else if let Some(shortage) = error.shortage() {
        format!("was stopped: {shortage}")
    } else {
        error.to_string()
    }
}

/// Returns the most memory of one process, in MiB.
fn memory_limit() -> Result<u64, ProgramError> {
    const DEFAULT: u64 = 1_024;
    let Some(value) = std::env::var_os(MEMORY_VARIABLE) else {
        return Ok(DEFAULT);
    };
    let limit = value.to_str().and_then(|text| text.parse().ok());
    limit.ok_or_else(|| {
        ProgramError::new(format!(
            "could not be started: {MEMORY_VARIABLE} is {value:?}; expected MiB, such as 4096"
        ))
    })
}

/// Appends a directory that does not exist, so that the length of `PATH` moves no object in memory.
/// The order of a Python set of connections depends on their addresses.
fn pad_search_path(path: &mut OsString) {
    path.push(":/_none");
    path.push("/".repeat(path.len().next_multiple_of(2_048) - path.len()));
}

/// Returns the program's environment as `NAME=value`, sorted by name.
fn environment_of(command: &ProgramCommand, options: &ProgramMachineOptions) -> Vec<OsString> {
    let fixed = [
        ("HOME", HOME_DIRECTORY),
        ("HOSTNAME", &options.host_name),
        ("LANG", "C.UTF-8"),
        ("PWD", WORKING_DIRECTORY),
        // The cache would be discarded with the machine.
        ("PYTHONDONTWRITEBYTECODE", "1"),
        // Buffered lines would appear in the story at the time of the exit.
        ("PYTHONUNBUFFERED", "1"),
        ("TMPDIR", TEMPORARY_DIRECTORY),
        ("TZ", "UTC"),
    ];
    let simulated = options
        .variables
        .iter()
        .map(|(name, value)| (&**name, &**value));

    // A later source overrides an earlier one.
    let mut variables = command.search_paths.clone();
    variables.extend(
        (fixed.into_iter().chain(simulated)).map(|(name, value)| (name.into(), value.into())),
    );
    variables.extend(command.inherited.clone().unwrap_or_default());
    let plain = command.plain_variables.iter();
    variables.extend(plain.map(|(name, value)| (name.into(), value.into())));
    variables.extend(command.variables.clone());
    let overriding = options.overriding_variables.iter();
    variables.extend(overriding.map(|(name, value)| (name.into(), value.into())));

    if let Some(path) = variables.get_mut(OsStr::new("PATH")) {
        pad_search_path(path);
    }
    (variables.into_iter())
        .map(|(name, value)| [name, value].join(OsStr::new("=")))
        .collect()
}

/// Returns the real directory that `--plain-env PWD` names. A test runner needs that, because it
/// writes absolute paths into its reports.
fn chosen_directory(command: &ProgramCommand) -> Option<PathBuf> {
    let directory = fs::canonicalize(command.plain_variables.get("PWD")?).ok()?;
    directory.is_dir().then_some(directory)
}

fn delay_rules(options: &ProgramMachineOptions) -> DelayRules {
    let selection = options.delays.as_ref();
    let named = selection.iter().flat_map(|selection| &selection.named);
    DelayRules {
        departures: selection.map_or(u64::MAX, |selection| selection.departures),
        named: named.map(|delay| (delay.place, delay.length)).collect(),
        held_request: options.held_request.map(|held| (held.number, held.length)),
    }
}

/// A simulated host that runs one program with its descendants. Dropping it kills them.
///
/// Linux ties a traced process to one thread, so only the thread that has started a machine can use
/// or drop it. Until then, a child that this thread starts with `std::process` would inherit the
/// machine's instruction traps, and crash.
pub struct ProgramMachine {
    kernel: TracedKernel,
    history: ProgramHistory,
    /// The journal while the machine runs, and once it has been summarized.
    journal_writer: Option<JournalWriter>,
    journal: Option<Arc<MachineJournal>>,
    server_logs: ServerLogs,
    listener: Option<Arc<dyn ProgramListener>>,
    /// The sockets that the caller knows from [`ProgramOutput::Connect`] or from `accept`.
    connections: BTreeSet<FileId>,
    /// The socket whose close, which is the next output, sends a reset.
    resetting: Option<FileId>,
    held_request: Option<HeldRequest>,
}

impl ProgramMachine {
    /// Loads the program. Its first instruction runs in its first turn.
    ///
    /// # Errors
    /// If the program cannot be executed, or this system forbids `ptrace`.
    pub fn start(
        command: &ProgramCommand,
        options: ProgramMachineOptions,
    ) -> Result<ProgramMachine, ProgramError> {
        Self::start_with(command, options, None)
    }

    /// Like [`start`](Self::start), with a build that replaces the program's own servers.
    pub(crate) fn start_with(
        command: &ProgramCommand,
        options: ProgramMachineOptions,
        substitute: Option<ServerSubstitute>,
    ) -> Result<ProgramMachine, ProgramError> {
        // With its path as the first argument, an interpreter does not search `PATH` for itself.
        let mut arguments = command.arguments().to_vec();
        arguments[0] = command.executable.clone().into();
        let mut kernel = TracedKernel::boot(&TracedKernelOptions {
            program: &command.executable,
            arguments: &arguments,
            environment: &environment_of(command, &options),
            directories: RealDirectories {
                working: &command.directory,
                home: command.home.as_deref(),
                volume: options.volume.as_deref(),
            },
            container: options.container.as_ref(),
            file_policy: &FILE_POLICY,
            seed: options.seed,
            // The load sets scheduling delays. `Throttled` also slows a thread that never waits.
            load: if substitute.is_some() {
                MachineLoad::Throttled
            } else if options.is_slow {
                MachineLoad::Overloaded
            } else if options.is_self_contained {
                MachineLoad::Heavy
            } else {
                MachineLoad::Light
            },
            is_isolated: options.is_self_contained,
            memory_limit: memory_limit()?,
            address: options.address,
            host_name: &options.host_name,
            wall_clock: options.wall_clock,
            intercepted_programs: if options.intercepts_servers {
                SERVER_NAMES
            } else {
                &[]
            },
        })?;

        kernel.server_profile = options.is_self_contained.then_some(&SUITE_SERVERS);
        if let Some(substitute) = substitute {
            kernel.substitute_servers(substitute);
        }
        if options.keeps_journal || options.delays.is_some() || options.held_request.is_some() {
            kernel.track_delays(delay_rules(&options));
        }
        if let Some(directory) = chosen_directory(command) {
            kernel.start_in(&directory);
        }
        for (path, contents) in &options.private_files {
            kernel.provide_file(path, contents).map_err(|error| {
                if MachineShortage::of(&error).is_some() {
                    return KernelError::Exhausted(error).into();
                }
                ProgramError::new(format!("cannot be given {}: {error}", path.display()))
            })?;
        }
        // The program may append a line to this file for each start and end of a call.
        kernel.follow_file(super::CALLS_FILE.as_ref());
        kernel.call_log = crate::call_logs::create(&options.host_name)?;

        Ok(ProgramMachine {
            kernel,
            history: ProgramHistory::default(),
            journal_writer: options.keeps_journal.then(JournalWriter::default),
            journal: None,
            server_logs: ServerLogs::default(),
            listener: command.listener.clone(),
            connections: BTreeSet::new(),
            resetting: None,
            held_request: options.held_request,
        })
    }

    /// Returns when the machine needs its next turn if no input arrives. The time may be in the past.
    pub fn next_turn(&self) -> Time {
        self.kernel.next_turn()
    }

    /// Returns the number of system calls with which the program has worked so far.
    pub fn system_calls(&self) -> u64 {
        self.kernel.working_calls()
    }

    /// Runs the ready threads until all are blocked, or for one time slice.
    ///
    /// # Errors
    /// If the program exceeds a limit, such as that on its output. The machine cannot continue.
    pub fn run(&mut self, now: Time) -> Result<Vec<ProgramOutput>, ProgramError> {
        let mut outputs = Vec::new();
        let mut last_thread = None;
        self.history.begin_turn(now);
        let turn = self.kernel.run(now);
        for output in turn.map_err(|error| self.with_output(&error))? {
            match output {
                TracedOutput::Socket {
                    process,
                    thread,
                    output,
                } => {
                    if last_thread.replace(thread) != Some(thread) {
                        outputs.push(ProgramOutput::Thread { process, thread });
                    }
                    self.translate(process, output, &mut outputs)
                }
                TracedOutput::TimeLimits(socket, limits) => {
                    if self.connections.contains(&socket) {
                        outputs.push(ProgramOutput::TimeLimits(ProgramSocket(socket.0), limits));
                    }
                }
                TracedOutput::Line {
                    process,
                    stream,
                    bytes,
                } => outputs.push(ProgramOutput::Line(self.on_line(process, stream, &bytes))),
                TracedOutput::Appended { process, bytes } => {
                    outputs.push(ProgramOutput::CallLine { process, bytes })
                }
                TracedOutput::Logged { path, bytes } => self.history.on_append(path, &bytes),
                TracedOutput::Substitute(..) => {}
                TracedOutput::Observed(pid, observation) => {
                    if let Some(writer) = &mut self.journal_writer {
                        if let MachineObservation::Logged(bytes) = &observation {
                            self.server_logs.append(pid, bytes);
                        }
                        writer.on_observation(now, pid, observation);
                    }
                }
                TracedOutput::Process(pid, change) => {
                    if let Some(writer) = &mut self.journal_writer {
                        writer.on_change(pid, &change);
                    }
                    self.history.on_change(pid, change)
                }
                TracedOutput::InterceptedExec(arguments) => {
                    outputs.push(ProgramOutput::ServerExec { arguments })
                }
                TracedOutput::Exited(status) => {
                    self.check_hold()?;
                    let exit = if libc::WIFEXITED(status) {
                        ProgramExit::Code(libc::WEXITSTATUS(status))
                    } else {
                        ProgramExit::Signal(libc::WTERMSIG(status))
                    };
                    if let Some(listener) = &self.listener {
                        listener.on_exit(exit);
                    }
                    outputs.push(ProgramOutput::Exited(exit));
                }
            }
        }
        Ok(outputs)
    }

    /// Fails if the program has ended before the request that was to be held back.
    fn check_hold(&self) -> Result<(), ProgramError> {
        match (self.held_request, self.kernel.requests_without_hold()) {
            (Some(held), Some(requests)) => Err(ProgramError::new(format!(
                "has no request {} for --set {}: it sent {requests} to its servers. Use the \
                 command that `rebound cause` prints for this seed and these files",
                held.number,
                HeldRequest::KEY
            ))),
            (None, _) | (_, None) => Ok(()),
        }
    }

    /// Runs the next turn of a self-contained machine, and returns the kernel's own output.
    pub(crate) fn run_alone(&mut self) -> Result<Vec<TracedOutput>, ProgramError> {
        let turn = self.kernel.run(self.next_turn());
        let outputs = turn.map_err(|error| self.with_output(&error))?;
        for output in &outputs {
            if let TracedOutput::Line {
                process,
                stream,
                bytes,
            } = output
            {
                self.on_line(*process, *stream, bytes);
            }
        }
        Ok(outputs)
    }

    pub(crate) fn restore_breakpoints(&mut self) {
        self.kernel.restore_breakpoints();
    }

    /// Returns the options that a socket had before its connection, which have not been reported.
    pub fn initial_options(&self, socket: ProgramSocket) -> Vec<ProgramOutput> {
        let id = FileId(socket.0);
        let keepalive = self.kernel.files.keepalive(id);
        let limits = self.kernel.files.time_limits(id);

        let mut options = Vec::new();
        if keepalive.is_some() {
            options.push(ProgramOutput::Keepalive(socket, keepalive));
        }
        if limits != TcpTimeLimits::default() {
            options.push(ProgramOutput::TimeLimits(socket, limits));
        }
        options
    }

    /// Adds what one output of a socket stands for to `outputs`.
    fn translate(&mut self, process: u32, output: KernelOutput, outputs: &mut Vec<ProgramOutput>) {
        let public = |socket: FileId| ProgramSocket(socket.0);
        match output {
            KernelOutput::Connect { socket, to } => {
                self.connections.insert(socket);
                let socket = public(socket);
                outputs.push(ProgramOutput::Connect {
                    socket,
                    to,
                    process,
                });
                outputs.extend(self.initial_options(socket));
            }
            KernelOutput::Wrote { socket, bytes, .. } => {
                if self.kernel.files.send_buffer(socket).is_none() {
                    self.kernel.files.acknowledge(socket, bytes.len());
                }
                let socket = public(socket);
                outputs.push(ProgramOutput::Wrote { socket, bytes });
            }
            KernelOutput::Read { socket, count } if self.connections.contains(&socket) => {
                let socket = public(socket);
                outputs.push(ProgramOutput::Read { socket, count });
            }
            KernelOutput::DnsQuery { socket, bytes } => {
                let socket = public(socket);
                outputs.push(ProgramOutput::DnsQuery { socket, bytes });
            }
            KernelOutput::Keepalive(socket, timers) if self.connections.contains(&socket) => {
                outputs.push(ProgramOutput::Keepalive(public(socket), timers));
            }
            KernelOutput::HalfClosed(socket) => {
                outputs.push(ProgramOutput::HalfClosed(public(socket)))
            }
            // The `Closed` that follows reports the reset.
            KernelOutput::Reset(socket) => self.resetting = Some(socket),
            KernelOutput::Closed(socket) if self.connections.remove(&socket) => {
                let reset = self.resetting.take() == Some(socket);
                let socket = public(socket);
                outputs.push(ProgramOutput::Closed { socket, reset });
            }
            KernelOutput::Keepalive(..)
            | KernelOutput::Closed(_)
            | KernelOutput::Read { .. }
            | KernelOutput::Listening { .. }
            | KernelOutput::Received { .. }
            | KernelOutput::Log(_)
            | KernelOutput::Renamed
            | KernelOutput::Disk(_)
            | KernelOutput::Exited { .. } => {}
        }
    }

    /// Completes a connection attempt. Like every input, this ignores a socket that is closed.
    pub fn complete_connect(&mut self, socket: ProgramSocket) {
        self.kernel.files.complete_connect(FileId(socket.0));
    }

    /// Fails a connection attempt.
    pub fn fail_connect(&mut self, socket: ProgramSocket, why: ConnectFailure) {
        self.kernel.files.fail_connect(FileId(socket.0), why);
    }

    /// Delivers bytes on a connection.
    pub fn receive(&mut self, socket: ProgramSocket, bytes: &[u8]) {
        self.kernel.files.receive(FileId(socket.0), bytes, None);
    }

    /// Reports that the peer or the network has ended a connection.
    pub fn close(&mut self, socket: ProgramSocket, how: CloseReason) {
        self.kernel.files.close_remotely(FileId(socket.0), how);
    }

    /// Reports that the peer has ended its direction of a connection, and still reads.
    pub fn end_input(&mut self, socket: ProgramSocket) {
        self.kernel.files.end_input(FileId(socket.0));
    }

    /// Makes writes to a connection fill its send buffer, which only `acknowledge` drains.
    pub fn limit_send_buffer(&mut self, socket: ProgramSocket) {
        self.kernel.files.limit_send_buffer(FileId(socket.0));
    }

    /// Reports that the peer has acknowledged `count` more bytes. A half-close counts as one.
    pub fn acknowledge(&mut self, socket: ProgramSocket, count: usize) {
        self.kernel.files.acknowledge_sent(FileId(socket.0), count);
    }

    /// Returns whether an acknowledgement could wake the program.
    pub fn awaits_acknowledgement(&self, socket: ProgramSocket) -> bool {
        self.kernel.files.awaits_acknowledgement(FileId(socket.0))
    }

    /// Returns whether the program's death would reset a connection, and not close it with a FIN.
    pub fn resets_on_close(&self, socket: ProgramSocket) -> bool {
        self.kernel.files.resets_on_close(FileId(socket.0))
    }

    /// Returns whether another machine can connect to `port`.
    pub fn listens_on(&self, port: u16) -> bool {
        self.kernel.files.listens_on_network(port)
    }

    /// Returns whether `port` drops SYNs, because too many connections wait to be accepted.
    pub fn is_backlog_full(&self, port: u16) -> bool {
        self.kernel.files.is_backlog_full(port)
    }

    /// Queues a connection from another machine. Returns `None` if nothing listens on `port`.
    pub fn accept(&mut self, port: u16, peer: Ipv4Addr) -> Option<ProgramSocket> {
        let socket = self.kernel.files.queue_incoming(port, peer)?;
        self.connections.insert(socket);
        Some(ProgramSocket(socket.0))
    }

    /// Delivers the response to a [`ProgramOutput::DnsQuery`].
    pub fn answer_dns(&mut self, socket: ProgramSocket, response: &[u8]) {
        self.kernel
            .files
            .receive_datagram(FileId(socket.0), response);
    }

    /// Sends `SIGTERM` to the program's first process in the next turn.
    pub fn terminate(&mut self) {
        self.kernel.terminate();
    }

    /// Reads a file as the process that ran last sees it.
    ///
    /// # Errors
    /// If there is no such file.
    pub(crate) fn read_file(&self, path: &str) -> io::Result<Vec<u8>> {
        self.kernel.read_file(path.as_ref())
    }

    /// Returns the real path of that file, if it is writable and outlasts the machine.
    pub(crate) fn lasting_path(&self, path: &str) -> Option<PathBuf> {
        self.kernel.lasting_path(path.as_ref())
    }

    /// Returns whether `path` is on a volume.
    pub(crate) fn is_mounted(&self, path: &str) -> bool {
        self.kernel.is_mounted(path.as_ref())
    }

    /// Records a line of output, and returns it as masked text.
    fn on_line(&mut self, process: u32, stream: StandardStream, bytes: &[u8]) -> String {
        if let Some(listener) = &self.listener {
            match stream {
                StandardStream::Output => listener.on_standard_output(bytes),
                StandardStream::Error => listener.on_standard_error(bytes),
            }
        }
        self.history.on_line(process, bytes)
    }

    fn record_remaining_lines(&mut self) {
        for output in self.kernel.take_remaining_output() {
            if let TracedOutput::Line {
                process,
                stream,
                bytes,
            } = output
            {
                self.on_line(process, stream, &bytes);
            }
        }
    }

    /// Adds the end of the output to an error, because the run will have no report that shows it.
    fn with_output(&mut self, error: &KernelError) -> ProgramError {
        const LINES: usize = 5;
        const LINE_CHARS: usize = 120;
        self.record_remaining_lines();

        let mut message = describe(error);
        let lines = self.history.tail(LINES, LINE_CHARS);
        if !lines.is_empty() {
            message += &format!(". Its output ends: {}", lines.join(" | "));
        }
        ProgramError {
            message,
            is_of_machine: error.is_of_machine(),
        }
    }

    /// Returns the line of its output that best explains a failure.
    pub fn last_message(&self) -> Option<String> {
        self.history.last_message()
    }

    /// Returns the first lines in which a test runner reports a failure.
    pub fn first_test_failure(&self) -> Option<String> {
        self.history.first_test_failure()
    }

    /// Returns the end of its output and its failed children. Call this after its last turn.
    pub fn summarize(&mut self) -> ProgramExecution {
        self.record_remaining_lines();
        let mut execution = self.history.summarize();
        execution.dependencies.files = self.kernel.opened_files();

        if let Some(writer) = self.journal_writer.take() {
            let (departures, delays) = self.kernel.take_delays();
            let mut journal = writer.finish(departures, delays);
            super::requests::add_traffic(
                &mut journal,
                self.kernel.take_traffic(),
                self.held_request,
            );
            self.journal = Some(Arc::new(journal));
        }
        execution.dependencies.journal = self.journal.clone();
        execution
    }

    /// Passes the files that it has written to its listener. Call this after its last turn.
    pub fn report_written_files(&self) {
        if let Some(listener) = &self.listener {
            for (path, private_copy) in self.kernel.written_files() {
                listener.on_written_file(&path, private_copy);
            }
        }
    }

    /// Copies its output and the files that it has written to `directory`, with secrets masked. Returns
    /// each copy that could not be made, with the reason.
    pub fn export_files(&self, directory: &Path) -> Vec<(PathBuf, io::Error)> {
        let mut failures =
            super::export::export_files(&self.kernel, self.history.output(), directory);
        if let Some(journal) = &self.journal {
            failures.extend(super::export::export_logs(
                &self.server_logs,
                journal,
                directory,
            ));
        }
        failures
    }

    /// Returns the system calls that have failed because Rebound does not simulate them.
    pub fn unsupported_calls(&self) -> Vec<String> {
        self.kernel.unsupported_calls.iter().cloned().collect()
    }

    /// Returns the calls and options that it has used, and that differ from those of Linux.
    pub fn approximations(&self) -> Vec<String> {
        self.kernel
            .approximations
            .iter()
            .map(ToString::to_string)
            .collect()
    }

    /// Returns whether the program can take random numbers from the processor, and not the seed.
    pub fn exposes_rdrand(&self) -> bool {
        self.kernel.exposes_rdrand
    }
}
