//! Finds and hashes the program that a user has named.

use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::Xxh3;

/// Resolves a path, or a bare name through `PATH`.
pub(crate) fn find(given: &Path) -> Result<PathBuf, String> {
    let bare = given.parent() == Some(Path::new(""));
    let path = if bare {
        let directories = std::env::var_os("PATH").unwrap_or_default();
        let mut candidates =
            std::env::split_paths(&directories).map(|directory| directory.join(given));
        candidates
            .find(|candidate| candidate.is_file())
            .ok_or_else(|| {
                format!(
                    "is not in PATH; for a file in this directory write ./{}",
                    given.display()
                )
            })?
    } else {
        given.to_owned()
    };
    match fs::metadata(&path) {
        Ok(file) if file.is_file() => std::path::absolute(path).map_err(|error| error.to_string()),
        Ok(_) => {
            Err("is not a file; expected the path of valkey-server or redis-server".to_owned())
        }
        Err(error) => Err(format!("cannot be read: {error}")),
    }
}

/// Resolves the path of a server, or its bare name through `PATH`.
///
/// # Errors
/// The end of a sentence about the program. For an unknown name, it says how to install a server.
#[doc(hidden)]
pub fn find_server(given: &Path) -> Result<PathBuf, String> {
    find(given).map_err(|why| {
        if given.parent() != Some(Path::new("")) || given.exists() {
            return why;
        }
        let package = if given.to_string_lossy().starts_with("redis") {
            "redis-server"
        } else {
            "valkey-server"
        };
        format!(
            "{why}. To install a server, run `apt install {package}` or \
             `conda install -c conda-forge {package}`"
        )
    })
}

/// Returns the hash that identifies a binary.
pub(crate) fn binary_hash(mut file: impl Read) -> io::Result<String> {
    let mut hash = Xxh3::new();
    io::copy(&mut file, &mut hash)?;
    Ok(format!("{:032x}", hash.digest128()))
}
