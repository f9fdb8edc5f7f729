//! The errors of a traced program's machine and of its system calls.

use std::io;

use rustix::io::Errno;

use crate::EmulatedKernelError;
use crate::calls::SyscallError;

/// A reason why a program cannot continue. The program is the subject of each message.
#[derive(Debug, thiserror::Error)]
pub enum TracedKernelError {
    #[error("could not be started: {0}")]
    Spawn(io::Error),
    #[error("could not be started: {0}")]
    NotExecutable(&'static str),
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
    Spinning(u64),
    #[error(
        "computed for {0} seconds of processor time without waiting. Computation takes no virtual \
         time, so a loop that waits for the clock must sleep"
    )]
    NeverIdle(u64),
    #[error("receives signal {0} again each time that its handler returns")]
    FaultLoop(i32),
    #[error("has waited for {0} seconds of real time for something outside the simulation")]
    Asleep(u64),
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
}

impl TracedKernelError {
    /// Explains why `execve` has failed on a file that exists.
    pub(super) fn of_spawn(error: io::Error) -> TracedKernelError {
        TracedKernelError::NotExecutable(match Errno::from_io_error(&error) {
            Some(Errno::ACCESS) => {
                "it is not executable; use `chmod +x`, or name its interpreter first"
            }
            Some(Errno::NOEXEC) => {
                "it is neither an x86-64 program nor a script that begins with #!; name its interpreter first"
            }
            Some(Errno::NOENT) => {
                "its interpreter does not exist; check its #! line, and that its lines do not end in CRLF"
            }
            None if error.kind() == io::ErrorKind::Unsupported => {
                return TracedKernelError::PtraceForbidden;
            }
            _ => return TracedKernelError::Spawn(error),
        })
    }
}

/// A system call that did not succeed.
#[derive(Debug, thiserror::Error)]
pub(super) enum TracedCallError {
    /// The program sees this error.
    #[error(transparent)]
    Errno(#[from] Errno),
    /// The program sees `ENOSYS`, and the report lists the call.
    #[error("{0}")]
    Unsupported(String),
    /// The run ends.
    #[error(transparent)]
    Fatal(#[from] TracedKernelError),
}

/// Passes on an error of a real file. `/proc/PID/mem` reports a bad address as `EIO`.
impl From<io::Error> for TracedCallError {
    fn from(error: io::Error) -> TracedCallError {
        let errno = Errno::from_io_error(&error).filter(|errno| *errno != Errno::IO);
        errno.unwrap_or(Errno::FAULT).into()
    }
}

impl From<SyscallError> for TracedCallError {
    fn from(error: SyscallError) -> TracedCallError {
        match error {
            SyscallError::Errno(errno) => errno.into(),
            SyscallError::Fatal(EmulatedKernelError::Unsupported(call)) => {
                TracedCallError::Unsupported(call)
            }
            SyscallError::Fatal(error) => TracedKernelError::Lost(io::Error::other(error)).into(),
        }
    }
}
