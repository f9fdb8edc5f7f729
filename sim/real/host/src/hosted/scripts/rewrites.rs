//! Carries a server's `CONFIG REWRITE` over to the file that its start script gave it.
//!
//! The server runs on a confined copy of that file. A script that keeps its file on the volume
//! relies on finding there the role that Sentinel has assigned since.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use rebound_kernel::directory::require_no_symlinks;

use crate::hosted::launch::config::CONFIG_FILE;

/// Replaces a file, and does not follow a link that a script has put in its place.
fn replace(volume: &Path, path: &Path, contents: &[u8]) -> io::Result<()> {
    let mut file = NamedTempFile::new_in(volume)?;
    file.write_all(contents)?;
    file.persist(path)?;
    Ok(())
}

/// Writes the file on which the server runs.
pub(super) fn write_config_file(volume: &Path, text: &str) -> io::Result<()> {
    replace(volume, &volume.join(CONFIG_FILE), text.as_bytes())
}

/// A script's configuration file that outlasts the script.
pub(super) struct RewriteTarget {
    /// The canonical real path.
    pub(super) path: PathBuf,
    /// The confined copy when it was last compared.
    pub(super) known_copy: Vec<u8>,
}

impl RewriteTarget {
    /// Gives the file the contents of the copy in `volume`, if the server has rewritten that.
    pub(super) fn update(&mut self, volume: &Path) -> io::Result<()> {
        if let Ok(copy) = fs::read(volume.join(CONFIG_FILE))
            && copy != self.known_copy
            && self.path.is_file()
            && require_no_symlinks(&self.path).is_ok()
        {
            replace(volume, &self.path, &copy)?;
            self.known_copy = copy;
        }
        Ok(())
    }
}
