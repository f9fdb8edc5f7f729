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

// SAFETY: No thread is special. Safe code can map one file twice, but every access to a
// `SharedMemoryLayout` is atomic, so two threads with a mapping each have no data race.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_mappings_of_one_file_share_their_bytes_and_stay_in_bounds() {
        let path = std::env::temp_dir().join(format!("rebound-channel-{}", std::process::id()));
        let file = File::create_new(&path).unwrap();
        std::fs::remove_file(path).unwrap();
        let [reader, first, second] = [(); 3].map(|()| SharedMemoryChannel::map(&file).unwrap());
        std::thread::scope(|scope| {
            for channel in [first, second] {
                scope.spawn(move || while channel.journal.append(&[7; 1_000]) {});
            }
        });
        let mut bytes = vec![0; reader.journal.used()];
        assert!(reader.journal.free() < 1_000 && reader.journal.read(0, &mut bytes));
        assert!(bytes.iter().all(|byte| *byte == 7));
    }
}
