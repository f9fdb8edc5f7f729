//! The calls that read and change the metadata of files.

use std::fs;
use std::os::fd::RawFd;
use std::path::PathBuf;

use rustix::fs::{Access, access};
use rustix::io::Errno;

use super::LastSymlink;
use super::machine_files::descriptor_named;
use super::metadata::statfs_struct;
use crate::calls::time::TimeStruct;
use crate::calls::{CallHandler, CallResult, Caller, PASS_TO_LINUX, SUCCESS, system_calls};
use crate::error::CallError;
use crate::memory::Address;
use crate::traced::TracedKernel;
use crate::traced::credentials::UNCHANGED;

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    use libc::{AT_EMPTY_PATH, AT_FDCWD as CWD, AT_SYMLINK_NOFOLLOW as NOFOLLOW};
    system_calls! { kernel: TracedKernel;
        stat(path, to) => kernel.stat(CWD, path, to, 0),
        lstat(path, to) => kernel.stat(CWD, path, to, NOFOLLOW),
        fstat(fd, to) => kernel.fstat(fd, to),
        newfstatat(at, path, to, flags) => kernel.stat(at, path, to, flags),
        access(path, mode) => kernel.check_access(CWD, path, mode, 0),
        faccessat(at, path, mode) => kernel.check_access(at, path, mode, 0),
        faccessat2(at, path, mode, flags) => kernel.check_access(at, path, mode, flags),
        chmod(path, mode) => kernel.set_mode(kernel.read_path_at(CWD, path)?, mode),
        fchmodat(at, path, mode) => kernel.set_mode(kernel.read_path_at(at, path)?, mode),
        fchmod(fd, mode) => kernel.fchmod(fd, mode),
        chown(path, user, group) => kernel.set_owner(CWD, path, [user, group], 0),
        lchown(path, user, group) => kernel.set_owner(CWD, path, [user, group], NOFOLLOW),
        fchown(fd, user, group) => kernel.set_owner(fd, 0, [user, group], AT_EMPTY_PATH),
        fchownat(at, path, user, group, flags) => kernel.set_owner(at, path, [user, group], flags),
        utimensat(at, path, times, flags) => kernel.set_times(at, path, times, flags),
        statfs(path, to) => {
            kernel.identify(CWD, path, 0)?;
            kernel.succeed_with(to, &statfs_struct())
        },
        fstatfs(fd, to) => {
            kernel.descriptor(fd)?;
            kernel.succeed_with(to, &statfs_struct())
        },
        // No file has extended attributes, so the list is empty.
        listxattr(path) => kernel.identify(CWD, path, 0).and(SUCCESS),
        llistxattr(path) => kernel.identify(CWD, path, NOFOLLOW).and(SUCCESS),
        flistxattr(fd) => kernel.identify(fd, 0, AT_EMPTY_PATH).and(SUCCESS),
    }
}

fn last_symlink_of(flags: i32) -> LastSymlink {
    if flags & libc::AT_SYMLINK_NOFOLLOW == 0 {
        LastSymlink::Follow
    } else {
        LastSymlink::Keep
    }
}

/// The file that the arguments of a call name.
enum NamedFile {
    Descriptor(RawFd),
    Path(PathBuf),
}

impl TracedKernel {
    fn named_file(&self, at: RawFd, path: Address, flags: i32) -> Result<NamedFile, CallError> {
        Ok(match self.read_path_at(at, path) {
            Ok(path) => {
                descriptor_named(&path).map_or(NamedFile::Path(path), NamedFile::Descriptor)
            }
            Err(_) if flags & libc::AT_EMPTY_PATH != 0 => NamedFile::Descriptor(at),
            Err(error) => return Err(error.into()),
        })
    }

    /// Returns the path and the inode number of a file that must exist. An emulated file has no path.
    fn identify(
        &mut self,
        at: RawFd,
        path: Address,
        flags: i32,
    ) -> Result<(PathBuf, u64), CallError> {
        match self.named_file(at, path, flags)? {
            NamedFile::Descriptor(fd) => Ok(match self.emulated_file(fd)? {
                Some(id) => (PathBuf::new(), id.inode_number()),
                None => self
                    .real_file(fd, Errno::BADF)
                    .map(|file| (file.path.clone(), file.inode))?,
            }),
            NamedFile::Path(path) => {
                let file = self.resolve(path, last_symlink_of(flags))?;
                file.metadata()?;
                Ok((file.path.clone(), self.filesystem.inode_of(&file)))
            }
        }
    }

    fn stat(&mut self, at: RawFd, path: Address, to: Address, flags: i32) -> CallResult {
        let file = match self.named_file(at, path, flags)? {
            NamedFile::Descriptor(fd) => return self.fstat(fd, to),
            NamedFile::Path(path) => self.resolve(path, last_symlink_of(flags))?,
        };

        let real = file.metadata()?;
        let inode = self.filesystem.inode_of(&file);
        let stat = self
            .filesystem
            .stat_of_real_file(&file.path, inode, real, file.is_private);
        self.succeed_with(to, &stat)
    }

