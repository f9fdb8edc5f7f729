//! Execution of one regression seed or one expectation of `rebound check`.

use std::path::Path;
use std::sync::Arc;

use crate::check::expectation::{ExpectationTally, rules_out, untested_parts};
use derive_more::Display;
use rebound_engine::Schedule;
use rebound_sim::results::{
    AimedTally, Cause, CheckOutcome, MODEL, Owner, RareFinding, RunCoverage, RunReport,
    ScenarioTestKind, ScenarioTestResult, SweepIdentity, SweepReport, SweepTally, Verdict,
};
use rebound_sim::scenario::{Expectation, replay_command, shell_path};
use rebound_sim::world::ScenarioRunner;

use super::baseline::{BaselineComparison, KeptBaseline};
use super::change::KeptSeedChange;
use super::file::RegressionEntry;
use super::foreign_seeds;
use super::subject::CheckSubject;
use super::tasks::RegressionTask;
use crate::aim::{self, AimOptions};
use crate::error::Error;
use crate::panics::try_run;
use crate::pool::{StopFlag, break_if};
use crate::verify::{RunSpec, mismatch, rdrand_note};

/// The result of a check task.
#[derive(Clone, Debug)]
pub struct RegressionTaskResult {
    /// The entry for the report.
    pub item: ScenarioTestResult,
    /// The seed to replay if the result is not as expected.
    pub seed: Option<u64>,
    /// The report of the run, for a regression entry.
    pub run: Option<RunReport>,
    /// The report of the runs, for an expectation.
    pub sample: Option<Box<SweepReport>>,
    /// True if the runs have left the stated rule, or a part of it, untested.
    pub has_untested_rule: bool,
}

impl RegressionTaskResult {
    /// Returns whether it is a seed or an expectation whose runs have tested nothing.
    pub fn is_untested(&self) -> bool {
        is_untested(&self.item, self.has_untested_rule)
    }

    /// Returns whether it is a seed that passes because its findings were recorded.
    pub fn is_still_flagged(&self) -> bool {
        let verdict = self.run.as_ref().map(|run| run.verdict);
        self.item.outcome == CheckOutcome::Passed && verdict == Some(Verdict::Flagged)
    }
}

/// An expectation can also be unjudged for lack of seeds.
pub(super) fn is_untested(item: &ScenarioTestResult, has_untested_rule: bool) -> bool {
    item.outcome == CheckOutcome::NotJudged
        && (item.kind == ScenarioTestKind::Regression
            || has_untested_rule
            || !item.untested.is_empty())
}

/// The reason why a run would have the same result with any bug. It is displayed as a clause.
#[derive(PartialEq, Eq, Display)]
enum UntestedReason {
    #[display("the step \"{action}\" did not take effect")]
    FailedStep { action: String },
    #[display("the stated rule applied to no request")]
    RuleWithoutRequest,
    #[display("{why}")]
    Finding { why: String },
}

/// The result of a task, with the entry that `--keep` would write for it.
pub struct JudgedTask {
    pub result: RegressionTaskResult,
    /// `None` for an expectation, and for a run that has tested nothing.
    pub kept: Option<RegressionEntry>,
    /// `None` for an expectation, and for a seed that has its recorded result or cannot be compared
    /// with it.
    pub change: Option<KeptSeedChange>,
}

impl JudgedTask {
    pub fn without_run(item: ScenarioTestResult, seed: Option<u64>) -> JudgedTask {
        JudgedTask {
            result: RegressionTaskResult {
                item,
                seed,
                run: None,
                sample: None,
                has_untested_rule: false,
            },
            kept: None,
            change: None,
        }
    }
}

/// The run by which an entry is judged.
struct DecidingRun {
    run: RunReport,
    /// True if it followed the entry's schedule.
    is_by_schedule: bool,
    /// The schedule's run, if that does not give the expected findings either.
    failed_schedule: Option<RunReport>,
}

