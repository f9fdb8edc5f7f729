//! The changes to a machine's files that have not reached the disk, and the effect of a power loss.
//!
//! The real files always show what a running server would read. Each change is listed here with
//! the means to undo it, until something makes it durable. The rules are those of ext4 with its
//! default options:
//! - Changes of names become durable in their order.
//! - `fsync` of a file covers its data, its name, and therefore all earlier changes of names.
//! - `fsync` of a directory covers all changes of names.
//! - A durable rename that replaces a file includes the data written before it (`auto_da_alloc`).

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::Arc;

use rebound_engine::{Duration, Time};

/// The age at which Linux writes a change back without `fsync` (`vm.dirty_expire_centisecs`).
const WRITEBACK: Duration = Duration::secs(30);

/// A file, whatever its name. A number is never reused within a run.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct InodeNumber(pub u64);

/// The position of a change among all changes of one disk.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiskChangeId(pub u64);

/// A file that a change has removed, with its last contents.
#[derive(Debug)]
pub(super) struct RemovedFile {
    pub(super) inode: InodeNumber,
    pub(super) contents: Vec<u8>,
}

/// A change, with the data needed to undo it.
#[derive(Debug)]
pub(super) enum DiskChangeKind {
    Append {
        offset: u64,
        length: u64,
    },
    /// The file is truncated or written in place. It had these contents.
    Overwrite(Vec<u8>),
    Create,
    Rename {
        from: Arc<str>,
        replaced: Option<RemovedFile>,
    },
    Unlink(RemovedFile),
}

#[derive(Debug)]
struct UnsyncedChange {
    id: DiskChangeId,
    at: Time,
    inode: InodeNumber,
    /// The file's path at the time, relative to the machine's directory.
    path: Arc<str>,
    kind: DiskChangeKind,
}

impl UnsyncedChange {
    fn changes_data(&self) -> bool {
        matches!(
            self.kind,
            DiskChangeKind::Append { .. } | DiskChangeKind::Overwrite(_)
        )
    }

    /// Takes the change back. All later ones must have been taken back or be durable.
    fn undo(&self, directory: &Path) -> io::Result<()> {
        let path = directory.join(&*self.path);
        match &self.kind {
            DiskChangeKind::Append { offset, .. } => shorten(&path, *offset),
            DiskChangeKind::Overwrite(contents)
            | DiskChangeKind::Unlink(RemovedFile { contents, .. }) => fs::write(path, contents),
            DiskChangeKind::Create => fs::remove_file(path),
            DiskChangeKind::Rename { from, replaced } => {
                fs::rename(&path, directory.join(&**from))?;
                (replaced.iter()).try_for_each(|file| fs::write(&path, &file.contents))
            }
        }
    }
}

/// Cuts a file to `length` bytes, unless it is shorter.
fn shorten(path: &Path, length: u64) -> io::Result<()> {
    let file = File::options().write(true).open(path)?;
    file.set_len(length.min(file.metadata()?.len()))
}

/// The outcome of a power loss.
#[derive(Debug, Default)]
pub struct PowerLossDamage {
    /// The changes that are gone entirely, oldest first.
    pub lost_changes: Vec<DiskChangeId>,
    /// The file of which a write has survived in part.
    pub torn: Option<Arc<str>>,
    /// The number of changes that were not durable.
    pub unsynced_changes: usize,
}

/// The changes of one disk that are not durable yet.
#[derive(Debug, Default)]
pub(crate) struct PageCache {
    /// Oldest first.
    unsynced: VecDeque<UnsyncedChange>,
    next_change: DiskChangeId,
    newest_durable: Option<DiskChangeId>,
    /// The time of the newest write that is durable.
    pub(super) newest_durable_write: Option<Time>,
}

impl PageCache {
    /// Returns the ID that the next change will get.
    pub(crate) fn next_id(&self) -> DiskChangeId {
        self.next_change
    }

    pub(super) fn record(
        &mut self,
        at: Time,
        inode: InodeNumber,
        path: Arc<str>,
        kind: DiskChangeKind,
    ) -> DiskChangeId {
        self.expire(at);
        let id = self.next_change;
        self.next_change.0 += 1;
        self.unsynced.push_back(UnsyncedChange {
            id,
            at,
            inode,
            path,
            kind,
        });
        id
    }

