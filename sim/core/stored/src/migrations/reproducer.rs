//! Scenarios that a search or a test has saved to reproduce one run.

/// Returns the seed and the symptom in a scenario's `description`. Releases up to `03f6ffe` did not
/// write the field `reproduces`.
pub fn seed_and_symptom(description: &str) -> Option<(&str, &str)> {
    let (_, rest) = description.split_once("With --seed ")?;
    let (seed, rest) = rest.split_once(" it shows ")?;
    // A fault search adds the order of redirects after a comma.
    Some((seed, rest.split_once(['.', ','])?.0))
}

/// Returns a scenario's `symptom` in today's form. Release `4180439` stored that of a test as
/// `test`, and had the failover only in the scenario's name, after the mode.
pub fn with_failover(symptom: &str, scenario_name: &str) -> String {
    match scenario_name.split_once('-') {
        Some((_, failover)) if symptom == "test" => format!("test {failover}"),
        _ => symptom.to_owned(),
    }
}
