//! Tests of the cause and the explanation that a finding gets in small runs.

use std::sync::Arc;

use rebound_sim::ScenarioRunner;
use rebound_sim::results::{CheckId, Finding};
use rebound_sim::scenario::parse;
use rebound_sim::trace::NoTrace;
use serde_json::{Value, json};

/// Runs a scenario with `fields` added, and returns the first finding of `check`.
fn first_finding(check: CheckId, mut scenario: Value, fields: Value) -> Finding {
    for (name, value) in fields.as_object().expect("an object") {
        scenario[name] = value.clone();
    }
    let plan = parse(&scenario.to_string(), "test.json").unwrap_or_else(|error| panic!("{error}"));
    let behaviour = plan.behaviour;
    let report = ScenarioRunner::new(Arc::new(plan), behaviour).run(1, &mut NoTrace);
    let mut findings = report.findings.into_iter();
    let found = findings.find(|finding| finding.check == check);
    found.unwrap_or_else(|| panic!("no finding of {}", check.name()))
}

fn pair() -> Value {
    json!({
        "name": "test",
        "behaviour": "8.0.1",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "phases": {"faults_until": "2s", "load_until": "3s"},
    })
}

#[test]
fn retries_at_one_replica_are_neither_a_chain_nor_a_role_change() {
    let refuse = json!({"refuse": {"node": "old", "lasts": "1s"}});
    let crash = json!({"crash": {"node": "old", "restart_after": "1s"}});
    for (fault, state) in [
        (refuse, ""),
        (crash, ", which had been down since 0.500000s"),
    ] {
        let fields = json!({
            "clients": [{
                "name": "app", "start": "new", "arrive": "1s", "policy": "valkey-go",
                "workload": {"commands": 1, "mix": {"set": 1}},
            }],
            "timeline": [{"at": "500ms", "do": fault}],
        });
        let found = first_finding(CheckId::Bounce, pair(), fields);
        assert_eq!(found.cause, "repeated-redirect");
        let expected = format!(
            "The client retried at new, which sent {} consecutive redirects, the last one to old{state}.",
            found.chain.len()
        );
        assert!(found.why.contains(&expected), "{}", found.why);
    }
}
