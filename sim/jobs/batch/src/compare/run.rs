//! Runs `rebound compare`: one scenario at a time, every seed under every server behaviour.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use itertools::Itertools;
use rebound_sim::results::MODEL;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

use super::report::CompareReport;
use super::state::{CompareCheckpointState, count_runs};
use super::work::{VERIFY_EVERY, measure_run};
use crate::checkpoint::Checkpointer;
use crate::error::Error;
use crate::memory_limit;
use crate::observer::ProgressListener;
use crate::pool::{Pool, ResultOrder, available_threads, break_if};
use crate::seeds::Seeds;

/// The options of [`compare`].
#[derive(Clone, Debug)]
pub struct CompareOptions {
    /// The scenarios.
    pub plans: Vec<Arc<Plan>>,
    /// The behaviours. The first is the baseline. A single behaviour is only measured.
    pub versions: Vec<&'static Behaviour>,
    /// The seeds, the same for every behaviour.
    pub seeds: Seeds,
    /// The whole range, if these seeds are one shard of it.
    pub part_of: Option<Seeds>,
    /// The number of worker threads.
    pub threads: usize,
    /// The checkpoint file. If it exists, the comparison resumes from it.
    pub resume: Option<PathBuf>,
}

impl CompareOptions {
    /// Returns the default options, with all available threads.
    pub fn new(
        plans: Vec<Arc<Plan>>,
        versions: Vec<&'static Behaviour>,
        seeds: Seeds,
    ) -> CompareOptions {
        CompareOptions {
            plans,
            versions,
            seeds,
            part_of: None,
            threads: available_threads(),
            resume: None,
        }
    }
}

/// The progress of [`compare`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct CompareProgress {
    /// The index of the current scenario in [`CompareOptions::plans`].
    pub scenario: usize,
    /// The number of runs that the checkpoint had already finished.
    pub resumed: u64,
    /// The number of runs since then.
    pub runs: u64,
}

/// The result of [`compare`].
#[derive(Debug)]
pub struct CompareResult {
    /// The report of the finished seeds.
    pub report: CompareReport,
    /// The number of finished runs.
    pub runs: u64,
    /// The total number of runs. It is greater if the observer stopped the comparison.
    pub of: u64,
    /// An error if the final checkpoint could not be written.
    pub saved: Result<(), Error>,
}

/// Checks that `versions` can be compared.
///
/// # Errors
/// If the list is empty or has a duplicate.
pub fn check_versions(versions: &[&'static Behaviour]) -> Result<(), Error> {
    let names = versions.iter().map(|version| version.name);
    if let Some(name) = names.duplicates().next() {
        return Err(Error::Input(format!("version \"{name}\" is named twice")));
    }
    if versions.is_empty() {
        return Err(Error::Input("a comparison needs a version".to_owned()));
    }
    Ok(())
}

/// Executes the unfinished runs of a comparison. A stopped one reports its finished seeds.
///
/// # Errors
/// If the options are invalid, the checkpoint cannot be resumed, a seed is not deterministic, or
/// the model panics. Runs that finished before the error are still saved.
pub fn compare(
    options: &CompareOptions,
    observer: &mut impl ProgressListener<CompareProgress>,
) -> Result<CompareResult, Error> {
    check_versions(&options.versions)?;
    let of = count_runs(&options.seeds, options.versions.len() * options.plans.len())?;

    let state = CompareCheckpointState::new(options);
    let mut checkpointer = Checkpointer::open(options.resume.as_deref(), state)?;

    // The checkpoint is saved even if a run has failed.
    let result = run_scenarios(options, &mut checkpointer, observer);
    checkpointer.save(observer);
    result?;

    let runs = checkpointer.state.runs();
    let saved = checkpointer.finish();
    if runs < of {
        checkpointer.state.drop_unstarted();
    }

    let plans = options.plans.iter().map(|plan| Some(&**plan));
    Ok(CompareResult {
        report: checkpointer.state.report(MODEL, &options.versions, plans),
        runs,
        of,
        saved,
    })
}

/// Runs the seeds that each scenario still lacks, until the observer stops the comparison.
fn run_scenarios(
    options: &CompareOptions,
    checkpointer: &mut Checkpointer<CompareCheckpointState>,
    observer: &mut impl ProgressListener<CompareProgress>,
) -> Result<(), Error> {
    let resumed = checkpointer.state.runs();
    let ran = AtomicU64::new(0);
    // The stop is sticky, so that the remaining scenarios do not start.
    let mut stopped = false;
    for (scenario, plan) in options.plans.iter().enumerate() {
        let figures = &checkpointer.state.scenarios[scenario].figures;
        let seeds = options.seeds.0.start + figures.finished_seed_count()..options.seeds.0.end;
        let mut collect = |finished: Vec<(u64, Vec<_>)>| {
            let figures = &mut checkpointer.state.scenarios[scenario].figures;
            for (seed, runs) in finished {
                figures.add(seed, &runs);
            }

            let progress = CompareProgress {
                scenario,
                resumed,
                runs: ran.load(Ordering::Relaxed),
            };
            stopped |= observer.progress(&progress).is_break();
            checkpointer.save_if_due(observer);
            break_if(stopped)
        };
        if collect(Vec::new()).is_break() {
            return Ok(());
        }

        // A world is the simulator's state for a run. A thread keeps one for each behaviour if
        // memory allows. The worlds that fit in memory then limit the threads.
        let worlds = memory_limit::max_worlds(plan);
        let versions = options.versions.len();
        let keeps_worlds = versions <= worlds;
        let worlds_per_thread = if keeps_worlds { versions } else { 1 };
        let threads = options.threads.min(worlds / worlds_per_thread.max(1));

        let no_worlds = || options.versions.iter().map(|_| None).collect();
        let run_seed = |worlds: &mut Vec<Option<ScenarioRunner>>, seed: u64| {
            let mut runs = Vec::new();
            for (world, version) in worlds.iter_mut().zip(&options.versions) {
                let runner =
                    world.get_or_insert_with(|| ScenarioRunner::new(Arc::clone(plan), version));
                let run = measure_run(
                    plan,
                    version,
                    runner,
                    seed,
                    seed.is_multiple_of(VERIFY_EVERY),
                );
                ran.fetch_add(1, Ordering::Relaxed);
                runs.push(run?);
                if !keeps_worlds {
                    *world = None;
                }
            }
            Ok::<_, Error>((seed, runs))
        };
        let pool = Pool::new(threads, ResultOrder::OfJobs);
        pool.run(
            seeds,
            no_worlds,
            |worlds, seed, _| run_seed(worlds, seed).into(),
            collect,
        )?;
    }

    Ok(())
}
