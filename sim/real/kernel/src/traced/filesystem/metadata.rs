//! The metadata of files as a traced program sees it: the same for every copy of a file.

use std::ffi::OsStr;
use std::fs::Metadata;
use std::mem::offset_of;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use libc::stat as Stat;

use super::OverlayFileSystem;
use crate::calls::time::{SECOND, TimeStruct};
use crate::files::FileId;
use crate::memory::words_to_bytes;

const BLOCK_BYTES: u64 = 4_096;
/// The time stamp of unchanged files: 2020-01-01, in seconds.
const FIXED_TIME: u64 = 1_577_836_800;

impl OverlayFileSystem {
    /// Returns a `struct stat`. The program's changes replace the permissions and `seconds`.
    fn encode_stat(&self, inode: u64, mode: u32, links: u64, size: u64, seconds: u64) -> Vec<u8> {
        const DEVICE: u64 = 1;
        let changes = self
            .inodes
            .attributes
            .get(&inode)
            .cloned()
            .unwrap_or_default();
        let [user, group] = changes.owner.unwrap_or(self.default_owner);
        let mode = changes
            .mode
            .map_or(mode, |permissions| mode & libc::S_IFMT | permissions);
        let times = [changes.accessed, changes.modified, changes.changed].map(|time| {
            TimeStruct::Timespec.encode(time.unwrap_or(seconds.saturating_mul(SECOND)))
        });

        // The order of the fields depends on the architecture. So does the width of `st_nlink` and
        // `st_blksize`, whose upper halves stay zero.
        let mut stat = vec![0; size_of::<Stat>()];
        let mut set =
            |offset: usize, bytes: &[u8]| stat[offset..][..bytes.len()].copy_from_slice(bytes);
        set(offset_of!(Stat, st_dev), &DEVICE.to_le_bytes());
        set(offset_of!(Stat, st_ino), &inode.to_le_bytes());
        set(offset_of!(Stat, st_nlink), &(links as u32).to_le_bytes());
        set(offset_of!(Stat, st_mode), &mode.to_le_bytes());
        set(offset_of!(Stat, st_uid), &user.to_le_bytes());
        set(offset_of!(Stat, st_gid), &group.to_le_bytes());
        set(offset_of!(Stat, st_size), &size.to_le_bytes());
        set(
            offset_of!(Stat, st_blksize),
            &(BLOCK_BYTES as u32).to_le_bytes(),
        );
        set(
            offset_of!(Stat, st_blocks),
            &size.div_ceil(512).to_le_bytes(),
        );
        set(offset_of!(Stat, st_atime), &times.concat());
        stat
    }

    /// Returns whether a runtime compares the file's time with a cache. With the fixed time it would
    /// reject the cache, and compile or load all its code in every run.
    fn keeps_real_time(&self, path: &Path) -> bool {
        match path.extension().and_then(OsStr::to_str) {
            Some("py") => true,
            Some("jar") => self.has_class_archive.get(),
            _ => false,
        }
    }

    pub(super) fn stat_of_real_file(
        &self,
        path: &Path,
        inode: u64,
        real: &Metadata,
        is_private: bool,
    ) -> Vec<u8> {
        if real.is_dir() {
            return self.encode_stat(inode, libc::S_IFDIR | 0o755, 1, BLOCK_BYTES, FIXED_TIME);
        }
        let modified = if !is_private && self.keeps_real_time(path) {
            real.mtime() as u64
        } else {
            FIXED_TIME
        };
        let links = if is_private { real.nlink() } else { 1 };
        self.encode_stat(inode, real.mode(), links, real.len(), modified)
    }

    pub(super) fn stat_of_emulated_file(&self, id: FileId, file_type: u32) -> Vec<u8> {
        self.encode_stat(id.inode_number(), file_type | 0o600, 1, 0, FIXED_TIME)
    }
}

/// Returns the `struct statfs` of an empty ext4 file system of 16 GiB.
pub(super) fn statfs_struct() -> Vec<u8> {
    const BLOCKS: u64 = (16 << 30) / BLOCK_BYTES;
    let kind = [libc::EXT4_SUPER_MAGIC as u64, BLOCK_BYTES];
    let limits = [0, 255, BLOCK_BYTES];
    words_to_bytes(&[&kind[..], &[BLOCKS; 5], &limits, &[0; 5]].concat())
}

/// Returns a `struct linux_dirent64`.
pub(super) fn encode_directory_entry(inode: u64, name: &OsStr, kind: u8) -> Vec<u8> {
    const HEADER_BYTES: usize = 19;
    let length = (HEADER_BYTES + name.len() + 1).next_multiple_of(8);
    let mut entry = words_to_bytes(&[inode; 2]);
    entry.extend((length as u16).to_le_bytes());
    entry.push(kind);
    entry.extend(name.as_bytes());
    entry.resize(length, 0);
    entry
}
