//! Moves a descriptor from one of the user's files to its private copy.

use std::os::fd::RawFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::io::Errno;

use super::LastSymlink;
use crate::arch::Sysno;
use crate::error::{CallError, unsupported};
use crate::procfs::field;
use crate::traced::TracedKernel;

/// The state that Linux keeps for a real descriptor.
#[derive(Copy, Clone)]
pub(in crate::traced) struct DescriptorState {
    pub(super) offset: u64,
    flags: i32,
    pub(in crate::traced) close_on_exec: bool,
}

impl DescriptorState {
    fn close_on_exec_flag(self) -> u64 {
        libc::O_CLOEXEC as u64 * u64::from(self.close_on_exec)
    }
}

impl TracedKernel {
    /// Returns the path through which the simulator reaches a real descriptor.
    pub(in crate::traced) fn real_link(&self, fd: RawFd) -> PathBuf {
        self.process().real_proc_path(&format!("fd/{fd}"))
    }

    pub(in crate::traced) fn descriptor_state(&self, fd: RawFd) -> io::Result<DescriptorState> {
        let text = fs::read_to_string(self.process().real_proc_path(&format!("fdinfo/{fd}")))?;
        let (offset, flags) = field(&text, "pos", 10)
            .zip(field(&text, "flags", 8))
            .ok_or(Errno::BADF)?;
        Ok(DescriptorState {
            offset,
            flags: flags as i32 & (libc::O_ACCMODE | libc::O_APPEND | libc::O_NONBLOCK),
            close_on_exec: flags as i32 & libc::O_CLOEXEC != 0,
        })
    }

    /// Opens a real path in the current process, with the flags and the offset of another descriptor.
    pub(in crate::traced) fn open_like(
        &mut self,
        real_path: &Path,
        state: DescriptorState,
    ) -> Result<i64, CallError> {
        let path = self.shared.stage_string(real_path.as_os_str().as_bytes())?;
        let fd = self.execute_on_linux(
            Sysno::openat,
            [
                libc::AT_FDCWD as u64,
                path,
                state.flags as u64 | state.close_on_exec_flag(),
            ],
        )?;
        self.execute_on_linux(
            Sysno::lseek,
            [fd as u64, state.offset, libc::SEEK_SET as u64],
        )?;
        Ok(fd)
    }

    /// Makes a descriptor see the changes to its file, if that has been copied since it was opened.
    pub(in crate::traced) fn follow_private_copy(&mut self, fd: RawFd) -> Result<(), CallError> {
        let file = self.real_file(fd, Errno::SPIPE)?;
        let original = (!file.is_private).then_some(file.inode);
        let Some(copy) = original.and_then(|inode| self.filesystem.inodes.copy_of(inode)) else {
            return Ok(());
        };
        let state = self.descriptor_state(fd)?;
        let temporary = self.open_like(&copy, state)? as u64;
        self.execute_on_linux(
            Sysno::dup3,
            [temporary, fd as u64, state.close_on_exec_flag()],
        )?;
        self.execute_on_linux(Sysno::close, [temporary])?;
        self.real_file(fd, Errno::SPIPE)?.is_private = true;
        Ok(())
    }

    /// Makes a descriptor refer to a file that the program may change.
    pub(super) fn make_private(&mut self, fd: RawFd) -> Result<(), CallError> {
        let file = self.real_file(fd, Errno::INVAL)?.clone();
        if !file.is_private
            && !self
                .filesystem
                .inodes
                .copies
                .get_mut()
                .contains_key(&file.inode)
        {
            self.filesystem
                .copy_up(&self.resolve(file.path, LastSymlink::Keep)?)?;
        }
        self.follow_private_copy(fd)?;
        if !self.real_file(fd, Errno::INVAL)?.is_private {
            return unsupported("a lock or a change of mode on a file that has been replaced");
        }
        Ok(())
    }
}
