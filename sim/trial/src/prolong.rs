//! The scenario in which a fault ends later.

use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::draft::{RunPhase, ScenarioDraft};
use rebound_scenario::scenario::steps::{self, ActionSpec, StepSpec};
use rebound_scenario::scenario::{ActionKind, Plan};

use crate::observation::TrialRun;

/// The time that is added to a fault. It outlasts the usual timeouts and DNS caches of 30 s.
pub const PROLONGATION: Duration = Duration::secs(45);

/// The end of a fault.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultEnd {
    pub at: Time,
    /// True if a process or a host starts again.
    pub is_restart: bool,
}

/// Returns the ends of the run's faults that lasted for `least` or outlasted a promotion, in order.
pub fn fault_ends(run: &TrialRun, least: Duration) -> Vec<FaultEnd> {
    use ActionKind::{Crash, HostDown, Restart, Terminate};
    let steps = steps::read(&run.plan);
    let due = (run.step_times.iter()).filter_map(|(index, at)| Some((steps.get(*index)?, *at)));
    let is = |step: &StepSpec, kinds: &[ActionKind]| {
        step.action.iter().any(|it| kinds.contains(&it.kind()))
    };
    let deaths = due
        .clone()
        .filter(|(step, _)| is(step, &[Crash, HostDown, Terminate]));
    let mut ends = Vec::from_iter(due.filter_map(|(step, due)| {
        // A `restart` at a time of its own ends the fault of an earlier step.
        let fault = if is(step, &[Restart]) && step.at.or(step.after).is_some() {
            deaths
                .clone()
                .map(|(_, at)| at)
                .filter(|at| *at <= due)
                .max()?..due
        } else {
            due..due + *step.action.clone()?.length_mut()?
        };
        let (at, is_restart) = (fault.end, is(step, &[Crash, HostDown, Restart]));
        let has_promoted = run.promoted_at.is_some_and(|it| fault.contains(&it));
        (has_promoted || at.since(fault.start) >= least).then_some(FaultEnd { at, is_restart })
    }));
    ends.sort();
    ends.dedup_by_key(|end| end.at);
    ends
}

/// Returns the scenario whose load goes on for another [`PROLONGATION`] after the same faults.
pub fn with_longer_load(plan: &Plan) -> Option<Plan> {
    let mut scenario = ScenarioDraft::of(plan);
    scenario.set_phase(RunPhase::LoadUntil, prolong(plan.limits.load_until));
    scenario.validate(&plan.path).ok()
}

/// Returns the run's scenario with [`PROLONGATION`] inserted just before `end`, unless that scenario
/// would be too long.
pub fn prolonged(run: &TrialRun, end: Time) -> Option<Plan> {
    let plan = &run.plan;
    let mut steps = steps::read(plan);
    for (&index, &due) in &run.step_times {
        let step = steps.get_mut(index)?;
        let time = if due < end {
            let length = step.action.as_mut().and_then(ActionSpec::length_mut);
            length.filter(|length| due + **length >= end)
        } else {
            (step.at.as_mut()).or(step.after.as_mut().filter(|delay| due < end + **delay))
        };
        time.into_iter().for_each(|time| *time += PROLONGATION);
    }

    let mut scenario = ScenarioDraft::of(plan);
    scenario.set_timeline(&steps);
    scenario.set_phase(RunPhase::FaultsUntil, prolong(plan.limits.heal_at));
    scenario.set_phase(RunPhase::LoadUntil, prolong(plan.limits.load_until));
    scenario.validate(&plan.path).ok()
}

/// Returns the new length of a phase that ends at `end`.
fn prolong(end: Time) -> Duration {
    Duration(end.0) + PROLONGATION
}
