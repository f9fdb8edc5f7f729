//! The action `exercise`, and the checks that judge real servers by offsets.

use std::path::{Path, PathBuf};
use std::process::Command;

use rebound_host::ServerBinarySelection;
use rebound_sim::{ScenarioRunner, scenario};
use serde_json::{Value, json};

use super::{CoverageRecorder, Workspace, findings, sampled_servers, server};

/// Returns a scenario with the primary `a` and its replica `b`.
fn pair(timeline: &[Value]) -> Value {
    json!({
        "name": "s",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "config": {"repl-diskless-sync-delay": "0s"},
        "timeline": timeline,
        "phases": {"faults_until": "3s", "load_until": "4s"},
    })
}

fn exercise(families: &[&str]) -> Value {
    json!({"at": "0s", "do": {"exercise": {"families": families}}})
}

fn send(at: &str, node: &str, run: Value) -> Value {
    json!({"at": at, "do": {"send": {"node": node, "run": run}}})
}

fn failover() -> Value {
    json!({"at": "1s", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}})
}

fn run(scenario: &Value, server: &Path) -> Value {
    let workspace = Workspace::new();
    workspace.write("s.json", &scenario.to_string());
    workspace.json("run s.json", server)
}

/// Asserts that a report has a finding of `check` whose text contains `text`.
fn assert_finds(report: &Value, check: &str, text: &str) {
    let mut all = report["findings"].as_array().unwrap().iter();
    assert!(
        all.any(|one| one["check"] == check && one["why"].as_str().unwrap().contains(text)),
        "no {check} with {text:?} in {}",
        report["findings"]
    );
}

/// Returns a copy of Valkey 9.1.0 in which `function` does nothing but return 1.
pub(super) fn server_without(function: &str, workspace: &Workspace) -> PathBuf {
    const RETURN_1: [u8; 6] = [0xb8, 1, 0, 0, 0, 0xc3];
    server_with_code(function, &RETURN_1, workspace)
}

/// Returns a copy of Valkey 9.1.0 in which `function` begins with these instructions.
pub(super) fn server_with_code(function: &str, code: &[u8], workspace: &Workspace) -> PathBuf {
    let (original, copy) = (server("9.1.0"), workspace.path().join("server"));
    let offset = file_offset(function);
    let mut bytes = std::fs::read(&original).unwrap();
    bytes[offset..][..code.len()].copy_from_slice(code);
    std::fs::copy(&original, &copy).unwrap();
    std::fs::write(&copy, bytes).unwrap();
    copy
}

/// Returns a copy of Valkey 9.1.0 in which a function jumps to another.
pub(super) fn server_with_jump(from: &str, to: &str, workspace: &Workspace) -> PathBuf {
    let distance = file_offset(to) as i32 - file_offset(from) as i32;
    let code = if cfg!(target_arch = "aarch64") {
        Vec::from((0x1400_0000 | ((distance / 4) & 0x03ff_ffff)).to_le_bytes())
    } else {
        [&[0xe9][..], &(distance - 5).to_le_bytes()].concat()
    };
    server_with_code(from, &code, workspace)
}