impl RegressionTask {
    pub fn entry_item(
        &self,
        entry: &RegressionEntry,
        outcome: CheckOutcome,
        found: String,
        replay: Option<String>,
    ) -> ScenarioTestResult {
        let mut expected = entry.describe();
        if let Some(model) = entry.other_model_error()
            && outcome != CheckOutcome::Passed
        {
            expected.push_str(&format!(" in model version {model} (now {MODEL})"));
        }
        ScenarioTestResult {
            kind: ScenarioTestKind::Regression,
            scenario: self.plan.path.clone(),
            version: self.version.name.to_owned(),
            seeds: entry.seed.clone(),
            outcome,
            expected,
            found,
            note: Some(entry.note.clone()).filter(|note| !note.is_empty()),
            replay,
            coverage: None,
            untested: Vec::new(),
            caveats: Vec::new(),
        }
    }

    fn why_untested(&self, run: &RunReport) -> Option<UntestedReason> {
        let mut failed = run.steps.iter().filter(|step| step.failed());
        // A finding is a result, unless a program had it before any fault.
        let has_no_fault =
            self.plan.programs().is_some() && failed.clone().count() == run.steps.len();
        let is_inconclusive = run.verdict == Verdict::Inconclusive;
        if (is_inconclusive || has_no_fault)
            && let Some(step) = failed.next()
        {
            let action = step.action.to_string();
            return Some(UntestedReason::FailedStep { action });
        }

        if !is_inconclusive {
            return None;
        }
        if run.has_untested_rule() {
            return Some(UntestedReason::RuleWithoutRequest);
        }

        let is_idle = |cause: &str| {
            [Cause::Untouched, Cause::NoCommands]
                .iter()
                .any(|idle| idle.name() == cause)
        };
        // The model's own budget or gaps can be the subject of a seed, but not for a program.
        let finding = run
            .findings
            .iter()
            .find(|finding| is_idle(&finding.cause) || self.plan.programs().is_some());
        finding.map(|finding| UntestedReason::Finding {
            why: finding.why.clone(),
        })
    }

    /// Returns the run of `seed`.
    pub(super) fn run_spec(&self, seed: u64) -> RunSpec {
        RunSpec::new(Arc::clone(&self.plan), self.version, seed)
    }

    /// Runs `seed`, or `schedule` in its place, in two fresh worlds and compares the reports.
    fn run_twice(&self, seed: u64, schedule: Option<&Schedule>) -> Result<RunReport, Error> {
        let first = self.measure(seed, schedule)?;
        let again = self.measure(seed, schedule)?;
        if !again.agrees_with(&first) {
            let text = mismatch(seed, &first.trace_hash, &again.trace_hash)
                + &rdrand_note(&self.plan, self.version);
            return Err(Error::Nondeterminism(format!("{}: {text}", self.plan.path)));
        }
        Ok(first)
    }

    /// Judges an entry of the regression file `file`.
    ///
    /// # Errors
    /// If a run is not deterministic or the model panics.
    pub(super) fn judge_entry(
        &self,
        seed: u64,
        entry: &RegressionEntry,
        file: &Path,
        subject: &CheckSubject,
    ) -> Result<JudgedTask, Error> {
        let judged = self.judge_seed(seed, entry, file, subject)?;
        let has_passed = |judged: &JudgedTask| judged.result.item.outcome == CheckOutcome::Passed;
        if has_passed(&judged)
            || entry.other_model_error().is_none()
            || !self.plan.may_end_at_loop()
        {
            return Ok(judged);
        }

        // An earlier release ended no run at a busy loop, so its entry has the whole run's findings.
        let mut earlier = self.clone();
        Arc::make_mut(&mut earlier.plan).follow_loops();
        let whole = earlier.judge_seed(seed, entry, file, subject)?;
        if !has_passed(&whole) {
            return Ok(judged);
        }
        Ok(JudgedTask {
            kept: judged.kept,
            ..whole
        })
    }

