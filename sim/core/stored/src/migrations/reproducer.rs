//! Scenarios that a search or a test has saved to reproduce one run.

/// Returns the seed and the symptom of a scenario that an audit or a fault search has saved up to
/// `03f6ffe`, which did not write the field `reproduces`.
pub fn seed_and_symptom<'d>(source: &str, description: &'d str) -> Option<(&'d str, &'d str)> {
    let writers = ["Found by rebound audit", "Found by rebound sweep --swarm"];
    if !writers.iter().any(|writer| source.starts_with(writer)) {
        return None;
    }

    let rest = description.strip_prefix("With --seed ")?;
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
