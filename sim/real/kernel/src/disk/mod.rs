//! A machine's disk: which files are open for writing, what is durable, and its faults.
//!
//! The server changes real files, and the preloaded library reports each change here. The disk
//! outlives the machine's processes.

mod page_cache;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_engine::{Duration, Time};

pub use page_cache::{DiskChangeId, InodeNumber, PowerLossDamage};
use page_cache::{DiskChangeKind, PageCache, RemovedFile};

/// A rename reports the contents of files up to this size, which suffices for configuration files.
const SMALL_FILE: u64 = 256 << 10;

/// A change of a file that matters for durability.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskEvent {
    /// The server itself, and not a child, has appended to a file.
    Appended {
        inode: InodeNumber,
        path: Arc<str>,
        change: DiskChangeId,
    },
    /// An `fsync` of the file has ended. It covers the changes before `end`.
    Synced {
        inode: InodeNumber,
        end: DiskChangeId,
    },
    /// The file's writer has closed it, or it has lost its name.
    Closed(InodeNumber),
    Renamed(Box<RenamedFile>),
}

/// A file that has got a new name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenamedFile {
    pub to: Arc<str>,
    pub change: DiskChangeId,
    /// True if all of its data was durable before the rename.
    pub was_synced: bool,
    /// The contents of the replaced file and its own. A large or missing file has none.
    pub versions: [Vec<u8>; 2],
}

/// A process and one of its real descriptors.
type ProcessDescriptor = (u32, u32);

/// A file that is open for writing.
#[derive(Clone, Debug)]
pub(crate) struct WritableFile {
    pub(crate) inode: InodeNumber,
    pub(crate) path: Arc<str>,
    /// The file's length, or `None` if the writes replace its contents in place.
    end: Option<u64>,
}

/// The disk of one machine.
#[derive(Debug, Default)]
pub struct EmulatedDisk {
    pub(crate) directory: PathBuf,
    pub(crate) cache: PageCache,
    /// The files that have been changed, by path.
    pub(crate) inodes: BTreeMap<Arc<str>, InodeNumber>,
    next_inode: u64,
    pub(crate) open_files: BTreeMap<ProcessDescriptor, WritableFile>,
    /// The contents of the file that the running call is about to truncate, replace or remove.
    pub(crate) discarded_contents: Option<Vec<u8>>,
    /// The bytes that can still be appended, while the disk is full.
    pub free_bytes: Option<u64>,
    /// The duration of an `fsync`, while the disk is slow.
    pub sync_latency: Option<Duration>,
    /// The end of the last slow `fsync`.
    pub(crate) busy_until: Time,
    /// True if the running or last process has had a write refused.
    pub has_refused_write: bool,
}

impl EmulatedDisk {
    /// Prepares for a new process, whose files are in `directory`.
    pub fn mount(&mut self, directory: &Path) {
        directory.clone_into(&mut self.directory);
        self.open_files.clear();
        self.has_refused_write = false;
    }

    /// Returns whether a fault is in effect, or still delays an `fsync`.
    pub fn is_impaired(&self, now: Time) -> bool {
        self.free_bytes.is_some() || self.sync_latency.is_some() || now < self.busy_until
    }

    pub fn is_durable(&self, change: DiskChangeId) -> bool {
        self.cache.is_durable(change)
    }

    /// Returns whether anything that was written at or after `time` is durable.
    pub fn has_durable_write_since(&self, time: Time) -> bool {
        self.cache.newest_durable_write >= Some(time)
    }

    /// Makes every change durable.
    pub fn write_back(&mut self) {
        self.cache.write_back();
    }

    /// Destroys changes that are not durable. The machine's processes must be dead. `draw` decides
    /// what survives; with 0, nothing does.
    pub fn lose_power(&mut self, now: Time, draw: u32) -> io::Result<PowerLossDamage> {
        let damage = self.cache.lose_power(&self.directory, now, draw)?;
        self.inodes.clear();
        self.register_files(Path::new(""));
        Ok(damage)
    }

    /// Gives an inode to each file below `folder`, so that opening an empty one does not count as
    /// creating it.
    fn register_files(&mut self, folder: &Path) {
        let entries = fs::read_dir(self.directory.join(folder)).into_iter();
        let names = entries.flatten().flatten().map(|entry| entry.file_name());
        for name in names.collect::<BTreeSet<_>>() {
            let path = folder.join(name);
            if self.directory.join(&path).is_dir() {
                self.register_files(&path);
            } else {
                self.inode(&path.to_string_lossy().into());
            }
        }
    }

    fn inode(&mut self, path: &Arc<str>) -> InodeNumber {
        *self.inodes.entry(Arc::clone(path)).or_insert_with(|| {
            self.next_inode += 1;
            InodeNumber(self.next_inode)
        })
    }

    fn contents(&self, path: &str) -> Option<Vec<u8>> {
        fs::read(self.directory.join(path)).ok()
    }

    fn length(&self, path: &str) -> u64 {
        fs::metadata(self.directory.join(path)).map_or(0, |metadata| metadata.len())
    }

    /// Saves the contents of a file that the next call destroys.
    pub(crate) fn before_discarding(&mut self, path: &str) {
        self.discarded_contents = self.contents(path);
    }