    /// Runs an entry's seed. If that no longer gives the expected findings and the entry's schedule
    /// does, the schedule's run decides instead.
    fn deciding_run(
        &self,
        seed: u64,
        entry: &RegressionEntry,
        baseline: Option<&KeptBaseline<'_>>,
    ) -> Result<DecidingRun, Error> {
        let judge = |run: &RunReport| entry.judge(&self.plan, run);
        let mut deciding = DecidingRun {
            run: self.run_twice(seed, None)?,
            is_by_schedule: false,
            failed_schedule: None,
        };
        if judge(&deciding.run) != CheckOutcome::Failed {
            return Ok(deciding);
        }
        let Some(schedule) = entry.schedule_for(&self.plan) else {
            return Ok(deciding);
        };

        let scheduled = self.run_twice(seed, Some(&schedule))?;
        let has_seed_regressed =
            || baseline.is_some_and(|baseline| baseline.compare_seed(&deciding.run).has_regressed);
        match judge(&scheduled) {
            CheckOutcome::Failed => deciding.failed_schedule = Some(scheduled),
            // A schedule leaves out most faults, so it must not hide what the seed has gained.
            CheckOutcome::Drifted if has_seed_regressed() => {}
            CheckOutcome::Drifted | CheckOutcome::Passed | CheckOutcome::NotJudged => {
                deciding.run = scheduled;
                deciding.is_by_schedule = true;
            }
        }
        Ok(deciding)
    }

    /// Judges an entry of the regression file `file`, by its seed or its schedule.
    ///
    /// # Errors
    /// If a run is not deterministic or the model panics.
    fn judge_seed(
        &self,
        seed: u64,
        entry: &RegressionEntry,
        file: &Path,
        subject: &CheckSubject,
    ) -> Result<JudgedTask, Error> {
        let fail_on = subject.fail_on.as_deref();
        if let Some(test) = subject.kept_test(self, seed) {
            return test.judge(self, entry, fail_on);
        }

        let baseline = KeptBaseline::of(self, entry, seed);
        let deciding = self.deciding_run(seed, entry, baseline.as_ref())?;
        let run = &deciding.run;

        // An audit's entry measures a figure, and its random steps need not all apply.
        let untested = if entry.symptom.is_none() {
            self.why_untested(run)
        } else {
            None
        };
        let lost = match &run.coverage {
            Some(coverage) if untested.is_none() && entry.architecture_mismatch().is_none() => {
                self.lost_coverage(entry, seed, coverage)
            }
            Some(_) | None => Vec::new(),
        };

        let outcome = entry.judge(&self.plan, run);
        let (outcome, comparison) = match &baseline {
            _ if !lost.is_empty() => (
                CheckOutcome::Failed,
                BaselineComparison::of_lost_coverage(lost),
            ),
            _ if untested.is_some() && outcome != CheckOutcome::Failed => {
                (CheckOutcome::NotJudged, BaselineComparison::default())
            }
            Some(baseline) if untested.is_none() => {
                judge_by_baseline(baseline, &deciding, outcome, fail_on)
            }
            Some(_) | None => (outcome, BaselineComparison::default()),
        };

        let kept = entry.kept_with_harm(&self.plan, &deciding.run);
        let mut found = kept.describe();
        if let Some(why) = &untested {
            found += &format!(": {why}");
        }
        let mut replay = self.replay(outcome, seed);
        if deciding.is_by_schedule {
            found.push_str(", by the entry's schedule");
            let file = shell_path(&file.to_string_lossy());
            replay = replay.map(|command| format!("{command} --schedule {file}"));
        }

        let mut item = self.entry_item(entry, outcome, found, replay);
        item.coverage.clone_from(&run.coverage);
        item.untested.clone_from(&comparison.untested);

        // Lost coverage, and harm that has grown without a finding, have no owner to excuse.
        let is_unowned_growth = comparison.has_regressed && run.findings.is_empty();
        if is_excused(run, fail_on) && !is_unowned_growth && item.untested.is_empty() {
            excuse(&mut item);
        }
        let has_remarks = !comparison.remarks.is_empty();
        if has_remarks {
            item.found += &format!(". {}", comparison.remarks.join(" "));
        }

        // A seed from the other architecture gives another run, which says nothing of the kept one.
        let has_changed = (outcome != CheckOutcome::Passed || has_remarks)
            && entry.architecture_mismatch().is_none();
        let runs: Vec<&RunReport> = [run].into_iter().chain(&deciding.failed_schedule).collect();
        let change = has_changed
            .then(|| KeptSeedChange::of_runs(self, entry, &kept, &runs, outcome).with(comparison));

        let result = RegressionTaskResult {
            item,
            // The seed without the schedule would replay a different run.
            seed: (!deciding.is_by_schedule).then_some(seed),
            run: Some(deciding.run),
            sample: None,
            has_untested_rule: untested == Some(UntestedReason::RuleWithoutRequest),
        };
        let mut judged = JudgedTask {
            result,
            kept: untested.is_none().then(|| kept.clone()),
            change,
        };
        foreign_seeds::restrict(&mut judged, entry, &kept);

        let item = &mut judged.result.item;
        if item.replay.is_none() {
            item.replay = self.replay(item.outcome, seed);
        }
        Ok(judged)
    }

