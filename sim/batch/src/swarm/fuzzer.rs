//! The fuzzing loop: picks the faults for each run, executes it, and feeds its coverage back.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use rebound_generate::Draw;
use rebound_generate::swarm::{FaultInjectionGenerator, FaultTimingStrategy};
use rebound_sim::results::{CheckId, FindingSignature, RunReport, SweepTally};
use rebound_sim::scenario::{Plan, parse};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;
use serde_json::Value;

use super::corpus::Corpus;
use super::coverage::{CoveragePointSet, CoverageSink, RunCoverage};
use super::trial::FaultSearchTrial;
use crate::error::Error;
use crate::panics::catch_run_panic;
use crate::verify::RunSpec;

/// The strategy by which a search times and places its injections.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FaultSearchStrategy {
    /// Uniformly at random. This is the baseline for the other strategies.
    Nothing,
    /// On failover triggers, with a few kinds of injection per run.
    Moments,
    /// In the abstract states that earlier runs reached, favouring those that led to new coverage.
    Coverage,
}

/// An executed trial.
pub(crate) struct ExecutedFaultTrial {
    pub trial: FaultSearchTrial,
    /// The scenario with the injections.
    pub plan: Arc<Plan>,
    pub report: RunReport,
    /// The run's client groups, tallied as in a sweep.
    pub tally: SweepTally,
    pub visited: RunCoverage,
}

/// Returns the signatures of a run's findings, except exceeded budgets.
pub(super) fn signatures(report: &RunReport) -> BTreeSet<FindingSignature> {
    let findings = report.findings.iter();
    let findings = findings.filter(|finding| finding.check != CheckId::BudgetExceeded);
    findings.map(FindingSignature::of).collect()
}

/// The state of a fault search.
pub(crate) struct Fuzzer {
    plan: Arc<Plan>,
    behaviour: &'static Behaviour,
    guide: FaultSearchStrategy,
    swarm: FaultInjectionGenerator,
    /// The remaining seeds.
    seeds: Range<u64>,
    done: usize,
    pub(super) coverage: CoveragePointSet,
    corpus: Corpus,
    found: BTreeSet<FindingSignature>,
}

impl Fuzzer {
    pub(crate) fn new(
        plan: &Arc<Plan>,
        behaviour: &'static Behaviour,
        guide: FaultSearchStrategy,
        budget: u32,
        seeds: Range<u64>,
    ) -> Fuzzer {
        Fuzzer {
            plan: Arc::clone(plan),
            behaviour,
            guide,
            swarm: match behaviour.binaries() {
                Some(_) => FaultInjectionGenerator::for_real_servers(plan, budget),
                None => FaultInjectionGenerator::new(plan, budget),
            },
            seeds,
            done: 0,
            coverage: CoveragePointSet::default(),
            corpus: Corpus::default(),
            found: BTreeSet::new(),
        }
    }

    /// Returns the next seeds with their trials, which can run in parallel, or `None` at the end.
    /// Early rounds are short, because each run still teaches a lot.
    pub(crate) fn round(&mut self) -> Option<Vec<(u64, FaultSearchTrial)>> {
        let size = (1 + self.done / 4).min(128);
        let seeds: Vec<u64> = self.seeds.by_ref().take(size).collect();
        self.done += seeds.len();
        let trials = seeds.iter().map(|seed| (*seed, self.trial(*seed)));
        (!seeds.is_empty()).then(|| trials.collect())
    }

    fn trial(&mut self, seed: u64) -> FaultSearchTrial {
        let draw = &mut Draw::of(seed, "swarm");
        let added = match self.guide {
            FaultSearchStrategy::Nothing => self.swarm.blind(FaultTimingStrategy::Anywhere, draw),
            FaultSearchStrategy::Moments => self.swarm.blind(FaultTimingStrategy::Moments, draw),
            // Without fresh plain runs, every trial would start like the first seed.
            FaultSearchStrategy::Coverage if self.corpus.is_empty() || draw.once_in(16) => {
                Vec::new()
            }
            // Unguided runs cover the differences that abstract states ignore.
            FaultSearchStrategy::Coverage if draw.once_in(8) => {
                self.swarm.blind(FaultTimingStrategy::Anywhere, draw)
            }
            FaultSearchStrategy::Coverage => match self.corpus.follow(&self.swarm, draw) {
                // An injection that waits for a trigger also hits under another seed.
                Some(trial) if draw.once_in(5) => return FaultSearchTrial { seed, ..trial },
                Some(trial) => return trial,
                None => Vec::new(),
            },
        };
        let entry = None;
        FaultSearchTrial { added, seed, entry }
    }

    pub(super) fn scenario(&self, trial: &FaultSearchTrial) -> Value {
        self.swarm.scenario(&trial.added)
    }

    /// An injection that makes the scenario invalid is a bug in the generator.
    fn plan(&self, trial: &FaultSearchTrial) -> Result<Arc<Plan>, Error> {
        let text = self.scenario(trial).to_string();
        Ok(Arc::new(parse(&text, &self.plan.path)?))
    }

    /// Executes a trial and records its coverage.
    ///
    /// # Errors
    /// If the model panics.
    pub(crate) fn run(&self, trial: &FaultSearchTrial) -> Result<ExecutedFaultTrial, Error> {
        let plan = self.plan(trial)?;
        let executed = catch_run_panic(&plan, self.behaviour, trial.seed, || {
            let mut runner = ScenarioRunner::new(Arc::clone(&plan), self.behaviour);
            let mut sink = CoverageSink::new(&plan);
            let mut report = runner.run(trial.seed, &mut sink);
            // A sweep sums steps by index, and each run has other injected steps at these indices.
            report.steps.truncate(self.plan.timeline.len());
            let mut tally = SweepTally::default();
            tally.add_groups(runner.groups());
            ExecutedFaultTrial {
                trial: trial.clone(),
                plan: Arc::clone(&plan),
                report,
                tally,
                visited: sink.visited(),
            }
        });
        executed.map_err(|error| self.add_scenario_to_panic(error, trial))
    }

    /// Executes a trial without recording coverage.
    ///
    /// # Errors
    /// If the model panics.
    pub(super) fn report(&self, trial: &FaultSearchTrial) -> Result<RunReport, Error> {
        RunSpec::new(self.plan(trial)?, self.behaviour, trial.seed).run(&mut NoTrace)
    }

    /// Adds the minimised scenario to a panic's message, because the seed alone cannot reproduce
    /// it.
    fn add_scenario_to_panic(&self, error: Error, trial: &FaultSearchTrial) -> Error {
        let Error::Panicked { what, mut panic } = error else {
            return error;
        };
        let trial = trial.clone().minimise(|fewer| {
            let Err(Error::Panicked { panic: again, .. }) = self.report(fewer) else {
                return false;
            };
            panic = again;
            true
        });
        let what = format!("{what} as the scenario {}", self.scenario(&trial));
        Error::Panicked { what, panic }
    }

    /// Adds a run, in the order of seeds. Returns whether it had a new coverage point or a new kind
    /// of finding.
    pub(crate) fn learn(&mut self, executed: &ExecutedFaultTrial) -> bool {
        let known = self.found.len();
        self.found.extend(signatures(&executed.report));
        let is_new = self.coverage.add(&executed.visited.points) || self.found.len() > known;
        self.corpus
            .add(&executed.trial, &executed.visited.route, is_new);
        is_new
    }
}
