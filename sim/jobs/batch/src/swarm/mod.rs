//! Coverage-guided fault search. Each seed runs the scenario with a few injected faults and
//! commands, aimed at failovers and at states that no run has covered.
//!
//! Seeds run in rounds, and feedback is applied only between rounds, so the result does not depend
//! on the number of threads.

mod corpus;
mod findings;
pub mod fuzzer;
mod late_pause;
mod trial;

use std::sync::Arc;
use std::time::{Duration, Instant};

use rebound_pool::sinks::coverage::CoverageReachabilityFacts;
use rebound_sim::results::{
    NotableRuns, OwnerTally, SweepIdentity, SweepReport, SweepTally, Verdict,
};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use findings::{FaultSearchFailure, FaultSearchFinding, MinimalFaultSet};
pub use rebound_pool::sinks::coverage::{CoverageReport, UncoveredEvents};

use crate::error::Error;
use crate::observer::ProgressListener;
use crate::pool::{Pool, ResultOrder, break_if};
use crate::seeds::Seeds;
use crate::sweep::SweepProgress;
use findings::FaultSearchFindings;
use fuzzer::{ExecutedFaultTrial, Fuzzer};

/// The options of [`swarm`].
#[derive(Clone, Debug)]
pub struct FaultSearchOptions {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The behaviour of the nodes.
    pub version: &'static Behaviour,
    /// The seeds.
    pub seeds: Seeds,
    /// The maximum number of injections per run.
    pub budget: u32,
    /// Ends the search after this many consecutive seeds without anything new.
    pub until_covered: Option<u64>,
    /// The number of worker threads.
    pub threads: usize,
    /// The wall-clock time after which the search stops, as if the observer had stopped it.
    pub max_time: Option<Duration>,
}

impl FaultSearchOptions {
    /// The default number of injections per run. More would slow runs down for little gain.
    /// Unnecessary injections are removed from a finding's scenario anyway.
    pub const BUDGET: u32 = 6;
}

/// The result of a fault search: `rebound sweep --swarm --format json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "SwarmReport", deny_unknown_fields)]
pub struct FaultSearchReport {
    /// Always `rebound.swarm/2`.
    pub schema: String,
    /// The maximum number of injections per run.
    pub budget: u32,
    /// The runs, summarised as a sweep. A seed does not reproduce its run without the injections.
    pub sweep: SweepReport,
    /// The coverage of the runs.
    pub coverage: CoverageReport,
    /// Each kind of finding, in the order of discovery.
    pub finds: Vec<FaultSearchFinding>,
    /// The owners of the findings. Missing if no run was flagged.
    #[serde(default, skip_serializing_if = "OwnerTally::is_empty")]
    pub owners: OwnerTally,
}

/// The result of [`swarm`].
#[derive(Debug)]
pub struct FaultSearchResult {
    /// The report.
    pub report: FaultSearchReport,
    /// The final progress.
    pub progress: SweepProgress,
    /// True if the search ran out of seeds or of new coverage, false if it was stopped.
    pub complete: bool,
    /// The run that stopped the search, because it was not deterministic, the model panicked, or a
    /// real server could not continue. The report has the seeds before it.
    pub failure: Option<FaultSearchFailure>,
}

/// Runs a fault search. The first run with each kind of finding is repeated in a fresh world.
pub fn swarm(
    options: &FaultSearchOptions,
    observer: &mut impl ProgressListener<SweepProgress>,
) -> FaultSearchResult {
    let seeds = options.seeds.0.clone();
    let mut fuzzer = Fuzzer::new(&options.plan, options.version, options.budget, seeds);
    let pool = Pool::new(options.threads, ResultOrder::OfJobs);
    let mut tally = SweepTally::default();
    let mut finds = FaultSearchFindings::default();
    let mut failure = None;

    // The number of seeds since the last one that found something new.
    let mut without_new = 0;
    let is_covered = |seeds| options.until_covered.is_some_and(|most| seeds >= most);

    let began = Instant::now();
    let mut progress = SweepProgress::default();
    let mut stopped = false;
    while !stopped
        && !is_covered(without_new)
        && let Some(round) = fuzzer.next_round()
    {
        let mut results = Vec::new();
        let mut collect = |done: Vec<(_, ExecutedFaultTrial)>| {
            for (_, executed) in &done {
                progress.seeds += 1;
                progress.events += executed.report.events;
                progress.flagged += u64::from(executed.report.verdict == Verdict::Flagged);
            }
            results.extend(done);

            progress.elapsed = began.elapsed();
            let is_late = options
                .max_time
                .is_some_and(|most| progress.elapsed >= most);
            stopped |= is_late || observer.progress(&progress).is_break();
            break_if(stopped)
        };
        if collect(Vec::new()).is_break() {
            break;
        }

        let run = |(seed, trial): &(u64, _), stop: &_| {
            let executed = fuzzer.run(trial)?;
            Ok::<_, Error>((finds.examine(&fuzzer, *seed, &executed, stop)?, executed))
        };
        let work = |(): &mut (), job, stop: &_| run(job, stop).into();
        if let Err(error) = pool.run(&round, || (), work, collect) {
            // The pool has delivered exactly the results before the first job that failed.
            let (_, trial) = &round[results.len()];
            failure = Some(FaultSearchFailure::new(error, trial, options, &fuzzer));
            stopped = true;
        }

        // Feedback is applied only now, in the order of the seeds.
        for ((seed, _), (examined, executed)) in round.iter().zip(results) {
            // The rest of the round is dropped, so that the end does not depend on its size.
            if is_covered(without_new) {
                break;
            }

            finds.add(*seed, examined);
            let is_new = fuzzer.add_run(&executed);
            without_new = if is_new { 0 } else { without_new + 1 };
            tally.add(*seed, &executed.report);
            tally.merge(executed.tally);
        }
    }

    FaultSearchResult {
        report: FaultSearchReport::new(options, &tally, &fuzzer, &finds, without_new),
        progress,
        complete: !stopped,
        failure,
    }
}

impl FaultSearchReport {
    /// The value of [`FaultSearchReport::schema`].
    pub const SCHEMA: &str = "rebound.swarm/2";

    fn new(
        options: &FaultSearchOptions,
        tally: &SweepTally,
        fuzzer: &Fuzzer,
        finds: &FaultSearchFindings,
        without_new: u64,
    ) -> FaultSearchReport {
        let plan = &options.plan;
        let of = SweepIdentity::of(plan, options.version, options.seeds.0.clone());
        let domain = CoverageReachabilityFacts::new(plan, options.version);

        // A seed alone does not repeat its run, so it cannot stand for a worst run.
        let mut sweep = SweepReport {
            overrides: plan.override_texts(),
            former_defaults: plan.former_defaults(&[options.version]),
            notable_runs: NotableRuns::default(),
            ..tally.report(of)
        };
        FaultSearchReport {
            schema: FaultSearchReport::SCHEMA.to_owned(),
            budget: options.budget,
            owners: std::mem::take(&mut sweep.owners),
            sweep,
            coverage: fuzzer.coverage.report(&domain, without_new),
            finds: finds.report(options, fuzzer),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
