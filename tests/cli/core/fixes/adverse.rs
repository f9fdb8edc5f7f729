//! A setting is a fix only if the faults that it is known to worsen lose no more writes with it.

use serde_json::{Value, json};

use super::json_of;
use crate::support::program::Lab;

/// Returns the fix for a crash of the primary `a` in this deployment.
fn fix_of_crash(mut scenario: Value) -> Value {
    scenario["name"] = "crash".into();
    scenario["version"] = "9.1".into();
    scenario["timeline"] = json!([{"at": "1s", "do": {"crash": {"node": "a"}}}]);
    scenario["phases"] = json!({"faults_until": "20s", "load_until": "22s"});

    let lab = Lab::empty();
    lab.write("crash.json", &scenario.to_string());
    json_of(&lab, "run crash.json")["fix"].take()
}

fn with_sentinel(down_after: &str, command: &str) -> Value {
    let workload = json!({"mix": {command: 1}, "pace": {"closed": {"think": "100ms"}}});
    json!({
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "sentinel": {"down_after": down_after},
        "clients": [{"name": "app", "library": "ioredis-sentinel", "workload": workload}],
    })
}

#[test]
fn a_detection_time_that_races_with_a_restart_is_no_fix() {
    for command in ["set", "get"] {
        let fix = fix_of_crash(with_sentinel("5s", command));

        assert!(fix["change"].is_null(), "{fix}");
        let outcome = fix["rejected"].as_str().unwrap();
        assert!(
            outcome.contains("Rejected: down-after-milliseconds=2000, because it loses"),
            "{outcome}"
        );
    }
}

#[test]
fn a_node_timeout_that_a_stall_exceeds_is_no_fix() {
    let workload = json!({"pace": {"closed": {"think": "100ms"}}});
    let fix = fix_of_crash(json!({
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "d", "replica_of": "a"}],
        "cluster": {},
        "config": {"cluster-node-timeout": "5s", "cluster-require-full-coverage": false},
        "clients": [{"name": "app", "count": 3, "library": "ioredis-cluster", "workload": workload}],
    }));

    assert!(!fix["change"].to_string().contains("timeout=2000"), "{fix}");
}

#[test]
fn a_detection_time_that_outlasts_both_faults_is_still_a_fix() {
    let fix = fix_of_crash(with_sentinel("15s", "set"));

    assert_eq!(
        fix["change"]["overrides"][0],
        "down-after-milliseconds=5000"
    );
}
