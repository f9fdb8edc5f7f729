//! Mutation testing: injects defects into the model and reports the ones that each scenario
//! detects. A scenario that detects none cannot fail.

mod detection;
mod report;

use std::sync::Arc;

use rebound_sim::results::MODEL;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Behaviour, InjectedDefect};

use crate::error::Error;
use crate::memory_limit;
use crate::observer::ProgressListener;
use crate::pool::{Pool, ResultOrder};
use crate::seeds::Seeds;

use detection::BaselineRuns;

pub use report::{Mutant, MutantOutcome, MutateReport, ScenarioMutants};

#[doc(hidden)]
pub use crate::compat::mutate::*;

/// The options of [`mutate`].
#[derive(Clone, Debug)]
pub struct MutateOptions {
    /// The scenarios.
    pub plans: Vec<Arc<Plan>>,
    /// The behaviour to mutate, instead of each scenario's own.
    pub behaviour: Option<&'static Behaviour>,
    /// The seeds, the same for every mutant.
    pub seeds: Seeds,
    /// The defects, injected one at a time.
    pub defects: Vec<InjectedDefect>,
    /// The number of worker threads.
    pub threads: usize,
}

/// The progress of [`mutate`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct MutateProgress {
    /// The number of models tried, including the unmodified ones.
    pub tried: u64,
    /// The total number of models.
    pub of: u64,
}

/// Runs every scenario with every defect.
///
/// # Errors
/// If a scenario needs real servers, the unmodified model panics, or the observer stops the job.
pub fn mutate(
    options: &MutateOptions,
    observer: &mut impl ProgressListener<MutateProgress>,
) -> Result<MutateReport, Error> {
    for plan in &options.plans {
        if let Some(place) = plan.needs_real_servers() {
            return Err(Error::Input(format!(
                "{}: {place}: this needs real servers, and mutate injects defects only into the \
                 model, which has no logs, files or wall clock",
                plan.path
            )));
        }
    }
    let threads = memory_limit::max_threads(options.threads, options.plans.iter().map(Arc::as_ref));
    let mut work = MutationJobRunner {
        pool: Pool::new(threads, ResultOrder::OfJobs),
        tried: 0,
        of: (options.plans.len() * (1 + options.defects.len())) as u64,
        observer,
    };
    let unmodified = work.run_all(options.plans.iter().collect(), |plan| {
        let behaviour = options.behaviour.unwrap_or(plan.behaviour);
        BaselineRuns::run(plan, behaviour, &options.seeds)
    })?;
    let mut pairs = Vec::new();
    for (index, unmodified) in unmodified.iter().enumerate() {
        if unmodified.report.unexpected.is_none() {
            pairs.extend(options.defects.iter().map(|defect| (index, *defect)));
        }
    }
    work.of = (unmodified.len() + pairs.len()) as u64;
    let tried = work.run_all(pairs, |(index, defect)| {
        Ok((index, unmodified[index].try_defect(defect)?))
    })?;
    let mut scenarios: Vec<ScenarioMutants> = unmodified
        .into_iter()
        .map(|unmodified| unmodified.report)
        .collect();
    for (index, tried) in tried {
        scenarios[index].broken.push(tried);
    }
    Ok(MutateReport {
        schema: MutateReport::SCHEMA.to_owned(),
        model: MODEL.to_owned(),
        seeds: options.seeds.to_string(),
        scenarios,
    })
}

/// A thread pool that reports progress across several batches of jobs.
struct MutationJobRunner<'a, O> {
    pool: Pool,
    tried: u64,
    of: u64,
    observer: &'a mut O,
}

impl<O: ProgressListener<MutateProgress>> MutationJobRunner<'_, O> {
    /// Runs `jobs` and returns their results in order.
    fn run_all<J: Send, T: Send>(
        &mut self,
        jobs: Vec<J>,
        job: impl Fn(J) -> Result<T, Error> + Sync,
    ) -> Result<Vec<T>, Error> {
        let (count, before, of) = (jobs.len(), self.tried, self.of);
        let tick = |done: &[T]| {
            let tried = before + done.len() as u64;
            self.observer.progress(&MutateProgress { tried, of })
        };
        let done = (self.pool).results_observed(jobs, || (), |(), one| job(one), tick)?;
        self.tried += done.len() as u64;
        (done.len() == count).then_some(done).ok_or(Error::Stopped)
    }
}
