//! The sentences about the changed code that a benchmark has executed.

use rebound_cli::render::text::format::{count, grouped};
use rebound_real_jobs::benchmark::BuildComparison;
use rebound_sim::scenario::escape;

use crate::render::text::audit::changed_lines;

/// Says how much of the patch ran, if that is known.
pub(super) fn of_patch(comparison: &BuildComparison) -> Option<String> {
    let reach = comparison.reach.as_ref()?;
    let lines = count(reach.lines(), "changed line");

    Some(if reach.lines() == 0 {
        "No changed line has code, so it is unknown whether a run met the patch.".to_owned()
    } else if reach.reached() == 0 {
        "No run executed a changed line, so this result says little about the patch.".to_owned()
    } else if reach.reached() < reach.lines() {
        let reached = grouped(reach.reached());
        format!("The runs executed {reached} of {lines}, and say nothing about the others.")
    } else {
        "The runs executed every changed line.".to_owned()
    })
}

/// Says that equal results may only mean that the builds' differences never ran.
pub(super) fn of_unknown_reach(comparison: &BuildComparison) -> Option<String> {
    if comparison.reach.is_some() {
        return None;
    }

    let mut rows = comparison.cases.iter();
    let is_real = rows.any(|row| row.first_runs[1].version.binaries().is_some());
    let advice = if is_real {
        ": --diff PATCH shows that"
    } else {
        ""
    };
    Some(format!(
        "It is unknown whether the runs executed the code that differs{advice}."
    ))
}

/// Returns a line for each file of the patch, with the changed lines that no case executed.
pub fn details(comparison: &BuildComparison) -> Vec<String> {
    let Some(reach) = &comparison.reach else {
        return Vec::new();
    };

    let describe = |file| escape(&changed_lines(file, |ranges| ranges.join(", ")));

    let mut lines = Vec::new();
    for file in &reach.changed_lines {
        let mut deletions = reach.deleted_lines.iter();
        let only_deletes = file.lines == 0 && deletions.any(|old| old.path == file.path);
        if !only_deletes {
            lines.push(describe(file));
        }
    }
    for file in &reach.deleted_lines {
        lines.push(format!("Deleted from the baseline's {}", describe(file)));
    }

    if !reach.changes_only_code {
        lines.push(
            "Coverage cannot see all of this patch, such as a change of a line without code."
                .to_owned(),
        );
    }
    if reach.reached() < reach.lines() {
        lines.push(
            "To reach the other lines, write a scenario and pass it as --failover FILE.".to_owned(),
        );
    }
    lines
}
