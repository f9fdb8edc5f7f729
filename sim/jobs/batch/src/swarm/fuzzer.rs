//! The fuzzing loop: picks the faults for each run, executes it, and feeds its coverage back.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use rebound_generate::Draw;
use rebound_generate::swarm::{FaultInjectionGenerator, Feature};
use rebound_pool::sinks::coverage::{CoveragePointSet, CoverageSink, RunCoverage};
use rebound_sim::results::{FindingIdentity, RunReport, SweepTally};
use rebound_sim::scenario::{Plan, validate_document};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;
use serde_json::Value;

use super::corpus::Corpus;
use super::late_pause::LatePauseDetector;
use super::trial::FaultSearchTrial;
use crate::error::Error;
use crate::panics::catch_run_panic;
use crate::run_spec::RunSpec;

/// An executed trial.
pub struct ExecutedFaultTrial {
    pub trial: FaultSearchTrial,
    /// The scenario with the injections.
    pub plan: Arc<Plan>,
    pub report: RunReport,
    /// The run's client groups, tallied as in a sweep.
    pub tally: SweepTally,
    pub coverage: RunCoverage,
    /// `true` if an injected pause reached into a quiet period that the search needs.
    has_late_pause: bool,
}

/// Returns the identities of a run's findings, except exceeded budgets.
pub(super) fn finding_identities(report: &RunReport) -> BTreeSet<FindingIdentity> {
    let findings = report.findings.iter();
    let findings = findings.filter(|finding| !finding.check.is_inconclusive());
    findings.map(FindingIdentity::of_mechanism).collect()
}

/// The state of a fault search.
pub struct Fuzzer {
    plan: Arc<Plan>,
    pub(super) version: &'static Behaviour,
    generator: FaultInjectionGenerator,
    /// `true` on real servers. In the model, an injected pause may outlast the fault phase.
    needs_quiet_period: bool,
    /// The remaining seeds.
    seeds: Range<u64>,
    done: usize,
    pub(super) coverage: CoveragePointSet,
    corpus: Corpus,
    found: BTreeSet<FindingIdentity>,
    /// The watched source lines that real servers have reached.
    lines: BTreeSet<u32>,
}

impl Fuzzer {
    pub fn new(
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        budget: u32,
        seeds: Range<u64>,
    ) -> Fuzzer {
        Fuzzer {
            plan: Arc::clone(plan),
            version,
            generator: match version.binaries() {
                Some(_) => {
                    FaultInjectionGenerator::for_real_servers(plan.without_programs(), budget)
                }
                None => FaultInjectionGenerator::new(plan.without_programs(), budget),
            },
            needs_quiet_period: version.binaries().is_some(),
            seeds,
            done: 0,
            coverage: CoveragePointSet::default(),
            corpus: Corpus::default(),
            found: BTreeSet::new(),
            lines: BTreeSet::new(),
        }
    }

    /// Returns the next seeds with their trials, which can run in parallel, or `None` at the end.
    /// Early rounds are short, because each run still teaches a lot.
    pub fn next_round(&mut self) -> Option<Vec<(u64, FaultSearchTrial)>> {
        let size = (1 + self.done / 4).min(128);
        let seeds: Vec<u64> = self.seeds.by_ref().take(size).collect();
        self.done += seeds.len();
        let trials = seeds.iter().map(|seed| (*seed, self.trial_for_seed(*seed)));
        (!seeds.is_empty()).then(|| trials.collect())
    }

    /// Returns the trial of the next seed, for a search that learns from each run at once.
    pub fn next_trial(&mut self) -> Option<FaultSearchTrial> {
        self.seeds.next().map(|seed| self.trial_for_seed(seed))
    }

