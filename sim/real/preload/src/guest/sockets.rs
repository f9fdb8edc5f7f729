//! A fast path that serves frequent socket calls from shared memory, without waking the simulator.

use core::slice;
use core::sync::atomic::Ordering::Relaxed;

use super::scheduling::call;
use crate::abi::{
    EPOLL_EVENT_BYTES, JOURNAL_EPOLL, JOURNAL_READ, SharedFdFastPathState, SharedMemoryLayout,
    UNSUPPORTED_EPOLL_FLAGS,
};
use crate::syscall::{self as sys, Arguments};

const ENTRY_HEADER_BYTES: usize = 8;

/// Returns the cached state of `fd` if the journal has room for an entry with `payload` bytes.
pub(super) fn cached_descriptor(
    shared: &SharedMemoryLayout,
    fd: u64,
    payload: usize,
) -> Option<&SharedFdFastPathState> {
    let fits = shared.journal.free() >= ENTRY_HEADER_BYTES.saturating_add(payload);
    let descriptor = shared.descriptors.get(fd as u32 as usize);
    descriptor.filter(|_| fits && shared.cached.load(Relaxed))
}

pub(super) fn begin_journal_entry(shared: &SharedMemoryLayout, fd: u64, length: u32) {
    let header = u64::from(fd as u32) | u64::from(length) << 32;
    shared.journal.append(&header.to_le_bytes());
}

/// Carries out `read` or `recvfrom`.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn read(shared: &SharedMemoryLayout, number: u64, arguments: Arguments) -> i64 {
    let [fd, buffer, capacity, flags, ..] = arguments;
    if let Some(descriptor) = cached_descriptor(shared, fd, 0)
        && (number == sys::READ || flags as u32 == 0)
        && capacity > 0
        && buffer != 0
    {
        let start = descriptor.start.load(Relaxed);
        let count = u64::from(descriptor.end.load(Relaxed) - start).min(capacity) as u32;
        if count > 0 {
            // SAFETY: The caller's buffer holds at least `count` bytes.
            unsafe {
                (shared.read_ahead).read_to(start as usize, buffer as *mut u8, count as usize)
            };
            descriptor.start.store(start + count, Relaxed);
            begin_journal_entry(shared, fd, count | JOURNAL_READ);
            return count.into();
        }
        if descriptor.drained.load(Relaxed) {
            return -sys::EAGAIN;
        }
    }
    // SAFETY: The caller guarantees it.
    unsafe { call(shared, number, arguments) }
}

/// Carries out `write`, `sendto` or `writev`.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn write(shared: &SharedMemoryLayout, number: u64, arguments: Arguments) -> i64 {
    let [fd, buffer, count, ..] = arguments;
    // The simulator answers a null buffer with `EFAULT`, whereas a copy here would crash.
    if buffer == 0 {
        // SAFETY: The caller guarantees it.
        return unsafe { call(shared, number, arguments) };
    }
    let single = [[buffer, count]];
    let parts: &[[u64; 2]] = if number == sys::WRITEV && count as u32 > 0 {
        // SAFETY: The caller passes that many `struct iovec`, each an address and a length.
        unsafe { slice::from_raw_parts(buffer as *const _, count as u32 as usize) }
    } else {
        &single
    };
    let total: usize = parts.iter().map(|[_, length]| *length as usize).sum();
    if !cached_descriptor(shared, fd, total)
        .is_some_and(|descriptor| descriptor.writable.load(Relaxed))
    {
        // SAFETY: The caller guarantees it.
        return unsafe { call(shared, number, arguments) };
    }
    begin_journal_entry(shared, fd, total as u32);
    for &[address, length] in parts.iter().filter(|[_, length]| *length > 0) {
        // SAFETY: The caller passes that many readable bytes.
        unsafe { (shared.journal).append_from(address as *const u8, length as usize) };
    }
    total as i64
}

/// Returns the cached peer address of a connected socket, if the journal has room for `payload`.
fn cached_peer(shared: &SharedMemoryLayout, fd: u64, payload: usize) -> Option<u64> {
    Some(cached_descriptor(shared, fd, payload)?.peer.load(Relaxed)).filter(|peer| *peer != 0)
}

/// Carries out `getpeername`, which `ROLE` and `INFO` call for each replica.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn getpeername(shared: &SharedMemoryLayout, arguments: Arguments) -> i64 {
    const SOCKADDR_IN_BYTES: u32 = 16;
    let [fd, address, length, ..] = arguments;
    // SAFETY: The caller passes a `socklen_t` and a buffer of that many bytes.
    unsafe {
        if let Some(peer) = cached_peer(shared, fd, 0)
            && let Some(length) = (length as *mut u32).as_mut()
            && *length >= SOCKADDR_IN_BYTES
            && address != 0
        {
            (address as *mut [u64; 2]).write_unaligned([peer, 0]);
            *length = SOCKADDR_IN_BYTES;
            return 0;
        }
    }
    // SAFETY: The caller guarantees it.
    unsafe { call(shared, sys::GETPEERNAME, arguments) }
}

/// Carries out `epoll_ctl`, which the cluster bus calls twice for each packet that it sends.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn epoll_ctl(shared: &SharedMemoryLayout, arguments: Arguments) -> i64 {
    const EPOLL_CTL_MOD: u32 = 3;
    let [epoll, operation, fd, event, ..] = arguments;
    if operation as u32 == EPOLL_CTL_MOD
        && epoll as u32 != 0
        && epoll as u32 == shared.epoll.load(Relaxed)
        && cached_peer(shared, fd, EPOLL_EVENT_BYTES).is_some()
        && epoll as u32 == shared.descriptors[fd as u32 as usize].epoll.load(Relaxed)
        // SAFETY: The caller passes a `struct epoll_event`, which begins with its flags.
        && let Some(flags) = unsafe { (event as *const [u8; 4]).as_ref() }
        && u32::from_le_bytes(*flags) & UNSUPPORTED_EPOLL_FLAGS == 0
    {
        begin_journal_entry(shared, fd, EPOLL_EVENT_BYTES as u32 | JOURNAL_EPOLL);
        // SAFETY: The structure has that size, with any padding.
        unsafe { (shared.journal).append_from(event as *const u8, EPOLL_EVENT_BYTES) };
        return 0;
    }
    // SAFETY: The caller guarantees it.
    unsafe { call(shared, sys::EPOLL_CTL, arguments) }
}

/// Carries out `epoll_wait`.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn epoll_wait(shared: &SharedMemoryLayout, arguments: Arguments) -> i64 {
    // SAFETY: The caller guarantees it.
    let count = unsafe { call(shared, sys::EPOLL_PWAIT, arguments) };
    if count > 0 && arguments[1] == 0 {
        return -sys::EFAULT;
    }
    if count > 0 {
        let bytes = count as usize * EPOLL_EVENT_BYTES;
        // SAFETY: The simulator returns no more events than the caller's array holds.
        unsafe { shared.events.read_to(0, arguments[1] as *mut u8, bytes) };
    }
    count
}
