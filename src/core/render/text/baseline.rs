//! The status of findings relative to earlier reports (`--since`), as text.

use itertools::Itertools;
use rebound_batch::baseline::{FindingBaselineStatus, FindingWithStatus};
use rebound_batch::row_changes::FailureChange;
use rebound_sim::scenario::escape;
use rebound_trial::growth::{HarmChangeStatus, RowHarmChange};

use super::format::{count, grouped};
use super::summary::findings::signature_text;
use crate::render::document::{Document, heading, labelled, wide_paragraph, wide_paragraphs};

/// Describes the number of runs that have the finding or, if it is resolved, had it.
pub fn frequency(finding: &FindingWithStatus) -> String {
    let seen = &finding.seen;
    let share = format!("{} of {}", grouped(seen.runs), count(seen.of, "run"));
    if let Some(before) = &finding.grown_from {
        let before = format!("{} of {}", grouped(before.runs), grouped(before.of));
        return format!("{share}, up from {before}, first seed {}", seen.seed);
    }

    let mut text = if finding.course == FindingBaselineStatus::Resolved {
        format!("was in {share}")
    } else {
        format!("{share}, first seed {}", seen.seed)
    };
    if let Some(missed) = finding.missed_by_chance() {
        let percent = 100.0 * missed;
        text += &format!(", and would be missed by chance {percent:.0}% of the time");
    }
    text
}

/// Returns a finding and its frequency on one line.
pub fn line(finding: &FindingWithStatus) -> String {
    escape(&format!(
        "{}: {}",
        signature_text(&finding.same),
        frequency(finding)
    ))
}

/// Returns the section, which is empty without earlier reports.
pub fn section(followed: &[FindingWithStatus], remarks: &[String]) -> Document {
    let mut section = Document::default();
    for finding in followed {
        let label = format!("  {}", finding.course.name());
        section += labelled(label, 13, wide_paragraph(line(finding)));
    }
    section += wide_paragraphs(remarks).indented(2);
    section.below(heading("since the last report")).indented(2)
}

/// Returns a phrase such as "new: lost-write" for each change of a row.
pub fn phrases(changes: &[FailureChange]) -> impl Iterator<Item = String> {
    let phrase = |change: &FailureChange| {
        // The row's other failures of the same check may be known.
        let is_alike =
            |other: &FailureChange| other.check == change.check && other.status != change.status;
        if !change.request_kind.is_empty() && changes.iter().any(is_alike) {
            format!(
                "{}: {}, {}",
                change.status.name(),
                change.check,
                change.request_kind
            )
        } else {
            format!("{}: {}", change.status.name(), change.check)
        }
    };
    changes.iter().map(phrase).unique()
}

/// Describes a change in the harm of the row with this name, with both figures.
pub fn describe_harm_change(row: &str, harm: &RowHarmChange) -> String {
    let weight = describe_status(row, harm.status, harm.grown_seeds, harm.seeds);
    format!("{weight} {}", harm.change)
}

/// Says what it means that a row is worse in `grown` of its `seeds`.
pub fn describe_status(row: &str, status: HarmChangeStatus, grown: u64, seeds: u64) -> String {
    let seeds = count(seeds, "seed");
    match status {
        HarmChangeStatus::Regressed => format!("{row} has regressed in {grown} of {seeds}."),
        HarmChangeStatus::Unconfirmed => format!(
            "{row} may have regressed, which only a whole test without shards can confirm on \
             further seeds."
        ),
        HarmChangeStatus::Chance => {
            format!("{row} is worse in only {grown} of {seeds}, which may be chance.")
        }
        HarmChangeStatus::Improved => format!("{row} has less of one harm."),
    }
}
