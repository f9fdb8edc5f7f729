//! A traced program's private, copy-on-write view of the real file system.
//!
//! A path takes three forms. The *virtual* path is what the program sees. Expanding its aliases,
//! such as [`WORKING_DIRECTORY`], gives the *host* path. The *real* path is the host path itself,
//! or its counterpart in the private directory once the program has changed the file.

mod attributes;
mod changes;
mod container;
mod contents;
mod export;
pub(super) mod followed;
mod inodes;
mod locks;
pub(super) mod log_files;
mod machine_files;
mod metadata;
mod names;
mod opening;
mod paths;
mod process_files;
mod reopening;
mod tails;
mod watches;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, File, FileType, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{DirEntryExt, MetadataExt};
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use rustix::process::{getgid, getuid};

use self::inodes::InodeTable;
use self::locks::WholeFileLock;
pub(super) use self::opening::OpenRealFile;
pub(super) use self::reopening::DescriptorState;
use self::watches::WatchTable;
use super::{TracedKernel, TracedKernelOptions};
use crate::calls::CallHandler;
use crate::container::VolumeBinding;
use crate::directory::RunTempDir;
use crate::error::KernelError;

/// The virtual path of Rebound's working directory, whose real name must not influence a run. Each
/// shorter prefix stands for one of its ancestors, so that `..` and `node_modules` lookups work.
pub const WORKING_DIRECTORY: &str = "/_/_/_/_/_/_";
/// The virtual path of the user's home directory.
pub const HOME_DIRECTORY: &str = "/_home";
/// An empty private directory.
pub const TEMPORARY_DIRECTORY: &str = "/_tmp";
const VOLUME_DIRECTORY: &str = "/data";

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    let families = [
        attributes::handlers(),
        contents::handlers(),
        names::handlers(),
        opening::handlers(),
        watches::handlers(),
    ];
    families.into_iter().flatten().collect()
}

/// The real directories that a program sees under fixed names.
#[derive(Copy, Clone)]
pub struct RealDirectories<'a> {
    pub working: &'a Path,
    pub home: Option<&'a Path>,
    /// The only one that the program changes in place.
    pub volume: Option<&'a Path>,
}

/// The caller's adjustments to the real files that programs see.
pub struct FilePolicy {
    /// Selects the real files that directory listings leave out.
    pub is_unlisted: fn(&Path) -> bool,
    /// The real directories that no container sees.
    pub hidden_from_containers: &'static [&'static str],
    /// The paths and contents of the files that a container has, unless it brings its own.
    pub container_files: &'static [(&'static str, &'static str)],
}

/// The treatment of a symbolic link at the end of a path.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum LastSymlink {
    Follow,
    Keep,
}

/// A name in a directory that exists.
pub(super) struct ResolvedPath {
    /// The canonical virtual path.
    pub(super) path: PathBuf,
    host_path: PathBuf,
    /// The path on the real disk at which the file exists or would be created.
    pub(super) real_path: PathBuf,
    /// True if the program may change `real_path`.
    is_private: bool,
    metadata: Option<Metadata>,
}

impl ResolvedPath {
    /// Returns the file's real metadata, or `ENOENT`.
    pub(super) fn metadata(&self) -> Result<&Metadata, Errno> {
        self.metadata.as_ref().ok_or(Errno::NOENT)
    }
}

/// The files of one machine. Dropping it discards the program's changes.
pub(super) struct OverlayFileSystem {
    /// The root of the changed files, by host path.
    private_root: PathBuf,
    /// Virtual prefixes with their host paths, longest first.
    aliases: Vec<(PathBuf, PathBuf)>,
    volumes: Vec<VolumeBinding>,
    /// The real directories that a container sees. Any other program sees all.
    visible: Option<Vec<PathBuf>>,
    /// The host paths that the program has removed. Only private files exist at and below them.
    removed: BTreeSet<PathBuf>,
    /// Caches the virtual paths that are directories, so that a lookup inspects only its last name.
    known_directories: RefCell<BTreeSet<OsString>>,
    /// The host paths of the user's files that the program has opened or executed.
    opened: RefCell<BTreeSet<PathBuf>>,
    /// The host paths of the files that the caller has provided. They never leave the machine.
    provided: BTreeSet<PathBuf>,
    /// True if a JVM's class-data archive is among them.
    has_class_archive: Cell<bool>,
    /// The files that [`open_tail`](Self::open_tail) keeps open, by virtual path.
    tails: BTreeMap<OsString, File>,
    policy: &'static FilePolicy,
    inodes: InodeTable,
    locks: Vec<WholeFileLock>,
    watches: WatchTable,
    /// The user and the group of the first process, which own all files at first.
    pub(super) default_owner: [u32; 2],
    written_bytes: u64,
    _directory: RunTempDir,
}

