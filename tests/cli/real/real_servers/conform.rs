//! `rebound conform` in virtual time. These tests need Valkey 9.1.0, 9.0.3, 8.1.1 and Redis 7.0.15.

use serde_json::{Value, json};

use super::{Workspace, server};

/// Writes `s.json`, in which a hand-over is held for half a second.
fn held_hand_over() -> Workspace {
    let workspace = Workspace::new();
    let scenario = json!({
        "name": "s",
        "network": {"latency": "2ms"},
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "clients": [
            {"name": "app", "library": "warm"},
            {"name": "reader", "library": "warm", "workload": {"mix": {"get": 1}}},
        ],
        "timeline": [
            {"at": "200ms", "do": {"command": {"node": "old", "run": ["FAILOVER"]}}},
            {
                "when": {"node": "old", "failover_state": "failover-in-progress"},
                "do": {"clog": {"from": "old", "to": "new", "lasts": "500ms"}},
            },
        ],
        "phases": {"faults_until": "2s", "load_until": "2500ms"},
    });
    workspace.write("s.json", &scenario.to_string());
    workspace
}

fn find<'a>(list: &'a Value, field: &str, value: &str) -> &'a Value {
    let mut entries = list.as_array().unwrap().iter();
    let found = entries.find(|entry| entry[field] == value);
    found.unwrap_or_else(|| panic!("no {field} {value} in {list:#}"))
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_fixed_server_agrees_with_its_model_and_not_with_the_buggy_one() {
    let line = "conform s.json --version 9.1 --version 8.0.0-rc1 --seed 3";
    let report = held_hand_over().json(line, &server("9.1.0"));
    assert_eq!(
        (&report["agree"], &report["differ"]),
        (&json!(1), &json!(1))
    );
    let buggy = &report["runs"][1];
    let bounce = find(&buggy["distributions"]["rows"], "kind", "bounce");
    assert_eq!(
        (&bounce["real"], &bounce["differs"]),
        (&json!("never"), &json!(true))
    );
    let finding = find(&buggy["findings"], "check", "bounce");
    assert_eq!(finding["verdict"], "refuted");
}

#[test]
#[ignore = "slow: compares the server with every defect of the model"]
fn only_the_defects_that_a_scenario_reaches_are_detected() {
    let report = held_hand_over().json("conform s.json --defects", &server("9.1.0"));
    let scenario = |defect| &find(&report["defects"], "defect", defect)["scenario"];
    assert_eq!(scenario("hand-over-redirects"), "s");
    assert_eq!(scenario("second-vote"), &Value::Null);
}

#[test]
#[ignore = "slow: minimises a random scenario"]
fn a_random_difference_is_grouped_minimised_and_saved() {
    let workspace = Workspace::new();
    let line = "conform --random 6..7 --version 6.2 --tries 3 --out kept";
    let report = workspace.json(line, &server("9.1.0"));
    assert_eq!(report["kinds"][0]["seeds"], json!([6]), "{report:#}");
    let file = report["runs"][0]["random"]["smallest"]["file"]
        .as_str()
        .unwrap();
    let read = |file: &str| std::fs::read_to_string(workspace.path().join(file)).unwrap();
    assert!(read(file).len() < read("kept/random-6.json").len());
    let account = read(&file.replace(".json", ".txt"));
    for part in ["DIFFERS", "Real servers:", "The model, seed 0:"] {
        assert!(account.contains(part), "{part}: {account}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_forced_version_does_not_decide_which_real_versions_can_be_mixed() {
    // Valkey 8.1.1 can load the snapshots of 9.1, but not those of 9.0.
    let older = server("8.1.1");
    let line = format!(
        "conform upgrade-shared-snapshot --version 9.0 --server {}",
        older.display()
    );
    let report = Workspace::new().json(&line, &server("9.1.0"));
    let mut runs = report["runs"].as_array().unwrap().iter();
    let newer = runs.find(|run| run["agreement"]["label"] == "9.1.0");
    let rows = &newer.unwrap()["distributions"]["rows"];
    let link_down = find(rows, "kind", "ends as replica, link down");
    assert_eq!(link_down["differs"], true, "{report:#}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn an_upgrade_without_its_binary_is_left_out_on_both_sides() {
    let report = Workspace::new().json("conform rolling-upgrade", &server("7.0.15"));
    assert_eq!(report["differ"], 0, "{report:#}");
    let left_out = report["runs"][0]["left_out"].to_string();
    assert!(left_out.contains("do.restart.version"), "{left_out}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn an_upgrade_on_one_binary_is_not_judged() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    let run = workspace.json("run rolling-upgrade", &server);
    assert_eq!(run["verdict"], "inconclusive", "{run:#}");
    assert_eq!(run["findings"][0]["cause"], "same-binary");

    let checked = workspace.run("check rolling-upgrade --seeds-per-scenario 1", &server);
    let text = String::from_utf8_lossy(&checked.stdout);
    assert!(text.contains("not judged"), "{checked:?}");
    assert_ne!(checked.status.code(), Some(1), "{checked:?}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_restart_changes_to_the_binary_of_another_node() {
    // After the restart, `b` cannot load the snapshots of `a`.
    let scenario = json!({
        "name": "s",
        "version": "8.1",
        "config": {"repl-diskless-sync-delay": "0s", "persistence": "none"},
        "nodes": [
            {"name": "a"},
            {"name": "b", "replica_of": "a"},
            {"name": "c", "replica_of": "a", "version": "9.0"},
        ],
        "timeline": [
            {"at": "1s", "do": {"crash": {"node": "a"}}},
            {"at": "2s", "do": {"restart": {"node": "a", "version": "9.0"}}},
        ],
        "phases": {"faults_until": "3s", "load_until": "6s"},
    });
    let workspace = Workspace::new();
    workspace.write("s.json", &scenario.to_string());
    let line = format!("conform s.json --server {}", server("8.1.1").display());
    let report = workspace.json(&line, &server("9.0.3"));
    assert_eq!(report["runs"][0]["agreement"]["label"], "8.1.1");
    let rows = &report["runs"][0]["distributions"]["rows"];
    let link_down = find(rows, "kind", "ends as replica, link down");
    assert_eq!(link_down["differs"], false, "{report:#}");
}
