//! The comparison of a kept seed with the harm and the findings that its entry has stored.
//!
//! A run with the kept trace costs nothing further. Otherwise the entry's further runs are repeated.
//! They decide whether a difference is chance, and can show one that the kept seed does not.

mod coverage;
mod evidence;
mod record;

use std::cell::OnceCell;
use std::sync::Arc;

use rebound_engine::Schedule;
use rebound_sim::harm_change::{HarmChange, HarmTrend};
use rebound_sim::results::{CheckId, FindingIdentity, RunCoverage, RunHarm, RunReport, Verdict};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::NoTrace;
use rebound_trial::comparison::HarmFigures;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::file::RegressionEntry;
use super::tasks::RegressionTask;
use crate::error::Error;
use crate::memo::Memo;
use evidence::{FurtherEvidence, FurtherRunPair};
use record::{KeptRunRecord, MAX_SEEDS, with_any_harm};

pub(crate) use record::FurtherRuns;
pub(super) use record::identities_of;

/// The events that the further seeds of one entry may take. Unlike a time limit, this gives every
/// machine the same file.
const EVENT_BUDGET: u64 = 1_000_000;

/// The fewest further seeds. Real servers and programs get no more, because their events are slow.
const MIN_SEEDS: u64 = 8;

/// An entry gets this many times its seeds if only some of them have its finding.
const RATE_FACTOR: u64 = 4;

/// The events that those seeds may take, unless they would be too few to show a rate.
const RATE_EVENT_BUDGET: u64 = 2 * EVENT_BUDGET;

/// The records of further seeds, by the plan's address, the version's name and the seed. The further
/// seeds of a scenario's entries overlap. Each record keeps its plan alive, so no address is reused.
pub(super) type FurtherSeedCache = Memo<(usize, &'static str, u64), (Arc<Plan>, FurtherRun)>;

/// The results of a further seed. A run that breaks has none, and says nothing about the kept seed.
#[derive(Clone, Debug, Default)]
pub(super) struct FurtherRun {
    record: Option<KeptRunRecord>,
    coverage: Option<Arc<RunCoverage>>,
}

/// Returns the record of a run, unless its harm is unknown.
fn record_of_run(run: &RunReport) -> Option<KeptRunRecord> {
    Some(KeptRunRecord::new(run.harm.as_ref()?, identities_of(run)))
}

/// A clear difference between the harm of a kept seed and the harm that its entry has stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeptHarmChange {
    /// The scenario's path.
    pub scenario: String,
    /// The behaviour that nodes followed.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The seed, as a decimal string.
    pub seed: String,
    #[serde(flatten)]
    pub change: HarmChange,
    /// True if further runs do not explain the change by chance. A new or grown harm then fails the
    /// seed, unless `--fail-on` excuses it.
    pub is_confirmed: bool,
}

/// The differences between a run and its entry that the verdict and the trace hash do not show.
#[derive(Clone, Debug, Default)]
pub struct BaselineComparison {
    pub harm: Vec<KeptHarmChange>,
    /// A sentence or two for each difference.
    pub remarks: Vec<String>,
    /// True if a further harm or another finding is confirmed.
    pub has_regressed: bool,
    /// The parts of the kept coverage that no run has any more.
    pub untested: Vec<String>,
}

impl BaselineComparison {
    /// Returns the comparison of a seed that no longer tests these parts. Its harm says nothing.
    pub(super) fn of_lost_coverage(untested: Vec<String>) -> BaselineComparison {
        BaselineComparison {
            remarks: vec![format!("No longer tested: {}.", untested.join("; "))],
            untested,
            ..BaselineComparison::default()
        }
    }
}

impl RegressionTask {
    /// Runs `seed`, or `schedule` in its place.
    pub(super) fn measure(
        &self,
        seed: u64,
        schedule: Option<&Schedule>,
    ) -> Result<RunReport, Error> {
        self.run_spec(seed).with_runner(|runner| match schedule {
            Some(schedule) => runner.follow(seed, schedule, &mut NoTrace),
            None => runner.run(seed, &mut NoTrace),
        })
    }

