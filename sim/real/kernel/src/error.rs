//! The ways in which a machine, a process or a system call fails.

use std::{fmt, io};

use rustix::io::Errno;

use crate::directory::RunFileError;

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

/// A feature that virtual time needs and this system lacks.
#[derive(Copy, Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MissingPrerequisite {
    #[error(
        "this system lacks pidfd_open. Use Linux 5.3 or later and, in a container, a seccomp \
         profile that allows the call, as that of a current Docker does. A runtime that emulates \
         Linux, such as gVisor, may lack the call on any kernel: use runc"
    )]
    Pidfd,
    #[error("/proc is not mounted. Mount it with `mount -t proc proc /proc`")]
    Procfs,
    #[error(
        "this system lacks seccomp filters. Use a kernel with CONFIG_SECCOMP_FILTER and, in a \
         container, an image for this machine's own architecture: an emulated one does not have them"
    )]
    Seccomp,
    #[error(
        "this system lacks prctl(PR_SET_MM_MAP). Use a kernel with CONFIG_CHECKPOINT_RESTORE, and \
         a container runtime that does not emulate Linux, such as runc"
    )]
    MemoryMap,
    #[error(
        "virtual memory is limited and this system forbids personality(), so addresses would be \
         random. Remove the limit with `ulimit -v unlimited`, or allow the call in the seccomp profile"
    )]
    AddressSpace,
    #[error(
        "Linux has given it the legacy memory layout. Set vm.legacy_va_layout to 0, and remove any \
         `setarch -L`, or `ulimit -s unlimited` in a wrapper script"
    )]
    TopDownLayout,
    #[error(
        "this system cannot trap reads of the processor's time counter with prctl(PR_SET_TSC). On \
         Arm, use Linux 6.12 or later; on a Mac, update the application that runs your containers"
    )]
    CounterTrap,
    #[error(
        "this system has pages of {0} KiB. Use a kernel with pages of 4 KiB (CONFIG_ARM64_4K_PAGES), \
         or a virtual machine that has one"
    )]
    PageSize(u64),
    #[error(
        "this system has virtual addresses of {0} bits. Use a kernel with 48 bits \
         (CONFIG_ARM64_VA_BITS_48), or a virtual machine that has one"
    )]
    AddressWidth(u32),
}

/// A reason why a program cannot continue. The program is the subject of each message.
#[derive(Debug, thiserror::Error)]
pub enum KernelError {
    #[error("could not be started: {0}")]
    Spawn(io::Error),
    #[error("could not be started: {}", RunFileError(.0))]
    NoDirectory(io::Error),
    #[error("could not be started: {0}")]
    NotExecutable(&'static str),
    #[error(
        "could not be started: it is neither an {} program nor a script that begins with #!; name \
         its interpreter first",
        crate::arch::NAME
    )]
    UnknownFormat,
    #[error("cannot run in virtual time, because {0}")]
    Prerequisite(#[from] MissingPrerequisite),
    #[error("could not be loaded at fixed addresses, because {call} failed: {cause}")]
    Load {
        call: &'static str,
        cause: io::Error,
    },
    #[error(
        "could not be started, because this system forbids ptrace. Set kernel.yama.ptrace_scope to \
         0 or 1, give a container --cap-add SYS_PTRACE, and do not run Rebound under `strace -f`; \
         or use `rebound serve`, which runs the program in real time"
    )]
    PtraceForbidden,
    #[error(
        "computed for {0} seconds of processor time without a system call. Threads run one at \
         a time, so a loop that waits for another thread must sleep"
    )]
    Computing(u64),
    #[error(
        "computed for {0} seconds of processor time without waiting. Computation takes no virtual \
         time, so a loop that waits for the clock must sleep"
    )]
    NeverIdle(u64),
    #[error("receives signal {0} again each time that its handler returns")]
    FaultLoop(i32),
    #[error("has waited for {0} seconds of real time for something outside the simulation")]
    WaitsOutside(u64),
    #[error("printed more than {0}; make it print less, or look for a loop that prints")]
    OutputFlood(String),
    #[error("wrote more than {0} MiB to files; look for a loop that writes")]
    FileFlood(u64),
    #[error("has more than {0} {1} at once; it seems to start them without end")]
    TooManyAtOnce(usize, &'static str),
    #[error("has started more than {0} processes and threads; it seems to start them without end")]
    TooManyInTotal(u32),
    #[error(
        "was killed from outside the simulation, perhaps because the machine ran out of memory"
    )]
    Killed,
    #[error("can no longer be traced: {0}")]
    Lost(#[from] io::Error),
    #[error("cannot have its system calls logged: {0}")]
    CallLog(io::Error),
    #[error(
        "has a thread that may be spinning, which only ptrace can find out, and ptrace failed: {0}. \
         Give a container --cap-add SYS_PTRACE, and do not run Rebound under `strace -f`"
    )]
    Unprobed(io::Error),
    #[error("has a process with more than {0} MiB of memory")]
    MemoryLimit(u64),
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
    #[error("was stopped, because Rebound was interrupted")]
    Cancelled,

    #[error("ran out of a resource of this machine: {0}")]
    Exhausted(io::Error),
    #[error("cannot be inspected through /proc: {0}")]
    Inspection(io::Error),
}

