//! Decides whether a live run confirms or refutes the violations found in the model.

use rebound_conform::agreement::{ComparedAspect, compared_aspect, mismatch_at};
use rebound_conform::confirmation::{FindingConfirmation, FindingsWithLiveVerdict, judge_each};
use rebound_sim::results::{CheckId, RunReport};

use super::drive::LiveRunResult;
use super::error::LiveError;
use crate::observe::findings::{LiveFindings, check_live_support};
use crate::recording::to_millis;

/// Returns a verdict for each check that has findings in the model's run.
pub fn judge_findings(model: &RunReport, live: &LiveFindings) -> Vec<FindingsWithLiveVerdict> {
    judge_each(model, |check| verdict(check, live))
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
