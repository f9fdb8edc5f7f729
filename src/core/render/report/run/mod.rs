//! The page of a run: the terminal's first screen, the charts, the findings and the timeline.

mod capture;
mod excerpt;
mod logs;
mod overview;
mod side_by_side;
mod timeline;

pub use capture::{RunPageCollector, RunPageData, capture, capture_verified};
pub use excerpt::excerpt;
pub use side_by_side::{SideBySideRuns, page as side_by_side_page};

use rebound_batch::baseline::FindingWithStatus;

use self::capture::RunPageDetails;
use crate::output::ReportView;
use crate::render::document::{Document, heading, paragraph, title};
use crate::render::html::HtmlPage;
use crate::render::text::summary::{OneScreenReport, bounces};
use crate::render::text::{baseline, format, root_cause, run};

const VIEW: ReportView = ReportView::PAGE;

pub fn page(data: &RunPageData, since: &[FindingWithStatus]) -> HtmlPage {
    let report = &data.report;
    let context = data.context();
    // A stored result that could not be run again has no details.
    let details = data.details.as_ref().ok();

    let mut body = Document::from(details.map(|_| timeline::skip_link()));
    body += title(run::verdict_line(report)) + overview::render(data);
    body += baseline::section(since, &[]);
    let next = details.and_then(|details| details.next.clone());
    body += (run::next_commands(VIEW, report, &context) + next).below(heading("Next"));
    body += details.map(scenario_section);
    body += details.map(|details| overview::story(&details.story));

    let mut outages = OneScreenReport::default();
    context.causes(VIEW, report).add_outages(&mut outages, true);
    body += outages.render(VIEW).below(heading("Outages"));
    body += bounces::table(report, details.is_some()).below(heading("Bounced clients"));
    if let Some(cause) = &data.cause {
        body += heading(format!("Cause of {}", cause.same)) + root_cause::statements(cause);
    }

    body += timeline::section(data);
    body += heading("Findings")
        + report
            .findings
            .is_empty()
            .then(|| paragraph("No check found anything."));
    body += run::list_findings(&context.causes(VIEW, report), details.is_some());
    body += details.map(|details| details.logs.section());
    body += figures(data).folded("Figures and hashes");

    let timelines = details.map(|details| (&*report.version, &details.timeline));
    timeline::page(format::run_title(report), body, timelines.into_iter())
}

/// Returns the scenario's description and source.
fn scenario_section(details: &RunPageDetails) -> Document {
    let source = details
        .source
        .as_ref()
        .map(|source| paragraph(source).folded("Source"));
    let about = Document::from(details.description.as_ref().map(paragraph)) + source;
    about.below(heading("Scenario"))
}

fn figures(data: &RunPageData) -> Document {
    let mut layout = OneScreenReport::default();
    run::add_figures(&mut layout, VIEW, &data.report, &data.context());
    layout.render(VIEW)
}
