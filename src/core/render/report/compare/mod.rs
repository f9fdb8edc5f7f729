//! The document of `rebound compare`.

mod differences;
mod over_time;
mod variants;
mod versions;

use rebound_batch::compare::CompareReport;

use crate::output::ReportView;
use crate::render::document::Document;
use crate::render::text::comparison;

/// `warnings` has a list for each scenario, or is empty.
pub fn document(view: ReportView, report: &CompareReport, warnings: &[Vec<String>]) -> Document {
    match &report.variants {
        Some(variants) => variants::document(view, report, variants, warnings),
        None => versions::document(view, report, warnings),
    }
}

pub fn title(report: &CompareReport) -> String {
    match &report.scenarios[..] {
        _ if report.variants.is_some() => comparison::variants::title(report),
        [only] => format!(
            "{}: versions compared over seeds {}",
            only.scenario, report.seeds
        ),
        _ => format!("Versions compared over seeds {}", report.seeds),
    }
}
