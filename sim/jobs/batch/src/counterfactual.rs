//! A run with one part changed, and the command that repeats it.
//!
//! The change is a list of `--set` overrides, so the run and the command cannot differ.

use std::sync::Arc;

use rebound_engine::RandomChoiceName;
use rebound_sim::results::{FindingIdentity, Recurrence, RunReport};
use rebound_sim::scenario::{Plan, Removal, ScenarioOverride};
use rebound_sim::trace::NoTrace;
use rebound_trial::paired::{EvidenceGap, added_gap, evidence_gaps};

use crate::error::Error;
use crate::run_spec::RunSpec;

/// A changed run.
pub(crate) struct Counterfactual(pub RunSpec);

/// The fate of a finding in a changed run.
#[derive(Copy, Clone)]
pub(crate) struct RerunFate {
    pub recurrence: Recurrence,
    /// False if the run lacks the finding, but another step has lost its effect too.
    pub is_judged: bool,
}

impl Counterfactual {
    /// Returns `case` with further overrides.
    ///
    /// # Errors
    /// If the changed scenario is invalid.
    pub fn with(case: &RunSpec, overrides: &[ScenarioOverride]) -> Result<Counterfactual, Error> {
        let case = case.unrecorded();
        let plan = Arc::new(case.plan.with_overrides(overrides)?);
        Ok(Counterfactual(RunSpec { plan, ..case }))
    }

    /// Returns `case` without the timeline steps at these indices, if that is a valid scenario.
    pub(crate) fn without_steps(case: &RunSpec, steps: &[usize]) -> Option<Counterfactual> {
        let case = case.unrecorded();
        let plan = Arc::new(case.plan.without_steps(steps).ok()?);
        Some(Counterfactual(RunSpec { plan, ..case }))
    }

    /// Returns `case` with these random choices at their defaults.
    pub(crate) fn without_choices<'c>(
        case: &RunSpec,
        choices: impl IntoIterator<Item = &'c RandomChoiceName>,
    ) -> Counterfactual {
        // The run itself resets them, so thousands of them need no edits of the document.
        let mut plan = Plan::clone(&case.unrecorded().plan);
        let removals = choices.into_iter().cloned().map(Removal::Choice);
        plan.overrides.extend(removals.map(ScenarioOverride::from));
        Counterfactual(RunSpec {
            plan: Arc::new(plan),
            ..case.clone()
        })
    }

    /// Executes the run. Returns `None` if its command would end without a report, as when a real
    /// server cannot continue.
    ///
    /// # Errors
    /// If Rebound panics.
    pub fn run(&self) -> Result<Option<RunReport>, Error> {
        unless_refused(self.0.run(&mut NoTrace))
    }

    /// Like [`run`](Self::run), but returns the fate of a finding of a run that has `gaps`.
    pub(crate) fn fate(
        &self,
        finding: &FindingIdentity,
        gaps: &[EvidenceGap],
    ) -> Result<Option<RerunFate>, Error> {
        Ok(self.run()?.map(|report| {
            let recurrence = finding.recurrence_in(&report);
            let has_gap = added_gap(gaps, &evidence_gaps(&report)).is_some();
            RerunFate {
                recurrence,
                is_judged: recurrence != Recurrence::Gone || !has_gap,
            }
        }))
    }

    /// Returns the command that executes the run. It lacks any `--schedule`, whose path a run does
    /// not know.
    pub fn command(&self) -> String {
        let case = &self.0;
        format!(
            "rebound run {} --seed {} {}",
            case.plan.arguments(),
            case.seed,
            case.version.options()
        )
    }
}

/// A run has no result if a real server refuses a setting, or if no choice of its schedule fits.
pub fn unless_refused<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(Error::Process(_) | Error::Input(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
