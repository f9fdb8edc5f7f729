//! `check --server`: which expectation a server gets, and what is skipped.

use serde_json::json;

use super::{Workspace, server};

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn the_first_expectation_that_names_the_release_replaces_the_others() {
    let workspace = Workspace::new();
    let flagged = |servers| json!({"servers": [servers], "reason": "wrong", "verdict": "flagged"});
    let own = json!({"servers": ["valkey-9.0 to 9.1.0"], "reason": "right", "verdict": "clean"});
    let skip = json!({"servers": ["valkey-9"], "reason": "it lacks a command", "skip": true});
    for (name, expect) in [
        (
            "a",
            json!([{"verdict": "flagged"}, flagged("redis"), own, flagged("valkey")]),
        ),
        ("b", json!([{"verdict": "clean"}, flagged("valkey-9.1.1")])),
        ("c", json!([{"verdict": "flagged"}, skip])),
        ("d", json!([{"versions": ["8.0.1"], "verdict": "flagged"}])),
    ] {
        let scenario = json!({
            "name": name,
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
            "phases": {"faults_until": "100ms", "load_until": "100ms"},
            "expect": expect,
        });
        workspace.write(&format!("{name}.json"), &scenario.to_string());
    }
    let report = workspace.json(
        "check --scenarios . --seeds-per-scenario 1",
        &server("9.1.0"),
    );
    let totals = &report["totals"];
    assert_eq!(
        (&totals["passed"], &totals["failed"]),
        (&json!(2), &json!(0))
    );
    assert_eq!(report["items"][0]["note"], "right");
    let expected = [
        ("c.json", "it lacks a command"),
        ("d.json", "no expectation names this server or 9.1"),
    ];
    let skipped = report["skipped"].as_array().unwrap();
    assert_eq!(skipped.len(), expected.len(), "{skipped:?}");
    for (skipped, (file, reason)) in skipped.iter().zip(expected) {
        assert!(skipped["file"].as_str().unwrap().ends_with(file));
        assert!(skipped["reason"].as_str().unwrap().contains(reason));
    }
}
