//! Runs `rebound compare`: one scenario at a time, every seed under every server behaviour.

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rebound_sim::results::MODEL;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;

use super::report::CompareReport;
use super::state::{CompareCheckpointState, count_runs};
use super::work::{ComparisonJobs, RunsOfOneSeed};
use crate::checkpoint::Checkpointer;
use crate::error::Error;
use crate::memory_limit;
use crate::observer::ProgressListener;
use crate::pool::{JobOutcome, JobResultCollector, Pool, ResultOrder, available_threads, break_if};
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
    for (index, version) in versions.iter().enumerate() {
        let name = version.name;
        if versions[..index].iter().any(|other| other.name == name) {
            return Err(Error::Input(format!("version \"{name}\" is named twice")));
        }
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

    let checkpointer = Checkpointer::open(
        options.resume.as_deref(),
        CompareCheckpointState::new(options),
    )?;
    let mut collector = CompareCollector {
        ran: &AtomicU64::new(0),
        resumed: checkpointer.state.runs(),
        checkpointer,
        scenario: 0,
        next_seed: options.seeds.0.start,
        stopped: false,
        observer,
    };

    // The checkpoint is saved even if a run has failed.
    let result = run_scenarios(options, &mut collector);
    collector.checkpointer.save(collector.observer);
    let mut checkpointer = collector.checkpointer;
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
fn run_scenarios<O: ProgressListener<CompareProgress>>(
    options: &CompareOptions,
    collector: &mut CompareCollector<'_, O>,
) -> Result<(), Error> {
    let seeds = &options.seeds.0;
    for (scenario, plan) in options.plans.iter().enumerate() {
        collector.scenario = scenario;
        collector.next_seed = seeds.start
            + collector.checkpointer.state.scenarios[scenario]
                .figures
                .finished_seed_count();
        if collector.tick().is_break() {
            return Ok(());
        }

        // A world is the simulator's state for a run. A thread keeps one for each behaviour if
        // memory allows. The worlds that fit in memory then limit the threads.
        let worlds = memory_limit::max_worlds(plan);
        let versions = options.versions.len();
        let work = ComparisonJobs {
            plan,
            versions: &options.versions,
            keeps_worlds: versions <= worlds,
            ran: collector.ran,
        };
        let worlds_per_thread = if work.keeps_worlds { versions } else { 1 };
        let threads = options.threads.min(worlds / worlds_per_thread.max(1));

        Pool::new(threads, ResultOrder::OfJobs).run(
            collector.next_seed..seeds.end,
            || work.runners(),
            |runners, seed, _| JobOutcome::from(work.seed(runners, seed)),
            collector,
        )?;
    }
    Ok(())
}

/// The collector of a running comparison.
struct CompareCollector<'a, O> {
    checkpointer: Checkpointer<CompareCheckpointState>,
    ran: &'a AtomicU64,
    resumed: u64,
    /// The index of the current scenario.
    scenario: usize,
    next_seed: u64,
    stopped: bool,
    observer: &'a mut O,
}

impl<O: ProgressListener<CompareProgress>> JobResultCollector<RunsOfOneSeed>
    for CompareCollector<'_, O>
{
    fn done(&mut self, _: usize, runs: RunsOfOneSeed) {
        let scenario = &mut self.checkpointer.state.scenarios[self.scenario];
        scenario.figures.add(self.next_seed, &runs);
        self.next_seed += 1;
    }

    fn tick(&mut self) -> ControlFlow<()> {
        let flow = self.observer.progress(&CompareProgress {
            scenario: self.scenario,
            resumed: self.resumed,
            runs: self.ran.load(Ordering::Relaxed),
        });
        self.checkpointer.save_if_due(self.observer);
        // The stop is sticky, so that the remaining scenarios do not start.
        self.stopped |= flow.is_break();
        break_if(self.stopped)
    }
}
