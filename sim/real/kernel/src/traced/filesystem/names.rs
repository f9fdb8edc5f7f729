//! The calls that create, read, move and remove the names of files.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::RawFd;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{FileType, Mode, mknodat};
use rustix::io::Errno;

use super::LastSymlink::{Follow, Keep};
use super::ResolvedPath;
use super::inodes::ChangedAttributes;
use super::machine_files::descriptor_named;
use crate::calls::{CallHandler, CallResult, Caller, SUCCESS, returning, system_calls};
use crate::error::{CallError, unsupported};
use crate::memory::Address;
use crate::procfs::field;
use crate::traced::TracedKernel;

/// A directory's descriptor, and the address of a path that is relative to it.
type PathAt = (RawFd, Address);

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    use libc::{AT_FDCWD as CWD, AT_REMOVEDIR};
    system_calls! { kernel: TracedKernel;
        chdir(path) => kernel.change_directory(kernel.read_path_at(CWD, path)?),
        fchdir(fd) => kernel.change_directory(kernel.directory_of(fd)?.to_owned()),
        mkdir(path, mode) => kernel.make_directory((CWD, path), mode),
        mkdirat(at, path, mode) => kernel.make_directory((at, path), mode),
        mknod(path, mode) => kernel.make_node(kernel.read_path_at(CWD, path)?, mode).and(SUCCESS),
        mknodat(at, path, mode) => kernel.make_node(kernel.read_path_at(at, path)?, mode).and(SUCCESS),
        symlink(target, path) => kernel.make_symlink(target, (CWD, path)),
        symlinkat(target, at, path) => kernel.make_symlink(target, (at, path)),
        readlink(path, to, capacity) => kernel.read_link((CWD, path), to, capacity),
        readlinkat(at, path, to, capacity) => kernel.read_link((at, path), to, capacity),
        link(from, to) => kernel.link((CWD, from), (CWD, to), 0),
        linkat(from_at, from, to_at, to, flags) => kernel.link((from_at, from), (to_at, to), flags),
        unlink(path) => kernel.unlink((CWD, path), 0),
        rmdir(path) => kernel.unlink((CWD, path), AT_REMOVEDIR),
        unlinkat(at, path, flags) => kernel.unlink((at, path), flags),
        rename(from, to) => kernel.rename((CWD, from), (CWD, to), 0),
        renameat(from_at, from, to_at, to) => kernel.rename((from_at, from), (to_at, to), 0),
        renameat2(from_at, from, to_at, to, flags) => {
            kernel.rename((from_at, from), (to_at, to), flags)
        },
        truncate(path, length) => {
            let file = kernel.resolve_at(CWD, path, Follow)?;
            // Opening a named pipe would block the simulator.
            if !file.metadata()?.is_file() {
                return Err(if file.metadata()?.is_dir() { Errno::ISDIR } else { Errno::INVAL }.into());
            }
            File::options().write(true).open(kernel.filesystem.copy_up(&file)?)?.set_len(length)?;
            kernel.on_file_changed(&file.path, kernel.filesystem.inode_of(&file), libc::IN_MODIFY);
            SUCCESS
        },
    }
}

fn directory_flag(metadata: &fs::Metadata) -> u32 {
    libc::IN_ISDIR * u32::from(metadata.is_dir())
}

impl TracedKernel {
    /// Returns the number of a new inode, which has the caller's owner and the present time.
    pub(super) fn create_inode(&mut self, mode: Option<u32>) -> u64 {
        let now = Some(self.time_on(libc::CLOCK_REALTIME));
        let owner = Some(self.credentials().effective());
        self.filesystem.inodes.create(ChangedAttributes {
            accessed: now,
            modified: now,
            changed: now,
            owner,
            mode,
        })
    }

    /// Registers a file that has just been created, and returns its inode number.
    pub(super) fn on_created(&mut self, file: &ResolvedPath, mode: Option<u32>) -> io::Result<u64> {
        let real = file.real_path.symlink_metadata()?;
        let inode = self.create_inode(mode);
        self.filesystem.inodes.assign(&real, inode);
        self.on_file_changed(&file.path, inode, libc::IN_CREATE | directory_flag(&real));
        Ok(inode)
    }

    fn apply_umask(&self, mode: u32) -> io::Result<u32> {
        let status = fs::read(self.process().real_proc_path("status"))?;
        Ok(mode
            & 0o1777
            & !(field(&String::from_utf8_lossy(&status), "Umask", 8).unwrap_or(0) as u32))
    }

    fn change_directory(&mut self, path: PathBuf) -> CallResult {
        let directory = self.resolve(path, Follow)?;
        if !directory.metadata()?.is_dir() {
            return Err(Errno::NOTDIR.into());
        }
        self.process_mut().working_directory = directory.path;
        SUCCESS
    }

    fn make_directory(&mut self, (at, path): PathAt, mode: u32) -> CallResult {
        let file = self.resolve_at(at, path, Keep)?;
        self.filesystem.create_directory(&file, mode)?;
        self.on_created(&file, Some(self.apply_umask(mode)?))?;
        SUCCESS
    }

