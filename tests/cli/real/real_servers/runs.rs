//! Scenarios on real servers. The tests in `smoke` need Valkey 9.1.0 alone.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;

use serde_json::json;

use super::{Workspace, findings, server};
use crate::support::bounced_clients::{EVERY_REDIRECT, assert_agrees_with_events};

/// Writes `s.json`: a primary, a replica and two clients, with `fields` in place of the defaults.
fn pair(workspace: &Workspace, fields: serde_json::Value) {
    let mut scenario = json!({
        "name": "s",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "clients": [{"name": "app", "count": 2, "library": "warm"}],
        "phases": {"faults_until": "3s", "load_until": "4s"},
    });
    scenario
        .as_object_mut()
        .unwrap()
        .extend(fields.as_object().unwrap().clone());
    workspace.write("s.json", &scenario.to_string());
}

fn command(at: &str, node: &str, run: &str) -> serde_json::Value {
    json!({"at": at, "do": {"command": {"node": node, "run": [run]}}})
}

mod smoke {
    use super::*;

    #[test]
    #[ignore = "needs REBOUND_SERVERS"]
    fn addresses_are_names_and_overrides_reach_the_servers() {
        let workspace = Workspace::new();
        let (old, new) = ("[2001:db8::1]:7000", "10.0.0.1:7001");
        let fields = json!({
            "name": "../my drill",
            "nodes": [{"name": old}, {"name": new, "replica_of": old}],
            "timeline": [command("1s", old, "FAILOVER TO 10.0.0.1 7001")],
            "phases": {"faults_until": "1500ms", "load_until": "2s"},
        });
        pair(&workspace, fields);
        let arguments = "run s.json --logs logs --set 10.0.0.1:7001:loglevel=debug";
        workspace.text(arguments, &server("9.1.0"));
        let log = |name: &str| {
            let file = format!("logs/my-drill-seed-1/{name}.log");
            std::fs::read_to_string(workspace.path().join(file)).unwrap()
        };
        let (old, new) = (log("2001+db8++1-+7000"), log("10.0.0.1+7001"));
        assert!(new.contains("Failover request received"), "{new}");
        assert!(new.contains(" clients connected") && !old.contains(" clients connected"));
    }

    #[test]
    #[ignore = "needs REBOUND_SERVERS"]
    fn standalone_verdicts_describe_the_binary() {
        let (workspace, server) = (Workspace::new(), server("9.1.0"));
        let fixed = workspace.json("run handover-slow --logs logs", &server);
        assert_eq!(
            (&fixed["verdict"], &fixed["hops"]["max_chain"]),
            (&json!("clean"), &json!(1))
        );
        assert_eq!(fixed["real_servers"]["builds"][0]["version"], "9.1.0");
        let log =
            std::fs::read_to_string(workspace.path().join("logs/handover-slow-seed-1/old.log"));
        assert!(log.unwrap().contains("FAILOVER requested"));
        let text = workspace.text("sweep blocked-clients --seeds 0..1", &server);
        assert!(
            text.contains("not judged") && !text.contains("--version"),
            "{text}"
        );
        let bounced = workspace.json("run replicaof-primary-first", &server);
        assert!(findings(&bounced).contains(&"bounce"));
        assert!(
            bounced["findings"][0]["replay"]
                .as_str()
                .unwrap()
                .contains(" --server ")
        );
        assert_eq!(
            (workspace.run_directories(), workspace.servers_running()),
            (0, 0)
        );
    }

    #[test]
    #[ignore = "needs REBOUND_SERVERS"]
    fn a_cluster_fails_over_the_same_way_twice() {
        let (workspace, server) = (Workspace::new(), server("9.1.0"));
        let [story, again] = [(); 2]
            .map(|()| workspace.text("replay cluster-retry-stale-offset --kind node,log", &server));
        assert!(story.contains("logs: Failover election won"), "{story}");
        assert_eq!(story, again);
    }

    #[test]
    #[ignore = "needs REBOUND_SERVERS"]
    fn sentinel_9_1_0_switches_on_stale_opinions() {
        assert!(switches_on_stale_opinions("9.1.0"));
    }
}

