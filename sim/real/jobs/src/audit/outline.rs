//! The outline of a finding's scenario: its settings, and its steps in the order of time.

use rebound_batch::shrink::{describe_step, duration, list, plain_text};
use rebound_engine::{CompactSort, Duration};
use rebound_sim::scenario::DEFAULT_SAVE_POINTS;
use serde_json::Value;

/// Returns a clause for each step. Steps that wait for a trigger follow those with a time.
pub(super) fn steps(scenario: &Value) -> Vec<String> {
    let steps = list(scenario, "timeline");
    let sequences = steps.chunk_by(|_, next| next["then"] == true);
    let mut sequences: Vec<_> = sequences.enumerate().collect();
    sequences.compact_sort_by_key(|(index, sequence)| {
        let first = &sequence[0];
        let nanos = |field: &str| duration(&first[field]).map_or(0, Duration::as_nanos);
        let time = nanos("at").saturating_add(nanos("after"));
        (first.get("when").map_or(time, |_| u64::MAX), *index)
    });

    let mut clauses = Vec::new();
    for (_, sequence) in sequences {
        let mut previous = &Value::Null;
        for step in sequence {
            clauses.push(describe_step(&with_rounded_times(step), previous));
            previous = step;
        }
    }
    clauses
}

/// Returns each server setting that the scenario makes.
pub(super) fn settings(scenario: &Value) -> Vec<String> {
    let nodes = list(scenario, "nodes").iter();
    let nodes = nodes.map(|node| (node, format!(" on {}", plain_text(&node["name"]))));
    let shared = [
        (scenario, String::new()),
        (&scenario["sentinel"], " on the Sentinels".to_owned()),
    ];
    let mut settings = Vec::new();
    for (owner, place) in shared.into_iter().chain(nodes) {
        let maps = ["config", "server_config"].map(|field| owner[field].as_object());
        for (name, value) in maps.into_iter().flatten().flatten() {
            // Every saved scenario spells this default out.
            if name != "save" || value != DEFAULT_SAVE_POINTS {
                settings.push(format!("{name} {}{place}", plain_text(value)));
            }
        }
    }
    settings
}

fn with_rounded_times(step: &Value) -> Value {
    let mut step = step.clone();
    for (name, value) in step.as_object_mut().into_iter().flatten() {
        let is_time = matches!(name.as_str(), "at" | "after" | "lasts" | "restart_after");
        *value = match duration(value) {
            Some(time) if is_time => {
                let micros = time.as_nanos().saturating_add(500) / 1_000;
                Duration::micros(micros).to_string().into()
            }
            Some(_) | None => with_rounded_times(value),
        };
    }
    step
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_outline_has_the_settings_and_rounded_times_in_order() {
        let crash = |node| json!({"crash": {"node": node}});
        let scenario = json!({
            "config": {"appendonly": true},
            "nodes": [{"name": "a", "server_config": {"hz": "50"}}],
            "timeline": [
                {"at": "5999999999ns", "do": crash("a")},
                {"then": true, "do": crash("b")},
                {"at": "900ms", "do": crash("c")},
            ],
        });
        assert_eq!(settings(&scenario), ["appendonly true", "hz 50 on a"]);
        let expected = [
            "at 900ms, crash `c`",
            "at 6s, crash `a`",
            "once the previous step has run, crash `b`",
        ];
        assert_eq!(steps(&scenario), expected);
    }
}
