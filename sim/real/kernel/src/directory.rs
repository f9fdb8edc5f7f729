//! The temporary directory of a run, and the removal of those that killed runs left behind.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Once, PoisonError, RwLock};

use rustix::fs::{Access, access, statvfs};

const PREFIX: &str = "rebound-run-";
/// The file that a live run keeps locked. The kernel releases the lock however the run ends.
const LOCK: &str = ".lock";

/// The parent of all runs' directories. Files are cheaper in memory, so without `TMPDIR` it is
/// `/dev/shm`, unless that is as small as a container's.
static PARENT: LazyLock<PathBuf> = LazyLock::new(|| {
    const IN_MEMORY: &str = "/dev/shm";
    const MIN_FREE_BYTES: u64 = 2 << 30;
    let has_room = statvfs(IN_MEMORY)
        .is_ok_and(|space| space.f_bavail.saturating_mul(space.f_frsize) >= MIN_FREE_BYTES);
    let is_writable = access(IN_MEMORY, Access::WRITE_OK).is_ok();
    if std::env::var_os("TMPDIR").is_none() && has_room && is_writable {
        IN_MEMORY.into()
    } else {
        std::env::temp_dir()
    }
});

/// The directories of this process.
static LIVE: RwLock<BTreeSet<PathBuf>> = RwLock::new(BTreeSet::new());

/// A directory that only its owner can enter. It is removed when it is dropped, by
/// [`remove_all_before_exit`], or else by a later run.
pub struct RunTempDir {
    path: PathBuf,
    _lock: File,
}

impl RunTempDir {
    pub fn create() -> io::Result<RunTempDir> {
        static SWEEP: Once = Once::new();
        SWEEP.call_once(|| remove_abandoned(&PARENT));
        RunTempDir::create_in(&PARENT)
    }

    fn create_in(parent: &Path) -> io::Result<RunTempDir> {
        let mut live = LIVE.write().unwrap_or_else(PoisonError::into_inner);
        let directory = tempfile::Builder::new()
            .prefix(PREFIX)
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(parent)?;
        // The file gets its name only once it is locked, so no other run takes it for abandoned.
        let unnamed = directory.path().join(".lock.new");
        let lock = File::create(&unnamed)?;
        lock.lock()?;
        fs::rename(unnamed, directory.path().join(LOCK))?;
        let path = directory.keep();
        live.insert(path.clone());
        Ok(RunTempDir { path, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for RunTempDir {
    fn drop(&mut self) {
        // A failure here must not hide the run's result.
        let _ = fs::remove_dir_all(&self.path);
        LIVE.write()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&self.path);
    }
}

/// Creates a directory and its parents inside a [`RunTempDir`]. Unlike `create_dir_all`, it cannot
/// bring back what [`remove_all_before_exit`] has removed.
pub fn create_subdirectories(path: &Path) -> io::Result<()> {
    let _not_exiting = LIVE.read();
    fs::create_dir_all(path)
}

/// Fails if a script has put a symbolic link on the way to `path`, which was canonical. Linux would
/// follow the link out of the [`RunTempDir`].
pub fn require_no_symlinks(path: &Path) -> io::Result<()> {
    if path.ancestors().any(Path::is_symlink) {
        return Err(rustix::io::Errno::LOOP.into());
    }
    Ok(())
}

/// Removes the directories of the runs in progress. Those runs then block at their end, so none
/// reports a result that its missing files have caused.
pub fn remove_all_before_exit() {
    /// A running server can create a file between the listing of a directory and its removal.
    const ATTEMPTS: usize = 100;
    let live = LIVE.write().unwrap_or_else(PoisonError::into_inner);
    for path in live.iter() {
        for _ in 0..ATTEMPTS {
            if fs::remove_dir_all(path).is_ok() || !path.exists() {
                break;
            }
        }
    }
    std::mem::forget(live);
}

/// Returns whether the file system of the runs' directories has no space left.
pub(crate) fn is_full() -> bool {
    statvfs(&*PARENT).is_ok_and(|space| space.f_bavail == 0)
}

/// A failure to write below the temporary directory.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot write a run's files in {parent}: {0}; free some space, or set TMPDIR to another directory",
    parent = PARENT.display()
)]
pub struct RunFileError<'a>(pub &'a io::Error);

fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let lock = entry.path().join(LOCK);
        if entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.file_type().is_ok_and(|kind| kind.is_dir())
            && lock.is_file()
            && File::open(lock).is_ok_and(|lock| lock.try_lock().is_ok())
        {
            // Another user's directory stays, and another run may be removing this one too.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_directories_of_dead_runs_are_removed() {
        let parent = tempfile::tempdir().unwrap();
        let live = RunTempDir::create_in(parent.path()).unwrap();
        let [dead, other] = ["rebound-run-dead", "other"].map(|name| parent.path().join(name));
        for directory in [&dead, &other] {
            fs::create_dir(directory).unwrap();
            fs::write(directory.join(LOCK), "").unwrap();
        }
        remove_abandoned(parent.path());
        assert!(live.path().exists() && other.exists() && !dead.exists());
    }
}
