//! The table of `test`, `drill` and the benchmark, with its explanations.

use std::cmp::Reverse;

use itertools::Itertools;
use maud::html;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;

use super::run;
use crate::interrupts::interrupted;
use crate::output::ReportView;
use crate::render::ci::CiReport;
use crate::render::document::html::prose;
use crate::render::document::{Document, figure, heading, lines, paragraph};
use crate::render::text::format::count;
use crate::render::text::row::{RowFact, SharedExplanation, TrialRow};
use crate::render::text::trial::TrialTable;

/// Executes a run of `row` again for its chart and its diagram, unless the user has pressed Ctrl-C.
pub fn chart(case: Option<&RunSpec>, row: &TrialRow) -> Document {
    match case {
        Some(case) if !interrupted() => run::excerpt(case, row.tone)
            .unwrap_or_else(|why| paragraph(format!("This run has no chart: {}", why.message))),
        _ => Document::default(),
    }
}

/// Returns the table with its explanations. Only a page asks for the `details` of each row's index.
pub fn table(
    view: ReportView,
    table: &TrialTable,
    details: impl Fn(usize) -> Document,
) -> Document {
    table_below_causes(view, table, details, |_| false)
}

/// Like [`table`], but a page repeats no cause that it has already explained.
pub fn table_below_causes(
    view: ReportView,
    table: &TrialTable,
    details: impl Fn(usize) -> Document,
    is_explained: impl Fn(&TrialRow) -> bool,
) -> Document {
    if view.is_page() {
        return opening_rows(table, details, is_explained);
    } else if view.is_terminal() {
        return table.document(view) + SharedExplanation::sections(view, &table.rows);
    }

    let groups = SharedExplanation::group(&table.rows, |_| true);
    let explained = groups.iter().take(CiReport::MAX_EXPLAINED);
    let mut summary = table.document(view)
        + explained
            .map(SharedExplanation::section)
            .collect::<Document>();
    if let omitted @ 1.. = groups.len().saturating_sub(CiReport::MAX_EXPLAINED) {
        summary += paragraph(format!(
            "… and {}.",
            count(omitted as u64, "more explanation")
        ));
    }

    let mut quotes = table
        .rows
        .iter()
        .flat_map(|row| row.quotes().map(|quote| format!("{}: {quote}", row.name)));
    summary + lines(quotes.join("\n")).below(heading("New output"))
}

/// Returns the reason that a closed row shows, or names the row above it that has the same cause.
fn preview<'a>(row: &TrialRow, mut above: impl Iterator<Item = &'a TrialRow>) -> Option<String> {
    let explanation = row.explanations.first()?;
    let reason = explanation.reasons.first()?;

    let is_shareable = explanation.cause.is_some() && reason.kind.is_some();
    let same = above.find(|other| {
        let first = other.explanations.first();
        first.is_some_and(|first| first.cause == explanation.cause)
    });
    Some(match same {
        Some(other) if is_shareable => format!("The same cause as in {}.", other.name),
        Some(_) | None => reason.why.clone(),
    })
}

/// Renders rows that open to show their facts and `details`. The worst comes first, and is open if
/// it has a cause. An outage without an end has a full, hatched bar.
fn opening_rows(
    table: &TrialTable,
    details: impl Fn(usize) -> Document,
    is_explained: impl Fn(&TrialRow) -> bool,
) -> Document {
    let lengths = table.rows.iter().filter_map(|row| row.outage?.known_ns());
    let longest = lengths.fold(1, u64::max) as f64;
    let sorted = table
        .rows
        .iter()
        .enumerate()
        .sorted_by_key(|(_, row)| Reverse(row.severity));
    let sorted = sorted.collect_vec();

    let rows = sorted.iter().enumerate().map(|(place, &(index, row))| {
        let tone = row.tone.map_or("neutral", Verdict::name);
        let reason = if is_explained(row) || row.tone == Some(Verdict::Clean) {
            None
        } else {
            preview(row, sorted[..place].iter().map(|(_, above)| *above))
        };
        let bar = match row.outage.map(|outage| outage.known_ns()) {
            Some(Some(nanos)) => html! { span.bar style=(format!("width:{:.1}%", nanos as f64 / longest * 100.0)) {} },
            Some(None) => html! { span.bar.endless {} },
            None => html! {},
        };
        let facts: Document = row.facts().iter().map(RowFact::document).collect();

        figure(html! {
            details class={ "trial is-" (tone) } open[place == 0 && reason.is_some()] {
                summary {
                    span.subject { b { (escape(&row.name)) } " " span class={ "verdict " (tone) } { (escape(&row.result)) } }
                    @for (column, cell) in row.figures.iter().enumerate() {
                        span.figure {
                            small { (table.columns[column + 1]) } " " (cell)
                            @if column == table.bar { (bar) }
                        }
                    }
                    @if let Some(reason) = &reason { span.reason { (prose(reason)) } }
                }
                ((facts + details(index)).html())
            }
        })
    });
    rows.collect::<Document>().classed("trials")
}
