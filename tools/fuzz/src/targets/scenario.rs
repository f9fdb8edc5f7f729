//! The `scenario` target: parses scenario files.

use rebound_sim::scenario::parse;
use serde_json::{Value, json};

use super::{MB, Target, assert_explained};

pub(super) const TARGET: Target = Target {
    name: "scenario",
    body,
    is_valid: |text| parse(text, "input.json").is_ok(),
    files: &[("scenarios", "", ".json")],
    generate: || generated(200),
    cases: 1_500,
    memory: (4 * MB, 200),
};

/// Returns random scenarios. Every second one spells out all fields of its policies, workloads,
/// checks and configuration, so that each can be mutated.
pub(super) fn generated(count: u64) -> Vec<String> {
    let scenario = |seed| {
        let mut scenario = rebound_generate::scenario(seed);
        if seed % 2 == 0 {
            spell_out(&mut scenario);
        }
        scenario.to_string()
    };
    (0..count).map(scenario).collect()
}

fn spell_out(scenario: &mut Value) {
    let plan = parse(&scenario.to_string(), "generated").expect("a valid scenario");
    for (place, group) in plan.groups.iter().enumerate() {
        let written = &mut scenario["clients"][place];
        let preset = written["library"].take();
        written["library"] = json!(group.policy);
        written["library"]["preset"] = preset;
        written["workload"] = json!(group.workload);
    }
    scenario["checks"] = json!(plan.checks);
    scenario["config"] = json!(plan.nodes[0].config);
}

fn body(text: &str) {
    let Err(error) = parse(text, "input.json") else {
        return;
    };
    let message = error.to_string();
    assert_explained(&message);
    assert_eq!(message.lines().count(), 1, "{message}");
    // An error has a position, unless it concerns the whole text.
    let whole = ["is empty", "is larger than"]
        .iter()
        .any(|why| error.message.starts_with(why));
    assert!(error.position.is_some() || whole, "no place: {message}");
}
