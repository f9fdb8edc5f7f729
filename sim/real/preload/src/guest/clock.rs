//! Answers a real server's clock calls with simulated time.

use core::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::scheduling::request;
use crate::abi::{SharedMemoryLayout, request::PREEMPTED};

const SECOND: u64 = 1_000_000_000;

/// The cost of one reading in nanoseconds. It ends loops that work until a time budget is spent.
const READING_NANOS: u64 = 20;

/// The processor time of the process, in nanoseconds. Only readings of it advance it, so it stands
/// still during a sleep.
static PROCESSOR_TIME: AtomicU64 = AtomicU64::new(0);

/// Advances the monotonic clock by `nanos` and returns it.
pub(super) fn advance(shared: &SharedMemoryLayout, nanos: u64) -> u64 {
    let now = shared.now.load(Relaxed) + nanos;
    shared.now.store(now, Relaxed);
    now
}

/// Returns the monotonic clock. A thread that polls for work reads it, so threads switch here.
pub(super) fn read(shared: &SharedMemoryLayout) -> u64 {
    match shared.readings_left.load(Relaxed) {
        0 => {}
        1 => {
            request(shared, PREEMPTED, []);
        }
        left => shared.readings_left.store(left - 1, Relaxed),
    }
    advance(shared, READING_NANOS + shared.clock_step.load(Relaxed))
}

fn wall_clock(shared: &SharedMemoryLayout) -> u64 {
    read(shared) + shared.wall_offset.load(Relaxed)
}

/// Stores `value` at `address` unless that is null.
///
/// # Safety
/// A non-null `address` must be valid for writing a `T`.
unsafe fn store<T>(address: u64, value: T) {
    if address != 0 {
        // SAFETY: The caller guarantees it.
        unsafe { (address as *mut T).write_unaligned(value) };
    }
}

/// # Safety
/// As for the system call.
pub(super) unsafe fn clock_gettime(shared: &SharedMemoryLayout, clock: u64, timespec: u64) -> i64 {
    const REALTIME: u32 = 0;
    const PROCESS_CPUTIME: u32 = 2;
    const THREAD_CPUTIME: u32 = 3;
    const REALTIME_COARSE: u32 = 5;
    const TAI: u32 = 11;
    let now = match clock as u32 {
        REALTIME | REALTIME_COARSE | TAI => wall_clock(shared),
        // A negative ID names the processor time of a given process or thread.
        PROCESS_CPUTIME | THREAD_CPUTIME | 0x8000_0000.. => {
            read(shared);
            PROCESSOR_TIME.fetch_add(READING_NANOS, Relaxed) + READING_NANOS
        }
        _ => read(shared),
    };
    // SAFETY: The caller passes a `struct timespec`.
    unsafe { store(timespec, [now / SECOND, now % SECOND]) };
    0
}

/// # Safety
/// As for the system call.
pub(super) unsafe fn gettimeofday(shared: &SharedMemoryLayout, timeval: u64, timezone: u64) -> i64 {
    let now = wall_clock(shared);
    // SAFETY: The caller passes a `struct timeval` and a `struct timezone`, or null.
    unsafe {
        store(timeval, [now / SECOND, now % SECOND / 1_000]);
        store(timezone, [0_i32; 2]);
    }
    0
}

/// # Safety
/// As for the system call.
pub(super) unsafe fn time(shared: &SharedMemoryLayout, result: u64) -> i64 {
    let seconds = (wall_clock(shared) / SECOND) as i64;
    // SAFETY: The caller passes a `time_t` or null.
    unsafe { store(result, seconds) };
    seconds
}
