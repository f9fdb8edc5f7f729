//! Selects the finding that a view shows by default.

use rebound_sim::results::{CheckId, Finding, RunReport};

/// Returns the finding that a report leads with: a program's failure, or else the most harmful one.
pub fn main_finding(report: &RunReport) -> Option<&Finding> {
    let mut findings = report.findings.iter();
    let failure = findings.find(|finding| finding.check == CheckId::ProgramFailed);
    failure.or_else(|| report.main_finding())
}
