//! `rebound audit` with a test suite or a corpus, and the invariants of waiting clients.

use serde_json::{Value, json};

use super::exercise::server_without;
use super::{Workspace, server};

pub const PAIR: &str = r#"{"name": "pair", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
    "config": {"repl-diskless-sync-delay": "0s"}, "phases": {"faults_until": "1s", "load_until": "2s"}}"#;

/// Returns a workspace whose scenario sends each list of commands on a connection, 10 ms after the last.
fn sending(steps: &[(u8, &[&str])]) -> Workspace {
    let mut scenario: Value = serde_json::from_str(PAIR).unwrap();
    scenario["timeline"] = (1..).zip(steps).map(|(index, (connection, run))| json!({"at": format!("{index}0ms"), "may_fail": true, "do": {"send": {"node": "a", "connection": connection, "run": run}}})).collect();
    let workspace = Workspace::new();
    workspace.write("pair.json", &scenario.to_string());
    workspace.write("suite.py", include_str!("audit_suite.py"));
    workspace
}

fn audit(
    workspace: &Workspace,
    settings: &str,
    options: &str,
    suite: &[&str],
) -> (Option<i32>, Value) {
    let sound = server("9.1.0");
    let arguments = format!(
        "audit --baseline {} --format json {options}",
        sound.display()
    );
    let mut command = workspace.command(&arguments, &workspace.server_with(&sound, settings));
    let output = command.arg("--").args(suite).output().unwrap();
    (
        output.status.code(),
        serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|_| json!(String::from_utf8_lossy(&output.stderr))),
    )
}

const SUITE: [&str; 3] = ["python3", "-S", "suite.py"];

#[test]
#[ignore = "needs real servers"]
fn a_suite_shows_the_changed_reply_and_the_failed_test_but_no_random_reply() {
    let workspace = sending(&[]);
    let (code, report) = audit(
        &workspace,
        "--hash-max-listpack-entries 0 --databases 10",
        "pair.json --seeds 1",
        &SUITE,
    );
    let changed = report["changed_replies"].as_object().unwrap();
    assert_eq!(
        Vec::from_iter(changed.keys()),
        ["INFO", "OBJECT ENCODING", "SELECT"]
    );
    assert_eq!(
        changed["OBJECT ENCODING"],
        "In the test \"a small hash\", a server answered OBJECT ENCODING learned with 'hashtable' instead of 'listpack'."
    );
    assert_eq!(
        (code, &report["regressions"][0]["symptom"]),
        (Some(1), &json!("failed-test"))
    );
    assert_eq!(
        changed["INFO"],
        "In the test \"statistics\", errorstat_ERR.count was 1 instead of absent. In the test \"statistics\", total_error_replies was 1 instead of 0."
    );

    let (code, error) = audit(&workspace, "", "pair.json --seeds 1", &["true"]);
    assert!(
        code == Some(2) && error.to_string().contains("starts its own servers"),
        "{error}"
    );
}

#[test]
#[ignore = "slow: audits generated setups twice"]
fn a_corpus_carries_learned_commands_and_runs_to_the_next_audit() {
    let workspace = sending(&[]);
    // One setup in four replays nothing. Seed 5 is the first cluster that does.
    let (code, first) = audit(&workspace, "", "--seeds 5..6 --corpus kept", &SUITE);
    assert_eq!((code, &first["changed_replies"]), (Some(0), &Value::Null));
    assert_eq!(first["coverage"]["suite"]["failure"], Value::Null);
    assert_eq!(first["coverage"]["suite"]["tests"], 4);
    workspace.write("kept/damaged.json", "{");
    let (_, second) = audit(
        &workspace,
        "--hash-max-listpack-entries 0",
        "--seeds 1 --corpus kept",
        &[],
    );
    // Without a corpus, seed 0 is a standalone setup.
    assert_eq!(second["coverage"]["deployments"], json!({"cluster": 3}));
    let mut files = workspace.path().join("kept").read_dir().unwrap();
    assert!(files.any(|file| {
        std::fs::read_to_string(file.unwrap().path())
            .unwrap()
            .contains("OBJECT ENCODING {f}learned")
    }));
}

#[test]
#[ignore = "slow: audits two generated setups"]
fn a_resumed_audit_does_not_mutate_the_runs_that_it_has_added_to_its_corpus() {
    let workspace = sending(&[]);
    let options = |seeds| format!("--seeds {seeds} --corpus kept --resume state.json");
    let (_, first) = audit(&workspace, "", &options("0..1"), &[]);
    assert_eq!(first["coverage"]["deployments"], json!({"standalone": 3}));
    let (_, second) = audit(&workspace, "", &options("0..2"), &[]);
    assert_eq!(
        second["coverage"]["deployments"],
        json!({"standalone": 3, "cluster": 1})
    );
}

#[test]
#[ignore = "needs real servers"]
fn a_changed_replicated_command_is_listed_although_all_replies_are_equal() {
    let workspace = sending(&[(0, &["SET k v", "PEXPIRE k -1"]), (0, &["INCR n"])]);
    let (_, report) = audit(
        &workspace,
        "--lazyfree-lazy-expire no",
        "pair.json --seeds 1",
        &[],
    );
    let listed = report["changed_replies"]["UNLINK (replicated)"].to_string();
    assert!(
        listed.contains("`a` replicated DEL k instead of UNLINK k."),
        "{report}"
    );
}

