//! One-shot breakpoints in the server's code, which measure line coverage.
//!
//! A hit neither wakes the simulator nor reads the clock, and the table has its place in the shared
//! memory even when it is empty. The server therefore behaves the same with and without them.

use core::sync::atomic::Ordering::Relaxed;

use super::arch::replace_code;
use super::runtime;
use crate::abi::{SharedBreakpoint, SharedMemoryLayout};
use crate::arch::BREAKPOINT;
use crate::syscall::{self as sys, syscall};

fn address(breakpoint: &SharedBreakpoint, event_loop: u64) -> u64 {
    event_loop.wrapping_add_signed(breakpoint.offset.load(Relaxed).into())
}

/// Writes the breakpoints into the server's code. A forked child inherits those that are left.
///
/// # Safety
/// The table must be sorted, and each entry must be the start of an instruction of the program
/// whose `aeMain` is at `event_loop`. No other thread may be running.
pub(super) unsafe fn insert(shared: &SharedMemoryLayout, event_loop: u64) {
    const READ_WRITE_EXECUTE: u64 = 7;
    const PAGE_BYTES: u64 = 4_096;

    let breakpoints = shared.active_breakpoints();
    let (Some(first), Some(last)) = (breakpoints.first(), breakpoints.last()) else {
        return;
    };

    let start = address(first, event_loop) & !(PAGE_BYTES - 1);
    let length = address(last, event_loop) + 1 - start;
    // SAFETY: The call only adds a permission. The mapping is private, so the file stays as it is.
    if unsafe { syscall(sys::MPROTECT, [start, length, READ_WRITE_EXECUTE]) } < 0 {
        runtime::abort("this system forbids the writable code that line coverage needs\n");
    }

    for breakpoint in breakpoints {
        // SAFETY: The code is writable now, and `remove` restores it before its instruction runs.
        let original = unsafe { replace_code(address(breakpoint, event_loop), BREAKPOINT) };
        breakpoint.original.store(original, Relaxed);
    }
}

/// Records a hit of the breakpoint at `at` and restores its instruction. Returns `false` if the
/// trap is the server's own.
///
/// # Safety
/// [`insert`] must have been called with the same arguments.
pub(super) unsafe fn remove(shared: &SharedMemoryLayout, event_loop: u64, at: u64) -> bool {
    let breakpoints = shared.active_breakpoints();
    let Ok(index) = breakpoints.binary_search_by_key(&at, |entry| address(entry, event_loop))
    else {
        return false;
    };
    breakpoints[index].hit.store(true, Relaxed);
    let original = breakpoints[index].original.load(Relaxed);
    // SAFETY: `insert` has made the code writable, and only one thread runs at a time.
    unsafe { replace_code(at, original) };
    original != BREAKPOINT
}
