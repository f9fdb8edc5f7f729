//! The system calls of a traced program that take paths.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use rustix::io::Errno;
use syscalls::Sysno;

use super::LastSymlink::{self, Follow, Keep};
use super::machine_files::descriptor_named;
use super::metadata::{stat_of_real_file, statfs_struct};
use super::{ResolvedPath, WORKING_DIRECTORY};
use crate::system::write_working_directory;
use crate::traced::TracedKernel;
use crate::traced::calls::{CallDisposition, PASS_TO_LINUX, SUCCESS, TracedCallResult};
use crate::traced::descriptors::DescriptorTarget;

const CWD: u64 = libc::AT_FDCWD as u64;

/// Rewrites an older call as the most general one of its family.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "Linux has hundreds of calls"
)]
fn generalize(
    number: Sysno,
    [first, second, third, fourth, fifth, _]: [u64; 6],
) -> (Sysno, [u64; 5]) {
    const CREAT_FLAGS: u64 = (libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC) as u64;
    const NOFOLLOW: u64 = libc::AT_SYMLINK_NOFOLLOW as u64;
    match number {
        Sysno::open => (Sysno::openat, [CWD, first, second, third, 0]),
        Sysno::creat => (Sysno::openat, [CWD, first, CREAT_FLAGS, second, 0]),
        Sysno::stat => (Sysno::newfstatat, [CWD, first, second, 0, 0]),
        Sysno::lstat => (Sysno::newfstatat, [CWD, first, second, NOFOLLOW, 0]),
        Sysno::access => (Sysno::faccessat2, [CWD, first, second, 0, 0]),
        Sysno::faccessat => (Sysno::faccessat2, [first, second, third, 0, 0]),
        // Time stamps are fixed, so setting them only tests that the file exists.
        Sysno::utimensat if second != 0 => (Sysno::faccessat2, [first, second, 0, fourth, 0]),
        Sysno::readlink => (Sysno::readlinkat, [CWD, first, second, third, 0]),
        Sysno::mkdir => (Sysno::mkdirat, [CWD, first, second, 0, 0]),
        Sysno::unlink => (Sysno::unlinkat, [CWD, first, 0, 0, 0]),
        Sysno::rmdir => (
            Sysno::unlinkat,
            [CWD, first, libc::AT_REMOVEDIR as u64, 0, 0],
        ),
        Sysno::rename => (Sysno::renameat2, [CWD, first, CWD, second, 0]),
        Sysno::renameat => (Sysno::renameat2, [first, second, third, fourth, 0]),
        Sysno::link => (Sysno::linkat, [CWD, first, CWD, second, 0]),
        Sysno::symlink => (Sysno::symlinkat, [first, CWD, second, 0, 0]),
        Sysno::chmod => (Sysno::fchmodat, [CWD, first, second, 0, 0]),
        _ => (number, [first, second, third, fourth, fifth]),
    }
}

fn last_symlink_of(flags: u64) -> LastSymlink {
    if flags as i32 & libc::AT_SYMLINK_NOFOLLOW == 0 {
        Follow
    } else {
        Keep
    }
}

impl TracedKernel {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    pub(in crate::traced) fn file_call(
        &mut self,
        number: Sysno,
        arguments: [u64; 6],
    ) -> Option<TracedCallResult> {
        const LOCK_NB: u64 = libc::LOCK_NB as u64;
        let (number, general @ [first, second, third, fourth, _]) = generalize(number, arguments);
        Some(match number {
            Sysno::openat => match self.read_path_at(first, second) {
                Ok(path) => self.open(path, third, fourth),
                Err(error) => Err(error.into()),
            },
            Sysno::newfstatat => self.stat(general),
            Sysno::fstat => self.fstat(first, second),
            Sysno::lseek => self.seek(arguments),
            Sysno::getdents64 => self.read_directory(arguments),
            Sysno::readlinkat => self.read_link(general),
            Sysno::memfd_create => self.create_memfd(arguments),
            Sysno::flock => {
                self.lock_file(number, [first, second | LOCK_NB, 0], second & LOCK_NB == 0)
            }
            Sysno::fchmod
                if self
                    .real_file(first, Errno::INVAL)
                    .is_ok_and(|file| file.is_private) =>
            {
                PASS_TO_LINUX
            }
            Sysno::fchmod | Sysno::utimensat => SUCCESS,
            Sysno::statfs | Sysno::fstatfs => self.succeed_with(second, &statfs_struct()),
            Sysno::getcwd => {
                let path = self.process().working_directory.as_os_str().as_bytes();
                write_working_directory(self.memory(), path, arguments)
                    .map(CallDisposition::Return)
                    .map_err(Into::into)
            }
            _ => match self.path_operation(number, general) {
                Ok(is_known) => is_known.then_some(SUCCESS)?,
                Err(error) => Err(error.into()),
            },
        })
    }

