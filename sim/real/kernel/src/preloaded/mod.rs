//! The preloaded transport: the machine of one server process and its children.
//!
//! An [`EmulatedKernel`] serves the system calls that the preloaded library forwards. The library
//! serves the most frequent ones itself, and confines calls on files to one directory.

mod breakpoints;
mod caller;
mod calls;
mod descriptors;
mod file_requests;
mod guest_cache;
mod loading;
mod lookups;
mod preemption;
mod process;
mod thread_scheduler;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;

use rebound_engine::{Duration, Time};
use rebound_preload::SharedMemoryChannel;
use rustix::process::Pid;

use self::process::SandboxedServerProcess;
use self::thread_scheduler::{SuspendedThread, ThreadWait};
use crate::calls::futex::FutexWaiter;
use crate::calls::log::CallLog;
use crate::calls::machine::ResourceLimits;
use crate::calls::time::UPTIME;
use crate::disk::EmulatedDisk;
use crate::entropy::SeededEntropy;
use crate::error::KernelError;
use crate::files::{EpollInterest, OpenFileTable};
use crate::prerequisites;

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
    /// Changes the memory addresses, unless it is zero.
    pub address_salt: u64,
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
    /// The thread that runs or ran last, and its process.
    current_slot: usize,
    current_pid: u32,
    futex_waiters: Vec<FutexWaiter>,
    limits: ResourceLimits,
    preemption: Option<preemption::Preemption>,
    pub call_log: Option<CallLog>,
    /// The descriptors that have data in the channel's read-ahead buffer.
    read_ahead: Vec<usize>,
    /// A reusable copy of the channel's journal.
    journal: Vec<u8>,
    /// A reusable list of the events of an `epoll_wait`.
    events: Vec<(u32, EpollInterest)>,
    entropy: SeededEntropy,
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
    pub fn boot(options: EmulatedKernelOptions<'_>) -> Result<EmulatedKernel, KernelError> {
        prerequisites::check()?;
        let (spawned, channel) = process::spawn(&options).map_err(KernelError::Spawn)?;
        let mut disk = EmulatedDisk::default();
        disk.mount(options.directory);

        let mut entropy = SeededEntropy::new(options.seed);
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
            // The main thread waits in `request::HELLO`, with which the preloaded library reports
            // that it has started. Its first turn returns the result.
            threads: vec![Some(SuspendedThread::new(
                server_pid,
                ThreadWait::Done(0),
                0,
            ))],
            current_slot: 0,
            current_pid: server_pid,
            futex_waiters: Vec::new(),
            limits: ResourceLimits::default(),
            preemption: None,
            call_log: None,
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

        let [real_pid, code_address, ..] = kernel.load_server(
            options.program,
            options.directory,
            options.seed,
            options.address_salt,
        )?;
        let server = SandboxedServerProcess::attach(real_pid, Vec::new())?;
        kernel.processes.insert(server_pid, server);
        kernel.code_address = code_address;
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

    /// Makes each reading of the clock advance it by a further `step`.
    pub fn set_clock_step(&self, step: Duration) {
        self.channel.clock_step.store(step.as_nanos(), Relaxed);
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
}

impl Drop for EmulatedKernel {
    fn drop(&mut self) {
        self.processes.clear();
        process::kill_group(self.spawned_pid);
    }
}
