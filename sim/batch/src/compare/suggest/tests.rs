//! Tests of the candidates that scenarios get.

use std::sync::Arc;

use rebound_sim::scenario::parse;
use serde_json::{Value, json};

use super::*;
use crate::advice::server::ServerChange;

fn procedures(baseline: &ScenarioVariant) -> Vec<CandidateChange> {
    servers::candidate_changes(baseline, |change| {
        matches!(change, ServerChange::Procedure(_))
    })
}

fn baseline(version: &str, topology: &str, step: &Value) -> ScenarioVariant {
    let scenario = json!({
        "name": "drill",
        "behaviour": version,
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        topology: {},
        "phases": {"faults_until": "60s"},
        "timeline": [step],
    });
    let plan = parse(&scenario.to_string(), "drill.json").expect("a scenario");
    let behaviour = plan.behaviour;
    ScenarioVariant::new("drill".to_owned(), Arc::new(plan), behaviour)
}

fn command_at(at: &str, node: &str, text: &str) -> Value {
    json!({"at": at, "do": {"command": {"node": node, "run": [text]}}})
}

/// Returns the labels of the timeline's candidates, each of which must load.
fn labels(baseline: &ScenarioVariant) -> Vec<String> {
    let candidates = procedures(baseline).into_iter();
    candidates
        .map(|it| it.apply(baseline).expect(&it.label).label)
        .collect()
}

#[test]
fn a_pause_precedes_a_classic_failover_which_keeps_its_time() {
    let failover = command_at("10s", "sentinel/0", "sentinel failover mymaster");
    let baseline = baseline("8.1", "sentinel", &failover);
    let [_, pause, _] = &procedures(&baseline)[..] else {
        panic!("{:?}", labels(&baseline));
    };
    let paused = pause.apply(&baseline).expect("a valid scenario");
    let expected = command_at("9.9s", "a", "CLIENT PAUSE 25000 WRITE");
    assert_eq!(paused.plan.written["timeline"], json!([expected, failover]));
    assert!(labels(&paused).is_empty());
}

#[test]
fn only_features_of_the_version_are_suggested() {
    let shutdown = command_at("30s", "a", "SHUTDOWN");
    for (topology, feature) in [
        ("sentinel", "coordinated failover first"),
        ("cluster", "SHUTDOWN FAILOVER"),
    ] {
        for (version, expected) in [("8.1", false), ("redis-8.0", false), ("9.0", true)] {
            let labels = labels(&baseline(version, topology, &shutdown));
            assert!(labels.iter().any(|it| it == "fail over before stopping"));
            let found = labels.iter().any(|it| it == feature);
            assert_eq!(found, expected, "{feature} in {version}");
        }
    }
}

#[test]
fn stopping_a_replica_needs_no_failover() {
    let shutdown = command_at("30s", "b", "SHUTDOWN");
    assert!(labels(&baseline("9.1", "sentinel", &shutdown)).is_empty());
}

#[test]
fn a_sequenced_stop_gives_its_trigger_to_the_failover_and_waits_for_it() {
    let (ready, terminate) = (
        json!({"node": "b", "is": "in-sync"}),
        json!({"terminate": {"node": "a"}}),
    );
    let step = json!({"then": true, "wait_for": ready, "do": terminate});
    assert_eq!(labels(&baseline("9.1", "sentinel", &step)).len(), 3);
    let cluster = baseline("9.1", "cluster", &step);
    let changed = procedures(&cluster)[0].apply(&cluster);
    let failover = json!({"command": {"node": "b", "run": ["CLUSTER FAILOVER"]}});
    let expected = json!([
        {"then": true, "wait_for": ready, "do": failover},
        {"then": true, "wait_for": {"node": "a", "is": "replica"}},
        {"then": true, "do": terminate},
    ]);
    let changed = changed.expect("a valid scenario");
    assert_eq!(changed.plan.written["timeline"], expected);
}
