//! Passwords, ACL users and renamed commands on real servers.

use serde_json::json;

use super::{Workspace, findings, sampled_servers, server};
use crate::sampling::one_in;
use crate::support::deployments::{no_primary, primary_crash, settings};

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn access_settings_decide_whether_sentinel_fails_over() {
    let workspace = Workspace::new();
    let acl = json!({
        "user": ["default off", "repl on >canary +psync +replconf +ping", "watch on >canary2 &* +@all"],
        "masteruser": "repl",
        "masterauth": "canary",
    });
    let as_user = json!({"sentinel auth-user": "mymaster watch", "sentinel auth-pass": "mymaster canary2", "requirepass": "canary3"});
    let cases = [
        (
            json!({"requirepass": "canary", "masterauth": "canary"}),
            json!({}),
            false,
        ),
        (
            json!({"requirepass": "canary", "masterauth": "typo"}),
            json!({"sentinel auth-pass": "mymaster canary"}),
            false,
        ),
        (
            json!({"rename-command": ["SLAVEOF ''", "REPLICAOF ''"]}),
            json!({}),
            false,
        ),
        (
            json!({"rename-command": "INFO i"}),
            json!({"sentinel rename-command": "mymaster INFO i"}),
            true,
        ),
        (acl, as_user, true),
    ];
    for server in sampled_servers() {
        for (nodes, sentinels, fails_over) in one_in(4, &cases) {
            workspace.write("s.json", &primary_crash(&settings(nodes, sentinels)));
            let report = workspace.json("run s.json", &server);
            assert_eq!(
                no_primary(&report).contains("until the end"),
                !fails_over,
                "{nodes}: {report}"
            );
            assert_eq!(
                findings(&report).len(),
                usize::from(!fails_over),
                "{nodes}: {report}"
            );
        }
        assert!(
            !workspace
                .text("replay s.json --seed 1", &server)
                .contains("canary")
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn only_the_observer_can_use_disabled_commands() {
    let workspace = Workspace::new();
    let renames = ["INFO ''", "KEYS ''", "EVAL run", "ROLE ''", "MODULE ''"];
    let send = |words: &[&str]| json!({"at": "1s", "do": {"send": {"node": "a", "run": [words]}}});
    let unreplicated = "redis.set_repl(redis.REPL_NONE) return redis.call('SET', 'stray', 1)";
    workspace.write("s.json", &primary_crash(&json!({
        "sentinel": null,
        "server_config": {"user": "default off", "rename-command": renames},
        "nodes": [
            {"name": "a", "server_config": {"user": "repl on >x +@all"}},
            {"name": "b", "replica_of": "a", "server_config": {"masteruser": "repl", "masterauth": "x"}},
        ],
        "clients": [{"name": "app", "workload": {"commands": 5}}],
        "timeline": [send(&["EVAL", unreplicated, "0"]), send(&["KEYS", "*"])],
    })));
    for server in sampled_servers() {
        let report = workspace.json("run s.json", &server);
        assert_eq!(report["commands"]["served"], 5);
        assert_eq!(
            [0, 1].map(|step| &report["steps"][step]["outcome"]),
            ["applied", "rejected"]
        );
        assert!(findings(&report).contains(&"diverged-replica"), "{report}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn the_outage_of_locked_out_sentinels_is_not_blamed_on_their_timeout() {
    let workspace = Workspace::new();
    workspace.write(
        "s.json",
        &primary_crash(&json!({
            "server_config": {"requirepass": "x", "masterauth": "x"},
            "clients": [{"name": "app", "library": "valkey-py-sentinel"}],
        })),
    );
    let text = workspace.text("run s.json --set pace.closed.think=200ms", &server("9.1.0"));
    assert!(
        text.contains("but lacked") && text.contains("auth-pass") && !text.contains("down-after"),
        "{text}"
    );
}
