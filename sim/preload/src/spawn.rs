//! The set-up of a server's process between `fork` and `exec`.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::Command;

use crate::abi::CHANNEL_FD;
use crate::seccomp::{ALLOW, SeccompFilter, fail_with};
use crate::syscall::{
    DUP2, EPERM, FCNTL, GETPPID, IO_URING_SETUP, PERSONALITY, PR_SET_PDEATHSIG, PRCTL, SETRLIMIT,
    SIGKILL, SOCKET, syscall,
};

const LIBRARY_FD: u64 = CHANNEL_FD + 1;

/// Makes `command` load the guest from the file `library` and talk over the memory `channel`.
///
/// The process is killed when the spawning thread ends. It runs without address randomization if
/// the system permits that, and neither it nor its descendants can create a real socket, even if
/// they never load the guest.
pub fn preload(command: &mut Command, library: OwnedFd, channel: OwnedFd) {
    let parent = i64::from(std::process::id());
    command.env("LD_PRELOAD", format!("/proc/self/fd/{LIBRARY_FD}"));
    let set_up = move || {
        inherit([(&library, LIBRARY_FD), (&channel, CHANNEL_FD)])?;
        confine(parent)
    };
    // SAFETY: The closure only makes raw system calls. It neither allocates nor takes locks.
    unsafe { command.pre_exec(set_up) };
}

fn checked(result: i64) -> io::Result<u64> {
    u64::try_from(result).map_err(|_| io::Error::from_raw_os_error(-result as i32))
}

/// Gives each descriptor the number that is paired with it, and keeps it open across `exec`.
fn inherit(descriptors: [(&OwnedFd, u64); 2]) -> io::Result<()> {
    const F_DUPFD_CLOEXEC: u64 = 1030;
    // One descriptor may already have the other's target number, so both are copied first.
    let copies = descriptors.map(|(fd, target)| {
        let fd = fd.as_raw_fd() as u64;
        // SAFETY: Duplicating a descriptor affects no memory.
        let copy = unsafe { syscall(FCNTL, [fd, F_DUPFD_CLOEXEC, LIBRARY_FD + 1]) };
        (copy, target)
    });
    for (copy, target) in copies {
        // SAFETY: The child is about to `exec`, so nothing uses the replaced descriptor.
        checked(unsafe { syscall(DUP2, [checked(copy)?, target]) })?;
    }
    Ok(())
}

fn confine(parent: i64) -> io::Result<()> {
    const ADDR_NO_RANDOMIZE: u64 = 0x4_0000;
    const RLIMIT_CORE: u64 = 4;
    let no_core_dump = [0_u64; 2];
    // SAFETY: These calls only change attributes of the process. The kernel reads `no_core_dump`.
    let orphaned = unsafe {
        // Docker's default profile refuses this. The simulator checks the outcome and warns.
        syscall(PERSONALITY, [ADDR_NO_RANDOMIZE]);
        syscall(SETRLIMIT, [RLIMIT_CORE, no_core_dump.as_ptr() as u64]);
        syscall(PRCTL, [PR_SET_PDEATHSIG, SIGKILL]);
        syscall(GETPPID, []) != parent
    };
    if orphaned {
        return Err(io::ErrorKind::Interrupted.into());
    }
    let filter = SeccompFilter::new().on(&[SOCKET, IO_URING_SETUP], fail_with(EPERM));
    checked(filter.install(ALLOW)).map(drop)
}
