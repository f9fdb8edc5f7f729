//! The options and partial results that `rebound compare` saves in a checkpoint.

use itertools::Itertools;
use rebound_engine::CompactSort;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use serde::{Deserialize, Serialize};

use super::CompareOptions;
use super::report::CompareReport;
use super::table::ComparisonTallies;
use crate::checkpoint::{CheckpointFile, CheckpointScenarioRef, CheckpointedJobState, ShardSeeds};
use crate::error::Error;
use crate::own_versions;
use crate::seeds::Seeds;

/// The maximum number of runs in one comparison, which holds all their metrics in memory.
const MAX_RUNS: u64 = 5_000_000;

/// The options of a comparison and its results so far.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CompareCheckpointState {
    #[serde(rename = "behaviours")]
    pub versions: Vec<String>,
    pub seeds: Seeds,
    /// The whole range, if these seeds are one shard of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part_of: Option<Seeds>,
    pub scenarios: Vec<CompareScenarioCheckpoint>,
}

/// The results of one scenario. They cover a prefix of the seeds.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CompareScenarioCheckpoint {
    scenario: String,
    /// The path as given on the command line.
    pub scenario_path: String,
    /// The overrides of `--set`, as `KEY=VALUE`, then the options that identify programs, such as
    /// `--program GROUP=COMMAND`. Missing if the command had neither.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
    pub scenario_hash: String,
    /// The hash without the overrides. Only the state of a running job has it.
    #[serde(skip)]
    file_hash: u128,
    pub figures: ComparisonTallies,
}

impl CompareScenarioCheckpoint {
    /// Returns the scenario that was compared.
    pub fn reference(&self) -> CheckpointScenarioRef<'_> {
        CheckpointScenarioRef {
            name: &self.scenario,
            path: &self.scenario_path,
            overrides: &self.overrides,
            hash: &self.scenario_hash,
        }
    }
}

impl CheckpointedJobState for CompareCheckpointState {
    const KIND: &str = "rebound.compare-state";
    const JOB: &str = "comparison";
    const VERSION: &str = "5";

    fn shard(&self) -> ShardSeeds {
        ShardSeeds {
            seeds: self.seeds.clone(),
            part_of: self.part_of.clone(),
            finished: self.seeds_done().min().unwrap_or(0),
        }
    }

    fn check_same_job(&self, expected: &Self, file: &CheckpointFile) -> Result<(), Error> {
        let mut stored = self.clone();
        for (theirs, ours) in stored.scenarios.iter_mut().zip(&expected.scenarios) {
            (theirs.overrides, theirs.scenario_hash) = theirs.reference().respelled(ours.file_hash);
        }

        let theirs = stored.identity();
        let ours = expected.identity();
        let options = theirs.iter().zip(&ours);
        file.agree(options.map(|((name, theirs), (_, ours))| (*name, &**theirs, &**ours)))?;

        let mut pairs = self.scenarios.iter().zip(&expected.scenarios);
        if pairs.any(|(theirs, ours)| !theirs.figures.has_figures_of(&ours.figures)) {
            return Err(file.refusal("it has a different set of metrics"));
        }
        Ok(())
    }

    fn check_totals(&self, file: &CheckpointFile) -> Result<(), Error> {
        let mut scenarios = self.scenarios.iter();
        let checked = scenarios.try_for_each(|saved| saved.figures.check(self.versions.len()));
        checked.map_err(|why| file.refusal(&why))
    }

    fn resume(&mut self, saved: Self, file: &CheckpointFile) -> Result<(), Error> {
        if saved.seeds.0.start != self.seeds.0.start
            || saved.seeds_done().any(|done| done > self.seeds.count())
        {
            file.check_seeds(&saved.seeds, &self.seeds)?;
        }
        for (ours, theirs) in self.scenarios.iter_mut().zip(saved.scenarios) {
            ours.figures = theirs.figures;
        }
        Ok(())
    }

