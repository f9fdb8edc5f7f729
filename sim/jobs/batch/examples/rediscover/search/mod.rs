//! A benchmark of the fault search: the number of seeds that it needs to find the library's known
//! hazards and injected defects.

mod distinguish;
mod hazard;
mod timing;

use std::sync::Arc;

use rebound_batch::Error;
use rebound_batch::pool::{Pool, ResultOrder};
use rebound_batch::swarm::FaultSearchOptions;
use rebound_batch::swarm::fuzzer::Fuzzer;
use rebound_generate::Draw;
use rebound_generate::swarm::FaultInjectionGenerator;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;

pub use hazard::KnownFailureSignature;
pub use timing::FaultTimingStrategy;

use distinguish::distinguishes_models;
use hazard::FaultSubsetRerunCache;

/// The timing of a search that ignores coverage, or `None` for the search of `sweep --swarm`.
pub type UnguidedTiming = Option<FaultTimingStrategy>;

/// A target that the search must find without being told about it.
#[derive(Clone, Debug, PartialEq)]
pub enum BenchmarkTargetBug {
    /// A run with this hazard.
    Hazard(KnownFailureSignature),
    /// A run whose findings differ under this mutant.
    Broken(&'static Behaviour),
}

/// A scenario to search, with its targets.
#[derive(Clone, Debug)]
pub struct FaultSearchBenchmark {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The unmodified behaviour.
    pub version: &'static Behaviour,
    /// The targets.
    pub known: Vec<BenchmarkTargetBug>,
    /// The number of seeds after which a search gives up.
    pub most: u64,
}

/// The distance between the first seeds of two starts, so that they share no seed.
const START_SPACING: u64 = 1_000_000;

/// Returns the number of seeds needed, indexed by search, target and start. Zero means not found.
///
/// Once half of the starts have missed a target, its median is known and later starts are skipped.
///
/// # Errors
/// If an unmodified model panics.
pub fn rediscover(
    searches: &[(&FaultSearchBenchmark, UnguidedTiming)],
    starts: usize,
    threads: usize,
) -> Result<Vec<Vec<Vec<u64>>>, Error> {
    let half = starts.div_ceil(2);
    let is_open = |seeds: &Vec<u64>| seeds.iter().filter(|seeds| **seeds == 0).count() < half;
    Pool::new(threads, ResultOrder::OfJobs).map(searches, |(benchmark, guide)| {
        let mut all = vec![Vec::new(); benchmark.known.len()];
        for start in 0..starts as u64 {
            let open = benchmark.known.iter().zip(&mut all);
            let open = open.filter(|(_, seeds)| is_open(seeds));
            benchmark.search(*guide, start * START_SPACING, open.collect())?;
        }
        Ok(all)
    })
}

/// Returns the upper median over `starts` starts, or `None` if half of them found nothing.
pub fn median(seeds: &[u64], starts: usize) -> Option<u64> {
    let mut found: Vec<u64> = seeds.iter().copied().filter(|seeds| *seeds > 0).collect();
    found.sort_unstable();
    found.get(starts / 2).copied()
}

impl FaultSearchBenchmark {
    /// Searches from the seed `first`, and appends the number of seeds needed to each target's
    /// list.
    fn search(
        &self,
        guide: UnguidedTiming,
        first: u64,
        mut open: Vec<(&BenchmarkTargetBug, &mut Vec<u64>)>,
    ) -> Result<(), Error> {
        // The budget limits the number of injections in a run.
        let budget = FaultSearchOptions::BUDGET;
        let seeds = first..first + self.most;
        let mut fuzzer = Fuzzer::new(&self.plan, self.version, budget, seeds);
        let generator = FaultInjectionGenerator::new(&self.plan, budget);

        while !open.is_empty()
            && let Some(round) = fuzzer.next_round()
        {
            for (seed, mut trial) in round {
                // Without feedback, the fuzzer's own trials have no injections.
                if let Some(timing) = guide {
                    let draw = &mut Draw::of(seed, "swarm");
                    trial.injections = timing.injections(&self.plan, &generator, draw);
                }
                let executed = fuzzer.run(&trial)?;
                if guide.is_none() {
                    fuzzer.add_run(&executed);
                }

                // A hazard counts only if it recurs without the injections that are not among its
                // causes.
                let mut reruns = FaultSubsetRerunCache::new(&executed, &self.plan, self.version);
                for (known, seeds) in std::mem::take(&mut open) {
                    let is_found = match known {
                        BenchmarkTargetBug::Hazard(hazard) => reruns.shows_hazard(hazard)?,
                        BenchmarkTargetBug::Broken(broken) => {
                            distinguishes_models(&executed, self.version, broken)
                        }
                    };
                    if is_found {
                        seeds.push(seed - first + 1)
                    } else {
                        open.push((known, seeds))
                    }
                }
            }
        }

        // Zero stands for a target that was not found.
        for (_, seeds) in open {
            seeds.push(0);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