    /// Serves a call that has no result besides success. Returns false for any other call.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    fn path_operation(
        &mut self,
        number: Sysno,
        [first, second, third, fourth, fifth]: [u64; 5],
    ) -> io::Result<bool> {
        let filesystem = &self.filesystem;
        let at = |directory, path, last| self.resolve(self.read_path_at(directory, path)?, last);
        match number {
            Sysno::faccessat2 => {
                self.check_access(self.read_path_at(first, second)?, third, fourth)?
            }
            Sysno::chdir => self.change_directory(at(CWD, first, Follow)?)?,
            Sysno::fchdir => {
                self.change_directory(self.resolve(self.directory_of(first)?.to_owned(), Follow)?)?
            }
            Sysno::mkdirat => {
                filesystem.create_directory(&at(first, second, Keep)?, third as u32)?
            }
            Sysno::fchmodat => filesystem.set_mode(&at(first, second, Follow)?, third as u32)?,
            Sysno::symlinkat => {
                filesystem.create_symlink(&self.read_path(first)?, &at(second, third, Keep)?)?
            }
            Sysno::linkat => {
                let (from, to) = (at(first, second, Keep)?, at(third, fourth, Keep)?);
                filesystem.check_same_mount(&from, &to)?;
                fs::hard_link(filesystem.copy_up(&from)?, filesystem.prepare_new(&to)?)?;
            }
            Sysno::truncate => {
                let copy = filesystem.copy_up(&at(CWD, first, Follow)?)?;
                File::options().write(true).open(copy)?.set_len(second)?;
            }
            Sysno::unlinkat => {
                let file = at(first, second, Keep)?;
                self.filesystem
                    .remove(&file, third as i32 & libc::AT_REMOVEDIR != 0)?;
            }
            Sysno::renameat2 => {
                let (from, to) = (at(first, second, Keep)?, at(third, fourth, Keep)?);
                match fifth as u32 {
                    libc::RENAME_NOREPLACE if to.metadata.is_some() => {
                        return Err(Errno::EXIST.into());
                    }
                    0 | libc::RENAME_NOREPLACE => self.filesystem.rename(&from, &to)?,
                    _ => return Err(Errno::INVAL.into()),
                }
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Returns the virtual path of a directory descriptor, which may be `AT_FDCWD`.
    fn directory_of(&self, fd: u64) -> Result<&Path, Errno> {
        if fd as i32 == libc::AT_FDCWD {
            return Ok(&self.process().working_directory);
        }
        match self.descriptor(fd)? {
            DescriptorTarget::Real(file) => Ok(&file.path),
            DescriptorTarget::Emulated(_) => Err(Errno::NOTDIR),
        }
    }

    fn read_path(&self, address: u64) -> io::Result<PathBuf> {
        match self.memory().read_string(address)? {
            bytes if bytes.is_empty() => Err(Errno::NOENT.into()),
            bytes => Ok(OsString::from_vec(bytes).into()),
        }
    }

    /// Reads a path that is relative to a directory descriptor, and makes it absolute.
    fn read_path_at(&self, directory: u64, address: u64) -> io::Result<PathBuf> {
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
        self.filesystem
            .resolve(&self.substitute_own_executable(path), last)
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

    fn change_directory(&mut self, directory: ResolvedPath) -> Result<(), Errno> {
        if !directory.metadata()?.is_dir() {
            return Err(Errno::NOTDIR);
        }
        self.process_mut().working_directory = directory.path;
        Ok(())
    }

    fn check_access(&self, path: PathBuf, mode: u64, flags: u64) -> io::Result<()> {
        if let Some(fd) = descriptor_named(&path) {
            return Ok(self.descriptor(fd).map(drop)?);
        }
        let file = self.resolve(path, last_symlink_of(flags))?;
        let volume = self.filesystem.volume_of(&file.host_path);
        if mode as i32 & libc::W_OK != 0 && volume.is_some_and(|volume| volume.is_read_only) {
            return Err(Errno::ROFS.into());
        }
        if !file.metadata()?.is_symlink() {
            // Every other file can be written, as a private copy.
            access(
                &file.real_path,
                Access::from_bits_truncate(mode as _) - Access::WRITE_OK,
            )?;
        }
        Ok(())
    }

    fn stat(&self, [directory, path, to, flags, _]: [u64; 5]) -> TracedCallResult {
        let path = match self.read_path_at(directory, path) {
            Err(_) if flags as i32 & libc::AT_EMPTY_PATH != 0 => return self.fstat(directory, to),
            path => path?,
        };
        if let Some(fd) = descriptor_named(&path) {
            return self.fstat(fd, to);
        }
        let file = self.resolve(path, last_symlink_of(flags))?;
        self.succeed_with(
            to,
            &stat_of_real_file(&file.path, file.metadata()?, file.is_private),
        )
    }

    fn read_link(&self, [directory, path, to, capacity, _]: [u64; 5]) -> TracedCallResult {
        let path = self.read_path_at(directory, path)?;
        let target = match (
            descriptor_named(&path),
            self.substitute_own_executable(path.clone()),
        ) {
            (Some(fd), _) => self.directory_of(fd)?.to_owned(),
            (None, executable) if executable != path => executable,
            (None, _) => fs::read_link(self.resolve(path, Keep)?.real_path)?,
        };
        let mut bytes = target.into_os_string().into_vec();
        bytes.truncate(capacity as u32 as usize);
        self.memory().write(to, &bytes)?;
        Ok(CallDisposition::Return(bytes.len() as i64))
    }
}
