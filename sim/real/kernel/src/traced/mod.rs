//! The `ptrace` transport, which runs any program and its descendants.
//!
//! A seccomp filter stops a thread at each system call. The kernel then emulates the call, or lets
//! Linux execute it with other arguments. Sockets, pipes and epoll instances are the same
//! [`OpenFileTable`] as under a server. One thread runs at a time, and the seed chooses which.

mod caller;
mod calls;
mod credentials;
mod delays;
mod descriptors;
mod exec;
mod filesystem;
mod injection;
mod instructions;
mod jvm;
mod passing;
mod processes;
mod routing;
mod shared_segments;
mod signals;
mod standard_output;
mod substitution;
mod thread_scheduler;
mod threads;
mod timers;
mod tracer;
mod variation;
mod waiting;
mod watchdog;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::Path;
use std::path::PathBuf;

use rebound_engine::{Duration, Time};
use rebound_net::TcpTimeLimits;

pub use self::watchdog::cancel_all;

use self::credentials::Credentials;
use self::delays::DelayTracker;
pub use self::delays::{
    DelayRules, MachineObservation, ObservedRead, ObservedRequest, ServerTraffic, ThreadDelay,
};
use self::exec::SharedProgramMemory;
use self::filesystem::OverlayFileSystem;
use self::filesystem::followed::FollowedFile;
use self::filesystem::log_files::PendingAppend;
pub use self::filesystem::{
    FilePolicy, HOME_DIRECTORY, RealDirectories, TEMPORARY_DIRECTORY, WORKING_DIRECTORY,
};
use self::passing::PassedFiles;
use self::processes::{ExitedChild, TracedProcess};
use self::shared_segments::SharedSegments;
use self::standard_output::StandardOutputReader;
pub use self::standard_output::StandardStream;
use self::substitution::Substitution;
pub use self::substitution::{ServerProfile, ServerSubstitute, SubstituteEvent};
use self::thread_scheduler::CallCostMeter;
use self::threads::TracedThread;
use self::timers::{KernelTimer, KernelTimerId};
use self::tracer::Tracer;
pub use self::variation::MachineLoad;
use self::variation::ScheduleVariation;
use crate::affinity::CpuPin;
use crate::calls::futex::FutexWaiter;
use crate::calls::log::CallLog;
use crate::calls::time::UPTIME;
use crate::container::ContainerView;
use crate::entropy::SeededEntropy;
use crate::error::KernelError;
use crate::files::{AttachmentId, FileId, KernelOutput, OpenFileTable};
use crate::prerequisites;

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
    pub load: MachineLoad,
    /// True if connections cannot leave the machine.
    pub is_isolated: bool,
    /// The most resident memory of one process, in MiB.
    pub memory_limit: u64,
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
        stream: StandardStream,
        bytes: Vec<u8>,
    },
    /// A process has added a line, or a part of one, to the [followed](TracedKernel::follow_file) file.
    Appended {
        process: u32,
        bytes: Vec<u8>,
    },
    /// A process has appended bytes to any other file.
    Logged {
        path: PathBuf,
        bytes: Vec<u8>,
    },
    Process(u32, ProcessChange),
    InterceptedExec(Vec<String>),
    Substitute(u32, SubstituteEvent),
    /// A process has done this on a machine that [tracks its delays](TracedKernel::track_delays).
    Observed(u32, MachineObservation),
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
/// All process and thread IDs are virtual. Only the `Tracer` deals in real ones.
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
    passed_files: BTreeMap<AttachmentId, PassedFiles>,
    /// The signalfds and pidfds, whose readiness follows from the state of processes.
    derived_files: Vec<FileId>,
    /// The local connection attempts that wait for room in a listener's backlog.
    deferred_connects: Vec<KernelOutput>,
    is_isolated: bool,
    standard_output: StandardOutputReader,
    followed: FollowedFile,
    pending_append: Option<PendingAppend>,
    segments: SharedSegments,
    entropy: SeededEntropy,
    schedule: ScheduleVariation,
    delays: Option<DelayTracker>,
    costs: CallCostMeter,
    /// See [`TracedKernel::working_calls`].
    working_calls: u64,
    host_name: String,
    jvm_machine_bytes: u64,
    intercepted_programs: &'static [&'static str],
    pub server_profile: Option<&'static ServerProfile>,
    substitution: Option<Substitution>,
    output: Vec<TracedOutput>,
    pub unsupported_calls: BTreeSet<String>,
    /// The approximate entries of the support table that the program has used.
    pub approximations: BTreeSet<&'static str>,
    pub call_log: Option<CallLog>,
    /// True if the processor cannot trap `cpuid`, so the program can discover and use `RDRAND`.
    pub exposes_rdrand: bool,
    _pin: Option<CpuPin>,
}

