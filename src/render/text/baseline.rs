//! The status of findings relative to earlier reports (`--since`), as text.

use rebound_batch::baseline::FindingWithStatus;
use rebound_sim::scenario::escape;

use super::format::{count, grouped, labelled};
use super::summary::findings::signature_text;

/// Describes the number of runs that have the finding or, if it is resolved, had it.
pub fn frequency(finding: &FindingWithStatus) -> String {
    let seen = &finding.seen;
    let share = format!("{} of {}", grouped(seen.runs), count(seen.of, "run"));
    match finding.missed_by_chance() {
        None => format!("{share}, first seed {}", seen.seed),
        Some(missed) if missed < 1.0 => format!("was in {share}"),
        Some(missed) => {
            format!("was in {share}, and would be missed by chance {missed:.0}% of the time")
        }
    }
}

/// Returns a finding and its frequency on one line.
pub fn line(finding: &FindingWithStatus) -> String {
    escape(&format!(
        "{}: {}",
        signature_text(&finding.same),
        frequency(finding)
    ))
}

/// Returns the section for a terminal, which is empty without earlier reports.
pub fn text(followed: &[FindingWithStatus]) -> String {
    if followed.is_empty() {
        return String::new();
    }
    let mut text = "\n  since the last report\n".to_owned();
    for finding in followed {
        text += &labelled(
            &format!("    {}", finding.course.name()),
            15,
            &line(finding),
        );
    }
    text
}
