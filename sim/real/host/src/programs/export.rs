//! Copies a program's output and files out of its machine, with secrets masked.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rebound_kernel::traced::TracedKernel;
use rebound_sim::scenario::programs::journal::MachineJournal;
use rebound_sim::text::mask_secret_bytes;

use super::server_logs::ServerLogs;

/// A file is masked in memory, and a sparse one can have any size.
const MAX_MEBIBYTES: u64 = 64;

fn write_masked(path: &Path, contents: &[u8]) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let mut file = BufWriter::new(File::create(path)?);
    for line in contents.split_inclusive(|byte| *byte == b'\n') {
        file.write_all(&mask_secret_bytes(line))?;
    }
    file.flush()
}

fn copy_masked(source: &Path, copy: &Path) -> io::Result<()> {
    if source.metadata()?.len() > MAX_MEBIBYTES << 20 {
        return Err(io::Error::other(format!(
            "it has more than {MAX_MEBIBYTES} MiB"
        )));
    }
    write_masked(copy, &fs::read(source)?)
}

/// Writes `output` and the new and changed files below `directory`. Returns each copy that could
/// not be made, with the reason.
pub(super) fn export_files(
    kernel: &TracedKernel,
    output: &str,
    directory: &Path,
) -> Vec<(PathBuf, io::Error)> {
    let mut failures = Vec::new();
    let log = directory.join("output.log");
    if let Err(error) = write_masked(&log, output.as_bytes()) {
        failures.push((log, error));
    }

    for (path, source) in kernel.written_files() {
        let name = kernel.name_of_copy(&path);
        let copy = directory.join(OsStr::from_bytes(&mask_secret_bytes(
            name.as_os_str().as_bytes(),
        )));
        if let Err(error) = source.and_then(|source| copy_masked(&source, &copy)) {
            failures.push((copy, error));
        }
    }
    failures
}

/// Writes the log of each server below `directory`, whether or not the program has kept it. Returns
/// each log that could not be written, with the reason.
pub(super) fn export_logs(
    logs: &ServerLogs,
    journal: &MachineJournal,
    directory: &Path,
) -> Vec<(PathBuf, io::Error)> {
    let mut failures = Vec::new();
    for (name, text) in logs.by_file_name(journal) {
        let path = directory.join("servers").join(name);
        if let Err(error) = write_masked(&path, &text) {
            failures.push((path, error));
        }
    }
    failures
}
