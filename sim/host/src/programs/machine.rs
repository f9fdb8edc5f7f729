//! The interface between a traced program's kernel and the simulated world.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::io;

use rebound_engine::Time;
use rebound_net::{CloseReason, ConnectFailure};

use super::{
    ProgramCommand, ProgramError, ProgramExit, ProgramMachineOptions, ProgramOutput, ProgramSocket,
};
use crate::kernel::traced::{
    HOME_DIRECTORY, RealDirectories, TEMPORARY_DIRECTORY, TracedKernel, TracedKernelError,
    TracedKernelOptions, TracedOutput, WORKING_DIRECTORY,
};
use crate::kernel::{FileId, KernelOutput};

const SERVER_NAMES: &[&str] = &[
    "valkey-server",
    "valkey-sentinel",
    "redis-server",
    "redis-sentinel",
];

impl From<TracedKernelError> for ProgramError {
    fn from(error: TracedKernelError) -> ProgramError {
        ProgramError(error.to_string())
    }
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
    let mut variables = command.search_paths.clone();
    variables.extend(
        (fixed.into_iter().chain(simulated)).map(|(name, value)| (name.into(), value.into())),
    );
    variables.extend(command.variables.clone());
    if let Some(path) = variables.get_mut(OsStr::new("PATH")) {
        pad_search_path(path);
    }
    (variables.into_iter())
        .map(|(name, value)| [name, value].join(OsStr::new("=")))
        .collect()
}

/// A simulated host that runs one program with its descendants. Dropping it kills them.
///
/// Linux ties a traced process to one thread, so only the thread that has started a machine can use
/// or drop it.
pub struct ProgramMachine {
    kernel: TracedKernel,
    command: ProgramCommand,
    /// The sockets that the caller knows from [`ProgramOutput::Connect`].
    connections: BTreeSet<FileId>,
    /// The socket whose close, which is the next output, sends a reset.
    resetting: Option<FileId>,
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
        // With its path as the first argument, an interpreter does not search `PATH` for itself.
        let mut arguments = command.arguments().to_vec();
        arguments[0] = command.executable.clone().into();
        let kernel = TracedKernel::boot(&TracedKernelOptions {
            program: &command.executable,
            arguments: &arguments,
            environment: &environment_of(command, &options),
            directories: RealDirectories {
                working: &command.directory,
                home: command.home.as_deref(),
                volume: options.volume.as_deref(),
            },
            seed: options.seed,
            address: options.address,
            host_name: &options.host_name,
            wall_clock: options.wall_clock,
            intercepted_programs: if options.intercepts_servers {
                SERVER_NAMES
            } else {
                &[]
            },
        })?;
        Ok(ProgramMachine {
            kernel,
            command: command.clone(),
            connections: BTreeSet::new(),
            resetting: None,
        })
    }

    /// Returns when the machine needs its next turn if no input arrives. The time may be in the past.
    pub fn next_turn(&self) -> Time {
        self.kernel.next_turn()
    }

    /// Runs the ready threads until all are blocked, or for one time slice.
    ///
    /// # Errors
    /// If the program exceeds a limit, such as that on its output. The machine cannot continue.
    pub fn run(&mut self, now: Time) -> Result<Vec<ProgramOutput>, ProgramError> {
        let mut outputs = Vec::new();
        for output in self.kernel.run(now)? {
            match output {
                TracedOutput::Socket { process, output } => {
                    self.translate(process, output, &mut outputs)
                }
                TracedOutput::Line(line) => {
                    outputs.push(ProgramOutput::Line(self.command.mask_secrets(line)))
                }
                TracedOutput::InterceptedExec(arguments) => {
                    outputs.push(ProgramOutput::ServerExec { arguments })
                }
                TracedOutput::Exited(status) => {
                    outputs.push(ProgramOutput::Exited(if libc::WIFEXITED(status) {
                        ProgramExit::Code(libc::WEXITSTATUS(status))
                    } else {
                        ProgramExit::Signal(libc::WTERMSIG(status))
                    }));
                }
            }
        }
        Ok(outputs)
    }

    fn translate(&mut self, process: u32, output: KernelOutput, outputs: &mut Vec<ProgramOutput>) {
        let public = |socket: FileId| ProgramSocket(socket.0);
        match output {
            KernelOutput::Connect { socket, to } => {
                self.connections.insert(socket);
                // Options that were set before `connect` have not been reported.
                let (keepalive, socket) = (self.kernel.files.keepalive(socket), public(socket));
                outputs.push(ProgramOutput::Connect {
                    socket,
                    to,
                    process,
                });
                outputs.extend(keepalive.map(|_| ProgramOutput::Keepalive(socket, keepalive)));
            }
            KernelOutput::Wrote { socket, bytes, .. } => {
                self.kernel.files.acknowledge(socket, bytes.len());
                let socket = public(socket);
                outputs.push(ProgramOutput::Wrote { socket, bytes });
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
            KernelOutput::Reset(socket) => self.resetting = Some(socket),
            KernelOutput::Closed(socket) if self.connections.remove(&socket) => {
                let (reset, socket) = (self.resetting.take() == Some(socket), public(socket));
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
    pub fn read_file(&self, path: &str) -> io::Result<Vec<u8>> {
        self.kernel.read_file(path.as_ref())
    }

    /// Returns the system calls that have failed because Rebound does not simulate them.
    pub fn unsupported_calls(&self) -> Vec<String> {
        self.kernel.unsupported_calls.iter().cloned().collect()
    }

    /// Returns the properties of this system that may make a seed irreproducible.
    pub fn warnings(&self) -> Vec<String> {
        self.kernel
            .warnings
            .iter()
            .map(|warning| (*warning).to_owned())
            .collect()
    }
}
