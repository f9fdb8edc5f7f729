//! What each run of a search adds to the scenario, and what later runs learn from it.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use rebound_generate::Draw;
use rebound_generate::swarm::{Aim, Disturbance, Swarm};
use rebound_sim::results::{CheckId, RunReport, Same, SweepTally};
use rebound_sim::scenario::{Plan, parse};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::Runner;
use serde_json::Value;

use super::coverage::{Coverage, Visited, Watch};
use super::leads::Leads;
use crate::error::Error;
use crate::guard::guard_seed;

/// How a search chooses when and where its runs add something.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Guide {
    /// At any time and anywhere: what the others are measured against.
    Nothing,
    /// On occasions of a failover, of a few kinds in each run.
    Moments,
    /// In the situations that earlier runs reached, more often where that led to something new.
    Coverage,
}

/// A run of a search.
#[derive(Clone, Debug)]
pub(crate) struct Trial {
    /// What it adds to the scenario.
    pub added: Vec<Disturbance>,
    /// The seed of the run: that of an earlier one, if it returns to where that was.
    pub seed: u64,
    /// The situation to which it returns, by its place among the leads.
    pub lead: Option<usize>,
}

impl Trial {
    /// What is left of it without the things that it `is_same` without.
    pub(super) fn least(mut self, mut is_same: impl FnMut(&Trial) -> bool) -> Trial {
        let mut left = self.added.len();
        while let Some(index) = left.checked_sub(1) {
            let mut fewer = self.clone();
            fewer.added.remove(index);
            left = index;
            if is_same(&fewer) {
                // What was needed beside that thing may not be without it.
                self = fewer;
                left = self.added.len();
            }
        }
        self
    }
}

/// What became of a trial.
pub(crate) struct Tried {
    pub trial: Trial,
    /// The scenario with what it adds.
    pub plan: Arc<Plan>,
    pub report: RunReport,
    /// The run, counted as those of a sweep are.
    pub tally: SweepTally,
    /// Where it came.
    pub visited: Visited,
}

/// The kinds of a run's findings.
pub(super) fn kinds(report: &RunReport) -> BTreeSet<Same> {
    let findings = report.findings.iter();
    let findings = findings.filter(|finding| finding.check != CheckId::BudgetExceeded);
    findings.map(Same::of).collect()
}

/// A search, as far as it has come.
pub(crate) struct Hunt {
    plan: Arc<Plan>,
    behaviour: &'static Behaviour,
    guide: Guide,
    swarm: Swarm,
    /// The seeds that are left, and how many were tried.
    seeds: Range<u64>,
    done: usize,
    coverage: Coverage,
    leads: Leads,
    found: BTreeSet<Same>,
}

impl Hunt {
    pub(crate) fn new(
        plan: &Arc<Plan>,
        behaviour: &'static Behaviour,
        guide: Guide,
        budget: u32,
        seeds: Range<u64>,
    ) -> Hunt {
        Hunt {
            plan: Arc::clone(plan),
            behaviour,
            guide,
            swarm: Swarm::new(plan, budget),
            seeds,
            done: 0,
            coverage: Coverage::default(),
            leads: Leads::default(),
            found: BTreeSet::new(),
        }
    }

    /// The next seeds and their trials, which can run side by side; none when all are tried. Rounds
    /// are short while there is much to learn.
    pub(crate) fn round(&mut self) -> Option<Vec<(u64, Trial)>> {
        let size = (1 + self.done / 4).min(128);
        let seeds: Vec<u64> = self.seeds.by_ref().take(size).collect();
        self.done += seeds.len();
        let trials = seeds.iter().map(|seed| (*seed, self.trial(*seed)));
        (!seeds.is_empty()).then(|| trials.collect())
    }

    fn trial(&mut self, seed: u64) -> Trial {
        let draw = &mut Draw::of(seed, "swarm");
        let added = match self.guide {
            Guide::Nothing => self.swarm.blind(Aim::Anywhere, draw),
            Guide::Moments => self.swarm.blind(Aim::Moments, draw),
            // Without new plain runs, all would begin as the first seed did.
            Guide::Coverage if self.leads.is_empty() || draw.once_in(16) => Vec::new(),
            // For what situations do not tell apart.
            Guide::Coverage if draw.once_in(8) => self.swarm.blind(Aim::Anywhere, draw),
            Guide::Coverage => match self.leads.follow(&self.swarm, draw) {
                // What waits for an occasion also hits under another seed.
                Some(trial) if draw.once_in(5) => return Trial { seed, ..trial },
                Some(trial) => return trial,
                None => Vec::new(),
            },
        };
        let lead = None;
        Trial { added, seed, lead }
    }

    /// The scenario of a trial.
    pub(super) fn scenario(&self, trial: &Trial) -> Value {
        self.swarm.scenario(&trial.added)
    }

    /// If what was added does not fit, that is a mistake of this program.
    fn plan(&self, trial: &Trial) -> Result<Arc<Plan>, Error> {
        let text = self.scenario(trial).to_string();
        Ok(Arc::new(parse(&text, &self.plan.path)?))
    }

    /// Makes the run, and watches where it comes.
    ///
    /// # Errors
    /// If the model panics.
    pub(crate) fn run(&self, trial: &Trial) -> Result<Tried, Error> {
        let plan = self.plan(trial)?;
        let tried = guard_seed(&plan, self.behaviour, trial.seed, || {
            let mut runner = Runner::new(Arc::clone(&plan), self.behaviour);
            let mut watch = Watch::new(&plan);
            let report = runner.run(trial.seed, &mut watch);
            let mut tally = SweepTally::default();
            tally.add_groups(runner.groups());
            Tried {
                trial: trial.clone(),
                plan: Arc::clone(&plan),
                report,
                tally,
                visited: watch.visited(),
            }
        });
        tried.map_err(|error| self.with_added(error, trial))
    }

    /// Makes the run only.
    ///
    /// # Errors
    /// If the model panics.
    pub(super) fn report(&self, trial: &Trial) -> Result<RunReport, Error> {
        let plan = self.plan(trial)?;
        guard_seed(&plan, self.behaviour, trial.seed, || {
            Runner::new(Arc::clone(&plan), self.behaviour).run(trial.seed, &mut NoTrace)
        })
    }

    /// Says of a panic what of all that the search added it takes: nobody could repeat it otherwise.
    fn with_added(&self, error: Error, trial: &Trial) -> Error {
        let Error::Panicked { what, mut panic } = error else {
            return error;
        };
        let trial = trial.clone().least(|fewer| {
            let Err(Error::Panicked { panic: again, .. }) = self.report(fewer) else {
                return false;
            };
            panic = again;
            true
        });
        let what = format!("{what} as the scenario {}", self.scenario(&trial));
        Error::Panicked { what, panic }
    }

    /// Takes in a run, in the order of seeds. Returns whether it came to a point, or had a kind of
    /// finding, that no other had.
    pub(crate) fn learn(&mut self, tried: &Tried) -> bool {
        let known = self.found.len();
        self.found.extend(kinds(&tried.report));
        let is_new = self.coverage.add(&tried.visited.points) || self.found.len() > known;
        self.leads.add(&tried.trial, &tried.visited.route, is_new);
        is_new
    }

    /// Where the trials have come.
    pub(super) fn coverage(&self) -> &Coverage {
        &self.coverage
    }
}