    fn fstat(&mut self, fd: RawFd, to: Address) -> CallResult {
        if let Some(id) = self.emulated_file(fd)? {
            let stat = self
                .filesystem
                .stat_of_emulated_file(id, self.files.file_type(id));
            return self.succeed_with(to, &stat);
        }

        self.follow_private_copy(fd)?;
        let real = fs::metadata(self.real_link(fd))?;
        let file = self.real_file(fd, Errno::BADF)?;
        let path = file.path.clone();
        let inode = file.inode;
        let is_private = file.is_private;
        let stat = self
            .filesystem
            .stat_of_real_file(&path, inode, &real, is_private);
        self.succeed_with(to, &stat)
    }

    fn check_access(&self, at: RawFd, path: Address, mode: i32, flags: i32) -> CallResult {
        let file = match self.named_file(at, path, flags)? {
            NamedFile::Descriptor(fd) => {
                return self.descriptor(fd).map_err(Into::into).and(SUCCESS);
            }
            NamedFile::Path(path) => self.resolve(path, last_symlink_of(flags))?,
        };
        let volume = self.filesystem.volume_of(&file.host_path);
        if mode & libc::W_OK != 0 && volume.is_some_and(|volume| volume.is_read_only) {
            return Err(Errno::ROFS.into());
        }
        if !file.metadata()?.is_symlink() {
            // Any of the user's files can be written, as a private copy.
            let granted = if file.is_private {
                Access::empty()
            } else {
                Access::WRITE_OK
            };
            access(
                &file.real_path,
                Access::from_bits_truncate(mode as _) - granted,
            )?;
        }
        SUCCESS
    }

    fn set_mode(&mut self, path: PathBuf, mode: u32) -> CallResult {
        let file = self.resolve(path, LastSymlink::Follow)?;
        self.filesystem.set_mode(&file, mode)?;
        let inode = self.filesystem.inode_of(&file);
        self.filesystem
            .inodes
            .attributes
            .entry(inode)
            .or_default()
            .mode = Some(mode & 0o7777);
        self.on_file_changed(&file.path, inode, libc::IN_ATTRIB);
        SUCCESS
    }

    fn fchmod(&mut self, fd: RawFd, mode: u32) -> CallResult {
        let (path, inode) = self.identify(fd, 0, libc::AT_EMPTY_PATH)?;
        let is_emulated = self.emulated_file(fd)?.is_some();
        if self.real_link(fd).is_dir() {
            return self.set_mode(path, mode);
        } else if !is_emulated {
            self.make_private(fd)?;
        }
        self.filesystem
            .inodes
            .attributes
            .entry(inode)
            .or_default()
            .mode = Some(mode & 0o7777);
        self.on_file_changed(&path, inode, libc::IN_ATTRIB);
        if is_emulated { SUCCESS } else { PASS_TO_LINUX }
    }

    fn set_owner(&mut self, at: RawFd, path: Address, wanted: [u32; 2], flags: i32) -> CallResult {
        let (path, inode) = self.identify(at, path, flags)?;
        let is_root = self.credentials().is_root();
        let caller_ids = self.credentials().effective();

        let attributes = self.filesystem.inodes.attributes.entry(inode).or_default();
        let old = attributes.owner.unwrap_or(self.filesystem.default_owner);
        let new = [0, 1].map(|kind| {
            if wanted[kind] == UNCHANGED {
                old[kind]
            } else {
                wanted[kind]
            }
        });

        // Without root, the owner of a file can only give it the caller's own user and group.
        let is_permitted = is_root || new == old || (old[0] == caller_ids[0] && new == caller_ids);
        if !is_permitted {
            return Err(Errno::PERM.into());
        }

        attributes.owner = Some(new);
        self.on_file_changed(&path, inode, libc::IN_ATTRIB);
        SUCCESS
    }

    /// Serves `utimensat`. A null `path` means the file `at` itself, and null `times` mean now.
    fn set_times(&mut self, at: RawFd, path: Address, times: Address, flags: i32) -> CallResult {
        let flags = if path == 0 {
            libc::AT_EMPTY_PATH
        } else {
            flags
        };
        let (path, inode) = self.identify(at, path, flags)?;

        let mut new = [Some(self.time_on(libc::CLOCK_REALTIME)); 2];
        if times != 0 {
            for (time, address) in new.iter_mut().zip([times, times + 16]) {
                match self.memory().read_words(address)?.map(|word| word as i64) {
                    [_, libc::UTIME_NOW] => {}
                    [_, libc::UTIME_OMIT] => *time = None,
                    _ => *time = Some(TimeStruct::Timespec.read(self.memory(), address)?),
                }
            }
        }

        let [accessed, modified] = new;
        let attributes = self.filesystem.inodes.attributes.entry(inode).or_default();
        attributes.accessed = accessed.or(attributes.accessed);
        attributes.modified = modified.or(attributes.modified);
        self.on_file_changed(&path, inode, libc::IN_ATTRIB);
        SUCCESS
    }
}
