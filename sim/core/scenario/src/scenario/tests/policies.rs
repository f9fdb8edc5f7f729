//! Every field of a client policy can be set in a scenario.

use super::*;
use rebound_client::{PRESETS, Policy, WorkloadPace};

/// Writes out every field of each preset, as changes to a neutral one.
#[test]
fn every_policy_field_can_be_set() {
    for preset in PRESETS {
        let expected: Policy = preset.policy();
        let mut written = serde_json::to_value(&expected).expect("JSON");
        let mut document = base();
        written["preset"] = json!("warm");
        if expected.cluster.is_some() {
            written["preset"] = json!("warm-cluster");
            document["cluster"] = json!({});
            document["nodes"] = json!([{"name": "a"}, {"name": "b"}, {"name": "c"}]);
        } else if expected.sentinel.is_some() {
            document["sentinel"] = json!({});
        }
        document["clients"][0]["library"] = written;
        let plan =
            parse_value(&document).unwrap_or_else(|error| panic!("{}: {error}", preset.name));
        assert_eq!(plan.groups[0].policy, expected, "{}", preset.name);
    }
}

#[test]
fn a_closed_pace_has_one_worker_by_default() {
    let mut document = base();
    document["clients"][0]["workload"] = json!({"pace": {"closed": {"think": "50ms"}}});

    let plan = parse_value(&document).expect("a valid scenario");
    let pace = plan.groups[0].workload.pace;
    assert!(matches!(pace, WorkloadPace::Closed { workers: 1, .. }));
}
