//! The client program that `rebound serve` starts as a child process.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::{Child, ExitStatus};

use rebound_cli::exit::Failure;
use rebound_cli::output::Output;
use rebound_host::trampoline;
use rebound_serve::ServerAddresses;
use rebound_sim::scenario::Plan;

/// A running child. It is killed on drop and, on Linux, when Rebound is killed.
pub struct ChildProgram(Child);

impl ChildProgram {
    /// Starts `command_line` with the servers' addresses in its environment. Returns `None` if
    /// `command_line` is empty.
    pub fn start(
        command_line: &[OsString],
        plan: &Plan,
        addresses: &ServerAddresses,
        out: &Output,
    ) -> Result<Option<ChildProgram>, Failure> {
        let Some((name, arguments)) = command_line.split_first() else {
            return Ok(None);
        };
        let name = Path::new(name);
        let failed = |error| Failure::usage(format!("cannot start {}: {error}", name.display()));
        let folders = std::env::var_os("PATH").unwrap_or_default();
        if !name.is_file()
            && !std::env::split_paths(&folders).any(|folder| folder.join(name).is_file())
        {
            return Err(failed(io::Error::other("there is no such program")));
        }

        let mut command = trampoline::command(name, arguments).map_err(failed)?;
        command.envs(addresses.variables(plan));
        if out.json_wanted() {
            command.stdout(io::stderr());
        }
        Ok(Some(ChildProgram(command.spawn().map_err(failed)?)))
    }

    /// Returns the exit status, or `None` while the program runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.0.try_wait().ok().flatten()
    }
}

impl Drop for ChildProgram {
    fn drop(&mut self) {
        // These fail only if the child has already exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
