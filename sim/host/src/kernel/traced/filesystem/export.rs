//! Copies the files that a program has written out of its private directory.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rebound_sim::text::mask_secret_bytes;

use super::{
    HOME_DIRECTORY, OverlayFileSystem, TEMPORARY_DIRECTORY, WORKING_DIRECTORY, machine_files,
};
use crate::kernel::traced::TracedKernel;

/// A file is masked in memory, and a sparse one can have any size.
const MAX_MEBIBYTES: u64 = 64;

/// Virtual directories with the names of their copies. The first that contains a file applies.
const COPIES: [(&str, &str); 4] = [
    (TEMPORARY_DIRECTORY, "tmp"),
    (WORKING_DIRECTORY, "work"),
    (HOME_DIRECTORY, "home"),
    ("/", "root"),
];

fn write_masked(path: &Path, contents: &[u8]) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let mut file = BufWriter::new(File::create(path)?);
    for line in contents.split_inclusive(|byte| *byte == b'\n') {
        file.write_all(&mask_secret_bytes(line))?;
    }
    file.flush()
}

impl OverlayFileSystem {
    /// Returns the relative path for the copy of a file.
    fn name_of_copy(&self, host_path: &Path) -> PathBuf {
        let name = COPIES.iter().find_map(|(directory, name)| {
            let rest = host_path.strip_prefix(self.host_path(directory.as_ref()));
            Some(Path::new(name).join(rest.ok()?))
        });
        let name = name.expect("a host path is absolute");
        OsStr::from_bytes(&mask_secret_bytes(name.as_os_str().as_bytes())).into()
    }

    /// Copies a regular file, or returns the entries of a directory. A link could lead anywhere, so it
    /// is left out.
    fn export_entry(&self, host_path: &Path, copy: &Path) -> io::Result<Vec<PathBuf>> {
        let source = self.private_path(host_path);
        let metadata = source.symlink_metadata()?;
        if metadata.is_dir() {
            return fs::read_dir(source)?
                .map(|entry| Ok(host_path.join(entry?.file_name())))
                .collect();
        }
        if metadata.len() > MAX_MEBIBYTES << 20 {
            return Err(io::Error::other(format!(
                "it has more than {MAX_MEBIBYTES} MiB"
            )));
        }
        if metadata.is_file() && !machine_files::is_generated(host_path) {
            write_masked(copy, &fs::read(source)?)?;
        }
        Ok(Vec::new())
    }
}

impl TracedKernel {
    /// Writes the program's output and its new and changed files below `directory`. Returns each copy
    /// that could not be made, with the reason.
    pub(crate) fn export_files(&self, directory: &Path) -> Vec<(PathBuf, io::Error)> {
        let log = directory.join("output.log");
        let logged = write_masked(&log, self.history.output().as_bytes());
        let mut failures = Vec::from_iter(logged.err().map(|error| (log, error)));
        let mut pending = vec![PathBuf::from("/")];
        while let Some(host_path) = pending.pop() {
            let copy = directory.join(self.filesystem.name_of_copy(&host_path));
            match self.filesystem.export_entry(&host_path, &copy) {
                Ok(entries) => pending.extend(entries),
                Err(error) => failures.push((copy, error)),
            }
        }
        failures
    }
}
