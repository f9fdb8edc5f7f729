//! The simulator's mapping of the shared memory.

use std::fs::File;
use std::io;
use std::ops::Deref;
use std::os::fd::AsRawFd;

use crate::abi::Shared;
use crate::syscall::{MMAP, MUNMAP, syscall};

const BYTES: u64 = size_of::<Shared>() as u64;

/// An owned mapping of one server's [`Shared`] memory.
pub struct Channel(*const Shared);

// SAFETY: A `Channel` is the only owner of its mapping in this process, and no thread is special.
unsafe impl Send for Channel {}

impl Channel {
    /// Resizes `memory`, which should be a new memfd, and maps it.
    ///
    /// # Errors
    /// If the system has no memory for it.
    pub fn map(memory: &File) -> io::Result<Channel> {
        const READ_WRITE: u64 = 3;
        const MAP_SHARED: u64 = 1;
        memory.set_len(BYTES)?;
        let fd = memory.as_raw_fd() as u64;
        // SAFETY: The kernel picks an unused address, so no existing memory is affected.
        let address = unsafe { syscall(MMAP, [0, BYTES, READ_WRITE, MAP_SHARED, fd]) };
        if address < 0 {
            return Err(io::Error::from_raw_os_error(-address as i32));
        }
        Ok(Channel(address as *const Shared))
    }
}

impl Deref for Channel {
    type Target = Shared;

    fn deref(&self) -> &Shared {
        // SAFETY: The mapping is page-aligned and lives until `drop`. Every field has interior
        // mutability and is valid when zeroed.
        unsafe { &*self.0 }
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        // SAFETY: No reference into the mapping outlives `self`.
        unsafe { syscall(MUNMAP, [self.0 as u64, BYTES]) };
    }
}
