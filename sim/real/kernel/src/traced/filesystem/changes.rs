//! The changes that a traced program makes to its file system. All of them go to private files.

use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};

use rustix::io::Errno;

use super::{OverlayFileSystem, ResolvedPath};
use crate::directory::{create_subdirectories, require_no_symlinks};
use crate::error::CallError;

/// The permissions that every directory keeps, so that the simulator can remove it.
const OWNER_ACCESS: u32 = 0o700;

impl OverlayFileSystem {
    /// Fails unless the program may change its own version of the file at `host_path`.
    fn check_writable(&self, host_path: &Path) -> io::Result<()> {
        if self
            .volume_of(host_path)
            .is_some_and(|volume| volume.is_read_only)
        {
            return Err(Errno::ROFS.into());
        }
        // Containers share directories, so another may have replaced one that this one has looked up.
        if self.visible.is_some()
            && let Some(parent) = self.private_path(host_path).parent()
        {
            require_no_symlinks(parent)?;
        }
        Ok(())
    }

    /// Fails unless both names are on one mount, as `rename` and `link` require.
    pub(super) fn check_same_mount(
        &self,
        from: &ResolvedPath,
        to: &ResolvedPath,
    ) -> io::Result<()> {
        let mount =
            |file: &ResolvedPath| self.volume_of(&file.host_path).map(|volume| &volume.source);
        if mount(from) != mount(to) {
            return Err(Errno::XDEV.into());
        }
        Ok(())
    }

    pub(super) fn create_symlink(&self, target: &Path, file: &ResolvedPath) -> io::Result<()> {
        let volume = self.volume_of(&file.host_path);
        let can_leave = target
            .components()
            .any(|part| !matches!(part, Component::Normal(_)));
        if volume.is_some_and(|volume| volume.is_server_directory) && can_leave {
            return Err(Errno::PERM.into());
        }
        symlink(target, self.prepare_new(file)?)
    }

    /// Returns the private path for `host_path`, after creating its parent.
    pub(super) fn prepare_private_path(&self, host_path: &Path) -> io::Result<PathBuf> {
        self.check_writable(host_path)?;
        let path = self.private_path(host_path);
        path.parent().map_or(Ok(()), create_subdirectories)?;
        Ok(path)
    }

    /// Returns the real path at which to create a file that must not exist.
    pub(super) fn prepare_new(&self, file: &ResolvedPath) -> io::Result<PathBuf> {
        if file.metadata.is_some() {
            return Err(Errno::EXIST.into());
        }
        self.prepare_private_path(&file.host_path)
    }

    pub(super) fn create_directory(&self, file: &ResolvedPath, mode: u32) -> io::Result<()> {
        DirBuilder::new()
            .mode(mode & 0o777 | OWNER_ACCESS)
            .create(self.prepare_new(file)?)
    }

    /// Returns the real path of a private copy of an existing file.
    pub(super) fn copy_up(&self, file: &ResolvedPath) -> io::Result<PathBuf> {
        let kind = file.metadata()?.file_type();
        if file.is_private {
            self.check_writable(&file.host_path)?;
            return Ok(file.real_path.clone());
        }
        let copy = self.prepare_private_path(&file.host_path)?;
        if kind.is_dir() {
            fs::create_dir(&copy)?;
        } else if kind.is_symlink() {
            symlink(fs::read_link(&file.real_path)?, &copy)?;
        } else if kind.is_file() {
            fs::copy(&file.real_path, &copy)?;
        } else {
            return Err(Errno::PERM.into());
        }
        let inode = self.inode_of(file);
        self.inodes.assign(&copy.symlink_metadata()?, inode);
        if kind.is_file() {
            self.inodes.copies.borrow_mut().insert(inode, copy.clone());
        }
        Ok(copy)
    }

    /// Like [`copy_up`](Self::copy_up), with everything below a directory.
    fn copy_up_tree(&mut self, file: &ResolvedPath) -> Result<PathBuf, CallError> {
        if !file.is_private {
            self.count_written_bytes(file.metadata()?.len())?;
        }
        let copy = self.copy_up(file)?;
        self.inodes
            .assign(&copy.symlink_metadata()?, self.inode_of(file));
        if file.metadata()?.is_dir() && self.has_original(file) {
            for name in self.list(&file.host_path).keys() {
                self.copy_up_tree(&self.locate(file.path.join(name)))?;
            }
        }
        Ok(copy)
    }

    pub(super) fn set_mode(&self, file: &ResolvedPath, mode: u32) -> io::Result<()> {
        let metadata = file.metadata()?;
        // Linux would follow the link, to a file that may not be private.
        if metadata.is_symlink() {
            return Err(Errno::OPNOTSUPP.into());
        }
        let kept = if metadata.is_dir() { OWNER_ACCESS } else { 0 };
        fs::set_permissions(
            self.copy_up(file)?,
            Permissions::from_mode(mode & 0o777 | kept),
        )
    }

    fn has_original(&self, file: &ResolvedPath) -> bool {
        self.private_path(&file.host_path) != file.host_path
            && self.shows_original(&file.host_path)
            && file.host_path.symlink_metadata().is_ok()
    }

    /// Hides the real machine's file behind a name that the program has removed.
    fn hide_original(&mut self, file: &ResolvedPath) {
        self.known_directories.get_mut().clear();
        if self.has_original(file) {
            self.removed.insert(file.host_path.clone());
        }
    }

    /// Serves `rmdir` if `is_directory`, and otherwise `unlink`.
    pub(super) fn remove(&mut self, file: &ResolvedPath, is_directory: bool) -> io::Result<()> {
        let metadata = file.metadata()?;
        self.check_writable(&file.host_path)?;
        match (is_directory, metadata.is_dir()) {
            (false, true) => return Err(Errno::ISDIR.into()),
            (true, false) => return Err(Errno::NOTDIR.into()),
            (true, true) if !self.list(&file.host_path).is_empty() => {
                return Err(Errno::NOTEMPTY.into());
            }
            // An alias is a mount point. A link in its place would lead out of the private directory.
            _ if self.aliases.iter().any(|(_, host)| *host == file.host_path) => {
                return Err(Errno::BUSY.into());
            }
            _ if !file.is_private => {}
            (true, true) => fs::remove_dir(&file.real_path)?,
            (false, false) => fs::remove_file(&file.real_path)?,
        }
        if file.is_private {
            self.inodes.on_unlinked(metadata);
        }
        self.hide_original(file);
        Ok(())
    }

    pub(super) fn rename(
        &mut self,
        from: &ResolvedPath,
        to: &ResolvedPath,
    ) -> Result<(), CallError> {
        let is_directory = from.metadata()?.is_dir();
        if from.host_path == to.host_path {
            return Ok(());
        }
        self.check_same_mount(from, to)?;
        // An alias is a mount point.
        if self
            .aliases
            .iter()
            .any(|(_, host)| host.starts_with(&from.host_path))
        {
            return Err(Errno::BUSY.into());
        }
        let source = self.copy_up_tree(from)?;
        if to.metadata.is_some() {
            self.remove(to, is_directory)?;
        }
        let destination = self.prepare_private_path(&to.host_path)?;
        fs::rename(&source, &destination)?;
        self.inodes.on_renamed(&source, &destination);
        self.hide_original(from);
        Ok(())
    }
}
