//! Detects a server binary's version and selects the model of that version.

#![allow(clippy::disallowed_types, reason = "the binary runs on the wall clock")]

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rebound_sim::valkey::{Behaviour, versions};

/// A file that cannot serve as a server.
#[derive(Debug, thiserror::Error)]
#[error("server {}: {why}", path.display())]
pub struct ServerBinaryError {
    path: PathBuf,
    why: String,
}

/// A Valkey or Redis server binary.
#[derive(Clone, Debug)]
pub struct ServerBinary {
    /// The canonical path.
    pub path: PathBuf,
    /// The output of `--version`, such as `Valkey server v=9.1.2 …`.
    pub version_line: String,
    /// The version number alone.
    pub label: String,
    /// The behaviour of the model that the binary is compared with.
    pub version: &'static Behaviour,
}

const TIMEOUT: Duration = Duration::from_secs(5);
const MAX_VERSION_BYTES: u64 = 1 << 20;

impl ServerBinary {
    /// Runs the binary with `--version` and selects its behaviour, unless one is `forced`.
    ///
    /// # Errors
    /// Fails if the binary cannot be run, is not a server, or has a version without a behaviour.
    pub fn find(
        path: &Path,
        forced: Option<&'static Behaviour>,
    ) -> Result<ServerBinary, ServerBinaryError> {
        let failed = |why: &dyn Display| ServerBinaryError {
            path: path.to_owned(),
            why: why.to_string(),
        };
        let metadata = std::fs::metadata(path).map_err(|error| failed(&error))?;
        if !metadata.is_file() {
            return Err(failed(&"is not a file; expected a valkey-server binary"));
        }

        // A relative path without a slash would be looked up in `PATH`.
        let path = std::fs::canonicalize(path).map_err(|error| failed(&error))?;
        let output = version(&path).map_err(|why| failed(&why))?;
        let version_line = output.lines().next().unwrap_or("").trim().to_owned();
        let label = version_line
            .split_whitespace()
            .find_map(|word| word.strip_prefix("v="));
        let is_server = version_line.contains("server v=");
        let (true, Some(label)) = (is_server, label) else {
            let quoted = version_line.chars().take(80).collect::<String>();
            return Err(failed(&format!(
                "--version says \"{quoted}\"; expected the version line of a Valkey or Redis server, such as \"Valkey server v=8.0.1 …\""
            )));
        };

        let behaviour = forced.or_else(|| Behaviour::of_server(&version_line));
        let Some(behaviour) = behaviour else {
            let known: Vec<&str> = versions().iter().map(|behaviour| behaviour.name).collect();
            return Err(failed(&format!(
                "the model has no version {label}; there are {}; \
                 --version NAME compares it with one of them anyway",
                known.join(", ")
            )));
        };

        Ok(ServerBinary {
            label: label.to_owned(),
            path,
            version_line,
            version: behaviour,
        })
    }
}

/// Returns the binary's output for `--version`.
fn version(path: &Path) -> Result<String, String> {
    let spool = tempfile::NamedTempFile::new().map_err(|error| error.to_string())?;
    let out = spool.reopen().map_err(|error| error.to_string())?;
    let mut command = Command::new(path);
    command.arg("--version");
    command
        .stdin(Stdio::null())
        .stdout(out)
        .stderr(Stdio::null());
    let mut child = command
        .spawn()
        .map_err(|error| format!("cannot be run: {error}; expected a valkey-server binary"))?;

    // The binary may be any program, so its time and its output are limited.
    let started = Instant::now();
    let floods = || std::fs::metadata(&spool).is_ok_and(|file| file.len() > MAX_VERSION_BYTES);
    let ended = loop {
        match child.try_wait() {
            Ok(Some(_)) => break true,
            Ok(None) if started.elapsed() < TIMEOUT && !floods() => {
                std::thread::sleep(Duration::from_millis(5));
            }
            Ok(None) | Err(_) => break false,
        }
    };
    if !ended {
        // It may have exited in the meantime.
        let _ = child.kill();
        let _ = child.wait();
    }

    if floods() {
        return Err("prints more than 1 MiB for --version; expected a valkey-server binary".into());
    }
    if !ended {
        return Err(format!(
            "does not answer --version within {} s; expected a valkey-server binary",
            TIMEOUT.as_secs()
        ));
    }

    let bytes = std::fs::read(spool.path()).map_err(|error| error.to_string())?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
