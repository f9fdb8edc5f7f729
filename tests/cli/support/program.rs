//! Helpers that run the binary in a temporary folder with scenarios.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use assert_cmd::Command;
use serde_json::Value;

use crate::sampling::few_or_more;
use crate::{PROGRAM, ROOT};

/// A scenario without findings.
pub const CLEAN: &str = "scenarios/clean-failover.json";
/// A scenario in which clients bounce.
pub const SLOW: &str = "scenarios/handover-slow.json";

/// A scenario in which clients bounce under every server that redirects.
pub const CANARY: &str = "scenarios/canary.json";

/// The `PATH` of commands, with Python's interpreter first. A version manager's wrapper would run
/// in every simulation too, and costs more than most programs of these tests.
pub static PATH: LazyLock<String> = LazyLock::new(|| {
    let script = "import os, sys; print(os.path.dirname(sys.executable), end=':')";
    let python = Command::new("python3").args(["-c", script]).output();
    let first = python.map(|output| output.stdout).unwrap_or_default();
    String::from_utf8_lossy(&first).into_owned() + &std::env::var("PATH").unwrap_or_default()
});

/// Returns the path of the program under test: `REBOUND_PROGRAM`, or else the one that Cargo has built.
pub fn binary() -> &'static str {
    static CHOSEN: LazyLock<Option<String>> =
        LazyLock::new(|| std::env::var("REBOUND_PROGRAM").ok());
    CHOSEN.as_deref().unwrap_or(PROGRAM)
}

/// A folder that has the program under the name `rebound`. It is the same for every command, because a
/// replay notices a change of `PATH`.
static PROGRAM_FOLDER: LazyLock<PathBuf> = LazyLock::new(|| {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a folder");
    symlink(binary(), folder.path().join("rebound")).expect("a link");
    folder.keep()
});

/// Returns the options for a test that covers the fix only as a part of the whole report. The search
/// for it costs several times as much as the run, so it is left to CI.
pub fn advice_in_ci() -> &'static [&'static str] {
    few_or_more(&["--no-advice"], &[])
}

/// Returns `arguments`, followed by [`advice_in_ci`].
pub fn with_advice_in_ci<'a>(arguments: &[&'a str]) -> Vec<&'a str> {
    [arguments, advice_in_ci()].concat()
}

/// Returns whether a scenario sets its network's latency and the pace of every client group.
fn is_lightened(text: &str) -> bool {
    let scenario: Value = serde_json::from_str(text).expect("a scenario");
    let groups = scenario["clients"].as_array().expect("client groups");
    scenario["network"]["latency"].is_string()
        && (groups.iter()).all(|group| group["workload"]["pace"].is_object())
}

/// The temporary working directory of one test.
pub struct Lab {
    folder: tempfile::TempDir,
}

impl Lab {
    /// Creates a folder that holds the scenarios. [`SLOW`] and [`CANARY`] get a slower network and
    /// slower clients, which leaves their findings and a tenth of their events.
    pub fn new() -> Lab {
        let lab = Lab::with_originals();
        let network = r#""network": {"latency": "2ms"}"#;
        let pace = r#""pace": {"closed": {"workers": 1, "think": "100ms"}}"#;
        for name in [SLOW, CANARY] {
            // No line is added, so error positions match the library's file.
            let text = (lab.read(name))
                .replace(r#""nodes": ["#, &format!(r#"{network}, "nodes": ["#))
                .replace(r#""workload": {"#, &format!(r#""workload": {{{pace}, "#))
                .replace(
                    r#""warm"}"#,
                    &format!(r#""warm", "workload": {{{pace}}}}}"#),
                )
                .replace(
                    r#"-redirect"}"#,
                    &format!(r#"-redirect", "workload": {{{pace}}}}}"#),
                );
            assert!(is_lightened(&text), "the layout of {name} has changed");
            lab.write(name, &text);
        }
        lab
    }

    /// Like [`Lab::new`], with only two slow clients in [`CLEAN`].
    pub fn light() -> Lab {
        let lab = Lab::new();
        let original = lab.read(CLEAN);
        let slow =
            r#""count": 2, "workload": {"pace": {"closed": {"workers": 1, "think": "100ms"}}},"#;
        let text = original.replace(r#""count": 20,"#, slow);
        assert_ne!(text, original, "the layout of {CLEAN} has changed");
        lab.write(CLEAN, &text);
        lab
    }

    /// Creates a folder that holds the scenarios as they are in the library.
    pub fn with_originals() -> Lab {
        let lab = Lab::empty();
        for name in [CLEAN, SLOW, CANARY] {
            let original = Path::new(ROOT).join(name);
            lab.write(
                name,
                &std::fs::read_to_string(original).expect("a scenario"),
            );
        }
        lab
    }

    /// Creates an empty folder, like the one in which a user runs an installed binary.
    pub fn empty() -> Lab {
        let folder = tempfile::tempdir().expect("a temporary folder");
        Lab { folder }
    }

    /// Returns a path in the folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes a file.
    pub fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        std::fs::write(path, text).expect("a new file");
    }

    /// Reads a file.
    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).expect("a readable file")
    }

    /// Returns a command that runs the binary in the folder.
    pub fn rebound(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(binary());
        command
            .current_dir(self.folder.path())
            .env_remove("RUST_BACKTRACE")
            .env_remove("GITHUB_STEP_SUMMARY")
            .env_remove("GITHUB_WORKSPACE")
            .env_remove("GITLAB_CI")
            .env_remove("CI_PROJECT_DIR")
            .args(arguments);
        command
    }

    /// Runs `line` in a shell that has the binary on its `PATH`, as `rebound`.
    pub fn shell(&self, line: &str) -> Ended {
        let folder = PROGRAM_FOLDER.display();
        let mut command = Command::new("bash");
        command
            .current_dir(self.folder.path())
            .env("PATH", format!("{folder}:{}", *PATH))
            .args(["-c", line]);
        Ended::new(command.output().expect("bash"))
    }

    /// Runs the binary and waits for it to exit.
    pub fn run(&self, arguments: &[&str]) -> Ended {
        Ended::new(self.rebound(arguments).output().expect("a program to run"))
    }

    /// Runs the binary and returns its exit code and the JSON object that it prints.
    pub fn json(&self, arguments: &[&str]) -> (i32, Value) {
        let ended = self.run(&[arguments, &["--format", "json"]].concat());
        assert_eq!(ended.stderr, "", "{arguments:?}");
        let value = serde_json::from_str(&ended.stdout).expect("one JSON object");
        assert!(ended.stdout.ends_with("}\n"), "{arguments:?}");
        (ended.code, value)
    }
}

/// The result of one command.
pub struct Ended {
    /// The exit code.
    pub code: i32,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl Ended {
    fn new(output: Output) -> Ended {
        let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
        let stderr = text(output.stderr);
        // Otherwise a test of the core could take this refusal for the one that it expects.
        assert!(!stderr.contains("needs the feature"), "{stderr}");

        Ended {
            code: output.status.code().expect("an exit code"),
            stdout: text(output.stdout),
            stderr,
        }
    }
}

/// Polls until `holds` returns true.
pub fn wait_until(what: &str, holds: impl Fn() -> bool) {
    let limit = Instant::now() + Duration::from_secs(60);
    while !holds() {
        assert!(Instant::now() < limit, "a minute has passed before {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
