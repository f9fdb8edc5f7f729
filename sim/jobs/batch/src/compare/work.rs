//! The worker threads of `rebound compare`, which run each seed under every server behaviour.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rebound_pool::sinks::metrics::{MetricsSink, RunMetrics};
use rebound_sim::results::RunReport;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

use crate::error::Error;
use crate::panics::catch_run_panic;
use crate::verify::check_trace;

/// The results of one seed, in the order of the behaviours.
pub type RunsOfOneSeed = Vec<(RunReport, RunMetrics)>;

/// A seed that is a multiple of this is run again without the metrics sink, to check determinism.
pub(super) const VERIFY_EVERY: u64 = 64;

/// The jobs of one scenario.
pub(crate) struct ComparisonJobs<'a> {
    pub plan: &'a Arc<Plan>,
    pub versions: &'a [&'static Behaviour],
    /// Set if each thread has memory for one world per behaviour. Otherwise every run builds its
    /// own.
    pub keeps_worlds: bool,
    /// The progress counter, in runs.
    pub ran: &'a AtomicU64,
}

impl ComparisonJobs<'_> {
    /// Returns a thread's reusable worlds, one slot per behaviour.
    pub(crate) fn runners(&self) -> Vec<Option<ScenarioRunner>> {
        let versions = self.versions.iter();
        versions
            .map(|version| self.keeps_worlds.then(|| self.runner(version)))
            .collect()
    }

    fn runner(&self, version: &'static Behaviour) -> ScenarioRunner {
        ScenarioRunner::new(Arc::clone(self.plan), version)
    }

    /// Runs a seed under every behaviour.
    ///
    /// # Errors
    /// If the model panics or the seed is not deterministic.
    pub fn seed(
        &self,
        runners: &mut [Option<ScenarioRunner>],
        seed: u64,
    ) -> Result<RunsOfOneSeed, Error> {
        let verifies = seed.is_multiple_of(VERIFY_EVERY);
        let each = runners.iter_mut().zip(self.versions);
        each.map(|(retained, version)| {
            let runner = match retained {
                Some(runner) => runner,
                None => &mut self.runner(version),
            };
            let run = measure_run(self.plan, version, runner, seed, verifies);
            self.ran.fetch_add(1, Ordering::Relaxed);
            Ok(run?)
        })
        .collect()
    }
}

/// Runs a seed with the metrics sink and, if `verifies` is set, again without it.
pub(super) fn measure_run(
    plan: &Arc<Plan>,
    version: &'static Behaviour,
    runner: &mut ScenarioRunner,
    seed: u64,
    verifies: bool,
) -> Result<(RunReport, RunMetrics), Error> {
    let (report, measures, again) = catch_run_panic(plan, version, seed, || {
        let (plan, complete) = runner.begin_run(seed);
        let mut measures = MetricsSink::new(&plan);
        let report = complete(&mut measures);
        let measures = measures.finish(&report, runner);
        let again = verifies.then(|| runner.run(seed, &mut NoTrace).trace_hash);
        (report, measures, again)
    })?;
    if let Some(again) = again {
        check_trace(plan, version, seed, &report.trace_hash, &again)?;
    }
    Ok((report, measures))
}
