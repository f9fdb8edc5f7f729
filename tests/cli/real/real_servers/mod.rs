//! `--server`: real binaries in virtual time.
//!
//! The tests in `coverage` and `misbehaving` build their own programs.
//! The others need real servers, are ignored by default, and use those in `REBOUND_SERVERS`, which
//! `.ci/servers` provides. `.ci/run` runs each of them unless its reason begins with `slow:`.

mod access;
mod action;
mod altered;
mod audit;
mod audit_inputs;
mod audit_suite;
mod benchmark;
mod conform;
mod containers;
mod coverage;
mod disks;
mod dns;
mod documents;
mod exercise;
mod expectations;
mod explanations;
mod identities;
mod init;
mod library;
mod limits;
mod logs;
mod manual;
mod misbehaving;
mod own_servers;
mod own_start;
mod owners;
mod pod_networks;
mod production;
mod programs;
mod protocol;
mod races;
mod resharding;
mod retests;
mod runbooks;
mod runs;
mod safety;
mod scripts;
mod serve;
mod settings;
mod stored;
mod threads;

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use rebound_sim::trace::{Record, ServerCoverage, Sink};
use serde_json::Value;

use crate::sampling::one_in;
use crate::support::program::PATH;

/// A sink that keeps the coverage of a run.
#[derive(Default)]
struct CoverageRecorder(ServerCoverage);

impl Sink for CoverageRecorder {
    fn record(&mut self, _: &Record) {}

    fn server_coverage(&mut self, coverage: &ServerCoverage) {
        self.0.clone_from(coverage);
    }
}

/// A working directory that is also the temporary directory of the commands run in it.
struct Workspace(tempfile::TempDir);

impl Workspace {
    /// Returns a script that runs `server` with further options. It stands in for a patched build.
    fn server_with(&self, server: &Path, options: &str) -> PathBuf {
        use std::os::unix::fs::PermissionsExt;
        let script = format!("#!/bin/sh\nexec '{}' \"$@\" {options}\n", server.display());
        self.write("patched", &script);
        let patched = self.path().join("patched");
        std::fs::set_permissions(&patched, PermissionsExt::from_mode(0o755)).unwrap();
        patched
    }

    fn new() -> Workspace {
        Workspace(tempfile::tempdir().unwrap())
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path().join(name), text).unwrap();
    }

    /// Builds the fake server. Rust links through `cc`, so every machine that runs this test has it.
    fn fake_server(&self, mode: &str, flags: &str) -> PathBuf {
        self.write("fake.c", include_str!("fake_server.c"));
        let built = Command::new("cc")
            .current_dir(self.path())
            .args([
                "-Wall", "-Wextra", "-Werror", "-pthread", "fake.c", "-o", mode,
            ])
            .args(flags.split(' '))
            .arg(format!("-DMODE=\"{mode}\""))
            .status();
        assert!(built.unwrap().success());
        self.path().join(mode)
    }

    /// Returns a shell command in which `$REBOUND` is the program, and `./confine` applies a filter.
    fn shell_with_confine(&self, line: &str) -> Command {
        self.write(
            "confine.c",
            include_str!("../../../system/runtimes/confine.c"),
        );
        let build = "[ -e confine ] || cc -Wall -Wextra -Werror confine.c -o confine";
        let mut command = Command::new("sh");
        command
            .args(["-ec", &format!("{build}; {line}")])
            .env("REBOUND", crate::support::program::binary())
            .current_dir(self.path());
        command
    }

    /// Returns the program with these space-separated arguments and `--server`.
    fn command(&self, arguments: &str, server: &Path) -> Command {
        let mut command = Command::new(crate::support::program::binary());
        command.current_dir(self.path()).env("TMPDIR", self.path());
        command
            .env("PATH", &*PATH)
            .args(arguments.split(' '))
            .arg("--server")
            .arg(server);
        command
    }

    fn run(&self, arguments: &str, server: &Path) -> Output {
        self.command(arguments, server).output().unwrap()
    }

    /// Returns the standard output of a command that must end with a verdict.
    fn text(&self, arguments: &str, server: &Path) -> String {
        let output = self.run(arguments, server);
        assert!(
            matches!(output.status.code(), Some(0 | 1 | 3)),
            "{arguments}: {output:?}"
        );
        String::from_utf8(output.stdout).unwrap()
    }

    fn json(&self, arguments: &str, server: &Path) -> Value {
        serde_json::from_str(&self.text(&format!("{arguments} --format json"), server)).unwrap()
    }

    fn run_directories(&self) -> usize {
        let names = self
            .path()
            .read_dir()
            .unwrap()
            .map(|entry| entry.unwrap().file_name());
        names
            .filter(|name| name.to_string_lossy().starts_with("rebound-run-"))
            .count()
    }

    /// Counts the live processes whose working directory is below this one.
    fn servers_running(&self) -> usize {
        let processes = Path::new("/proc").read_dir().unwrap().flatten();
        let directories =
            processes.filter_map(|process| process.path().join("cwd").read_link().ok());
        directories
            .filter(|directory| directory.starts_with(self.path()) && directory != self.path())
            .count()
    }
}

fn servers() -> Vec<PathBuf> {
    let listed = std::env::var_os("REBOUND_SERVERS").expect("REBOUND_SERVERS lists real servers");
    std::env::split_paths(&listed).collect()
}

/// Returns one of the servers, or all if all cases are wanted. The name of the test selects it, so
/// that different tests cover different releases.
fn sampled_servers() -> impl Iterator<Item = PathBuf> {
    let mut servers = servers();
    let first = std::thread::current().name().map_or(0, str::len) % servers.len();
    servers.rotate_left(first);
    one_in(servers.len(), servers)
}

/// Returns the server of this version. It may also be in `REBOUND_OLD_SERVERS`, which lists releases
/// that lack features of the other tests, and which only the gates set.
fn server(version: &str) -> PathBuf {
    let has_version = |path: &PathBuf| {
        let printed = Command::new(path).arg("--version").output().unwrap().stdout;
        String::from_utf8_lossy(&printed).contains(&format!("v={version} "))
    };
    let old = std::env::var_os("REBOUND_OLD_SERVERS");
    servers()
        .into_iter()
        .chain(old.iter().flat_map(std::env::split_paths))
        .find(has_version)
        .unwrap_or_else(|| panic!("REBOUND_SERVERS has no {version}"))
}

/// Returns the names of the checks that have findings in a report.
fn findings(report: &Value) -> Vec<&str> {
    report["findings_total"]
        .as_object()
        .unwrap()
        .keys()
        .map(String::as_str)
        .collect()
}

fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in {text}");
    }
}
