//! The standard error of `go test` itself.
//!
//! `go test ./...` prints one line for a package that passes, and discards both streams of its test
//! binary. It has no warnings of its own, so a warning can reach the user only past it.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};

use rebound_sim::text::mask_secrets;

/// Prints lines there, if `go` has started this process.
pub fn print(lines: &[String]) -> io::Result<()> {
    let parent = PathBuf::from(format!("/proc/{}", parent_id()));
    if fs::read_to_string(parent.join("comm"))?.trim() != "go" {
        return Ok(());
    }

    // In a regular file, Go's own results would overwrite the lines, because it has its own offset.
    let stream = parent.join("fd/2");
    let is_shared_file = stream.is_file() && is_same_stream(&stream, &parent.join("fd/1"));
    let has_report = is_same_stream(&stream, Path::new("/proc/self/fd/2"));
    if is_shared_file || has_report {
        return Ok(());
    }

    let text: String = lines
        .iter()
        .map(|line| format!("rebound: {}\n", mask_secrets(line)))
        .collect();
    OpenOptions::new()
        .append(true)
        .open(stream)?
        .write_all(text.as_bytes())
}

fn is_same_stream(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| fs::metadata(path).map(|file| (file.dev(), file.ino())).ok();
    identity(one) == identity(other)
}