    /// Draws the injections of a seed's run. Most are aimed at the abstract states that earlier runs
    /// reached, favouring those that led to new coverage.
    fn trial_for_seed(&mut self, seed: u64) -> FaultSearchTrial {
        let draw = &mut Draw::of(seed, "swarm");
        let injections = if self.corpus.is_empty() || draw.once_in(16) {
            // Without fresh plain runs, every trial would start like the first seed.
            Vec::new()
        } else if draw.once_in(8) {
            // Unguided runs cover the differences that abstract states ignore.
            self.generator.blind(draw)
        } else {
            match self.corpus.follow_up_trial(&self.generator, draw) {
                // An injection that waits for a trigger also hits under another seed.
                Some(trial) if draw.once_in(5) => return FaultSearchTrial { seed, ..trial },
                Some(trial) => return trial,
                None => Vec::new(),
            }
        };
        FaultSearchTrial {
            injections,
            seed,
            entry: None,
        }
    }

    pub fn trial_scenario(&self, trial: &FaultSearchTrial) -> Value {
        self.generator.scenario(&trial.injections)
    }

    /// An injection that makes the scenario invalid is a bug in the generator.
    fn plan(&self, trial: &FaultSearchTrial) -> Result<Arc<Plan>, Error> {
        let plan = validate_document(&self.trial_scenario(trial), &self.plan.path)?;
        Ok(Arc::new(plan.with_programs_of(&self.plan)?))
    }

    /// Wraps `sink` to watch the injected steps of `plan`, if the search needs a quiet period.
    fn watch_pauses<'p, S>(&self, plan: &'p Plan, sink: S) -> LatePauseDetector<'p, S> {
        // Injected steps follow the scenario's own. An index past the end watches none.
        let first_step = if self.needs_quiet_period {
            self.plan.timeline.len()
        } else {
            plan.timeline.len()
        };
        LatePauseDetector::new(plan, first_step, sink)
    }

    /// Executes a trial and records its coverage. If the run has findings and an injected pause
    /// reached into the quiet period, the trial is executed again without its pauses.
    ///
    /// # Errors
    /// If the model panics.
    pub fn run(&self, trial: &FaultSearchTrial) -> Result<ExecutedFaultTrial, Error> {
        let executed = self.run_once(trial)?;
        if !executed.has_late_pause || finding_identities(&executed.report).is_empty() {
            return Ok(executed);
        }
        let mut fewer = trial.clone();
        fewer
            .injections
            .retain(|injection| injection.feature != Feature::ClientPause);
        // An error would be reported with the scenario of `trial`, which does not reproduce it.
        Ok(self.run_once(&fewer).unwrap_or(executed))
    }

    fn run_once(&self, trial: &FaultSearchTrial) -> Result<ExecutedFaultTrial, Error> {
        let plan = self.plan(trial)?;
        let executed = catch_run_panic(&plan, self.version, trial.seed, || {
            let mut runner = ScenarioRunner::new(Arc::clone(&plan), self.version);
            let (recorded, complete) = runner.begin_run(trial.seed);
            let mut sink = self.watch_pauses(&plan, CoverageSink::new(&recorded));
            let mut report = complete(&mut sink);
            // A sweep sums steps by index, and each run has other injected steps at these indices.
            report.steps.truncate(self.plan.timeline.len());
            let mut tally = SweepTally::default();
            tally.add_groups(runner.groups());
            ExecutedFaultTrial {
                trial: trial.clone(),
                plan: Arc::clone(&plan),
                report,
                tally,
                has_late_pause: sink.has_late_pause,
                coverage: sink.inner.run_coverage(),
            }
        });
        executed.map_err(|error| self.add_scenario_to_panic(error, trial))
    }

    /// Executes a trial without recording coverage.
    ///
    /// # Errors
    /// If the model panics.
    pub(super) fn report(&self, trial: &FaultSearchTrial) -> Result<RunReport, Error> {
        RunSpec::new(self.plan(trial)?, self.version, trial.seed).run(&mut NoTrace)
    }

    /// Executes a trial and returns the identities of its findings. It has none if the run fails,
    /// or if an injected pause reaches into the quiet period.
    pub(super) fn find(&self, trial: &FaultSearchTrial) -> BTreeSet<FindingIdentity> {
        let Ok(plan) = self.plan(trial) else {
            return BTreeSet::new();
        };
        let mut sink = self.watch_pauses(&plan, NoTrace);
        let report = RunSpec::new(Arc::clone(&plan), self.version, trial.seed).run(&mut sink);
        match report {
            Ok(report) if !sink.has_late_pause => finding_identities(&report),
            Ok(_) | Err(_) => BTreeSet::new(),
        }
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
        let what = format!("{what} as the scenario {}", self.trial_scenario(&trial));
        Error::Panicked { what, panic }
    }

    /// Adds a run, in the order of seeds. Returns whether it had a new coverage point, a new kind
    /// of finding, or a new source line.
    pub fn add_run(&mut self, executed: &ExecutedFaultTrial) -> bool {
        let known = self.found.len() + self.lines.len();
        self.lines.extend(&executed.coverage.servers.lines);
        self.found.extend(finding_identities(&executed.report));
        let is_new = self.coverage.add(&executed.coverage.points)
            || self.found.len() + self.lines.len() > known;
        self.corpus
            .add(&executed.trial, &executed.coverage.route, is_new);
        is_new
    }
}

