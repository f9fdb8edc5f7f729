//! The seed and the symptom for which an audit or a fault search has saved a scenario.

use std::fmt::Display;

use rebound_sim::scenario::Plan;
use rebound_stored::migrations::reproducer::seed_and_symptom;
use serde_json::{Value, json};

/// Notes in `scenario` that it has `symptom` with `seed`. `shown` is the same for a reader.
pub fn write(scenario: &mut Value, seed: u64, symptom: &str, shown: impl Display) {
    scenario["description"] = json!(format!("With --seed {seed} it shows {shown}."));
    scenario["reproduces"] = json!({"seed": seed.to_string(), "symptom": symptom});
}

/// Returns the seed and the symptom, if `plan` has them.
pub fn read(plan: &Plan) -> Option<(u64, &str)> {
    let scenario = &plan.document;
    let (seed, symptom) = match &scenario.reproduces {
        Some(saved) => (saved.seed.as_str(), saved.symptom.as_str()),
        None if scenario.format.is_some() => return None,
        None => seed_and_symptom(
            scenario.source.as_deref()?,
            scenario.description.as_deref()?,
        )?,
    };
    Some((seed.parse().ok()?, symptom))
}
