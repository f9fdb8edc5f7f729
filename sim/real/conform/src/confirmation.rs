//! Decides whether real servers confirm or refute the violations found in the model.

use std::collections::BTreeMap;

use rebound_sim::results::{CheckId, RunReport, can_judge};
use rebound_sim::scenario::Plan;
use schemars::JsonSchema;
use serde::Serialize;

use crate::virtual_time::ComparedRunMetrics;

/// The verdict of real servers on a finding of the model.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FindingConfirmation {
    /// The real servers have the finding too.
    Confirmed,
    /// The real servers do not have the finding.
    Refuted,
    /// The finding cannot be observed from outside the servers.
    CannotBeJudged,
}

/// One check's findings in a model run, with the verdict of real servers.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct FindingsWithLiveVerdict {
    /// The check.
    pub check: CheckId,
    /// The verdict of the real servers.
    pub verdict: FindingConfirmation,
    /// The number of findings in the model, and the first of them.
    pub model: String,
    /// The result on the real servers, or the reason that it cannot be observed.
    pub seen: String,
}

/// Judges the model's findings by runs of real servers in virtual time. One run confirms a finding.
pub fn judge_findings_by_runs(
    model: &RunReport,
    plan: &Plan,
    real: &[ComparedRunMetrics],
) -> Vec<FindingsWithLiveVerdict> {
    judge_each(model, |check| {
        if !can_judge(plan, check) {
            let why = "cannot be observed from outside a server";
            return (FindingConfirmation::CannotBeJudged, why.to_owned());
        }
        let found: Vec<_> = real.iter().filter_map(|run| run.findings(check)).collect();
        let runs = format!("in {} of {} runs", found.len(), real.len());
        match found.first() {
            Some((total, first)) => (
                FindingConfirmation::Confirmed,
                format!("{runs}; {total} in one, the first: {first}"),
            ),
            None => (FindingConfirmation::Refuted, runs),
        }
    })
}

/// Asks `verdict` about each check that has findings in the model's run.
pub fn judge_each(
    model: &RunReport,
    verdict: impl Fn(CheckId) -> (FindingConfirmation, String),
) -> Vec<FindingsWithLiveVerdict> {
    let mut found = Vec::new();
    let totals: &BTreeMap<String, u64> = &model.findings_total;
    for check in CheckId::ALL {
        // A doubt about the model's run is nothing that servers could confirm or refute.
        if check == CheckId::NotJudged {
            continue;
        }
        let Some(total) = totals.get(check.name()) else {
            continue;
        };
        let first = model.findings.iter().find(|finding| finding.check == check);
        let first = first.map_or("", |finding| finding.why.as_str());
        let (verdict, seen) = verdict(check);
        found.push(FindingsWithLiveVerdict {
            check,
            verdict,
            model: format!("{total}, the first: {first}"),
            seen,
        });
    }
    found
}
