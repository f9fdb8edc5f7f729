//! A temporary working directory, in which a test runs the program.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::Value;

pub const CLEAN: &str = "scenarios/clean-failover.json";
pub const SLOW: &str = "scenarios/handover-slow.json";

pub struct Lab {
    folder: tempfile::TempDir,
}

/// The result of one command.
pub struct Ended {
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Lab {
    /// Creates a folder that holds [`CLEAN`] and [`SLOW`].
    pub fn new() -> Lab {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let lab = Lab { folder };
        for name in [CLEAN, SLOW] {
            let text = fs::read_to_string(repository().join(name)).expect("a scenario");
            lab.write(name, &text);
        }
        lab
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    pub fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        fs::write(path, text).expect("a file");
    }

    /// Prepares the program under test: `REBOUND_FIDELITY`, or else the one that Cargo has built.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let built = env!("CARGO_BIN_EXE_fidelity");
        let program = std::env::var_os("REBOUND_FIDELITY").unwrap_or(built.into());
        let mut command = Command::new(program);
        command.current_dir(self.folder.path()).args(arguments);
        command
    }

    pub fn run(&self, arguments: &[&str]) -> Ended {
        let output = self.command(arguments).output().expect("a program to run");
        Ended {
            code: output.status.code().expect("an exit code"),
            stdout: String::from_utf8(output.stdout).expect("UTF-8"),
            stderr: String::from_utf8(output.stderr).expect("UTF-8"),
        }
    }

    /// Runs the program with `--json`, and returns its exit code and its report.
    pub fn json(&self, arguments: &[&str]) -> (i32, Value) {
        let ended = self.run(&[arguments, &["--json"]].concat());
        let report = serde_json::from_str(&ended.stdout);
        (
            ended.code,
            report.unwrap_or_else(|_| panic!("{}", ended.stderr)),
        )
    }
}

pub fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

pub fn wait_until(what: &str, holds: impl Fn() -> bool) {
    let limit = Instant::now() + Duration::from_secs(60);
    while !holds() {
        assert!(Instant::now() < limit, "a minute has passed before {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