    /// Registers a descriptor that has been opened for writing with these `flags`.
    pub(crate) fn on_opened(
        &mut self,
        now: Time,
        descriptor: ProcessDescriptor,
        path: Arc<str>,
        flags: u64,
    ) {
        const O_TRUNC: u64 = 0o1000;
        const O_APPEND: u64 = 0o2000;
        let length = self.length(&path);
        let in_place = length > 0 && flags & O_APPEND == 0;
        let old_contents = if flags & O_TRUNC != 0 {
            self.discarded_contents.take()
        } else {
            in_place.then(|| self.contents(&path)).flatten()
        };
        let is_new = length == 0 && !self.inodes.contains_key(&path);
        let inode = self.inode(&path);
        let change = old_contents.map(DiskChangeKind::Overwrite);
        if let Some(kind) = change.or(is_new.then_some(DiskChangeKind::Create)) {
            self.cache.record(now, inode, Arc::clone(&path), kind);
        }
        let end = (!in_place).then_some(length);
        (self.open_files).insert(descriptor, WritableFile { inode, path, end });
    }

    /// Returns how many of `count` bytes a write may store. `None` means that the disk is full.
    pub(crate) fn writable_bytes(
        &mut self,
        descriptor: ProcessDescriptor,
        count: u64,
    ) -> Option<u64> {
        let appends = (self.open_files.get(&descriptor)).is_some_and(|file| file.end.is_some());
        if !appends || count == 0 {
            return Some(count);
        }
        let Some(free) = &mut self.free_bytes else {
            return Some(count);
        };

        let admitted = count.min(*free);
        *free -= admitted;
        self.has_refused_write |= admitted < count;
        (admitted > 0).then_some(admitted)
    }

    pub(crate) fn on_written(
        &mut self,
        now: Time,
        descriptor: ProcessDescriptor,
        length: u64,
    ) -> Option<DiskEvent> {
        if length == 0 {
            return None;
        }
        let file = self.open_files.get(&descriptor)?;
        let offset = file.end?;
        let inode = file.inode;
        let path = Arc::clone(&file.path);

        self.set_end(inode, offset + length);
        let kind = DiskChangeKind::Append { offset, length };
        let change = self.cache.record(now, inode, Arc::clone(&path), kind);
        Some(DiskEvent::Appended {
            inode,
            path,
            change,
        })
    }

    pub(crate) fn on_truncated(&mut self, descriptor: ProcessDescriptor, length: u64) {
        if let Some(file) = self.open_files.get(&descriptor) {
            self.set_end(file.inode, length);
        }
    }

    /// Tells every descriptor that appends to a file its new length.
    fn set_end(&mut self, inode: InodeNumber, length: u64) {
        for file in self
            .open_files
            .values_mut()
            .filter(|file| file.inode == inode)
        {
            file.end = file.end.map(|_| length);
        }
    }

    /// Registers a copy of a descriptor. Returns whether it is open for writing.
    pub(crate) fn on_duplicated(
        &mut self,
        original: ProcessDescriptor,
        copy: ProcessDescriptor,
    ) -> bool {
        let Some(file) = self.open_files.get(&original) else {
            return false;
        };
        self.open_files.insert(copy, file.clone());
        true
    }

    /// Forgets a descriptor. The file is closed once its process has no other.
    pub(crate) fn on_closed(&mut self, descriptor: ProcessDescriptor) -> Option<DiskEvent> {
        let inode = self.open_files.remove(&descriptor)?.inode;
        let mut others = self.open_files.iter();
        let is_open = others.any(|((pid, _), file)| *pid == descriptor.0 && file.inode == inode);
        (!is_open).then_some(DiskEvent::Closed(inode))
    }

    /// Completes an `fsync` of a file that began before the change `end`.
    pub(crate) fn on_synced(&mut self, inode: InodeNumber, end: DiskChangeId) -> DiskEvent {
        self.cache.sync(Some(inode), end);
        DiskEvent::Synced { inode, end }
    }

    /// Forgets the file that has lost the name `path`, if there was one.
    fn remove(&mut self, path: &Arc<str>) -> Option<RemovedFile> {
        let contents = self.discarded_contents.take()?;
        let inode = self.inode(path);
        self.inodes.remove(path);
        self.open_files.retain(|_, file| file.inode != inode);
        Some(RemovedFile { inode, contents })
    }

    pub(crate) fn on_unlinked(&mut self, now: Time, path: Arc<str>) -> Option<DiskEvent> {
        let file = self.remove(&path)?;
        let inode = file.inode;
        (self.cache).record(now, inode, path, DiskChangeKind::Unlink(file));
        Some(DiskEvent::Closed(inode))
    }

    pub(crate) fn on_renamed(&mut self, now: Time, from: Arc<str>, to: Arc<str>) -> Vec<DiskEvent> {
        let replaced = self.remove(&to);
        let inode = self.inode(&from);
        self.inodes.remove(&from);
        self.inodes.insert(Arc::clone(&to), inode);
        for file in self
            .open_files
            .values_mut()
            .filter(|file| file.inode == inode)
        {
            file.path = Arc::clone(&to);
        }

        // The event carries the old and the new contents, if they are small. They show whether a
        // new `nodes.conf` had to be synced.
        let old = (replaced.as_ref()).filter(|file| file.contents.len() as u64 <= SMALL_FILE);
        let new = if self.length(&to) <= SMALL_FILE {
            self.contents(&to)
        } else {
            None
        };
        let versions = [old.map(|file| file.contents.clone()), new];

        let mut events = Vec::new();
        if let Some(file) = &replaced {
            events.push(DiskEvent::Closed(file.inode));
        }
        let kind = DiskChangeKind::Rename { from, replaced };
        events.push(DiskEvent::Renamed(Box::new(RenamedFile {
            was_synced: !self.cache.has_unsynced_data(inode),
            change: self.cache.record(now, inode, Arc::clone(&to), kind),
            to,
            versions: versions.map(Option::unwrap_or_default),
        })));
        events
    }
}
