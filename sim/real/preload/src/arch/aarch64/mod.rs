//! The definitions for Arm64.

pub(crate) mod calls;
mod counter;
#[cfg(not(preload))]
mod tracing;

pub use counter::{SERVER_TICK_NANOS, emulate_counter};
#[cfg(not(preload))]
pub use tracing::Registers;

/// The piece of code that a breakpoint replaces: one instruction.
pub type CodeUnit = u32;
pub(crate) type AtomicCodeUnit = core::sync::atomic::AtomicU32;

/// `brk 0`
pub const BREAKPOINT: CodeUnit = 0xd420_0000;
/// The distance from a breakpoint to the address that Linux reports for it.
pub const BREAKPOINT_ADVANCE: u64 = 0;
/// `svc 0`
pub const SYSTEM_CALL: [u8; 4] = 0xd400_0001_u32.to_le_bytes();

/// `EM_AARCH64`
pub const ELF_MACHINE: u16 = 183;
/// The offset of `data` in `struct epoll_event`.
pub const EPOLL_DATA_OFFSET: usize = 8;

/// The advice that `madvise` does not know on the simulated machine: `MADV_FREE`. With it, Valkey's
/// `checkLinuxMadvFreeForkBug` would fork at start-up, and exit because `/proc/self/smaps` is hidden.
/// Allocators fall back to `MADV_DONTNEED`.
pub(crate) const ABSENT_ADVICE: Option<u32> = Some(8);

/// Addresses shortly below and at the start of Linux's range for position-independent executables.
pub(crate) const BELOW_EXECUTABLES: u64 = 0xaaaa_0000_0000;
pub(crate) const EXECUTABLES: u64 = 0xaaab_0000_0000;
pub(crate) const USER_SPACE_END: u64 = 1 << 48;

/// Copies `count` bytes as if by a relaxed atomic load and store of each.
///
/// A plain copy would be a data race if another mapping of the same memory were in use. The
/// compiler assumes nothing about these accesses, and the processor makes each byte atomic.
///
/// # Safety
/// `from` must be valid for reading `count` bytes, and `to` for writing them.
pub(crate) unsafe fn copy_shared_bytes(from: *const u8, to: *mut u8, count: usize) {
    // SAFETY: The loops touch only the two ranges, for which the caller vouches.
    unsafe {
        core::arch::asm!(
            "2:",
            "cmp {count}, 16",
            "b.lo 3f",
            "ldp {low}, {high}, [{from}], 16",
            "stp {low}, {high}, [{to}], 16",
            "sub {count}, {count}, 16",
            "b 2b",
            "3:",
            "cbz {count}, 4f",
            "ldrb {low:w}, [{from}], 1",
            "strb {low:w}, [{to}], 1",
            "sub {count}, {count}, 1",
            "b 3b",
            "4:",
            from = inout(reg) from => _,
            to = inout(reg) to => _,
            count = inout(reg) count => _,
            low = out(reg) _,
            high = out(reg) _,
            options(nostack),
        );
    }
}
