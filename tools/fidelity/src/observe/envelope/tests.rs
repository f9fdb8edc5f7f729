//! Tests of runs that polling can misjudge.

use rebound_sim::scenario::parse;

use super::*;

/// A scenario with two primaries for microseconds, and a trigger that always fires.
const SCENARIO: &str = r#"{
    "name": "swap",
    "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
    "timeline": [
        {"at": "1s", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}},
        {"at": "GAP", "do": {"command": {"node": "a", "run": ["REPLICAOF b 6379"]}}},
        {"when": {"node": "a", "becomes": "replica"}, "do": {"reset": {"from": "a", "to": "b"}}}
    ],
    "phases": {"faults_until": "2s", "load_until": "2s", "settle_within": "1s"}
}"#;

/// Returns the observations that differ if the second command comes at `gap`, the live run has no
/// findings, and the triggers in `missed` did not fire.
fn differing(gap: &str, missed: &[usize]) -> Vec<String> {
    let plan = parse(&SCENARIO.replace("GAP", gap), "swap.json").expect("a scenario");
    let plan = Arc::new(plan);
    let version = Behaviour::named("8.1").expect("a behaviour");
    let envelope = ReferenceModelRuns::new(plan, version, 3);
    let mut found = envelope.compare_triggers(missed);
    found.extend(envelope.compare_findings(&LiveFindings::default()));
    found.retain(ComparedAspect::differs);
    found.into_iter().map(|one| one.what).collect()
}

#[test]
fn two_primaries_are_not_expected_where_polls_miss_them() {
    assert_eq!(differing("1s", &[]), Vec::<String>::new());
    assert_eq!(differing("1500ms", &[]), ["check two-primaries"]);
}

#[test]
fn a_trigger_that_never_fired_is_a_difference() {
    assert_eq!(differing("1s", &[2]), ["timeline[2]: trigger"]);
}
