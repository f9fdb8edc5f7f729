//! Reads the ends of the files to which a program appends.
//!
//! A program may append in every turn, so these files stay open. A read then takes one system call,
//! where looking up the path again would take eight.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use rustix::io::Errno;

use super::OverlayFileSystem;

/// Bounds the descriptors that a machine holds in the simulator.
const MAX_OPEN_TAILS: usize = 4;

impl OverlayFileSystem {
    /// Returns the regular file at a virtual path, open for reading.
    pub(super) fn open_tail(&mut self, path: &Path) -> io::Result<&File> {
        if !self.tails.contains_key(path.as_os_str()) {
            let located = self.locate(path.to_owned());
            if !located.metadata()?.is_file() {
                return Err(Errno::INVAL.into());
            }
            if self.tails.len() == MAX_OPEN_TAILS {
                self.tails.clear();
            }
            self.tails
                .insert(path.into(), File::open(&located.real_path)?);
        }
        Ok(&self.tails[path.as_os_str()])
    }

    /// Returns at most `limit` bytes of the file at a virtual path, from `offset` on.
    pub(super) fn read_tail(
        &mut self,
        path: &Path,
        offset: u64,
        limit: usize,
    ) -> io::Result<Vec<u8>> {
        let file = self.open_tail(path)?;
        let mut bytes = Vec::new();
        let mut chunk = [0; 4_096];
        loop {
            let count = file.read_at(&mut chunk, offset + bytes.len() as u64)?;
            bytes.extend_from_slice(&chunk[..count]);
            // A regular file gives a short read only at its end.
            if count < chunk.len() || bytes.len() >= limit {
                bytes.truncate(limit);
                return Ok(bytes);
            }
        }
    }
}
