//! The simulator's end of the shared memory through which a real server forwards system calls.

use std::fs::File;
use std::io;
use std::ops::Deref;
use std::os::fd::AsRawFd;

use crate::abi::SharedMemoryLayout;
use crate::syscall::{MMAP, MUNMAP, syscall};

const BYTES: u64 = size_of::<SharedMemoryLayout>() as u64;

/// An owned mapping of one server's [`SharedMemoryLayout`] memory.
pub struct SharedMemoryChannel(*const SharedMemoryLayout);

// SAFETY: A `SharedMemoryChannel` is the only owner of its mapping in this process, and no thread is special.
unsafe impl Send for SharedMemoryChannel {}

impl SharedMemoryChannel {
    /// Resizes `memory`, which should be a new memfd, and maps it.
    ///
    /// # Errors
    /// If the system has no memory for it.
    pub fn map(memory: &File) -> io::Result<SharedMemoryChannel> {
        const READ_WRITE: u64 = 3;
        const MAP_SHARED: u64 = 1;
        memory.set_len(BYTES)?;
        let fd = memory.as_raw_fd() as u64;
        // SAFETY: The kernel picks an unused address, so no existing memory is affected.
        let address = unsafe { syscall(MMAP, [0, BYTES, READ_WRITE, MAP_SHARED, fd]) };
        if address < 0 {
            return Err(io::Error::from_raw_os_error(-address as i32));
        }
        Ok(SharedMemoryChannel(address as *const SharedMemoryLayout))
    }
}

impl Deref for SharedMemoryChannel {
    type Target = SharedMemoryLayout;

    fn deref(&self) -> &SharedMemoryLayout {
        // SAFETY: The mapping is page-aligned and lives until `drop`. Every field has interior
        // mutability and is valid when zeroed.
        unsafe { &*self.0 }
    }
}

impl Drop for SharedMemoryChannel {
    fn drop(&mut self) {
        // SAFETY: No reference into the mapping outlives `self`.
        unsafe { syscall(MUNMAP, [self.0 as u64, BYTES]) };
    }
}
