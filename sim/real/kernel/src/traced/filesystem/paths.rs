//! Reads and resolves the paths that a traced program names.

use std::ffi::OsString;
use std::os::fd::RawFd;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::io::Errno;

use super::LastSymlink::{self, Follow};
use super::{ResolvedPath, WORKING_DIRECTORY};
use crate::calls::Caller;
use crate::memory::Address;
use crate::traced::TracedKernel;
use crate::traced::descriptors::DescriptorTarget;

impl TracedKernel {
    /// Returns the virtual path of a directory descriptor, which may be `AT_FDCWD`.
    pub(super) fn directory_of(&self, fd: RawFd) -> Result<&Path, Errno> {
        if fd == libc::AT_FDCWD {
            return Ok(&self.process().working_directory);
        }
        match self.descriptor(fd)? {
            DescriptorTarget::Real(file) => Ok(&file.path),
            DescriptorTarget::Emulated(_) => Err(Errno::NOTDIR),
        }
    }

    pub(super) fn read_path(&self, address: Address) -> io::Result<PathBuf> {
        match self.memory().read_string(address)? {
            bytes if bytes.is_empty() => Err(Errno::NOENT.into()),
            bytes => Ok(OsString::from_vec(bytes).into()),
        }
    }

    /// Reads a path that is relative to a directory descriptor, and makes it absolute.
    pub(super) fn read_path_at(&self, directory: RawFd, address: Address) -> io::Result<PathBuf> {
        let path = self.read_path(address)?;
        if path.starts_with("/proc")
            && let Ok(entry) = path.strip_prefix(format!("/proc/{}", self.current_pid))
        {
            return Ok(Path::new("/proc/self").join(entry));
        }
        Ok(if path.is_absolute() {
            path
        } else {
            self.directory_of(directory)?.join(path)
        })
    }

    pub(super) fn resolve(&self, path: PathBuf, last: LastSymlink) -> io::Result<ResolvedPath> {
        if self.is_hidden_from_server(&path) {
            return Err(Errno::NOENT.into());
        }
        let path = self.substitute_own_oom_score(path);
        let path = self.substitute_mount_table(path);
        self.refresh_process_files(&path)?;
        self.filesystem
            .resolve(&self.substitute_own_executable(path), last)
    }

    pub(super) fn resolve_at(
        &self,
        directory: RawFd,
        path: Address,
        last: LastSymlink,
    ) -> io::Result<ResolvedPath> {
        self.resolve(self.read_path_at(directory, path)?, last)
    }

    /// Resolves a path as the process that ran last sees it.
    fn resolve_for_last_process(&self, path: &Path) -> io::Result<ResolvedPath> {
        let process = self.processes.get(&self.current_pid);
        let directory = process.map_or(Path::new(WORKING_DIRECTORY), |process| {
            &process.working_directory
        });
        self.filesystem.resolve(&directory.join(path), Follow)
    }

    /// Returns the canonical real path of a file that is writable and outlasts the machine.
    pub fn lasting_path(&self, path: &Path) -> Option<PathBuf> {
        let file = self.resolve_for_last_process(path).ok()?;
        let lasts = match self.filesystem.volume_of(&file.host_path) {
            Some(volume) => !volume.is_read_only,
            None => file.is_private && self.filesystem.visible.is_some(),
        };
        lasts.then(|| self.filesystem.copy_up(&file).ok()?.canonicalize().ok())?
    }

    pub fn is_mounted(&self, path: &Path) -> bool {
        self.filesystem
            .volume_of(&self.filesystem.host_path(path))
            .is_some()
    }

    /// Reads a regular file as the process that ran last sees it.
    pub fn read_file(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.resolve_for_last_process(path)?;
        if !file.metadata()?.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        fs::read(file.real_path)
    }
}
