//! Carries a server's `CONFIG REWRITE` over to the file that its start script gave it.
//!
//! The server runs on a confined copy of that file. A script that keeps its file on the volume
//! relies on finding there the role that Sentinel has assigned since.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use rebound_preload::abi::DATA_DIRECTORY;
use tempfile::NamedTempFile;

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

/// A script's configuration file on the volume.
pub(super) struct RewriteTarget {
    path: PathBuf,
    /// The confined copy before any rewrite.
    initial_copy: String,
}

impl RewriteTarget {
    /// Returns the target for the `file` in which the script sees `contents`, unless that is not on
    /// the volume.
    pub(super) fn find(
        volume: &Path,
        file: &Path,
        contents: &[u8],
        copy: &str,
    ) -> Option<RewriteTarget> {
        let target = RewriteTarget {
            path: volume.join(file.strip_prefix(DATA_DIRECTORY).unwrap_or(file)),
            initial_copy: copy.to_owned(),
        };
        (target.exists_on(volume) && fs::read(&target.path).ok()? == contents).then_some(target)
    }

    fn exists_on(&self, volume: &Path) -> bool {
        let real_paths = self
            .path
            .canonicalize()
            .ok()
            .zip(volume.canonicalize().ok());
        self.path.starts_with(volume)
            && real_paths.is_some_and(|(path, volume)| path.starts_with(volume))
    }

    /// Gives the file the contents of the copy, if the server has rewritten that.
    pub(super) fn update(&self, volume: &Path) -> io::Result<()> {
        let copy = fs::read(volume.join(CONFIG_FILE)).ok();
        let rewritten =
            copy.filter(|it| it != self.initial_copy.as_bytes() && self.exists_on(volume));
        rewritten.map_or(Ok(()), |contents| replace(volume, &self.path, &contents))
    }
}
