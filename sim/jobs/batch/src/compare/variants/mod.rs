//! Compares variants of a scenario, such as different settings, by running each on the same seeds.

mod report;
mod tally;

use std::sync::Arc;

use itertools::Itertools;
use rebound_pool::sinks::metrics::RunMetrics;
use rebound_sim::results::{MODEL, RunCoverage, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

use super::harms::{CaseTally, HarmRow, HarmTable, RowStanding};
use super::report::{CompareReport, ScenarioComparison};
use super::state::count_runs;
use super::work::{VERIFY_EVERY, measure_run};
use crate::error::Error;
use crate::memory_limit;
use crate::observer::{Interruption, unless_stopped};
use crate::own_versions::{self, OwnVersions};
use crate::pool::{Pool, ResultOrder};
use crate::seeds::Seeds;
pub use report::{
    DiscardedSuggestion, ExecutedTimelineStep, SuggestedScenarioChange, SuggestionScreening,
    TimelineStepEdit, VariantComparison, VariantMetricStats, VariantMetricVerdict, VariantSummary,
};
pub(super) use tally::{MIN_SEEDS, VariantTally};

/// The number of runs that are in memory at once.
const RUNS_PER_BATCH: usize = 512;

/// A scenario and the behaviour that it runs under, as one row of a comparison.
#[derive(Clone, Debug)]
pub struct ScenarioVariant {
    /// The name that sets the row apart in its case.
    pub choice: String,
    /// The values that a grid takes as given. Rows are compared only within their case.
    pub case: String,
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The servers.
    pub version: &'static Behaviour,
}

impl ScenarioVariant {
    /// Creates a variant in the unnamed case.
    pub fn new(choice: String, plan: Arc<Plan>, version: &'static Behaviour) -> ScenarioVariant {
        ScenarioVariant {
            choice,
            case: String::new(),
            plan,
            version,
        }
    }

    fn label(&self) -> String {
        if self.case.is_empty() {
            self.choice.clone()
        } else {
            format!("{} {}", self.choice, self.case)
        }
    }

    /// Runs a seed. If `verifies` is set, it runs again to check determinism.
    pub(super) fn run(&self, seed: u64, verifies: bool) -> Result<(RunReport, RunMetrics), Error> {
        let mut runner = ScenarioRunner::new(Arc::clone(&self.plan), self.version);
        measure_run(&self.plan, self.version, &mut runner, seed, verifies)
    }
}

/// Returns a pool whose threads each have memory for the largest of `variants`.
pub(super) fn pool_for(variants: &[ScenarioVariant], threads: usize) -> Pool {
    let plans = variants.iter().map(|variant| &*variant.plan);
    let threads = memory_limit::max_threads(threads, plans);
    Pool::new(threads, ResultOrder::OfJobs)
}

/// Runs every seed under every variant, and compares the variants of each case, which must be
/// adjacent. After an `interruption`, the report has the finished cases, or else the finished seeds of
/// the first.
///
/// # Errors
/// If there is no variant, there are too many runs, a seed is not deterministic, the model panics, or
/// no seed has finished.
pub fn compare_variants(
    variants: &[ScenarioVariant],
    seeds: &Seeds,
    threads: usize,
    interruption: Interruption,
) -> Result<CompareReport, Error> {
    if count_runs(seeds, variants.len())? == 0 {
        return Err(Error::Input(
            "a comparison needs a scenario and a seed".to_owned(),
        ));
    }

    let mut rows = Vec::new();
    let mut harm_rows = Vec::new();
    let mut finished_seeds = 0;
    for case in variants.chunk_by(|variant, next| variant.case == next.case) {
        let (tallies, harms, finished) = run_case(case, seeds, threads, interruption)?;
        // All rows of a report have the same seeds.
        if finished == 0 || finished < finished_seeds {
            break;
        }
        finished_seeds = finished;

        let mut of_case = Vec::new();
        let mut untested_rules = Vec::new();
        for (index, (variant, tally)) in case.iter().zip(&tallies).enumerate() {
            let baseline = (index > 0).then(|| &tallies[0]);
            let (scenario, summary) = tally.report(baseline, variants.len() - 1);
            of_case.push(harms.against_first(index).report(
                &summary.label,
                variant.version,
                Some(&variant.plan),
                &scenario.versions[0],
                baseline.is_none(),
            ));
            let coverage = scenario.versions[0].coverage.as_ref();
            untested_rules.push(coverage.is_some_and(RunCoverage::has_untested_rule));
            rows.push((scenario, summary));
        }
        for index in 0..case.len() {
            of_case[index].standing =
                Some(standing(case, &of_case, &harms, &untested_rules, index));
        }
        harm_rows.extend(of_case);
    }

    if rows.is_empty() {
        return Err(Error::Stopped);
    }

    let table = HarmTable {
        rows: harm_rows,
        own_versions: own_versions_of(variants, seeds),
    };
    Ok(CompareReport {
        tables: vec![table],
        seeds: seeds.to_coverage(finished_seeds),
        ..assemble(seeds, rows.into_iter(), None)
    })
}

/// Returns the results of the variants of one case, and the number of seeds that they have finished.
fn run_case<'a>(
    case: &'a [ScenarioVariant],
    seeds: &Seeds,
    threads: usize,
    interruption: Interruption,
) -> Result<(Vec<VariantTally<'a>>, CaseTally, u64), Error> {
    let pool = pool_for(case, threads);
    let mut tallies: Vec<VariantTally<'_>> = case.iter().map(VariantTally::new).collect();
    let mut harms = CaseTally::new(case.len());
    let mut finished = 0;

    for batch in &seeds.0.clone().chunks(RUNS_PER_BATCH.div_ceil(case.len())) {
        let seeds: Vec<u64> = batch.collect();
        let jobs = seeds.iter().copied().cartesian_product(case);
        let runs = pool.map(jobs, |(seed, variant)| {
            let run = || variant.run(seed, seed.is_multiple_of(VERIFY_EVERY));
            unless_stopped(interruption.check().and_then(|()| run()))
        })?;
        let runs: Vec<_> = runs.into_iter().while_some().collect();

        for (seed, runs_of_seed) in seeds.iter().zip(runs.chunks_exact(case.len())) {
            for (tally, run) in tallies.iter_mut().zip(runs_of_seed) {
                tally.add(*seed, run);
            }
            harms.add(runs_of_seed);
            finished += 1;
        }
        if interruption.is_requested() {
            break;
        }
    }
    Ok((tallies, harms, finished))
}