fn switches_on_stale_opinions(version: &str) -> bool {
    let workspace = Workspace::new();
    workspace.write("s.json", include_str!("sentinel-stale-opinions.json"));
    workspace
        .text("replay s.json --kind log", &server(version))
        .contains("+switch-master")
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn sentinel_9_0_3_does_not_switch_on_stale_opinions() {
    assert!(!switches_on_stale_opinions("9.0.3"));
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn lost_writes_are_found_although_later_writes_cover_them() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let promote = [
        command("2s", "new", "REPLICAOF NO ONE"),
        command("2s", "old", "REPLICAOF new 6379"),
    ];
    let cut = json!({"at": "1s", "do": {"cut": {"from": "new", "to": "old", "lasts": "1500ms"}}});
    let clients =
        json!([{"name": "app", "library": "warm", "workload": {"keys": 1, "mix": {"set": 1}}}]);
    pair(
        &workspace,
        json!({"timeline": [cut, promote[0], promote[1]], "clients": clients}),
    );
    assert!(findings(&workspace.json("run s.json", &server)).contains(&"lost-write"));
    pair(
        &workspace,
        json!({"timeline": [command("2s", "old", "FAILOVER")], "clients": clients}),
    );
    assert_eq!(workspace.json("run s.json", &server)["verdict"], "clean");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_kill_before_or_after_a_write_decides_what_the_disk_keeps() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    for (trigger, is_replica) in [("writes", true), ("wrote", false)] {
        let crash = json!({"crash": {"node": "new", "restart_after": "100ms"}});
        let timeline = json!([
            command("1s", "new", "REPLICAOF NO ONE"),
            command("1s", "new", "CONFIG REWRITE"),
            {"when": {"node": "new", trigger: "server.conf"}, "do": crash},
        ]);
        pair(&workspace, json!({"timeline": timeline}));
        let story = workspace.text("replay s.json --kind log --node new --from 1100ms", &server);
        assert!(story.contains("Ready to accept connections"), "{story}");
        assert_eq!(
            story.contains("Connecting to PRIMARY old"),
            is_replica,
            "{story}"
        );
    }
}

/// Valkey 8.0.1 does not report `paused_actions`. The pause ends 200 ms after the pop is issued.
#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn the_outage_of_a_postponed_pop_ends_when_it_blocks() {
    let report = Workspace::new().json("run bug-postponed-blpop", &server("8.0.1"));
    let outage = report["groups"][0]["writes"]["longest_outage_ns"].as_u64();
    assert!(
        (200..400).contains(&(outage.unwrap() / 1_000_000)),
        "{report}"
    );
}

