//! Spawns a program that the calling thread traces from its first instruction.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::path::Path;

use super::Tracee;
use crate::seccomp::{ALLOW, SeccompFilter, TRACE, fail_with};
use crate::spawn::{
    c_strings, check_open_file_limit, checked, confine, detach, inherit, pointers, start_child,
};
use crate::syscall::{self as sys, syscall, trusted_address};

/// The calls that go straight to Linux, because they touch only the caller's memory, its signal
/// mask and the files that it has already opened. Some uses of `mmap` are trapped all the same.
#[rustfmt::skip]
pub const UNTRAPPED_CALLS: &[u64] = &[
    sys::MMAP, sys::MUNMAP, sys::MPROTECT, sys::MREMAP, sys::MADVISE, sys::BRK, sys::MEMBARRIER,
    sys::RT_SIGPROCMASK, sys::RT_SIGRETURN, sys::SIGALTSTACK, sys::SET_ROBUST_LIST, sys::ARCH_PRCTL,
    sys::PREAD64, sys::UMASK,
];

/// Starts the ELF file `program` in a process group of its own, with `/dev/null` as its standard
/// streams. The process stops with `SIGTRAP` before its first instruction.
///
/// The filter itself fails `absent_calls` with `ENOSYS`. A container's filter refuses some of them,
/// and its error would take precedence over the tracer, but not over the error of a later filter.
///
/// # Errors
/// If the program cannot be executed. The kind is [`io::ErrorKind::Unsupported`] if the system
/// forbids `ptrace`.
pub fn spawn_traced(
    program: &Path,
    arguments: &[OsString],
    environment: &[OsString],
    absent_calls: &[u64],
) -> io::Result<Tracee> {
    check_open_file_limit()?;

    let (program, strings) = (
        c_strings([program])?,
        [c_strings(arguments)?, c_strings(environment)?],
    );
    let [arguments, environment] = strings.each_ref().map(|strings| pointers(strings));
    let null = File::options().read(true).write(true).open("/dev/null")?;
    let parent = std::process::id().into();
    let exec = [
        program[0].as_ptr() as u64,
        arguments.as_ptr() as u64,
        environment.as_ptr() as u64,
    ];

    let run_child = || {
        inherit([0, 1, 2].map(|fd| (null.as_fd(), fd)))?;
        detach(c"/")?;
        confine(parent)?;
        reset_inherited_state()?;
        // SAFETY: `PTRACE_TRACEME`, request 0, takes no pointer.
        checked(unsafe { syscall(sys::PTRACE, [0]) }).map_err(|_| io::ErrorKind::Unsupported)?;
        // The tracer cannot serve a call until this one has returned, so the `execve` is exempt.
        let filter = SeccompFilter::new()
            .refuse_absent_advice()
            .on_placed_mapping(TRACE)
            .on(UNTRAPPED_CALLS, ALLOW)
            .on(absent_calls, fail_with(sys::ENOSYS))
            .allow_from(trusted_address());
        checked(filter.install(TRACE))?;
        // SAFETY: The program is a C string, and both arrays are null-terminated lists of them.
        checked(unsafe { syscall(sys::EXECVE, exec) }).map(drop)
    };

    // SAFETY: The closure makes only raw system calls.
    unsafe { start_child(&run_child) }.map(Tracee::new)
}

/// Removes the differences between the shells from which Rebound may have been started, and traps
/// the processor's time counter.
fn reset_inherited_state() -> io::Result<()> {
    const RLIMIT_NOFILE: u64 = 7;
    let mut files = [0_u64; 2];
    // SAFETY: These calls only change attributes of the process, which has its own descriptor
    // table. The pointers refer to a `struct rlimit`.
    unsafe {
        if syscall(sys::CLOSE_RANGE, [3, u32::MAX.into()]) < 0 {
            for fd in 3..1_024 {
                syscall(sys::CLOSE, [fd]);
            }
        }
        syscall(sys::UMASK, [0o022]);
        syscall(sys::GETRLIMIT, [RLIMIT_NOFILE, &raw mut files as u64]);
        files[0] = files[1];
        syscall(sys::SETRLIMIT, [RLIMIT_NOFILE, files.as_ptr() as u64]);
        checked(syscall(sys::PRCTL, [sys::PR_SET_TSC, sys::PR_TSC_SIGSEGV])).map(drop)
    }
}