#[cfg(test)]
mod tests {
    use rebound_engine::Time;
    use rebound_generate::swarm::{FaultTargetSelector, StableRoleInterval};
    use rebound_sim::scenario::{StepTiming, Trigger, parse};
    use rebound_sim::valkey::NodeId;

    use rebound_sim::results::CheckId;

    use super::*;

    #[test]
    fn a_pause_whose_trigger_is_late_causes_no_finding() {
        let text = r#"{
            "name": "late",
            "version": "9.1",
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
            "clients": [{"name": "app", "library": "valkey-go-redirect",
                "workload": {"pace": {"closed": {"workers": 1, "think": "100ms"}}}}],
            "timeline": [{"at": "1500ms", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}}],
            "phases": {"faults_until": "3s", "load_until": "4s"},
            "checks": {"stuck-client": {"within": "500ms"}}
        }"#;
        let plan = Arc::new(parse(text, "late.json").expect("a scenario"));
        let fuzzer = |needs_quiet_period| Fuzzer {
            needs_quiet_period,
            ..Fuzzer::new(&plan, plan.version, 1, 0..1)
        };
        let (lenient, strict) = (fuzzer(false), fuzzer(true));
        // The promotion is expected at time zero, at least 1.5 s before it happens.
        let scene = StableRoleInterval {
            until: Time::ZERO,
            occasion: StepTiming::When {
                trigger: Trigger::Promoted(NodeId(1)),
                not_before: Time::ZERO,
            },
            about: [Some(NodeId(1)), None],
            ..StableRoleInterval::opening(&plan)
        };
        let generator = FaultInjectionGenerator::for_real_servers(&plan, 1);
        let pause = (Feature::ClientPause, FaultTargetSelector::First);
        let is_stuck = |found: BTreeSet<FindingIdentity>| {
            found
                .iter()
                .any(|same| same.signature.check == CheckId::StuckClient)
        };
        let (mut blamed, mut kept) = (0, 0);
        for seed in 0..30 {
            let trial = FaultSearchTrial {
                injections: vec![generator.aimed(pause, &scene, &mut Draw::of(seed, "test"))],
                seed,
                entry: None,
            };
            let executed = strict.run(&trial).expect("a run");
            assert!(!is_stuck(finding_identities(&executed.report)), "{seed}");
            assert!(!is_stuck(strict.find(&trial)), "{seed}");
            blamed += usize::from(is_stuck(lenient.find(&trial)));
            kept += executed.trial.injections.len();
        }
        assert!(blamed > 0 && kept > 0, "{blamed} blamed, {kept} kept");
    }
}
