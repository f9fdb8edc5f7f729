//! The scenarios in which a fault, the load or a program ends later.

use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::draft::{RunPhase, ScenarioDraft};
use rebound_scenario::scenario::steps::{self, ActionSpec, StepSpec};
use rebound_scenario::scenario::{ActionKind, Plan};

use crate::observation::TrialRun;

/// Returns the time that is added to a fault or a load. It outlasts the usual timeouts and DNS caches
/// of 30 s, the time that a client may take to recover, and Sentinel's pause after a split vote.
pub(crate) fn prolongation(run: &TrialRun) -> Duration {
    let usual = usual_prolongation(&run.plan);
    if run.events.has_leader {
        return usual;
    }

    usual + run.election_pause().unwrap_or_default()
}

fn usual_prolongation(plan: &Plan) -> Duration {
    Duration::secs(45).max(plan.checks.stuck_client.within)
}

/// The time after its load that a program gets to end by itself. A final check may wait for a queue
/// to redeliver a job, which takes minutes.
pub const TIME_TO_END: Duration = Duration::secs(300);

/// The end of a fault.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultEnd {
    pub at: Time,
    /// True if a process or a host starts again.
    pub is_restart: bool,
}

/// Returns the ends of the run's faults that lasted for `least` or outlasted a promotion, in order.
pub(crate) fn fault_ends(run: &TrialRun, least: Duration) -> Vec<FaultEnd> {
    use ActionKind::{Crash, HostDown, Restart, Terminate};

    let steps = steps::read(&run.plan);
    let timed_steps = run
        .events
        .step_times
        .iter()
        .filter_map(|(index, at)| Some((steps.get(*index)?, *at)));
    let has_kind = |step: &StepSpec, kinds: &[ActionKind]| {
        step.action
            .as_ref()
            .is_some_and(|action| kinds.contains(&action.kind()))
    };
    let last_death_until = |time: Time| {
        timed_steps
            .clone()
            .filter(|(step, at)| has_kind(step, &[Crash, HostDown, Terminate]) && *at <= time)
            .map(|(_, at)| at)
            .max()
    };

    let mut ends = Vec::new();
    for (step, due) in timed_steps.clone() {
        // A `restart` at a time of its own ends the fault of an earlier step.
        let has_own_time = step.at.is_some() || step.after.is_some();
        let fault = if has_kind(step, &[Restart]) && has_own_time {
            last_death_until(due).map(|death| death..due)
        } else {
            let mut action = step.action.clone();
            let length = action.as_mut().and_then(ActionSpec::length_mut);
            length.map(|length| due..due + *length)
        };
        let Some(fault) = fault else { continue };

        let has_promoted = run.events.promoted_at.is_some_and(|at| fault.contains(&at));
        if has_promoted || fault.end.since(fault.start) >= least {
            ends.push(FaultEnd {
                at: fault.end,
                is_restart: has_kind(step, &[Crash, HostDown, Restart]),
            });
        }
    }

    ends.sort();
    ends.dedup_by_key(|end| end.at);
    ends
}

/// Returns the scenario whose load goes on for a while after the same faults, and for `extra`.
pub(crate) fn with_longer_load(plan: &Plan, extra: Duration) -> Option<Plan> {
    let end = Duration(plan.limits.load_until.0) + usual_prolongation(plan) + extra;

    let mut scenario = ScenarioDraft::of(plan);
    scenario.set_phase(RunPhase::LoadUntil, end);
    scenario.validate(&plan.path).ok()
}

/// Returns the scenario that gives its program the [`TIME_TO_END`], unless `plan` does.
pub fn with_time_to_end(plan: &Plan) -> Option<Plan> {
    if plan.time_to_end() >= TIME_TO_END {
        return None;
    }

    let mut scenario = ScenarioDraft::of(plan);
    scenario.set_phase(RunPhase::SettleWithin, TIME_TO_END);
    scenario.validate(&plan.path).ok()
}

/// Returns the run's scenario with a [`prolongation`] inserted just before `end`, unless that scenario
/// would be too long.
pub(crate) fn prolonged(run: &TrialRun, end: Time) -> Option<Plan> {
    let plan = &run.plan;
    let added = prolongation(run);
    let mut steps = steps::read(plan);
    for (&index, &due) in &run.events.step_times {
        let step = steps.get_mut(index)?;
        let time = if due < end {
            // A fault that is still in force at `end` lasts longer.
            let length = step.action.as_mut().and_then(ActionSpec::length_mut);
            length.filter(|length| due + **length >= end)
        } else {
            // A later step moves, unless its delay began after `end`.
            let delay = step.after.as_mut().filter(|delay| due < end + **delay);
            step.at.as_mut().or(delay)
        };
        if let Some(time) = time {
            *time += added;
        }
    }

    let mut scenario = ScenarioDraft::of(plan);
    scenario.set_timeline(&steps);
    scenario.set_phase(
        RunPhase::FaultsUntil,
        Duration(plan.limits.heal_at.0) + added,
    );
    scenario.set_phase(
        RunPhase::LoadUntil,
        Duration(plan.limits.load_until.0) + added,
    );
    scenario.validate(&plan.path).ok()
}
