//! The report of `rebound test` in a terminal. Without `--verbose`, it is about one screen long.

use std::cmp::Reverse;
use std::path::PathBuf;

use itertools::Itertools;
use rebound_cli::output::ReportView;
use rebound_cli::render::document::{Document, gap, line, lines, title, wide_paragraph};
use rebound_cli::render::text::row::SharedExplanation;
use rebound_cli::render::text::summary::{OneScreenReport, PartRank};
use rebound_cli::render::text::trial::TrialTable;
use rebound_cli::render::text::{exchange, executions, recipe, trial, width};
use rebound_real_jobs::program_test::TestReport;
use rebound_sim::results::Verdict;
use rebound_sim::scenario::{escape, shell_path};

use super::suite::{self, ExplanationDetail};
use super::suite_coverage;

/// The most lines of a test that does not pass, without `--verbose`.
const MAX_LINES: usize = 50;

/// The verdict comes first, and again after a blank line at the end.
const VERDICT_LINES: usize = 3;

/// The commands that a report offers after its findings.
#[derive(Default)]
pub struct NextSteps {
    /// The text that offers a baseline.
    pub baseline: Option<String>,
    pub saved_result: Option<PathBuf>,
}

/// Returns the verdict and the table and, unless the output is quiet, the causes, the notes and the
/// `next` steps.
pub fn document(view: ReportView, report: &TestReport, next: &NextSteps) -> Document {
    let verdict = title(suite::verdict_line(report));
    if view.is_quiet {
        return verdict + body(view, report, next, usize::MAX).whole();
    }
    if view.is_verbose || report.verdict == Verdict::Clean {
        return trial::between_verdicts(
            view,
            verdict,
            body(view, report, next, usize::MAX).whole(),
        );
    }

    // The table loses rows only if the report is too long without any optional part.
    let room = MAX_LINES - VERDICT_LINES;
    let fit = |rows| body(view, report, next, rows).fit(room, width::table());
    let mut rows = report.results().count();
    let mut text = fit(rows);
    while text.text(view).lines().count() > room && rows > 1 {
        rows -= 1;
        text = fit(rows);
    }
    trial::between_verdicts(view, verdict, text)
}

/// Returns all that follows the verdict. The table has the worst `max_rows` rows.
fn body(
    view: ReportView,
    report: &TestReport,
    next: &NextSteps,
    max_rows: usize,
) -> OneScreenReport {
    let detail = if view.is_verbose {
        ExplanationDetail::Verbose
    } else {
        ExplanationDetail::Brief
    };
    let tables = program_tables(report, detail);

    // The row of a failure names only its check, whereas that of a pass states its harm.
    let has_failed_row = report.results().any(|(_, row)| !row.failures.is_empty());
    let needs_headline = view.is_verbose || has_failed_row || report.verdict != Verdict::Clean;

    let mut layout = OneScreenReport::default();
    if needs_headline && let Some(harm) = suite::worst_harm(report) {
        layout.required(wide_paragraph(harm));
    }
    for change in suite::harm_changes(report) {
        layout.required(wide_paragraph(change));
    }
    if view.is_quiet || !suite::fails_only_for_bounces(report) {
        add_bounce(&mut layout, view, report);
    }
    layout.required(gap());
    layout.first_fitting(
        PartRank::Evidence,
        table_forms(view, report, detail, max_rows),
    );
    for text in suite::legend(report, detail) {
        layout.optional(PartRank::Remark, wide_paragraph(text).indented(2));
    }

    if view.is_quiet {
        return layout;
    }

    if view.is_verbose {
        layout.required(evidence(view, report, &tables));
    } else {
        add_causes(&mut layout, report, &tables);
    }
    if !view.is_verbose
        && let Some(path) = &next.saved_result
    {
        let path = shell_path(&path.to_string_lossy());
        layout.required(line(escape(&format!(
            "Details: rebound report --verbose {path}"
        ))));
    }
    layout.required(suite::contract(report));
    if let Some(offer) = &next.baseline {
        layout.required(gap() + lines(offer));
    }

    layout
}

