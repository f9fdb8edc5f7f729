//! Which client a view of a run shows first.

use rebound_sim::client::ClientId;
use rebound_sim::results::RunReport;
use rebound_sim::scenario::Names;

/// The first client that a finding of `report` names.
pub fn first_flagged(names: Names<'_>, report: &RunReport) -> Option<ClientId> {
    report.findings.iter().find_map(|finding| {
        // A report that was read from JSON has names only.
        let by_name = || names.client_named(finding.client.as_deref()?).ok();
        finding.client_id().or_else(by_name)
    })
}
