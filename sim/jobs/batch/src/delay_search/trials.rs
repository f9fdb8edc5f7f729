//! Executes the runs of one search, within its limits.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Instant;

use rebound_engine::Schedule;
use rebound_sim::results::{FindingIdentity, RecordedRandomChoices, RunReport, Verdict};
use rebound_sim::scenario::programs::held_request::HeldRequest;
use rebound_sim::scenario::programs::journal::{
    DelaySelection, InjectedDelay, MachineJournal, NamedDelay,
};
use rebound_sim::trace::NoTrace;

use crate::counterfactual::Counterfactual;
use crate::error::Error;
use crate::observer::ProgressListener;
use crate::run_spec::RunSpec;

/// The progress of a search.
#[derive(Copy, Clone, Debug)]
pub struct DelaySearchProgress {
    /// The runs so far.
    pub runs: u64,
    /// The runs that the search takes if the next delay is the last. Zero while that is unknown.
    pub expected_runs: u64,
}

/// One run of the test. It neither fails nor passes if it ends in another way than the original.
#[derive(Clone, Default)]
pub(super) struct DelayTrial {
    pub fails: bool,
    pub passes: bool,
    pub journal: Arc<MachineJournal>,
}

impl DelayTrial {
    pub(super) fn named_delays(&self) -> impl Iterator<Item = &InjectedDelay> {
        let all = self.journal.delays.iter();
        all.filter(|delay| delay.last_departure.is_none())
    }
}

/// The reason why a search ends without a conclusion.
pub(super) enum SearchEnd {
    OutOfTime,
    OutOfRuns,
    Failed(Error),
}

pub(super) struct TrialRunner<'a> {
    /// The failing run, without a journal.
    pub case: &'a RunSpec,
    pub original: &'a RunReport,
    /// The choices of the failing run.
    pub given: &'a Schedule,
    pub wanted: FindingIdentity,
    pub deadline: Option<Instant>,
    pub max_runs: u64,
    pub listener: &'a mut dyn ProgressListener<DelaySearchProgress>,
    pub progress: DelaySearchProgress,
}

impl TrialRunner<'_> {
    /// Returns the choices of a run with the seed's first `departures`, and with `named` delays.
    pub(super) fn select_delays(&self, departures: u64, named: &[NamedDelay]) -> Schedule {
        let selection = DelaySelection {
            departures,
            named: named.to_vec(),
        };
        selection.store_in(self.given, self.case.plan.program_name(0))
    }

    pub(super) fn run_choices(&mut self, choices: Schedule) -> Result<DelayTrial, SearchEnd> {
        self.run(&RunSpec {
            schedule: Some(RecordedRandomChoices::of(self.original, choices).into()),
            ..self.case.clone()
        })
    }

    /// Runs the seed that is `offset` after that of the failing run, without any saved choices.
    pub(super) fn run_other_seed(&mut self, offset: u64) -> Result<DelayTrial, SearchEnd> {
        let mut plan = Arc::clone(&self.case.plan);
        Arc::make_mut(&mut plan).choices = None;

        let seed = self.case.seed.wrapping_add(offset);
        self.run(&RunSpec::new(plan, self.case.version, seed))
    }

    /// Returns the failing run with one request held back.
    pub(super) fn with_hold(&self, held: HeldRequest) -> Result<Counterfactual, SearchEnd> {
        Counterfactual::with(self.case, &[held.into()]).map_err(SearchEnd::Failed)
    }

    pub(super) fn run(&mut self, variant: &RunSpec) -> Result<DelayTrial, SearchEnd> {
        let is_stopped = self.listener.progress(&self.progress) == ControlFlow::Break(());
        if is_stopped || self.deadline.is_some_and(|end| Instant::now() >= end) {
            return Err(SearchEnd::OutOfTime);
        }
        if self.progress.runs >= self.max_runs {
            return Err(SearchEnd::OutOfRuns);
        }
        self.progress.runs += 1;

        let recorded = match variant.with_journal().recorded() {
            Ok(recorded) => recorded,
            // Other delays can take the test past a limit, such as that on its output.
            Err(Error::Process(_)) => return Ok(DelayTrial::default()),
            Err(error) => return Err(SearchEnd::Failed(error)),
        };

        let report = recorded.run(&mut NoTrace).map_err(SearchEnd::Failed)?;
        Ok(DelayTrial {
            fails: self.wanted.find(&report).is_some(),
            passes: report.verdict == Verdict::Clean,
            journal: recorded.plan.machine_journal().unwrap_or_default(),
        })
    }
}
