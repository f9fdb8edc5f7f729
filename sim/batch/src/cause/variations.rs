//! Reruns a failing run with one change at a time, to test whether the failure still occurs.

use std::sync::Arc;

use rebound_engine::{RecordedChoice, ReplayFallback, Schedule, Time};
use rebound_sim::results::{FindingIdentity, RunReport};
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;

use crate::error::Error;
use crate::pool::{Pool, ResultOrder};
use crate::run_spec::RunSpec;

/// One change to the run.
#[derive(Clone, Debug)]
pub(super) enum RootCauseExperiment {
    /// Another seed.
    Seed(u64),
    /// The random continuation with this number, from this instant.
    Continuation(Time, u64),
    /// These choices are reset to their defaults.
    ResetChoices(Vec<RecordedChoice>),
    /// The timeline step with this index is removed.
    WithoutStep(usize),
}

/// The run to vary.
pub(super) struct RootCauseRerunner<'a> {
    /// The original run.
    pub case: &'a RunSpec,
    /// The schedule that replaces the seed, if there is one.
    pub given_schedule: Option<Schedule>,
    pub wanted: FindingIdentity,
    pub threads: usize,
}

impl RootCauseRerunner<'_> {
    /// Runs each variation and returns whether it reproduces the finding.
    pub(super) fn try_all(&self, variations: Vec<RootCauseExperiment>) -> Result<Vec<bool>, Error> {
        let runner = || ScenarioRunner::new(Arc::clone(&self.case.plan), self.case.behaviour);
        let reproduces = |runner: &mut ScenarioRunner, variation| {
            let report = self.run(runner, &variation);
            Ok(self.wanted.find(&report).is_some())
        };
        Pool::new(self.threads, ResultOrder::OfJobs).run_all(variations, runner, reproduces)
    }

    /// Runs one variation and returns its report.
    pub(super) fn report_of(&self, variation: RootCauseExperiment) -> Result<RunReport, Error> {
        let runner = || ScenarioRunner::new(Arc::clone(&self.case.plan), self.case.behaviour);
        let run = |runner: &mut ScenarioRunner, variation| Ok(self.run(runner, &variation));
        let reports = Pool::new(1, ResultOrder::OfJobs).run_all(vec![variation], runner, run);
        reports.map(|mut reports| reports.remove(0))
    }

    fn run(&self, runner: &mut ScenarioRunner, variation: &RootCauseExperiment) -> RunReport {
        match variation {
            RootCauseExperiment::Seed(seed) => runner.run(*seed, &mut NoTrace),
            RootCauseExperiment::Continuation(at, number) => {
                runner.run_reseeded(self.case.seed, (*at, *number), &mut NoTrace)
            }
            RootCauseExperiment::ResetChoices(choices) => match &self.given_schedule {
                None => {
                    let calm = choices
                        .iter()
                        .map(|it| (it.name.clone(), it.calm))
                        .collect();
                    runner.follow_or(self.case.seed, &calm, ReplayFallback::Seeded, &mut NoTrace)
                }
                Some(given) => {
                    let mut others = given.clone();
                    for choice in choices {
                        others.choices.remove(&choice.name);
                    }
                    runner.follow(self.case.seed, &others, &mut NoTrace)
                }
            },
            RootCauseExperiment::WithoutStep(step) => {
                let plan = self.case.plan.with_steps(|index| index != *step);
                let mut other = ScenarioRunner::new(Arc::new(plan), self.case.behaviour);
                match &self.given_schedule {
                    None => other.run(self.case.seed, &mut NoTrace),
                    Some(given) => other.follow(self.case.seed, given, &mut NoTrace),
                }
            }
        }
    }
}
