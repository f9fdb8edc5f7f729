//! Crashes, power losses and disk faults of real servers, and the `broken-durability` check.

use std::path::PathBuf;

use serde_json::{Value, json};

use super::{Workspace, findings, sampled_servers};
use crate::sampling::one_in;

/// Writes `s.json`: one node with these settings, and a client that sets a new key every 20 ms.
fn single_node(workspace: &Workspace, settings: &Value, timeline: &Value) {
    let workload = json!({"mix": {"set": 1}, "keys": 100_000, "pace": {"closed": {"workers": 1, "think": "20ms"}}});
    let scenario = json!({
        "name": "s",
        "config": {"persistence": "everything"},
        "server_config": settings,
        "nodes": [{"name": "a"}],
        "clients": [{"name": "app", "library": "warm", "workload": workload}],
        "timeline": timeline,
        "phases": {"faults_until": "3s", "load_until": "4s"},
    });
    workspace.write("s.json", &scenario.to_string());
}

fn power_loss(at: &str) -> Value {
    json!({"at": at, "do": {"host_down": {"node": "a", "lasts": "100ms"}}})
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_power_loss_takes_only_the_writes_that_were_not_promised() {
    let workspace = Workspace::new();
    let crash = json!({"at": "1700ms", "do": {"crash": {"node": "a", "restart_after": "100ms"}}});
    for server in sampled_servers() {
        for (policy, step, loses) in [
            ("always", power_loss("1700ms"), false),
            ("everysec", crash.clone(), false),
            ("everysec", power_loss("1700ms"), true),
        ] {
            single_node(&workspace, &json!({"appendfsync": policy}), &json!([step]));
            let text = workspace.text("sweep s.json --seeds 0..3 --jobs 1", &server);
            assert_eq!(text.contains("lost-write"), loses, "{text}");
            assert!(
                !text.contains("broken-durability") && !text.contains("server-crash"),
                "{text}"
            );
        }
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_server_that_exits_on_a_full_disk_restarts_with_its_writes() {
    let workspace = Workspace::new();
    let timeline = json!([
        {"at": "500ms", "do": {"slow_disk": {"node": "a", "fsync": "50ms", "lasts": "300ms"}}},
        {"at": "1s", "do": {"fill_disk": {"node": "a", "lasts": "500ms"}}},
    ]);
    single_node(&workspace, &json!({}), &timeline);
    for server in sampled_servers() {
        let report = workspace.json("run s.json --logs logs", &server);
        let log = std::fs::read_to_string(workspace.path().join("logs/s-seed-1/a.log")).unwrap();
        let (_, after_exit) = log
            .split_once("Can't recover from AOF write error")
            .unwrap();
        assert!(after_exit.contains("Ready to accept connections"), "{log}");
        for check in ["server-crash", "lost-write", "broken-durability"] {
            assert!(!findings(&report).contains(&check), "{report}");
        }
    }
}

/// Returns a script that runs `server` with options that Rebound does not see in its configuration
/// file, so that the server breaks the file's promises.
fn with_hidden_options(workspace: &Workspace, server: &std::path::Path, options: &str) -> PathBuf {
    use std::os::unix::fs::PermissionsExt;
    let server = server.display();
    workspace.write(
        "wrapper",
        &format!(
            "#!/bin/sh\n[ \"$1\" = --version ] && exec '{server}' \"$@\"\nexec '{server}' \"$@\" {options}\n"
        ),
    );
    let path = workspace.path().join("wrapper");
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    path
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_server_that_syncs_less_than_it_promises_is_flagged() {
    let (workspace, server) = (Workspace::new(), super::server("9.1.0"));
    let waits =
        json!({"at": "1s", "do": {"send": {"node": "a", "run": ["SET k v", "WAITAOF 1 0 0"]}}});
    for (promised, actual, timeline, cause) in one_in(
        2,
        [
            ("always", "no", json!([]), "reply-before-sync"),
            ("everysec", "no", json!([]), "late-sync"),
            (
                "always",
                "no",
                json!([power_loss("2s")]),
                "missing-after-restart",
            ),
            ("always", "everysec", json!([waits]), "overstated-waitaof"),
        ],
    ) {
        single_node(&workspace, &json!({"appendfsync": promised}), &timeline);
        let wrapper = with_hidden_options(&workspace, &server, &format!("--appendfsync {actual}"));
        let report = workspace.json("sweep s.json --seeds 0..2 --jobs 1", &wrapper);
        assert!(
            report["causes"]["broken-durability"][cause].is_object(),
            "{cause}: {report}"
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_stopped_server_completes_only_the_connections_of_its_backlog() {
    let (workspace, server) = (Workspace::new(), super::server("9.1.0"));
    let scenario = json!({
        "name": "s",
        "server_config": {"tcp-backlog": 8},
        "nodes": [{"name": "a"}],
        "clients": [{"name": "app", "count": 40, "library": "warm", "arrive": "1s"}],
        "timeline": [{"at": "900ms", "do": {"pause": {"node": "a", "lasts": "500ms"}}}],
        "phases": {"faults_until": "1500ms", "load_until": "2500ms"},
    });
    workspace.write("s.json", &scenario.to_string());
    let text = workspace.text(
        "replay s.json --seed 1 --all --kind connection --until 1400ms",
        &server,
    );
    assert_eq!(text.matches("connected").count(), 9, "{text}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn every_server_restarts_from_its_aof() {
    let workspace = Workspace::new();
    let crash = json!({"at": "1s", "do": {"crash": {"node": "a", "restart_after": "100ms"}}});
    single_node(&workspace, &json!({"appendonly": "yes"}), &json!([crash]));
    for server in sampled_servers() {
        let log = workspace.text("replay s.json --kind log --all", &server);
        assert!(log.contains("DB loaded from append only file"), "{log}");
    }
}
