//! One measured run of `rebound compare`.

use std::sync::Arc;

use rebound_pool::sinks::metrics::{MetricsSink, RunMetrics};
use rebound_sim::results::RunReport;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

use crate::error::Error;
use crate::panics::catch_run_panic;
use crate::verify::check_trace;

/// A seed that is a multiple of this is run again without the metrics sink, to check determinism.
pub(super) const VERIFY_EVERY: u64 = 64;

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
