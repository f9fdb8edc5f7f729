//! The part of the preloaded library that intercepts system calls inside the server process.
//!
//! System calls arrive through an overridden libc function ([`exports`]) or through a seccomp trap
//! ([`signals`]). Both paths lead to [`dispatch`].

mod arch;
mod breakpoints;
mod clock;
mod counter;
mod exports;
mod files;
mod libraries;
mod loading;
mod resolver;
mod runtime;
mod scheduling;
mod signals;
mod sockets;
mod start;

use core::sync::atomic::Ordering::Relaxed;

use crate::abi::{FIRST_VIRTUAL_FD, SharedMemoryLayout};
use crate::syscall::{self as sys, Arguments};

/// Returns whether the simulator implements `fd`. Standard output and error are the server's log.
fn is_virtual(fd: u64) -> bool {
    let fd = fd as u32 as usize;
    fd == 1 || fd == 2 || fd >= FIRST_VIRTUAL_FD
}

/// Carries out a system call. Returns its result or a negated `errno`.
///
/// # Safety
/// The arguments must be valid for the call. That asks more than Linux, which answers any bad
/// address with `EFAULT`. Here that holds for paths and for null buffers, but the guest itself
/// accesses the other addresses of the calls that it serves.
unsafe fn dispatch(shared: &SharedMemoryLayout, number: u64, arguments: Arguments) -> i64 {
    let [first, second, ..] = arguments;
    // SAFETY: Each callee requires no more than the caller guarantees.
    unsafe {
        match number {
            sys::CLOCK_GETTIME => clock::clock_gettime(shared, first, second),
            sys::GETTIMEOFDAY => clock::gettimeofday(shared, first, second),
            sys::TIME => clock::time(shared, first),
            sys::GETPID => shared.pid.load(Relaxed).into(),
            // Sentinel looks for finished scripts in each run of its timer.
            sys::WAIT4 if !shared.has_children.load(Relaxed) => -sys::ECHILD,
            sys::EXIT => scheduling::exit_thread(shared),
            sys::FUTEX => scheduling::server_futex(shared, arguments),
            sys::RT_SIGACTION => signals::sigaction(arguments),
            sys::CLONE if first & sys::CLONE_VM == 0 => scheduling::fork(shared, arguments),
            sys::EPOLL_WAIT | sys::EPOLL_PWAIT => sockets::epoll_wait(shared, arguments),
            sys::EPOLL_CTL => sockets::epoll_ctl(shared, arguments),
            sys::GETPEERNAME => sockets::getpeername(shared, arguments),
            sys::READ | sys::RECVFROM if is_virtual(first) => {
                sockets::read(shared, number, arguments)
            }
            sys::WRITE | sys::SENDTO | sys::WRITEV if is_virtual(first) => {
                sockets::write(shared, number, arguments)
            }
            _ => files::dispatch(shared, number, arguments)
                .unwrap_or_else(|| scheduling::call(shared, number, arguments)),
        }
    }
}
