//! Mutation testing: injects defects into the model and reports the ones that each scenario
//! detects. A scenario that detects none cannot fail.

mod judge;
mod report;

use std::ops::ControlFlow;
use std::sync::Arc;

use rebound_sim::results::MODEL;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Behaviour, Defect};

use crate::error::Error;
use crate::observer::Observer;
use crate::pool::{Collector, Order, Pool};
use crate::room;
use crate::seeds::Seeds;

use judge::Sound;

pub use report::{MutateReport, Mutated, Outcome, Tried};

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
    pub defects: Vec<Defect>,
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
/// If the unmodified model panics, or the observer stops the job.
pub fn mutate(
    options: &MutateOptions,
    observer: &mut impl Observer<MutateProgress>,
) -> Result<MutateReport, Error> {
    let rooms = options.plans.iter().map(|plan| room::worlds(plan));
    let threads = options.threads.min(rooms.min().unwrap_or(1));
    let mut work = Work {
        pool: Pool::new(threads, Order::OfJobs),
        tried: 0,
        of: (options.plans.len() * (1 + options.defects.len())) as u64,
        observer,
    };
    let sound = work.all(options.plans.iter().collect(), |plan| {
        let behaviour = options.behaviour.unwrap_or(plan.behaviour);
        Sound::of(plan, behaviour, &options.seeds)
    })?;
    let mut pairs = Vec::new();
    for (place, sound) in sound.iter().enumerate() {
        if sound.report.unexpected.is_none() {
            pairs.extend(options.defects.iter().map(|defect| (place, *defect)));
        }
    }
    work.of = (sound.len() + pairs.len()) as u64;
    let tried = work.all(pairs, |(place, defect)| {
        Ok((place, sound[place].broken_by(defect)))
    })?;
    let mut scenarios: Vec<Mutated> = sound.into_iter().map(|sound| sound.report).collect();
    for (place, tried) in tried {
        scenarios[place].broken.push(tried);
    }
    Ok(MutateReport {
        schema: MutateReport::SCHEMA.to_owned(),
        model: MODEL.to_owned(),
        seeds: options.seeds.to_string(),
        scenarios,
    })
}

/// A thread pool that reports progress across several batches of jobs.
struct Work<'a, O> {
    pool: Pool,
    tried: u64,
    of: u64,
    observer: &'a mut O,
}

impl<O: Observer<MutateProgress>> Work<'_, O> {
    /// Runs `jobs` and returns their results in order.
    fn all<J: Send, T: Send>(
        &mut self,
        jobs: Vec<J>,
        job: impl Fn(J) -> Result<T, Error> + Sync,
    ) -> Result<Vec<T>, Error> {
        let count = jobs.len();
        let mut results = Results {
            done: Vec::with_capacity(count),
            work: self,
        };
        let pool = results.work.pool;
        pool.run(jobs, || (), |(), one, _| job(one).into(), &mut results)?;
        let done = results.done;
        if done.len() < count {
            Err(Error::Stopped)
        } else {
            Ok(done)
        }
    }
}

struct Results<'w, 'a, T, O> {
    done: Vec<T>,
    work: &'w mut Work<'a, O>,
}

impl<T, O: Observer<MutateProgress>> Collector<T> for Results<'_, '_, T, O> {
    fn done(&mut self, _: usize, result: T) {
        self.done.push(result);
        self.work.tried += 1;
    }

    fn tick(&mut self) -> ControlFlow<()> {
        self.work.observer.progress(&MutateProgress {
            tried: self.work.tried,
            of: self.work.of,
        })
    }
}
