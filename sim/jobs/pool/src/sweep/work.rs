//! The worker threads of a seed sweep, which share only the queue of seeds and a few counters.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rebound_sim::results::{SweepTally, Verdict};

use rebound_sim::world::ScenarioRunner;

use super::SweepOptions;
use super::detail::SweepDetailSink;
use crate::error::Error;
use crate::panics::{catch_run_panic, try_run};
use crate::pool::{JobOutcome, StopFlag};
use crate::verify::{check_trace, mismatch, rdrand_note};

/// Without `--verify`, a flagged seed is run twice if it is a multiple of this.
const VERIFY_EVERY: u64 = 64;

/// The jobs of a sweep.
pub(crate) struct SweepJobs<'a>(pub &'a SweepOptions);

/// The progress counters that workers update.
#[derive(Default)]
pub(crate) struct SweepProgressCounters {
    pub seeds: AtomicU64,
    pub events: AtomicU64,
    pub flagged_runs: AtomicU64,
}

/// The result of one job: the seeds that it ran, and their sum.
pub(crate) struct SeedChunkResult {
    pub seeds: Range<u64>,
    pub tally: SweepTally,
}

impl SweepJobs<'_> {
    pub(crate) fn runner(&self) -> ScenarioRunner {
        ScenarioRunner::new(Arc::clone(&self.0.plan), self.0.version).without_bounced_clients()
    }

    /// Runs the seeds of `chunk`, until one fails or `stop` is set.
    pub(crate) fn run_chunk(
        &self,
        runner: &mut ScenarioRunner,
        chunk: Range<u64>,
        stop: &StopFlag,
        counters: &SweepProgressCounters,
    ) -> JobOutcome<SeedChunkResult, Error> {
        let mut tally = SweepTally::default();
        let mut seeds = chunk.start..chunk.start;
        while seeds.end < chunk.end && !stop.is_set() {
            if let Err(error) = self.run_seed(runner, seeds.end, &mut tally, counters) {
                return JobOutcome::Partly(SeedChunkResult { seeds, tally }, error);
            }
            seeds.end += 1;
        }

        JobOutcome::Done(SeedChunkResult { seeds, tally })
    }

    /// Runs a seed and adds it to `tally`. Some flagged seeds, or all seeds with `verify`, run a
    /// second time to check determinism.
    fn run_seed(
        &self,
        runner: &mut ScenarioRunner,
        seed: u64,
        tally: &mut SweepTally,
        counters: &SweepProgressCounters,
    ) -> Result<(), Error> {
        let plan = &self.0.plan;
        let version = self.0.version;
        let report = if self.0.detail {
            catch_run_panic(plan, version, seed, || {
                let (plan, complete) = runner.begin_run(seed);
                let mut sink = SweepDetailSink::new(&plan);
                let report = complete(&mut sink);
                sink.finish(seed, &report, runner, tally.detail_mut());
                report
            })?
        } else {
            try_run(plan, version, runner, seed)?
        };

        let flagged = report.verdict == Verdict::Flagged;
        if self.0.verify || (flagged && seed.is_multiple_of(VERIFY_EVERY)) {
            let again = try_run(plan, version, runner, seed)?;
            if !again.agrees_with(&report) {
                let text = mismatch(seed, &report.trace_hash, &again.trace_hash);
                return Err(Error::Nondeterminism(text + &rdrand_note(plan, version)));
            }
        }

        tally.add(seed, &report);
        tally.add_groups(runner.groups());
        counters.seeds.fetch_add(1, Ordering::Relaxed);
        counters.events.fetch_add(report.events, Ordering::Relaxed);
        counters
            .flagged_runs
            .fetch_add(u64::from(flagged), Ordering::Relaxed);
        Ok(())
    }

    /// Runs `seed` in a fresh world and compares its trace hash with `trace_hash`.
    ///
    /// # Errors
    /// If they differ.
    pub(crate) fn reproduce(&self, seed: u64, trace_hash: &str) -> Result<(), Error> {
        let SweepOptions { plan, version, .. } = self.0;
        let again = try_run(plan, version, &mut self.runner(), seed)?;
        check_trace(plan, version, seed, trace_hash, &again.trace_hash)
    }
}
