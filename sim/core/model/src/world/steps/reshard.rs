//! The outcomes of `reshard` steps.

use super::{TimelineStepProblem, TimelineStepTracker};
use crate::world::reshard::{ReshardFailure, ReshardProgress, ReshardRefusal};
use rebound_engine::Duration;
use rebound_scenario::results::StepOutcome;
use rebound_scenario::scenario::{ClusterPlan, Plan, Resharding, describe_slot_ranges};
use rebound_server::valkey::{NodeId, SlotRange};

/// A `reshard` step that has begun.
pub(super) struct TrackedResharding {
    step: usize,
    /// `true` if a fault or another command may have kept it from completing.
    disturbed: bool,
    /// `true` if it has lost its source or its target, or a fault has left its command unanswered.
    is_halted: bool,
    is_running: bool,
    progress: Option<ReshardProgress>,
    failure: Option<ReshardFailure>,
}

impl TrackedResharding {
    pub(super) fn new(step: usize, disturbed: bool) -> TrackedResharding {
        TrackedResharding {
            step,
            disturbed,
            is_halted: false,
            is_running: true,
            progress: None,
            failure: None,
        }
    }

    pub(super) fn is_running_for(&self, step: usize) -> bool {
        self.is_running && self.step == step
    }

    /// Says how far the step got, and why it got no further.
    pub(super) fn describe(&self, plan: &Plan) -> String {
        let place = match self.progress {
            Some(ReshardProgress {
                moved,
                total,
                slot: Some(slot),
            }) => {
                format!("at slot {}, with {moved} of {total} moved", slot.0)
            }
            Some(_) | None => "before its first slot".to_owned(),
        };

        let arguments = arguments_of(plan, self.step);
        match &self.failure {
            None if self.is_halted => format!("The resharding was {place}, when the run ended."),
            None => format!(
                "The resharding was {place}, when the run ended. {}",
                advise_more_time(plan, arguments)
            ),
            Some(ReshardFailure::Refused(refusal)) => {
                format!(
                    "The resharding did not begin: {}.",
                    describe_refusal(plan, refusal)
                )
            }
            Some(ReshardFailure::Command(node, command, Some(error))) => format!(
                "The resharding stopped {place}: {} answered {} with \"{}\".{}",
                plan.quoted_node(*node),
                command.name(),
                error.trim_end_matches('.'),
                hint_for_error(plan, arguments, error)
            ),
            Some(ReshardFailure::Command(node, command, None)) => format!(
                "The resharding stopped {place}: {} lost its connection to {}.",
                command.name(),
                plan.quoted_node(*node)
            ),
        }
    }
}

fn arguments_of(plan: &Plan, step: usize) -> &Resharding {
    let action = &plan.timeline[step].action;
    action.resharding().expect("the step is a resharding")
}

/// Says what to change for a resharding that has run out of time.
fn advise_more_time(plan: &Plan, arguments: &Resharding) -> String {
    /// The fewest commands that move a slot.
    const COMMANDS_PER_SLOT: u64 = 6;
    const LONGEST_RUN: Duration = Duration::secs(3_600);

    let per_slot = arguments.hold + arguments.delay.times(COMMANDS_PER_SLOT);
    if per_slot.times(arguments.each_slot().count() as u64) > LONGEST_RUN {
        return "Its \"hold\" and \"delay\" apply to each slot, and add up to more than the hour \
                that a run can last. Shorten them, or move fewer slots."
            .to_owned();
    }

    let end = plan.limits.load_until;
    if plan.document.phases.load_until.is_none() {
        format!(
            "The load ends at {end} by default. Set a later phases.load_until, or move fewer slots."
        )
    } else {
        format!("Raise phases.load_until (now {end}), or move fewer slots.")
    }
}

