//! The properties of the running Linux that vary between Arm machines.

use crate::syscall::{self as sys, syscall};

unsafe extern "C" {
    safe fn getauxval(key: u64) -> u64;
}

/// Returns the size of a page.
pub fn page_bytes() -> u64 {
    const AT_PAGESZ: u64 = 6;
    getauxval(AT_PAGESZ)
}

/// Returns the width of the addresses that a process gets by default.
pub fn address_bits() -> u32 {
    // These bytes are on the main stack, which is at the end of user space.
    const AT_RANDOM: u64 = 25;
    u64::BITS - getauxval(AT_RANDOM).leading_zeros()
}

/// Returns whether a process can make its reads of the processor's time counter trap.
pub fn can_trap_counter() -> bool {
    const PR_GET_TSC: u64 = 25;
    let mut mode = 0_i32;
    // SAFETY: The kernel writes one `int`.
    unsafe { syscall(sys::PRCTL, [PR_GET_TSC, &raw mut mode as u64]) == 0 }
}