#[test]
#[ignore = "needs real servers"]
fn a_changed_field_of_info_is_listed_although_other_fields_are_random() {
    let (_, report) = audit(
        &sending(&[(0, &["INFO"])]),
        "--maxclients 77",
        "pair.json --seeds 1",
        &[],
    );
    let listed = report["changed_replies"]["INFO"].to_string();
    assert!(
        listed.contains("maxclients was 77") && listed.matches("instead of").count() == 1,
        "{listed}"
    );
}

#[test]
#[ignore = "needs real servers"]
fn a_client_that_stays_blocked_although_its_condition_holds_is_flagged() {
    let workspace = sending(&[
        (1, &["SELECT 3", "BLPOP q 0"]),
        (2, &["BLPOP q 0"]),
        (3, &["SELECT 3", "RPUSH q x y"]),
        (4, &["INCR n", "WAIT 1 0"]),
        (5, &["INCR n", "WAIT 1 20"]),
    ]);
    assert!(
        !workspace
            .text("run pair.json", &server("9.1.0"))
            .contains("still-blocked")
    );
    for (function, command) in [
        // The compiler has split this function, and its callers call the second part directly.
        ("handleClientsBlockedOnKeys.part.0", "BLPOP"),
        ("processClientsWaitingReplicas", "WAIT"),
    ] {
        let report = workspace.json("run pair.json", &server_without(function, &workspace));
        let findings = report["findings"].to_string();
        assert_eq!(
            findings
                .matches(&format!("still blocked in {command} at `a`"))
                .count(),
            1,
            "{findings}"
        );
    }
}

#[test]
#[ignore = "needs real servers"]
fn a_clock_step_lets_time_pass_within_a_command() {
    let workspace = sending(&[(
        0,
        &[
            "CONFIG SET slowlog-log-slower-than 5",
            "SLOWLOG RESET",
            "SET k v",
            "SLOWLOG LEN",
        ],
    )]);
    let is_instant = || {
        workspace
            .text("replay pair.json --kind log", &server("9.1.0"))
            .contains("SLOWLOG LEN is \":0\"")
    };
    assert!(is_instant());
    let text = std::fs::read_to_string(workspace.path().join("pair.json")).unwrap();
    workspace.write(
        "pair.json",
        &text.replacen('{', r#"{"clock_step": "1ms","#, 1),
    );
    assert!(!is_instant());
}

#[test]
#[ignore = "slow: runs a test suite"]
fn a_suite_runs_alone_through_a_wrapper_and_its_crash_is_located() {
    let (workspace, sound) = (Workspace::new(), server("9.1.0"));
    let wrapper = workspace.server_with(&sound, "");
    let script = format!("#!/bin/sh\nexec env TZ=UTC '{}' \"$@\"\n", sound.display());
    workspace.write("patched", &script);
    let suite = include_str!("audit_suite.py").replace("terminate()", "send_signal(6)");
    workspace.write("suite.py", &suite);
    let mut command = workspace.command("audit --suite-only --format json", &wrapper);
    let output = command.arg("--").args(SUITE).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["coverage"]["runs"], 0);
    assert_eq!(report["coverage"]["suite"]["servers"], 1);
    let why = report["unconfirmed"][0]["evidence"]["why"]
        .as_str()
        .unwrap();
    assert!(why.starts_with("After the test \"statistics\""), "{why}");
}

#[test]
#[ignore = "slow: runs a test suite"]
fn a_suite_has_the_posix_clock_outside_an_audit() {
    let workspace = sending(&[]);
    std::os::unix::fs::symlink(server("9.1.0"), workspace.path().join("valkey-server")).unwrap();
    let mut command = std::process::Command::new(crate::support::program::binary());
    command
        .current_dir(workspace.path())
        .env("PATH", &*crate::support::program::PATH);
    // The suite itself asserts on the clock.
    let output = command.args(["run", "--"]).args(SUITE).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{output:?}");
}

#[test]
#[ignore = "slow: audits a generated setup"]
fn a_learned_value_that_looks_like_a_node_stays_text() {
    let workspace = Workspace::new();
    workspace.write(
        "suite.py",
        &include_str!("audit_suite.py").replace("field 1", "field <id:42>"),
    );
    let (code, report) = audit(&workspace, "", "--seeds 5..6", &SUITE);
    assert_eq!(
        (code, &report["coverage"]["errors"]),
        (Some(0), &json!(0)),
        "{report}"
    );
}

#[test]
#[ignore = "slow: runs a test suite"]
fn a_suite_alone_does_not_pass_if_it_fails_even_on_both_builds() {
    let (workspace, sound) = (Workspace::new(), server("9.1.0"));
    workspace.write(
        "suite.py",
        concat!(include_str!("audit_suite.py"), "raise SystemExit(1)\n"),
    );
    let wrapper = workspace.server_with(&sound, "");
    let baseline = format!(" --baseline {}", wrapper.display());
    for options in ["", &baseline] {
        let mut command = workspace.command(&format!("audit --suite-only{options}"), &sound);
        let output = command.arg("--").args(SUITE).output().unwrap();
        assert_eq!(output.status.code(), Some(3), "{output:?}");
        assert!(
            String::from_utf8_lossy(&output.stdout).contains("the suite failed"),
            "{output:?}"
        );
    }
}
