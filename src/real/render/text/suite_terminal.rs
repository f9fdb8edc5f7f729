//! The report of `rebound test` in a terminal. Without `--verbose`, it has each cause once.

use std::cmp::Reverse;
use std::path::PathBuf;

use itertools::Itertools;
use rebound_cli::output::ReportView;
use rebound_cli::render::document::{Document, gap, line, lines, title, wide_paragraph};
use rebound_cli::render::text::row::SharedExplanation;
use rebound_cli::render::text::summary::{OneScreenReport, PartRank};
use rebound_cli::render::text::trial::TrialTable;
use rebound_cli::render::text::{executions, recipe, trial, width};
use rebound_real_jobs::program_test::TestReport;
use rebound_sim::results::Verdict;
use rebound_sim::scenario::{escape, shell_path};

use super::suite::{self, ExplanationDetail};
use super::suite_coverage;

/// The lines up to which a test that does not pass gets optional parts, apart from its further causes.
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
    let body = body(view, report, next);
    if view.is_quiet {
        return verdict + body.whole();
    }

    let text = if view.is_verbose || report.verdict == Verdict::Clean {
        body.whole()
    } else {
        body.fit(MAX_LINES - VERDICT_LINES, width::table())
    };
    trial::between_verdicts(view, verdict, text)
}

/// Returns all that follows the verdict.
fn body(view: ReportView, report: &TestReport, next: &NextSteps) -> OneScreenReport {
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
    layout.required(suite::bounce_cause(report).map(wide_paragraph));
    layout.required(gap());
    layout.first_fitting(PartRank::Evidence, table_forms(view, report, detail));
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

/// Returns the table with the new messages of every row, and then with those of the worst row only.
fn table_forms(view: ReportView, report: &TestReport, detail: ExplanationDetail) -> Vec<Document> {
    let mut tables = program_tables(report, detail);
    let full = results(view, report, &tables);

    for table in &mut tables {
        let rows = table.rows.iter_mut();
        for row in rows.sorted_by_key(|row| Reverse(row.severity)).skip(1) {
            row.new_output.clear();
        }
    }
    vec![full, results(view, report, &tables)]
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

/// Adds the causes of each program, the recipes, the warnings and the coverage.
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

    text + suite::recipes(report)
}
