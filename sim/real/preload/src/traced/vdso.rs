//! The virtual clock of traced programs, which they read through a replacement for the vDSO.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::sync::atomic::Ordering::Relaxed;

use crate::arch::{BREAKPOINT, SYSTEM_CALL};
use crate::clock_page::{ClockPage, STEP, WALL_CLOCKS};
use crate::spawn::checked;
use crate::syscall::{MMAP, MUNMAP, syscall};

const PAGE: u64 = 4_096;

unsafe extern "C" {
    safe static rebound_vdso: [u8; PAGE as usize];
}

/// The vDSO and its clock, at the start of a file that every traced process maps. Times are in
/// nanoseconds.
pub struct VirtualClockImage(*const ClockPage);

// SAFETY: No thread is special, and every access to the page is atomic.
unsafe impl Send for VirtualClockImage {}

impl VirtualClockImage {
    /// The length of the image.
    pub const BYTES: u64 = 2 * PAGE;
    /// The offset of a system call instruction that a breakpoint follows. It is written before any
    /// process maps the image, so no instruction cache can hold older bytes.
    pub const CALL_STUB: u64 = PAGE - 8;

    /// Returns the instructions at [`CALL_STUB`](Self::CALL_STUB).
    pub fn call_stub_code() -> Vec<u8> {
        [&SYSTEM_CALL[..], &BREAKPOINT.to_le_bytes()].concat()
    }

    /// Writes the image to `memory`, which should be a new memfd. The wall clock is `wall_offset`
    /// ahead of the monotonic clock.
    ///
    /// # Errors
    /// If the system has no memory for it.
    pub fn create(memory: &File, wall_offset: u64) -> io::Result<VirtualClockImage> {
        const READ_WRITE: u64 = 3;
        const MAP_SHARED: u64 = 1;
        memory.set_len(Self::BYTES)?;
        memory.write_all_at(&rebound_vdso, 0)?;
        memory.write_all_at(&Self::call_stub_code(), Self::CALL_STUB)?;
        let fd = memory.as_raw_fd() as u64;
        // SAFETY: The kernel picks an unused address, so no existing memory is affected.
        let address = unsafe { syscall(MMAP, [0, PAGE, READ_WRITE, MAP_SHARED, fd, PAGE]) };
        let image = VirtualClockImage(checked(address)? as *const ClockPage);
        image.page().wall_offset.store(wall_offset, Relaxed);
        Ok(image)
    }

    fn page(&self) -> &ClockPage {
        // SAFETY: The mapping is page-aligned and lives until `drop`. All fields are atomic.
        unsafe { &*self.0 }
    }

    /// Returns the monotonic clock.
    pub fn now(&self) -> u64 {
        self.page().now.load(Relaxed)
    }

    /// Makes the running thread yield once it has read the clock `count` times.
    pub fn yield_after(&self, count: u64) {
        self.page().readings_left.store(count, Relaxed);
    }

    /// Returns the monotonic clock, and advances it as the vDSO does.
    pub fn read(&self) -> u64 {
        self.advance(STEP);
        self.now()
    }

    /// Moves the monotonic clock forward by `nanos`.
    pub fn advance(&self, nanos: u64) {
        self.page().now.fetch_add(nanos, Relaxed);
    }

    /// Returns how far the clock with the ID `clock` is ahead of the monotonic clock.
    pub fn offset_of(&self, clock: i32) -> u64 {
        match WALL_CLOCKS.unbounded_shr(clock as u32) & 1 {
            0 => 0,
            _ => self.page().wall_offset.load(Relaxed),
        }
    }
}

impl Drop for VirtualClockImage {
    fn drop(&mut self) {
        // SAFETY: No reference into the mapping outlives `self`.
        unsafe { syscall(MUNMAP, [self.0 as u64, PAGE]) };
    }
}
