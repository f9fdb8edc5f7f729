//! Opens real files for a traced program, and serves the calls on their descriptors.

use std::collections::VecDeque;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::FileType;
use rustix::io::Errno;
use syscalls::Sysno;

use super::LastSymlink;
use super::machine_files::descriptor_named;
use super::metadata::{encode_directory_entry, stat_of_emulated_file, stat_of_real_file};
use crate::files::EmulatedFileKind;
use crate::traced::TracedKernel;
use crate::traced::calls::{
    CallDisposition, PASS_TO_LINUX, SUCCESS, TracedCallResult, unsupported,
};
use crate::traced::descriptors::DescriptorTarget;
use crate::traced::error::TracedCallError;

/// A real file or directory that a process has open.
#[derive(Clone, Debug)]
pub(in crate::traced) struct OpenRealFile {
    /// The virtual path by which it was opened.
    pub(super) path: PathBuf,
    pub(super) is_private: bool,
    /// The encoded entries that `getdents64` has not returned yet, once it has been called.
    unread_entries: Option<VecDeque<Vec<u8>>>,
}

impl OpenRealFile {
    pub(in crate::traced) fn new(path: PathBuf, is_private: bool) -> OpenRealFile {
        OpenRealFile {
            path,
            is_private,
            unread_entries: None,
        }
    }
}

impl TracedKernel {
    /// Returns the real file of a descriptor, or fails with `otherwise` for an emulated one.
    pub(super) fn real_file(
        &mut self,
        fd: u64,
        otherwise: Errno,
    ) -> Result<&mut OpenRealFile, Errno> {
        match self
            .process_mut()
            .descriptors
            .get_mut(&(fd as i32))
            .ok_or(Errno::BADF)?
        {
            DescriptorTarget::Real(file) => Ok(file),
            DescriptorTarget::Emulated(_) => Err(otherwise),
        }
    }

    pub(super) fn open(&mut self, path: PathBuf, flags: u64, mode: u64) -> TracedCallResult {
        let has = |wanted: i32| flags as i32 & wanted == wanted;
        if let Some(fd) = descriptor_named(&path) {
            let command = if has(libc::O_CLOEXEC) {
                libc::F_DUPFD_CLOEXEC
            } else {
                libc::F_DUPFD
            };
            return self.duplicate(Sysno::fcntl, [fd, command as u64, 0, 0, 0, 0]);
        }
        self.refresh_process_file(&path)?;
        let is_exclusive = has(libc::O_CREAT | libc::O_EXCL);
        let last = if is_exclusive || has(libc::O_NOFOLLOW) {
            LastSymlink::Keep
        } else {
            LastSymlink::Follow
        };
        let file = self.resolve(path, last)?;
        let changes = flags as i32 & (libc::O_ACCMODE | libc::O_TRUNC) != 0;
        let real_path = match file
            .metadata()
            .map(|real| FileType::from_raw_mode(real.mode()))
        {
            Ok(_) if is_exclusive => return Err(Errno::EXIST.into()),
            Err(_) if has(libc::O_CREAT) => {
                // An empty file takes space too.
                self.filesystem.count_written_bytes(4_096)?;
                self.filesystem.prepare_new(&file)?
            }
            Err(errno) => return Err(errno.into()),
            Ok(FileType::RegularFile | FileType::Directory) if changes => {
                self.filesystem.copy_up(&file)?
            }
            Ok(FileType::RegularFile | FileType::Directory | FileType::Symlink) => file.real_path,
            Ok(FileType::CharacterDevice)
                if file.path.as_os_str().as_bytes().ends_with(b"random") =>
            {
                return self.open_emulated(EmulatedFileKind::Random, flags);
            }
            Ok(FileType::CharacterDevice) if file.host_path.starts_with("/dev") => file.real_path,
            Ok(_) => return unsupported("open of a named pipe or a device"),
        };
        let staged = self.shared.stage_string(real_path.as_os_str().as_bytes())?;
        let fd = self.execute_on_linux(Sysno::open, [staged, flags, mode])?;
        let is_private = file.is_private || real_path != file.host_path;
        Ok(self.install(
            fd,
            DescriptorTarget::Real(OpenRealFile::new(file.path, is_private)),
        ))
    }

