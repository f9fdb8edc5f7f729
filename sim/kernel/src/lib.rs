//! The simulated kernel under one server process and its children.
//!
//! An [`EmulatedKernel`] serves the system calls that the preloaded library forwards. It runs one
//! thread at a time, each until it blocks. It knows nothing of Valkey or of the simulated network:
//! bytes come in through [`EmulatedKernel::files`] and leave as [`KernelOutput`].

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![doc(hidden)]

pub mod affinity;
mod breakpoints;
mod calls;
#[cfg(test)]
mod comparison;
pub mod container;
pub mod directory;
mod disk;
mod files;
mod guest_cache;
mod keepalive;
mod lookups;
mod memory;
mod process;
mod scheduler;
mod socket_calls;
mod socket_options;
mod sockets;
mod system;
pub mod traced;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;

use rebound_engine::{Duration, Time};
use rebound_preload::SharedMemoryChannel;
use rebound_preload::abi::request;
use rustix::process::Pid;

pub use disk::{DiskChangeId, DiskEvent, EmulatedDisk, InodeNumber, PowerLossDamage, RenamedFile};
pub use files::{FileId, KernelOutput, OpenFileTable};
use process::SandboxedServerProcess;
use scheduler::{SuspendedThread, ThreadWait};

/// The monotonic clock of a machine at `Time::ZERO`, in nanoseconds: a day of uptime.
const UPTIME: u64 = 86_400_000_000_000;

/// The exit status of a process.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ProcessExit {
    Code(i32),
    Signal(i32),
    /// It died without telling the simulator, and another process is its parent.
    Unknown,
    /// It or a child computed for this many seconds without a system call. The caller kills it.
    Spun(u64),
}

impl fmt::Display for ProcessExit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProcessExit::Code(code) => write!(f, "exited with code {code}"),
            ProcessExit::Signal(signal) => write!(f, "was killed by signal {signal}"),
            ProcessExit::Unknown => f.write_str("died"),
            ProcessExit::Spun(seconds) => write!(
                f,
                "seemed to be in an endless loop, and was killed after {seconds} seconds without \
                 a system call"
            ),
        }
    }
}

/// A reason why a machine cannot continue.
#[derive(Debug, thiserror::Error)]
pub enum EmulatedKernelError {
    #[error("could not be started: {0}")]
    Spawn(io::Error),
    /// The program ended without loading the preloaded library.
    #[error("{status} before Rebound could take control of it")]
    NotHosted { status: ProcessExit, output: String },
    #[error("made the system call {0}, which Rebound does not simulate")]
    Unsupported(String),
    #[error(
        "ran for {0} seconds without a system call that blocks; it seems to be in an endless loop"
    )]
    Spinning(u64),
    #[error("made {0} system calls without blocking; it seems to be in an endless loop")]
    Busy(u64),
    #[error("has not responded for {0} seconds of real time")]
    Stalled(u64),
    #[error(
        "hangs: all of its threads wait for something outside the simulation, such as a file lock"
    )]
    Asleep,
    #[error("wrote more than {0} MiB to its log; lower its loglevel, or look for a loop that logs")]
    LogFlood(usize),
    #[error(
        "was killed from outside the simulation, perhaps because the machine ran out of memory"
    )]
    Killed,
    #[error("ran out of a resource of this machine: {0}")]
    Exhausted(io::Error),
    #[error("cannot be inspected through /proc: {0}")]
    Inspection(io::Error),
}

