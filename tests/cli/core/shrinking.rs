//! The size of what `shrink` and `check --keep` save. The truth is a run of the saved file.

use serde_json::{Value, json};

use crate::support::program::Lab;

/// Shrinks a scenario, and returns the report once a run of its result has confirmed the finding.
fn shrink(scenario: &str) -> Value {
    let lab = Lab::empty();
    lab.write("s.yaml", scenario);
    let (code, report) = lab.json(&["shrink", "s.yaml"]);
    assert_eq!(code, 0, "{}", report["after"]);

    lab.write("small.json", &report["shrunk"].to_string());
    let main_finding = |file| {
        let (_, run) = lab.json(&["run", file, "--no-advice"]);
        ["check", "cause", "owner"].map(|field| run["findings"][0][field].clone())
    };
    assert_eq!(main_finding("small.json"), main_finding("s.yaml"));
    report
}

fn amount(report: &Value, part: &str) -> u64 {
    report["after"][part].as_u64().unwrap()
}

#[test]
fn a_client_that_stays_with_its_primary_needs_few_commands() {
    let report = shrink(
        "name: s
nodes: [{name: a}, {name: b, replica_of: a}]
sentinel: {down_after: 2s, failover_timeout: 5s}
clients: [{name: app, count: 2, library: ioredis-sentinel}]
timeline: [{at: 1s, do: {partition: {groups: [[a], [b, sentinel]], lasts: 8s}}}]
phases: {faults_until: 10s, load_until: 20s}",
    );

    assert_eq!(report["same"]["cause"], "two-histories");
    assert_eq!(amount(&report, "choices"), 0);
    assert!(amount(&report, "commands") <= 20, "{}", report["after"]);
}

#[test]
fn a_step_that_waits_for_a_needless_resharding_gets_a_time() {
    let report = shrink(
        "name: s
cluster: {shards: 2, replicas: 0}
clients: [{name: app, count: 2}]
timeline:
  - {at: 100ms, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ['0-19']}}}
  - {then: true, wait_for: {is: accepted}, do: {crash: {node: shard-1-0, restart_after: 100ms}}}
phases: {load_until: 1s}",
    );

    let timeline = report["shrunk"]["timeline"].as_array().unwrap();
    let [crash] = &timeline[..] else {
        panic!("{timeline:?}");
    };
    assert_eq!(crash["do"]["crash"]["node"], "shard-1-0");
    assert!(crash["at"].is_string(), "{crash}");
}

#[test]
fn a_needless_beginning_of_a_sequence_goes_as_a_whole() {
    let report = shrink(
        "name: s
nodes: [{name: a}, {name: b, replica_of: a}]
clients: [{name: app, library: jedis, workload: {pace: {closed: {think: 100ms}}}}]
timeline:
  - {at: 100ms, do: {terminate: {node: b}}}
  - {then: true, wait_for: {node: b, is: stopped}, do: {restart: {node: b}}}
  - {then: true, wait_for: {node: b, is: ready}}
  - {then: true, after: 500ms, do: {command: {node: a, run: [REPLICAOF b 6379]}}}",
    );

    assert_eq!(amount(&report, "steps"), 1);
    // The default phases are much longer than this finding needs.
    assert!(amount(&report, "events") < 400, "{}", report["after"]);
}

#[test]
fn a_kept_seed_stores_only_the_keys_of_the_client_that_fails() {
    let lab = Lab::empty();
    // Default choices use only the first key, which the other shard has.
    let scenario = "name: s
cluster: {shards: 2, replicas: 0}
clients: [{name: app, count: 10}]
timeline: [{at: 2s, do: {crash: {node: shard-0-0, restart_after: 100ms}}}]
phases: {load_until: 6s}";
    lab.write("s.yaml", scenario);
    assert_eq!(lab.shell("rebound check s.yaml --keep --seed 1").code, 0);

    let file: Value = serde_json::from_str(&lab.read("scenarios/regressions.json")).unwrap();
    let entry = &file["regressions"][0];
    let choices = entry["schedule"].as_object().expect("a short schedule");
    assert!(!choices.is_empty());

    lab.write(
        "kept.yaml",
        &format!("{scenario}\nchoices: {}", json!(choices)),
    );
    let (_, run) = lab.json(&["run", "kept.yaml", "--no-advice"]);
    for check in entry["findings"].as_array().unwrap() {
        assert!(
            run["findings_total"][check.as_str().unwrap()].as_u64() > Some(0),
            "{check}"
        );
    }
}