    fn further_run(&self, seed: u64) -> FurtherRun {
        let execute = || match self.measure(seed, None) {
            Ok(run) => FurtherRun {
                record: record_of_run(&run),
                coverage: run.coverage.map(Arc::new),
            },
            Err(_) => FurtherRun::default(),
        };

        let key = (Arc::as_ptr(&self.plan).addr(), self.version.name, seed);
        let (_, run) = self.cache.get(key, || (Arc::clone(&self.plan), execute()));
        run
    }

    fn record_of(&self, seed: u64, schedule: Option<&Schedule>) -> Option<KeptRunRecord> {
        match schedule {
            Some(_) => record_of_run(&self.measure(seed, schedule).ok()?),
            None => self.further_run(seed).record,
        }
    }

    fn coverage_of(&self, seed: u64) -> Option<Arc<RunCoverage>> {
        self.further_run(seed).coverage
    }

    /// Executes the further runs of `entry`, whose seed has taken `events`.
    pub(super) fn measure_further_runs(
        &self,
        seed: u64,
        entry: &RegressionEntry,
        events: u64,
    ) -> FurtherRuns {
        let count = if self.plan.choices.is_some() {
            // The scenario's own choices replace the seed, so all seeds give one run.
            1
        } else if entry.has_real_software() {
            MIN_SEEDS
        } else {
            (EVENT_BUDGET / events.max(1)).clamp(MIN_SEEDS, MAX_SEEDS / RATE_FACTOR)
        };
        let measure = |seed| self.record_of(seed, None);
        let mut runs: Vec<_> = further_seeds(seed, count).map(measure).collect();

        // It takes many more seeds to see that a finding of only some runs has become more frequent.
        let is_occasional = |check: &CheckId| {
            let mut judged = runs.iter().flatten();
            judged.any(|run| !run.has_check(*check))
        };
        if count > MIN_SEEDS && entry.findings.iter().any(is_occasional) {
            let affordable = RATE_EVENT_BUDGET / events.max(1);
            let total = affordable.clamp(MIN_SEEDS * RATE_FACTOR, count * RATE_FACTOR);
            let more = further_seeds(seed, total).skip(runs.len());
            runs.extend(more.map(measure));
        }

        if let Some(schedule) = &entry.schedule_for(&self.plan) {
            runs.push(self.record_of(seed, Some(schedule)));
        }
        FurtherRuns::of(&runs, entry.schedule.is_some())
    }
}

fn further_seeds(kept: u64, count: u64) -> impl Iterator<Item = u64> {
    (1..=count).map(move |distance| kept.wrapping_add(distance))
}

/// The stored results of one entry, with the means to repeat its further runs.
pub(super) struct KeptBaseline<'a> {
    task: &'a RegressionTask,
    entry: &'a RegressionEntry,
    seed: u64,
    kept: KeptRunRecord,
    further: &'a FurtherRuns,
    schedule: Option<Schedule>,
    evidence: OnceCell<FurtherEvidence>,
}

impl<'a> KeptBaseline<'a> {
    /// Returns `None` for an entry that is judged by its verdict and checks alone: one of an earlier
    /// release or of the other architecture, or one whose expected result the user has edited.
    pub fn of(
        task: &'a RegressionTask,
        entry: &'a RegressionEntry,
        seed: u64,
    ) -> Option<KeptBaseline<'a>> {
        let kept = KeptRunRecord::new(entry.harm.as_ref()?, entry.identities.clone());
        let is_edited = conclusive_checks()
            .any(|check| kept.has_check(check) != entry.findings.contains(&check));
        if is_edited || entry.architecture_mismatch().is_some() {
            return None;
        }

