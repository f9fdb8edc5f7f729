//! Opens files for a traced program, and lists directories.

use std::collections::VecDeque;
use std::os::fd::RawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use libc::AT_FDCWD;
use rustix::fs::FileType;
use rustix::io::Errno;

use super::LastSymlink;
use super::inodes::number_from_path;
use super::machine_files::descriptor_named;
use super::metadata::encode_directory_entry;
use crate::arch::Sysno;
use crate::calls::descriptors::open_emulated;
use crate::calls::{
    AwaitedKernelEvent, CallDisposition, CallHandler, CallResult, Caller, returning, system_calls,
};
use crate::error::unsupported;
use crate::files::{EmulatedFileKind, PAIRED};
use crate::memory::Address;
use crate::traced::TracedKernel;
use crate::traced::descriptors::DescriptorTarget;

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    system_calls! { kernel: TracedKernel;
        open(path, flags, mode) => kernel.open(AT_FDCWD, path, flags, mode),
        openat(at, path, flags, mode) => kernel.open(at, path, flags, mode),
        creat(path, mode) => {
            kernel.open(AT_FDCWD, path, libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC, mode)
        },
        memfd_create(name, flags) => kernel.create_memfd(name, flags),
        lseek(fd, offset, origin) => kernel.seek(fd, offset, origin),
        getdents64(fd, to, capacity) => kernel.read_directory(fd, to, capacity),
        flock(fd, operation) => kernel.flock(fd, operation),
    }
}

/// A real file or directory that a process has open.
#[derive(Clone, Debug)]
pub(in crate::traced) struct OpenRealFile {
    /// The virtual path by which it was opened.
    pub(super) path: PathBuf,
    pub(super) is_private: bool,
    pub(super) is_writable: bool,
    pub(super) is_appending: bool,
    pub(super) inode: u64,
    /// Shared by the copies that `dup` and `fork` make.
    pub(super) description: Arc<()>,
    /// The encoded entries that `getdents64` has not returned yet, once it has been called.
    unread_entries: Option<VecDeque<Vec<u8>>>,
}

impl OpenRealFile {
    fn new(path: PathBuf, inode: u64, is_private: bool, flags: i32) -> OpenRealFile {
        OpenRealFile {
            path,
            inode,
            is_private,
            is_writable: flags & libc::O_ACCMODE != libc::O_RDONLY,
            is_appending: flags & libc::O_APPEND != 0,
            description: Arc::default(),
            unread_entries: None,
        }
    }

    pub(in crate::traced) fn path(&self) -> &Path {
        &self.path
    }

    pub(in crate::traced) fn null_device() -> OpenRealFile {
        let path = Path::new("/dev/null");
        OpenRealFile::new(path.into(), number_from_path(path), false, libc::O_RDWR)
    }
}

impl TracedKernel {
    /// Returns the real file of a descriptor, or fails with `otherwise` for an emulated one.
    pub(super) fn real_file(
        &mut self,
        fd: RawFd,
        otherwise: Errno,
    ) -> Result<&mut OpenRealFile, Errno> {
        let target = self.process_mut().descriptors.get_mut(&fd);
        target.ok_or(Errno::BADF)?.real_mut().ok_or(otherwise)
    }