    fn make_node(&mut self, path: PathBuf, mode: u32) -> Result<u64, CallError> {
        let file = self.resolve(path, Keep)?;
        // The simulator and servers read a node's files, and a real named pipe would block them.
        let is_shared = self.filesystem.visible.is_some()
            || self.filesystem.volume_of(&file.host_path).is_some();
        let kind = match mode & libc::S_IFMT {
            0 | libc::S_IFREG => FileType::RegularFile,
            libc::S_IFSOCK => FileType::Socket,
            libc::S_IFIFO if !is_shared => FileType::Fifo,
            _ => return unsupported("mknod of a device, or of a named pipe on a node"),
        };
        let real_path = self.filesystem.prepare_new(&file)?;
        mknodat(rustix::fs::CWD, &real_path, kind, Mode::empty(), 0)?;
        fs::set_permissions(real_path, Permissions::from_mode(self.apply_umask(mode)?))?;
        Ok(self.on_created(&file, None)?)
    }

    pub(in crate::traced) fn socket_inode(
        &mut self,
        path: &Path,
        creates: bool,
    ) -> Result<u64, CallError> {
        let path = self.working_directory().join(path);
        if creates {
            return match self.make_node(path, libc::S_IFSOCK | 0o777) {
                Err(CallError::Errno(Errno::EXIST)) => Err(Errno::ADDRINUSE.into()),
                result => result,
            };
        }
        let file = self.resolve(path, Follow)?;
        // The sockets of the real machine's daemons, such as nscd, must not influence a run.
        if file.metadata()?.mode() & libc::S_IFMT == libc::S_IFSOCK && !file.is_private {
            return Err(Errno::NOENT.into());
        }
        Ok(self.filesystem.inode_of(&file))
    }

    fn make_symlink(&mut self, target: Address, (at, path): PathAt) -> CallResult {
        let file = self.resolve_at(at, path, Keep)?;
        self.filesystem
            .create_symlink(&self.read_path(target)?, &file)?;
        self.on_created(&file, None)?;
        SUCCESS
    }

    fn read_link(&self, (at, path): PathAt, to: Address, capacity: u32) -> CallResult {
        let path = self.read_path_at(at, path)?;
        let target = match (
            descriptor_named(&path),
            self.substitute_own_executable(path.clone()),
        ) {
            (Some(fd), _) => match self.emulated_file(fd).map_err(|_| Errno::NOENT)? {
                None => self.directory_of(fd)?.to_owned(),
                Some(id) => {
                    let kind = match self.files.file_type(id) {
                        libc::S_IFIFO => "pipe",
                        libc::S_IFSOCK => "socket",
                        _ => "anon_inode",
                    };
                    format!("{kind}:[{}]", id.inode_number()).into()
                }
            },
            (None, executable) if executable != path => executable,
            (None, _) => fs::read_link(self.resolve(path, Keep)?.real_path)?,
        };
        let mut bytes = target.into_os_string().into_vec();
        bytes.truncate(capacity as usize);
        self.memory().write(to, &bytes)?;
        returning(bytes.len() as i64)
    }

    fn link(&mut self, from: PathAt, to: PathAt, flags: i32) -> CallResult {
        let last = if flags & libc::AT_SYMLINK_FOLLOW == 0 {
            Keep
        } else {
            Follow
        };
        let from = self.resolve_at(from.0, from.1, last)?;
        let to = self.resolve_at(to.0, to.1, Keep)?;

        self.filesystem.check_same_mount(&from, &to)?;
        fs::hard_link(
            self.filesystem.copy_up(&from)?,
            self.filesystem.prepare_new(&to)?,
        )?;
        self.on_file_changed(&to.path, self.filesystem.inode_of(&from), libc::IN_CREATE);
        SUCCESS
    }

    fn unlink(&mut self, (at, path): PathAt, flags: i32) -> CallResult {
        let file = self.resolve_at(at, path, Keep)?;
        let kind = directory_flag(file.metadata()?);
        let inode = self.filesystem.inode_of(&file);
        self.filesystem
            .remove(&file, flags & libc::AT_REMOVEDIR != 0)?;
        self.on_file_changed(&file.path, inode, libc::IN_DELETE | kind);
        SUCCESS
    }

    fn rename(&mut self, from: PathAt, to: PathAt, flags: u32) -> CallResult {
        let from = self.resolve_at(from.0, from.1, Keep)?;
        let to = self.resolve_at(to.0, to.1, Keep)?;
        if flags & libc::RENAME_NOREPLACE != 0 && to.metadata.is_some() {
            return Err(Errno::EXIST.into());
        }

        let kind = directory_flag(from.metadata()?);
        let inode = self.filesystem.inode_of(&from);
        self.filesystem.rename(&from, &to)?;

        // Open files and working directories are known by their paths, which must follow.
        for process in self.processes.values_mut() {
            let open = process
                .descriptors
                .values_mut()
                .filter_map(|target| Some(&mut target.real_mut()?.path));
            for path in open.chain([&mut process.working_directory]) {
                super::inodes::follow_rename(path, &from.path, &to.path);
            }
        }

        self.on_file_changed(&from.path, inode, libc::IN_MOVED_FROM | kind);
        self.on_file_changed(&to.path, inode, libc::IN_MOVED_TO | kind);
        SUCCESS
    }
}
