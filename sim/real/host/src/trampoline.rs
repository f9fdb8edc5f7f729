//! Exec trampoline: a child copy of this program sets the parent-death signal, then execs the
//! server binary. The server thus dies with Rebound, however Rebound ends.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// The first argument that selects the trampoline.
const FLAG: &str = "--become-server";

/// Returns a command that runs `server` through the trampoline.
///
/// # Errors
/// Fails if the path of the current executable is unknown.
pub fn command(server: &Path, arguments: &[OsString]) -> std::io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg(FLAG).arg(std::process::id().to_string());
    command.arg(server).args(arguments);
    Ok(command)
}

/// Execs the server if this process was started as the trampoline. Returns `None` if it was not,
/// and an exit code if the exec fails. Errors are reported through `complain`.
///
/// A program that starts real servers must call this first in `main`, because [`command`] runs the
/// program's own executable.
pub fn exec_if_requested(complain: impl Fn(&str)) -> Option<u8> {
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next()? != FLAG {
        return None;
    }
    let parent = arguments.next()?.to_str()?.parse::<i32>().ok()?;
    let server = arguments.next()?;
    #[cfg(target_os = "linux")]
    {
        use rustix::process::{Signal, getppid, set_parent_process_death_signal};
        if let Err(error) = set_parent_process_death_signal(Some(Signal::KILL)) {
            complain(&format!(
                "cannot set the parent-death signal for a server: {error}"
            ));
        }
        // The parent may have died before the signal was set.
        if getppid().is_none_or(|now| now.as_raw_nonzero().get() != parent) {
            return Some(70);
        }
    }
    let error = Command::new(&server).args(arguments).exec();
    complain(&format!("cannot start {}: {error}", server.display()));
    Some(70)
}
