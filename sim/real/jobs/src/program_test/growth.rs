//! Runs a row that is worse than its baseline on further seeds, which tell a change from chance.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::ControlFlow;

use rebound_pool::Error;
use rebound_pool::pool::{Pool, ResultOrder};
use rebound_sim::results::CheckId;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::growth::{FURTHER_SEEDS, HarmChangeStatus, RowHarmChange, StoredHarm};
use rebound_trial::judge::{Objection, ReasonKind};
use rebound_trial::output::has_assertion_grown;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::combination::Combination;
use super::since::EarlierRow;
use super::trial::CombinationResult;
use super::{FailoverResult, TestFinding, TestOptions, TestReport};

/// A combination and its result with the test's own seed.
type FinishedRun<'a> = (&'a Combination<'a>, &'a CombinationResult);

/// A failure that the baseline lacks, or an assertion whose figures have grown.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FailureGrowth {
    /// The failure's `check`.
    pub check: String,
    /// The message of the assertion in the baseline, and now. Missing if the failure is new.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<[String; 2]>,
    /// Its meaning. Only `regressed` fails a job, and any other makes it inconclusive.
    pub status: HarmChangeStatus,
    /// The seeds that were compared with the baseline. Zero if no further seed was run.
    pub seeds: u64,
    /// Those of them that show it.
    pub grown_seeds: u64,
}

impl FailureGrowth {
    /// The failure has happened, so chance only makes it doubtful that the change has caused it.
    pub(crate) fn objection(&self) -> Objection {
        Objection::of_change(self.status).unwrap_or(Objection::Doubt)
    }
}

/// Formats it as a sentence, with both messages of an assertion.
impl fmt::Display for FailureGrowth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.messages {
            Some([before, after]) => {
                write!(f, "Its assertion went from \"{before}\" to \"{after}\".")
            }
            None => write!(f, "The finding {} is new.", self.check),
        }
    }
}

/// A failure that is worse than in the baseline, with one seed.
#[derive(Copy, Clone)]
pub(crate) struct WorseFailure<'a> {
    failure: &'a TestFinding,
    /// The baseline's message, unless the failure is new.
    earlier_message: Option<&'a str>,
}

impl<'a> WorseFailure<'a> {
    pub(crate) fn new(failure: &'a TestFinding) -> Self {
        WorseFailure {
            failure,
            earlier_message: None,
        }
    }

    /// Returns a known failure if its assertion has grown since the baseline's `message`.
    pub(crate) fn grown(failure: &'a TestFinding, message: &'a str) -> Option<Self> {
        let grown = WorseFailure {
            failure,
            earlier_message: Some(message),
        };
        grown.is_repeated_by(failure).then_some(grown)
    }

    fn is_repeated_by(self, other: &TestFinding) -> bool {
        let has_grown = |before| has_assertion_grown(before, other.assertion().unwrap_or_default());
        other.is_like(self.failure) && self.earlier_message.is_none_or(has_grown)
    }

    /// Weighs it with the rows of the `further` seeds.
    pub(crate) fn weigh(self, further: &[FailoverResult]) -> FailureGrowth {
        let repeats = |row: &&FailoverResult| {
            let mut findings = row.failures.iter().chain(&row.harms);
            findings.any(|other| self.is_repeated_by(other))
        };
        let own_seed = u64::from(!further.is_empty());
        let seeds = own_seed + further.len() as u64;
        let grown_seeds = own_seed + further.iter().filter(repeats).count() as u64;

        let messages = self.earlier_message.zip(self.failure.assertion());
        FailureGrowth {
            check: self.failure.check.clone(),
            messages: messages.map(|(before, after)| [before.to_owned(), after.to_owned()]),
            status: HarmChangeStatus::of_growth(1, seeds, grown_seeds),
            seeds,
            grown_seeds,
        }
    }
}

impl FailoverResult {
    /// Returns the changes in its harm, weighed with the rows of the `further` seeds.
    pub(crate) fn harm_changes_since(
        &self,
        stored: StoredHarm<'_>,
        further: &[FailoverResult],
    ) -> Vec<RowHarmChange> {
        let Some(own) = self.figures_beside(stored) else {
            return Vec::new();
        };
        let changes = stored.changes_in(&own).into_iter();

        let mut by_seed: Vec<_> = further
            .iter()
            .map(|row| row.figures_beside(stored))
            .collect();
        if !further.is_empty() {
            by_seed.push(Some(own));
        }
        changes
            .map(|change| stored.weigh(change, &by_seed))
            .collect()
    }

