//! The private directory of a run, with errors that a user can act on.

use std::io;

use rebound_kernel::MachineShortage;
use rebound_kernel::directory::{RunFileError, RunTempDir};
use rebound_sim::real::ServerError;

pub(crate) fn create_directory() -> Result<RunTempDir, ServerError> {
    RunTempDir::create().map_err(|error| write_error(&error).of_machine(true))
}

/// Describes a failure to write below the temporary directory.
pub(crate) fn write_error(error: &io::Error) -> ServerError {
    match MachineShortage::of(error) {
        Some(shortage) => shortage_error(&shortage),
        None => ServerError::new(RunFileError(error).to_string()),
    }
}

pub(super) fn shortage_error(shortage: &MachineShortage<'_>) -> ServerError {
    ServerError::new(shortage.to_string()).of_machine(true)
}
