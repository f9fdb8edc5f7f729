//! `fidelity live` with fake servers, and its clean-up.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};

use super::lab::{CLEAN, Lab, wait_until};
use crate::sampling::each_in_ci;

/// The `--version` output of a real server.
const VERSION: &str = "Valkey server v=8.0.1 sha=00000000:0 malloc=libc bits=64";

/// A cluster scenario that can run on live servers.
const CLUSTER: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../scenarios/cluster-there-and-back.json"
);

/// Writes a script that answers `--version` with `version`, and otherwise runs `instead`.
fn fake(lab: &Lab, name: &str, version: &str, instead: &str) -> String {
    let text = format!(
        "#!/bin/sh\nif [ \"$1\" = --version ]; then echo '{version}'; exit 0; fi\n{instead}\n"
    );
    lab.write(name, &text);
    executable(&lab.path(name));
    format!("./{name}")
}

fn executable(path: &Path) {
    use std::os::unix::fs::PermissionsExt;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).expect("a mode");
}

/// Returns a private temporary directory, so that the test can see leftover files.
pub fn temporary(lab: &Lab) -> PathBuf {
    let folder = lab.path("temporary");
    std::fs::create_dir_all(&folder).expect("a folder");
    folder
}

pub fn left_in(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).expect("a folder");
    entries
        .map(|entry| entry.expect("an entry").path())
        .collect()
}

/// Returns the processes whose arguments name this folder.
fn processes_of(folder: &Path) -> Vec<String> {
    let wanted = folder.to_string_lossy().into_owned();
    let mut found = Vec::new();
    for entry in std::fs::read_dir("/proc").into_iter().flatten().flatten() {
        let line = std::fs::read(entry.path().join("cmdline")).unwrap_or_default();
        let line = String::from_utf8_lossy(&line).replace('\0', " ");
        if line.contains(&wanted) {
            found.push(line);
        }
    }
    found
}

/// Runs `live` with a server that must fail, and returns its standard error. Asserts that
/// nothing is left behind.
fn fails(lab: &Lab, server: &str, more: &[&str]) -> String {
    let folder = temporary(lab);
    let mut arguments = vec!["live", "--server", server, CLEAN];
    arguments.extend(more);
    let mut command = lab.command(&arguments);
    let ended = command
        .env("TMPDIR", &folder)
        .output()
        .expect("a program to run");
    let said = String::from_utf8_lossy(&ended.stderr).into_owned();
    assert_eq!(ended.status.code(), Some(2), "{said}");
    assert_eq!(left_in(&folder), Vec::<PathBuf>::new(), "{said}");
    assert_eq!(processes_of(&folder), Vec::<String>::new(), "{said}");
    said
}

#[test]
fn an_unknown_version_names_those_that_are_known() {
    let lab = Lab::new();
    let old = fake(
        &lab,
        "old",
        "Redis server v=6.0.16 sha=0",
        "echo too old; exit 1",
    );
    let said = fails(&lab, &old, &[]);
    for part in ["6.0.16", "8.0.1", "9.1", "--version"] {
        assert!(said.contains(part), "{part}: {said}");
    }
    // With `--version` the server is started, and its own error is quoted.
    let said = fails(&lab, &old, &["--version", "7.2.7"]);
    assert!(said.contains("too old"), "{said}");
}

#[test]
fn a_server_that_ends_or_hangs_is_quoted() {
    let lab = Lab::new();
    let ends = fake(&lab, "ends", VERSION, "echo 'FATAL: bad directive'; exit 1");
    let said = fails(&lab, &ends, &[]);
    assert!(
        said.contains("exited during startup") && said.contains("bad directive"),
        "{said}"
    );
    let hangs = fake(&lab, "hangs", VERSION, "echo starting; exec sleep 600");
    let said = fails(&lab, &hangs, &["--timeout", "1"]);
    assert!(
        said.contains("does not answer within 1 s") && said.contains("starting"),
        "{said}"
    );
}

/// The configuration error of a server without cluster mode is quoted.
#[test]
fn a_server_without_cluster_mode_is_quoted() {
    let lab = Lab::new();
    let refuses = "grep cluster-enabled \"$1\" && echo 'Bad directive'; exit 1";
    let server = fake(&lab, "old", VERSION, refuses);
    let ended = lab.run(&["live", "--server", &server, CLUSTER]);
    assert_eq!(ended.code, 2, "{}", ended.stdout);
    for part in [
        "exited during startup",
        "cluster-enabled yes",
        "Bad directive",
    ] {
        assert!(ended.stderr.contains(part), "{part}: {}", ended.stderr);
    }
}

#[test]
fn steps_that_cannot_run_live_are_named() {
    let lab = Lab::new();
    let text = lab.read(CLEAN).replace("\"live\": true", "\"live\": false");
    let lossy = text.replacen(
        "\"clients\"",
        "\"network\": {\"loss\": \"0.1%\"}, \"clients\"",
        1,
    );
    lab.write("lossy.json", &lossy);
    let server = fake(&lab, "server", VERSION, "exit 1");
    let ended = lab.run(&["live", "--server", &server, "lossy.json"]);
    assert_eq!(ended.code, 2, "{}", ended.stderr);
    assert!(
        ended.stderr.contains("cannot drop segments"),
        "{}",
        ended.stderr
    );
    let list = lab.run(&["list", "lossy.json"]);
    assert!(list.stdout.contains("cannot"), "{}", list.stdout);
    assert!(
        list.stdout.contains("cannot drop segments"),
        "{}",
        list.stdout
    );
    // A scenario that is marked for live runs does not load with such a step.
    lab.write(
        "live.json",
        &lossy.replace("\"live\": false", "\"live\": true"),
    );
    let ended = lab.run(&["list", "live.json"]);
    assert_eq!(ended.code, 2, "{}", ended.stdout);
    assert!(ended.stderr.contains("\"live\": true"), "{}", ended.stderr);
}

