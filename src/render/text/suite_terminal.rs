//! The report of `rebound test` in a terminal. Without `--verbose`, it is about one screen long.

use itertools::Itertools;
use rebound_batch::program_test::TestReport;
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;

use super::format::{in_verdict_colour, wrap};
use super::row::SharedExplanation;
use super::suite::{self, ExplanationDetail};
use super::table::{AlignedTable, TextAlign};
use super::trial::TrialTable;
use super::{executions, recipe, trial, width};
use crate::output::Output;

/// Returns the verdict and the table and, unless the output is quiet, the causes, the notes and the
/// `offer` of a baseline.
pub fn text(out: &Output, report: &TestReport, offer: Option<&str>) -> String {
    let verdict = format!(
        "{}, {}",
        suite::title(report),
        in_verdict_colour(out, suite::tone(report), &suite::headline(report))
    );
    let detail = if out.verbose() {
        ExplanationDetail::Verbose
    } else {
        ExplanationDetail::Brief
    };
    let tables = report
        .programs
        .iter()
        .map(|program| suite::program_table(report, program, detail))
        .collect_vec();

    // The row of a failure names only its check, whereas that of a pass states its harm.
    let has_failed_row = report.results().any(|(_, row)| !row.failures.is_empty());
    let needs_headline = out.verbose() || has_failed_row || report.verdict != Verdict::Clean;

    let mut text = String::new();
    if needs_headline && let Some(harm) = suite::worst_harm(report) {
        text += &wrap(&harm, "");
    }
    for change in suite::harm_changes(report) {
        text += &wrap(&change, "");
    }
    let explains_bounce_below = !out.quiet() && suite::fails_only_for_bounces(report);
    if !explains_bounce_below && let Some(cause) = suite::bounce_cause(report) {
        text += &wrap(&cause, "");
    }
    text.push('\n');
    text += &results(out, report, &tables);
    for line in suite::legend(report, detail) {
        text += &wrap(&line, "  ");
    }

    if out.quiet() {
        return format!("{verdict}\n{text}");
    }

    if out.verbose() {
        text += &evidence(out, report, &tables);
    } else {
        text += &causes(out, report, &tables);
    }
    if let Some(offer) = offer {
        text += &format!("\n{offer}");
    }
    trial::between_verdicts(&verdict, &text)
}

/// Returns the table. Several programs have one column each, so their messages follow it.
fn results(out: &Output, report: &TestReport, tables: &[TrialTable]) -> String {
    if let [only] = tables {
        return only.text(out);
    }

    let mut aligned = AlignedTable::new(0, vec![TextAlign::Left; tables.len() + 1]);
    for row in suite::table(report) {
        aligned.push(row);
    }
    let mut text = aligned.render_split(out, width::table());

    for row in tables.iter().flat_map(|table| &table.rows) {
        let quotes = trial::quoted_output(row, out);
        if !quotes.is_empty() {
            text += &format!("  New output of {}:\n{quotes}", row.name);
        }
    }
    text
}

/// Returns the worst cause of each program, the recipes, the warnings and the coverage.
fn causes(out: &Output, report: &TestReport, tables: &[TrialTable]) -> String {
    let mut text = String::new();
    for table in tables {
        text += &SharedExplanation::brief_text_of(&table.rows, out);
    }

    for excerpt in report.recipes() {
        text += &recipe::brief_text(out, excerpt);
    }

    text.push('\n');
    let warnings = suite::warnings(report);
    if !warnings.is_empty() {
        text += &wrap(&warnings.join(" "), "");
    }
    text + &wrap(&suite::brief_coverage(report), "")
}

/// Returns the account of each run, the programs' output and the recipes.
fn evidence(out: &Output, report: &TestReport, tables: &[TrialTable]) -> String {
    let notes = suite::notes(report);
    let mut text = format!("\n{}", wrap(&notes.join(" "), ""));
    for table in tables {
        text += &SharedExplanation::text_of(&table.rows, out);
    }

    for (program, result) in report.results() {
        if result.findings().next().is_none()
            && let Some(execution) = &result.execution
        {
            let name = format!("{} in {}", escape(&program.name), result.failover.name());
            text += &executions::output_tail(&name, execution, true);
        }
    }

    text + &recipe::text(out, report.recipes())
}
