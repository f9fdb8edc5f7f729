//! Self-contained HTML pages for a run, a sweep, a comparison or a check, and their index.

pub mod check;
pub mod command_line;
pub mod compare;
mod document;
pub mod index;
pub mod metadata;
pub mod run;
mod sweep;
pub mod trial;

use rebound_batch::baseline::FindingWithStatus;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::SweepReport;
use rebound_view::TimeWindow;

use crate::exit::Failure;
use crate::output::ReportView;
use crate::render::document::{Document, paragraph};
use crate::render::html::{self, HtmlPage};
use crate::render::text::format::model_notice;
pub use document::{PartDocument, ReportDocument, ReportPageKind};
use metadata::ReportIndexColumns;
pub use sweep::SweepWithFix;

/// Runs `case` and returns its document, with a diagram of the whole run.
///
/// # Errors
/// If the model panics.
pub fn of_run(case: &RunSpec) -> Result<ReportDocument, Failure> {
    let run = run::capture(case, TimeWindow::WHOLE)?;
    Ok(ReportDocument::Run(Box::new(run)))
}

/// Renders `document` as HTML. `followed` has the status of its findings relative to earlier
/// reports.
pub fn page(document: &ReportDocument, followed: &[FindingWithStatus]) -> String {
    finish(document, unfinished_page(document, followed))
}

/// Returns the page that [`finish`] completes.
pub fn unfinished_page(document: &ReportDocument, followed: &[FindingWithStatus]) -> HtmlPage {
    let view = ReportView::PAGE;
    match document {
        ReportDocument::Run(report) => run::page(report, followed),
        ReportDocument::SideBySide(runs) => run::side_by_side_page(runs),
        ReportDocument::Sweep(report, fix) => sweep::stored_page(report, fix.as_deref(), followed),
        ReportDocument::Compare(report) => {
            html::page(compare::title(report), compare::document(view, report, &[]))
        }
        ReportDocument::OfPart(document) => document.page(),
        ReportDocument::Check(report, advice) => check::page(report, advice),
    }
}

/// Renders the page of a sweep, with the `causes` and the `figures` that the terminal prints.
pub fn sweep_page(report: &SweepReport, causes: Document, figures: Document) -> String {
    let page = sweep::page(report, causes, figures);
    finish(&ReportDocument::Sweep(Box::new(report.clone()), None), page)
}

/// Renders the `page` of `document`, with the metadata for an index.
pub fn finish(document: &ReportDocument, mut page: HtmlPage) -> String {
    page.body = model_note(document.model()) + page.body;
    page.metadata = Some(ReportIndexColumns::of(document).to_json());
    page.render()
}

/// Returns the note on a result of another model version.
pub fn model_note(model: &str) -> Document {
    let note = model_notice(model).map(|notice| paragraph(format!("This result {notice}.")));
    Document::from(note).classed("note")
}
