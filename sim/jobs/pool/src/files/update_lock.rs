//! The lock that lets several processes read, change and replace one file.
//!
//! The file itself cannot carry the lock, because each write replaces it. Nor can its folder, which
//! the user's own `flock` may hold around the whole command.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::{folder, resolve_links};

/// The name of the lock file, which exists only during an update.
const NAME: &str = ".rebound-update.lock";

/// A lock that lasts until it is dropped.
pub struct UpdateLock {
    path: PathBuf,
    _file: File,
}

impl Drop for UpdateLock {
    fn drop(&mut self) {
        // A leftover file is harmless, because the next update takes it over.
        let _ = std::fs::remove_file(&self.path);
    }
}

/// Waits until no other process is updating a file in the folder of `path`. Returns `None` if the
/// folder is not writable, or its file system has no locks.
pub fn lock_for_update(path: &Path) -> Option<UpdateLock> {
    let path = folder(&resolve_links(path)).join(NAME);
    loop {
        let file = File::options().create(true).append(true).open(&path).ok()?;
        if file.lock().is_err() {
            let _ = std::fs::remove_file(&path);
            return None;
        }

        // The previous holder has removed its file, which then excludes nobody.
        let locked = file.metadata().ok()?;
        if std::fs::metadata(&path).is_ok_and(|named| named.ino() == locked.ino()) {
            return Some(UpdateLock { path, _file: file });
        }
    }
}
