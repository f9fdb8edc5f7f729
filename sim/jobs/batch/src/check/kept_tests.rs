//! The regression entries whose scenarios `test` has saved. They get the verdict of `test`.

use std::collections::BTreeSet;
use std::fmt;

use itertools::Itertools;
use rebound_sim::results::{CheckId, CheckOutcome, Owner, Verdict};
use rebound_trial::judge::{Objection, ReasonKind, Tolerance, TrialResult, verdict};
use rebound_trial::output::{has_assertion_grown, is_same_assertion};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::change::KeptSeedChange;
use super::execute::{JudgedTask, excuse};
use super::file::RegressionEntry;
use super::tasks::RegressionTask;
use crate::error::Error;
use crate::program_test::{FailoverResult, KeptTest, TestError, TestFinding, WorseFailure};

/// The harm of an outage that does not end by itself.
pub(super) const NO_RECOVERY: &str = "no-recovery";

/// The result of a failover, without the figures that any change to the program moves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KeptTestResult {
    /// The checks, rules and limits that fail.
    pub failures: BTreeSet<String>,
    /// The checks that show harm for which the program is not to blame, and `no-recovery`.
    pub harms: BTreeSet<String>,
    /// The checks and limits that are undecided beside a failure.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub doubts: BTreeSet<String>,
    /// The messages with which the program fails. Their figures must not grow.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub assertions: BTreeSet<String>,
}

impl KeptTestResult {
    fn of(row: &FailoverResult) -> KeptTestResult {
        let checks =
            |list: &[TestFinding]| BTreeSet::from_iter(list.iter().map(|it| it.check.clone()));
        let mut harms = checks(&row.harms);
        harms.remove(ReasonKind::Outage.name());
        harms.remove(ReasonKind::Paused.name());
        harms.remove(ReasonKind::BusyLoop.name());
        harms.remove(ReasonKind::NewErrors.name());
        if let Some(worst) = &row.worst
            && worst.outage().needs_repair()
        {
            harms.insert(NO_RECOVERY.to_owned());
        }
        let assertions = row.failures.iter().filter_map(TestFinding::assertion);
        KeptTestResult {
            failures: checks(&row.failures),
            harms,
            doubts: checks(&row.doubts),
            assertions: assertions.map(str::to_owned).collect(),
        }
    }

    /// Returns the names of the failures and the harms.
    pub(super) fn problems(&self) -> BTreeSet<String> {
        self.failures.union(&self.harms).cloned().collect()
    }

    /// Adds the differences from `expected` to `change`.
    fn list_changes(&self, expected: &KeptTestResult, change: &mut KeptSeedChange) {
        for name in expected.problems().difference(&self.problems()) {
            if self.doubts.contains(name) {
                change.unconfirmed.push(name.clone());
            } else {
                change.gone.push(name.clone());
            }
        }

        let failures = self.failures.difference(&expected.failures);
        let harms = self.harms.difference(&expected.harms);
        let new: BTreeSet<&String> = failures.chain(harms).collect();
        change.new.extend(new.into_iter().cloned());
    }

    /// Returns the failures and the harms of `row` that this result lacks, and the assertions that
    /// have grown. New harm counts, because a program can prevent harm that is not its fault.
    pub(super) fn worse_in<'a>(&'a self, row: &'a FailoverResult) -> Vec<WorseFailure<'a>> {
        let mut new_harms = &KeptTestResult::of(row).harms - &self.harms;
        // Timing decides whether a message falls into an outage.
        new_harms.remove(CheckId::LostMessage.name());

        let harms = row
            .harms
            .iter()
            .filter(|harm| new_harms.contains(&harm.check));
        let failures = row
            .failures
            .iter()
            .filter_map(|failure| self.worse(failure));
        failures.chain(harms.map(WorseFailure::new)).collect()
    }

    fn worse<'a>(&'a self, failure: &'a TestFinding) -> Option<WorseFailure<'a>> {
        if !self.failures.contains(&failure.check) {
            return Some(WorseFailure::new(failure));
        }

        if self.assertions.is_empty() {
            return None;
        }

        let message = failure.assertion()?;
        let known = self.assertions.iter();
        let same: Vec<&String> = known
            .filter(|known| is_same_assertion(known, message))
            .collect();
        match same[..] {
            [] => Some(WorseFailure::new(failure)),
            [first, ..] if same.iter().all(|known| has_assertion_grown(known, message)) => {
                WorseFailure::grown(failure, first)
            }
            [_, ..] => None,
        }
    }
}

