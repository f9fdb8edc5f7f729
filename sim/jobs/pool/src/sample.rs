//! The size of a default sample of seeds.
//!
//! A sample is a budget of events. A limit on wall time would let the machine and the number of
//! threads change a result.

use std::sync::Arc;

use rebound_sim::results::RunReport;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;

use crate::run_spec::RunSpec;
use crate::seeds::Seeds;

/// The events of a sample that has one row. They take about two processor seconds.
const SAMPLE_EVENTS: u64 = 20_000_000;
const MAX_SEEDS: u64 = 1_000;
/// The seeds that measure the cost of a run.
const PROBE_SEEDS: u64 = 4;
/// The events that take as long as one virtual second of one real process.
const EVENTS_PER_REAL_SECOND: u64 = 4_000;

/// The share of a command's budget that each of its rows gets. A row is a scenario under a version.
#[derive(Copy, Clone, Debug)]
pub struct SampleBudget {
    events_per_row: u64,
    min_seeds: u64,
}

impl SampleBudget {
    /// Divides the budget among `rows`, each of which gets `min_seeds` whatever they cost.
    ///
    /// The total grows with the square root of the rows. A fixed total would leave a large folder
    /// without a search, and a full sample for each row would take many minutes.
    pub fn new(rows: usize, min_seeds: u64) -> SampleBudget {
        SampleBudget {
            events_per_row: (SAMPLE_EVENTS.pow(2) / rows.max(1) as u64).isqrt(),
            min_seeds,
        }
    }

    /// Returns the seeds that `rows` can afford if all run the same ones. Every shard and every
    /// resumed job gets the same answer, because it depends only on the first runs.
    pub fn seeds<'a>(
        self,
        rows: impl IntoIterator<Item = (&'a Arc<Plan>, &'static Behaviour)>,
    ) -> Seeds {
        let rows: Vec<_> = rows.into_iter().collect();
        let affordable = self.affordable_seeds(&rows).unwrap_or(0).min(MAX_SEEDS);
        Seeds(0..self.min_seeds.max(affordable / 10 * 10))
    }

    /// Returns `None` as soon as it is clear that the rows get only the fewest seeds.
    fn affordable_seeds(self, rows: &[(&Arc<Plan>, &'static Behaviour)]) -> Option<u64> {
        let budget = self.events_per_row * rows.len() as u64;
        let is_real = |(plan, version): &(&Arc<Plan>, &Behaviour)| {
            plan.programs().is_some() || version.binaries().is_some()
        };
        if rows.iter().any(is_real) {
            return None;
        }

        let mut events = 0;
        for &(plan, version) in rows {
            for seed in 0..PROBE_SEEDS {
                // The job repeats this run, and then reports its error.
                let run = RunSpec::new(Arc::clone(plan), version, seed).run(&mut NoTrace);
                events += run.ok()?.events;
                if events / PROBE_SEEDS > budget / self.min_seeds.max(1) {
                    return None;
                }
            }
        }
        Some(budget * PROBE_SEEDS / events.max(1))
    }
}

/// Returns the work of a run in events. Real servers add a cost for each process and virtual second.
pub fn work_of_run(plan: &Plan, version: &Behaviour, run: &RunReport) -> u64 {
    if version.binaries().is_none() {
        return run.events;
    }
    let processes = (plan.nodes.len() + plan.sentinels().count()) as u64;
    let seconds = run.virtual_ns / 1_000_000_000;
    run.events + seconds * processes * EVENTS_PER_REAL_SECOND
}
