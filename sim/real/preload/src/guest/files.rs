//! System calls on real files, which are confined to the server's private directory.
//!
//! Each change is reported to the simulator, so that it knows what a power loss would destroy.

use core::ffi::CStr;
use core::sync::atomic::Ordering::Relaxed;

use super::scheduling::{exhausted, request};
use super::sockets::{begin_journal_entry, cached_descriptor};
use super::{clock, is_virtual};
use crate::abi::{FIRST_VIRTUAL_FD, JOURNAL_FILE, SharedMemoryLayout, request::*};
use crate::paths::{SandboxPathKind, locate};
use crate::syscall::{self as sys, Arguments, syscall};

/// The virtual duration of `fsync`, in nanoseconds.
const FSYNC_NANOS: u64 = 100_000;

const F_DUPFD: u32 = 0;
const F_DUPFD_CLOEXEC: u32 = 1030;
const AT_REMOVEDIR: u64 = 0x200;

fn is_working_directory(fd: u64) -> bool {
    fd as u32 == sys::AT_FDCWD as u32
}

/// Carries out a call on a path or on a real descriptor. Returns `None` for any other call.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn dispatch(
    shared: &SharedMemoryLayout,
    number: u64,
    arguments: Arguments,
) -> Option<i64> {
    let is_real = !is_virtual(arguments[0]);
    // SAFETY: Each callee requires no more than the caller guarantees.
    let result = unsafe {
        match number {
            sys::OPEN => open(shared, number, arguments, 0),
            sys::OPENAT => open(shared, number, arguments, 1),
            sys::STAT | sys::LSTAT | sys::ACCESS | sys::READLINK | sys::STATFS => {
                call_confined(number, arguments, &[0])
            }
            sys::MKDIR | sys::RMDIR | sys::CHDIR | sys::CHMOD | sys::TRUNCATE => {
                call_confined(number, arguments, &[0])
            }
            sys::NEWFSTATAT | sys::STATX | sys::FACCESSAT | sys::FACCESSAT2 | sys::READLINKAT => {
                call_confined(number, arguments, &[1])
            }
            sys::MKDIRAT | sys::FCHMODAT => call_confined(number, arguments, &[1]),
            sys::UNLINK => unlink(shared, number, arguments, 0),
            sys::UNLINKAT if arguments[2] & AT_REMOVEDIR != 0 => {
                call_confined(number, arguments, &[1])
            }
            sys::UNLINKAT => unlink(shared, number, arguments, 1),
            sys::LINK => call_confined(number, arguments, &[0, 1]),
            sys::LINKAT => call_confined(number, arguments, &[1, 3]),
            sys::RENAME => rename(shared, arguments[0], arguments[1]),
            // The simulated disk knows paths only relative to the working directory.
            sys::RENAMEAT
                if is_working_directory(arguments[0]) && is_working_directory(arguments[2]) =>
            {
                rename(shared, arguments[1], arguments[3])
            }
            sys::READ if is_real => read(shared, arguments),
            // The disk of a run can be full too, which is no failure of the real one.
            sys::WRITE | sys::WRITEV if is_real => return Some(write(shared, number, arguments)),
            sys::CLOSE if is_real => {
                // A forked child has no cache that says whether the file is open for writing.
                if !shared.cached.load(Relaxed) || is_open_for_writing(shared, arguments[0]) {
                    request(shared, FILE_CLOSED, [arguments[0]]);
                }
                syscall(number, arguments)
            }
            sys::DUP if is_real => duplicate(shared, number, arguments),
            sys::FCNTL if is_real && matches!(arguments[1] as u32, F_DUPFD | F_DUPFD_CLOEXEC) => {
                duplicate(shared, number, arguments)
            }
            sys::FCNTL | sys::IOCTL if is_real => syscall(number, arguments),
            sys::FTRUNCATE => {
                let result = syscall(number, arguments);
                if result == 0 {
                    request(shared, FILE_TRUNCATED, [arguments[0], arguments[1]]);
                }
                result
            }
            sys::FSYNC | sys::FDATASYNC => sync(shared, arguments[0]),
            // Neither call makes data durable, so the simulated disk ignores them.
            sys::SYNC_FILE_RANGE | sys::FADVISE64 => 0,
            _ => return None,
        }
    };
    Some(unless_exhausted(shared, result))
}

/// Ends the run if `result` shows a limit of the real machine, which must not become part of it.
fn unless_exhausted(shared: &SharedMemoryLayout, result: i64) -> i64 {
    if let sys::ENOSPC | sys::EDQUOT | sys::EFBIG | sys::EMFILE | sys::ENFILE = -result {
        exhausted(shared, -result);
    }
    result
}

/// Returns whether `fd` is a file that this process, the server itself, has opened for writing.
fn is_open_for_writing(shared: &SharedMemoryLayout, fd: u64) -> bool {
    !is_virtual(fd)
        && shared.descriptors[fd as u32 as usize]
            .writable
            .load(Relaxed)
}

/// Returns whether a call on `fd` can go to the journal instead of waking the simulator.
fn can_journal(shared: &SharedMemoryLayout, fd: u64) -> bool {
    !shared.watch_files.load(Relaxed)
        && cached_descriptor(shared, fd, 0).is_some()
        && is_open_for_writing(shared, fd)
}

/// Carries out `fsync`. The real file is never synced, because it does not outlive the run.
fn sync(shared: &SharedMemoryLayout, fd: u64) -> i64 {
    if can_journal(shared, fd) {
        begin_journal_entry(shared, fd, JOURNAL_FILE);
    } else {
        let begun = request(shared, FILE_SYNC, [fd]);
        if begun < 0 {
            return begun;
        }
        request(shared, FILE_SYNCED, [fd, begun as u64]);
    }
    clock::advance(shared, FSYNC_NANOS);
    0
}

