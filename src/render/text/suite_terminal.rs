//! The report of `rebound test` in a terminal. Without `--verbose`, it is about one screen long.

use itertools::Itertools;
use rebound_batch::program_test::TestReport;
use rebound_sim::scenario::escape;
use rebound_trial::judge::TrialResult;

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

    let mut text = suite::worst_harm(report).map_or(String::new(), |harm| wrap(&harm, ""));
    for change in suite::harm_changes(report) {
        text += &wrap(&change, "");
    }
    text.push('\n');
    text += &results(out, report, &tables);
    for line in suite::legend(report) {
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

/// Returns a few lines for each distinct cause, the options that address them, and the notes.
fn causes(out: &Output, report: &TestReport, tables: &[TrialTable]) -> String {
    let mut text = String::new();
    for table in tables {
        text += &SharedExplanation::brief_text_of(&table.rows, out);
    }

    for excerpt in report.recipes() {
        text += &recipe::brief_text(out, excerpt);
    }

    let mut notes = suite::notes(report, ExplanationDetail::Brief);
    if report
        .results()
        .any(|(_, row)| row.result() != TrialResult::Ok)
    {
        let pointer = "--verbose and --html add the evidence, and the commands of each row.";
        notes.push(pointer.to_owned());
    }
    text + "\n" + &wrap(&notes.join(" "), "")
}

/// Returns the account of each run, the programs' output and the recipes.
fn evidence(out: &Output, report: &TestReport, tables: &[TrialTable]) -> String {
    let mut text = String::new();
    if let Some(change) = suite::best_change(report) {
        text += &format!("\n{}", wrap(&change, ""));
    }

    let notes = suite::notes(report, ExplanationDetail::Verbose);
    text += &format!("\n{}", wrap(&notes.join(" "), ""));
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
