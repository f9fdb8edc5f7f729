//! The locks that keep several processes from replacing each other's work.
//!
//! A file cannot carry its own lock, because each write replaces it. Nor can its folder, which the
//! user's own `flock` may hold around the whole command. A lock is therefore a hidden file.

use std::fs::{File, TryLockError};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::destination::{Destination, resolve_links};
use super::{FileError, folder};

/// The lock of the short updates in a folder.
const UPDATE_LOCK: &str = ".rebound-update.lock";

/// A lock that lasts until it is dropped.
pub struct FileLock {
    path: PathBuf,
    _file: File,
}

impl Drop for FileLock {
    fn drop(&mut self) {
        // A leftover file is harmless, because the next process takes it over.
        let _ = std::fs::remove_file(&self.path);
    }
}

/// Waits until no other process is updating a file in the folder of `path`. Returns `None` if the
/// folder is not writable, or its file system has no locks.
pub fn lock_for_update(path: &Path) -> Option<FileLock> {
    let lock = folder(&resolve_links(path)).join(UPDATE_LOCK);
    acquire(lock, |file| file.lock().map_err(TryLockError::Error)).ok()
}

/// Makes this process the only writer of `path`. Returns `None` if the path is written in place, or
/// its file system has no locks.
///
/// # Errors
/// If another process is its writer.
pub fn lock_as_only_writer(path: &Path) -> Result<Option<FileLock>, FileError> {
    let Destination::File(target) = Destination::of(path) else {
        return Ok(None);
    };

    let name = target.file_name().unwrap_or_default().display();
    let lock = target.with_file_name(format!(".rebound-writer-{name}.lock"));
    match acquire(lock, File::try_lock) {
        Ok(lock) => Ok(Some(lock)),
        Err(TryLockError::WouldBlock) => Err(FileError::cannot_write(
            path,
            "another command is writing it: expected a file for each command or shard",
        )),
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

fn acquire(
    path: PathBuf,
    lock: impl Fn(&File) -> Result<(), TryLockError>,
) -> Result<FileLock, TryLockError> {
    loop {
        let file = File::options().create(true).append(true).open(&path);
        let file = file.map_err(TryLockError::Error)?;
        if let Err(error) = lock(&file) {
            if !matches!(error, TryLockError::WouldBlock) {
                let _ = std::fs::remove_file(&path);
            }
            return Err(error);
        }

        // The previous holder has removed its file, which then excludes nobody.
        let locked = file.metadata().map_err(TryLockError::Error)?;
        if std::fs::metadata(&path).is_ok_and(|named| named.ino() == locked.ino()) {
            return Ok(FileLock { path, _file: file });
        }
    }
}
