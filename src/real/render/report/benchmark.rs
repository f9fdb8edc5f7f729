//! The document of the benchmark of builds.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_cli::output::ReportView;
use rebound_cli::render::document::{
    Document, RichText, gap, heading, title, wide_paragraph, wide_paragraphs,
};
use rebound_cli::render::html;
use rebound_cli::render::html::chart::outage_strips;
use rebound_cli::render::report::trial;
use rebound_cli::render::text::row::{SharedExplanation, TrialRow};
use rebound_cli::render::text::trial::{TrialTable, between_verdicts};
use rebound_real_jobs::benchmark::{BenchmarkReport, BenchmarkRow, BuildComparison};
use rebound_trial::benchmark::RegressionCheck;

use crate::render::chart::phase_bars::phase_bars;
use crate::render::text::benchmark as words;
use crate::render::text::benchmark::sentences::headline;

const TITLE: &str = "Failover benchmark";

/// Returns a verdict and a table for each pair of builds.
pub fn document(view: ReportView, report: &BenchmarkReport) -> Document {
    let sections = report
        .comparisons
        .iter()
        .map(|comparison| section(view, report, comparison));
    title(TITLE).not_in_terminal() + Itertools::intersperse(sections, gap()).collect::<Document>()
}

pub fn page(report: &BenchmarkReport) -> String {
    html::page(TITLE, document(ReportView::PAGE, report)).render()
}

fn section(view: ReportView, report: &BenchmarkReport, comparison: &BuildComparison) -> Document {
    let table = words::table(comparison);
    let name = words::title(comparison);
    let verdict =
        |words: String| wide_paragraph(RichText::verdict(words::tone(comparison, &table), words));
    let headline = headline(comparison);
    let in_terminal = verdict(format!("{headline} ({name})"));
    let opening = (heading(name) + verdict(headline).classed("answer")).or_in_terminal(in_terminal);

    let mut body = wide_paragraph(words::totals(comparison));
    body += wide_paragraphs(words::reach::details(comparison));

    let legend = gap() + wide_paragraph(words::legend(report, comparison)).classed("note");
    if !view.is_terminal() {
        body += charts_and_table(view, comparison, &table) + legend;
    } else if view.is_quiet && report.check() == RegressionCheck::Passed {
        body += gap() + table.document(view);
    } else {
        body +=
            gap() + table.document(view) + legend + SharedExplanation::sections(view, &table.rows);
    }
    between_verdicts(view, opening, body)
}

/// The bars of a changed case stand above the table, and those of the others in their rows.
fn charts_and_table(
    view: ReportView,
    comparison: &BuildComparison,
    table: &TrialTable,
) -> Document {
    let rows = comparison.cases.iter().zip(&table.rows);
    let changed: Document = rows
        .filter(|(row, _)| words::is_notable(row))
        .sorted_by_key(|(row, shown)| {
            let size = row.result.mean_outage.map(|mean| mean.change_ns.abs());
            Reverse((shown.severity, size))
        })
        .map(|(row, shown)| phases(comparison, row, shown))
        .collect();

    let details = |index: usize| {
        let row = &comparison.cases[index];
        let bars = (!words::is_notable(row)).then(|| phases(comparison, row, &table.rows[index]));
        Document::from(bars) + distributions(comparison, row)
    };
    let bar_note = view
        .is_page()
        .then(|| wide_paragraph("The bar in a row is the second build's median.").classed("note"));
    changed + trial::table(view, table, details) + bar_note
}

/// Returns a chart of the outages in the seeds that were measured on both builds, if there are any.
fn distributions(comparison: &BuildComparison, row: &BenchmarkRow) -> Document {
    let labels = comparison.builds.each_ref().map(|build| &*build.label);
    let runs = row.result.runs.iter().zip(row.first_seed..);
    let seeds: Vec<_> = runs
        .filter_map(|([old, new], seed)| Some((seed, [old.sample()?, new.sample()?])))
        .collect();
    if seeds.is_empty() {
        return Document::default();
    }
    outage_strips(&row.case, &row.description, labels, &seeds)
}

fn phases(comparison: &BuildComparison, row: &BenchmarkRow, shown: &TrialRow) -> Document {
    if row.result.phases.is_empty() {
        return Document::default();
    }
    let labels = comparison.builds.each_ref().map(|build| &*build.label);
    phase_bars(&shown.name, &shown.result, labels, &row.result.phases)
}
