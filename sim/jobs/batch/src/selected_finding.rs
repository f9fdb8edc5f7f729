//! The finding that a command examines if a run has several.

use rebound_sim::results::{CheckId, Finding, FindingIdentity, RunReport};

use crate::error::Error;

/// Returns the most harmful finding of `check`, or else of any check that is not inconclusive. Of
/// several that are alike, it returns the earliest, which needs the shortest run.
pub(crate) fn select_finding(
    report: &RunReport,
    check: Option<CheckId>,
) -> Result<&Finding, Error> {
    let is_meant = |finding: &&Finding| match check {
        Some(check) => finding.check == check,
        None => !finding.check.is_inconclusive(),
    };
    let worst = report.worst_first().into_iter().find(is_meant);
    let earliest = worst.and_then(|worst| FindingIdentity::of(worst).find(report));
    earliest.ok_or_else(|| {
        let found: Vec<&str> = report.found().collect();
        let run = format!(
            "seed {} of {} under {}",
            report.seed, report.scenario, report.version
        );
        Error::Input(match (check, found.is_empty()) {
            (_, true) => format!("{run} is clean: it has no finding"),
            (Some(check), false) => {
                format!(
                    "{run} has no finding of {}: expected {}",
                    check.name(),
                    found.join(" or ")
                )
            }
            (None, false) => format!("{run} was stopped before it had a finding"),
        })
    })
}
