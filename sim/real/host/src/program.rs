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
                if !given.is_file() {
                    return "is not in PATH".to_owned();
                }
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
pub fn find_server(given: &Path) -> Result<PathBuf, String> {
    find(given).map_err(|why| {
        if let Some(arguments) = given.to_str().and_then(drill_arguments) {
            return format!(
                "must be a binary, not an address: Rebound starts its own servers. To rehearse \
                 failovers of a running deployment, use `rebound drill {arguments}`"
            );
        }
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

/// Returns the arguments with which `drill` reads the server at `address`, if that is an address.
fn drill_arguments(address: &str) -> Option<String> {
    // A URL may hold a password, so it is not repeated.
    if address.contains("://") {
        return Some("URL".to_owned());
    }
    if address == "localhost" || address.parse::<std::net::IpAddr>().is_ok() {
        return Some(format!("--cli 'valkey-cli -h {address}'"));
    }

    // A small number is more likely the tag of an image, as in `redis:7`.
    let (host, port) = address.rsplit_once(':')?;
    let is_port = port.parse::<u16>().is_ok_and(|port| port >= 80);
    let host = host.trim_matches(['[', ']']);
    let is_host = !host.is_empty()
        && host
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || "-_.:".contains(char));
    (is_host && is_port).then(|| format!("--cli 'valkey-cli -h {host} -p {port}'"))
}

/// Returns the hash that identifies a binary.
pub(crate) fn binary_hash(mut file: impl Read) -> io::Result<String> {
    let mut hash = Xxh3::new();
    io::copy(&mut file, &mut hash)?;
    Ok(format!("{:032x}", hash.digest128()))
}