impl TracedKernel {
    /// Checks that this system allows `ptrace`, on a process that ends before its first instruction.
    pub fn check_tracing() -> Result<(), KernelError> {
        prerequisites::check()?;
        Tracer::spawn("/proc/self/exe".as_ref(), &["probe".into()], &[], u64::MAX).map(drop)
    }

    /// Loads a program, and stops it before its first instruction.
    pub fn boot(options: &TracedKernelOptions<'_>) -> Result<TracedKernel, KernelError> {
        prerequisites::check()?;
        let pin = CpuPin::to_idlest_processor();
        let filesystem = OverlayFileSystem::create(options)?;
        // The wall clock is an offset from the monotonic clock, which starts at `UPTIME`.
        let wall_offset = options.wall_clock.as_nanos().saturating_sub(UPTIME);
        let shared = SharedProgramMemory::create(wall_offset).map_err(KernelError::Spawn)?;

        let image = exec::find_image(&filesystem, WORKING_DIRECTORY.as_ref(), options.program)
            .map_err(KernelError::of_spawn)?;
        let arguments = image.arguments(options.arguments);
        let (tracer, tracee) = Tracer::spawn(
            &image.real_path,
            &arguments,
            options.environment,
            options.memory_limit,
        )?;

        let mut entropy = SeededEntropy::new(options.seed);
        // Programs use their ID to seed generators and to name themselves, so it varies by seed.
        let pid = 1_000 + (entropy.next_u64() % 30_000) as u32;
        let mut files = OpenFileTable::new(options.address, FileId(0));
        files.reports_failed_writes = false;
        let mut schedule = ScheduleVariation::new(entropy.next_u64(), options.load);
        let credentials = Credentials::new(filesystem.default_owner);
        let (standard_output, descriptors) = StandardOutputReader::create(&mut files);
        let first = TracedProcess::first(pid, tracee, descriptors, schedule.draw_slowness())
            .map_err(KernelError::Lost)?;

        let mut kernel = TracedKernel {
            tracer,
            files,
            filesystem,
            shared,
            processes: BTreeMap::from([(pid, first)]),
            zombies: BTreeMap::new(),
            threads: BTreeMap::from([(pid, TracedThread::new(pid, tracee, credentials))]),
            current_tid: pid,
            current_pid: pid,
            first_pid: pid,
            last_id: pid,
            futex_waiters: Vec::new(),
            timers: BTreeMap::new(),
            passed_files: BTreeMap::new(),
            derived_files: Vec::new(),
            deferred_connects: Vec::new(),
            is_isolated: options.is_isolated,
            followed: FollowedFile::default(),
            pending_append: None,
            segments: SharedSegments::default(),
            standard_output,
            schedule,
            delays: None,
            entropy,
            costs: CallCostMeter::default(),
            working_calls: 0,
            host_name: options.host_name.to_owned(),
            jvm_machine_bytes: jvm::machine_bytes_for_limit(options.memory_limit),
            intercepted_programs: options.intercepted_programs,
            server_profile: None,
            substitution: None,
            output: Vec::new(),
            unsupported_calls: BTreeSet::new(),
            approximations: BTreeSet::new(),
            call_log: None,
            exposes_rdrand: false,
            _pin: pin,
        };

        if let Some(container) = options.container {
            kernel.start_in(&container.working_directory);
        }
        kernel.output.push(TracedOutput::Process(
            pid,
            ProcessChange::Executed(options.arguments.to_vec()),
        ));
        kernel.prepare_image(options.program, image.path)?;
        Ok(kernel)
    }

    /// Sets the working directory, by its canonical path. Call this before the first turn.
    pub fn start_in(&mut self, directory: &Path) {
        self.process_mut().working_directory = directory.to_owned();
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
}