/// Ranks the variant at `index` of its `case`, whose results are `rows` and `harms`.
fn standing(
    case: &[ScenarioVariant],
    rows: &[HarmRow],
    harms: &CaseTally,
    untested_rules: &[bool],
    index: usize,
) -> RowStanding {
    let own = &rows[index];
    let is_better = |other: &usize| {
        let row = &rows[*other];
        if untested_rules[*other] {
            return false;
        }

        // A risk of stale reads or an unknown loss counts against a row, even if its runs show none.
        let adds_risk = (row.allows_stale_reads && !own.allows_stale_reads)
            || (row.has_unknown_loss() && !own.has_unknown_loss());
        let is_clean = row.flagged + row.inconclusive == 0;
        (untested_rules[index] && is_clean) || (harms.is_beaten(index, *other) && !adds_risk)
    };
    let better = (0..case.len()).filter(is_better);

    let variant = &case[index];
    RowStanding {
        case: variant.case.clone(),
        choice: variant.choice.clone(),
        beaten_by: better.map(|other| case[other].choice.clone()).collect(),
        is_hand_over_untested: untested_rules[index] || harms.met_requests(index) == Some(0),
    }
}

/// Finds the processes that keep their version, if the variants are one scenario under several.
fn own_versions_of(variants: &[ScenarioVariant], seeds: &Seeds) -> Option<OwnVersions> {
    let versions = variants.iter().map(|variant| variant.version);
    let versions: Vec<_> = versions.unique_by(|version| version.name).collect();
    let mut paths = variants.iter().map(|variant| &variant.plan.path);
    if versions.len() < 2 || !paths.all_equal() {
        return None;
    }

    // A process whose own version is varied does not keep it in every row.
    let mut found = variants
        .iter()
        .map(|variant| own_versions::of_comparison(&variant.plan, &versions, seeds));
    let first = found.next()??;
    let is_shared = found.all(|own| own.is_some_and(|own| own.processes == first.processes));
    is_shared.then_some(first)
}

/// Builds the report from its rows, the baseline first.
pub(super) fn assemble(
    seeds: &Seeds,
    rows: impl Iterator<Item = (ScenarioComparison, VariantSummary)>,
    search: Option<SuggestionScreening>,
) -> CompareReport {
    let (scenarios, rows) = rows.unzip();
    CompareReport {
        variants: Some(VariantComparison { rows, search }),
        ..CompareReport::new(MODEL, seeds.to_coverage(seeds.count()), scenarios)
    }
}