impl fmt::Display for KeptTestResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let failures = self.failures.iter().join(", ");
        let harms = self.harms.iter().join(", ");
        match (self.failures.is_empty(), self.harms.is_empty()) {
            (true, true) => f.write_str("ok"),
            (false, true) => write!(f, "FAILED ({failures})"),
            (true, false) => write!(f, "harm ({harms})"),
            (false, false) => write!(f, "FAILED ({failures}), harm ({harms})"),
        }
    }
}

fn describe_remedies(finding: &TestFinding) -> String {
    if finding.remedies.is_empty() {
        " No remedy is known.".to_owned()
    } else {
        format!(" Remedy: {}", finding.remedies.join(" "))
    }
}

impl RegressionTask {
    pub(super) fn judge_kept_test(
        &self,
        test: &KeptTest,
        entry: &RegressionEntry,
        fail_on: Option<&[Owner]>,
    ) -> Result<JudgedTask, Error> {
        let judged = |outcome, found| {
            let replay = (outcome != CheckOutcome::Passed).then(|| test.command());
            JudgedTask::without_run(self.entry_item(entry, outcome, found, replay), None)
        };
        let (row, gone) = match test.run() {
            Ok(result) => result,
            Err(TestError::Job(error)) => return Err(error),
            Err(untestable) => return Ok(judged(CheckOutcome::Failed, untestable.to_string())),
        };
        let found = KeptTestResult::of(&row);
        let expected = entry.expected_test_result();
        let is_decided = row.verdict != Verdict::Inconclusive;
        let (comparison, mut objections) = self.compare_kept_test(test, entry, &row);
        let has_grown = comparison.harm.iter().any(|harm| harm.is_confirmed);

        // A fixed failure must be recorded, or it could return unnoticed. The findings of an earlier
        // release's entry include those that do not fail a test.
        let is_fixed =
            is_decided && entry.test.is_some() && !expected.failures.is_subset(&found.failures);
        if is_fixed {
            objections.push(Objection::NewFailure);
        }
        if row.loses_old_data() {
            objections.push(Objection::OldDataLoss);
        }

        // An expected failure must not hide a new doubt.
        let has_new_doubt = entry.test.is_some() && !found.doubts.is_subset(&expected.doubts);
        if !is_decided || has_new_doubt || entry.verdict == Verdict::Inconclusive {
            objections.push(Objection::Doubt);
        }

        let outcome = match verdict(objections, Tolerance::Known) {
            Verdict::Flagged => CheckOutcome::Failed,
            Verdict::Inconclusive => CheckOutcome::NotJudged,
            Verdict::Clean => CheckOutcome::Passed,
        };
        let mut text = if row.result() == TrialResult::Harm && found.harms.is_empty() {
            // A long outage is no harm by which entries differ, but it is not "ok".
            format!("harm ({})", row.harm().join(", "))
        } else if is_decided {
            found.to_string()
        } else {
            row.result().word().to_owned()
        };
        text.extend(gone.map(|request| format!(" at the present requests, in place of {request}")));
        let is_news = |it: &&TestFinding| {
            !expected.failures.contains(&it.check) && outcome != CheckOutcome::Passed
        };
        if let Some(finding) = row.findings().find(is_news) {
            text += &format!(": {}{}", finding.why, describe_remedies(finding));
        } else if !is_decided && let Some(why) = row.not_judged.keys().next() {
            text += &format!(": {why}");
        }
        if let Some(mismatch) = entry.architecture_mismatch() {
            text += &format!(" ({mismatch})");
        }
        let has_remarks = !comparison.remarks.is_empty();
        if has_remarks {
            text = format!(
                "{}. {}",
                text.trim_end_matches('.'),
                comparison.remarks.join(" ")
            );
        }
        let mut judged = judged(outcome, text);
        // A failure is the client's, harm is another owner's, and a limit or a growth holds for all.
        let exceeds_limit = row
            .failures
            .iter()
            .any(|failure| matches!(failure.kind(), Some(ReasonKind::Limit(_))));
        let counts = |owner: &Owner| {
            exceeds_limit
                || has_grown
                || row.loses_old_data()
                || if *owner == Owner::Client {
                    !found.failures.is_empty()
                } else {
                    !found.harms.is_subset(&expected.harms)
                }
        };
        if is_decided && fail_on.is_some_and(|owners| !owners.iter().any(counts)) {
            excuse(&mut judged.result.item);
        }
        if (outcome == CheckOutcome::Failed || has_remarks) && is_decided && entry.test.is_some() {
            let mut change = KeptSeedChange::of_entry(self, entry);
            found.list_changes(&expected, &mut change);
            change.has_drifted = outcome == CheckOutcome::Passed;
            judged.change = Some(change.with(comparison));
        }
        judged.kept =
            is_decided.then(|| entry.kept_by_test(found, row.worst.clone(), self.version));
        Ok(judged)
    }
}
