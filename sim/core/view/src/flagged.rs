//! Selects the finding and the client that a view shows by default.

use rebound_sim::client::ClientId;
use rebound_sim::results::{CheckId, Finding, RunReport};
use rebound_sim::scenario::DisplayNames;

/// Returns the first client that a finding of `report` names.
pub fn first_flagged(names: DisplayNames<'_>, report: &RunReport) -> Option<ClientId> {
    report.findings.iter().find_map(|finding| {
        // A report read from JSON has client names but no IDs.
        let by_name = || names.client_named(finding.client.as_deref()?).ok();
        finding.client_id().or_else(by_name)
    })
}

/// Returns the finding that a report leads with: a program's failure, or else the most harmful one.
pub fn main_finding(report: &RunReport) -> Option<&Finding> {
    let mut findings = report.findings.iter();
    let failure = findings.find(|finding| finding.check == CheckId::ProgramFailed);
    failure.or_else(|| report.main_finding())
}
