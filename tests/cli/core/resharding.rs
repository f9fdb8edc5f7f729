//! The `reshard` step and slot migrations by hand, on the model.

use serde_json::{Value, json};

use crate::support::program::Lab;
use crate::support::resharding::{
    MIGRATE_BLOCKS, NEW_NODE_JOINS, SHARDS, SLOW_REPLICA, assert_has, lab, unwrapped,
};

/// Three shards, of which `c` has the clients' keys `{0}:0` to `{0}:24`, in slot 13907.
const CLUSTER: &str = r#"
name: resharding
version: "9.1"
cluster: {keys_per_tag: 100}
config: {cluster-node-timeout: 1s}
nodes: [{name: a}, {name: b}, {name: c}, {name: b2, replica_of: b}, {name: c2, replica_of: c}]
clients:
  - name: app
    count: 2
    library: jedis-cluster
    workload: {keys: 25, mix: {get: 1, set: 1}, pace: {closed: {workers: 1, think: 5ms}}}
"#;

/// The target goes down with the moved keys, which its replica has not received.
const TARGET_GOES_DOWN: &str = r#"
timeline:
  - {at: 1s, do: {reshard: {from: c, to: b, slots: ["13907-13915"], delay: 20ms}}}
  - {at: 1010ms, do: {cut: {from: b2, to: b, lasts: 500ms}}}
  - {at: 1300ms, do: {host_down: {node: b}}}
phases: {faults_until: 2s, load_until: 2s}
"#;

fn cluster_with(steps: &str) -> Lab {
    lab(&format!("{CLUSTER}{steps}"))
}

fn report(lab: &Lab) -> Value {
    lab.json(&["run", "s.yaml", "--no-advice"]).1
}

#[test]
fn keys_move_in_batches_and_none_is_lost() {
    let lab = cluster_with(
        r#"
timeline:
  - {at: 1s, do: {reshard: {from: c, to: b, slots: ["13907"], delay: 20ms}}}
  - {then: true, wait_for: {is: accepted}, do: {command: {node: b, run: [CLUSTER COUNTKEYSINSLOT 13907]}}}
phases: {faults_until: 2s, load_until: 2s}
"#,
    );
    assert_eq!(report(&lab)["verdict"], "clean");

    let story = unwrapped(&lab, &["replay", "s.yaml", "--all"]);
    assert_has(
        &story,
        &["ASK", "MOVED", "{0}:24", "COUNTKEYSINSLOT 13907: :25"],
    );
}

#[test]
fn a_failover_leaves_the_slot_open_for_a_step_that_resumes() {
    let steps = |resume: bool| {
        format!(
            r#"
timeline:
  - {{at: 1s, do: {{reshard: {{from: c, to: b, slots: ["13907"], delay: 100ms}}}}}}
  - {{at: 1550ms, do: {{crash: {{node: c}}}}}}
  - {{at: 6s, do: {{reshard: {{from: c2, to: b, slots: ["13907"], resume: {resume}}}}}}}
phases: {{faults_until: 7s, load_until: 7s}}
"#
        )
    };

    let refused = report(&cluster_with(&steps(false)));
    assert_eq!(refused["steps"][0]["outcome"], "interrupted", "{refused}");
    let reason = refused["steps"][2]["reason"].as_str().unwrap();
    assert_has(reason, &["slot 13907 open", "resume"]);

    let resumed = report(&cluster_with(&steps(true)));
    assert_eq!(resumed["steps"][2]["reason"], Value::Null, "{resumed}");
    assert_eq!(resumed["findings_total"]["lost-write"], Value::Null);
}

#[test]
fn a_lost_write_is_followed_to_its_new_owner() {
    let lab = cluster_with(TARGET_GOES_DOWN);
    let text = unwrapped(&lab, &["run", "s.yaml", "--no-advice"]);
    assert_has(&text, &["lost-write", "Its key then moved to `b`."]);
}

#[test]
fn shrinking_keeps_only_the_slot_of_a_bounce() {
    let lab = cluster_with(TARGET_GOES_DOWN);
    let shrunk = lab
        .shell("rebound shrink s.yaml --check bounce --out small.json")
        .stderr;
    let small: Value = serde_json::from_str(&lab.read("small.json")).expect(&shrunk);
    let mut steps = small["timeline"].as_array().unwrap().iter();
    let resharding = steps.find_map(|step| step["do"].get("reshard")).unwrap();
    assert_eq!(resharding["slots"], serde_json::json!(["13907"]));
    assert_has(
        small["description"].as_str().unwrap(),
        &["reshard from c to b"],
    );
}

