//! The benchmark of builds, on real servers.

use std::os::unix::fs::{PermissionsExt, symlink};

use serde_json::{Value, json};

use super::{Workspace, server};
use crate::real::benchmark::{check_action, check_cases, check_timeouts, text};
use crate::support::program::Lab;

fn paths() -> [String; 2] {
    ["7.0.15", "9.1.0"].map(|it| server(it).display().to_string())
}

#[test]
#[ignore = "slow: runs every case four times"]
fn every_case_of_the_benchmark_fails_over_on_redis_and_valkey() {
    let [old, new] = paths().map(|it| format!("--server {it}"));
    check_cases(&format!("{old} {new}"), &new);
}

#[test]
#[ignore = "needs real servers"]
fn the_action_runs_the_benchmark() {
    let [old, new] = paths();
    check_action(&old, &new);
}

#[test]
#[ignore = "needs real servers"]
fn a_real_timeout_is_blamed_only_for_its_own_length() {
    let [old, new] = paths().map(|path| format!("--server {path}"));
    check_timeouts(&format!("{old} {new}"), &new);
}

#[test]
#[ignore = "slow: runs 32 clusters"]
fn valkey_9_0_detects_a_crash_later_than_8_1() {
    let [old, new] = ["8.1.1", "9.0.3"].map(|version| server(version).display().to_string());
    let options = format!(
        "--server {old} --server {new} --failover cluster/crash --seeds 16 --max-regression 1s"
    );
    let text = text(&Lab::empty(), &options, 1);
    assert!(
        text.contains("most is detection (first unanswered PING)"),
        "{text}"
    );
}

#[test]
#[ignore = "needs real servers"]
fn a_node_that_returns_without_its_identity_does_not_hide_the_recovery() {
    let lab = Lab::empty();
    lab.write("s.yaml", include_str!("../benchmark/lost-identity.yaml"));
    let server = format!("--server {}", server("9.1.0").display());

    let run = lab.shell(&format!("rebound run s.yaml --seed 0 {server}"));
    assert!(!run.stdout.contains("-primar"), "{}", run.stdout);
    let text = text(
        &lab,
        &format!("{server} {server} --failover s.yaml --seeds 1"),
        3,
    );
    assert!(text.contains("equal in 1 seed"), "{text}");
}

/// Replaces each `old` in an executable with a `new` text of the same length.
fn replace_text(executable: &mut [u8], old: &str, new: &str) {
    for start in 0..executable.len() {
        if executable[start..].starts_with(old.as_bytes()) {
            executable[start..start + old.len()].copy_from_slice(new.as_bytes());
        }
    }
}

#[test]
#[ignore = "needs real servers"]
fn a_development_build_without_a_newer_setting_starts() {
    let lab = Lab::empty();
    let release = server("9.1.0");

    // The copy stands for an old commit of `unstable`. It lacks a setting, and has the version.
    let mut executable = std::fs::read(&release).unwrap();
    replace_text(
        &mut executable,
        "manual-failover-timeout",
        "manual-failover-unknown",
    );
    replace_text(&mut executable, "v=%s sha=%s:%d", "v=255.255.%.1s");
    lab.write("bin/old", "");
    std::fs::write(lab.path("bin/old"), executable).unwrap();
    std::fs::set_permissions(lab.path("bin/old"), PermissionsExt::from_mode(0o755)).unwrap();
    // The executable finds its libraries relative to itself.
    symlink(release.with_file_name("../lib"), lab.path("lib")).unwrap();

    let options = "--versions 9.1 --server bin/old --failover cluster/planned --seeds 1";
    let text = text(&lab, options, 3);
    assert!(text.contains("valkey-255.255"), "{text}");
}

#[test]
fn a_patch_of_which_no_line_ran_does_not_pass_in_any_format() {
    let workspace = Workspace::new();
    let server = workspace.fake_server("serve", "-rdynamic -g");
    let lab = Lab::empty();
    lab.write("s.yaml", "{name: s, nodes: [{name: a}], clients: [{name: app, count: 1, workload: {mix: {ping: 1}, pace: {closed: {think: 1s}}}}]}");

    let line = |comment: &str| {
        let mut lines = include_str!("fake_server.c").lines();
        let ending = format!("/* {comment} */");
        lines.position(|line| line.ends_with(&ending)).unwrap() + 1
    };
    let compare = |lines: &[usize], options: &str| {
        let hunks = lines
            .iter()
            .map(|line| format!("@@ -{line} +{line} @@\n-x\n+y\n"));
        let hunks = hunks.collect::<Vec<_>>().concat();
        lab.write("p.diff", &format!("--- a/fake.c\n+++ b/fake.c\n{hunks}"));
        lab.shell(&format!(
            "rebound compare s.yaml --versions 9.1 --server {} --seeds 8 --diff p.diff {options}",
            server.display()
        ))
    };
    let never = line("never");

    let missed = compare(&[never], "--summary s.md --html p.html");
    assert_eq!(missed.code, 3, "{}", missed.stderr);
    for report in [missed.stdout, lab.read("s.md"), lab.read("p.html")] {
        assert!(
            report.contains("No run executed a changed line"),
            "{report}"
        );
        assert!(
            report.contains(&format!("reached; not {never}")),
            "{report}"
        );
    }

    let partial = compare(&[line("in the parent"), never], "--format json");
    assert_eq!(partial.code, 0, "{}", partial.stdout);
    let report: Value = serde_json::from_str(&partial.stdout).unwrap();
    assert_eq!(
        report["comparisons"][0]["reach"]["changed_lines"],
        json!([{"path": "fake.c", "lines": 2, "reached": 1, "not_reached": [[never, never]]}])
    );

    // Only the baseline has a deleted line, and the line that takes its place does not run.
    let ready = line("before a join") + 1;
    lab.write(
        "p.diff",
        &format!(
            "--- a/fake.c\n+++ b/fake.c\n@@ -{ready} +{},0 @@\n-x\n",
            never - 1
        ),
    );
    let against = |patched: &std::path::Path| {
        let (old, new) = (server.display(), patched.display());
        format!("s.yaml --server {old} --server {new} --seeds 8 --diff p.diff")
    };
    let same = lab.shell(&format!("rebound compare {}", against(&server)));
    assert!(same.stderr.contains("the same build"), "{}", same.stderr);
    assert_eq!(same.code, 2);

    let other = Workspace::new();
    let patched = other.fake_server("serve", "-rdynamic -g3");
    let deleted = text(&lab, &against(&patched), 0);
    assert!(
        deleted.contains("baseline's fake.c: 1 of 1 changed line reached"),
        "{deleted}"
    );
}
