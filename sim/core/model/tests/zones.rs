//! Large clusters, and faults that target a zone or a machine.

use std::collections::BTreeSet;
use std::sync::Arc;

use rebound_sim::ScenarioRunner;
use rebound_sim::results::{RunReport, StepOutcome};
use rebound_sim::scenario;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{ClusterEvent, ServerEvent};
use serde_json::{Value, json};

/// Runs a cluster with one replica per shard over three zones. Also returns the nodes that won an
/// election.
fn run(shards: u32, seconds: &str, timeline: Value) -> (RunReport, BTreeSet<String>) {
    let file = json!({
        "name": "zones",
        "version": "9.1",
        "cluster": {"shards": shards, "zones": 3},
        "config": {"cluster-node-timeout": "1s"},
        "clients": [{"name": "app", "workload": {"keys": 1_000}}],
        "timeline": timeline,
        "phases": {"faults_until": seconds, "load_until": seconds},
    });
    let plan = scenario::parse(&file.to_string(), "zones.json").map(Arc::new);
    let plan = plan.unwrap_or_else(|error| panic!("{error}"));
    let mut records: Vec<Record> = Vec::new();
    let report = ScenarioRunner::new(Arc::clone(&plan), plan.version).run(1, &mut records);
    let winners = records.iter().filter_map(|record| {
        let Event::Node(node, ServerEvent::Cluster(ClusterEvent::ElectionWon { .. })) =
            record.event
        else {
            return None;
        };
        Some(plan.node_name(node).to_owned())
    });
    (report, winners.collect())
}

#[test]
fn the_shards_whose_primaries_are_in_a_failed_zone_fail_over() {
    let cut = json!({"from": "zone/a", "to": "outside/a", "both_ways": true, "lasts": "7s"});
    for action in [
        json!({"crash": {"node": "zone/a"}}),
        json!({"pause": {"node": "zone/a", "lasts": "7s"}}),
        json!({"cut": cut}),
    ] {
        let (_, winners) = run(6, "8s", json!([{"at": "1s", "do": action}]));
        assert!(
            winners.iter().eq(["shard-0-1", "shard-3-1"]),
            "{action}: {winners:?}"
        );
    }
}

#[test]
fn a_step_on_a_zone_takes_effect_if_it_does_at_any_node() {
    let timeline = json!([
        {"at": "100ms", "do": {"crash": {"node": "shard-0-0"}}},
        {"at": "200ms", "do": {"crash": {"node": "zone/a"}}},
        {"at": "300ms", "do": {"crash": {"node": "zone/a"}}},
        {"at": "400ms", "do": {"restart": {"node": "zone/a"}}},
        {"at": "900ms", "do": {"restart": {"node": "zone/a"}}},
    ]);
    let (report, _) = run(3, "1s", timeline);
    let applied = report
        .steps
        .iter()
        .map(|it| it.outcome == StepOutcome::Applied);
    assert!(
        applied.eq([true, true, false, true, false]),
        "{:?}",
        report.steps
    );
    assert_eq!(&*report.steps[1].action, "crash zone/a");
}

#[test]
fn a_primary_beyond_the_first_64_nodes_fails_over() {
    let crash = json!([{"at": "500ms", "do": {"crash": {"node": "shard-34-0"}}}]);
    let (report, winners) = run(35, "3s", crash);
    assert!(winners.iter().eq(["shard-34-1"]), "{winners:?}");
    assert_eq!(report.commands.unfinished, 0);
    let storms = report.causes.get("connection-storm");
    assert!(
        storms.is_none_or(|it| !it.contains_key("by-server")),
        "the bus is no storm"
    );
}

/// Returns two pods, each with a node and a Sentinel. A failover needs both Sentinels.
fn two_pods(action: &Value) -> Value {
    json!({
        "name": "pods",
        "version": "8.0.0-rc1",
        "nodes": [{"name": "a", "machine": "p"}, {"name": "b", "replica_of": "a", "machine": "q"}],
        "sentinel": {"count": 2, "down_after": "1s", "instances": [{"machine": "p"}, {"machine": "q"}]},
        "timeline": [
            {"at": "1s", "do": action},
            {"then": true, "wait_for": {"node": "b", "is": "primary", "within": "6s"}},
        ],
        "phases": {"faults_until": "9s", "load_until": "9s"},
    })
}

#[test]
fn a_sentinel_fails_with_its_machine_but_not_with_its_node() {
    let cut =
        json!({"from": "machine/p", "to": "outside/machine/p", "both_ways": true, "lasts": "8s"});
    for (action, fails_over) in [
        (json!({"crash": {"node": "a"}}), true),
        (json!({"crash": {"node": "machine/p"}}), false),
        (json!({"host_down": {"node": "a"}}), false),
        (json!({"cut": cut}), false),
    ] {
        let plan = Arc::new(scenario::parse(&two_pods(&action).to_string(), "pods.json").unwrap());
        let report =
            ScenarioRunner::new(Arc::clone(&plan), plan.version).run(1, &mut Vec::<Record>::new());
        assert_eq!(
            report.steps[1].outcome == StepOutcome::Applied,
            fails_over,
            "{action}"
        );
    }
}

#[test]
fn a_machine_must_exist_and_be_in_one_zone() {
    let error = |file: &Value| {
        scenario::parse(&file.to_string(), "pods.json")
            .unwrap_err()
            .to_string()
    };
    let mut file = two_pods(&json!({"crash": {"node": "machine/r"}}));
    assert!(error(&file).contains("no machine \"machine/r\""));
    file["nodes"][0]["zone"] = "east".into();
    assert!(error(&file).contains("instances[0].machine: the machine \"p\" is in two zones"));
}
