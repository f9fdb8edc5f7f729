//! The steps, the faults and the main finding of a run's chart.
//!
//! They come from the plan, because the trace has a record for each path of a network fault, and none
//! for a fault of DNS or of a program.

use rebound_engine::{CompactSort, Time};
use rebound_sim::results::{RunReport, StepOutcome};
use rebound_sim::scenario::{Action, ActionKind, ActionTarget, Plan};
use rebound_sim::world::SampledFault;

use super::{ChartBand, ChartBandKind};

/// Returns the events in order of time. `steps` has the time and index of each step that was due.
pub(super) fn collect(
    plan: &Plan,
    report: &RunReport,
    steps: &[(Time, usize)],
    faults: &[SampledFault],
) -> Vec<ChartBand> {
    let end = Time(report.virtual_ns);
    let mut events = Vec::new();

    for &(at, index) in steps {
        let (Some(planned), Some(step)) = (plan.timeline.get(index), report.steps.get(index))
        else {
            continue;
        };
        if matches!(step.outcome, StepOutcome::NoEffect | StepOutcome::Rejected) {
            let label = format!("no effect: {}", step.action);
            events.push(instant(at.nanos(), ChartBandKind::Step, label));
        } else if planned.action.kind() != ActionKind::Wait {
            events.push(action_band(plan, &planned.action, at, end));
        }
    }

    for (spec, fault) in plan.faults.specs.iter().zip(faults) {
        if fault.happens && fault.begins < end.min(plan.limits.heal_at) {
            let mut action = spec.action.clone();
            action.set_duration(fault.lasts);
            events.push(action_band(plan, &action, fault.begins, end));
        }
    }

    if let Some(finding) = crate::main_finding(report) {
        let label = format!("finding: {}", finding.check.name());
        events.push(instant(finding.shows_at(), ChartBandKind::Finding, label));
    }

    events.compact_sort_by_key(|event| event.from_ns);
    events
}

fn instant(at_ns: u64, kind: ChartBandKind, mut text: String) -> ChartBand {
    // A chart has labels, not sentences.
    text.retain(|char| char != '`');
    ChartBand {
        from_ns: at_ns,
        until_ns: at_ns,
        kind,
        text,
    }
}

fn action_band(plan: &Plan, action: &Action, at: Time, end: Time) -> ChartBand {
    let mut band = instant(at.nanos(), ChartBandKind::Step, action.text(plan));
    if action.description().is_fault() {
        // Healing ends every fault, but does not hasten the restart of a crashed server.
        let outlasts_healing = action.kind() == ActionKind::Crash
            && !matches!(action.target(), ActionTarget::Program(_));
        let limit = if outlasts_healing {
            end
        } else {
            end.min(plan.limits.heal_at)
        };
        band.kind = ChartBandKind::Fault;
        band.until_ns = (at + action.duration().unwrap_or_default())
            .min(limit)
            .max(at)
            .nanos();
    }
    band
}