    /// Serves `open`. Linux opens a real file, or its private copy if the call may change it.
    fn open(&mut self, at: RawFd, path: Address, flags: i32, mode: u32) -> CallResult {
        // A repeated call that has opened a named pipe still waits for the other end.
        if let Some(fd) = self.progress().opened {
            return self.await_other_end(fd);
        }
        let path = self.read_path_at(at, path)?;
        let has = |wanted: i32| flags & wanted == wanted;
        // A path such as `/dev/stderr` may stand for an emulated file, which Linux cannot open.
        if let Some(fd) = descriptor_named(&path) {
            let command = if has(libc::O_CLOEXEC) {
                libc::F_DUPFD_CLOEXEC
            } else {
                libc::F_DUPFD
            };
            return self.duplicate(Sysno::fcntl, fd, [command, 0]);
        }

        if has(libc::O_CREAT) && path.as_os_str().as_bytes().ends_with(b"/") {
            return Err(Errno::ISDIR.into());
        }
        let is_exclusive = has(libc::O_CREAT | libc::O_EXCL);
        let last = if is_exclusive || has(libc::O_NOFOLLOW) {
            LastSymlink::Keep
        } else {
            LastSymlink::Follow
        };
        let file = self.resolve(path, last)?;
        if !has(libc::O_TRUNC) && flags & libc::O_ACCMODE != libc::O_WRONLY {
            // If this is one of the user's files, it is noted as read by the program.
            self.filesystem.on_opened(&file);
        }
        let changes = flags & (libc::O_ACCMODE | libc::O_TRUNC) != 0;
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
            Ok(FileType::RegularFile | FileType::Directory | FileType::Symlink) => {
                file.real_path.clone()
            }
            // `/dev/random` and `/dev/urandom` return bytes from the seed.
            Ok(FileType::CharacterDevice)
                if file.path.as_os_str().as_bytes().ends_with(b"random") =>
            {
                return open_emulated(self, EmulatedFileKind::Random, flags);
            }
            Ok(FileType::CharacterDevice) if file.host_path.starts_with("/dev") => {
                file.real_path.clone()
            }
            Ok(_) if has(libc::O_DIRECTORY) => return Err(Errno::NOTDIR.into()),
            Ok(FileType::Socket) => return Err(Errno::NXIO.into()),
            Ok(FileType::Fifo) => {
                let id = self
                    .files
                    .open_named_pipe(self.filesystem.inode_of(&file), flags)?;
                let fd = self.install_emulated(id, flags)?;
                return self.await_other_end(fd);
            }
            Ok(_) => return unsupported("open of a device"),
        };
        if has(libc::O_TRUNC) || file.metadata.is_none() {
            // If this file's lines are being reported, the remaining ones must be read first.
            self.before_truncation(&file.path);
        }
        let staged = self.shared.stage_string(real_path.as_os_str().as_bytes())?;
        let fd = self.execute_on_linux(
            Sysno::openat,
            [AT_FDCWD as u64, staged, flags as u64, mode.into()],
        )?;
        let is_private = file.is_private || real_path != file.host_path;
        let inode = match file.metadata {
            None => self.on_created(&file, None)?,
            Some(_) if has(libc::O_TMPFILE) => self.create_inode(None),
            Some(_) => self.filesystem.inode_of(&file),
        };
        if has(libc::O_TRUNC) && is_private && file.metadata.is_some() {
            self.on_file_changed(&file.path, inode, libc::IN_MODIFY);
        }
        returning(self.install(
            fd,
            DescriptorTarget::Real(OpenRealFile::new(file.path, inode, is_private, flags)),
        )?)
    }

    fn create_memfd(&mut self, name: Address, flags: u32) -> CallResult {
        let fd = self.execute_on_linux(Sysno::memfd_create, [name, flags.into()])?;
        let file = OpenRealFile::new(
            format!("/memfd:{fd}").into(),
            self.create_inode(None),
            true,
            libc::O_RDWR,
        );
        returning(self.install(fd, DescriptorTarget::Real(file))?)
    }

    pub(in crate::traced) fn on_real_file_closed(&mut self, file: OpenRealFile) {
        self.wake_lock_waiters();
        if file.is_writable && Arc::strong_count(&file.description) == 1 {
            self.on_file_changed(&file.path, file.inode, libc::IN_CLOSE_WRITE);
        }
    }

    /// Completes the `open` of a named pipe once its other end is open too.
    fn await_other_end(&mut self, fd: RawFd) -> CallResult {
        let id = self.emulated_file(fd)?.ok_or(Errno::BADF)?;
        if self.files.get(id).nonblocking || self.files.poll(id, PAIRED) != 0 {
            return returning(fd);
        }
        if self.interrupting_signal()?.is_some() {
            self.withdraw(fd)?;
        }
        self.progress().opened = Some(fd);
        self.block_restartable(AwaitedKernelEvent::Files(vec![(id, PAIRED)]))
    }

    fn seek(&mut self, fd: RawFd, offset: i64, origin: i32) -> CallResult {
        let file = self.real_file(fd, Errno::SPIPE)?;
        if offset == 0 && origin == libc::SEEK_SET {
            file.unread_entries = None;
        }
        self.read_real_file(fd)
    }

    /// Returns the encoded entries of a directory, starting with `.` and `..`.
    fn encode_directory(&self, path: &Path) -> VecDeque<Vec<u8>> {
        let filesystem = &self.filesystem;
        let host_path = filesystem.host_path(path);

        let dots = [(".", path), ("..", path.parent().unwrap_or(path))].map(|(name, path)| {
            let inode = filesystem.inode_of(&filesystem.locate(path.into()));
            encode_directory_entry(inode, name.as_ref(), libc::DT_DIR)
        });

        let entries = filesystem.list(&host_path).into_iter();
        let named = entries.map(|(name, (kind, real_number))| {
            let entry_type = if kind.is_dir() {
                libc::DT_DIR
            } else if kind.is_file() {
                libc::DT_REG
            } else if kind.is_symlink() {
                libc::DT_LNK
            } else {
                libc::DT_UNKNOWN
            };
            let inode =
                filesystem
                    .inodes
                    .number_of(&path.join(&name), &host_path.join(&name), real_number);
            encode_directory_entry(inode, &name, entry_type)
        });

        dots.into_iter().chain(named).collect()
    }

    fn read_directory(&mut self, fd: RawFd, to: Address, capacity: u32) -> CallResult {
        let file = self.real_file(fd, Errno::NOTDIR)?;
        let path = file.path.clone();
        let unread = file.unread_entries.take();
        let mut unread = unread.unwrap_or_else(|| self.encode_directory(&path));

        let mut bytes = Vec::new();
        while let Some(entry) = unread.front()
            && bytes.len() + entry.len() <= capacity as usize
        {
            bytes.extend(entry);
            unread.pop_front();
        }

        self.real_file(fd, Errno::NOTDIR)?.unread_entries = Some(unread);
        self.memory().write(to, &bytes)?;
        Ok(CallDisposition::Return(bytes.len() as i64))
    }
}
