//! Raw Linux system calls.
//!
//! The guest cannot link to libc, and its seccomp filter lets only one system call instruction
//! through: the one in `rebound_syscall`.

#![allow(dead_code, reason = "the guest and the simulator each use a subset")]

pub(crate) use crate::arch::calls::*;

unsafe extern "C" {
    fn rebound_syscall(number: u64, arguments: &Arguments) -> i64;
    fn rebound_syscall_return();
}

/// The six argument registers of a system call.
pub(crate) type Arguments = [u64; 6];

/// Pads `given` with zeros.
pub(crate) fn arguments<const N: usize>(given: [u64; N]) -> Arguments {
    let mut all = [0; 6];
    all[..N].copy_from_slice(&given);
    all
}

/// Makes a real system call. Returns its result or a negated `errno`.
///
/// # Safety
/// The arguments must be valid for the call, and the call must not invalidate memory in use.
pub(crate) unsafe fn syscall<const N: usize>(number: u64, given: [u64; N]) -> i64 {
    // SAFETY: The routine follows the C calling convention; the caller vouches for the call.
    unsafe { rebound_syscall(number, &arguments(given)) }
}

/// Returns the instruction pointer that seccomp sees for a call made by [`syscall`].
pub(crate) fn trusted_address() -> u64 {
    rebound_syscall_return as *const () as u64
}

constants! { i64:
    EPERM = 1, ENOENT = 2, ECHILD = 10, EAGAIN = 11, ENOMEM = 12, EACCES = 13, ENFILE = 23, EMFILE = 24,
    EFBIG = 27, ENOSPC = 28, ENOSYS = 38, EDQUOT = 122, EFAULT = 14, ENAMETOOLONG = 36, EINVAL = 22,
}

constants! { u64:
    SIGTRAP = 5, SIGKILL = 9, SIGCHLD = 17, SIGSYS = 31, PR_SET_PDEATHSIG = 1, PR_SET_NO_NEW_PRIVS = 38,
    CLONE_VM = 0x100, CLONE_VFORK = 0x4000, CLONE_THREAD = 0x1_0000,
    SIGSEGV = 11, PR_SET_TSC = 26, PR_TSC_SIGSEGV = 2, AT_FDCWD = -100_i64 as u64,
}
