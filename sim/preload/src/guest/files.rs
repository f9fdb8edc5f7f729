//! System calls on real files, which are confined to the server's private directory.

use core::ffi::CStr;
use core::sync::atomic::Ordering::Relaxed;

use super::scheduling::{exhausted, request};
use super::{clock, is_virtual};
use crate::abi::{FIRST_VIRTUAL_FD, SharedMemoryLayout, request::*};
use crate::paths::{SandboxPathKind, locate};
use crate::syscall::{self as sys, Arguments, syscall};

/// The virtual duration of `fsync`, in nanoseconds.
const SYNC: u64 = 100_000;

/// Carries out a call on a path or on a real descriptor. Returns `None` for any other call.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn dispatch(
    shared: &SharedMemoryLayout,
    number: u64,
    arguments: Arguments,
) -> Option<i64> {
    let real = !is_virtual(arguments[0]);
    // SAFETY: Each callee requires no more than the caller guarantees.
    let result = unsafe {
        match number {
            sys::OPEN => open(shared, number, arguments, 0),
            sys::OPENAT => open(shared, number, arguments, 1),
            sys::STAT | sys::LSTAT | sys::ACCESS | sys::READLINK | sys::STATFS => {
                confined(number, arguments, &[0])
            }
            sys::UNLINK | sys::MKDIR | sys::RMDIR | sys::CHDIR | sys::CHMOD | sys::TRUNCATE => {
                confined(number, arguments, &[0])
            }
            sys::NEWFSTATAT | sys::STATX | sys::FACCESSAT | sys::FACCESSAT2 | sys::READLINKAT => {
                confined(number, arguments, &[1])
            }
            sys::UNLINKAT | sys::MKDIRAT => confined(number, arguments, &[1]),
            sys::LINK => confined(number, arguments, &[0, 1]),
            sys::RENAME => {
                request(shared, FILE_RENAME, [arguments[1], 0]);
                let result = confined(number, arguments, &[0, 1]);
                request(shared, FILE_RENAME, [arguments[1], 1]);
                result
            }
            sys::READ if real => read(shared, arguments),
            sys::WRITE | sys::WRITEV if real => write(shared, number, arguments),
            sys::CLOSE | sys::FCNTL | sys::IOCTL if real => syscall(number, arguments),
            sys::FSYNC | sys::FDATASYNC => {
                clock::advance(shared, SYNC);
                0
            }
            sys::SYNC_FILE_RANGE | sys::FADVISE64 => 0,
            _ => return None,
        }
    };
    // The state of the real disk must not become part of a run.
    if let sys::ENOSPC | sys::EDQUOT | sys::EFBIG | sys::EMFILE | sys::ENFILE = -result {
        exhausted(shared, -result);
    }
    Some(result)
}

/// Classifies the path at an address. Fails with a negated `errno` if no path is there.
fn location(path: u64) -> Result<SandboxPathKind, i64> {
    // SAFETY: Linux copies the first path, and then fails on the empty one without a lookup.
    let probed = unsafe { syscall(sys::SYMLINK, [path, c"".as_ptr() as u64]) };
    if let sys::EFAULT | sys::ENAMETOOLONG = -probed {
        return Err(probed);
    }
    // SAFETY: Linux has just read a C string there, and no other thread is running.
    Ok(locate(unsafe { CStr::from_ptr(path as *const _) }.to_bytes()))
}

/// Makes a call whose arguments at `paths` must lie in the private directory.
///
/// # Safety
/// The arguments must be valid for the call.
unsafe fn confined(number: u64, mut arguments: Arguments, paths: &[usize]) -> i64 {
    for &index in paths {
        match location(arguments[index]) {
            Ok(SandboxPathKind::Private(offset)) => arguments[index] += offset as u64,
            Ok(SandboxPathKind::PrivateRoot) => arguments[index] = c".".as_ptr() as u64,
            Ok(
                SandboxPathKind::Null
                | SandboxPathKind::Random
                | SandboxPathKind::Library
                | SandboxPathKind::Hidden,
            ) => return -sys::ENOENT,
            Err(error) => return error,
        }
    }
    // SAFETY: Only paths were changed, and each is still a C string.
    unsafe { syscall(number, arguments) }
}

/// Opens the path at index `path` of the arguments. The flags follow it.
///
/// # Safety
/// The arguments must be valid for the call.
unsafe fn open(shared: &SharedMemoryLayout, number: u64, arguments: Arguments, path: usize) -> i64 {
    // O_WRONLY | O_RDWR | O_CREAT | O_TRUNC
    const MODIFIES: u64 = 0o1103;
    let kind = match location(arguments[path]) {
        Ok(kind) => kind,
        Err(error) => return error,
    };
    // SAFETY: The caller guarantees it.
    let fd = unsafe {
        match kind {
            SandboxPathKind::Random => return request(shared, OPEN_RANDOM, []),
            SandboxPathKind::Library if arguments[path + 1] & MODIFIES != 0 => return -sys::EACCES,
            SandboxPathKind::Library | SandboxPathKind::Null => syscall(number, arguments),
            SandboxPathKind::Hidden => return -sys::ENOENT,
            SandboxPathKind::Private(_) | SandboxPathKind::PrivateRoot => {
                confined(number, arguments, &[path])
            }
        }
    };
    if fd >= FIRST_VIRTUAL_FD as i64 {
        -sys::EMFILE
    } else {
        fd
    }
}

/// # Safety
/// The arguments must be valid for `read`.
unsafe fn read(shared: &SharedMemoryLayout, arguments: Arguments) -> i64 {
    // SAFETY: The caller guarantees it.
    let count = unsafe { syscall(sys::READ, arguments) };
    if count > 0 && shared.watch_files.load(Relaxed) {
        request(shared, FILE_READ, [arguments[0], count as u64]);
    }
    count
}

/// # Safety
/// The arguments must be valid for the call.
unsafe fn write(shared: &SharedMemoryLayout, number: u64, arguments: Arguments) -> i64 {
    let report = |done| {
        if shared.watch_files.load(Relaxed) {
            request(shared, FILE_WRITE, [arguments[0], done]);
        }
    };
    report(0);
    // SAFETY: The caller guarantees it.
    let count = unsafe { syscall(number, arguments) };
    // Linux reports a full disk as a short write first.
    if number == sys::WRITE && (0..arguments[2] as i64).contains(&count) {
        return -sys::ENOSPC;
    }
    report(1);
    count
}