/// No scenario setting is silently ignored: it is applied or refused by name, and the list agrees.
#[test]
fn configuration_is_applied_or_refused() {
    let lab = Lab::new();
    let server = fake(&lab, "server", VERSION, "echo was started; exit 1");
    let text = lab.read(CLEAN).replace("\"live\": true", "\"live\": false");
    let refused = [
        (r#""config": {"requirepass": true}"#, "requirepass"),
        (r#""config": {"primaryauth": true}"#, "primaryauth"),
        (
            r#""config": {"dual-channel-replication-enabled": true}"#,
            "dual-channel-replication-enabled",
        ),
        (
            r#""config": {"timeout": "1500ms"}"#,
            "timeout in whole seconds",
        ),
        (r#""config": {"snapshot-load": "1s"}"#, "snapshot-load"),
        (
            r#""network": {"latency": {"uniform": {"low": "1ms", "high": "9ms"}}}"#,
            "network.latency",
        ),
    ];
    let driven = [
        r#""config": {"timeout": "7s"}"#,
        r#""config": {"repl-diskless-sync-delay": "1s"}"#,
        r#""network": {"latency": "3ms"}"#,
    ];
    let write = |field: &str| {
        let changed = text.replacen("\"clients\"", &format!("{field}, \"clients\""), 1);
        lab.write("changed.json", &changed);
    };
    for (field, name) in each_in_ci(3, refused) {
        write(field);
        let ended = lab.run(&["live", "--server", &server, "changed.json"]);
        assert_eq!(ended.code, 2, "{field}: {}", ended.stderr);
        assert!(ended.stderr.contains(name), "{field}: {}", ended.stderr);
        let list = lab.run(&["list", "changed.json"]);
        assert!(list.stdout.contains(name), "{field}: {}", list.stdout);
    }
    for field in each_in_ci(3, driven) {
        write(field);
        let list = lab.run(&["list", "changed.json"]);
        assert!(list.stdout.starts_with("can  "), "{field}: {}", list.stdout);
        let ended = lab.run(&["live", "--server", &server, "changed.json"]);
        assert!(
            ended.stderr.contains("was started"),
            "{field}: {}",
            ended.stderr
        );
    }
}

/// A signal ends the servers and removes their folder.
#[test]
fn a_signal_leaves_nothing_behind() {
    for (signal, scenario) in [(Signal::INT, CLEAN), (Signal::TERM, CLUSTER)] {
        let lab = Lab::new();
        let folder = temporary(&lab);
        let hangs = fake(&lab, "hangs", VERSION, "sleep 600");
        let mut child = lab
            .command(&[])
            .env("TMPDIR", &folder)
            .args(["live", "--server", &hangs, scenario, "--timeout", "60"])
            .stderr(Stdio::piped())
            .spawn()
            .expect("a program to run");
        wait_until("its servers run", || processes_of(&folder).len() >= 2);
        kill_process(Pid::from_child(&child), signal).expect("a signal");
        let mut said = String::new();
        let mut errors = child.stderr.take().expect("standard error");
        let status = child.wait().expect("an end");
        errors.read_to_string(&mut said).expect("text");
        assert!(
            status.code().is_some_and(|code| code > 128),
            "{status:?} {said}"
        );
        assert_eq!(left_in(&folder), Vec::<PathBuf>::new(), "{said}");
        wait_until("nothing runs", || processes_of(&folder).is_empty());
    }
}

/// The servers end even on SIGKILL, which the program cannot handle.
#[cfg(target_os = "linux")]
#[test]
fn servers_end_with_a_program_that_is_killed() {
    let lab = Lab::new();
    let folder = temporary(&lab);
    let hangs = fake(&lab, "hangs", VERSION, "exec sleep 600 # \"$1\"");
    let mut child = lab
        .command(&[])
        .env("TMPDIR", &folder)
        .args(["live", "--server", &hangs, CLEAN, "--timeout", "60"])
        .stderr(Stdio::null())
        .spawn()
        .expect("a program to run");
    let parent = child.id();
    wait_until("its servers run", || children_of(parent).len() >= 2);
    let servers = children_of(parent);
    child.kill().expect("a kill");
    child.wait().expect("an end");
    wait_until("nothing runs", || servers.iter().all(|pid| has_ended(*pid)));
    // The next run removes the folder.
    assert_eq!(left_in(&folder).len(), 1);
    fails(&lab, &fake(&lab, "ends", VERSION, "exit 1"), &[]);
}

#[cfg(target_os = "linux")]
fn status_of(pid: u32) -> Option<Vec<String>> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let rest = text.rsplit_once(')')?.1;
    Some(rest.split_whitespace().map(str::to_owned).collect())
}

#[cfg(target_os = "linux")]
pub fn children_of(parent: u32) -> Vec<u32> {
    let entries = std::fs::read_dir("/proc").expect("proc").flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.filter(|pid| {
        let status = status_of(*pid);
        status.is_some_and(|status| status.get(1) == Some(&parent.to_string()))
    })
    .collect()
}

#[cfg(target_os = "linux")]
fn has_ended(pid: u32) -> bool {
    // A zombie has ended as well.
    status_of(pid).is_none_or(|status| status.first().is_some_and(|state| state == "Z"))
}
