//! A temporary copy of one release's fixtures, in which the current binary runs.

use std::cmp::Reverse;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use assert_cmd::Command;
use serde_json::Value;
use tempfile::TempDir;

use crate::archives;
use crate::sampling::each_in_ci;

/// The scenario of most fixtures. It has a bounce under its own behaviour.
pub const SMALL: &str = "scenarios/small.json";

/// A copy of the fixtures of one release.
pub struct Release {
    /// The release's commit.
    pub name: String,
    directory: TempDir,
}

/// The result of one command.
pub struct Outcome {
    /// The exit code.
    pub code: i32,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl Release {
    /// Copies the fixtures of every release, newest first. Outside CI, it takes only the newest and
    /// the oldest.
    pub fn all() -> Vec<Release> {
        Release::with("run.json")
    }

    /// Like [`Release::all`], for the releases that wrote `file`.
    pub fn with(file: &str) -> Vec<Release> {
        let names = archives::names();
        let mut releases: Vec<Release> = names.iter().map(|name| Release::named(name)).collect();
        releases.retain(|release| release.path(file).exists());
        assert!(!releases.is_empty(), "no release has {file}");

        let model_number = |release: &Release| release.model().parse::<u32>().expect("a number");
        releases.sort_by_cached_key(|release| Reverse(model_number(release)));
        let to_oldest = (releases.len() - 1).max(1);
        each_in_ci(to_oldest, releases).collect()
    }

    /// Copies the fixtures of the newest release, which alone has a snapshot of its command line.
    pub fn newest() -> Release {
        let mut releases = Release::with("offered.json");
        assert_eq!(releases.len(), 1, "several releases have a snapshot");
        releases.remove(0)
    }

    /// Copies the fixtures of one release.
    pub fn named(name: &str) -> Release {
        Release {
            name: name.to_owned(),
            directory: archives::unpack(name),
        }
    }

    /// Returns the release's model version.
    pub fn model(&self) -> String {
        let run = self.json("run.json");
        run["model"].as_str().expect("a version").to_owned()
    }

    /// Returns the path of a file in the copy.
    pub fn path(&self, file: &str) -> PathBuf {
        self.directory.path().join(file)
    }

    /// Reads a text file.
    pub fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
    }

    /// Reads a JSON file.
    pub fn json(&self, file: &str) -> Value {
        serde_json::from_str(&self.read(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
    }

    /// Writes a JSON file.
    pub fn write(&self, file: &str, value: &Value) {
        fs::write(self.path(file), value.to_string()).expect("a writable copy");
    }

    /// Runs the current binary, or else `REBOUND_PROGRAM`, with the space-separated arguments of
    /// `line`.
    pub fn run(&self, line: &str) -> Outcome {
        let built = env!("CARGO_BIN_EXE_rebound");
        let mut command = Command::new(std::env::var_os("REBOUND_PROGRAM").unwrap_or(built.into()));
        command.env_clear();
        // Other commands get no `PATH`, in which they could find a real server.
        if line.contains(" -- python3 ") {
            command.env("PATH", std::env::var_os("PATH").unwrap_or_default());
        }

        let output = command
            .current_dir(self.directory.path())
            .args(line.split(' '))
            .timeout(Duration::from_secs(300))
            .output()
            .expect("the binary");
        Outcome {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    /// Like [`Release::run`], and asserts that the exit code is one of `codes`.
    #[track_caller]
    pub fn expect(&self, line: &str, codes: &[i32]) -> Outcome {
        let outcome = self.run(line);
        assert!(
            codes.contains(&outcome.code),
            "{}: `{line}` exits with {}, not {codes:?}: {}{}",
            self.name,
            outcome.code,
            outcome.stderr,
            outcome.stdout
        );
        outcome
    }

    /// Runs `line` with `--format json`, asserts its exit code, and returns its output.
    #[track_caller]
    pub fn report(&self, line: &str, code: i32) -> Value {
        let outcome = self.expect(&format!("{line} --format json"), &[code]);
        serde_json::from_str(&outcome.stdout).expect("one JSON value")
    }
}

/// Copies a directory with all that is in it.
pub fn copy_tree(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a directory");
    for entry in fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("an entry");
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_tree(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).expect("a copy");
        }
    }
}