/// # Safety
/// The arguments must be valid for `rename`.
unsafe fn rename(shared: &SharedMemoryLayout, from: u64, to: u64) -> i64 {
    let arguments = sys::arguments([sys::AT_FDCWD, from, sys::AT_FDCWD, to]);
    request(shared, FILE_RENAME, [to, 0, from]);
    // The simulator keeps the replaced contents, which a power loss may bring back.
    request(shared, FILE_DISCARDING, [to]);
    // SAFETY: The caller guarantees it.
    let result = unsafe { call_confined(sys::RENAMEAT, arguments, &[1, 3]) };
    if result == 0 {
        request(shared, FILE_RENAME, [to, 1, from]);
    }
    result
}

/// Removes the path at index `path` of the arguments.
///
/// # Safety
/// The arguments must be valid for the call.
unsafe fn unlink(
    shared: &SharedMemoryLayout,
    number: u64,
    arguments: Arguments,
    path: usize,
) -> i64 {
    request(shared, FILE_DISCARDING, [arguments[path]]);
    // SAFETY: The caller guarantees it.
    let result = unsafe { call_confined(number, arguments, &[path]) };
    if result == 0 {
        request(shared, FILE_UNLINKED, [arguments[path]]);
    }
    result
}

/// Classifies the path at an address. Fails with a negated `errno` if no path is there.
fn classify_path(path: u64) -> Result<SandboxPathKind, i64> {
    // SAFETY: Linux copies the first path, and then fails on the empty one without a lookup.
    let probed = unsafe { syscall(sys::SYMLINKAT, [path, sys::AT_FDCWD, c"".as_ptr() as u64]) };
    if let sys::EFAULT | sys::ENAMETOOLONG = -probed {
        return Err(probed);
    }
    // SAFETY: Linux has just read a C string there, and no other thread is running.
    Ok(locate(
        unsafe { CStr::from_ptr(path as *const _) }.to_bytes(),
    ))
}

/// Makes a call whose arguments at `paths` must lie in the private directory.
///
/// # Safety
/// The arguments must be valid for the call.
unsafe fn call_confined(number: u64, mut arguments: Arguments, paths: &[usize]) -> i64 {
    for &index in paths {
        match classify_path(arguments[index]) {
            // The working directory is the private one, so a path without `/data/` is relative to it.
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
    const O_TRUNC: u64 = 0o1000;

    let (address, flags) = (arguments[path], arguments[path + 1]);
    let kind = match classify_path(address) {
        Ok(kind) => kind,
        Err(error) => return error,
    };

    // SAFETY: The caller guarantees it.
    let fd = unsafe {
        match kind {
            SandboxPathKind::Random => return request(shared, OPEN_RANDOM, []),
            SandboxPathKind::Library if flags & MODIFIES != 0 => return -sys::EACCES,
            SandboxPathKind::Library | SandboxPathKind::Null => syscall(number, arguments),
            SandboxPathKind::Hidden => return -sys::ENOENT,
            SandboxPathKind::Private(_) | SandboxPathKind::PrivateRoot => {
                if flags & O_TRUNC != 0 {
                    request(shared, FILE_DISCARDING, [address]);
                }
                call_confined(number, arguments, &[path])
            }
        }
    };

    // A real descriptor this high would be taken for one of the simulator.
    if fd >= FIRST_VIRTUAL_FD as i64 {
        return -sys::EMFILE;
    }
    if fd >= 0 && flags & MODIFIES != 0 {
        request(shared, FILE_OPENED, [fd as u64, address, flags]);
    }
    fd
}

/// Duplicates a real descriptor. Redis 8 does so after loading an AOF, to close it in the background.
///
/// # Safety
/// The arguments must be valid for the call.
unsafe fn duplicate(shared: &SharedMemoryLayout, number: u64, arguments: Arguments) -> i64 {
    // SAFETY: The caller guarantees it.
    let copy = unsafe { syscall(number, arguments) };
    if copy >= FIRST_VIRTUAL_FD as i64 {
        return -sys::EMFILE;
    }
    if copy >= 0 {
        request(shared, FILE_DUPLICATED, [arguments[0], copy as u64]);
    }
    copy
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
unsafe fn write(shared: &SharedMemoryLayout, number: u64, mut arguments: Arguments) -> i64 {
    let [fd, _, count, ..] = arguments;
    if shared.watch_files.load(Relaxed) {
        // A `writev` is refused or done as a whole.
        let wanted = if number == sys::WRITE { count } else { 1 };
        let admitted = request(shared, FILE_WRITE, [fd, 0, wanted]);
        if admitted < 0 {
            return admitted;
        }
        if number == sys::WRITE {
            arguments[2] = admitted as u64;
        }
    }
    // SAFETY: The caller guarantees it, and the count has not grown.
    let written = unless_exhausted(shared, unsafe { syscall(number, arguments) });
    // Linux reports a full disk as a short write first.
    if number == sys::WRITE && (0..arguments[2] as i64).contains(&written) {
        exhausted(shared, sys::ENOSPC);
    }
    if (1..JOURNAL_FILE.into()).contains(&written) && can_journal(shared, fd) {
        begin_journal_entry(shared, fd, written as u32 | JOURNAL_FILE);
    } else if written > 0 {
        request(shared, FILE_WRITE, [fd, 1, written as u64]);
    }
    written
}
