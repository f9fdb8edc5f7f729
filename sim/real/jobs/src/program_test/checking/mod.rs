//! The verdict of `check` on a failover that `test` has saved.

mod comparison;
mod result;

use rebound_batch::check::{
    JudgedTask, KeptSeedChange, RegressionEntry, RegressionTask, RepeatableTest, excuse,
};
use rebound_pool::error::Error;
use rebound_sim::results::{CheckOutcome, Owner, Verdict};
use rebound_trial::judge::{Objection, ReasonKind, Tolerance, TrialResult, verdict};

use self::comparison::compare_with_entry;
use self::result::result_of;
use super::{KeptTest, TestError, TestFinding};

/// Returns the test that has saved the scenario of `task`, if the task has one program.
pub fn find_kept_test(task: &RegressionTask, seed: u64) -> Option<Box<dyn RepeatableTest>> {
    Some(Box::new(KeptTest::of(&task.plan, task.version, seed)?))
}

fn describe_remedies(finding: &TestFinding) -> String {
    if finding.remedies.is_empty() {
        " No remedy is known.".to_owned()
    } else {
        format!(" Remedy: {}", finding.remedies.join(" "))
    }
}

impl RepeatableTest for KeptTest {
    fn command(&self) -> String {
        KeptTest::command(self)
    }

    fn judge(
        &self,
        task: &RegressionTask,
        entry: &RegressionEntry,
        fail_on: Option<&[Owner]>,
    ) -> Result<JudgedTask, Error> {
        let judged = |outcome, found| {
            let replay = (outcome != CheckOutcome::Passed).then(|| self.command());
            JudgedTask::without_run(task.entry_item(entry, outcome, found, replay), None)
        };
        let (row, gone) = match self.run() {
            Ok(result) => result,
            Err(TestError::Job(error)) => return Err(error),
            Err(untestable) => return Ok(judged(CheckOutcome::Failed, untestable.to_string())),
        };
        let found = result_of(&row);
        let expected = entry.expected_test_result();
        let is_decided = row.verdict != Verdict::Inconclusive;
        let (comparison, mut objections) = compare_with_entry(self, task, entry, &row);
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
            let mut change = KeptSeedChange::of_entry(task, entry);
            found.list_changes(&expected, &mut change);
            change.has_drifted = outcome == CheckOutcome::Passed;
            judged.change = Some(change.with(comparison));
        }
        judged.kept =
            is_decided.then(|| entry.kept_by_test(found, row.worst.clone(), task.version));
        Ok(judged)
    }
}
