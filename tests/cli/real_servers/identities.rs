//! Real nodes and Sentinels that restart without their volumes.

use serde_json::json;

use super::{Workspace, findings, servers};
use crate::deployments::{no_primary, primary_crash};

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_cluster_node_without_a_volume_returns_with_a_new_id() {
    let workspace = Workspace::new();
    let command =
        |at: &str, run: &[&str]| json!({"at": at, "do": {"command": {"node": "b", "run": run}}});
    for server in servers() {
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
    for server in servers() {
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
