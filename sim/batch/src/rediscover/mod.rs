//! How many seeds a search needs until it finds what is known: the hazards of the library's
//! scenarios, and models that are broken on purpose.

mod different;
mod hazard;

use std::sync::Arc;

use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;

pub use hazard::Hazard;

use crate::error::Error;
use crate::pool::{Order, Pool};
use crate::swarm::hunt::Hunt;
use crate::swarm::{Guide, SwarmOptions};
use different::is_told_apart;
use hazard::Reduced;

/// Something that a search is to find. The search is not told about it.
#[derive(Clone, Debug, PartialEq)]
pub enum Known {
    /// A run with this hazard.
    Hazard(Hazard),
    /// A run whose findings are others under this model.
    Broken(&'static Behaviour),
}

/// Where searches look, and for what.
#[derive(Clone, Debug)]
pub struct Quarry {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The sound behaviour that is searched.
    pub behaviour: &'static Behaviour,
    /// What is to be found.
    pub known: Vec<Known>,
    /// After how many seeds a search gives up.
    pub most: u64,
}

/// The first seeds of searches are so far apart that no two have one in common.
const APART: u64 = 1_000_000;

/// For each of these searches and each thing that it is to find: after how many seeds each start
/// found it, or 0 if it did not.
///
/// Once half of all starts have missed a thing its median is known, and later starts are left out.
///
/// # Errors
/// If a sound model panics.
pub fn rediscover(
    searches: &[(&Quarry, Guide)],
    starts: usize,
    threads: usize,
) -> Result<Vec<Vec<Vec<u64>>>, Error> {
    let half = starts.div_ceil(2);
    let is_open = |seeds: &Vec<u64>| seeds.iter().filter(|seeds| **seeds == 0).count() < half;
    let work = |(): &mut (), (quarry, guide): &(&Quarry, Guide)| {
        let mut all = vec![Vec::new(); quarry.known.len()];
        for start in 0..starts as u64 {
            let open = quarry.known.iter().zip(&mut all);
            let open = open.filter(|(_, seeds)| is_open(seeds));
            quarry.search(*guide, start * APART, open.collect())?;
        }
        Ok(all)
    };
    Pool::new(threads, Order::OfJobs).results(searches, || (), work)
}

/// The median of this many starts, the upper one of two; nothing if half of them found nothing.
pub fn median(seeds: &[u64], starts: usize) -> Option<u64> {
    let mut found: Vec<u64> = seeds.iter().copied().filter(|seeds| *seeds > 0).collect();
    found.sort_unstable();
    found.get(starts / 2).copied()
}

impl Quarry {
    /// Searches from the seed `first` on, and notes for each thing how many seeds it took.
    fn search(
        &self,
        guide: Guide,
        first: u64,
        mut open: Vec<(&Known, &mut Vec<u64>)>,
    ) -> Result<(), Error> {
        let (budget, seeds) = (SwarmOptions::BUDGET, first..first + self.most);
        let mut hunt = Hunt::new(&self.plan, self.behaviour, guide, budget, seeds);
        while !open.is_empty()
            && let Some(round) = hunt.round()
        {
            for (seed, trial) in round {
                let tried = hunt.run(&trial)?;
                hunt.learn(&tried);
                let mut reduced = Reduced::new(&tried, &self.plan, self.behaviour);
                for (known, seeds) in std::mem::take(&mut open) {
                    let is_found = match known {
                        Known::Hazard(hazard) => reduced.shows(hazard)?,
                        Known::Broken(broken) => is_told_apart(&tried, self.behaviour, broken),
                    };
                    if is_found {
                        seeds.push(seed - first + 1)
                    } else {
                        open.push((known, seeds))
                    }
                }
            }
        }
        open.into_iter().for_each(|(_, seeds)| seeds.push(0));
        Ok(())
    }
}

#[cfg(test)]
mod tests;
