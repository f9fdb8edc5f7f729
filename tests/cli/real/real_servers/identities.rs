//! Real nodes and Sentinels that restart without their volumes, or at other addresses.

use serde_json::json;

use super::{Workspace, findings, sampled_servers, server};
use crate::support::deployments::{no_primary, primary_crash};

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_cluster_node_without_a_volume_returns_with_a_new_id() {
    let workspace = Workspace::new();
    let command =
        |at: &str, run: &[&str]| json!({"at": at, "do": {"command": {"node": "b", "run": run}}});
    for server in sampled_servers() {
        for (persistence, is_new) in [("no-volume", true), ("none", false)] {
            workspace.write(
                "s.json",
                &primary_crash(&json!({
                    "sentinel": null,
                    "cluster": {},
                    "config": {"cluster-node-timeout": "2s", "persistence": persistence},
                    "timeline": [
                        {"at": "1s", "do": {"crash": {"node": "a", "restart_after": "1s"}}},
                        command("4s", &["CLUSTER MEET a 6379"]),
                        command("9s", &["CLUSTER REPLICATE a", "CLUSTER FORGET a"]),
                    ],
                })),
            );
            let log = workspace.text("replay s.json --seed 1 --kind log", &server);
            assert_eq!(log.contains("I'm a#2"), is_new, "{log}");
            let report = workspace.json("run s.json", &server);
            assert_eq!(
                no_primary(&report).contains("until the end"),
                is_new,
                "{report}"
            );
            // A replica can forget the previous ID of its primary, but not the current one.
            assert_eq!(
                report["steps"][2]["outcome"] == "applied",
                is_new,
                "{report}"
            );
            assert!(!findings(&report).contains(&"unsafe-election"), "{report}");
        }
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn the_old_id_of_a_moved_sentinel_still_counts_in_elections() {
    let workspace = Workspace::new();
    let crash = |at: &str, node: &str| json!({"at": at, "do": {"crash": {"node": node}}});
    for server in sampled_servers() {
        for (volume, expected) in [(None, &["no-primary"][..]), (Some(true), &[])] {
            workspace.write("s.json", &primary_crash(&json!({
                // The quorum keeps the new Sentinel, which does not know its old ID, from leading.
                "sentinel": {"volume": volume, "instances": [{"quorum": 3}]},
                "timeline": [
                    crash("1s", "sentinel/0"),
                    {"at": "2s", "do": {"restart": {"node": "sentinel/0", "address": "sentinel-new"}}},
                    crash("12s", "a"),
                    crash("12s", "sentinel/1"),
                ],
                "phases": {"faults_until": "13s", "load_until": "20s"},
            })));
            let report = workspace.json("run s.json", &server);
            assert_eq!(findings(&report), expected, "{report}");
        }
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_node_can_take_the_address_of_another_only_once_that_has_stopped() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let take_address = json!({"restart": {"node": "c", "address": "a"}});
    let scenario = json!({
        "name": "s",
        "allow_several_primaries": true,
        "config": {"repl-diskless-sync-delay": "0s"},
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}, {"name": "c"}],
        "timeline": [
            {"at": "100ms", "do": {"crash": {"node": "c"}}},
            {"at": "200ms", "do": take_address},
            {"at": "300ms", "do": {"crash": {"node": "a"}}},
            {"at": "400ms", "do": take_address},
            {"then": true, "wait_for": {"node": "b", "is": "in-sync"}},
            {"at": "4s", "do": {"restart": {"node": "a"}}},
        ],
    });
    workspace.write("s.json", &scenario.to_string());
    let steps = &workspace.json("run s.json", &server)["steps"];
    assert!(
        steps[1].to_string().contains("`a` was running at that"),
        "{steps}"
    );
    assert_eq!(steps[4]["outcome"], "applied", "{steps}");
    assert!(
        steps[5].to_string().contains("`c` was running at that"),
        "{steps}"
    );
}

#[test]
#[ignore = "slow: needs Redis 7.2.4 of `.ci/servers --old`"]
fn a_moved_cluster_node_announces_its_old_address_unless_it_is_told_the_new_one() {
    let (workspace, server) = (Workspace::new(), server("7.2.4"));
    for announce_ip in [false, true] {
        let scenario = json!({
            "name": "s",
            "cluster": {"announce_ip": announce_ip},
            "nodes": [{"name": "a"}, {"name": "b"}],
            "timeline": [
                {"at": "1s", "do": {"crash": {"node": "a"}}},
                {"at": "2s", "do": {"restart": {"node": "a", "address": "moved"}}},
                {"at": "5s", "do": {"send": {"node": "a", "run": ["CLUSTER NODES"]}}},
            ],
        });
        workspace.write("s.json", &scenario.to_string());
        let story = workspace.text("replay s.json", &server);
        assert_eq!(story.contains("a moved:6379@"), announce_ip, "{story}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_node_with_a_new_id_has_a_shard_and_causes_no_warning() {
    let workspace = Workspace::new();
    let send =
        |node: &str, run: &[&str]| json!({"at": "1s", "do": {"send": {"node": node, "run": run}}});
    let scenario = json!({
        "name": "s",
        "cluster": {},
        "config": {"persistence": "no-volume"},
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "timeline": [
            {"at": "100ms", "do": {"crash": {"node": "a", "restart_after": "10ms"}}},
            send("a", &["CLUSTER ADDSLOTS 1", "CLUSTER SHARDS", "CLUSTER NODES"]),
            send("b", &["CLUSTER RESET HARD"]),
        ],
        "phases": {"faults_until": "1500ms", "load_until": "2s"},
    });
    workspace.write("s.json", &scenario.to_string());
    let output = workspace.run("run s.json --format json", &server("9.1.0"));
    let report = serde_json::from_slice(&output.stdout).unwrap();
    assert!(!findings(&report).contains(&"server-crash"), "{report}");
    let warnings = String::from_utf8_lossy(&output.stderr);
    assert!(!warnings.contains("without a log line"), "{warnings}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_node_is_known_by_its_name_after_a_hard_reset() {
    let workspace = Workspace::new();
    let command = |at: &str, node: &str, run: &str| json!({"at": at, "do": {"command": {"node": node, "run": [run]}}});
    let scenario = json!({
        "name": "s",
        "cluster": {},
        "config": {"repl-diskless-sync-delay": "0s"},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "a2", "replica_of": "a"}],
        "timeline": [
            {"at": "100ms", "do": {"send": {"node": "a2", "run": ["CLUSTER RESET HARD"]}}},
            command("200ms", "a", "CLUSTER FORGET a2"),
            command("200ms", "b", "CLUSTER FORGET a2"),
            command("200ms", "c", "CLUSTER FORGET a2"),
            command("300ms", "a2", "CLUSTER MEET a 6379"),
            command("3s", "a2", "CLUSTER REPLICATE a"),
            command("7s", "a2", "CLUSTER FAILOVER"),
            // This step needs the ID that `a2` has drawn.
            command("9s", "a", "CLUSTER REPLICATE a2"),
        ],
        "phases": {"faults_until": "10s", "load_until": "11s"},
    });
    workspace.write("s.json", &scenario.to_string());
    for server in sampled_servers() {
        let report = workspace.json("run s.json", &server);
        assert_eq!(report["verdict"], "clean", "{report}");
        let story = workspace.text("replay s.json", &server);
        assert!(story.contains("votes for `a2`"), "{story}");
    }
}