    /// Returns the figures to compare. The publisher's timing decides how many messages fall into an
    /// outage, so more of them count only if the subscriber is at fault. The outage counts anyway.
    fn figures_beside(&self, stored: StoredHarm<'_>) -> Option<FailoverFigures> {
        let mut figures = self.worst.clone()?;
        let mut kinds = self
            .failures
            .iter()
            .chain(&self.accepted)
            .map(TestFinding::kind);
        if !kinds.any(|kind| kind == Some(ReasonKind::Check(CheckId::LostMessage))) {
            figures.lost_messages = figures.lost_messages.min(stored.worst.lost_messages);
        }
        Some(figures)
    }
}

/// The rows that are compared with a row of the baseline.
#[derive(Clone, Debug)]
pub(super) struct GrowthEvidence {
    /// The runs that the baseline had too. More time must not look like more harm.
    pub comparable: FailoverResult,
    /// The worse runs with each further seed. Empty if nothing is worse.
    pub further: Vec<FailoverResult>,
}

/// Gives each row that has a baseline its evidence. `tick` reports the progress, and may stop the runs.
pub(super) fn run_further_seeds(
    report: &mut TestReport,
    options: &TestOptions,
    earlier: &[TestReport],
    finished: &[FinishedRun<'_>],
    mut tick: impl FnMut() -> ControlFlow<()>,
) -> Result<(), Error> {
    for (index, program) in report.programs.iter_mut().enumerate() {
        for row in &mut program.failovers {
            let Some(last) = EarlierRow::all(earlier, &program.name, row.failover).pop() else {
                continue;
            };

            let mut runs = finished.to_vec();
            runs.retain(|(combination, _)| {
                combination.program == index && combination.failover == row.failover
            });
            let fixed = runs.iter().filter(|(combination, _)| combination.is_fixed);
            let shared = fixed.count().max(last.row.runs as usize).min(runs.len());

            let empty = options.empty_result(row.failover, row.placements);
            let comparable = empty.with_runs(runs[..shared].iter().map(|(_, result)| *result));
            let mut suspects = runs_with_grown_harm(&comparable, last, &runs[..shared]);
            for worse in last.worse_failures(row, &program.requests) {
                let has_it = |(_, result): &FinishedRun<'_>| {
                    let mut failures = result.failures.iter();
                    failures.any(|other| worse.is_repeated_by(other))
                };
                suspects.extend(runs.iter().position(has_it));
            }

            let suspects: Vec<_> = suspects.into_iter().map(|index| runs[index].0).collect();
            let by_seed = repeat(&suspects, options, &mut tick)?;
            let further = by_seed.iter().map(|results| empty.with_runs(results));
            row.growth_evidence = Some(Box::new(GrowthEvidence {
                further: further.collect(),
                comparable,
            }));
        }
    }
    Ok(())
}

/// Returns the index of the worst run of each harm that has grown in their `row`.
fn runs_with_grown_harm(
    row: &FailoverResult,
    last: EarlierRow<'_>,
    runs: &[FinishedRun<'_>],
) -> BTreeSet<usize> {
    let Some(stored) = last.harm() else {
        return BTreeSet::new();
    };

    let mut indices = BTreeSet::new();
    for RowHarmChange { change, .. } in row.harm_changes_since(stored, &[]) {
        let amount = |index: &usize| {
            let figures = runs[*index].1.figures.as_ref()?;
            Some(figures.amount_beside(stored.worst, change.harm))
        };
        if change.is_regression() {
            indices.extend((0..runs.len()).rev().max_by_key(amount));
        }
    }
    indices
}

/// Returns the results of the `suspects` with each further seed, unless there are no suspects.
fn repeat(
    suspects: &[&Combination<'_>],
    options: &TestOptions,
    tick: &mut impl FnMut() -> ControlFlow<()>,
) -> Result<Vec<Vec<CombinationResult>>, Error> {
    if suspects.is_empty() {
        return Ok(Vec::new());
    }

    let jobs = (1..=FURTHER_SEEDS)
        .flat_map(|distance| (0..suspects.len()).map(move |index| (distance, index)));
    let run =
        |(distance, index): (u64, usize)| suspects[index].run(&options.further_seed(distance));
    let pool = Pool::new(options.threads, ResultOrder::OfJobs);
    let results = pool.map_observed(jobs, run, |_| tick())?;
    Ok(results.chunks(suspects.len()).map(<[_]>::to_vec).collect())
}
