//! Compares variants of a scenario, such as different settings, by running each on the same seeds.

mod report;
mod tally;

use std::sync::Arc;

use rebound_pool::sinks::metrics::RunMetrics;
use rebound_sim::results::{MODEL, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

use super::harms::{HarmTable, HarmTally};
use super::report::{CompareReport, ScenarioComparison};
use super::state::count_runs;
use super::work::{VERIFY_EVERY, measure_run};
use crate::error::Error;
use crate::memory_limit;
use crate::own_versions::{self, OwnVersions};
use crate::pool::{Pool, ResultOrder};
use crate::seeds::Seeds;
pub use report::{
    DiscardedSuggestion, ExecutedTimelineStep, SuggestedScenarioChange, SuggestionScreening,
    TimelineStepEdit, VariantComparison, VariantMetricStats, VariantMetricVerdict, VariantSummary,
};
pub(super) use tally::{MIN_SEEDS, VariantTally};

/// The number of seeds whose runs are in memory at once.
const SEEDS_PER_BATCH: usize = 128;

/// A scenario and the behaviour that it runs under, as one row of a comparison.
#[derive(Clone, Debug)]
pub struct ScenarioVariant {
    /// The row's name.
    pub label: String,
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The servers.
    pub version: &'static Behaviour,
}

impl ScenarioVariant {
    /// Creates a variant.
    pub fn new(label: String, plan: Arc<Plan>, version: &'static Behaviour) -> ScenarioVariant {
        ScenarioVariant {
            label,
            plan: plan.with_stale_read_check(),
            version,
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

/// Runs every seed under every variant, and compares each variant with the first.
///
/// # Errors
/// If there is no variant, there are too many runs, a seed is not deterministic, or the model
/// panics.
pub fn compare_variants(
    variants: &[ScenarioVariant],
    seeds: &Seeds,
    threads: usize,
) -> Result<CompareReport, Error> {
    if count_runs(seeds, variants.len())? == 0 {
        return Err(Error::Input(
            "a comparison needs a scenario and a seed".to_owned(),
        ));
    }
    let pool = pool_for(variants, threads);
    let mut tallies: Vec<VariantTally<'_>> = variants.iter().map(VariantTally::new).collect();
    let mut harms = vec![HarmTally::default(); variants.len()];
    for first in seeds.0.clone().step_by(SEEDS_PER_BATCH) {
        let jobs: Vec<(u64, usize)> = ((first..seeds.0.end).take(SEEDS_PER_BATCH))
            .flat_map(|seed| (0..variants.len()).map(move |index| (seed, index)))
            .collect();
        let runs = pool.map(&jobs, |&(seed, index)| {
            variants[index].run(seed, seed.is_multiple_of(VERIFY_EVERY))
        })?;
        for (&(seed, index), run) in jobs.iter().zip(&runs) {
            tallies[index].add(seed, run);
        }
        for runs_of_seed in runs.chunks(variants.len()) {
            for (harm, run) in harms.iter_mut().zip(runs_of_seed) {
                harm.add(run, &runs_of_seed[0]);
            }
        }
    }

    let rows = (tallies.iter().enumerate())
        .map(|(index, tally)| tally.report((index > 0).then(|| &tallies[0]), variants.len() - 1));
    let report = assemble(seeds, rows, None);

    let harm_rows = variants.iter().enumerate().map(|(index, variant)| {
        let results = &report.scenarios[index].versions[0];
        harms[index].report(&variant.label, variant.version, results, index == 0)
    });
    let table = HarmTable {
        rows: harm_rows.collect(),
        own_versions: own_versions_of(variants, seeds),
    };
    Ok(CompareReport {
        tables: vec![table],
        ..report
    })
}

/// Finds the processes that keep their version, if the variants are one scenario under several.
fn own_versions_of(variants: &[ScenarioVariant], seeds: &Seeds) -> Option<OwnVersions> {
    let first = &variants[0];
    let is_other_version = |variant: &ScenarioVariant| {
        variant.plan.path == first.plan.path && variant.version.name != first.version.name
    };
    if variants.len() < 2 || !variants[1..].iter().all(is_other_version) {
        return None;
    }

    let rows: Vec<_> = variants.iter().map(|variant| variant.version).collect();
    own_versions::of_comparison(&first.plan, &rows, seeds)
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
