//! The seed that an audit or a fault search names in the description of a scenario that it saves.

use rebound_sim::scenario::Plan;

// Scenarios that releases have saved contain these words, so they cannot change.
const BEFORE_SEED: &str = "With --seed ";
const BEFORE_SYMPTOM: &str = " it shows ";

/// Returns the description of a scenario that has `symptom` with `seed`.
pub(crate) fn describe(seed: u64, symptom: impl std::fmt::Display) -> String {
    format!("{BEFORE_SEED}{seed}{BEFORE_SYMPTOM}{symptom}.")
}

/// Returns the seed and the symptom, if the description of `plan` has the sentence of [`describe`].
pub(crate) fn parse(plan: &Plan) -> Option<(u64, &str)> {
    let (_, rest) = plan.written["description"]
        .as_str()?
        .split_once(BEFORE_SEED)?;
    let (seed, rest) = rest.split_once(BEFORE_SYMPTOM)?;
    // A fault search adds the order of redirects after a comma.
    Some((seed.parse().ok()?, rest.split_once(['.', ','])?.0))
}