#[test]
fn a_bounce_names_the_replica_for_which_setslot_waits() {
    let text = unwrapped(&lab(SLOW_REPLICA), &["run", "s.yaml", "--no-advice"]);
    assert_has(
        &text,
        &["CLUSTER SETSLOT had been waiting on `b` since 1.00s for `b2`"],
    );

    let old = lab(&SLOW_REPLICA.replace("9.1", "7.2.7"));
    assert!(!unwrapped(&old, &["run", "s.yaml", "--no-advice"]).contains("had been waiting"));
}

#[test]
fn a_bounce_names_the_setslot_that_timed_out() {
    let lab = cluster_with(
        r#"
timeline:
  - {at: 900ms, do: {pause: {node: b2, lasts: 2500ms}}}
  - {at: 1s, may_fail: true, do: {command: {node: b, run: [CLUSTER SETSLOT 13907 IMPORTING c]}}}
  - {at: 3050ms, do: {command: {node: c, run: [DEL 0]}}}
  - {at: 3050ms, do: {command: {node: c, run: [CLUSTER SETSLOT 13907 MIGRATING b]}}}
phases: {faults_until: 4s, load_until: 4s}
"#,
    );
    assert_has(
        &unwrapped(&lab, &["run", "s.yaml", "--no-advice"]),
        &[
            "CLUSTER SETSLOT had failed on `b` at 3",
            "NOREPLICAS, after waiting for `b2`",
        ],
    );
}

#[test]
fn steps_that_move_only_unused_slots_make_a_run_inconclusive() {
    let scenario = r#"
name: key-in-another-slot
version: "9.1"
cluster: {}
nodes: [{name: a}, {name: b}, {name: c}]
clients: [{name: app, library: lettuce-cluster, workload: {keys: 1, mix: {get: 1}}}]
timeline:
  - {at: 1s, do: {command: {node: a, run: [CLUSTER SETSLOT 2592 MIGRATING b]}}}
  - {at: 2s, do: {command: {node: b, run: [CLUSTER SETSLOT 2592 IMPORTING a]}}}
  - {at: 3s, do: {command: {node: b, run: [CLUSTER SETSLOT 2592 NODE b]}}}
  - {at: 3010ms, do: {command: {node: a, run: [CLUSTER SETSLOT 2592 NODE b]}}}
"#;
    let unused = lab(scenario);
    assert_eq!(report(&unused)["verdict"], "inconclusive");
    assert_has(
        &unwrapped(&unused, &["run", "s.yaml"]),
        &[
            "No client uses a key in slot 2592",
            "{0}:0 is in slot 13907",
        ],
    );
    assert_has(
        &unwrapped(&unused, &["replay", "s.yaml", "--all"]),
        &["GET {0}:0"],
    );

    let used = unwrapped(&lab(SLOW_REPLICA), &["run", "s.yaml", "--no-advice"]);
    assert!(!used.contains("No client uses"), "{used}");
}

#[test]
fn a_resharding_needs_one_slot_in_use_which_may_be_a_number() {
    for (slots, code) in [("0-10, 700", 3), ("0-10, 1584", 0)] {
        let lab = lab(&format!(
            "{{name: s, version: '9.1', cluster: {{shards: 3}}, \
            clients: [{{name: app, library: lettuce-cluster}}], \
            timeline: [{{at: 1s, do: {{reshard: {{from: shard-0-0, to: shard-1-0, slots: [{slots}]}}}}}}]}}"
        ));
        for command in ["run s.yaml", "sweep s.yaml --seeds 2"] {
            let ended = lab.shell(&format!("rebound {command}"));
            assert_eq!(ended.code, code, "{}{}", ended.stdout, ended.stderr);
        }
    }
}

fn shards_with(rest: &str) -> Lab {
    lab(&format!("{SHARDS}{rest}"))
}

fn run_text(lab: &Lab) -> String {
    unwrapped(lab, &["run", "s.yaml", "--no-advice"])
}

