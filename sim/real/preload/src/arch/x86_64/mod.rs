//! The definitions for x86-64.

pub(crate) mod calls;
#[cfg(not(preload))]
mod tracing;

#[cfg(not(preload))]
pub use tracing::{Registers, cpuid};

/// The piece of code that a breakpoint replaces.
pub type CodeUnit = u8;
pub(crate) type AtomicCodeUnit = core::sync::atomic::AtomicU8;

/// `int3`
pub const BREAKPOINT: CodeUnit = 0xcc;
/// The distance from a breakpoint to the address that Linux reports for it.
pub const BREAKPOINT_ADVANCE: u64 = 1;
/// `syscall`
pub const SYSTEM_CALL: [u8; 2] = [0x0f, 0x05];

/// `EM_X86_64`
pub const ELF_MACHINE: u16 = 62;
/// The offset of `data` in `struct epoll_event`, which is packed.
pub const EPOLL_DATA_OFFSET: usize = 4;

/// The advice that `madvise` does not know on the simulated machine.
pub(crate) const ABSENT_ADVICE: Option<u32> = None;

/// Addresses shortly below and at the start of Linux's range for position-independent executables.
pub(crate) const BELOW_EXECUTABLES: u64 = 0x5500_0000_0000;
pub(crate) const EXECUTABLES: u64 = 0x5555_0000_0000;
pub(crate) const USER_SPACE_END: u64 = 0x7fff_ffff_f000;

/// Copies `count` bytes as if by a relaxed atomic load and store of each.
///
/// A plain copy would be a data race if another mapping of the same memory were in use. The
/// compiler assumes nothing about these accesses, and the processor makes each byte atomic.
///
/// # Safety
/// `from` must be valid for reading `count` bytes, and `to` for writing them.
pub(crate) unsafe fn copy_shared_bytes(from: *const u8, to: *mut u8, count: usize) {
    // SAFETY: The instruction touches only the two ranges, for which the caller vouches.
    unsafe {
        core::arch::asm!(
            "rep movsb",
            inout("rsi") from => _,
            inout("rdi") to => _,
            inout("rcx") count => _,
            options(nostack, preserves_flags),
        );
    }
}
