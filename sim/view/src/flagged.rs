//! Selects the client that a replay or a sequence diagram follows by default.

use rebound_sim::client::ClientId;
use rebound_sim::results::RunReport;
use rebound_sim::scenario::DisplayNames;

/// Returns the first client that a finding of `report` names.
pub fn first_flagged(names: DisplayNames<'_>, report: &RunReport) -> Option<ClientId> {
    report.findings.iter().find_map(|finding| {
        // A report read from JSON has client names but no IDs.
        let by_name = || names.client_named(finding.client.as_deref()?).ok();
        finding.client_id().or_else(by_name)
    })
}