/// The replica's `replicationCron` runs at 7.04 s. One tick earlier, it would miss the restart.
#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_fast_load_of_a_padded_snapshot_keeps_the_cron_phase() {
    let workspace = Workspace::new();
    let fields = json!({
        "clients": [],
        "config": {"persistence": "none", "repl-diskless-sync": false, "snapshot-save": "4s"},
        "timeline": [
            {"at": "100ms", "do": {"crash": {"node": "new", "restart_after": "700ms"}}},
            {"at": "6500ms", "do": {"crash": {"node": "old", "restart_after": "270ms"}}},
        ],
        "phases": {"faults_until": "7500ms", "load_until": "8500ms"},
    });
    pair(&workspace, fields);
    let arguments = "replay s.json --kind node --from 7s --until 7500ms";
    let story = workspace.text(arguments, &server("9.1.0"));
    assert!(story.contains("starts a full resync of `new`"), "{story}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_log_line_triggers_a_step_at_its_own_instant() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let crash = json!({"when": {"node": "old", "logs": "FAILOVER requested to new"}, "do": {"crash": {"node": "old"}}});
    pair(
        &workspace,
        json!({"timeline": [command("1s", "old", "FAILOVER TO new 6379"), crash]}),
    );
    let story = workspace.text(
        "replay s.json --kind log,fault --node old --format json",
        &server,
    );
    let lines: Vec<serde_json::Value> = story
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let [.., logged, crashed] = &lines[..] else {
        panic!("{story}")
    };
    assert!(
        logged["words"]
            .as_str()
            .unwrap()
            .contains("FAILOVER requested"),
        "{story}"
    );
    assert_eq!(
        (&crashed["kind"], &crashed["at_ns"]),
        (&json!("fault"), &logged["at_ns"])
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_write_that_is_not_replicated_makes_the_replica_diverge() {
    let workspace = Workspace::new();
    for (replication, expected) in [("REPL_ALL", &[][..]), ("REPL_NONE", &["diverged-replica"])] {
        let script = format!("redis.set_repl(redis.{replication}) redis.call('SADD', 'k', 1)");
        let run = json!(["SELECT 2", "HSET h a 1 b 2", ["EVAL", script, "0"]]);
        let send = json!({"at": "1s", "do": {"send": {"node": "old", "run": run}}});
        pair(&workspace, json!({"clients": [], "timeline": [send]}));
        let report = workspace.json("run s.json", &server("9.1.0"));
        assert_eq!(findings(&report), expected, "{report}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_replica_that_stops_applying_its_stream_diverges() {
    let workspace = Workspace::new();
    let text = include_str!("../../../../scenarios/cluster-import-split-request.json");
    let mut scenario: serde_json::Value = serde_json::from_str(text).unwrap();
    // The last step crashes the primary.
    scenario["timeline"].as_array_mut().unwrap().pop();
    workspace.write("s.json", &scenario.to_string());
    let report = workspace.json("run s.json", &server("9.1.0"));
    assert!(findings(&report).contains(&"diverged-replica"), "{report}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_paused_replica_does_not_diverge() {
    let workspace = Workspace::new();
    let timeline = [
        command("100ms", "new", "CLIENT PAUSE 60000 WRITE"),
        command("200ms", "old", "SET 1 x"),
    ];
    let phases = json!({"faults_until": "1s", "load_until": "4s"});
    pair(
        &workspace,
        json!({"clients": [], "timeline": timeline, "phases": phases}),
    );
    let report = workspace.json("run s.json", &server("9.1.0"));
    assert!(findings(&report).is_empty(), "{report}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_clock_jump_tilts_a_sentinel() {
    let workspace = Workspace::new();
    let jump = json!({"at": "1s", "do": {"jump_clock": {"node": "sentinel/1", "back": "5s"}}});
    pair(&workspace, json!({"sentinel": {}, "timeline": [jump]}));
    let story = workspace.text("replay s.json --kind log", &server("9.1.0"));
    let tilted: Vec<&str> = story
        .lines()
        .filter(|line| line.contains("+tilt"))
        .collect();
    assert!(
        tilted.len() == 1 && tilted[0].contains("sentinel/1"),
        "{story}"
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_clock_jump_after_the_faults_have_healed_is_a_failed_step() {
    let workspace = Workspace::new();
    let jump = json!({"then": true, "do": {"jump_clock": {"node": "old", "back": "5s"}}});
    let timeline = json!([command("3500ms", "old", "PING"), jump]);
    pair(&workspace, json!({"clients": [], "timeline": timeline}));
    let report = workspace.json("run s.json", &server("9.1.0"));
    assert_eq!(report["verdict"], "inconclusive");
    let reason = report["steps"][1]["reason"].as_str().unwrap();
    assert!(reason.contains("faults_until"), "{reason}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_sentinel_before_9_0_rejects_a_coordinated_failover() {
    let workspace = Workspace::new();
    let failover = command("1s", "sentinel/0", "SENTINEL FAILOVER mymaster COORDINATED");
    pair(
        &workspace,
        json!({"clients": [], "sentinel": {}, "timeline": [failover]}),
    );
    let report = workspace.json("run s.json", &server("8.1.1"));
    assert_eq!(
        report["steps"][0]["reason"],
        "sentinel/0 answered \"ERR wrong number of arguments for 'sentinel|failover' command\"."
    );
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_snapshot_larger_than_every_buffer_arrives() {
    let workspace = Workspace::new();
    // A load this slow makes Rebound pad the data to 16 MiB. The replica does not load from its disk.
    let nodes = json!([
        {"name": "old", "config": {"dataset-load": "100s", "repl-diskless-sync-delay": "0s"}},
        {"name": "new", "replica_of": "old", "config": {"persistence": "none"}},
    ]);
    let crash = json!({"at": "100ms", "do": {"crash": {"node": "new", "restart_after": "100ms"}}});
    pair(&workspace, json!({"nodes": nodes, "timeline": [crash]}));
    for version in ["9.1.0", "7.0.15"] {
        let story = workspace.text("replay s.json --kind log", &server(version));
        assert!(story.contains("Finished with success"), "{story}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn builds_can_be_mixed_and_compared() {
    let (workspace, old, new) = (Workspace::new(), server("8.1.1"), server("9.1.0"));
    pair(
        &workspace,
        json!({"timeline": [command("1s", "old", "FAILOVER")]}),
    );
    let mixed = workspace.json(&format!("run s.json --server new={}", new.display()), &old);
    let builds = &mixed["real_servers"]["builds"];
    assert_eq!(
        (&builds[0]["version"], &builds[1]["node"]),
        (&json!("8.1.1"), &json!("new"))
    );
    assert_eq!(mixed["verdict"], "clean");
    let compared = workspace.text(
        &format!("compare s.json --seeds 0..2 --server {}", old.display()),
        &new,
    );
    assert!(
        compared.contains("valkey-8.1.1@") && compared.contains("valkey-9.1.0@"),
        "{compared}"
    );
    let other = workspace.run("run s.json --build 0000000000", &new);
    assert!(String::from_utf8_lossy(&other.stderr).contains("recorded with build 0000000000"));
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn the_bounced_clients_agree_with_the_events() {
    let workspace = Workspace::new();
    let server = server("9.1.0");
    let fields = json!({
        "network": {"latency": "2ms", "loss": "2%"},
        "clients": [{"name": "app", "count": 16, "library": "warm"}],
        "timeline": [
            command("100ms", "old", "REPLICAOF new 6379"),
            command("400ms", "new", "REPLICAOF NO ONE"),
        ],
        "phases": {"load_until": "600ms"},
    });
    pair(&workspace, fields);

    let run = workspace.json("run s.json", &server);
    let events = workspace.text(&format!("replay s.json {EVERY_REDIRECT}"), &server);
    assert!(assert_agrees_with_events(&run, &events) > 10);
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_shrunk_scenario_reproduces_the_finding_and_names_no_program() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let timeline = [
        command("100ms", "old", "REPLICAOF new 6379"),
        command("150ms", "new", "REPLICAOF NO ONE"),
    ];
    pair(
        &workspace,
        json!({"timeline": timeline, "phases": {"load_until": "300ms"}}),
    );
    workspace.text("shrink s.json --out small.json", &server);
    let small = std::fs::read_to_string(workspace.path().join("small.json")).unwrap();
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&small).unwrap()["version"],
        "9.1.0"
    );
    let report = workspace.json("run small.json", &server);
    assert!(
        findings(&report).contains(&"bounce") && report["clients"]["total"] == 1,
        "{report}"
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn check_holds_a_binary_to_the_expectations_of_its_version() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    for (verdict, code) in [("clean", 0), ("flagged", 1)] {
        let expect = json!([{"verdict": verdict}, {"versions": ["7.2.7"], "verdict": "flagged"}]);
        pair(&workspace, json!({"expect": expect}));
        let output = workspace.run("check --scenarios . --seeds-per-scenario 1", &server);
        assert_eq!(output.status.code(), Some(code), "{output:?}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_served_client_can_use_any_command_and_a_failed_assertion_is_a_finding() {
    let workspace = Workspace::new();
    let wrapper = format!(
        "#!/bin/sh\nexec '{}' \"$@\" --enable-debug-command yes\n",
        server("9.1.0").display()
    );
    workspace.write("wrapper", &wrapper);
    let wrapper = workspace.path().join("wrapper");
    std::fs::set_permissions(&wrapper, Permissions::from_mode(0o755)).unwrap();
    let client = r#"exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT
        printf 'HINCRBY h f 821\r\n' >&3; head -n 1 <&3 > reply
        printf 'DEBUG ASSERT\r\n' >&3; cat <&3 || true"#;
    pair(&workspace, json!({}));
    let mut serve = workspace.command("serve s.json", &wrapper);
    let output = serve.args(["--", "bash", "-c", client]).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let reply = std::fs::read_to_string(workspace.path().join("reply")).unwrap();
    assert_eq!(
        (output.status.code(), &*reply),
        (Some(1), ":821\r\n"),
        "{text}"
    );
    let first_finding = text
        .lines()
        .find(|line| line.split(' ').nth(1) == Some("at"));
    assert!(first_finding.unwrap().starts_with("server-crash"), "{text}");
    assert!(text.contains("'1 == 2'"), "{text}");
}

#[test]
#[ignore = "slow: waits for the watchdog"]
fn a_server_that_spins_during_a_run_is_a_finding() {
    let workspace = Workspace::new();
    // A pattern match runs without Lua's hook, so the server cannot notice that the script is slow.
    let script = "return string.rep('a', 1000):find('.*.*.*.*.*.*b')";
    let send = json!({"node": "new", "run": [["EVAL", script, "0"]]});
    let step = json!({"at": "1s", "do": {"send": send}, "may_fail": true});
    pair(&workspace, json!({"timeline": [step]}));
    let report = workspace.json("run s.json", &server("9.1.0"));
    assert!(findings(&report).contains(&"server-crash"), "{report}");
    assert!(report.to_string().contains("endless loop"), "{report}");
    assert_eq!(workspace.servers_running(), 0);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_cluster_forms_on_ports_without_room_for_the_default_bus_port() {
    let workspace = Workspace::new();
    let nodes = r#"[{"name": "a", "port": 55536}, {"name": "b", "port": 65535}]"#;
    workspace.write(
        "s.json",
        &format!(r#"{{"name": "s", "cluster": {{}}, "nodes": {nodes}}}"#),
    );
    assert_eq!(
        workspace.json("run s.json", &server("9.1.0"))["verdict"],
        "clean"
    );
}
