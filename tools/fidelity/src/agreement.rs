//! The text table of a comparison with the model, and the aspects that it skips.

use std::fmt::Write;

use rebound_conform::agreement::{
    ComparedAspect, ConformanceOutcome, ModelAgreement, ModelVsRecordingMismatch, sanitize,
};

/// Returns an observation that was skipped, with the reason.
pub fn not_compared_reason(what: impl Into<String>, why: impl Into<String>) -> ComparedAspect {
    ComparedAspect {
        what: what.into(),
        compared: 0,
        outcome: ConformanceOutcome::NotCompared { why: why.into() },
    }
}

/// Returns the version, script and run number on one line.
pub fn agreement_title(agreement: &ModelAgreement) -> String {
    let label = sanitize(&agreement.label);
    let scenario = sanitize(&agreement.scenario);
    format!(
        "{label} {scenario}-{} run {}",
        sanitize(&agreement.variant),
        agreement.n
    )
}

/// Returns the title and the table of observations.
pub fn agreement_table(agreement: &ModelAgreement) -> String {
    let title = agreement_title(agreement);
    let version = sanitize(&agreement.version_line);
    let rows = format_observations(&agreement.observations);
    format!("{title} ({version}), against {}\n{rows}", agreement.version)
}

/// Formats observations as an aligned table, with each one's differences below its row.
pub fn format_observations(observations: &[ComparedAspect]) -> String {
    let mut table = String::new();
    let whats: Vec<String> = observations.iter().map(|o| sanitize(&o.what)).collect();
    let width = whats.iter().map(|what| what.chars().count());
    let width = width.max().unwrap_or(0);
    for (observation, what) in observations.iter().zip(&whats) {
        let compared = observation.compared;
        let verdict = match &observation.outcome {
            ConformanceOutcome::Agrees => "agrees".to_owned(),
            ConformanceOutcome::Differs(differences) => format!("{} differ", differences.len()),
            ConformanceOutcome::NotCompared { why } => format!("not compared: {}", sanitize(why)),
        };
        let _ = writeln!(table, "  {what:<width$}  {compared:>5}  {verdict}");
        if let ConformanceOutcome::Differs(differences) = &observation.outcome {
            append_differences(differences, &mut table);
        }
    }
    table
}

/// Appends differences in three columns: time, recording, model.
fn append_differences(differences: &[ModelVsRecordingMismatch], table: &mut String) {
    let recorded: Vec<String> = differences.iter().map(|d| sanitize(&d.recorded)).collect();
    let width = recorded.iter().map(|recorded| recorded.chars().count());
    let width = width.max().unwrap_or(0).max("recorded".len());

    let _ = writeln!(table, "    {:>10}  {:<width$}  model", "ms", "recorded");
    for (difference, recorded) in differences.iter().zip(&recorded) {
        let at_ms = difference.at_ms;
        let model = sanitize(&difference.model);
        let _ = writeln!(table, "    {at_ms:>10.1}  {recorded:<width$}  {model}");
    }
}

#[cfg(test)]
mod tests {
    use rebound_conform::agreement::{compared_aspect, mismatch_at};

    use super::*;

    #[test]
    fn differences_stand_side_by_side() {
        let difference = mismatch_at(12.345, "+OK", "-READONLY");
        let table = format_observations(&[compared_aspect("c3: commands", 7, [difference])]);
        assert!(table.contains("c3: commands      7  1 differ"), "{table}");
        assert!(table.contains("      12.3  +OK       -READONLY"), "{table}");
    }
}
