//! The metadata of files as a traced program sees it: the same for every copy of a file.

use std::ffi::OsStr;
use std::fs::Metadata;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::process::{getgid, getuid};
use xxhash_rust::xxh3::xxh3_64;

use crate::FileId;
use crate::system::words_to_bytes;

const BLOCK_BYTES: u64 = 4_096;
/// The time stamp of nearly all files: 2020-01-01, in seconds.
const FIXED_TIME: u64 = 1_577_836_800;

/// Returns the inode number of a virtual path. JavaScript's numbers can hold it.
fn inode_of(path: &Path) -> u64 {
    xxh3_64(path.as_os_str().as_bytes()) >> 12 | 1
}

/// Returns a `struct stat`.
fn encode_stat(inode: u64, mode: u32, size: u64, modified: u64) -> Vec<u8> {
    let mode_and_user = u64::from(mode) | u64::from(getuid().as_raw()) << 32;
    let identity = [1, inode, 1, mode_and_user, getgid().as_raw().into(), 0];
    let sizes = [size, BLOCK_BYTES, size.div_ceil(512)];
    words_to_bytes(&[&identity[..], &sizes, &[modified, 0].repeat(3), &[0; 3]].concat())
}

pub(super) fn stat_of_real_file(path: &Path, real: &Metadata, is_private: bool) -> Vec<u8> {
    if real.is_dir() {
        return encode_stat(
            inode_of(path),
            libc::S_IFDIR | 0o755,
            BLOCK_BYTES,
            FIXED_TIME,
        );
    }
    // Python would otherwise reject its bytecode cache, and compile every module in every run.
    let keeps_time = !is_private && path.extension().is_some_and(|extension| extension == "py");
    let modified = if keeps_time {
        real.mtime() as u64
    } else {
        FIXED_TIME
    };
    encode_stat(inode_of(path), real.mode(), real.len(), modified)
}

pub(super) fn stat_of_emulated_file(id: FileId, file_type: u32) -> Vec<u8> {
    encode_stat(u64::from(id.0) + 1, file_type | 0o600, 0, FIXED_TIME)
}

/// Returns the `struct statfs` of an empty ext4 file system of 16 GiB.
pub(super) fn statfs_struct() -> Vec<u8> {
    const BLOCKS: u64 = (16 << 30) / BLOCK_BYTES;
    let (kind, limits) = (
        [libc::EXT4_SUPER_MAGIC as u64, BLOCK_BYTES],
        [0, 255, BLOCK_BYTES],
    );
    words_to_bytes(&[&kind[..], &[BLOCKS; 5], &limits, &[0; 5]].concat())
}

/// Returns a `struct linux_dirent64`.
pub(super) fn encode_directory_entry(directory: &Path, name: &OsStr, kind: u8) -> Vec<u8> {
    const HEADER_BYTES: usize = 19;
    let length = (HEADER_BYTES + name.len() + 1).next_multiple_of(8);
    let mut entry = words_to_bytes(&[inode_of(&directory.join(name)); 2]);
    entry.extend((length as u16).to_le_bytes());
    entry.push(kind);
    entry.extend(name.as_bytes());
    entry.resize(length, 0);
    entry
}
