//! The descriptors of a server's emulated files. Linux assigns the lower ones, of real files.

use std::os::fd::RawFd;

use rebound_preload::abi::{FIRST_VIRTUAL_FD, MAX_FDS};
use rustix::io::Errno;

use super::EmulatedKernel;
use crate::calls::{CallResult, SUCCESS};
use crate::files::FileId;

impl EmulatedKernel {
    pub(super) fn file_at(&self, fd: RawFd) -> Result<FileId, Errno> {
        let index = (fd as usize).wrapping_sub(FIRST_VIRTUAL_FD);
        let entry = self.processes[&self.current_pid].descriptors.get(index);
        entry.copied().flatten().ok_or(Errno::BADF)
    }

    /// Gives a file the lowest free descriptor.
    pub(super) fn install(&mut self, id: FileId) -> Result<RawFd, Errno> {
        let descriptors = &mut self.process(self.current_pid).descriptors;
        let free = descriptors.iter().position(Option::is_none);
        let index = free.unwrap_or(descriptors.len());
        let fd = FIRST_VIRTUAL_FD + index;
        if fd == MAX_FDS {
            self.files.release(id);
            return Err(Errno::MFILE);
        }
        descriptors.resize(descriptors.len().max(index + 1), None);
        descriptors[index] = Some(id);
        // The guest's cache describes only the server's own descriptors.
        self.files.get(id).server_fd = (self.current_pid == self.server_pid).then_some(fd);
        self.files.notify(id);
        Ok(fd as RawFd)
    }

    pub(super) fn close(&mut self, fd: RawFd) -> CallResult {
        let id = self.file_at(fd)?;
        let fd = fd as usize;
        self.process(self.current_pid).descriptors[fd - FIRST_VIRTUAL_FD] = None;
        if self.current_pid == self.server_pid {
            self.files.get(id).server_fd = None;
            self.forget_descriptor(fd);
        }
        self.files.release(id);
        SUCCESS
    }
}
