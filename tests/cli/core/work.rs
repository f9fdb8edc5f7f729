//! The work of searches, counted in runs and seeds. `tools/benches/commands.py` measures their time.

use std::sync::Arc;

use rebound_batch::verify::RunSpec;
use rebound_sim::scenario::{Plan, Removal, ScenarioOverride, parse};
use rebound_sim::trace::NoTrace;
use serde_json::{Value, json};

use crate::support::program::Lab;

/// A hand-over that bounces because of its two steps, with `needless` ones before and after each.
fn bounce(needless: usize) -> Value {
    let set = json!({"at": "1500ms", "do": {"command": {"node": "new", "run": ["SET 1 x"]}}});
    let filler = vec![set; needless];
    let failover = json!({"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER"]}}});
    let clog = json!({
        "when": {"node": "old", "failover_state": "failover-in-progress"},
        "do": {"clog": {"from": "old", "to": "new", "lasts": "100ms"}},
    });
    let reads = json!({"mix": {"get": 1}});
    json!({
        "name": "bounce", "version": "8.0.0-rc1",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "clients": [{"name": "app", "count": 2, "library": "valkey-go-redirect", "workload": reads}],
        "timeline": ([&filler[..], &[failover], &filler, &[clog], &filler].concat()),
        "phases": {"faults_until": "2s", "load_until": "2s"},
    })
}

/// A budget of about fifty runs must find two steps among 902.
#[test]
fn the_steps_of_a_long_timeline_are_found_in_few_runs() {
    let lab = Lab::empty();
    lab.write("long.json", &bounce(300).to_string());

    let (_, report) = lab.json(&["run", "long.json", "--no-advice"]);
    let required = &report["required_steps"][0];
    assert_eq!(required["steps"], json!([300, 601]));

    let repeated = lab.shell(required["command"].as_str().unwrap());
    assert!(repeated.stdout.contains("bounce"), "{}", repeated.stderr);
    assert_eq!(repeated.code, 1);
}

#[test]
fn the_cause_of_a_long_timeline_takes_its_needless_steps_in_groups() {
    let lab = Lab::empty();
    lab.write("long.json", &bounce(40).to_string());

    let text = lab.run(&["cause", "long.json", "-j", "1"]).stdout;
    let removed: Vec<&str> = text
        .split_whitespace()
        .filter(|word| word.starts_with("without=timeline"))
        .collect();
    assert_eq!(removed[0], "without=timeline.40", "{text}");
    assert!(removed.len() <= 2, "{text}");

    let (_, report) = lab.json(&["cause", "long.json", "-j", "3"]);
    assert_eq!(report["steps"].as_array().unwrap().len(), 122);
    let command = report["needless_step"]["command"].as_str().unwrap();
    assert_eq!(command.matches("without=").count(), 6, "{command}");
    assert_eq!(lab.shell(&format!("{command} --no-advice")).code, 1);
}

#[test]
fn seeds_that_share_their_further_runs_store_what_each_would_alone() {
    let lab = Lab::empty();
    let mut scenario = bounce(0);
    scenario["clients"][0]["workload"]["pace"] = json!({"closed": {"think": "50ms"}});
    lab.write("s.json", &scenario.to_string());
    let keep = |options: &str| {
        let kept = lab.shell(&format!("rebound check --keep {options}"));
        assert_eq!(kept.code, 0, "{}{}", kept.stdout, kept.stderr);
        lab.read("scenarios/regressions.json")
    };

    keep("s.json --seed 1");
    keep("s.json --seed 2");
    let alone = keep("s.json --seed 2 --set latency=5ms");
    assert_eq!(alone.matches("further_runs").count(), 3);
    assert_eq!(keep("-j 3"), alone);
}

#[test]
fn a_trial_without_steps_is_the_run_of_its_command() {
    let text = "
name: rollout
nodes: [{name: a}, {name: b, replica_of: a}]
clients: [{name: app, count: 1, workload: {pace: {closed: {workers: 1, think: 500ms}}}}]
checks: {stuck-client: {within: 40s}}
timeline:
  - {at: 1s, do: {pause: {node: b, lasts: 9s}}}
  - {then: true, wait_for: {node: b, is: in-sync}, do: {command: {node: a, run: [FAILOVER]}}}
  - {then: true, wait_for: {is: accepted}, after: 1s, do: {crash: {node: a}}}
  - {then: true, wait_for: {node: a, is: stopped}, do: {restart: {node: a, version: '9.0'}}}
  - {when: {node: b, becomes: primary}, do: {reset: {from: app, to: b, orderly: true}}}
";
    let plan = parse(text, "rollout.yaml").unwrap();
    let outcome = |plan: Plan| {
        let inputs = (plan.hash, plan.arguments(), plan.limits.deadline);
        let version = plan.version;
        let run = RunSpec::new(Arc::new(plan), version, 1).run(&mut NoTrace);
        (inputs, run.unwrap())
    };

    for subset in 1..32 {
        let steps: Vec<usize> = (0..5).filter(|step| subset >> step & 1 == 1).collect();
        let removals = steps.iter().map(|step| Removal::Step(*step).into());
        let removals: Vec<ScenarioOverride> = removals.collect();

        let trial = plan.without_steps(&steps).unwrap();
        let is_typed = Arc::ptr_eq(&trial.written, &plan.written);
        assert_eq!(is_typed, !steps.contains(&3), "{steps:?}");
        let of_command = plan.with_overrides(&removals).unwrap();
        assert_eq!(outcome(trial), outcome(of_command), "{steps:?}");
    }
}

#[test]
fn a_comparison_is_shorter_if_its_baseline_is_often_flagged() {
    let lab = Lab::empty();
    lab.write("bounce.json", &bounce(0).to_string());

    for (versions, seeds) in [("8.0.0-rc1", "seeds 0..250"), ("8.0", "seeds 0..1000")] {
        let ended = lab.run(&["compare", "bounce.json", "--versions", versions]);
        assert!(ended.stdout.contains(seeds), "{}", ended.stdout);
    }
}

#[test]
fn a_short_sweep_of_a_large_cluster_has_no_budget_for_reruns() {
    let lab = Lab::empty();
    lab.write(
        "large.yaml",
        "
name: large
cluster: {shards: 15, replicas: 1}
config: {cluster-node-timeout: 1s}
clients: [{name: app, count: 1, library: valkey-go-cluster, workload: {keys: 100}}]
timeline: [{at: 1s, do: {crash: {node: shard-1-0}}}]
phases: {faults_until: 2s, load_until: 12s}
",
    );

    let (_, report) = lab.json(&["sweep", "large.yaml", "--seeds", "1..3"]);
    let outcome = report["fix"]["outcome"].as_str().unwrap();
    assert!(outcome.contains("would exceed their budget"), "{outcome}");
}