#[test]
fn a_step_that_runs_out_of_time_is_interrupted_only_if_a_fault_has_stopped_it() {
    let first_step = |fault: &str| {
        let lab = shards_with(&format!(
            r#"
timeline:
  - {{at: 1s, do: {{reshard: {{from: shard-0-0, to: shard-1-0, slots: ["0-9"], delay: 100ms, hold: 9s}}}}}}
  - {{at: 1700ms, do: {fault}}}
phases: {{load_until: 2s}}
"#
        ));
        report(&lab)["steps"][0].clone()
    };

    let unrelated = first_step("{pause: {node: shard-2-1, lasts: 10ms}}");
    assert_eq!(unrelated["outcome"], "unfinished");
    assert_has(
        unrelated["reason"].as_str().unwrap(),
        &["Raise phases.load_until"],
    );

    let stopped = first_step("{crash: {node: shard-0-0}}");
    assert_eq!(stopped["outcome"], "interrupted");
}

#[test]
fn an_outage_names_the_migrate_that_blocks_the_source() {
    let text = run_text(&shards_with(MIGRATE_BLOCKS));
    assert_has(
        &text,
        &["`shard-0-0` was blocked in the resharding's MIGRATE to `shard-1-0`"],
    );
    assert!(!text.contains("unknown reason"), "{text}");
}

#[test]
fn a_cluster_is_healthy_once_a_new_node_is() {
    let waiting = report(&shards_with(NEW_NODE_JOINS));
    assert_eq!(waiting["verdict"], "clean", "{waiting}");

    let hasty = NEW_NODE_JOINS.replace("wait_for: {is: cluster-healthy}", "after: 2s");
    assert_has(
        &run_text(&shards_with(&hasty)),
        &["CLUSTERDOWN", "wait for \"cluster-healthy\" first"],
    );
}

#[test]
fn an_empty_list_makes_a_primary_without_slots() {
    let report = report(&shards_with(
        r#"
nodes: [{name: d, slots: []}]
timeline: [{at: 1s, do: {reshard: {from: shard-0-0, to: d, slots: ["1584", "5460"]}}}]
"#,
    ));
    assert_eq!(report["verdict"], "clean", "{report}");
}

#[test]
fn the_default_load_outlasts_a_resharding_on_a_slow_network() {
    for network in [
        "{latency: 5ms}",
        "{paths: [{from: shard-1-1, to: shard-1-0, latency: 10ms}]}",
    ] {
        let report = report(&shards_with(&format!(
            r#"
network: {network}
timeline: [{{at: 1s, do: {{reshard: {{from: shard-0-0, to: shard-1-0, slots: ["1500-1799"]}}}}}}]
"#
        )));
        assert_eq!(report["verdict"], "clean", "{report}");
    }
}

#[test]
fn a_step_that_is_longer_than_any_run_says_what_to_shorten() {
    let text = run_text(&shards_with(
        r#"timeline: [{at: 1s, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ["0-2000"], hold: 3s}}}]"#,
    ));
    assert_has(&text, &["more than the hour", "Shorten them"]);
    assert!(!text.contains("load_until"), "{text}");
}

#[test]
fn a_bounce_names_a_target_that_is_down() {
    let text = run_text(&shards_with(
        r#"
config: {appendonly: yes, appendfsync: always}
timeline:
  - {at: 1s, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ["1584"], hold: 2s}}}
  - {at: 2s, do: {crash: {node: shard-1-0, restart_after: 500ms}}}
"#,
    ));
    assert_has(&text, &["(ASK).", "dials shard-1-0: refused"]);
}

#[test]
fn the_finding_about_unused_slots_suggests_one_of_the_source() {
    let lab = shards_with(
        r#"timeline: [{at: 1s, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ["10"]}}}]"#,
    );
    assert_has(&run_text(&lab), &["{3}:3 is in slot 1584 of `shard-0-0`"]);
}

#[test]
fn a_shorter_node_timeout_is_not_advised_while_every_primary_serves() {
    let lab = shards_with(
        r#"
timeline:
  - {at: 1s, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ["1584"], hold: 1s}}}
  - {at: 1500ms, do: {pause: {node: shard-1-1, lasts: 3s}}}
  - {at: 6s, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ["1584"]}}}
"#,
    );
    let text = unwrapped(&lab, &["run", "s.yaml"]);
    assert_has(&text, &["bounce from"]);
    assert!(!text.contains("dead primary"), "{text}");
}

