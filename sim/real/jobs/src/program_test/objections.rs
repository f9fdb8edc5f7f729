//! The reasons why a test may not pass, from which the judge derives its verdicts.

use rebound_trial::growth::HarmChangeStatus::Regressed;
use rebound_trial::judge::{Objection, ReasonKind, Tolerance, TrialResult, verdict};

use super::{BaselineFit, FailoverResult, FailureGrowth, TestReport};

impl FailoverResult {
    pub fn objections(&self) -> Vec<Objection> {
        let mut objections = Vec::new();

        // A failure that the baseline lacks has a growth too, which says whether it is chance.
        let has_baseline = self
            .baseline
            .is_some_and(|fit| fit != BaselineFit::LacksRow);
        objections.extend(Objection::of_result(self.result(), has_baseline));
        objections.extend(self.failure_growths.iter().map(FailureGrowth::objection));
        for change in &self.harm_changes {
            objections.extend(Objection::of_change(change.status));
        }

        if self.loses_old_data() {
            objections.push(Objection::OldDataLoss);
        }
        // A known failure excuses no doubt beside it.
        if !self.doubts.is_empty() || self.baseline.is_some_and(|fit| fit != BaselineFit::Whole) {
            objections.push(Objection::Doubt);
        }
        objections
    }

    /// Returns whether it has a loss of old data that `--accept` does not name.
    pub fn loses_old_data(&self) -> bool {
        let mut failures = self.failures.iter();
        failures.any(|failure| failure.kind() == Some(ReasonKind::OldDataLost))
    }

    /// Returns whether further seeds have confirmed that it is worse than its baseline.
    pub fn has_regressed(&self) -> bool {
        let of_harms = self.harm_changes.iter().map(|change| change.status);
        let of_failures = self.failure_growths.iter().map(|growth| growth.status);
        of_harms
            .chain(of_failures)
            .any(|status| status == Regressed)
    }

    pub(super) fn update_verdict(&mut self) {
        self.verdict = verdict(self.objections(), Tolerance::None);
        self.result = self.result.and(Some(self.result()));
    }
}

impl TestReport {
    /// Returns the objections to its rows, and to the test as a whole.
    pub fn objections(&self) -> Vec<Objection> {
        let mut objections = Vec::new();
        for (_, row) in self.results() {
            // Another shard may judge a failover that this one has not.
            let is_left_to_others = row.result() == TrialResult::NotTested && row.doubts.is_empty();
            if !(self.is_finished_shard && is_left_to_others) {
                objections.extend(row.objections());
            }
        }

        if self
            .programs
            .iter()
            .any(|program| !program.untried.is_empty())
        {
            objections.push(Objection::Doubt);
        }

        let has_empty_limit = self.programs.iter().any(|program| program.lacks_output);
        if !self.is_finished_shard && (has_empty_limit || self.is_partial()) {
            objections.push(Objection::Doubt);
        }
        objections
    }

    pub(super) fn update_verdict(&mut self) {
        self.verdict = verdict(self.objections(), Tolerance::None);
    }
}