impl OverlayFileSystem {
    /// Creates the view in a new temporary directory, with a container's or a machine's files.
    pub(super) fn create(
        options: &TracedKernelOptions<'_>,
    ) -> Result<OverlayFileSystem, KernelError> {
        let directory = RunTempDir::create().map_err(KernelError::NoDirectory)?;

        let RealDirectories {
            working,
            home,
            volume,
        } = options.directories;
        // The virtual working directory and its ancestors stand for the real ones, level by level.
        let ancestors = working.ancestors().chain(std::iter::repeat(Path::new("/")));
        let aliases = (Path::new(WORKING_DIRECTORY)
            .ancestors()
            .filter(|prefix| prefix.parent().is_some()))
        .zip(ancestors)
        .chain(home.map(|home| (HOME_DIRECTORY.as_ref(), home)))
        .chain(volume.map(|volume| (VOLUME_DIRECTORY.as_ref(), volume)));

        let mut volumes = Vec::new();
        if let Some(source) = volume {
            volumes.push(VolumeBinding {
                path: VOLUME_DIRECTORY.into(),
                source: source.to_owned(),
                is_read_only: false,
                is_server_directory: true,
            });
        }

        let mut filesystem = OverlayFileSystem {
            private_root: directory.path().join("root"),
            aliases: aliases
                .map(|(prefix, host)| (prefix.to_owned(), host.to_owned()))
                .collect(),
            volumes,
            visible: None,
            removed: BTreeSet::new(),
            known_directories: Default::default(),
            opened: Default::default(),
            provided: BTreeSet::new(),
            has_class_archive: Cell::new(false),
            tails: BTreeMap::new(),
            policy: options.file_policy,
            inodes: InodeTable::default(),
            locks: Vec::new(),
            watches: WatchTable::default(),
            default_owner: options
                .container
                .map_or([getuid().as_raw(), getgid().as_raw()], |container| {
                    [container.user; 2]
                }),
            written_bytes: 0,
            _directory: directory,
        };

        match options.container {
            Some(container) => filesystem.enter_container(container, options),
            None => filesystem.create_machine_files(options),
        }
        .map_err(KernelError::Spawn)?;
        Ok(filesystem)
    }

    fn host_path(&self, path: &Path) -> PathBuf {
        let expand = |(prefix, host): &(PathBuf, PathBuf)| {
            Some(host.iter().chain(path.strip_prefix(prefix).ok()?).collect())
        };
        self.aliases
            .iter()
            .find_map(expand)
            .unwrap_or_else(|| path.to_owned())
    }

    /// Returns the innermost volume that holds a file.
    fn volume_of(&self, host_path: &Path) -> Option<&VolumeBinding> {
        let holders = self
            .volumes
            .iter()
            .filter(|volume| host_path.starts_with(&volume.source));
        holders.max_by_key(|volume| (volume.source.as_os_str().len(), !volume.is_read_only))
    }

    /// Returns where the program's own version of a file belongs.
    fn private_path(&self, host_path: &Path) -> PathBuf {
        if self.volume_of(host_path).is_some() {
            return host_path.to_owned();
        }
        let mut path = self.private_root.clone();
        path.as_mut_os_string().push(host_path);
        path
    }

    /// Returns whether the program sees the real machine's file at this path.
    fn shows_original(&self, host_path: &Path) -> bool {
        !machine_files::is_hidden(host_path)
            && self
                .visible
                .as_ref()
                .is_none_or(|visible| container::shows(visible, self.policy, host_path))
            && (self.removed.is_empty()
                || !host_path
                    .ancestors()
                    .any(|path| self.removed.contains(path)))
    }

