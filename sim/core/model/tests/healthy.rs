//! A healthy deployment is clean: without faults and steps, no check has a finding.

use std::sync::Arc;

use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use rebound_sim::client::PRESETS;
use rebound_sim::results::Verdict;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::versions;
use rebound_sim::{ScenarioRunner, scenario};
use serde_json::{Value, json};

use crate::sampling::one_in;

#[derive(Copy, Clone, Debug, PartialEq)]
enum Topology {
    Standalone,
    /// Each replica follows the one before it.
    Chain,
    Sentinel,
    Cluster,
}

const TOPOLOGIES: &[Topology] = &[
    Topology::Standalone,
    Topology::Chain,
    Topology::Sentinel,
    Topology::Cluster,
];

fn nodes(topology: Topology, replicas: usize) -> Vec<Value> {
    let shards = if topology == Topology::Cluster { 3 } else { 1 };
    let node = |shard: usize, index: usize| {
        let upstream = if topology == Topology::Chain {
            index.saturating_sub(1)
        } else {
            0
        };
        let replica_of = (index > 0).then(|| format!("n{shard}-{upstream}"));
        json!({"name": format!("n{shard}-{index}"), "replica_of": replica_of})
    };
    (0..shards)
        .flat_map(|shard| (0..=replicas).map(move |index| node(shard, index)))
        .collect()
}

fn presets(topology: Topology) -> Vec<&'static str> {
    let matching = PRESETS.iter().filter(|preset| {
        let policy = preset.policy();
        policy.cluster.is_some() == (topology == Topology::Cluster)
            && (policy.sentinel.is_none() || topology == Topology::Sentinel)
    });
    matching.map(|preset| preset.name).collect()
}

/// Returns settings that a deployment with this many replicas per primary can satisfy.
fn settings(topology: Topology, replicas: usize) -> Vec<Value> {
    let direct = if topology == Topology::Chain {
        replicas.min(1)
    } else {
        replicas
    };
    vec![
        json!({"min-replicas-to-write": direct}),
        json!({"min-replicas-max-lag": "2s"}),
        json!({"replica-serve-stale-data": false}),
        json!({"replica-read-only": false}),
        json!({"requirepass": true, "primaryauth": true}),
        json!({"dual-channel-replication-enabled": true}),
        json!({"persistence": "everything", "boot": "15s", "dataset-load": "20s"}),
        json!({"hz": 100}),
        json!({"repl-backlog-size": 16_384}),
        json!({"repl-ping-replica-period": 1, "repl-timeout": "3s"}),
        json!({"cluster-node-timeout": "1s"}),
        json!({"cluster-require-full-coverage": false}),
    ]
}

fn scenario_of(topology: Topology, replicas: usize, preset: &str, settings: &[Value]) -> Value {
    let settings = settings.iter().filter_map(Value::as_object).flatten();
    let mut scenario = json!({
        "name": "healthy",
        "nodes": nodes(topology, replicas),
        "config": settings.map(|(name, value)| (name.clone(), value.clone())).collect::<Value>(),
        "clients": [{
            "name": "app", "count": 3, "library": preset, "arrive": "0s",
            "workload": {
                "mix": {"get": 3, "set": 3, "incr": 1, "eval_set": 1},
                "pace": {"closed": {"workers": 1, "think": "100ms"}},
            },
        }],
        "checks": {"linearizability": {"enabled": true}},
        "phases": {"load_until": "20s"},
    });
    match topology {
        Topology::Sentinel => scenario["sentinel"] = json!({"down_after": "5s"}),
        Topology::Cluster => scenario["cluster"] = json!({}),
        Topology::Standalone | Topology::Chain => {}
    }
    scenario
}

fn assert_clean(scenario: &Value, seed: u64) {
    let plan = scenario::parse(&scenario.to_string(), "healthy.json");
    let plan = Arc::new(plan.unwrap_or_else(|error| panic!("{error}\n{scenario}")));
    let report = ScenarioRunner::new(Arc::clone(&plan), plan.version).run(seed, &mut NoTrace);
    let findings: Vec<&str> = report.findings.iter().map(|it| it.why.as_str()).collect();
    assert_eq!(
        report.verdict,
        Verdict::Clean,
        "{findings:?}\nseed {seed}: {scenario}"
    );
    assert!(report.commands.served > 0, "{scenario}");
}

fn healthy_scenario() -> impl Strategy<Value = Value> {
    (select(TOPOLOGIES), 0..3_usize).prop_flat_map(|(topology, replicas)| {
        let settings = settings(topology, replicas);
        let sizes = 0..=settings.len();
        let choices = (
            select(presets(topology)),
            subsequence(settings, sizes),
            0..versions().len(),
            select(&["100us", "2ms", "20ms"][..]),
        );
        choices.prop_map(move |(preset, settings, version, latency)| {
            let mut scenario = scenario_of(topology, replicas, preset, &settings);
            scenario["version"] = json!(versions()[version].name);
            scenario["network"] = json!({"latency": latency});
            scenario
        })
    })
}

#[test]
fn every_preset_is_clean_on_every_matching_topology() {
    for &topology in TOPOLOGIES {
        for preset in one_in(3, presets(topology)) {
            assert_clean(&scenario_of(topology, 2, preset, &settings(topology, 2)), 0);
        }
    }
}

proptest! {
    #[test]
    fn a_healthy_deployment_is_clean(scenario in healthy_scenario(), seed in any::<u64>()) {
        assert_clean(&scenario, seed);
    }
}
