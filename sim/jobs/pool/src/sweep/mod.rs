//! `rebound sweep`: runs one scenario over a range of seeds in parallel and sums the results.

mod chunks;
mod detail;

mod state;
mod work;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use rebound_sim::results::{MODEL, SweepReport, SweepTally};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;

use crate::aim::{self, AimOptions};
use crate::checkpoint::Checkpointer;
use crate::error::Error;
use crate::memory_limit;
use crate::observer::ProgressListener;
use crate::pool::{Pool, ResultOrder, available_threads, break_if};
use crate::seeds::Seeds;
use chunks::SeedChunks;

pub use state::SweepCheckpointState;
use work::{SeedChunkResult, SweepJobs, SweepProgressCounters};

/// The options of [`sweep`].
#[derive(Clone, Debug)]
pub struct SweepOptions {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The behaviour of the nodes.
    pub version: &'static Behaviour,
    /// The seeds.
    pub seeds: Seeds,
    /// The whole range, if these seeds are one shard of it.
    pub part_of: Option<Seeds>,
    /// The [budget](AimOptions::budget) of the aimed runs, or zero for none. Of several shards,
    /// the first executes them.
    pub aimed_budget: u64,
    /// The number of worker threads.
    pub threads: usize,
    /// The checkpoint file. If it exists, the sweep resumes from it.
    pub resume: Option<PathBuf>,
    /// Runs every seed twice and compares the reports. Otherwise only a sample of flagged seeds is
    /// verified.
    pub verify: bool,
    /// Collects the distributions of chains, outages and redirects.
    pub detail: bool,
    /// The wall-clock time after which the sweep stops, as if the observer had stopped it.
    pub max_time: Option<Duration>,
}

impl SweepOptions {
    /// Returns the default options: the scenario's own behaviour and all available threads.
    pub fn new(plan: Arc<Plan>, seeds: Seeds) -> SweepOptions {
        SweepOptions {
            version: plan.version,
            plan,
            seeds,
            part_of: None,
            aimed_budget: 0,
            threads: available_threads(),
            resume: None,
            verify: false,
            detail: false,
            max_time: None,
        }
    }

    /// Returns the options of the aimed runs, if these seeds come with them.
    fn aim_options(&self, threads: usize) -> Option<AimOptions> {
        let whole = self.part_of.as_ref().unwrap_or(&self.seeds);
        let is_first_shard = whole.0.start == self.seeds.0.start;
        (is_first_shard && self.aimed_budget > 0).then(|| AimOptions {
            plan: Arc::clone(&self.plan),
            version: self.version,
            budget: self.aimed_budget,
            threads,
        })
    }
}

/// The progress of a sweep or a fault search.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct SweepProgress {
    /// The number of seeds that the checkpoint had already finished.
    pub resumed: u64,
    /// The number of seeds run since then.
    pub seeds: u64,
    /// The number of events in those runs.
    pub events: u64,
    /// The number of those runs that were flagged.
    pub flagged: u64,
    /// The wall-clock time of those runs.
    pub elapsed: Duration,
}

/// The result of [`sweep`].
#[derive(Debug)]
pub struct SweepResult {
    /// The report. If the sweep was stopped, it covers only the finished seeds.
    pub report: SweepReport,
    /// The final progress.
    pub progress: SweepProgress,
    /// An error if the final checkpoint could not be written.
    pub saved: Result<(), Error>,
}

/// Executes the aimed runs and the unfinished seeds, then verifies the first flagged ones and the longest chains.
///
/// # Errors
/// If the checkpoint cannot be resumed, a seed is not deterministic, or the model panics. Seeds
/// that finished before the error are still saved.
pub fn sweep(
    options: &SweepOptions,
    observer: &mut impl ProgressListener<SweepProgress>,
) -> Result<SweepResult, Error> {
    let state = SweepCheckpointState::new(options);
    let mut checkpointer = Checkpointer::open(options.resume.as_deref(), state)?;
    let threads = options.threads.min(memory_limit::max_worlds(&options.plan));
    let chunks = SeedChunks::new(checkpointer.state.finished.gaps(&options.seeds.0), threads);
    let work = SweepJobs(options);

    let counters = &SweepProgressCounters::default();
    let resumed = checkpointer.state.finished.count();
    let began = Instant::now();
    let progress = || SweepProgress {
        resumed,
        seeds: counters.seeds.load(Ordering::Relaxed),
        events: counters.events.load(Ordering::Relaxed),
        flagged: counters.flagged_runs.load(Ordering::Relaxed),
        elapsed: began.elapsed(),
    };

    let is_late = || options.max_time.is_some_and(|it| began.elapsed() >= it);

    // The observer may stop the sweep before its first seed.
    let mut is_stopped = observer.progress(&progress()).is_break();
    if !is_stopped
        && !checkpointer.state.tally.has_aimed()
        && let Some(aim_options) = options.aim_options(threads)
    {
        let aimed = aim::search(&aim_options, &mut |_| {
            observer.progress(&progress())?;
            break_if(is_late())
        })?;
        match aimed {
            Some(aimed) => checkpointer.state.tally.set_aimed(aimed),
            None => is_stopped = true,
        }
    }

    let mut result = Ok(());
    if !is_stopped {
        let collect = |parts: Vec<SeedChunkResult>| {
            for part in parts {
                checkpointer.state.finished.add(part.seeds);
                checkpointer.state.tally.merge(part.tally);
            }

            let flow = observer.progress(&progress());
            checkpointer.save_if_due(observer);
            break_if(is_late() || flow.is_break())
        };
        result = Pool::new(threads, ResultOrder::AsDone).run(
            chunks,
            || work.runner(),
            |runner, chunk, stop| work.run_chunk(runner, chunk, stop, counters),
            collect,
        );
    }

    // The checkpoint is saved even if a run has failed.
    checkpointer.save(observer);
    let progress = progress();
    result?;

    // Check determinism by repeating the lowest flagged seeds and those with the longest chains.
    reproduce(&work, &checkpointer.state.tally, threads)?;
    let mut report = (checkpointer.state).report(MODEL, options.version, Some(&options.plan));
    for program in options.plan.program_reports() {
        report.unsupported_calls.extend(program.unsupported_calls);
    }
    Ok(SweepResult {
        report,
        progress,
        saved: checkpointer.finish(),
    })
}

/// Repeats the ten lowest flagged seeds and those with the longest chains, each in a fresh world.
/// Repeating every flagged seed could double the time of a sweep.
fn reproduce(work: &SweepJobs<'_>, tally: &SweepTally, threads: usize) -> Result<(), Error> {
    let worst = tally.worst().iter().map(|ranked| &ranked.mark);
    let mut marks: Vec<_> = tally.flagged().iter().chain(worst).collect();
    marks.sort_unstable();
    marks.dedup();
    let pool = Pool::new(threads, ResultOrder::OfJobs);
    pool.map(marks, |mark| work.reproduce(mark.seed, &mark.trace_hash))?;
    Ok(())
}