impl KernelError {
    /// Returns the shortage if the real machine lacks a resource.
    pub fn shortage(&self) -> Option<MachineShortage<'_>> {
        let (KernelError::Spawn(cause)
        | KernelError::Lost(cause)
        | KernelError::CallLog(cause)
        | KernelError::Exhausted(cause)
        | KernelError::Inspection(cause)) = self
        else {
            return None;
        };
        MachineShortage::of(cause)
    }

    /// Returns whether the real machine is in trouble, and not the program.
    pub fn is_of_machine(&self) -> bool {
        self.shortage().is_some()
            || matches!(self, KernelError::Killed | KernelError::NoDirectory(_))
    }

    /// Explains why `execve` has failed on a file that exists.
    pub(crate) fn of_spawn(error: io::Error) -> KernelError {
        KernelError::NotExecutable(match Errno::from_io_error(&error) {
            Some(Errno::ACCESS) => {
                "it is not executable; use `chmod +x`, or name its interpreter first"
            }
            Some(Errno::NOEXEC) => return KernelError::UnknownFormat,
            Some(Errno::NOENT) => {
                "its interpreter does not exist; check its #! line, and that its lines do not end in CRLF"
            }
            None if error.kind() == io::ErrorKind::Unsupported => {
                return KernelError::PtraceForbidden;
            }
            _ => return KernelError::Spawn(error),
        })
    }
}

/// A resource that the real machine lacks. It displays as a whole message, with the remedy.
#[derive(Debug, thiserror::Error)]
pub enum MachineShortage<'a> {
    #[error("{}", RunFileError(.0))]
    Space(&'a io::Error),
    #[error("this machine has run out of descriptors: {0}; raise `ulimit -n`, or lower --jobs")]
    Descriptors(&'a io::Error),
    #[error("this machine has run out of memory: {0}; lower --jobs")]
    Memory(&'a io::Error),
}

impl MachineShortage<'_> {
    /// Returns the shortage that `error` reports, if any.
    pub fn of(error: &io::Error) -> Option<MachineShortage<'_>> {
        use io::ErrorKind::{FileTooLarge, OutOfMemory, QuotaExceeded, StorageFull};
        if matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge) {
            Some(MachineShortage::Space(error))
        } else if matches!(
            Errno::from_io_error(error),
            Some(Errno::MFILE | Errno::NFILE)
        ) {
            Some(MachineShortage::Descriptors(error))
        } else if error.kind() == OutOfMemory {
            Some(MachineShortage::Memory(error))
        } else {
            None
        }
    }
}

/// A system call that did not succeed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    /// The program sees this error.
    #[error(transparent)]
    Errno(#[from] Errno),
    /// The program sees this error, and the report lists the call. For a server, the run ends.
    #[error("{0}")]
    Unsupported(String, Errno),
    /// The run ends.
    #[error(transparent)]
    Fatal(#[from] KernelError),
}

/// Passes on an error of a real file, unless the real machine lacks a resource: a program that saw
/// that error would be blamed for it. `/proc/PID/mem` reports a bad address as `EIO`.
impl From<io::Error> for CallError {
    fn from(error: io::Error) -> CallError {
        if MachineShortage::of(&error).is_some() {
            return KernelError::Exhausted(error).into();
        }

        let errno = Errno::from_io_error(&error).filter(|errno| *errno != Errno::IO);
        errno.unwrap_or(Errno::FAULT).into()
    }
}

pub(crate) fn unsupported<T>(call: impl Into<String>) -> Result<T, CallError> {
    Err(CallError::Unsupported(call.into(), Errno::NOSYS))
}

/// Returns a system call's way of failing with `errno`.
pub(crate) fn errno_result(errno: Errno) -> i64 {
    -i64::from(errno.raw_os_error())
}
