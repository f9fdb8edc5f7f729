//! The HTML page of a sweep.

mod charts;
mod flagged_vs_clean;
mod json;
mod summary;

use rebound_advice::report::FindingFix;
use rebound_batch::baseline::FindingWithStatus;
use rebound_sim::results::SweepReport;

use super::{assets, baseline, fix};
use crate::render::html;
use crate::render::text::summary::worst_seed;
pub use json::SweepWithFix;
pub use summary::verdict;

/// Renders the page.
pub fn page(report: &SweepReport, fix: Option<&FindingFix>, since: &[FindingWithStatus]) -> String {
    let spread = match &report.detail {
        Some(detail) => [
            charts::outages(report, detail),
            charts::redirects(&detail.redirects),
        ]
        .into_iter()
        .collect(),
        None => charts::without_detail(report),
    };
    let worst_seed = worst_seed::of_sweep(report, None).map(|seed| seed.to_string());
    let body = [
        summary::heading(report),
        summary::notable(report, worst_seed.as_deref()),
        fix.map(fix::section).unwrap_or_default(),
        baseline::section(since),
        charts::verdicts(report),
        summary::findings(report),
        summary::worst(report),
        summary::flagged_seeds(report),
        flagged_vs_clean::section(report),
        charts::chains(report),
        spread,
        html::section("Totals", &summary::facts(report, report.notable_runs.harm)),
    ];

    let map = report.detail.as_ref().map(|detail| &detail.redirects);
    let data = map.and_then(|map| charts::map_data(report, map));
    assets::page(&summary::title(report), body, data)
}
