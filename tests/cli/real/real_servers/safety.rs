//! The `unsafe-election` and `broken-invariant` checks, and the warning about unrecognized logs.

use serde_json::{Value, json};

use super::{Workspace, findings, sampled_servers, server};

fn write_scenario(workspace: &Workspace, until: &str, mut scenario: Value) {
    scenario["name"] = json!("s");
    scenario["config"]["repl-diskless-sync-delay"] = json!("0s");
    scenario["phases"] = json!({"faults_until": until, "load_until": until});
    workspace.write("s.json", &scenario.to_string());
}

fn cluster(timeout: &str, timeline: &Value) -> Value {
    json!({
        "cluster": {},
        "config": {"cluster-node-timeout": timeout},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "a2", "replica_of": "a"}],
        "timeline": timeline,
    })
}

fn pair(timeline: &Value) -> Value {
    json!({"nodes": [{"name": "a"}, {"name": "a2", "replica_of": "a"}], "timeline": timeline})
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn the_elections_of_released_servers_are_safe() {
    let failovers = json!([
        {"at": "100ms", "do": {"command": {"node": "a2", "run": ["CLUSTER FAILOVER"]}}},
        {"at": "2500ms", "do": {"crash": {"node": "a2"}}},
    ]);
    let mut sentinels = pair(&json!([{"at": "100ms", "do": {"crash": {"node": "a"}}}]));
    sentinels["sentinel"] = json!({"down_after": "1100ms", "failover_timeout": "2s"});
    let workspace = Workspace::new();
    for (scenario, election) in [
        (cluster("1s", &failovers), "Failover election won"),
        (sentinels, "+switch-master"),
    ] {
        write_scenario(&workspace, "9s", scenario);
        for server in sampled_servers() {
            let output = workspace.run("run s.json --seed 0 --format json --logs logs", &server);
            let report: Value = serde_json::from_slice(&output.stdout).unwrap();
            let found = findings(&report);
            assert!(
                !found.contains(&"unsafe-election") && !found.contains(&"broken-invariant"),
                "{report}"
            );
            assert!(
                !String::from_utf8_lossy(&output.stderr).contains("recognizes"),
                "{output:?}"
            );
            let logs = workspace.path().join("logs/s-seed-0");
            let mut logs = logs
                .read_dir()
                .unwrap()
                .map(|log| std::fs::read_to_string(log.unwrap().path()).unwrap());
            assert!(
                logs.any(|log| log.contains(election)),
                "{server:?} logged no {election}"
            );
            std::fs::remove_dir_all(workspace.path().join("logs")).unwrap();
        }
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_starting_primary_with_a_short_timeout_marks_a_failure_alone() {
    let timeline = json!([
        {"at": "100ms", "do": {"crash": {"node": "b", "restart_after": "100ms"}}},
        {"at": "100ms", "do": {"cut": {"from": "b", "to": "a", "lasts": "3s"}}},
        {"at": "100ms", "do": {"cut": {"from": "a", "to": "b", "lasts": "3s"}}},
    ]);
    let workspace = Workspace::new();
    for (timeout, is_flagged) in [("1s", true), ("2500ms", false)] {
        write_scenario(&workspace, "4s", cluster(timeout, &timeline));
        let report = workspace.json("run s.json", &server("9.1.0"));
        assert_eq!(
            report.to_string().contains("fail-mark-at-startup"),
            is_flagged,
            "{report}"
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_replica_that_cannot_apply_a_command_logs_a_broken_invariant() {
    let workspace = Workspace::new();
    for (database, is_flagged) in [("1", false), ("9", true)] {
        let send = json!({"node": "a", "run": [["SELECT", database], ["SET", "k", "v"]]});
        let mut scenario = pair(&json!([{"at": "100ms", "do": {"send": send}}]));
        scenario["nodes"][1]["server_config"] = json!({"databases": "2"});
        write_scenario(&workspace, "1s", scenario);
        let report = workspace.json("run s.json", &server("9.1.0"));
        assert_eq!(
            findings(&report).contains(&"broken-invariant"),
            is_flagged,
            "{report}"
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_reworded_promotion_is_warned_of_once() {
    let (workspace, original) = (Workspace::new(), server("9.1.0"));
    // The copy finds its libraries in `../lib`, as the original does.
    let reworded = workspace.path().join("bin/valkey-server");
    std::fs::create_dir(workspace.path().join("bin")).unwrap();
    let libraries = original.parent().unwrap().join("../lib");
    std::os::unix::fs::symlink(libraries, workspace.path().join("lib")).unwrap();
    let mut bytes = std::fs::read(&original).unwrap();
    let message = b"MODE enabled (user request";
    let at = bytes
        .windows(message.len())
        .position(|text| text == message);
    bytes[at.unwrap()..][..4].copy_from_slice(b"ROLE");
    std::fs::copy(&original, &reworded).unwrap();
    std::fs::write(&reworded, bytes).unwrap();

    let promote = json!({"command": {"node": "a2", "run": ["REPLICAOF NO ONE"]}});
    write_scenario(
        &workspace,
        "1s",
        pair(&json!([{"at": "100ms", "do": promote}])),
    );
    for (server, expected) in [(original, 0), (reworded, 1)] {
        let output = workspace.run("sweep s.json --seeds 2", &server);
        let warnings = String::from_utf8_lossy(&output.stderr);
        assert_eq!(
            warnings.matches("recognizes").count(),
            expected,
            "{output:?}"
        );
    }
}

/// A cluster with another protocol than gossip can only be formed in this way.
#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_cluster_that_commands_have_formed_fails_over() {
    let failover =
        json!([{"at": "1s", "do": {"command": {"node": "a2", "run": ["CLUSTER FAILOVER"]}}}]);
    let mut scenario = cluster("2s", &failover);
    scenario["server_config"] = json!({"cluster-protocol": "gossip"});
    scenario["clients"] =
        json!([{"name": "app", "workload": {"pace": {"closed": {"workers": 1, "think": "20ms"}}}}]);
    let workspace = Workspace::new();
    write_scenario(&workspace, "3s", scenario);

    for server in sampled_servers() {
        let output = workspace.run("run s.json --seed 0 --format json --logs logs", &server);
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(report["verdict"], "clean", "{report}");
        assert!(
            report["commands"]["served"].as_u64() > Some(100),
            "{report}"
        );

        let log = std::fs::read_to_string(workspace.path().join("logs/s-seed-0/a2.log")).unwrap();
        assert!(log.contains("via CLUSTER SET-CONFIG-EPOCH"), "{log}");
        assert!(log.contains("Failover election won"), "{log}");
    }
}