    fn sum(mut shards: Vec<Self>, seeds: Seeds) -> Result<Self, Error> {
        // Metrics are stored in the order of their seeds.
        shards.compact_sort_by_key(|shard| shard.seeds.0.start);
        let mut sum = shards.remove(0);
        count_runs(&seeds, sum.versions.len() * sum.scenarios.len())?;
        for later in shards {
            for (sum, more) in sum.scenarios.iter_mut().zip(later.scenarios) {
                sum.figures.append(more.figures);
            }
        }
        (sum.seeds, sum.part_of) = (seeds, None);
        Ok(sum)
    }
}

impl CompareCheckpointState {
    /// Returns the state before the first seed.
    pub fn new(options: &CompareOptions) -> CompareCheckpointState {
        let scenarios = options.plans.iter().map(|plan| CompareScenarioCheckpoint {
            scenario: plan.name.clone(),
            scenario_path: plan.path.clone(),
            overrides: plan.override_texts(),
            scenario_hash: format!("{:032x}", plan.hash),
            file_hash: plan.file_hash,
            figures: ComparisonTallies::new(options.versions.len()),
        });
        let names = options.versions.iter().map(|one| one.name.to_owned());
        CompareCheckpointState {
            versions: names.collect(),
            seeds: options.seeds.clone(),
            part_of: options.part_of.clone(),
            scenarios: scenarios.collect(),
        }
    }

    /// Returns the options in which two checkpoints of one comparison must agree, as an error shows
    /// them.
    fn identity(&self) -> [(&'static str, String); 5] {
        let scenarios = || self.scenarios.iter().map(|saved| saved.reference());
        let overrides = scenarios().map(|one| one.describe_overrides()).join(",");
        let programs = scenarios().next().map(|first| first.describe_programs());
        [
            ("scenarios", scenarios().map(|one| one.name).join(",")),
            ("--set", overrides),
            ("program", programs.unwrap_or_default()),
            ("scenario hashes", scenarios().map(|one| one.hash).join(",")),
            ("versions", self.versions.join(",")),
        ]
    }

    /// Returns the number of finished seeds of each scenario.
    fn seeds_done(&self) -> impl Iterator<Item = u64> {
        self.scenarios
            .iter()
            .map(|saved| saved.figures.finished_seed_count())
    }

    /// Drops the scenarios without a finished seed. Scenarios run one after the other, so an
    /// interrupted comparison may not have begun the last ones.
    pub(crate) fn drop_unstarted(&mut self) {
        self.scenarios
            .retain(|saved| saved.figures.finished_seed_count() > 0);
    }

    /// Returns the number of finished runs.
    pub fn runs(&self) -> u64 {
        self.seeds_done().sum::<u64>() * self.versions.len() as u64
    }

    /// Returns the report. `plans` has one item for each scenario.
    pub fn report<'p>(
        &self,
        model: &str,
        versions: &[&'static Behaviour],
        plans: impl Iterator<Item = Option<&'p Plan>>,
    ) -> CompareReport {
        // A scenario that was interrupted has fewer, as its verdicts show.
        let done = self.seeds_done().max().unwrap_or(self.seeds.count());
        let mut report = CompareReport::new(model, self.seeds.to_coverage(done), Vec::new());
        for (saved, plan) in self.scenarios.iter().zip(plans) {
            let results = saved.figures.report(versions, saved.reference(), plan);
            let own =
                plan.and_then(|plan| own_versions::of_comparison(plan, versions, &self.seeds));
            report
                .tables
                .push(saved.figures.harm_table(versions, plan, &results, own));
            report.scenarios.push(results);
        }
        report
    }
}

/// Returns the number of runs of a comparison.
///
/// # Errors
/// If there are too many.
pub(super) fn count_runs(seeds: &Seeds, runs_per_seed: usize) -> Result<u64, Error> {
    let runs = seeds.count().saturating_mul(runs_per_seed as u64);
    if runs > MAX_RUNS {
        return Err(Error::Input(format!(
            "{runs} runs (seeds × versions × scenarios): expected at most {MAX_RUNS}"
        )));
    }
    Ok(runs)
}
