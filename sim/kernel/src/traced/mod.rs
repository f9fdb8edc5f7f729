//! The `ptrace` front end of the simulated kernel, which runs any program and its descendants.
//!
//! A seccomp filter stops a thread at each system call. The kernel then emulates the call, or lets
//! Linux execute it with other arguments. Sockets, pipes and epoll instances are the same
//! [`OpenFileTable`] as under a server. One thread runs at a time, and the seed chooses which.

mod calls;
mod descriptors;
mod error;
mod exec;
mod filesystem;
mod futex;
mod instructions;
mod interfaces;
mod loopback;
mod polling;
mod processes;
mod scheduler;
mod signals;
mod sockets;
mod standard_output;
mod timers;
mod tracer;
mod transfers;
mod watchdog;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::Path;

use rebound_engine::{Duration, Time};
use rebound_net::TcpTimeLimits;

pub use self::error::TracedKernelError;
use self::exec::SharedProgramMemory;
use self::filesystem::OverlayFileSystem;
pub use self::filesystem::{
    FilePolicy, HOME_DIRECTORY, RealDirectories, TEMPORARY_DIRECTORY, WORKING_DIRECTORY,
};
use self::futex::FutexWaiter;
use self::loopback::LoopbackConnections;
use self::processes::{ExitedChild, TracedProcess};
use self::scheduler::{CallCostMeter, TracedThread};
use self::standard_output::StandardOutputReader;
use self::timers::{KernelTimer, KernelTimerId};
use self::tracer::Tracer;
use super::affinity::CpuPin;
use super::memory::ProcessMemory;
use super::system::SeededEntropy;
use super::{FileId, KernelOutput, OpenFileTable, UPTIME, process};
use crate::container::ContainerView;

/// The parameters of a new [`TracedKernel`].
pub struct TracedKernelOptions<'a> {
    /// An absolute path, or one that is relative to the working directory.
    pub program: &'a Path,
    pub arguments: &'a [OsString],
    pub environment: &'a [OsString],
    pub directories: RealDirectories<'a>,
    /// Replaces `directories`.
    pub container: Option<&'a ContainerView>,
    pub file_policy: &'static FilePolicy,
    pub seed: u64,
    pub address: Ipv4Addr,
    pub host_name: &'a str,
    /// The time since 1970 at `Time::ZERO`.
    pub wall_clock: Duration,
    /// The file names for which `execve` yields [`TracedOutput::InterceptedExec`].
    pub intercepted_programs: &'static [&'static str],
}

/// Something that a program has done that is visible outside its machine.
pub enum TracedOutput {
    Socket {
        process: u32,
        thread: u32,
        output: KernelOutput,
    },
    TimeLimits(FileId, TcpTimeLimits),
    /// A process has completed a line of standard output or standard error.
    Line {
        process: u32,
        bytes: Vec<u8>,
    },
    Process(u32, ProcessChange),
    InterceptedExec(Vec<String>),
    /// The first process has ended with this wait status.
    Exited(i32),
}

/// A step in the life of a process.
pub enum ProcessChange {
    Forked {
        parent: u32,
    },
    /// It has loaded a program with these arguments.
    Executed(Vec<OsString>),
    /// It has ended, and is not the first process.
    Exited {
        at: Time,
        wait_status: i32,
        /// True if its parent is a shell that waits for it.
        is_foreground: bool,
    },
}

/// A program's processes, threads and files. Dropping it kills the processes.
///
/// All process and thread IDs are virtual. Only the [`Tracer`] deals in real ones.
pub struct TracedKernel {
    /// Comes first, so that the processes die before their files are removed.
    tracer: Tracer,
    pub files: OpenFileTable,
    filesystem: OverlayFileSystem,
    shared: SharedProgramMemory,
    processes: BTreeMap<u32, TracedProcess>,
    /// The processes whose parents have not waited for them yet.
    zombies: BTreeMap<u32, ExitedChild>,
    threads: BTreeMap<u32, TracedThread>,
    /// The thread that runs or ran last, and its process.
    current_tid: u32,
    current_pid: u32,
    /// The process whose end is the end of the program.
    first_pid: u32,
    /// The latest ID of a process or thread.
    last_id: u32,
    /// In the order in which they began to wait.
    futex_waiters: Vec<FutexWaiter>,
    timers: BTreeMap<KernelTimerId, KernelTimer>,
    loopback: LoopbackConnections,
    standard_output: StandardOutputReader,
    entropy: SeededEntropy,
    /// Chooses among ready threads.
    schedule: SeededEntropy,
    costs: CallCostMeter,
    host_name: String,
    /// The account of a container. Any other program asks Linux for the caller's.
    user: Option<u32>,
    intercepted_programs: &'static [&'static str],
    output: Vec<TracedOutput>,
    pub unsupported_calls: BTreeSet<String>,
    pub warnings: BTreeSet<&'static str>,
    _pin: Option<CpuPin>,
}