/// Adds the cause of the worst bounce, whoever owns it.
fn add_bounce(layout: &mut OneScreenReport, view: ReportView, report: &TestReport) {
    if let Some(cause) = suite::bounce_cause(report) {
        layout.required(wide_paragraph(cause));
    }
    // The traffic of a test that does not pass is that of its worst cause.
    if !view.is_quiet
        && report.verdict == Verdict::Clean
        && let Some((_, finding)) = suite::worst_bounce(report)
        && let Some(found) = finding
            .diagnosis
            .as_ref()
            .and_then(|all| all.exchange.as_ref())
    {
        layout.optional(PartRank::Chart, exchange::quotation(found));
    }
}

/// Returns the table with the new messages of every row, and then with those of the worst row only.
fn table_forms(
    view: ReportView,
    report: &TestReport,
    detail: ExplanationDetail,
    max_rows: usize,
) -> Vec<Document> {
    let mut tables = program_tables(report, detail);
    let others = match &mut tables[..] {
        [only] => keep_worst_rows(only, max_rows),
        _ => Document::default(),
    };
    let full = results(view, report, &tables) + others.clone();

    for table in &mut tables {
        let rows = table.rows.iter_mut();
        for row in rows.sorted_by_key(|row| Reverse(row.severity)).skip(1) {
            row.new_output.clear();
        }
    }
    vec![full, results(view, report, &tables) + others]
}

/// Removes all other rows from a table, and returns lines that name them by their results.
fn keep_worst_rows(table: &mut TrialTable, max_rows: usize) -> Document {
    let worst_first = table.rows.iter().sorted_by_key(|row| Reverse(row.severity));
    let lesser = worst_first
        .skip(max_rows)
        .map(|row| row.name.clone())
        .collect_vec();
    let removed = table
        .rows
        .extract_if(.., |row| lesser.contains(&row.name))
        .collect_vec();

    let mut text = Document::default();
    for (tone, label) in [
        (Verdict::Flagged, "FAILED"),
        (Verdict::Inconclusive, "harm or no result"),
        (Verdict::Clean, "ok"),
    ] {
        let alike = removed.iter().filter(|row| row.tone == Some(tone));
        let names = alike.map(|row| &row.name).join(", ");
        if !names.is_empty() {
            text += wide_paragraph(format!("Also {label}: {names}"));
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
fn results(view: ReportView, report: &TestReport, tables: &[TrialTable]) -> Document {
    if let [only] = tables {
        return only.document(view);
    }

    let mut text = Document::from(suite::table_of_programs(report));
    for row in tables.iter().flat_map(|table| &table.rows) {
        let quotes = trial::quoted_output(row, view);
        if !quotes.is_empty() {
            text += line(format!("  New output of {}:", row.name)) + lines(quotes);
        }
    }
    text
}

/// Adds the worst cause of each program, the recipes, the warnings and the coverage.
fn add_causes(layout: &mut OneScreenReport, report: &TestReport, tables: &[TrialTable]) {
    for table in tables {
        SharedExplanation::add_briefly(&table.rows, layout);
    }
    for excerpt in report.recipes() {
        layout.first_fitting(PartRank::Outage, recipe::brief_forms(excerpt));
    }

    layout.required(gap());
    for excerpt in report.recipes() {
        if let Some(sentence) = &excerpt.older_version {
            layout.required(wide_paragraph(escape(sentence)));
        }
    }
    let warnings = suite::warnings(report);
    if !warnings.is_empty() {
        layout.optional(PartRank::Warning, wide_paragraph(warnings.join(" ")));
    }
    layout.required(wide_paragraph(suite_coverage::brief(report)));
}

/// Returns the account of each run, the programs' output and the recipes.
fn evidence(view: ReportView, report: &TestReport, tables: &[TrialTable]) -> Document {
    let notes = suite::notes(report);
    let mut text = gap() + wide_paragraph(notes.join(" "));
    for table in tables {
        text += SharedExplanation::sections(view, &table.rows);
    }

    for (program, result) in report.results() {
        if result.findings().next().is_none()
            && let Some(execution) = &result.execution
        {
            let name = format!("{} in {}", escape(&program.name), result.failover.name());
            text += executions::output_tail(&name, execution, true);
        }
    }

    text + recipe::sections(report.recipes())
}