    /// Looks up a virtual path whose parent is canonical.
    fn locate(&self, path: PathBuf) -> ResolvedPath {
        let host_path = self.host_path(&path);
        let mut real_path = self.private_path(&host_path);
        let mut metadata = fs::symlink_metadata(&real_path).ok();
        let mut is_private = true;
        if metadata.is_none()
            && self.shows_original(&host_path)
            && let Ok(original) = fs::symlink_metadata(&host_path)
        {
            real_path = host_path.clone();
            metadata = Some(original);
            is_private = false;
        }

        ResolvedPath {
            path,
            host_path,
            real_path,
            is_private,
            metadata,
        }
    }

    fn inode_of(&self, file: &ResolvedPath) -> u64 {
        let private = if file.is_private {
            file.metadata.as_ref()
        } else {
            None
        };
        self.inodes
            .number_of(&file.path, &file.host_path, private.map(Metadata::ino))
    }

    /// Resolves an absolute virtual path. Its last name need not exist.
    pub(super) fn resolve(&self, path: &Path, last: LastSymlink) -> io::Result<ResolvedPath> {
        const MAX_SYMLINKS: usize = 40;
        let wants_directory = path.as_os_str().as_bytes().ends_with(b"/");
        // The names that remain, with the next one at the end.
        let mut pending: Vec<OsString> = path.iter().rev().map(Into::into).collect();
        let mut current = PathBuf::new();
        let mut symlinks = 0;

        while let Some(name) = pending.pop() {
            match name.as_bytes() {
                b"." => {}
                b".." => {
                    current.pop();
                }
                _ => current.push(name),
            }
            if self
                .known_directories
                .borrow()
                .contains(current.as_os_str())
            {
                continue;
            }

            let entry = self.locate(current.clone());
            let is_last = pending.is_empty() && !wants_directory;
            match entry.metadata.as_ref().map(Metadata::file_type) {
                Some(kind) if kind.is_symlink() && !(is_last && last == LastSymlink::Keep) => {
                    symlinks += 1;
                    if symlinks > MAX_SYMLINKS {
                        return Err(Errno::LOOP.into());
                    }
                    // The link's target replaces its name.
                    pending.extend(
                        fs::read_link(&entry.real_path)?
                            .iter()
                            .rev()
                            .map(Into::into),
                    );
                    current.pop();
                }
                Some(_) if is_last => return Ok(entry),
                None if pending.is_empty() => return Ok(entry),
                Some(kind) if kind.is_dir() => {
                    self.known_directories
                        .borrow_mut()
                        .insert(entry.path.into());
                }
                Some(_) => return Err(Errno::NOTDIR.into()),
                None => return Err(Errno::NOENT.into()),
            }
        }
        Ok(self.locate(current))
    }

    /// Lists a directory by name, because the real order differs between copies of it. A private
    /// file has its real inode number.
    fn list(&self, host_path: &Path) -> BTreeMap<OsString, (FileType, Option<u64>)> {
        let entries = |path: &Path| fs::read_dir(path).into_iter().flatten().flatten();
        (entries(host_path).filter(|entry| self.shows_original(&entry.path())))
            .filter(|entry| !(self.policy.is_unlisted)(&entry.path()))
            .map(|entry| (None, entry))
            .chain(entries(&self.private_path(host_path)).map(|entry| (Some(entry.ino()), entry)))
            .filter_map(|(inode, entry)| {
                Some((entry.file_name(), (entry.file_type().ok()?, inode)))
            })
            .collect()
    }

    /// Fails once the program has written so much that it could fill the real disk.
    pub(super) fn count_written_bytes(&mut self, bytes: u64) -> Result<(), KernelError> {
        const MAX_MEBIBYTES: u64 = 1_024;
        self.written_bytes = self.written_bytes.saturating_add(bytes);
        if self.written_bytes > MAX_MEBIBYTES << 20 {
            return Err(KernelError::FileFlood(MAX_MEBIBYTES));
        }
        Ok(())
    }
}