        Some(KeptBaseline {
            task,
            entry,
            seed,
            kept,
            further: entry.further_runs.as_ref()?,
            schedule: entry.schedule_for(&task.plan),
            evidence: OnceCell::new(),
        })
    }

    /// Repeats the further runs, once.
    fn evidence(&self) -> &FurtherEvidence {
        self.evidence.get_or_init(|| {
            let pair = |before: Option<KeptRunRecord>, seed: Option<u64>, schedule| {
                Some(FurtherRunPair {
                    seed,
                    before: before?,
                    after: self.task.record_of(seed.unwrap_or(self.seed), schedule)?,
                })
            };

            let mut pairs = Vec::new();
            for (index, seed) in further_seeds(self.seed, self.further.seeds).enumerate() {
                pairs.extend(pair(self.further.record(index), Some(seed), None));
            }
            if let Some(schedule) = &self.schedule {
                let before = self.further.record_of_schedule();
                pairs.extend(pair(before, None, Some(schedule)));
            }
            FurtherEvidence(pairs)
        })
    }

    /// Compares a run of the entry's seed with the kept one.
    pub(crate) fn compare_seed(&self, run: &RunReport) -> BaselineComparison {
        self.compare(&self.kept, run)
    }

    /// Compares a run of the entry's schedule with the run that the schedule had then.
    pub(crate) fn compare_schedule(&self, run: &RunReport) -> BaselineComparison {
        match self.further.record_of_schedule() {
            Some(before) => self.compare(&before, run),
            None => BaselineComparison::default(),
        }
    }

    fn compare(&self, before: &KeptRunRecord, run: &RunReport) -> BaselineComparison {
        let mut comparison = BaselineComparison::default();
        let Some(after) = record_of_run(run) else {
            return comparison;
        };

        // A schedule's run has its own coverage, which the entry does not store.
        let coverages = self.entry.coverage.as_ref().zip(run.coverage.as_ref());
        let has_tested_less = *before == self.kept
            && coverages.is_some_and(|(kept, now)| !coverage::is_comparable(kept, now));

        for change in before.figures.changes_in(&after.figures) {
            if has_tested_less && !change.is_regression() {
                let remark =
                    format!("{change} The run has also tested less, which may explain that.");
                comparison.remarks.push(remark);
            } else {
                self.judge_harm(change, &mut comparison);
            }
        }
        self.judge_findings(before, &after, &mut comparison);

        // An entry of real software has no trace hash.
        let is_another_run = if self.entry.has_real_software() {
            *before != after
        } else {
            !self.entry.has_trace_of(run)
        };
        if is_another_run && !comparison.has_regressed {
            self.judge_further_runs(&mut comparison);
        }

        if comparison.has_regressed && self.entry.other_model_error().is_some() {
            let remark = "The model version has changed too, which may explain that.";
            comparison.remarks.push(remark.to_owned());
        }
        comparison
    }

    fn judge_harm(&self, change: HarmChange, comparison: &mut BaselineComparison) {
        let further = self.evidence().harm();
        let is_confirmed = further.confirms(&change);
        let meaning = match change.trend {
            HarmTrend::Improved if is_confirmed => "That is an improvement.".to_owned(),
            HarmTrend::Improved => "That improvement may be chance.".to_owned(),
            HarmTrend::New | HarmTrend::Grown if !is_confirmed => UNCONFIRMED.to_owned(),
            HarmTrend::New => "That is a new kind of harm.".to_owned(),
            HarmTrend::Grown => {
                let moves = further.moves(&change);
                let runs = further.0.len();
                format!(
                    "Of {runs} further runs, {} rose too, and {} fell.",
                    moves.new, moves.gone
                )
            }
        };

        comparison.has_regressed |= is_confirmed && change.is_regression();
        comparison.remarks.push(format!("{change} {meaning}"));
        comparison.harm.push(self.of_seed(change, is_confirmed));
    }

    fn of_seed(&self, change: HarmChange, is_confirmed: bool) -> KeptHarmChange {
        KeptHarmChange {
            scenario: self.task.plan.path.clone(),
            version: self.task.version.name.to_owned(),
            seed: self.entry.seed.clone(),
            change,
            is_confirmed,
        }
    }

    /// Fails the entry for a harm that has grown in the further runs, or a finding that has become
    /// more frequent in them.
    fn judge_further_runs(&self, comparison: &mut BaselineComparison) {
        let evidence = self.evidence();
        let runs = evidence.0.len();

        for (check, [before, after]) in evidence.more_frequent_checks() {
            comparison.has_regressed = true;
            comparison.remarks.push(format!(
                "The further runs with {} rose from {before} to {after} of {runs}.",
                check.name()
            ));
        }
        for change in evidence.harm().tally().growths() {
            comparison.has_regressed = true;
            let remark = format!("The {runs} further runs have more harm. {change}");
            comparison.remarks.push(remark);
            comparison.harm.push(self.of_seed(change, true));
        }
    }

    /// Returns the clear changes of harm in a run of the seed on other software. A growth is
    /// among them only if the further runs confirm it.
    pub(crate) fn changes_in(&self, record: &RunHarm) -> Vec<HarmChange> {
        let mut changes = self.kept.figures.changes_in(&HarmFigures::of(record));
        changes.retain(|change| !change.is_regression() || self.evidence().harm().confirms(change));
        changes
    }

    /// Remarks on the findings of a kept check that have come or gone. The report already names a
    /// check that has come or gone as a whole.
    fn judge_findings(
        &self,
        before: &KeptRunRecord,
        after: &KeptRunRecord,
        comparison: &mut BaselineComparison,
    ) {
        let mut remarks = Vec::new();
        for finding in &after.findings {
            if before.shows(finding) {
                continue;
            }

            let name = describe(finding);
            let any_harm = with_any_harm(finding);
            if before.shows(&any_harm) {
                // The figures decide whether that is worse, because they have margins.
                remarks.push(format!("The finding {name} does another kind of harm now."));
                continue;
            }

            let is_confirmed = self.evidence().confirms_finding(&any_harm);
            // Another model version can give the same harm another cause or owner.
            comparison.has_regressed |= is_confirmed && self.entry.other_model_error().is_none();
            if before.has_check(finding.signature.check) {
                let meaning = if is_confirmed { CONFIRMED } else { UNCONFIRMED };
                remarks.push(format!("The finding {name} is new. {meaning}"));
            }
        }

        for finding in &before.findings {
            let has_check = after.has_check(finding.signature.check);
            if has_check && !after.shows(&with_any_harm(finding)) {
                remarks.push(format!("This run lacks the finding {}.", describe(finding)));
            }
        }

        // Identities that differ only in their harm are neighbours, and have the same sentence.
        remarks.dedup();
        comparison.remarks.extend(remarks);
    }

    /// Explains each check that the seed's run has gained or lost by chance. Returns `None` if chance
    /// does not explain all that differs from the entry.
    pub(crate) fn excuse_checks(&self, run: &RunReport) -> Option<Vec<String>> {
        let entry = self.entry;
        let after = record_of_run(run)?;

        let mut checks_now = run.findings.iter().map(|finding| finding.check);
        let is_inconclusive = entry.verdict == Verdict::Inconclusive
            || run.verdict == Verdict::Inconclusive
            || entry.findings.iter().any(|check| check.is_inconclusive())
            || checks_now.any(CheckId::is_inconclusive);
        // These have rules of their own, and a crash is never tolerated as chance.
        let has_defect = entry.symptom.is_some()
            || !entry.crashes.is_empty()
            || after.has_check(CheckId::ServerCrash);
        if is_inconclusive || has_defect || entry.has_trace_of(run) {
            return None;
        }

        let mut remarks = Vec::new();
        for check in conclusive_checks() {
            let name = check.name();
            let had = self.kept.has_check(check);
            let has = after.has_check(check);
            if has && !had {
                if !self.evidence().excuses_new_check(check) {
                    return None;
                }
                remarks.push(format!(
                    "Other seeds already had {name}, and it has not become more frequent."
                ));
            } else if had && !has {
                let seed = self.evidence().seed_that_still_has(check)?;
                remarks.push(format!("Seed {seed} has {name} now."));
            }
        }
        (!remarks.is_empty()).then_some(remarks)
    }
}

pub const CONFIRMED: &str = "Further runs confirm that.";
pub const UNCONFIRMED: &str = "Further runs do not confirm that, so it may be chance.";

fn conclusive_checks() -> impl Iterator<Item = CheckId> {
    CheckId::ALL
        .into_iter()
        .filter(|check| !check.is_inconclusive())
}

fn describe(finding: &FindingIdentity) -> String {
    match finding.owner {
        Some(owner) => format!("{} (owner: {})", finding.signature, owner.name()),
        None => finding.signature.to_string(),
    }
}
