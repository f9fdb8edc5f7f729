//! Coverage-guided fault search. Each seed runs the scenario with a few injected faults and
//! commands, aimed at failovers and at states that no run has covered.
//!
//! Seeds run in rounds, and feedback is applied only between rounds, so the result does not depend
//! on the number of threads.

mod coverage;
mod find;
pub(crate) mod hunt;
mod leads;
mod trial;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rebound_sim::results::{SweepReport, SweepTally, Verdict};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use coverage::{CoverageReport, Unvisited};
pub use find::{Find, Way};
pub use hunt::Guide;

use crate::error::Error;
use crate::observer::Observer;
use crate::pool::{Collector, Order, Pool};
use crate::seeds::Seeds;
use crate::sweep::{SweepProgress, sweep_of};
use coverage::Domain;
use find::{Examined, Finds};
use hunt::{Hunt, Tried};

/// The options of [`swarm`].
#[derive(Clone, Debug)]
pub struct SwarmOptions {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The behaviour of the nodes.
    pub behaviour: &'static Behaviour,
    /// The seeds.
    pub seeds: Seeds,
    /// The maximum number of injections per run.
    pub budget: u32,
    /// The strategy for choosing injections.
    pub guide: Guide,
    /// Ends the search after this many consecutive seeds without anything new.
    pub until_covered: Option<u64>,
    /// The number of worker threads.
    pub threads: usize,
    /// The wall-clock time after which the search stops, as if the observer had stopped it.
    pub max_time: Option<Duration>,
}

impl SwarmOptions {
    /// The default number of injections per run. More would slow runs down for little gain.
    /// Unnecessary injections are removed from a finding's scenario anyway.
    pub const BUDGET: u32 = 6;
}

/// The result of a fault search: `rebound sweep --swarm --format json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SwarmReport {
    /// Always `rebound.swarm/2`.
    pub schema: String,
    /// The maximum number of injections per run.
    pub budget: u32,
    /// The runs, summarised as a sweep. A seed does not reproduce its run without the injections.
    pub sweep: SweepReport,
    /// The coverage of the runs.
    pub coverage: CoverageReport,
    /// Each kind of finding, in the order of discovery.
    pub finds: Vec<Find>,
}

impl SwarmReport {
    /// The value of [`SwarmReport::schema`].
    pub const SCHEMA: &str = "rebound.swarm/2";
}

/// The result of [`swarm`].
#[derive(Debug)]
pub struct Swarmed {
    /// The report.
    pub report: SwarmReport,
    /// The final progress.
    pub progress: SweepProgress,
    /// True if the search ran out of seeds or of new coverage, false if it was stopped.
    pub complete: bool,
}

/// Runs a fault search. The first run with each kind of finding is repeated in a fresh world.
///
/// # Errors
/// If a run is not deterministic, or the model panics.
pub fn swarm(
    options: &SwarmOptions,
    observer: &mut impl Observer<SweepProgress>,
) -> Result<Swarmed, Error> {
    let mut hunt = Hunt::new(
        &options.plan,
        options.behaviour,
        options.guide,
        options.budget,
        options.seeds.0.clone(),
    );
    let pool = Pool::new(options.threads, Order::OfJobs);
    let mut course = Course::new(options, observer);
    let mut finds = Finds::default();
    while !course.stopped
        && !course.is_covered(options)
        && let Some(round) = hunt.round()
        && course.tick().is_continue()
    {
        let run = |(seed, trial): &(u64, _), stop: &_| {
            let tried = hunt.run(trial)?;
            Ok::<_, Error>((finds.examine(&hunt, *seed, &tried, stop)?, tried))
        };
        pool.run(
            &round,
            || (),
            |(), job, stop| run(job, stop).into(),
            &mut course,
        )?;
        for ((seed, _), (examined, tried)) in round.iter().zip(std::mem::take(&mut course.round)) {
            if !course.is_covered(options) {
                finds.add(*seed, examined);
                course.take(*seed, tried, &mut hunt);
            }
        }
    }
    Ok(Swarmed {
        report: course.report(options, &hunt, &finds),
        progress: course.progress,
        complete: !course.stopped,
    })
}

/// The collector of a running search.
struct Course<'o, O> {
    tally: SweepTally,
    /// The number of seeds since the last one that found something new.
    without_new: u64,
    /// The results of the current round, in the order of seeds.
    round: Vec<(Examined, Tried)>,
    progress: SweepProgress,
    began: Instant,
    max_time: Option<Duration>,
    observer: &'o mut O,
    stopped: bool,
}

impl<'o, O: Observer<SweepProgress>> Course<'o, O> {
    fn new(options: &SwarmOptions, observer: &'o mut O) -> Course<'o, O> {
        Course {
            tally: SweepTally::default(),
            without_new: 0,
            round: Vec::new(),
            progress: SweepProgress {
                resumed: 0,
                seeds: 0,
                events: 0,
                flagged: 0,
                elapsed: Duration::ZERO,
            },
            began: Instant::now(),
            max_time: options.max_time,
            observer,
            stopped: false,
        }
    }

    fn is_covered(&self, options: &SwarmOptions) -> bool {
        options
            .until_covered
            .is_some_and(|most| self.without_new >= most)
    }

    /// Adds the run of a seed. Seeds must be added in ascending order.
    fn take(&mut self, seed: u64, tried: Tried, hunt: &mut Hunt) {
        self.without_new = if hunt.learn(&tried) {
            0
        } else {
            self.without_new + 1
        };
        self.tally.add(seed, &tried.report);
        self.tally.merge(tried.tally);
    }

    fn report(&self, options: &SwarmOptions, hunt: &Hunt, finds: &Finds) -> SwarmReport {
        let plan = &options.plan;
        let of = sweep_of(plan, options.behaviour, &options.seeds);
        let domain = Domain::new(plan, options.behaviour);
        SwarmReport {
            schema: SwarmReport::SCHEMA.to_owned(),
            budget: options.budget,
            sweep: self.tally.report(of),
            coverage: hunt.coverage().report(&domain, self.without_new),
            finds: finds.report(options, hunt),
        }
    }
}

impl<O: Observer<SweepProgress>> Collector<(Examined, Tried)> for Course<'_, O> {
    fn done(&mut self, _: usize, (examined, tried): (Examined, Tried)) {
        self.progress.seeds += 1;
        self.progress.events += tried.report.events;
        self.progress.flagged += u64::from(tried.report.verdict == Verdict::Flagged);
        self.round.push((examined, tried));
    }

    fn tick(&mut self) -> ControlFlow<()> {
        self.progress.elapsed = self.began.elapsed();
        let late = self
            .max_time
            .is_some_and(|most| self.progress.elapsed >= most);
        if late || self.observer.progress(&self.progress).is_break() {
            self.stopped = true;
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    }
}

#[cfg(test)]
pub(crate) mod tests;
