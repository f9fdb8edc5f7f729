//! Reruns a failing run with one change at a time, to test whether the failure still occurs.

use std::ops::Range;

use rebound_engine::RecordedChoice;
use rebound_sim::results::{FindingIdentity, Recurrence, RunReport};
use rebound_sim::scenario::shell_path;
use rebound_sim::world::ScenarioRunner;
use rebound_trial::paired::EvidenceGap;

use super::report::NeededEvent;
use crate::counterfactual::Counterfactual;
use crate::error::Error;
use crate::observer::Interruption;
use crate::pool::{Pool, ResultOrder};
use crate::run_spec::RunSpec;

/// The run to vary.
pub(super) struct RootCauseRerunner<'a> {
    /// The original run.
    pub case: &'a RunSpec,
    /// The path from which the run's schedule was read, if it has one.
    pub schedule_file: Option<&'a str>,
    pub wanted: FindingIdentity,
    /// The gaps that the original run has too.
    pub gaps: Vec<EvidenceGap>,
    pub threads: usize,
    pub interruption: Interruption,
}

impl RootCauseRerunner<'_> {
    /// Returns whether a schedule replaces the seed.
    pub(super) fn follows_schedule(&self) -> bool {
        self.case.given_choices().is_some()
    }

    /// Returns how many of the `numbers` give a `run` that reproduces the finding.
    pub(super) fn count_alike(
        &self,
        numbers: Range<u64>,
        run: impl Fn(&mut ScenarioRunner, u64) -> RunReport + Sync,
    ) -> Result<u64, Error> {
        let pool = Pool::new(self.threads, ResultOrder::OfJobs);
        let reports = pool.map(numbers, |number| {
            self.interruption.check()?;
            self.case.with_runner(|runner| run(runner, number))
        })?;
        let alike = reports.iter().filter_map(|report| self.wanted.find(report));
        Ok(alike.count() as u64)
    }

    /// Returns the run in which `choices` have their defaults.
    pub(super) fn without_choices(&self, choices: &[&RecordedChoice]) -> Counterfactual {
        Counterfactual::without_choices(self.case, choices.iter().map(|choice| &choice.name))
    }

    /// Returns the fate of the finding without each one of `choices`, if that run shows it.
    pub(super) fn reset_each(
        &self,
        choices: &[&RecordedChoice],
    ) -> Result<Vec<Option<Recurrence>>, Error> {
        Pool::new(self.threads, ResultOrder::OfJobs).map(choices, |choice| {
            self.interruption.check()?;
            let run = self.without_choices(&[choice]);
            let fate = run.fate(&self.wanted, &self.gaps)?;
            let judged = fate.filter(|fate| fate.is_judged);
            Ok(judged.map(|fate| fate.recurrence))
        })
    }

    /// Returns the stated rule, if the finding disappears or changes without it.
    pub(super) fn needed_rule(&self) -> Result<Option<NeededEvent>, Error> {
        let Some(rule) = self.case.plan.stated_rule() else {
            return Ok(None);
        };
        let removal = "rule=none".parse().map_err(Error::Input)?;

        let run = Counterfactual::with(self.case, &[removal])?;
        let fate = run.fate(&self.wanted, &self.gaps)?;
        let fate = fate.filter(|fate| fate.is_judged && fate.recurrence != Recurrence::Same);
        Ok(fate.map(|fate| NeededEvent {
            at_ns: None,
            words: rule.to_string(),
            without: fate.recurrence,
            command: self.command(&run),
        }))
    }

    /// Returns the command that executes `run`.
    pub(super) fn command(&self, run: &Counterfactual) -> String {
        self.with_schedule(run.command())
    }

    /// Completes the [command](Counterfactual::command) of a changed run.
    pub(super) fn with_schedule(&self, command: String) -> String {
        match self.schedule_file {
            Some(path) => format!("{command} --schedule {}", shell_path(path)),
            None => command,
        }
    }
}
