//! Runs that polls can misjudge.

use rebound_sim::scenario::parse;

use super::*;

/// Two primaries for microseconds, and an occasion that always comes.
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

/// What differs where the second command comes at `gap`, the checks find nothing in real servers,
/// and these occasions did not come.
fn differing(gap: &str, missed: &[usize]) -> Vec<String> {
    let plan = parse(&SCENARIO.replace("GAP", gap), "swap.json").expect("a scenario");
    let plan = Arc::new(plan);
    let behaviour = Behaviour::named("8.1").expect("a behaviour");
    let envelope = Envelope::new(plan, behaviour, 3);
    let mut found = envelope.compare_triggers(missed);
    found.extend(envelope.compare_findings(&LiveFindings::default()));
    found.retain(Observation::differs);
    found.into_iter().map(|one| one.what).collect()
}

#[test]
fn two_primaries_are_not_expected_where_polls_miss_them() {
    assert_eq!(differing("1s", &[]), Vec::<String>::new());
    assert_eq!(differing("1500ms", &[]), ["check two-primaries"]);
}

#[test]
fn an_occasion_that_never_came_is_a_difference() {
    assert_eq!(differing("1s", &[2]), ["timeline[2]: trigger"]);
}
