//! The defaults of a scenario's omitted fields, and the scenarios that earlier releases saved.

use serde_json::{Value, json};

use crate::support::program::Lab;

const PAIR: &str = "name: s\nnodes: [{name: a}, {name: b, replica_of: a}]\n";
const CRASH: &str = "timeline: [{at: 1s, do: {crash: {node: a}}}]\n";
const CLIENT: &str =
    "clients: [{name: app, workload: {pace: {closed: {workers: 1, think: 200ms}}}}]\n";

fn lab(parts: &[&str]) -> Lab {
    let lab = Lab::empty();
    lab.write("s.yaml", &parts.concat());
    lab
}

fn run(lab: &Lab, arguments: &[&str]) -> (i32, Value) {
    lab.json(&[&["run", "s.yaml", "--no-advice"], arguments].concat())
}

fn has(report: &Value, check: &str) -> bool {
    !report["findings_total"][check].is_null()
}

#[test]
fn the_servers_run_the_newest_release() {
    assert_eq!(run(&lab(&[PAIR]), &[]).1["behaviour"], "9.2.2");
}

#[test]
fn a_server_has_the_save_points_of_valkey() {
    let lab = lab(&["
name: s
nodes: [{name: a}]
clients: [{name: app, workload: {mix: {set: 1}, commands: 11000, pace: {closed: {workers: 1, think: 4ms}}}}]
timeline: [{at: 65s, do: {crash: {node: a, restart_after: 1s}}}]
phases: {faults_until: 67s, load_until: 68s}"]);

    assert_eq!(run(&lab, &[]).0, 0);
    assert!(has(&run(&lab, &["--set", "save="]).1, "lost-write"));
}

#[test]
fn sentinels_have_the_version_of_the_servers() {
    let coordinated = "timeline: [{at: 1s, do: {sentinel: {failover: coordinated}}}]\n";
    let lab = lab(&[PAIR, "sentinel: {down_after: 5s}\n", coordinated]);

    for (arguments, code) in [
        (&[][..], 0),
        (&["--version", "redis-7.2"], 3),
        (&["--set", "version=8.1"], 3),
        (&["--set", "b:version=8.1"], 3),
        (&["--version", "8.1", "--set", "sentinel:version=9.0"], 0),
    ] {
        assert_eq!(run(&lab, arguments).0, code, "{arguments:?}");
    }
}

#[test]
fn a_client_asks_the_sentinels_and_the_run_outlasts_their_detection() {
    let (_, report) = run(&lab(&[PAIR, "sentinel: {}\n", CLIENT, CRASH]), &[]);

    assert_eq!(report["harm"]["unrecovered_clients"], 0, "{report}");
    assert!(report["harm"]["outage_ns"].as_u64() > Some(30_000_000_000));
}

#[test]
fn a_run_outlasts_the_limit_of_every_check() {
    let orphan = "
name: s
nodes: [{name: a}, {name: b, replica_of: a}, {name: c, replica_of: a}]
timeline:
  - {at: 1s, do: {crash: {node: a}}}
  - {then: true, after: 100ms, do: {command: {node: b, run: [REPLICAOF NO ONE]}}}
";
    for checks in ["", "checks: {orphaned-replica: {allowed_for: 2m}}"] {
        let (_, report) = run(&lab(&[orphan, checks]), &[]);
        assert!(has(&report, "orphaned-replica"), "{checks}");
    }
}

#[test]
fn an_empty_section_that_would_turn_a_feature_on_is_an_error() {
    for (section, path) in [
        ("sentinel:", "sentinel"),
        ("cluster:\n  # shards: 3", "cluster"),
        ("dns:", "dns"),
        (
            "names: [{name: db, leads_to: a, health_check: }]",
            "names[0].health_check",
        ),
    ] {
        let ended = lab(&[PAIR, section]).run(&["run", "s.yaml"]);
        assert_eq!(ended.code, 2, "{section}");
        let expected = format!("{path}: is empty");
        assert!(ended.stderr.contains(&expected), "{}", ended.stderr);
    }
}

#[test]
fn a_saved_scenario_spells_out_its_defaults() {
    let lab = lab(&[PAIR, "sentinel: {}\n", CLIENT, CRASH]);
    let (_, report) = lab.json(&["shrink", "s.yaml", "--version", "8.1"]);

    let saved = &report["shrunk"];
    assert_eq!(saved["version"], "8.1.13");
    assert_eq!(saved["config"]["save"], "3600 1 300 100 60 10000");
    assert!(saved["phases"]["load_until"].is_string(), "{saved}");
    for group in saved["clients"].as_array().into_iter().flatten() {
        assert!(!group["library"].is_null(), "{saved}");
    }
    if !saved["sentinel"].is_null() {
        assert_eq!(saved["sentinel"]["version"], "8.1.13");
    }
}

#[test]
fn a_scenario_of_an_earlier_release_keeps_its_defaults() {
    let scenario = [PAIR, "sentinel: {down_after: 1s}\n", CLIENT, CRASH].concat();
    assert!(!has(&run(&lab(&[&scenario]), &[]).1, "stuck-client"));

    let stated = [
        "--set",
        "library=valkey-go-redirect",
        "--set",
        "sentinel:version=9.0",
    ];
    let today = lab(&[&scenario, "version: '8.1'\nphases: {load_until: 8s}"]);
    let (_, expected) = run(&today, &stated);
    assert!(has(&expected, "stuck-client"));

    for mark in ["behaviour: '8.1'", "version: '8.1'\nformat: 1"] {
        let (_, report) = run(&lab(&[&scenario, mark]), &[]);
        assert_eq!(report["trace_hash"], expected["trace_hash"], "{mark}");
    }
}

#[test]
fn a_seed_that_an_earlier_release_kept_has_its_defaults_also_when_it_is_kept_again() {
    let lab = lab(&[PAIR, "sentinel: {down_after: 1s}\n", CLIENT, CRASH]);
    let (_, former) = run(&lab, &["--set", "defaults=former"]);
    assert!(has(&former, "stuck-client"));

    let findings: Vec<_> = former["findings_total"]
        .as_object()
        .unwrap()
        .keys()
        .collect();
    let entry = json!({
        "scenario": "s.yaml", "behaviour": "8.0.0-rc1", "seed": "1", "verdict": "flagged",
        "findings": findings, "trace_hash": former["trace_hash"], "note": "", "model": "21",
    });
    let file = json!({"schema": "rebound.regressions/1", "regressions": [entry]});
    lab.write("regressions.json", &file.to_string());

    for arguments in [&[][..], &["--keep"], &[]] {
        let ended = lab.run(&[&["check", "--scenarios", "."], arguments].concat());
        assert_eq!(ended.code, 0, "{}{}", ended.stdout, ended.stderr);
        assert!(lab.read("regressions.json").contains("stuck-client"));
    }
}