/// Explains the error of a target that has only just joined. The text has a leading space.
fn hint_for_error(plan: &Plan, arguments: &Resharding, error: &str) -> &'static str {
    let is_new = |cluster: &ClusterPlan| cluster.is_alone(arguments.target);
    let is_from_target = error.contains("Target instance replied with error: CLUSTERDOWN");
    if is_from_target && plan.cluster.as_ref().is_some_and(is_new) {
        " A node considers the cluster down for some seconds after it joins, so wait for \
         \"cluster-healthy\" first."
    } else {
        ""
    }
}

fn describe_refusal(plan: &Plan, refusal: &ReshardRefusal) -> String {
    let name = |node| plan.quoted_node(node);
    match *refusal {
        ReshardRefusal::OpenSlots(ref slots) => {
            let ranges: Vec<SlotRange> = slots.iter().map(|slot| (*slot).into()).collect();
            let slots = describe_slot_ranges(&ranges);
            format!("a migration has left {slots} open. To continue it, add \"resume\": true")
        }
        ReshardRefusal::Disagreement(one, other) => {
            format!(
                "{} did not list the same owners of slots as {}",
                name(other),
                name(one)
            )
        }
        ReshardRefusal::Uncovered(slot) => format!("no reachable node owned slot {}", slot.0),
        ReshardRefusal::Unreachable(node) => {
            format!("{} was not a reachable member of the cluster", name(node))
        }
        ReshardRefusal::NotPrimary(node) => format!("{} was a replica", name(node)),
        ReshardRefusal::NotOwner(slot) => format!("the source did not own slot {}", slot.0),
    }
}

impl TimelineStepTracker {
    fn running_resharding(&self, step: usize) -> Option<usize> {
        self.reshardings
            .iter()
            .position(|resharding| resharding.is_running_for(step))
    }

    pub(super) fn disturb_reshardings(&mut self) {
        for resharding in &mut self.reshardings {
            resharding.disturbed = true;
        }
    }

    /// Records that a node has died or become a replica, so that no slot can move from or to it.
    pub(super) fn halt_reshardings_of(&mut self, node: NodeId) {
        for resharding in &mut self.reshardings {
            let arguments = arguments_of(&self.plan, resharding.step);
            resharding.is_halted |= [arguments.source, arguments.target].contains(&node);
        }
    }

    /// Records that a step has long been waiting for one reply at the end of the run.
    pub(in crate::world) fn on_reshard_stalled(&mut self, step: usize) {
        if let Some(index) = self.running_resharding(step) {
            let resharding = &mut self.reshardings[index];
            resharding.is_halted |= resharding.disturbed;
        }
    }

    pub(in crate::world) fn on_reshard_progress(&mut self, step: usize, progress: ReshardProgress) {
        if let Some(index) = self.running_resharding(step) {
            self.reshardings[index].progress = Some(progress);
        }
    }

    /// Records the end of a step. One that a fault has stopped on its way has done what it was for.
    pub(in crate::world) fn on_reshard_ended(
        &mut self,
        step: usize,
        failure: Option<ReshardFailure>,
    ) {
        let Some(index) = self.running_resharding(step) else {
            return;
        };
        let resharding = &mut self.reshardings[index];
        resharding.is_running = false;

        let outcome = match failure {
            None => return,
            Some(ReshardFailure::Command(..)) if resharding.disturbed => StepOutcome::Interrupted,
            Some(ReshardFailure::Command(..) | ReshardFailure::Refused(_)) => StepOutcome::Rejected,
        };
        resharding.failure = failure;
        self.fail(step, outcome, TimelineStepProblem::Resharding(index));
    }

    /// Fails the steps that are still running at the end of the run. One that could have continued has
    /// merely run out of time, whatever faults the run had.
    pub(super) fn end_reshardings(&mut self) {
        for index in 0..self.reshardings.len() {
            let TrackedResharding {
                step,
                is_halted,
                is_running,
                ..
            } = self.reshardings[index];
            if is_running {
                let outcome = if is_halted {
                    StepOutcome::Interrupted
                } else {
                    StepOutcome::Unfinished
                };
                self.fail(step, outcome, TimelineStepProblem::Resharding(index));
            }
        }
    }
}
