//! The scenario in which a fault ends later.

use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::steps::{self, ActionSpec};
use rebound_scenario::scenario::{Plan, parse};
use serde_json::Value;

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

/// Returns the ends of the run's faults that lasted for `least` or longer, in order.
pub fn fault_ends(run: &TrialRun, least: Duration) -> Vec<FaultEnd> {
    let mut steps = steps::read(&run.plan);
    let mut ends = Vec::from_iter(run.step_times.iter().filter_map(|(&index, &due)| {
        let step = steps.get_mut(index)?;
        let action = step.action.as_mut()?;
        let (length, at) = match action.length_mut().copied() {
            Some(length) => (length, due + length),
            // A `restart` at a time of its own ends the fault of an earlier step.
            None if matches!(action, ActionSpec::Restart { .. }) => (
                step.after.or(step.at.map(|_| due.since(run.began_at())))?,
                due,
            ),
            None => return None,
        };
        let is_restart = matches!(
            action,
            ActionSpec::Crash { .. } | ActionSpec::HostDown { .. } | ActionSpec::Restart { .. }
        );
        (length >= least).then_some(FaultEnd { at, is_restart })
    }));
    ends.sort();
    ends.dedup_by_key(|end| end.at);
    ends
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
    let mut scenario = Value::clone(&plan.written);
    scenario["timeline"] = steps::write(&steps);
    for (phase, until) in [
        ("faults_until", plan.limits.heal_at),
        ("load_until", plan.limits.load_until),
    ] {
        scenario["phases"][phase] = serde_json::to_value(Duration(until.0) + PROLONGATION).ok()?;
    }
    parse(&scenario.to_string(), &plan.path).ok()
}
