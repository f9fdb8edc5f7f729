//! The rules for regression entries whose real processes ran on the other architecture.
//!
//! Such a seed gives another run here. A finding of that run is real, but the lack of one says
//! nothing about the kept run. A kept test is judged as usual, because it places its fault at a
//! request, and so does not rely on the seed's timing.

use rebound_sim::results::{CheckOutcome, Verdict};

use super::execute::JudgedTask;
use super::file::RegressionEntry;

/// Limits the result of a seed to what its run can show, if `entry` is from the other architecture.
/// `found` is the entry that would expect that run.
pub(super) fn restrict(judged: &mut JudgedTask, entry: &RegressionEntry, found: &RegressionEntry) {
    let Some(mismatch) = entry.architecture_mismatch() else {
        return;
    };

    let item = &mut judged.result.item;
    let is_reproduced = entry.verdict == Verdict::Flagged && found.findings == entry.findings;
    let is_decided = match item.outcome {
        CheckOutcome::Passed | CheckOutcome::Drifted => is_reproduced,
        CheckOutcome::Failed => has_new_finding(entry, found),
        CheckOutcome::NotJudged => false,
    };

    item.found += &format!("; {mismatch}");
    if !is_decided {
        item.outcome = CheckOutcome::NotJudged;
    }
    // Keeping must not replace the kept run with an unrelated one.
    judged.kept = (item.outcome == CheckOutcome::Passed).then(|| entry.clone());
}

fn has_new_finding(entry: &RegressionEntry, found: &RegressionEntry) -> bool {
    let mut checks = found.findings.iter();
    let has_new_check =
        checks.any(|check| !check.is_inconclusive() && !entry.findings.contains(check));
    // An entry that names no crash site expects any.
    let has_new_crash = !entry.crashes.is_empty() && !found.crashes.is_subset(&entry.crashes);
    has_new_check || has_new_crash
}
