//! The libc functions that the preloaded library overrides.
//!
//! The clock functions must be overridden, because libc serves them from the vDSO, which seccomp
//! cannot see. The others are overridden only because a direct call is faster than a trap.

use super::{dispatch, start};
use crate::syscall::{self as sys, arguments, syscall};

unsafe extern "C" {
    safe fn __errno_location() -> *mut i32;
    safe fn __chk_fail() -> !;
}

/// Carries out a system call and reports an error as libc does.
///
/// # Safety
/// The arguments must be valid for the call.
unsafe fn enter<const N: usize>(number: u64, given: [u64; N]) -> i64 {
    // SAFETY: The caller guarantees it.
    let result = unsafe {
        match start::shared() {
            Some(shared) => dispatch(shared, number, arguments(given)),
            // The process is a wrapper, such as a shell.
            None => syscall(number, given),
        }
    };
    if result >= 0 {
        return result;
    }
    // SAFETY: libc returns the address of this thread's `errno`.
    unsafe { *__errno_location() = -result as i32 };
    -1
}

/// Defines functions that map onto one system call. All their arguments travel in integer
/// registers, so `u64` stands for any of them; the upper half of an `int` is undefined.
macro_rules! overrides {
    ($($name:ident($($argument:ident),*) => $number:ident;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: u64),*) -> i64 {
            // SAFETY: The libc function has the same contract as the system call.
            unsafe { enter(sys::$number, [$($argument),*]) }
        }
    )*};
}

/// The `read` of a build with `_FORTIFY_SOURCE`, which aborts if `count` exceeds the buffer.
#[unsafe(no_mangle)]
unsafe extern "C" fn __read_chk(fd: u64, buffer: u64, count: u64, buffer_size: u64) -> i64 {
    if count > buffer_size {
        __chk_fail();
    }
    // SAFETY: Apart from that check, the function has the contract of `read`.
    unsafe { enter(sys::READ, [fd, buffer, count]) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn open64(path: u64, flags: u64, mode: u64) -> i64 {
    // SAFETY: Apart from the directory, the function has the contract of `openat`.
    unsafe { enter(sys::OPENAT, [sys::AT_FDCWD, path, flags, mode]) }
}

/// Not every architecture has a system call for this function.
#[unsafe(no_mangle)]
unsafe extern "C" fn time(result: *mut i64) -> i64 {
    let mut timeval = [0_i64; 2];
    // SAFETY: The call writes a `struct timeval`, and the caller passes a `time_t` or null.
    unsafe {
        enter(sys::GETTIMEOFDAY, [&raw mut timeval as u64]);
        if !result.is_null() {
            result.write_unaligned(timeval[0]);
        }
    }
    timeval[0]
}

overrides! {
    clock_gettime(clock, timespec) => CLOCK_GETTIME;
    gettimeofday(timeval, timezone) => GETTIMEOFDAY;
    read(fd, buffer, count) => READ;
    recv(fd, buffer, count, flags) => RECVFROM;
    write(fd, buffer, count) => WRITE;
    send(fd, buffer, count, flags) => SENDTO;
    writev(fd, parts, count) => WRITEV;
    epoll_wait(fd, events, count, timeout) => EPOLL_PWAIT;
    epoll_ctl(epoll, operation, fd, event) => EPOLL_CTL;
    getpeername(fd, address, length) => GETPEERNAME;
    accept4(fd, address, length, flags) => ACCEPT4;
    setsockopt(fd, level, name, value, length) => SETSOCKOPT;
    close(fd) => CLOSE;
    fsync(fd) => FSYNC;
    fdatasync(fd) => FDATASYNC;
    socket(family, kind, protocol) => SOCKET;
    connect(fd, address, length) => CONNECT;
    getsockname(fd, address, length) => GETSOCKNAME;
    getsockopt(fd, level, name, value, length) => GETSOCKOPT;
    waitpid(pid, status, options) => WAIT4;
    getpid() => GETPID;
}