    /// Judges an expectation by the seeds `0..seeds`. If it must `stop` before the last, it reports
    /// what the others have shown.
    ///
    /// # Errors
    /// If the model panics.
    pub(super) fn judge_expectation(
        &self,
        expectation: &Expectation,
        seeds: u64,
        fail_on: Option<&[Owner]>,
        stop: &StopFlag,
    ) -> Result<JudgedTask, Error> {
        let mut tally = ExpectationTally::new(expectation);
        let mut sample = SweepTally::default();
        let mut runner = ScenarioRunner::new(Arc::clone(&self.plan), self.version);
        let mut unexcused_seed = None;
        let mut finished = 0;
        for seed in (0..seeds).take_while(|seed| *seed == 0 || !stop.is_set()) {
            let run = try_run(&self.plan, self.version, &mut runner, seed)?;
            tally.add(seed, &run);
            sample.add(seed, &run);
            sample.add_groups(runner.groups());
            finished += 1;
            if !is_excused(&run, fail_on) {
                unexcused_seed.get_or_insert(seed);
            }
        }

        // An expectation that has failed needs no rarer evidence.
        let mut is_stopped = finished < seeds;
        if self.aimed_budget > 0 && !is_stopped && tally.outcome() != CheckOutcome::Failed {
            match self.search_aimed(stop)? {
                Some(aimed) => {
                    tally.add_aimed_coverage(&aimed.coverage);
                    sample.set_aimed(aimed);
                }
                None => is_stopped = true,
            }
        }

        let sample = sample.report(SweepIdentity::of(&self.plan, self.version, 0..finished));
        let untested = untested_parts(&self.plan, expectation, &sample);
        let outcome = if is_stopped {
            tally.outcome_so_far()
        } else if tally.outcome() == CheckOutcome::Passed && !untested.is_empty() {
            CheckOutcome::NotJudged
        } else {
            tally.outcome()
        };
        // With `fail_on`, the seed to replay is the first that it does not excuse.
        let violating_seed = if outcome == CheckOutcome::Failed {
            fail_on.and(unexcused_seed).or(tally.violating_seed())
        } else {
            None
        };

        let mut item = ScenarioTestResult {
            kind: ScenarioTestKind::Expectation,
            scenario: self.plan.path.clone(),
            version: self.version.name.to_owned(),
            seeds: format!("0..{finished}"),
            outcome,
            expected: tally.expected(),
            found: with_sentences(tally.found(), &untested),
            note: self.server_expectation().map(|entry| entry.reason.clone()),
            replay: self.replay(outcome, violating_seed.unwrap_or(0)),
            coverage: sample.coverage.clone(),
            untested,
            caveats: Vec::new(),
        };
        if unexcused_seed.is_none() {
            excuse(&mut item);
            if item.outcome == CheckOutcome::Passed && !item.untested.is_empty() {
                item.outcome = CheckOutcome::NotJudged;
            }
        }

        let breaks_expectation =
            |rare: &&RareFinding| rules_out(expectation, rare.check) && rare.counts(fail_on);
        if let Some(rare) = sample.rare_findings().iter().find(breaks_expectation) {
            item.outcome = CheckOutcome::Failed;
            item.found = with_sentences(tally.found(), &[rare.describe(finished)]);
            item.replay = Some(aim::run_of(rare, &self.plan, self.version)?.replay());
        }

        let mut judged = JudgedTask::without_run(item, violating_seed);
        let coverage = sample.coverage.as_ref();
        judged.result.has_untested_rule = coverage.is_some_and(RunCoverage::has_untested_rule);
        judged.result.sample = Some(Box::new(sample));
        Ok(judged)
    }

