//! The files that each release has stored, in one archive for each. An archive never changes, except
//! that only the newest keeps its snapshot of the command line.
//!
//! The tests of each package include this file with `#[path]`.

#![allow(dead_code, reason = "no package uses every function")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

const EXTENSION: &str = ".tar.gz";

fn folder() -> PathBuf {
    let packages = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let mut folders = packages.map(|folder| folder.join("tests/releases"));
    folders.find(|folder| folder.is_dir()).expect("a checkout")
}

/// Returns the commit of each release.
pub fn names() -> Vec<String> {
    let entries = fs::read_dir(folder()).expect("the archives");
    let files = entries.map(|entry| entry.expect("an entry").file_name().display().to_string());
    let names = files.filter_map(|file| Some(file.strip_suffix(EXTENSION)?.to_owned()));

    let mut names: Vec<String> = names.collect();
    assert!(names.len() >= 12, "archives are missing");
    names.sort();
    names
}

/// Returns a temporary directory with the files of a release.
pub fn unpack(release: &str) -> TempDir {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let status = Command::new("tar")
        .args(["--no-same-owner", "-xzf"])
        .arg(folder().join(format!("{release}{EXTENSION}")))
        .current_dir(&directory)
        .status();

    assert!(status.expect("tar").success(), "{release}");
    directory
}

/// Returns the text of one file of a release.
pub fn read(release: &str, file: &str) -> String {
    let text = fs::read_to_string(unpack(release).path().join(file));
    text.unwrap_or_else(|error| panic!("{release}: {file}: {error}"))
}
