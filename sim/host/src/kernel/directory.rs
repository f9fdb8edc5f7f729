//! The temporary directory of a run, and the removal of those that killed runs left behind.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Once};

use rebound_sim::real::ServerError;
use rustix::fs::{Access, access, statvfs};
use tempfile::TempDir;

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

/// A directory that is removed when it is dropped, or else by a later run.
pub(crate) struct RunTempDir {
    directory: TempDir,
    _lock: File,
}

impl RunTempDir {
    pub(crate) fn create() -> Result<RunTempDir, ServerError> {
        static SWEEP: Once = Once::new();
        SWEEP.call_once(|| remove_abandoned(&PARENT));
        RunTempDir::create_in(&PARENT).map_err(|error| write_error(&error))
    }

    fn create_in(parent: &Path) -> io::Result<RunTempDir> {
        let directory = tempfile::Builder::new().prefix(PREFIX).tempdir_in(parent)?;
        // The file gets its name only once it is locked, so no other run takes it for abandoned.
        let unnamed = directory.path().join(".lock.new");
        let lock = File::create(&unnamed)?;
        lock.lock()?;
        fs::rename(unnamed, directory.path().join(LOCK))?;
        Ok(RunTempDir {
            directory,
            _lock: lock,
        })
    }

    pub(crate) fn path(&self) -> &Path {
        self.directory.path()
    }
}

/// Describes a failure to write below the temporary directory.
pub(crate) fn write_error(error: &io::Error) -> ServerError {
    ServerError::new(format!(
        "cannot write a run's files in {}: {error}; free some space, or set TMPDIR to another directory",
        PARENT.display()
    ))
}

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