    pub(super) fn is_durable(&self, id: DiskChangeId) -> bool {
        (self.unsynced.binary_search_by_key(&id, |change| change.id)).is_err()
    }

    pub(super) fn has_unsynced_data(&self, inode: InodeNumber) -> bool {
        (self.unsynced.iter()).any(|change| change.inode == inode && change.changes_data())
    }

    /// Makes the changes durable that are old enough for Linux to have written them back.
    fn expire(&mut self, now: Time) {
        while (self.unsynced.front()).is_some_and(|oldest| oldest.at + WRITEBACK <= now)
            && let Some(oldest) = self.unsynced.pop_front()
        {
            self.mark_durable(&oldest);
        }
    }

    /// Makes every change durable.
    pub(super) fn write_back(&mut self) {
        while let Some(oldest) = self.unsynced.pop_front() {
            self.mark_durable(&oldest);
        }
    }

    fn mark_durable(&mut self, change: &UnsyncedChange) {
        self.newest_durable = self.newest_durable.max(Some(change.id));
        if change.changes_data() {
            self.newest_durable_write = self.newest_durable_write.max(Some(change.at));
        }
    }

    /// Completes an `fsync` that began before the change `end`, of a file or else of a directory.
    pub(crate) fn sync(&mut self, file: Option<InodeNumber>, end: DiskChangeId) {
        // From the newest change to the oldest, since a durable change drags only older ones along.
        let mut covers_names = file.is_none();
        let mut covered_files: Vec<_> = file.into_iter().collect();
        let mut still_unsynced = VecDeque::new();

        while let Some(change) = self.unsynced.pop_back() {
            let is_covered_name = covers_names && !change.changes_data();
            let is_covered =
                change.id < end && (covered_files.contains(&change.inode) || is_covered_name);
            if !is_covered {
                still_unsynced.push_front(change);
                continue;
            }

            covers_names |= !change.changes_data();
            self.mark_durable(&change);
            // The data of a file that is gone for good can no longer be lost.
            match change.kind {
                DiskChangeKind::Rename {
                    replaced: Some(file),
                    ..
                } => covered_files.extend([change.inode, file.inode]),
                // A power loss must find the unsynced data under the new name.
                DiskChangeKind::Rename { replaced: None, .. } => {
                    for older in self
                        .unsynced
                        .iter_mut()
                        .filter(|older| older.inode == change.inode)
                    {
                        older.path = Arc::clone(&change.path);
                    }
                }
                DiskChangeKind::Unlink(file) => covered_files.push(file.inode),
                DiskChangeKind::Append { .. }
                | DiskChangeKind::Overwrite(_)
                | DiskChangeKind::Create => {}
            }
        }
        self.unsynced = still_unsynced;
    }

    /// Takes back the changes that a power loss at `now` destroys. `draw` decides how many of the
    /// oldest survive and where the next one is torn; with 0, none survives.
    pub(super) fn lose_power(
        &mut self,
        directory: &Path,
        now: Time,
        draw: u32,
    ) -> io::Result<PowerLossDamage> {
        self.expire(now);

        // Bit 0 of `choices` lets some changes survive, and bit 1 tears a write.
        let [choices, tear, high, low] = draw.to_le_bytes();
        let mut damage = PowerLossDamage {
            unsynced_changes: self.unsynced.len(),
            ..PowerLossDamage::default()
        };

        // The worst case finds the most, so it gets half of the draws.
        let survivors = usize::from(choices & 1) * usize::from(u16::from_be_bytes([high, low]));
        let lost = self
            .unsynced
            .split_off(survivors % (damage.unsynced_changes + 1));

        for (index, change) in lost.iter().enumerate().rev() {
            // Only the last write to reach the disk can have been interrupted.
            let tears = index == 0 && choices & 2 != 0 && self.newest_durable < Some(change.id);
            let result = if tears
                && let DiskChangeKind::Append {
                    offset,
                    length: length @ 2..,
                } = change.kind
            {
                damage.torn = Some(Arc::clone(&change.path));
                let part = 1 + (length - 1) * u64::from(tear) / 256;
                shorten(&directory.join(&*change.path), offset + part)
            } else {
                damage.lost_changes.push(change.id);
                change.undo(directory)
            };
            // Rebound deletes the data of a node without persistence at each start.
            match result {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }

        damage.lost_changes.reverse();
        self.write_back();
        Ok(damage)
    }
}
