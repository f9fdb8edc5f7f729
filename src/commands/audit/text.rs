//! The terminal output of `rebound audit`.

use itertools::Itertools;
use rebound_batch::audit::{AuditFinding, AuditReport, BuildStories};
use rebound_sim::scenario::escape;

use crate::output::{Output, Style};
use crate::render::text::audit as wording;
use crate::render::text::format::{in_verdict_colour, row, wrap, wrap_to, wrapped_row};
use crate::render::text::summary::Abbreviations;
use crate::render::text::table::TextAlign;
use crate::render::text::width;

/// The regressions that are printed in full without `--verbose`. One defect often has several
/// symptoms, and the most serious ones come first.
const IN_FULL: usize = 3;

/// Returns the verdict, the findings and the coverage. Quiet output has only the verdict, its
/// caveat and the commands that replay the regressions.
pub fn text(out: &Output, report: &AuditReport) -> String {
    let verdict = wording::verdict(report).0;
    let headline = in_verdict_colour(out, verdict, &escape(&wording::headline(report)));
    let mut text = format!("{}: {headline}\n", wording::subject(report));
    if let Some(caveat) = wording::caveat(report) {
        text += &wrap(&caveat, "");
    }

    if out.quiet() {
        let replays = report
            .regressions
            .iter()
            .filter_map(|regression| regression.replay.as_ref());
        text.extend(replays.map(|replay| format!("{replay}\n")));
        return text;
    }

    // Unless the output is verbose, only the first regressions are shown with their evidence.
    let mut left_in_full = report.regressions.len().min(IN_FULL);
    for (heading, findings) in wording::sections(report) {
        text += &format!("\n{heading}\n");
        for finding in findings {
            text += &describe(out, finding, left_in_full > 0 || out.verbose());
            left_in_full = left_in_full.saturating_sub(1);
        }
    }

    if !report.changed_replies.is_empty() {
        text += &format!("\n{}\n", wording::CHANGED_HEADING);
        let examples = report.changed_replies.values();
        text.extend(examples.map(|example| wrap(&escape(example), "  ")));
    }

    text += "\nCovered\n";
    for (label, value) in wording::coverage_rows(report, out.verbose()) {
        text += &wrapped_row(label, &escape(&value));
    }
    text
}

fn side_by_side(stories: &BuildStories) -> String {
    let column = (width::text().saturating_sub("   | ".len()) / 2).max(20);
    let mut text = String::new();
    for cells in std::iter::once(wording::STORY_HEADINGS).chain(wording::story_rows(stories)) {
        let [left, right] = cells.map(|cell| wrap_to(&escape(cell), "", column));
        for pair in left.lines().zip_longest(right.lines()) {
            let (left, right) = pair.or("", "");
            text += format!("  {} | {right}", TextAlign::Left.pad(left, column)).trim_end();
            text.push('\n');
        }
    }
    text
}

/// Describes a finding and how to replay it. `in_full` adds its evidence.
fn describe(out: &Output, finding: &AuditFinding, in_full: bool) -> String {
    let evidence = &finding.evidence;
    let mut text = format!("\n{}\n", out.paint(Style::Bold, &wording::title(finding)));
    text += &wrap(&Abbreviations::default().apply(&evidence.why), "  ");

    if in_full {
        text += &wrapped_row("seen", &wording::frequency(finding));
        text += &wrapped_row("scenario", &wording::steps(finding));
        for (index, lines) in evidence.recent_lines.iter().enumerate() {
            text += &row(if index == 0 { "ran before" } else { "" }, &escape(lines));
        }

        let mut log = &evidence.log[..];
        if let Some(stories) = &evidence.stories {
            text += &side_by_side(stories);
            // The log is left out if the two stories already show all of it.
            let is_shown = |line| stories.server.contains(line) || stories.baseline.contains(line);
            if log.iter().all(is_shown) {
                log = &[];
            }
        }
        for (index, line) in log.iter().enumerate() {
            text += &row(if index == 0 { "log" } else { "" }, &escape(line));
        }
    }

    match &finding.replay {
        Some(replay) => text += &format!("  {replay}\n"),
        None if in_full => {
            let run = format!("--seed {} {}", evidence.run_seed, evidence.options);
            text += &format!("  Replay this scenario with {run}:\n{}", evidence.text());
        }
        None => {}
    }
    text
}
