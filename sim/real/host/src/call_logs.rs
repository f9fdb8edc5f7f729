//! The system call logs that `REBOUND_SYSCALL_LOG` asks for.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

use rebound_kernel::{CallLog, KernelError};
use rebound_sim::scenario::portable_file_name;

const VARIABLE: &str = "REBOUND_SYSCALL_LOG";

/// Creates the log of a new machine, if the user wants one.
pub(crate) fn create(machine: &str) -> Result<Option<CallLog>, KernelError> {
    let Some(directory) = std::env::var_os(VARIABLE).filter(|value| !value.is_empty()) else {
        return Ok(None);
    };
    let file =
        create_numbered(directory.as_ref(), &portable_file_name(machine)).map_err(|error| {
            KernelError::CallLog(io::Error::other(format!(
                "{VARIABLE}={}: {error}",
                directory.display()
            )))
        })?;
    Ok(Some(CallLog::new(file)))
}

/// Takes the lowest free number, so that a rerun does not replace the log to compare it with.
fn create_numbered(directory: &Path, name: &str) -> io::Result<File> {
    fs::create_dir_all(directory)?;
    let mut number = 1;
    loop {
        match File::create_new(directory.join(format!("{name}-{number}.log"))) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
            result => return result,
        }
    }
}
