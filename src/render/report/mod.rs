//! Self-contained HTML pages for a run, a sweep, a comparison, a check or an audit, and their index.

pub mod assets;
mod audit;
mod audit_diagram;
mod baseline;
pub mod benchmark;
mod check;
pub mod command_line;
mod commands_over_time;
mod compare;
mod document;
mod fix;
pub mod index;
pub mod metadata;
pub mod on_request;
pub mod run;
mod suite;
mod sweep;
pub mod trial;

use rebound_batch::baseline::FindingWithStatus;
use rebound_batch::verify::RunSpec;
use rebound_view::TimeWindow;

use crate::exit::Failure;
use crate::render::html;
use crate::render::text::format::model_notice;
pub use check::check_heading;
pub use document::{ReportDocument, ReportPageKind};
use metadata::ReportIndexColumns;
pub use sweep::SweepWithFix;

/// Runs `case` and returns its document, with a diagram of the whole run.
///
/// # Errors
/// If the model panics.
pub fn of_run(case: &RunSpec) -> Result<ReportDocument, Failure> {
    let whole = TimeWindow {
        from: 0,
        until: None,
    };
    Ok(ReportDocument::Run(Box::new(run::capture(case, whole)?)))
}

/// Renders `document` as HTML. `followed` has the status of its findings relative to earlier
/// reports.
pub fn page(document: &ReportDocument, followed: &[FindingWithStatus]) -> String {
    let page = match document {
        ReportDocument::Run(report) => run::page(report, followed),
        ReportDocument::SideBySide(runs) => run::side_by_side_page(runs),
        ReportDocument::Sweep(report, fix) => sweep::page(report, fix.as_deref(), followed),
        ReportDocument::Compare(report) => compare::page(report),
        ReportDocument::Test(report) => suite::page(report),
        ReportDocument::Audit(report) => audit::page(report),
        ReportDocument::Check(report) => check::page(report),
    };
    let page = match model_notice(document.model()) {
        Some(notice) => html::with_notice(&page, &format!("This result {notice}.")),
        None => page,
    };
    ReportIndexColumns::of(document).insert_into(&page)
}