#[test]
fn a_step_that_waits_for_a_resharding_is_described_as_such() {
    let lab = Lab::empty();
    let scenario = json!({
        "name": "s",
        "cluster": {"shards": 3, "replicas": 0},
        "clients": [{"name": "app", "library": "valkey-go-cluster"}],
        "timeline": [
            {"at": "1s", "do": {"reshard": {"from": "shard-0-0", "to": "shard-1-0", "slots": ["0-99"]}}},
            {"then": true, "wait_for": {"is": "accepted"}, "do": {"crash": {"node": "shard-1-0"}}},
        ],
    });
    lab.write("s.json", &scenario.to_string());

    let answer = lab
        .shell("rebound cause s.json --jobs 1 --format json")
        .stdout;
    assert!(answer.contains("once the resharding has ended"), "{answer}");
}

/// Returns the reason why the last step of three shards with these further fields was rejected.
fn refusal(version: &str, nodes: &str, fields: &str) -> Option<String> {
    let report = report(&lab(&format!(
        "name: refused\nversion: '{version}'\ncluster: {{keys_per_tag: 100}}\n\
         nodes: [{{name: a}}, {nodes}]\n\
         clients: [{{name: app, library: jedis-cluster, workload: {{keys: 5, mix: {{set: 1}}}}}}]\n\
         phases: {{faults_until: 2s, load_until: 2s}}\n{fields}"
    )));
    let last = report["steps"].as_array().unwrap().last().unwrap();
    last["reason"].as_str().map(str::to_owned)
}

#[test]
fn a_target_refuses_the_keys_of_a_newer_or_foreign_rdb_version() {
    for (source, target, is_refused) in [
        ("9.1", "8.1", true),
        ("redis-7.4", "9.1", true),
        ("8.1", "9.1", false),
        ("8.1", "8.0", false),
    ] {
        let reason = refusal(
            source,
            &format!("{{name: b, version: '{target}'}}, {{name: c}}"),
            "timeline: [{at: 1s, do: {reshard: {from: c, to: b, slots: ['13907']}}}]",
        );
        assert_eq!(
            reason.is_some(),
            is_refused,
            "{source} to {target}: {reason:?}"
        );
        if let Some(reason) = reason {
            assert_has(&reason, &["DUMP payload version or checksum are wrong"]);
        }
    }
}

#[test]
fn an_older_replica_of_the_target_misses_the_moved_keys() {
    let steps = "
timeline:
  - {at: 1s, do: {reshard: {from: c, to: b, slots: ['13907']}}}
  - {at: 1010ms, do: {command: {node: b2, run: [CLUSTER FAILOVER]}}}
phases: {faults_until: 2s, load_until: 2s}
";
    let cluster = CLUSTER.replace("{name: b2,", "{name: b2, version: '8.1',");
    let report = report(&lab(&format!("{cluster}{steps}")));
    assert!(report["findings_total"]["lost-write"].is_u64(), "{report}");
}

#[test]
fn setslot_refuses_an_unknown_node_and_from_9_1_on_the_node_itself() {
    for (version, subcommand, expected) in [
        ("8.0", "MIGRATING d", Some("I don't know about node")),
        ("8.0", "NODE d", Some("Unknown node")),
        ("9.1", "MIGRATING c", Some("Target node is myself")),
        ("9.1", "NODE c", None),
        ("9.0", "MIGRATING c", None),
    ] {
        let command = format!("{{node: c, run: [CLUSTER SETSLOT 13907 {subcommand}]}}");
        let reason = refusal(
            version,
            "{name: b}, {name: c}, {name: d, alone: true}",
            &format!("timeline: [{{at: 1s, do: {{command: {command}}}}}]"),
        );
        match expected {
            Some(error) => assert_has(&reason.expect(subcommand), &[error]),
            None => assert_eq!(reason, None),
        }
    }
}

#[test]
fn both_ends_of_an_atomic_migration_refuse_setslot() {
    for (node, error) in [
        ("c", "Slot export in progress"),
        ("b", "Slot import in progress"),
    ] {
        let fields = format!(
            "network: {{paths: [{{from: c, to: b, latency: 200ms}}]}}
timeline:
  - {{at: 1s, do: {{command: {{node: c, run: [CLUSTER MIGRATESLOTS SLOTSRANGE 13907 13907 NODE b]}}}}}}
  - {{at: 1.7s, do: {{command: {{node: {node}, run: [CLUSTER SETSLOT 0 STABLE]}}}}}}"
        );
        let reason = refusal("9.1", "{name: b}, {name: c}", &fields);
        assert_has(&reason.expect(node), &[error]);
    }
}