/// Something that a server does outside the network.
#[derive(Copy, Clone, Debug)]
pub enum ServerDiskOrLogEvent<'a> {
    /// It has written this line to its log.
    Logged(&'a str),
    /// It has read `bytes` of the `size` bytes of a file.
    Read {
        name: &'a str,
        bytes: u64,
        size: u64,
    },
    /// It is about to write to a file, or to rename another file to this name.
    Writing(&'a str),
    /// It has done so.
    Wrote(&'a str),
}

/// Returns how long an event suspends its thread. Any delay ends the thread's turn.
pub type Delays<'a> = &'a mut dyn FnMut(ServerDiskOrLogEvent<'_>) -> Duration;

/// The parameters of a new [`EmulatedKernel`].
pub struct EmulatedKernelOptions<'a> {
    pub program: &'a Path,
    pub arguments: &'a [&'a str],
    /// A library that must be loaded before Rebound's.
    pub sanitizer_runtime: Option<&'a Path>,
    /// The working directory, and the only one that the server can change.
    pub directory: &'a Path,
    /// Decides the process IDs and the output of the random devices.
    pub seed: u64,
    pub files: OpenFileTable,
    /// True if reads and writes of files count as [`ServerDiskOrLogEvent`]. Renames always do.
    pub watch_files: bool,
}

/// A server process with its threads, children and open files. Dropping it kills them.
pub struct EmulatedKernel {
    pub files: OpenFileTable,
    pub disk: EmulatedDisk,
    watch_files: bool,
    channel: SharedMemoryChannel,
    /// The spawned program: the server, or a wrapper around it.
    spawned_pid: Pid,
    /// The server first, then the children that it has not yet waited for, by virtual process ID.
    processes: BTreeMap<u32, SandboxedServerProcess>,
    server_pid: u32,
    last_pid: u32,
    /// By slot. The server's main thread has slot 0.
    threads: Vec<Option<SuspendedThread>>,
    /// The descriptors that have data in the channel's read-ahead buffer.
    read_ahead: Vec<usize>,
    /// A reusable copy of the channel's journal.
    journal: Vec<u8>,
    /// A reusable list of the events of an `epoll_wait`.
    events: Vec<(u32, files::EpollInterest)>,
    entropy: system::SeededEntropy,
    /// The end of the log, if it is not a whole line.
    partial_line: Vec<u8>,
    logged_bytes: usize,
    lookups: Vec<lookups::HostLookup>,
    /// An address in the server's code.
    code_address: u64,
    /// The delay before a forked child runs.
    pub fork_delay: Duration,
    /// The bytes that a forked child is expected to produce, if it is to spread its work over
    /// `fork_delay`. It then starts at once, writes to pipes at that rate, and renames its file at
    /// the end.
    pub child_output_bytes: Option<u64>,
    /// The time at which the latest forked child is due to finish.
    child_deadline: u64,
    /// Turns off the real-time limits, because a debugger may stop the server.
    pub may_be_debugged: bool,
}

impl EmulatedKernel {
    /// Starts a server and lets it run up to its first instruction.
    pub fn boot(options: EmulatedKernelOptions<'_>) -> Result<EmulatedKernel, EmulatedKernelError> {
        let (spawned, channel) = process::spawn(&options).map_err(EmulatedKernelError::Spawn)?;
        let mut disk = EmulatedDisk::default();
        disk.mount(options.directory);
        let mut entropy = system::SeededEntropy::new(options.seed);
        // Valkey seeds `rand` from the time and its process ID, so the ID must vary by seed.
        let server_pid = 1_000 + (entropy.next_u64() % 30_000) as u32;
        let mut kernel = EmulatedKernel {
            files: options.files,
            disk,
            watch_files: options.watch_files,
            channel,
            spawned_pid: spawned,
            processes: BTreeMap::new(),
            server_pid,
            last_pid: server_pid,
            // The main thread waits for the result of `HELLO`, which its first turn returns.
            threads: vec![Some(SuspendedThread::new(
                server_pid,
                ThreadWait::Done(0),
                0,
            ))],
            read_ahead: Vec::new(),
            journal: Vec::new(),
            events: Vec::new(),
            entropy,
            partial_line: Vec::new(),
            logged_bytes: 0,
            lookups: Vec::new(),
            code_address: 0,
            fork_delay: Duration::ZERO,
            child_output_bytes: None,
            child_deadline: 0,
            may_be_debugged: false,
        };
        let hello = kernel.await_call(None)?;
        let Some(call) = hello.filter(|call| call.number == request::HELLO) else {
            let status = process::exit_of(kernel.spawned_pid).unwrap_or(ProcessExit::Unknown);
            return Err(process::not_hosted_error(status, options.directory));
        };
        let server = SandboxedServerProcess::attach(call.arguments[0], Vec::new())?;
        kernel.processes.insert(server_pid, server);
        kernel.code_address = call.arguments[1];
        Ok(kernel)
    }

    /// Returns the machine's clock. It runs ahead of the simulator's during a turn.
    pub fn now(&self) -> Time {
        Time(self.channel.now.load(Relaxed).saturating_sub(UPTIME))
    }

    /// Sets the wall clock to show `since_epoch` at `Time::ZERO`.
    pub fn set_wall_clock(&self, since_epoch: Duration) {
        let offset = since_epoch.as_nanos() - UPTIME;
        self.channel.wall_offset.store(offset, Relaxed);
    }

    /// Returns the real process ID of the server, unless it has ended.
    pub fn real_pid(&self) -> Option<i32> {
        self.processes
            .get(&self.server_pid)
            .map(SandboxedServerProcess::real_pid)
    }

    /// Returns the path of the server's executable, which a wrapper script may have chosen.
    pub fn executable(&self) -> Option<PathBuf> {
        let server = self.processes.get(&self.server_pid)?;
        server.mapped_file(|range, _| range.contains(&self.code_address))
    }

    /// Returns the shared library of `AddressSanitizer`, if the server has loaded GCC's or Clang's.
    pub fn sanitizer_runtime(&self) -> Option<PathBuf> {
        let server = self.processes.get(&self.server_pid)?;
        server.mapped_file(|_, path| {
            path.contains("/libasan.so") || path.contains("/libclang_rt.asan")
        })
    }

    /// Returns whether the server runs without address randomization.
    pub fn has_fixed_addresses(&self) -> bool {
        self.real_pid().is_some_and(process::has_fixed_addresses)
    }
}

impl Drop for EmulatedKernel {
    fn drop(&mut self) {
        self.processes.clear();
        process::kill_group(self.spawned_pid);
    }
}
