//! Decides whether a run on real servers confirms or refutes the violations found in the model.

use std::collections::BTreeMap;

use rebound_sim::results::{CheckId, RunReport, can_judge};
use rebound_sim::scenario::Plan;
use schemars::JsonSchema;
use serde::Serialize;

use super::drive::LiveRunResult;
use super::error::LiveError;
use crate::agreement::{ComparedAspect, compared_aspect, mismatch_at};
use crate::observe::findings::{LiveFindings, check_live_support};
use crate::recording::to_millis;
use crate::virtual_time::ComparedRunMetrics;

/// The verdict of real servers on a finding of the model.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename = "Verdict", rename_all = "kebab-case")]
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
#[serde(rename = "FindingJudged")]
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

/// Returns a verdict for each check that has findings in the model's run.
pub fn judge_findings(model: &RunReport, live: &LiveFindings) -> Vec<FindingsWithLiveVerdict> {
    judge_each(model, |check| verdict(check, live))
}

/// Like [`judge_findings`], for runs of real servers in virtual time. One run confirms a finding.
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

fn judge_each(
    model: &RunReport,
    verdict: impl Fn(CheckId) -> (FindingConfirmation, String),
) -> Vec<FindingsWithLiveVerdict> {
    let mut found = Vec::new();
    let totals: &BTreeMap<String, u64> = &model.findings_total;
    for check in CheckId::ALL {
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

fn verdict(check: CheckId, live: &LiveFindings) -> (FindingConfirmation, String) {
    if let Err(why) = check_live_support(check) {
        return (FindingConfirmation::CannotBeJudged, why.to_owned());
    }
    match live.totals.get(&check) {
        Some(total) => {
            let first = live.found.iter().find(|found| found.cause.check() == check);
            let first = first.map_or("", |found| found.why.as_str());
            (
                FindingConfirmation::Confirmed,
                format!("{total}, the first: {first}"),
            )
        }
        // Later writes to the same keys can hide a lost write.
        None if check == CheckId::LostWrite => (
            FindingConfirmation::CannotBeJudged,
            "no key's final value proves a lost write".to_owned(),
        ),
        None => (FindingConfirmation::Refuted, "no finding".to_owned()),
    }
}

/// Checks that the model has an equivalent for every reply of the real servers.
pub fn check_replies(run: &LiveRunResult) -> Vec<ComparedAspect> {
    let unknown = run.unknown.iter();
    let unknown = unknown.map(|(at, what)| mismatch_at(to_millis(*at), what, "has no such reply"));
    vec![compared_aspect("replies known to the model", 1, unknown)]
}

/// Returns the difference for a run that a server's exit or hang has ended. The model's servers do
/// neither.
pub fn aborted_run(error: &LiveError) -> ComparedAspect {
    let differences = [mismatch_at(0.0, error.to_string(), "they do")];
    compared_aspect("whether the servers run to the end", 1, differences)
}
