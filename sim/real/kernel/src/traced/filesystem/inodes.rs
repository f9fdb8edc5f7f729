//! The inode numbers, times and owners of files. The real ones differ between runs.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::Metadata;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::xxh3_64;

/// What a program has changed of a file. Times are in nanoseconds since 1970.
#[derive(Clone, Debug, Default)]
pub(super) struct ChangedAttributes {
    pub(super) accessed: Option<u64>,
    pub(super) modified: Option<u64>,
    pub(super) changed: Option<u64>,
    pub(super) owner: Option<[u32; 2]>,
    /// The permissions. The real copy of a directory always stays accessible to the simulator.
    pub(super) mode: Option<u32>,
}

/// The identities of one machine's files. A file that the program creates has an even number. Any
/// other has an odd one, from the path by which it was first seen.
#[derive(Default)]
pub(super) struct InodeTable {
    by_host_path: RefCell<BTreeMap<OsString, u64>>,
    /// The private files by their real inode number, which follows them through renames and links.
    by_real_number: RefCell<BTreeMap<u64, u64>>,
    /// The real path of the private copy of each of the user's files that has one.
    pub(super) copies: RefCell<BTreeMap<u64, PathBuf>>,
    pub(super) attributes: BTreeMap<u64, ChangedAttributes>,
    created: u64,
}

impl InodeTable {
    /// Returns the number of a file. A private file also has a `real_number`.
    pub(super) fn number_of(&self, path: &Path, host_path: &Path, real_number: Option<u64>) -> u64 {
        let known = real_number.and_then(|real| self.by_real_number.borrow().get(&real).copied());
        known.unwrap_or_else(|| {
            *self
                .by_host_path
                .borrow_mut()
                .entry(host_path.into())
                .or_insert(number_from_path(path))
        })
    }

    /// Returns the real path of a file's private copy, unless that name now leads to another file.
    pub(super) fn copy_of(&self, number: u64) -> Option<PathBuf> {
        let path = self.copies.borrow().get(&number)?.clone();
        let real_number = path.symlink_metadata().ok()?.ino();
        (self.by_real_number.borrow().get(&real_number) == Some(&number)).then_some(path)
    }

    pub(super) fn create(&mut self, attributes: ChangedAttributes) -> u64 {
        /// Emulated files have the numbers below.
        const FIRST: u64 = 1 << 30;
        self.created += 2;
        self.attributes.insert(FIRST + self.created, attributes);
        FIRST + self.created
    }

    pub(super) fn assign(&self, private_file: &Metadata, number: u64) {
        self.by_real_number
            .borrow_mut()
            .insert(private_file.ino(), number);
    }

    /// Handles the removal of a private file's name. Linux may then reuse its real number.
    pub(super) fn on_unlinked(&mut self, private_file: &Metadata) {
        if (private_file.is_dir() || private_file.nlink() == 1)
            && let Some(number) = self.by_real_number.get_mut().remove(&private_file.ino())
        {
            self.copies.get_mut().remove(&number);
        }
    }

    pub(super) fn on_renamed(&mut self, from: &Path, to: &Path) {
        for copy in self.copies.get_mut().values_mut() {
            follow_rename(copy, from, to);
        }
    }
}

/// Updates a path that is at or below a renamed one.
pub(super) fn follow_rename(path: &mut PathBuf, from: &Path, to: &Path) {
    if let Ok(rest) = path.strip_prefix(from) {
        *path = to.iter().chain(rest).collect();
    }
}

/// Returns an odd number that JavaScript can represent.
pub(super) fn number_from_path(path: &Path) -> u64 {
    xxh3_64(path.as_os_str().as_bytes()) >> 12 | 1
}
