//! The interface through which a caller receives what a program would have left outside a simulation.

use std::io;
use std::panic::RefUnwindSafe;
use std::path::{Path, PathBuf};

use super::ProgramExit;

/// A receiver of a program's output, exit status and files. It cannot influence the run.
///
/// Nothing that it receives is masked.
pub trait ProgramListener: Send + Sync + RefUnwindSafe {
    /// Receives a line of standard output with its line feed, which only the last can lack.
    fn on_standard_output(&self, line: &[u8]);

    /// Receives such a line of standard error.
    fn on_standard_error(&self, line: &[u8]);

    /// Learns that the program is killed and starts again, so that it will repeat its output.
    fn on_start_over(&self) {}

    /// Receives the status of the first process, unless Rebound has killed the machine.
    fn on_exit(&self, exit: ProgramExit);

    /// Receives a new or changed file at the end of the run. `path` is its canonical place on the
    /// real machine, and `private_copy` has its contents until this call returns.
    fn on_written_file(&self, path: &Path, private_copy: io::Result<PathBuf>);
}
