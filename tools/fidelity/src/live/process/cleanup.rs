//! Cleanup of server processes and directories. Each is registered for its whole lifetime, so that
//! a terminating signal can remove them all first.

use std::fs::{File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::{Mutex, MutexGuard, Once, PoisonError};

use rustix::process::{Pid, Signal, kill_process};
use tokio::signal::unix::{SignalKind, signal};

use crate::live::error::LiveError;

#[derive(Debug, Default)]
struct CleanupRegistry {
    processes: Vec<Pid>,
    folders: Vec<PathBuf>,
}

static REGISTRY: Mutex<CleanupRegistry> = Mutex::new(CleanupRegistry {
    processes: Vec::new(),
    folders: Vec::new(),
});

fn lock_registry() -> MutexGuard<'static, CleanupRegistry> {
    REGISTRY.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Starts and registers a process. The caller must report its end with [`ended`].
pub fn spawn(command: &mut Command) -> std::io::Result<Child> {
    // Spawn under the lock, so that the signal handler never misses a process.
    let mut registry = lock_registry();
    let child = command.spawn()?;
    registry.processes.push(pid(&child));
    Ok(child)
}

pub fn pid(child: &Child) -> Pid {
    Pid::from_child(child)
}

/// Unregisters a process that has been reaped, because its ID may be reused.
pub fn ended(process: Pid) {
    lock_registry().processes.retain(|known| *known != process);
}

/// A temporary directory for the servers of one run.
#[derive(Debug)]
pub struct ServerTempDir {
    folder: Option<tempfile::TempDir>,
    /// Locked while the directory is in use.
    _in_use: Option<File>,
}

/// The name prefix of these directories.
const PREFIX: &str = "rebound-conform-";

/// The name of the lock file in each directory.
const IN_USE: &str = "in-use";

/// Removes the directories of killed programs, whose locks the kernel has released.
fn remove_abandoned() {
    let entries = std::fs::read_dir(std::env::temp_dir())
        .into_iter()
        .flatten();
    for entry in entries.flatten() {
        if !entry.file_name().to_string_lossy().starts_with(PREFIX) {
            continue;
        }
        let in_use = File::open(entry.path().join(IN_USE));
        if in_use.is_ok_and(|file| file.try_lock().is_ok()) {
            // A directory that cannot be removed belongs to another user.
            let _ = std::fs::remove_dir_all(entry.path());
        }
    }
}

impl ServerTempDir {
    /// Creates a temporary directory. The first call also removes abandoned ones.
    pub fn new() -> Result<ServerTempDir, LiveError> {
        static FIRST: Once = Once::new();
        FIRST.call_once(remove_abandoned);
        let mut registry = lock_registry();
        let folder = tempfile::Builder::new()
            .prefix(PREFIX)
            .permissions(Permissions::from_mode(0o700))
            .tempdir();
        let folder = folder.map_err(|error| {
            LiveError::new(format!("cannot make a folder for the servers: {error}"))
        })?;
        registry.folders.push(folder.path().to_owned());
        // Where locking is unsupported, the directory is never treated as abandoned.
        let in_use = File::create(folder.path().join(IN_USE)).ok();
        let in_use = in_use.filter(|file| file.lock().is_ok());
        Ok(ServerTempDir {
            folder: Some(folder),
            _in_use: in_use,
        })
    }

    pub fn path(&self) -> PathBuf {
        self.folder
            .as_ref()
            .map(|folder| folder.path().to_owned())
            .unwrap_or_default()
    }
}

impl Drop for ServerTempDir {
    fn drop(&mut self) {
        if let Some(folder) = self.folder.take() {
            let path = folder.path().to_owned();
            // Anything that cannot be removed is left to the system's cleanup.
            let _ = folder.close();
            lock_registry().folders.retain(|known| *known != path);
        }
    }
}

/// Installs a handler for SIGINT, SIGTERM and SIGHUP that calls `ending`, kills all servers,
/// removes their directories and exits with 128 plus the signal number.
///
/// # Errors
/// Fails if the handler cannot be installed.
pub fn end_servers_on_signals(ending: impl FnOnce() + Send + 'static) -> Result<(), LiveError> {
    let failed =
        |error: std::io::Error| LiveError::new(format!("cannot listen for signals: {error}"));
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .build()
        .map_err(failed)?;

    let listen = |kind: SignalKind| {
        let _inside = runtime.enter();
        signal(kind).map_err(failed)
    };
    let mut interrupt = listen(SignalKind::interrupt())?;
    let mut terminate = listen(SignalKind::terminate())?;
    let mut hangup = listen(SignalKind::hangup())?;

    std::thread::spawn(move || {
        let code = runtime.block_on(async {
            tokio::select! {
                biased;
                _ = interrupt.recv() => 130,
                _ = terminate.recv() => 143,
                _ = hangup.recv() => 129,
            }
        });
        ending();

        // Hold the lock until exit, so that no new process is started.
        let registry = lock_registry();
        for process in &registry.processes {
            let _ = kill_process(*process, Signal::KILL);
        }

        // A dying server may still write to its directory for a moment.
        for _ in 0..50 {
            let remaining = registry.folders.iter().filter(|folder| folder.exists());
            let are_removed = remaining
                .map(std::fs::remove_dir_all)
                .all(|removed| removed.is_ok());
            if are_removed {
                break;
            }
            std::thread::sleep(std::time::Duration::from_millis(10));
        }
        std::process::exit(code);
    });
    Ok(())
}
