//! Tests that random scenarios are valid and cover the whole format.

use std::collections::BTreeSet;

use rebound_sim::scenario::{Plan, parse};
use serde_json::Value;

use super::scenario;

/// Returns the number of seeds whose scenarios are parsed. `.ci/gates/core` asks for all cases.
pub(crate) fn seed_count() -> u64 {
    if std::env::var_os("REBOUND_ALL_CASES").is_some() {
        3_000
    } else if std::env::var_os("REBOUND_MORE_CASES").is_some() {
        400
    } else {
        100
    }
}

/// Loads a generated scenario, which must be valid.
pub(crate) fn plan_of(scenario: &Value) -> Plan {
    let text = scenario.to_string();
    parse(&text, "random.json").unwrap_or_else(|error| panic!("{error}\n{text}"))
}

#[test]
fn every_seed_is_a_valid_scenario() {
    for seed in 0..seed_count() {
        plan_of(&scenario(seed));
    }
}

#[test]
fn drivable_scenarios_are_supported_by_real_servers() {
    for seed in 0..seed_count() {
        let text = super::drivable(seed);
        let plan = plan_of(&text);
        let cannot = rebound_sim::scenario::live_obstacles(&plan);
        assert!(cannot.is_empty(), "seed {seed}: {cannot:?}\n{text}");
    }
}

#[test]
#[ignore = "large: draws 1,000 scenarios, to meet the rare stresses"]
fn hosted_scenarios_are_valid_and_have_every_stress() {
    let mut texts = String::new();
    for seed in 0..1_000 {
        let hosted = super::hosted(seed);
        plan_of(&hosted);
        let text = hosted.to_string();
        // Fails if the parameter is set in a place that `sets_parameter` does not read.
        if text.contains("repl-diskless-load") {
            assert_eq!(hosted["config"]["snapshot-load"], "0ms", "seed {seed}");
        }
        texts += &text;
    }
    let fields = ["cluster", "sentinel", "faults", "version", "slots"];
    let stresses = super::stress::STRESSES.map(|(name, _)| name);
    let fields = fields.map(|field| format!("\"{field}\":"));
    for wanted in fields.iter().map(String::as_str).chain(stresses) {
        assert!(texts.contains(wanted), "never drawn: {wanted}");
    }
}

#[test]
fn the_same_seed_gives_the_same_scenario() {
    assert_eq!(scenario(5), scenario(5));
    let texts: BTreeSet<String> = (0..100).map(|seed| scenario(seed).to_string()).collect();
    assert_eq!(texts.len(), 100);
}

/// A feature that the generator silently omits would never be tested.
#[test]
fn everything_that_the_format_has_is_drawn() {
    let texts: String = (0..2_000).map(|seed| scenario(seed).to_string()).collect();
    let mut wanted: Vec<String> = [
        "cluster",
        "sentinel",
        "allow_several_primaries",
        "tie_break",
        "network",
        "paths",
        "tcp",
        "faults",
        "budget",
        "when",
        "after",
        "not_before",
        "at",
        "readonly",
        "open",
        "closed",
        "uniform",
        "log_normal",
        "empirical",
        "becomes",
        "failover_state",
        "sends",
        "receives",
        "command",
        "cut",
        "clog",
        "spike",
        "loss",
        "reset",
        "refuse",
        "pause",
        "slow",
        "crash",
        "host_down",
        "direction",
    ]
    .map(|field| format!("\"{field}\":"))
    .into();
    let policies = rebound_sim::client::presets_of_random_scenarios()
        .iter()
        .map(|preset| preset.name);
    wanted.extend(policies.map(|name| format!("\"library\":\"{name}\"")));
    let remedies = rebound_sim::valkey::Remedy::ALL.iter();
    wanted.extend(remedies.map(|remedy| format!("+{}", remedy.name())));
    let versions = rebound_sim::valkey::versions().iter();
    wanted.extend(versions.map(|version| format!("\"version\":\"{}", version.name)));
    let missing: Vec<_> = wanted
        .iter()
        .filter(|field| !texts.contains(field.as_str()))
        .collect();
    assert!(missing.is_empty(), "never drawn: {missing:?}");
}
