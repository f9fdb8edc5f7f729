//! The scenario's timeline: steps that run at a fixed time, on a trigger or in sequence.

use super::steps::TimelineStepProblem;
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::trace::Event as TraceEvent;
use rebound_engine::Time;
use rebound_scenario::scenario::{SentinelAction, StepTiming, TimelineAction, Trigger};
use rebound_server::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_server::valkey::NodeId;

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
        let plan = self.state.plan.clone();
        for (index, item) in plan.timeline.iter().enumerate() {
            let index = index as u16;
            match item.occasion {
                StepTiming::At(at) => {
                    sched.schedule(at + item.after, ScheduledEvent::Timeline(index).into())
                }
                StepTiming::Then(_) if index == 0 => self.follow_with(index, sched),
                StepTiming::Then(_) => {}
                StepTiming::When {
                    trigger,
                    not_before,
                } => {
                    self.state.waiting.push(PendingTimelineStep {
                        item: index,
                        trigger,
                        not_before,
                    });
                }
            }
        }
    }

    /// Fires a trigger. A step without a delay runs inside this call, so the caller must expect any
    /// process to have taken a turn or died by the time it returns.
    pub(super) fn trigger(&mut self, trigger: Trigger, sched: &mut Scheduler) {
        let now = sched.now();
        while let Some(index) = self
            .state
            .waiting
            .iter()
            .position(|waiting| waiting.trigger == trigger && waiting.not_before <= now)
        {
            let item = self.state.waiting.remove(index).item;
            let after = self.state.plan.timeline[usize::from(item)].after;
            if after.0 == 0 {
                self.timeline_item(item, sched);
            } else {
                sched.schedule(now + after, ScheduledEvent::Timeline(item).into());
            }
        }
    }

    /// Records an event of a process, and fires the triggers that wait for it.
    pub(super) fn emit_and_trigger(&mut self, event: &TraceEvent, sched: &mut Scheduler) {
        self.emit(sched.now(), event);
        if let TraceEvent::Node(node, event) = *event {
            self.state_triggers(node, event, sched);
        } else if let TraceEvent::Sentinel { by, what, .. } = *event {
            if what == SentinelEvent::ElectedLeader {
                self.state.leader = Some(by);
            }
            self.trigger(Trigger::Says(Some(by), what), sched);
            self.trigger(Trigger::Says(None, what), sched);
        }
    }

    /// Runs the step at this index.
    pub(super) fn timeline_item(&mut self, item: u16, sched: &mut Scheduler) {
        let plan = self.state.plan.clone();
        let action = &plan.timeline[usize::from(item)].action;
        self.track_step(usize::from(item), action, sched.now());
        for part in action.parts() {
            self.run_action(part, sched);
        }
        self.follow_with(item + 1, sched);
    }

    fn run_action(&mut self, action: &TimelineAction, sched: &mut Scheduler) {
        // Operator actions, unlike faults, still run after the faults have healed.
        let is_operator_action = matches!(
            action,
            TimelineAction::Operator(..)
                | TimelineAction::Send(..)
                | TimelineAction::Exercise(_)
                | TimelineAction::Point(..)
                | TimelineAction::RestartWith(..)
                | TimelineAction::Terminate(..)
                | TimelineAction::Restart(_)
                | TimelineAction::Sentinel(
                    _,
                    SentinelAction::Commands(_) | SentinelAction::Restart
                )
        );
        if is_operator_action {
            self.apply_action(action, None, sched);
        } else {
            self.begin_fault(action, None, sched);
        }
    }

    /// Tells the step tracker that a step is due.
    fn track_step(&mut self, step: usize, action: &TimelineAction, now: Time) {
        self.sink.step(now, step);
        let sentinel = if let TimelineAction::Sentinel(which, _) = action {
            self.resolve_sentinel(*which)
        } else {
            None
        };
        let fault_active = self.has_active_fault();
        match self.obstacle(action, sentinel, now) {
            Some(problem) => self.state.recorder.steps.skip(step, problem),
            None => self
                .state
                .recorder
                .steps
                .start(step, sentinel, fault_active),
        }
    }

    /// Returns the reason why `action` would change nothing now, if there is one.
    fn obstacle(
        &self,
        action: &TimelineAction,
        sentinel: Option<SentinelId>,
        now: Time,
    ) -> Option<TimelineStepProblem> {
        let state = &*self.state;
        let node = |id: NodeId| &state.nodes[usize::from(id.0)];
        let not_serving = |id| {
            if node(id).alive {
                None
            } else if node(id).has_process(now) {
                Some(TimelineStepProblem::StillBooting(id))
            } else {
                Some(TimelineStepProblem::NotRunning(InstanceId::Node(id)))
            }
        };
        let too_late = state.healed.then_some(TimelineStepProblem::AfterHealing);
        match *action {
            TimelineAction::Point(..) | TimelineAction::JumpClock(..) => None,
            TimelineAction::Operator(id, _)
            | TimelineAction::Send(InstanceId::Node(id), _)
            | TimelineAction::Terminate(InstanceId::Node(id), _) => not_serving(id),
            TimelineAction::Send(process @ InstanceId::Sentinel(id), _)
            | TimelineAction::Terminate(process @ InstanceId::Sentinel(id), _) => {
                (!state.recorder.steps.is_running(id))
                    .then_some(TimelineStepProblem::NotRunning(process))
            }
            TimelineAction::Wait | TimelineAction::Exercise(_) => None,
            TimelineAction::Zone(_, ref parts) => {
                let mut obstacles = parts.iter().map(|part| self.obstacle(part, sentinel, now));
                let first = obstacles.next().flatten();
                first.filter(|_| obstacles.all(|obstacle| obstacle.is_some()))
            }
            TimelineAction::RestartWith(process @ InstanceId::Sentinel(id), _) => {
                (state.recorder.steps.is_running(id))
                    .then_some(TimelineStepProblem::AlreadyRunning(process))
            }
            TimelineAction::Restart(id) | TimelineAction::RestartWith(InstanceId::Node(id), _)
                if node(id).down > 0 =>
            {
                Some(TimelineStepProblem::HostIsDown(id))
            }
            TimelineAction::Restart(id) | TimelineAction::RestartWith(InstanceId::Node(id), _) => {
                (node(id).has_process(now))
                    .then_some(TimelineStepProblem::AlreadyRunning(InstanceId::Node(id)))
            }
            TimelineAction::Crash(id, _) => too_late.or_else(|| not_serving(id)),
            TimelineAction::Pause(id, _) | TimelineAction::Slow(id, ..) => {
                too_late.or_else(|| not_serving(id).filter(|_| !node(id).has_process(now)))
            }
            TimelineAction::Paths(..)
            | TimelineAction::Reset(_)
            | TimelineAction::Refuse(..)
            | TimelineAction::Disk(..)
            | TimelineAction::HostDown(..) => too_late,
            TimelineAction::Sentinel(_, ref action) => {
                let Some(sentinel) = sentinel else {
                    return Some(TimelineStepProblem::NoLeader);
                };
                let process = InstanceId::Sentinel(sentinel);
                let is_running = state.recorder.steps.is_running(sentinel);
                let dead = (!is_running).then_some(TimelineStepProblem::NotRunning(process));
                match action {
                    SentinelAction::Commands(_) => dead,
                    SentinelAction::Restart => {
                        is_running.then_some(TimelineStepProblem::AlreadyRunning(process))
                    }
                    SentinelAction::Pause(_) | SentinelAction::Crash(_) => too_late.or(dead),
                    SentinelAction::HostDown(_) => too_late,
                }
            }
        }
    }
}
