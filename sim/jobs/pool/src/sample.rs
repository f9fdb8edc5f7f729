//! The size of a default sample of seeds.
//!
//! A sample is a budget of events. A limit on wall time would let the machine and the number of
//! threads change a result.

use std::sync::Arc;

use rebound_sim::results::{RunReport, Verdict};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;

use crate::run_spec::RunSpec;
use crate::seeds::Seeds;

/// The events of a sample that has one row. They take about two processor seconds.
const SAMPLE_EVENTS: u64 = 20_000_000;
const MAX_SEEDS: u64 = 1_000;
/// The runs that measure the cost of a run. Several rows share them, but each has at least one.
const PROBE_SEEDS: u64 = 4;
/// Chance does not explain that this many seeds lose a finding, and none gains it.
const CONCLUSIVE_SEEDS: usize = 6;
/// The events that take as long as one virtual second of one real process.
const EVENTS_PER_REAL_SECOND: u64 = 4_000;

/// The fewest runs of a sweep's default sample, before it is divided.
const MIN_RUNS_OF_SWEEP: u64 = 100;

/// The fewest runs of a search by aimed runs. Two of them prepare the others.
const MIN_AIMED_BUDGET: u64 = 10;

/// Returns the seeds that the whole budget of a sweep pays for.
pub fn seeds_of_sweep(plan: &Arc<Plan>, version: &'static Behaviour) -> Seeds {
    SampleBudget::new(1, MIN_RUNS_OF_SWEEP).seeds([(plan, version)])
}

/// Returns whether the runs of `plan` have something to aim at, and can be aimed. A program's timing
/// is not a random choice, and a schedule leaves nothing to the seed.
fn can_aim(plan: &Plan) -> bool {
    let has_events = !plan.timeline.is_empty() || !plan.faults.specs.is_empty();
    has_events && plan.programs().is_none() && plan.visit.is_none() && plan.choices.is_none()
}

/// A sample that is divided between ordinary seeds and aimed runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AimedSample {
    /// The ordinary seeds.
    pub seeds: Seeds,
    /// The budget of the aimed runs, in runs, or zero for none.
    pub aimed_budget: u64,
}

impl AimedSample {
    /// Returns the default sample of a sweep.
    pub fn of_sweep(plan: &Arc<Plan>, version: &'static Behaviour) -> AimedSample {
        AimedSample::divide(seeds_of_sweep(plan, version), plan, 0)
    }

    /// Divides `whole`, and leaves at least `min_seeds` ordinary ones. The parts add up to less,
    /// because an aimed run is observed, and so slower.
    pub fn divide(whole: Seeds, plan: &Plan, min_seeds: u64) -> AimedSample {
        if !can_aim(plan) {
            return AimedSample {
                seeds: whole,
                aimed_budget: 0,
            };
        }
        AimedSample {
            seeds: Seeds(0..min_seeds.max(whole.count() * 7 / 100 * 10)),
            aimed_budget: MIN_AIMED_BUDGET.max(whole.count() * 16 / 100),
        }
    }
}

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

        let probes = PROBE_SEEDS.div_ceil(rows.len().max(1) as u64);
        let mut events = 0;
        for &(plan, version) in rows {
            for seed in 0..probes {
                // The job repeats this run, and then reports its error.
                let run = RunSpec::new(Arc::clone(plan), version, seed).run(&mut NoTrace);
                events += run.ok()?.effective_events();
                if events / probes > budget / self.min_seeds.max(1) {
                    return None;
                }
            }
        }
        Some(budget * probes / events.max(1))
    }

    /// Returns the first quarter of a comparison's `sample`, if each of its `baselines` is flagged
    /// often enough there to confirm a cure. Otherwise it returns the whole.
    pub fn shorten<'a>(
        sample: Seeds,
        min_seeds: u64,
        baselines: impl IntoIterator<Item = (&'a Arc<Plan>, &'static Behaviour)>,
    ) -> Seeds {
        let quarter = Seeds(0..min_seeds.max(sample.count() / 40 * 10));
        let is_often_flagged = |(plan, version): (&Arc<Plan>, &'static Behaviour)| {
            let is_flagged = |seed: &u64| {
                let run = RunSpec::new(Arc::clone(plan), version, *seed).run(&mut NoTrace);
                run.is_ok_and(|run| run.verdict == Verdict::Flagged)
            };
            let flagged = quarter.0.clone().filter(is_flagged);
            flagged.take(CONCLUSIVE_SEEDS).count() == CONCLUSIVE_SEEDS
        };

        if quarter.count() < sample.count() && baselines.into_iter().all(is_often_flagged) {
            quarter
        } else {
            sample
        }
    }
}

/// Returns the work of a run in events. Real servers add a cost for each process and virtual second.
pub fn work_of_run(plan: &Plan, version: &Behaviour, run: &RunReport) -> u64 {
    if version.binaries().is_none() {
        return run.effective_events();
    }
    let processes = (plan.nodes.len() + plan.sentinels().count()) as u64;
    let seconds = run.virtual_ns / 1_000_000_000;
    run.effective_events() + seconds * processes * EVENTS_PER_REAL_SECOND
}
