//! Mutation testing: injects defects into the model and reports the ones that each scenario
//! detects. A scenario that detects none cannot fail.

mod detection;
mod report;

use std::sync::Arc;

use rebound_pool::error::Error;
use rebound_pool::memory_limit;
use rebound_pool::observer::ProgressListener;
use rebound_pool::pool::{Pool, ResultOrder};
use rebound_pool::seeds::Seeds;
use rebound_sim::results::MODEL;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Behaviour, InjectedDefect};

use detection::UnmutatedRuns;

pub use report::{MutantOutcome, MutantResult, MutateReport, ScenarioMutationResults};

/// The options of [`mutate`].
#[derive(Clone, Debug)]
pub struct MutateOptions {
    /// The scenarios.
    pub plans: Vec<Arc<Plan>>,
    /// The behaviour to mutate, instead of each scenario's own.
    pub version: Option<&'static Behaviour>,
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

/// Runs every scenario with every defect, or until the observer stops the job.
///
/// # Errors
/// If a scenario needs real servers, or the unmodified model panics.
pub fn mutate(
    options: &MutateOptions,
    observer: &mut impl ProgressListener<MutateProgress>,
) -> Result<MutateReport, Error> {
    for plan in &options.plans {
        if let Some(place) = plan.needs_real_servers() {
            return Err(Error::Input(format!(
                "{}: {place}: this needs real servers, and mutate injects defects only into the \
                 model, which has no logs, files, wall clock or changing IDs",
                plan.path
            )));
        }
    }

    let threads = memory_limit::max_threads(options.threads, options.plans.iter().map(Arc::as_ref));
    let pool = Pool::new(threads, ResultOrder::OfJobs);
    let mut progress = |tried: usize, of: usize| {
        observer.progress(&MutateProgress {
            tried: tried as u64,
            of: of as u64,
        })
    };

    let plans = options.plans.len();
    let run_unmodified = |plan: &Arc<Plan>| {
        let version = options.version.unwrap_or(plan.version);
        UnmutatedRuns::run(plan, version, &options.seeds)
    };
    let tick = |done: &[_]| progress(done.len(), plans * (1 + options.defects.len()));
    let unmodified = pool.map_observed(options.plans.iter(), run_unmodified, tick)?;

    // A scenario that fails without a defect cannot detect one.
    let mut pairs = Vec::new();
    for (index, unmodified) in unmodified.iter().enumerate() {
        if unmodified.report.unexpected.is_none() {
            pairs.extend(options.defects.iter().map(|defect| (index, *defect)));
        }
    }
    let try_defect =
        |&(index, defect): &(usize, _)| Ok((index, unmodified[index].try_defect(defect)?));
    let tick = |done: &[_]| progress(plans + done.len(), plans + pairs.len());
    let tried = pool.map_observed(pairs.iter(), try_defect, tick)?;
    let stopped = unmodified.len() < plans || tried.len() < pairs.len();

    let mut scenarios: Vec<ScenarioMutationResults> = unmodified
        .into_iter()
        .map(|unmodified| unmodified.report)
        .collect();
    for (index, tried) in tried {
        scenarios[index].broken.push(tried);
    }
    Ok(MutateReport {
        schema: "rebound.mutate/1".to_owned(),
        model: MODEL.to_owned(),
        seeds: options.seeds.to_string(),
        scenarios,
        stopped,
    })
}