    /// Executes the aimed runs of an expectation, unless it must `stop` first.
    fn search_aimed(&self, stop: &StopFlag) -> Result<Option<AimedTally>, Error> {
        let options = AimOptions {
            plan: Arc::clone(&self.plan),
            version: self.version,
            budget: self.aimed_budget,
            threads: 1,
        };
        aim::search(&options, &mut |_| break_if(stop.is_set()))
    }

    fn replay(&self, outcome: CheckOutcome, seed: u64) -> Option<String> {
        (outcome != CheckOutcome::Passed).then(|| replay_command(&self.plan, self.version, seed))
    }
}

/// Appends whole `sentences` to a `clause`.
fn with_sentences(clause: String, sentences: &[String]) -> String {
    if sentences.is_empty() {
        return clause;
    }
    format!("{clause}. {}", sentences.join(" "))
}

/// Corrects `outcome`, which rests on the verdict, the checks and the trace hash alone, by the stored
/// harm and findings.
fn judge_by_baseline(
    baseline: &KeptBaseline<'_>,
    deciding: &DecidingRun,
    outcome: CheckOutcome,
    fail_on: Option<&[Owner]>,
) -> (CheckOutcome, BaselineComparison) {
    let run = &deciding.run;
    let mut comparison = if deciding.is_by_schedule {
        baseline.compare_schedule(run)
    } else {
        baseline.compare_seed(run)
    };

    if comparison.has_regressed {
        return (CheckOutcome::Failed, comparison);
    }

    // `--fail-on` lets a failed seed pass, which a drifted one would not.
    if outcome == CheckOutcome::Failed
        && !is_excused(run, fail_on)
        && let Some(remarks) = baseline.excuse_checks(run)
    {
        comparison.remarks.extend(remarks);

        // A seed that was kept for a finding guards nothing once it is clean.
        if run.verdict == Verdict::Clean {
            let advice = "This seed no longer tests that, so keep the other one.";
            comparison.remarks.push(advice.to_owned());
            return (CheckOutcome::NotJudged, comparison);
        }
        return (CheckOutcome::Drifted, comparison);
    }
    (outcome, comparison)
}

/// Returns whether a run is clean apart from findings of other owners than `fail_on`.
pub(super) fn is_excused(run: &RunReport, fail_on: Option<&[Owner]>) -> bool {
    fail_on.is_some_and(|owners| run.verdict_for(owners) == Verdict::Clean)
}

/// Passes an item that has failed only for the findings of other owners.
pub fn excuse(item: &mut ScenarioTestResult) {
    if item.outcome == CheckOutcome::Failed {
        (item.outcome, item.replay) = (CheckOutcome::Passed, None);
        item.found
            .push_str("; no finding has an owner of --fail-on");
    }
}