fn file_offset(function: &str) -> usize {
    let mut objdump = Command::new("objdump");
    objdump.args(["-F", &format!("--disassemble={function}")]);
    let output = objdump.arg(server("9.1.0")).output().unwrap();
    let listing = String::from_utf8(output.stdout).unwrap();
    let header = listing
        .lines()
        .find(|line| line.contains(&format!(" <{function}")));
    let (_, offset) = header.unwrap().split_once("File Offset: 0x").unwrap();
    usize::from_str_radix(offset.trim_end_matches([')', ':']), 16).unwrap()
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_failover_under_all_families_is_clean_on_every_valkey() {
    for server in sampled_servers() {
        let report = run(&pair(&[exercise(&[]), failover()]), &server);
        if report["real_servers"]["builds"][0]["product"] == "redis" {
            // Redis 7.0 does not replicate how many entries a consumer group has read.
            assert_finds(&report, "diverged-replica", "entries-read");
            continue;
        }
        assert_eq!(
            report["verdict"], "clean",
            "{server:?}: {}",
            report["findings"]
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn nearly_all_write_commands_succeed_and_runs_repeat() {
    let selection = ServerBinarySelection::new(server("9.1.0"));
    let step = json!({"at": "0s", "do": {"exercise": {"every": "2ms"}}});
    let plan = scenario::parse(&pair(&[step]).to_string(), "s.json").unwrap();
    let mut runner = ScenarioRunner::new(plan.into(), selection.behaviour().unwrap());
    let mut sink = CoverageRecorder::default();
    let [first, second] = [1, 1].map(|seed| runner.run(seed, &mut sink).trace_hash);
    assert_eq!(first, second);
    let commands = sink.0.write_commands;
    let unsent = commands.keys().filter(|name| !commands[*name]);
    assert_eq!(
        Vec::from_iter(unsent),
        ["CLUSTER FLUSHSLOT", "MIGRATE", "PFDEBUG", "RESTORE-ASKING"]
    );
    // No template names this command.
    assert!(commands["HSETNX"]);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_difference_is_found_although_a_later_write_removes_it() {
    for (unreplicated, text) in [
        ("'PEXPIRE', 'k', 60000", "(expires at"),
        (
            "'XGROUP', 'SETID', 's', 'g', '5-5'",
            "last-delivered-id of group \"g\"",
        ),
        ("'HPEXPIRE', 'h', 60000, 'FIELDS', 1, 'f'", "field \"f\""),
    ] {
        let script = format!("redis.set_repl(redis.REPL_NONE) return redis.call({unreplicated})");
        let commands = json!([
            "SET k 1",
            "HSET h f 1",
            "XGROUP CREATE s g 0 MKSTREAM",
            ["EVAL", script, "0"]
        ]);
        let timeline = [
            send("100ms", "a", commands),
            send("2500ms", "a", json!(["FLUSHALL"])),
        ];
        assert_finds(
            &run(&pair(&timeline), &server("9.1.0")),
            "diverged-replica",
            text,
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_replica_must_delete_the_keys_of_a_lost_slot() {
    let take = json!([
        "CLUSTER SETSLOT 13907 IMPORTING <id:c>",
        "CLUSTER SETSLOT 13907 NODE <id:a>"
    ]);
    let scenario = json!({
        "name": "s",
        "cluster": {},
        "config": {"cluster-node-timeout": "1s"},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "c2", "replica_of": "c"}],
        "timeline": [send("100ms", "c", json!(["SET 0 x"])), send("500ms", "a", take)],
        "phases": {"faults_until": "1s", "load_until": "3s"},
    });
    let report = run(&scenario, &server("7.0.15"));
    assert_finds(&report, "diverged-replica", "is missing on `c` and present");
    assert_eq!(run(&scenario, &server("9.1.0"))["verdict"], "clean");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn writes_to_a_replaced_primary_are_lost() {
    let timeline = [
        exercise(&["list"]),
        send("1s", "b", json!(["REPLICAOF NO ONE"])),
        send("1200ms", "a", json!(["REPLICAOF <ip:b> 6379"])),
    ];
    let report = run(&pair(&timeline), &server("9.1.0"));
    assert_finds(&report, "lost-write", "`a` acknowledged the exercise's");
    assert!(!findings(&report).contains(&"diverged-replica"));
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_demoted_node_must_release_its_blocked_clients() {
    let workspace = Workspace::new();
    let server = server_without("disconnectOrRedirectAllBlockedClients", &workspace);
    let mut scenario = pair(&[exercise(&["blocking"]), failover()]);
    assert_finds(
        &run(&scenario, &server),
        "still-blocked",
        "although `a` has been a replica",
    );
    for settings in [json!({"enabled": false}), json!({"within": "10m"})] {
        scenario["checks"]["still-blocked"] = settings;
        let report = run(&scenario, &server);
        assert!(
            report["findings_total"]["still-blocked"].is_null(),
            "{report}"
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn wait_must_not_count_a_replica_that_is_behind() {
    let workspace = Workspace::new();
    let clog = json!({"at": "1s", "do": {"clog": {"from": "b", "to": "a", "lasts": "1s"}}});
    let scenario = pair(&[exercise(&["wait"]), clog]);
    assert_eq!(run(&scenario, &server("9.1.0"))["verdict"], "clean");
    let server = server_without("replicationCountAcksByOffset", &workspace);
    assert_finds(&run(&scenario, &server), "overstated-wait", "up to offset");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn an_append_only_file_must_hold_the_data() {
    for (target, is_flagged) in [("REPL_ALL", false), ("REPL_REPLICA", true)] {
        let script = format!("redis.set_repl(redis.{target}) return redis.call('SET', 'k', 'v')");
        let write = send("100ms", "a", json!([["EVAL", script, "0"]]));
        let mut scenario = pair(&[exercise(&[]), write]);
        scenario["config"]["appendonly"] = json!(true);
        let report = run(&scenario, &server("9.1.0"));
        if is_flagged {
            assert_finds(&report, "broken-durability", r#"key "k" was "v" in memory"#);
        } else {
            assert_eq!(report["verdict"], "clean", "{}", report["findings"]);
        }
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn an_isolated_primary_must_refuse_writes() {
    let workspace = Workspace::new();
    let cut = json!({"from": "a", "to": "b", "both_ways": true, "lasts": "5s"});
    let mut scenario = pair(&[json!({"at": "500ms", "do": {"cut": cut}})]);
    scenario["config"]["min-replicas-to-write"] = json!(1);
    scenario["config"]["min-replicas-max-lag"] = json!("1s");
    let workload = json!({"pace": {"closed": {"workers": 1, "think": "50ms"}}});
    scenario["clients"] = json!([{"name": "app", "workload": workload}]);
    scenario["phases"] = json!({"faults_until": "6s", "load_until": "7s"});
    assert!(!findings(&run(&scenario, &server("9.1.0"))).contains(&"unsafe-election"));
    let server = workspace.server_with(&server("9.1.0"), "--min-replicas-to-write 0");
    let report = run(&scenario, &server);
    assert_finds(&report, "unsafe-election", "min-replicas-to-write is 1");
}
