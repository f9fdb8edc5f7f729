//! The report of `rebound test` in a terminal. Without `--verbose`, it is about one screen long.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_batch::program_test::TestReport;
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;

use super::format::{in_verdict_colour, wrap};
use super::row::SharedExplanation;
use super::suite::{self, ExplanationDetail};
use super::summary::{OneScreenReport, PartRank};
use super::table::{AlignedTable, TextAlign};
use super::trial::TrialTable;
use super::{exchange, executions, recipe, trial, width};
use crate::output::Output;

/// The most lines of a test that does not pass, without `--verbose`.
const MAX_LINES: usize = 50;

/// The verdict comes first, and again after a blank line at the end.
const VERDICT_LINES: usize = 3;

/// Returns the verdict and the table and, unless the output is quiet, the causes, the notes and the
/// `offer` of a baseline.
pub fn text(out: &Output, report: &TestReport, offer: Option<&str>) -> String {
    let verdict = format!(
        "{}, {}",
        suite::title(report),
        in_verdict_colour(out, suite::tone(report), &suite::headline(report))
    );
    if out.quiet() {
        return format!(
            "{verdict}\n{}",
            body(out, report, None, usize::MAX).render(true)
        );
    }
    if out.verbose() || report.verdict == Verdict::Clean {
        let whole = body(out, report, offer, usize::MAX).render(true);
        return trial::between_verdicts(&verdict, &whole);
    }

    // The table loses rows only if the report is too long without any optional part.
    let room = MAX_LINES - VERDICT_LINES;
    let fit = |rows| body(out, report, offer, rows).fit(room, width::table());
    let mut rows = report.results().count();
    let mut text = fit(rows);
    while text.lines().count() > room && rows > 1 {
        rows -= 1;
        text = fit(rows);
    }
    trial::between_verdicts(&verdict, &text)
}

/// Returns all that follows the verdict. The table has the worst `max_rows` rows.
fn body(
    out: &Output,
    report: &TestReport,
    offer: Option<&str>,
    max_rows: usize,
) -> OneScreenReport {
    let detail = if out.verbose() {
        ExplanationDetail::Verbose
    } else {
        ExplanationDetail::Brief
    };
    let tables = program_tables(report, detail);

    // The row of a failure names only its check, whereas that of a pass states its harm.
    let has_failed_row = report.results().any(|(_, row)| !row.failures.is_empty());
    let needs_headline = out.verbose() || has_failed_row || report.verdict != Verdict::Clean;

    let mut layout = OneScreenReport::default();
    if needs_headline && let Some(harm) = suite::worst_harm(report) {
        layout.required(wrap(&harm, ""));
    }
    for change in suite::harm_changes(report) {
        layout.required(wrap(&change, ""));
    }
    if out.quiet() || !suite::fails_only_for_bounces(report) {
        add_bounce(&mut layout, out, report);
    }
    layout.required("\n");
    layout.first_fitting(
        PartRank::Evidence,
        table_forms(out, report, detail, max_rows),
    );
    for line in suite::legend(report, detail) {
        layout.optional(PartRank::Remark, wrap(&line, "  "));
    }

    if out.quiet() {
        return layout;
    }

    if out.verbose() {
        layout.required(evidence(out, report, &tables));
    } else {
        add_causes(&mut layout, out, report, &tables);
    }
    if let Some(offer) = offer {
        layout.required(format!("\n{offer}"));
    }

    layout
}

/// Adds the cause of the worst bounce, whoever owns it.
fn add_bounce(layout: &mut OneScreenReport, out: &Output, report: &TestReport) {
    if let Some(cause) = suite::bounce_cause(report) {
        layout.required(wrap(&cause, ""));
    }
    // The traffic of a test that does not pass is that of its worst cause.
    if !out.quiet()
        && report.verdict == Verdict::Clean
        && let Some((_, finding)) = suite::worst_bounce(report)
        && let Some(found) = finding
            .diagnosis
            .as_ref()
            .and_then(|all| all.exchange.as_ref())
    {
        layout.optional(PartRank::Chart, exchange::indented(found));
    }
}

/// Returns the table with the new messages of every row, and then with those of the worst row only.
fn table_forms(
    out: &Output,
    report: &TestReport,
    detail: ExplanationDetail,
    max_rows: usize,
) -> Vec<String> {
    let mut tables = program_tables(report, detail);
    let others = match &mut tables[..] {
        [only] => keep_worst_rows(only, max_rows),
        _ => String::new(),
    };
    let full = results(out, report, &tables) + &others;

    for table in &mut tables {
        let rows = table.rows.iter_mut();
        for row in rows.sorted_by_key(|row| Reverse(row.severity)).skip(1) {
            row.new_output.clear();
        }
    }
    vec![full, results(out, report, &tables) + &others]
}

/// Removes all other rows from a table, and returns lines that name them by their results.
fn keep_worst_rows(table: &mut TrialTable, max_rows: usize) -> String {
    let worst_first = table.rows.iter().sorted_by_key(|row| Reverse(row.severity));
    let lesser = worst_first
        .skip(max_rows)
        .map(|row| row.name.clone())
        .collect_vec();
    let removed = table
        .rows
        .extract_if(.., |row| lesser.contains(&row.name))
        .collect_vec();

    let mut text = String::new();
    for (tone, label) in [
        (Verdict::Flagged, "FAILED"),
        (Verdict::Inconclusive, "harm or no result"),
        (Verdict::Clean, "ok"),
    ] {
        let alike = removed.iter().filter(|row| row.tone == Some(tone));
        let names = alike.map(|row| &row.name).join(", ");
        if !names.is_empty() {
            text += &wrap(&format!("Also {label}: {names}"), "");
        }
    }
    text
}

fn program_tables(report: &TestReport, detail: ExplanationDetail) -> Vec<TrialTable> {
    let programs = report.programs.iter();
    programs
        .map(|program| suite::program_table(report, program, detail))
        .collect()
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

/// Adds the worst cause of each program, the recipes, the warnings and the coverage.
fn add_causes(
    layout: &mut OneScreenReport,
    out: &Output,
    report: &TestReport,
    tables: &[TrialTable],
) {
    for table in tables {
        SharedExplanation::add_briefly(&table.rows, out, layout);
    }
    for excerpt in report.recipes() {
        layout.first_fitting(PartRank::Outage, recipe::brief_forms(out, excerpt));
    }

    layout.required("\n");
    let warnings = suite::warnings(report);
    if !warnings.is_empty() {
        layout.optional(PartRank::Warning, wrap(&warnings.join(" "), ""));
    }
    layout.required(wrap(&suite::brief_coverage(report), ""));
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
