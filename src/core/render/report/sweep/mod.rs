//! The page of a sweep.

mod charts;
mod flagged_vs_clean;
mod json;

use rebound_advice::report::FindingFix;
use rebound_batch::baseline::FindingWithStatus;
use rebound_sim::results::SweepReport;

use crate::output::ReportView;
use crate::render::document::{Document, RichText, fact, heading, title};
use crate::render::html::{self, HtmlPage};
use crate::render::text::summary::OneScreenReport;
use crate::render::text::sweep::{SweepFigures, opening, requested_seeds, verdict};
use crate::render::text::{baseline, fix, programs};
pub use json::SweepWithFix;

/// Returns the page of a stored result, which explains its worst seed only by its main finding.
pub fn stored_page(
    report: &SweepReport,
    fix: Option<&FindingFix>,
    since: &[FindingWithStatus],
) -> HtmlPage {
    let view = ReportView::PAGE;
    let mut causes = opening(report, requested_seeds(report), None, None);
    if let Some(found) = &report.notable_runs.finding {
        let owner = found.owner.name();
        let why = format!("Seed {} (owner: {owner}): {}", found.seed, found.why);
        causes += fact(found.check.name(), why);
    }
    causes += fix.map(|fix| fix::section(view.brief(), fix));

    let figures = SweepFigures {
        report,
        requested_seeds: requested_seeds(report),
        since: baseline::section(since, &[]),
        speed: None,
        programs: Vec::new(),
    };
    let mut layout = OneScreenReport::default();
    figures.add_to(&mut layout, view);
    layout.required(programs::options(&report.overrides).map(|options| fact("programs", options)));
    page(report, causes + fix::next_command(fix), layout.whole())
}

/// Returns the page, with the `causes` and the `figures` that the terminal prints.
pub fn page(report: &SweepReport, causes: Document, figures: Document) -> HtmlPage {
    let name = format!(
        "{} under {}, seeds {}",
        report.scenario, report.version, report.seeds
    );
    let verdict = verdict(report);
    let mut body = title(RichText::from(&name) + ": " + RichText::verdict(verdict, verdict.name()));
    let map = report.detail.as_ref().map(|detail| &detail.redirects);
    body += causes + map.map(charts::redirects);
    body += heading("Figures") + charts::verdicts(report) + figures;
    body += flagged_vs_clean::section(report);
    body += match &report.detail {
        Some(detail) => charts::chains(report, detail) + charts::outages(report, detail),
        None => charts::without_detail(report),
    };

    HtmlPage {
        data: map.and_then(|map| charts::map_data(report, map)),
        ..html::page(name, body)
    }
}
