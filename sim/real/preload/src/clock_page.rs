//! The page from which the vDSO of traced programs reads the virtual clock.

use std::sync::atomic::AtomicU64;

/// The nanoseconds by which each reading advances the clock, so that loops that poll it end.
/// It exceeds a microsecond, because runtimes such as .NET multiply their work until it takes one.
pub(crate) const STEP: u64 = 1_024;
/// The bit set of `CLOCK_PROCESS_CPUTIME_ID` and `CLOCK_THREAD_CPUTIME_ID`.
pub(crate) const PROCESSOR_CLOCKS: u32 = 1 << 2 | 1 << 3;
/// The bit set of `CLOCK_REALTIME`, its `COARSE` and `ALARM` variants, and `CLOCK_TAI`.
pub(crate) const WALL_CLOCKS: u32 = 1 | 1 << 5 | 1 << 8 | 1 << 11;

#[repr(C)]
pub(crate) struct ClockPage {
    pub(crate) now: AtomicU64,
    pub(crate) wall_offset: AtomicU64,
    /// The readings after which the running thread yields.
    pub(crate) readings_left: AtomicU64,
}
