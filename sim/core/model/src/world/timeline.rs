//! The scenario's timeline: steps that run at a fixed time, on a trigger or in sequence.

use super::steps::TimelineStepProblem;
use super::warm_up::earliest_time_of;
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::trace::Event as TraceEvent;
use rebound_engine::Time;
use rebound_scenario::scenario::{
    Action, ActionKind, ActionTarget, RequiredProcessState, SentinelTarget, StepTiming, Trigger,
};
use rebound_server::sentinel::{InstanceId, SentinelEvent, SentinelId};

/// A step that waits for its trigger.
#[derive(Copy, Clone, Debug)]
pub(super) struct PendingTimelineStep {
    pub(super) item: u16,
    pub(super) trigger: Trigger,
    pub(super) not_before: Time,
}

impl ActiveRun<'_> {
    /// Schedules the timeline. Call this after the nodes have started, so that their initial roles
    /// fire no trigger.
    pub(super) fn plan_timeline(&mut self, sched: &mut Scheduler) {
        for index in 0..self.state.plan.timeline.len() as u16 {
            self.plan_step(index, sched);
        }
    }

    pub(super) fn plan_step(&mut self, index: u16, sched: &mut Scheduler) {
        let item = &self.state.plan.timeline[usize::from(index)];
        match item.occasion {
            StepTiming::At(at) => {
                let due = (at + item.after).max(earliest_time_of(&item.action));
                sched.schedule(due, ScheduledEvent::Timeline(index).into())
            }
            StepTiming::Then(_) if index == 0 => self.schedule_sequence_step(index, sched),
            StepTiming::Then(_) => {}
            StepTiming::When {
                trigger,
                not_before,
            } => {
                self.state.pending_steps.push(PendingTimelineStep {
                    item: index,
                    trigger,
                    not_before,
                });
            }
        }
    }

    /// Fires a trigger. A step without a delay runs inside this call, so the caller must expect any
    /// process to have taken a turn or died by the time it returns.
    pub(super) fn fire_trigger(&mut self, trigger: Trigger, sched: &mut Scheduler) {
        let now = sched.now();
        // The search starts over for each step, because a step can fire triggers that remove others
        // from the list.
        while let Some(index) = self
            .state
            .pending_steps
            .iter()
            .position(|waiting| waiting.trigger == trigger && waiting.not_before <= now)
        {
            let item = self.state.pending_steps.remove(index).item;
            let after = self.state.plan.timeline[usize::from(item)].after;
            if after.0 == 0 {
                self.run_timeline_step(item, sched);
            } else {
                sched.schedule(now + after, ScheduledEvent::Timeline(item).into());
            }
        }
    }

    /// Records an event of a process, and fires the triggers that wait for it.
    pub(super) fn emit_and_trigger(&mut self, event: &TraceEvent, sched: &mut Scheduler) {
        self.emit(sched.now(), event);
        if let TraceEvent::Node(node, event) = *event {
            self.fire_state_triggers(node, event, sched);
        } else if let TraceEvent::Sentinel { by, what, .. } = *event {
            if what == SentinelEvent::ElectedLeader {
                self.state.leader = Some(by);
            }
            self.fire_trigger(Trigger::Says(Some(by), what), sched);
            self.fire_trigger(Trigger::Says(None, what), sched);
        }
    }

    /// Runs the step at this index.
    pub(super) fn run_timeline_step(&mut self, item: u16, sched: &mut Scheduler) {
        let plan = self.state.plan.clone();
        let step = &plan.timeline[usize::from(item)];
        let action = &step.action;
        self.track_step(usize::from(item), action, sched.now());

        let is_orderly = step.reset.is_orderly;
        if let Action::Reset(paths) = action
            && step.reset.is_only_of_request
        {
            self.end_request_connection(paths, is_orderly, sched);
        } else if let Action::Reset(paths) = action
            && is_orderly
        {
            self.close_paths(paths, sched);
        } else if let Action::Reshard(resharding) = action {
            self.begin_resharding(resharding, Some(usize::from(item)), sched);
        } else {
            for part in action.parts() {
                self.run_action(part, sched);
            }
        }

        self.schedule_sequence_step(item + 1, sched);
    }

    fn run_action(&mut self, action: &Action, sched: &mut Scheduler) {
        // Operator actions, unlike faults, still run after the faults have healed.
        if action.description().is_fault() {
            self.begin_fault(action, None, sched);
        } else {
            self.apply_action(action, None, sched);
        }
    }

    /// Tells the step tracker that a step is due.
    fn track_step(&mut self, step: usize, action: &Action, now: Time) {
        self.sink.inner.step(now, step);
        let sentinel = if let Action::Sentinel(which, _) = action {
            self.resolve_sentinel(*which)
        } else {
            None
        };
        let fault_active = self.has_active_fault();
        if let Some(problem) = self.why_ineffective(action, sentinel, now) {
            return self.state.recorder.steps.skip(step, problem);
        }
        let state = &mut *self.state;
        state.recorder.steps.start(step, sentinel, fault_active);
        let is_idle = if let ActionTarget::Paths(paths) = action.target() {
            let mut pairs = state.plan.pairs(paths).into_iter();
            !pairs.any(|(from, to)| state.net.is_path_in_use(from, to))
        } else {
            action.kind() == ActionKind::Refuse
        };
        if is_idle {
            let until = now + action.duration().unwrap_or_default();
            state
                .recorder
                .steps
                .await_dial(step, until.min(state.plan.limits.heal_at));
        }
    }

    /// Returns the reason why `action` would change nothing now, if there is one.
    fn why_ineffective(
        &self,
        action: &Action,
        sentinel: Option<SentinelId>,
        now: Time,
    ) -> Option<TimelineStepProblem> {
        // A zone's action has an effect if any of its parts has one.
        if let Action::Zone(_, parts) = action {
            let mut obstacles = parts
                .iter()
                .map(|part| self.why_ineffective(part, sentinel, now));
            let first = obstacles.next().flatten()?;
            let is_all_ineffective = obstacles.all(|obstacle| obstacle.is_some());
            return is_all_ineffective.then_some(first);
        }

        let process = match action.target() {
            ActionTarget::Node(id) => Some(InstanceId::Node(id)),
            ActionTarget::Sentinel(SentinelTarget::This(id)) => Some(InstanceId::Sentinel(id)),
            ActionTarget::Sentinel(SentinelTarget::Leader) => match sentinel {
                Some(id) => Some(InstanceId::Sentinel(id)),
                None => return Some(TimelineStepProblem::NoLeader),
            },
            ActionTarget::Zone(_)
            | ActionTarget::Program(_)
            | ActionTarget::Paths(_)
            | ActionTarget::Name(_)
            | ActionTarget::Deployment => None,
        };

        let description = action.description();
        if description.is_fault() && self.state.healed {
            return Some(TimelineStepProblem::AfterHealing);
        }
        if let ActionTarget::Program(group) = action.target() {
            return self.program_obstacle(group, description.requires);
        }

        let holder = if let Action::RestartWith(InstanceId::Node(id), changes) = action {
            self.address_holder(*id, Some(changes), now)
        } else if let Action::Restart(id) = action {
            self.address_holder(*id, None, now)
        } else {
            None
        };
        if let Some(holder) = holder {
            return Some(TimelineStepProblem::AddressInUse(holder));
        }

        self.unmet_requirement(process?, description.requires?, now)
    }

    /// Returns the reason why `process` is not in the `required` state, if it is not.
    fn unmet_requirement(
        &self,
        process: InstanceId,
        required: RequiredProcessState,
        now: Time,
    ) -> Option<TimelineStepProblem> {
        let is_started = match process {
            InstanceId::Node(id) => {
                let node = &self.state.nodes[usize::from(id.0)];
                if required == RequiredProcessState::Dead && node.life.is_down() {
                    return Some(TimelineStepProblem::HostIsDown(process));
                }
                if required == RequiredProcessState::Serving
                    && !node.life.alive
                    && node.has_process(now)
                {
                    return Some(TimelineStepProblem::StillBooting(id));
                }
                node.has_process(now)
            }
            InstanceId::Sentinel(id) => {
                let host = &self.state.sentinels[usize::from(id.0)];
                if required == RequiredProcessState::Dead && host.life.is_down() {
                    return Some(TimelineStepProblem::HostIsDown(process));
                }
                self.state.recorder.steps.is_running(id)
            }
        };

        match required {
            RequiredProcessState::Started | RequiredProcessState::Serving => {
                (!is_started).then_some(TimelineStepProblem::NotRunning(process))
            }
            RequiredProcessState::Dead => {
                is_started.then_some(TimelineStepProblem::AlreadyRunning(process))
            }
        }
    }
}