    pub(super) fn create_memfd(&mut self, arguments: [u64; 6]) -> TracedCallResult {
        let fd = self.execute_on_linux(Sysno::memfd_create, arguments)?;
        let file = OpenRealFile::new(format!("/memfd:{fd}").into(), true);
        Ok(self.install(fd, DescriptorTarget::Real(file)))
    }

    pub(super) fn fstat(&self, fd: u64, to: u64) -> TracedCallResult {
        let stat = match self.descriptor(fd)? {
            DescriptorTarget::Emulated(id) => stat_of_emulated_file(*id, self.file_type(*id)),
            DescriptorTarget::Real(file) => {
                let real =
                    fs::metadata(self.process().real_proc_path(&format!("fd/{}", fd as i32)))?;
                stat_of_real_file(&file.path, &real, file.is_private)
            }
        };
        self.succeed_with(to, &stat)
    }

    pub(super) fn seek(&mut self, [fd, offset, origin, ..]: [u64; 6]) -> TracedCallResult {
        let file = self.real_file(fd, Errno::SPIPE)?;
        if (offset, origin as i32) == (0, libc::SEEK_SET) {
            file.unread_entries = None;
        }
        PASS_TO_LINUX
    }

    fn encode_directory(&self, path: &Path) -> VecDeque<Vec<u8>> {
        let listed = self.filesystem.list(&self.filesystem.host_path(path));
        let named = listed
            .iter()
            .map(|(name, kind)| match (kind.is_dir(), kind.is_file()) {
                (true, _) => (&**name, libc::DT_DIR),
                (_, true) => (&**name, libc::DT_REG),
                _ => (&**name, libc::DT_UNKNOWN),
            });
        ([".", ".."]
            .into_iter()
            .map(|name| (name.as_ref(), libc::DT_DIR)))
        .chain(named)
        .map(|(name, kind)| encode_directory_entry(path, name, kind))
        .collect()
    }

    pub(super) fn read_directory(&mut self, [fd, to, capacity, ..]: [u64; 6]) -> TracedCallResult {
        let file = self.real_file(fd, Errno::NOTDIR)?;
        let (path, unread) = (file.path.clone(), file.unread_entries.take());
        let (mut unread, mut bytes) = (
            unread.unwrap_or_else(|| self.encode_directory(&path)),
            Vec::new(),
        );
        while let Some(entry) = unread.front()
            && bytes.len() + entry.len() <= capacity as u32 as usize
        {
            bytes.extend(entry);
            unread.pop_front();
        }
        self.real_file(fd, Errno::NOTDIR)?.unread_entries = Some(unread);
        self.memory().write(to, &bytes)?;
        Ok(CallDisposition::Return(bytes.len() as i64))
    }

    /// Executes a non-blocking request for a lock. If the program `waits`, it polls for the lock.
    pub(in crate::traced) fn lock_file(
        &mut self,
        number: Sysno,
        arguments: [u64; 3],
        waits: bool,
    ) -> TracedCallResult {
        const RETRY_NANOS: u64 = 1_000_000;
        // A real lock on a file that is not private would connect runs with each other.
        if !self.real_file(arguments[0], Errno::INVAL)?.is_private {
            return SUCCESS;
        }
        match self.execute_on_linux(number, arguments) {
            Err(TracedCallError::Errno(Errno::AGAIN)) if waits => {
                self.shared.clock.advance(RETRY_NANOS);
                Ok(CallDisposition::Yield(self.thread().rewind_call()))
            }
            result => result.map(CallDisposition::Return),
        }
    }
}
