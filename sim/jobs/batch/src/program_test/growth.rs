//! Runs a row whose harm has grown since a baseline on further seeds.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use rebound_trial::figures::FailoverFigures;
use rebound_trial::growth::{FURTHER_SEEDS, StoredHarm};

use super::combination::Combination;
use super::since::EarlierRow;
use super::trial::CombinationResult;
use super::{TestOptions, TestReport};
use crate::Error;
use crate::pool::{Pool, ResultOrder};

/// A combination and its result with the test's own seed.
type FinishedRun<'a> = (&'a Combination<'a>, &'a CombinationResult);

/// The figures of a row that can be compared with its baseline.
#[derive(Clone, Debug)]
pub(super) struct GrowthEvidence {
    /// The worst figures of the runs that the baseline had too. More time must not look like more harm.
    pub comparable: Option<FailoverFigures>,
    /// Those figures, and then the ones of each further seed. Empty if nothing has grown.
    pub by_seed: Vec<Option<FailoverFigures>>,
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
            let Some(stored) = last.harm() else {
                continue;
            };

            let of_row = finished.iter().filter(|(combination, _)| {
                combination.program == index && combination.failover == row.failover
            });
            let comparable: Vec<FinishedRun<'_>> = (0..)
                .zip(of_row)
                .filter(|(place, (combination, _))| {
                    combination.round == 0 || *place < last.row.runs
                })
                .map(|(_, run)| *run)
                .collect();
            row.growth_evidence = Some(gather(options, stored, &comparable, &mut tick)?);
        }
    }
    Ok(())
}

/// Repeats the worst run of each harm that has grown.
fn gather(
    options: &TestOptions,
    stored: StoredHarm<'_>,
    runs: &[FinishedRun<'_>],
    tick: &mut impl FnMut() -> ControlFlow<()>,
) -> Result<GrowthEvidence, Error> {
    let comparable = FailoverFigures::worst_of(runs.iter().flat_map(|(_, result)| &result.figures));
    let changes = comparable
        .as_ref()
        .map(|figures| stored.changes_in(figures))
        .unwrap_or_default();

    let mut suspects = BTreeSet::new();
    for change in changes.iter().filter(|change| change.is_regression()) {
        let amount = |index: &usize| {
            let figures = runs[*index].1.figures.as_ref()?;
            Some(figures.amount_beside(stored.worst, change.harm))
        };
        suspects.extend((0..runs.len()).rev().max_by_key(amount));
    }
    if suspects.is_empty() {
        let by_seed = Vec::new();
        return Ok(GrowthEvidence {
            comparable,
            by_seed,
        });
    }

    let jobs =
        (1..=FURTHER_SEEDS).flat_map(|offset| suspects.iter().map(move |index| (offset, *index)));
    let run = |(offset, index): (u64, usize)| {
        let with_seed = TestOptions {
            seed: options.seed.wrapping_add(offset),
            ..options.clone()
        };
        Ok::<_, Error>(runs[index].0.run(&with_seed)?.figures)
    };
    let pool = Pool::new(options.threads, ResultOrder::OfJobs);
    let further = pool.results_observed(jobs, || (), |(), job| run(job), |_| tick())?;

    let mut by_seed = vec![comparable.clone()];
    for of_seed in further.chunks(suspects.len()) {
        by_seed.push(FailoverFigures::worst_of(of_seed.iter().flatten()));
    }
    Ok(GrowthEvidence {
        comparable,
        by_seed,
    })
}
