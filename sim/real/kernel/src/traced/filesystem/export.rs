//! Lists the files that a program has read or written.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::{
    HOME_DIRECTORY, OverlayFileSystem, ResolvedPath, TEMPORARY_DIRECTORY, WORKING_DIRECTORY,
    machine_files,
};
use crate::traced::{TracedKernel, jvm};

/// Virtual directories with the names of their copies. The first that contains a file applies.
const COPIES: [(&str, &str); 4] = [
    (TEMPORARY_DIRECTORY, "tmp"),
    (WORKING_DIRECTORY, "work"),
    (HOME_DIRECTORY, "home"),
    ("/", "root"),
];

impl OverlayFileSystem {
    pub(in crate::traced) fn on_opened(&self, file: &ResolvedPath) {
        if !file.is_private && file.metadata().is_ok_and(fs::Metadata::is_file) {
            self.opened.borrow_mut().insert(file.host_path.clone());
            if jvm::is_application_archive(&file.host_path) {
                self.has_class_archive.set(true);
            }
        }
    }
}

impl TracedKernel {
    /// Returns the user's files that the program has opened for reading, or executed.
    pub fn opened_files(&self) -> BTreeSet<PathBuf> {
        self.filesystem.opened.borrow().clone()
    }

    /// Returns the relative path for the copy of a file.
    pub fn name_of_copy(&self, host_path: &Path) -> PathBuf {
        let name = COPIES.iter().find_map(|(directory, name)| {
            let rest = host_path.strip_prefix(self.filesystem.host_path(directory.as_ref()));
            Some(Path::new(name).join(rest.ok()?))
        });
        name.expect("a host path is absolute")
    }

    /// Returns the host path and the real path for each new or changed regular file. A directory
    /// that cannot be listed has an error. A link could lead anywhere, so it is left out.
    pub fn written_files(&self) -> Vec<(PathBuf, io::Result<PathBuf>)> {
        let mut pending = vec![PathBuf::from("/")];
        let mut files = Vec::new();
        while let Some(host_path) = pending.pop() {
            let source = self.filesystem.private_path(&host_path);
            match source.symlink_metadata() {
                Ok(metadata) if metadata.is_dir() => match fs::read_dir(source) {
                    Ok(entries) => pending.extend(
                        entries
                            .flatten()
                            .map(|entry| host_path.join(entry.file_name())),
                    ),
                    Err(error) => files.push((host_path, Err(error))),
                },
                Ok(_) if self.filesystem.provided.contains(&host_path) => {}
                Ok(metadata) if !metadata.is_file() || machine_files::is_generated(&host_path) => {}
                result => files.push((host_path, result.map(|_| source))),
            }
        }
        files
    }
}