impl TracedKernel {
    /// Loads a program, and stops it before its first instruction.
    pub fn boot(options: &TracedKernelOptions<'_>) -> Result<TracedKernel, TracedKernelError> {
        let pin = CpuPin::to_idlest_processor();
        let filesystem = OverlayFileSystem::create(options)?;
        let wall_offset = options.wall_clock.as_nanos().saturating_sub(UPTIME);
        let shared = SharedProgramMemory::create(wall_offset).map_err(TracedKernelError::Spawn)?;
        let image = exec::find_image(&filesystem, WORKING_DIRECTORY.as_ref(), options.program)
            .map_err(TracedKernelError::of_spawn)?;
        let arguments = image.arguments(options.arguments);
        let (tracer, tracee) = Tracer::spawn(
            &image.real_path,
            &arguments,
            options.environment,
            options.container.is_some(),
        )?;
        let mut entropy = SeededEntropy::new(options.seed);
        // Programs use their ID to seed generators and to name themselves, so it varies by seed.
        let pid = 1_000 + (entropy.next_u64() % 30_000) as u32;
        let mut files = OpenFileTable::new(options.address, FileId(0));
        let (standard_output, descriptors) = StandardOutputReader::create(&mut files);
        let first =
            TracedProcess::first(pid, tracee, descriptors).map_err(TracedKernelError::Lost)?;
        let mut kernel = TracedKernel {
            tracer,
            files,
            filesystem,
            shared,
            processes: BTreeMap::from([(pid, first)]),
            zombies: BTreeMap::new(),
            threads: BTreeMap::from([(pid, TracedThread::new(pid, tracee))]),
            current_tid: pid,
            current_pid: pid,
            first_pid: pid,
            last_id: pid,
            futex_waiters: Vec::new(),
            timers: BTreeMap::new(),
            loopback: LoopbackConnections::new(options.address),
            standard_output,
            schedule: SeededEntropy::new(entropy.next_u64()),
            entropy,
            costs: CallCostMeter::default(),
            host_name: options.host_name.to_owned(),
            user: options.container.map(|container| container.user),
            intercepted_programs: options.intercepted_programs,
            output: Vec::new(),
            unsupported_calls: BTreeSet::new(),
            warnings: BTreeSet::new(),
            _pin: pin,
        };
        if let Some(container) = options.container {
            kernel
                .process_mut()
                .working_directory
                .clone_from(&container.working_directory);
        }
        kernel.output.push(TracedOutput::Process(
            pid,
            ProcessChange::Executed(options.arguments.to_vec()),
        ));
        kernel.prepare_image(image.path)?;
        if !process::has_fixed_addresses(tracee.real_id()) {
            kernel.warnings.insert(
                "this system does not let Rebound turn off address randomization, so a seed may not \
                 reproduce a program's run; under Docker, add --security-opt seccomp=unconfined",
            );
        }
        Ok(kernel)
    }

    fn thread(&mut self) -> &mut TracedThread {
        (self.threads.get_mut(&self.current_tid)).expect("the calling thread is alive")
    }

    fn process(&self) -> &TracedProcess {
        &self.processes[&self.current_pid]
    }

    fn process_mut(&mut self) -> &mut TracedProcess {
        (self.processes.get_mut(&self.current_pid)).expect("the calling process is alive")
    }

    fn memory(&self) -> &ProcessMemory {
        &self.process().memory
    }

    /// Returns the machine's monotonic clock, in nanoseconds.
    fn clock(&self) -> u64 {
        self.shared.clock.now()
    }
}
