//! The address space of every simulated process, from low to high addresses.
//!
//! All of it lies in the range that Linux uses for position-independent executables, because the
//! sanitizers leave that range to the program.

use crate::arch;

/// The memory that traced processes share. Linux puts nothing of a new process here.
pub const SHARED_MEMORY: u64 = arch::BELOW_EXECUTABLES;
/// The size of that memory.
pub const SHARED_MEMORY_BYTES: u64 = 4 << 20;
/// A position-independent executable, which its heap follows.
pub const EXECUTABLE: u64 = arch::EXECUTABLES;
/// The dynamic loader.
pub const INTERPRETER: u64 = EXECUTABLE + (40 << 30);
/// Shared libraries.
pub const LIBRARY_AREA: MappingArea = MappingArea {
    start: INTERPRETER + (4 << 30),
    bytes: 64 << 30,
};
/// Large allocations, such as the stacks of threads.
pub const ALLOCATION_AREA: MappingArea = MappingArea {
    start: LIBRARY_AREA.range().end,
    bytes: 960 << 30,
};
/// The end of the main thread's stack. Everything above it is reserved, so Linux places the
/// remaining mappings downwards from the stack, and not from its random base.
pub const CEILING: u64 = ALLOCATION_AREA.range().end + (64 << 30);
/// The default size of the main thread's stack.
pub const STACK_BYTES: u64 = 8 << 20;
/// Under `ulimit -v`, the room above [`CEILING`] for the libraries that Linux itself loads.
pub const HEADROOM_BYTES: u64 = 128 << 20;
/// The end of the addresses that Linux gives a process by default.
pub const USER_SPACE_END: u64 = arch::USER_SPACE_END;

pub(crate) const HUGE_PAGE_BYTES: u64 = 2 << 20;

/// A range in which Rebound chooses the addresses of mapped files and of large allocations.
///
/// Linux would align some of them to huge pages, depending on its version and on the file system.
/// The size of a file such as `/etc/ld.so.cache` would also move all later mappings.
#[derive(Copy, Clone, Debug)]
pub struct MappingArea {
    start: u64,
    bytes: u64,
}

impl MappingArea {
    /// Returns its addresses.
    pub const fn range(self) -> core::ops::Range<u64> {
        self.start..self.start + self.bytes
    }

    /// Returns the address to suggest to `mmap` for `length` bytes, and advances `offset` past them.
    ///
    /// The offset wraps around. If the address is still in use then, Linux chooses another.
    pub fn next_hint(self, offset: &mut u64, length: u64) -> u64 {
        let hint = self.start + *offset;
        *offset = (*offset + length.min(self.bytes).next_multiple_of(HUGE_PAGE_BYTES)) % self.bytes;
        hint
    }
}
