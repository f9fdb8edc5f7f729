//! Host names on real servers, and faults of the resolver.

use serde_json::{Value, json};

use super::{Workspace, assert_has, findings, sampled_servers, server};

/// Returns a primary, a replica, a Sentinel and a client that all use host names.
fn with_sentinel(timeline: &Value) -> Value {
    let workload = json!({"pace": {"closed": {"workers": 1, "think": "200ms"}}});
    json!({
        "name": "s",
        "config": {"repl-diskless-sync-delay": "0s", "persistence": "everything"},
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "sentinel": {"count": 1, "down_after": "2s"},
        "dns": {"hostnames": true, "domain": "pods.example"},
        "clients": [{"name": "app", "library": "jedis-sentinel", "workload": workload}],
        "timeline": timeline,
        "phases": {"faults_until": "12s", "load_until": "14s"},
    })
}

/// Returns the steps with which a node returns at a new address.
fn moves(node: &str) -> Vec<Value> {
    let restart = json!({"node": node, "address": "moved", "old_address": "refuses"});
    vec![
        json!({"at": "100ms", "do": {"crash": {"node": node}}}),
        json!({"at": "200ms", "do": {"restart": restart}}),
    ]
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn sentinel_promotes_a_replica_that_has_moved_and_the_client_follows() {
    let workspace = Workspace::new();
    let mut timeline = moves("b");
    timeline.push(json!({"at": "5s", "do": {"crash": {"node": "a"}}}));
    let mut scenario = with_sentinel(&json!(timeline));
    (scenario["dns"]["vanish"], scenario["dns"]["delay"]) = (json!(true), json!("1s"));
    workspace.write("s.json", &scenario.to_string());
    for server in sampled_servers() {
        let story = workspace.text("replay s.json --kind log", &server);
        assert_has(
            &story,
            &[
                "a.pods.example does not exist",
                "b.pods.example resolves to the address moved",
                "+switch-master mymaster a.pods.example 6379 b.pods.example 6379",
            ],
        );
        let report = workspace.json("run s.json", &server);
        assert!(
            findings(&report)
                .iter()
                .all(|check| *check == "error-surfaced"),
            "{report}"
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_sentinel_without_resolve_hostnames_cannot_promote_a_named_replica() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let mut scenario = with_sentinel(&json!([{"at": "1s", "do": {"crash": {"node": "a"}}}]));
    scenario.as_object_mut().unwrap().remove("dns");
    scenario["nodes"][1]["server_config"] = json!({"replica-announce-ip": "replica.example"});
    for resolves in [false, true] {
        scenario["sentinel"]["server_config"] = json!({"sentinel resolve-hostnames": resolves});
        workspace.write("s.json", &scenario.to_string());
        let report = workspace.json("run s.json", &server);
        assert_eq!(
            findings(&report).contains(&"no-primary"),
            !resolves,
            "{report}"
        );
        assert!(!findings(&report).contains(&"unsafe-election"), "{report}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_slow_or_dead_resolver_puts_sentinel_into_tilt() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    for (fault, note) in [
        (
            json!({"dns_down": {"lasts": "11s"}}),
            "the resolver is down",
        ),
        (
            json!({"slow_dns": {"latency": "3s", "lasts": "11s"}}),
            "the answer takes 3s",
        ),
    ] {
        let mut scenario = with_sentinel(&json!([{"at": "500ms", "do": fault}]));
        scenario["phases"]["load_until"] = json!("20s");
        workspace.write("s.json", &scenario.to_string());
        let story = workspace.text("replay s.json --kind log", &server);
        assert_has(&story, &[note, "+tilt"]);
        assert_eq!(story, workspace.text("replay s.json --kind log", &server));
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn cluster_clients_reach_a_moved_node_when_its_record_expires() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let mut scenario = with_sentinel(&json!(moves("b")));
    scenario.as_object_mut().unwrap().remove("sentinel");
    scenario["cluster"] = json!({});
    scenario["nodes"] = json!([{"name": "a"}, {"name": "b"}]);
    scenario["clients"][0]["library"] = json!("valkey-go-cluster");
    scenario["dns"]["delay"] = json!("3s");
    for (ttl, follows) in [("5s", true), ("5m", false)] {
        scenario["dns"]["ttl"] = json!(ttl);
        workspace.write("s.json", &scenario.to_string());
        let story = workspace.text("replay s.json --kind log --client app/0", &server);
        let summary = workspace.text("run s.json", &server);
        assert_has(
            &summary,
            &["`b.pods.example` had resolved to an old address"],
        );
        assert_eq!(
            story.contains("b.pods.example resolves to the address moved"),
            follows,
            "{story}"
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn failover_finds_its_target_under_the_announced_name() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let failover = json!({"command": {"node": "a", "run": ["FAILOVER TO b 6379"]}});
    let mut scenario = with_sentinel(&json!([{"at": "1s", "do": failover}]));
    for section in ["sentinel", "dns"] {
        scenario.as_object_mut().unwrap().remove(section);
    }
    scenario["clients"][0]["library"] = json!("valkey-go-redirect");
    scenario["nodes"][1]["server_config"] = json!({"replica-announce-ip": "replica.example"});
    workspace.write("s.json", &scenario.to_string());
    assert_has(
        &workspace.text("replay s.json --all", &server),
        &["REDIRECT replica.example:6379"],
    );
    let report = workspace.json("run s.json", &server);
    assert_eq!(report["verdict"], "clean", "{report}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_program_follows_a_repointed_record_after_its_ttl() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let point = json!({"point": {"name": "db.example", "to": "b"}});
    let mut scenario = with_sentinel(&json!([{"at": "1s", "do": point}]));
    scenario["names"] = json!([{"name": "db.example", "leads_to": "a"}]);
    scenario["dns"] = json!({"records": [{"name": "db.example", "ttl": "3s"}]});
    scenario["clients"] = json!([{"name": "app", "start": "db.example"}]);
    workspace.write("s.json", &scenario.to_string());
    let script = "for at in 0 2 4; do echo $at $(\"$0\" -h $REBOUND_HOST SET k v); sleep 2; done";
    let mut command = workspace.command("replay s.json --kind log", &server);
    command
        .args(["--", "sh", "-c", script])
        .arg(server.with_file_name("valkey-cli"));
    let story = String::from_utf8(command.output().unwrap().stdout).unwrap();
    assert_has(&story, &["0 OK", "2 OK", "4 READONLY"]);
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_switch_to_an_unresolved_name_splits_the_sentinels_but_is_no_unsafe_election() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let example = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/examples/kubernetes/missing-record.json"
    );
    std::fs::copy(example, workspace.path().join("s.json")).unwrap();
    let story = workspace.text("replay s.json --kind log", &server);
    assert_has(&story, &["+convert-to-slave slave b:6379"]);
    let report = workspace.json("run s.json", &server);
    assert!(!findings(&report).contains(&"unsafe-election"), "{report}");
}
