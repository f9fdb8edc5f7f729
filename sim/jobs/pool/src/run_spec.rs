//! [`RunSpec`], the inputs that determine one run, and the ways to execute it.

use std::cell::RefCell;
use std::sync::Arc;

use rebound_engine::{RecordedChoice, ReplayFallback, Schedule};
use rebound_sim::results::{RecordedRandomChoices, RunReport};
use rebound_sim::scenario::programs::RunChoices;
use rebound_sim::scenario::{DisplayNames, Plan, replay_command};
use rebound_sim::trace::Sink;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::{RunProgress, ScenarioRunner};

use crate::error::Error;
use crate::panics::{catch_run_panic, name_run};

thread_local! {
    /// The destination of this thread's progress, during [`with_run_progress`].
    static PROGRESS: RefCell<Option<Arc<RunProgress>>> = const { RefCell::new(None) };
}

/// Calls `work`. Every [`RunSpec`] that it executes on this thread updates `progress`.
pub fn with_run_progress<T>(progress: &Arc<RunProgress>, work: impl FnOnce() -> T) -> T {
    let outer = PROGRESS.replace(Some(Arc::clone(progress)));
    let result = work();
    PROGRESS.set(outer);
    result
}

/// Everything that determines one run.
#[derive(Clone, Debug)]
pub struct RunSpec {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The behaviour of the nodes.
    pub version: &'static Behaviour,
    /// The seed.
    pub seed: u64,
    /// Recorded choices to follow instead of the seed.
    pub schedule: Option<Arc<RecordedRandomChoices>>,
}

impl RunSpec {
    /// Creates a run without a schedule, whose seed decides every random choice.
    pub fn new(plan: Arc<Plan>, version: &'static Behaviour, seed: u64) -> RunSpec {
        RunSpec {
            plan,
            version,
            seed,
            schedule: None,
        }
    }

    /// Executes the plan's programs, if it has any, and returns the run that replays their traffic.
    /// Its plan has their clients, which a sink that describes the run needs.
    ///
    /// # Errors
    /// If a program or a real server cannot continue.
    pub fn recorded(&self) -> Result<RunSpec, Error> {
        let mut case = self.clone();
        if let Some(programs) = self.plan.programs()
            && programs.unrecorded.is_none()
        {
            let mut choices = RunChoices::of(&self.plan, self.seed);
            if let Some(schedule) = &self.schedule {
                choices.schedule = Some((&schedule.choices, ReplayFallback::Calm));
            }
            let record = || programs.launcher.record(&self.plan, self.version, choices);
            let plan = catch_run_panic(&self.plan, self.version, self.seed, record)?;
            let plan = plan.map_err(|error| name_run(&self.plan, self.seed, error.into()))?;
            case.plan = Arc::new(plan);
        }
        Ok(case)
    }

    /// Undoes [`recorded`](Self::recorded), so that each run executes the programs again.
    pub fn unrecorded(&self) -> RunSpec {
        let original = self
            .plan
            .programs()
            .and_then(|programs| programs.unrecorded.as_ref());
        RunSpec {
            plan: Arc::clone(original.unwrap_or(&self.plan)),
            ..self.clone()
        }
    }

    /// Returns the run whose recording has the journal of a program that starts its own servers.
    pub fn with_journal(&self) -> RunSpec {
        if !self.plan.is_self_contained() {
            return self.clone();
        }

        let mut case = self.unrecorded();
        Arc::make_mut(&mut case.plan).execution.keeps_journal = true;
        case
    }

    fn runner(&self) -> ScenarioRunner {
        let mut runner = ScenarioRunner::new(Arc::clone(&self.plan), self.version);
        if let Some(progress) = PROGRESS.with_borrow(Clone::clone) {
            runner.report_progress_to(progress);
        }
        runner
    }

    /// Executes the run in a fresh world.
    ///
    /// # Errors
    /// If the model panics, a real process cannot continue, or no choice of the schedule applies to
    /// the run.
    pub fn run(&self, sink: &mut dyn Sink) -> Result<RunReport, Error> {
        let report = self.with_runner(|runner| match &self.schedule {
            Some(schedule) => runner.follow(self.seed, &schedule.choices, sink),
            None => runner.run(self.seed, sink),
        })?;
        match &self.schedule {
            Some(schedule) if schedule.all_unused(&report) => Err(Error::Input(format!(
                "none of the schedule's {} choices fits this run of {}: they were recorded for {} under {}",
                schedule.choices.choices.len(),
                report.scenario,
                schedule.scenario,
                schedule.version
            ))),
            Some(_) | None => Ok(report),
        }
    }

    /// Returns the schedule that replaces the seed: the given one, or else the scenario's own.
    pub fn given_choices(&self) -> Option<&Schedule> {
        let schedule = self.schedule.as_ref().map(|schedule| &schedule.choices);
        schedule.or(self.plan.choices.as_deref())
    }

    /// Executes the run and also returns its non-default choices.
    ///
    /// # Errors
    /// If the model panics.
    pub fn record(&self, sink: &mut dyn Sink) -> Result<(RunReport, RecordedRandomChoices), Error> {
        let (report, choices) = match self.given_choices() {
            Some(given) => (self.run(sink)?, given.clone()),
            None => {
                let (report, decided) = self.run_recording_choices(sink)?;
                (report, decided.into_iter().collect())
            }
        };
        let choices = RecordedRandomChoices::of(&report, choices);
        Ok((report, choices))
    }

    /// Executes the seed, ignoring any schedule, and returns its choices in order of time.
    ///
    /// # Errors
    /// If the model panics.
    pub fn run_recording_choices(
        &self,
        sink: &mut dyn Sink,
    ) -> Result<(RunReport, Vec<RecordedChoice>), Error> {
        self.with_runner(|runner| runner.record(self.seed, sink))
    }

    /// Calls `work` on a fresh world, and names this run in any error.
    pub fn with_runner<T>(&self, work: impl FnOnce(&mut ScenarioRunner) -> T) -> Result<T, Error> {
        catch_run_panic(&self.plan, self.version, self.seed, || {
            work(&mut self.runner())
        })
    }

    /// Returns the label for a progress line.
    pub fn title(&self) -> String {
        format!("{}, seed {}", self.plan.name, self.seed)
    }

    /// Returns the `rebound replay` command for this run.
    pub fn replay(&self) -> String {
        replay_command(&self.plan, self.version, self.seed)
    }

    /// Returns the names of the run's hosts.
    pub fn names(&self) -> DisplayNames<'_> {
        DisplayNames::new(&self.plan)
    }
}
