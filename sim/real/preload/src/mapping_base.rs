//! Fixes the address from which Linux places mappings, for a process under `ulimit -v`.
//!
//! Such a process cannot reserve everything above [`CEILING`]. Without randomization, however, the
//! base of its mappings lies one stack limit below the end of user space (`mmap_base` in
//! Linux). A huge stack limit therefore brings the base near the ceiling.

use crate::layout::{CEILING, HEADROOM_BYTES, STACK_BYTES, USER_SPACE_END};
use crate::syscall::{self as sys, syscall};

const RLIMIT_STACK: u64 = 3;
const RLIMIT_AS: u64 = 9;
const LOWERING_STACK_LIMIT: u64 = USER_SPACE_END - CEILING - HEADROOM_BYTES;

/// The base of the mappings in a spawned process.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum MappingBase {
    /// Virtual memory is unlimited, so the loader can reserve the base wherever it is.
    Reserved,
    /// Within [`HEADROOM_BYTES`] of the ceiling, which gives the same addresses as `Reserved`.
    Lowered,
    /// Fixed, but a hard limit on the stack keeps it far above the ceiling.
    High,
    /// The system forbids `personality`.
    Random,
}

impl MappingBase {
    /// Returns the base that the children of this process get.
    pub fn of_children() -> MappingBase {
        let ([address_space, _], [_, hard_stack]) = (limits(RLIMIT_AS), limits(RLIMIT_STACK));
        if address_space == u64::MAX {
            return MappingBase::Reserved;
        }

        // The change only tests whether randomization can be disabled, and is undone at once.
        let Some(previous) = disable_randomization() else {
            return MappingBase::Random;
        };
        swap_personality(previous);

        if hard_stack < LOWERING_STACK_LIMIT {
            MappingBase::High
        } else {
            MappingBase::Lowered
        }
    }
}

/// Sets the base for the caller's next `exec`. It makes only raw system calls.
pub(crate) fn prepare_exec() {
    let is_lowered = MappingBase::of_children() == MappingBase::Lowered;
    // With an unlimited stack, Linux would put the base below the ceiling.
    let stack = [if is_lowered {
        LOWERING_STACK_LIMIT
    } else {
        STACK_BYTES
    }; 2];
    // SAFETY: The kernel reads a `struct rlimit`.
    unsafe { syscall(sys::SETRLIMIT, [RLIMIT_STACK, stack.as_ptr() as u64]) };
    // Even if virtual memory is unlimited now, a wrapper script may limit it.
    disable_randomization();
}

/// Returns the soft and the hard limit.
pub(crate) fn limits(resource: u64) -> [u64; 2] {
    let mut limits = [u64::MAX; 2];
    // SAFETY: The kernel writes a `struct rlimit`.
    unsafe { syscall(sys::GETRLIMIT, [resource, &raw mut limits as u64]) };
    limits
}

/// Returns the previous personality, unless the system forbids the change.
fn disable_randomization() -> Option<u64> {
    const ADDR_NO_RANDOMIZE: u64 = 0x4_0000;
    swap_personality(ADDR_NO_RANDOMIZE)
}

fn swap_personality(flags: u64) -> Option<u64> {
    // SAFETY: The call only changes an attribute of the calling thread.
    unsafe { syscall(sys::PERSONALITY, [flags]) }
        .try_into()
        .ok()
}
