//! The scenario's timeline: steps that run at a fixed time or on a trigger.

use super::steps::{Problem, Process};
use super::{Event, Pending, Session};
use rebound_engine::Time;
use rebound_scenario::scenario::{Action, Occasion, SentinelAction, Trigger, WhichSentinel};
use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::NodeId;

/// A step that waits for its trigger.
#[derive(Copy, Clone, Debug)]
pub(super) struct Waiting {
    pub(super) item: u16,
    pub(super) trigger: Trigger,
    pub(super) not_before: Time,
}

impl Session<'_> {
    /// Schedules the timeline. Call this after the nodes have started, so that their initial roles
    /// fire no trigger.
    pub(super) fn plan_timeline(&mut self, agenda: &mut Pending) {
        for (index, item) in self.state.plan.timeline.iter().enumerate() {
            let index = index as u16;
            match item.occasion {
                Occasion::At(at) => agenda.schedule(at + item.after, Event::Timeline(index).into()),
                Occasion::When {
                    trigger,
                    not_before,
                } => {
                    self.state.waiting.push(Waiting {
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
    pub(super) fn trigger(&mut self, trigger: Trigger, agenda: &mut Pending) {
        let now = agenda.now();
        while let Some(index) = self
            .state
            .waiting
            .iter()
            .position(|waiting| waiting.trigger == trigger && waiting.not_before <= now)
        {
            let item = self.state.waiting.remove(index).item;
            let after = self.state.plan.timeline[usize::from(item)].after;
            if after.0 == 0 {
                self.timeline_item(item, agenda);
            } else {
                agenda.schedule(now + after, Event::Timeline(item).into());
            }
        }
    }

    /// Runs the step at this index.
    pub(super) fn timeline_item(&mut self, item: u16, agenda: &mut Pending) {
        let plan = self.state.plan.clone();
        let action = &plan.timeline[usize::from(item)].action;
        self.track_step(usize::from(item), action, agenda.now());
        // Operator actions, unlike faults, still run after the faults have healed.
        if let Action::Operator(node, commands) = action {
            for command in commands {
                self.operator(*node, *command, agenda);
            }
        } else if let Action::Point(name, nodes) = action {
            self.point(*name, nodes, agenda);
        } else if let Action::Restart(node) = action {
            self.restart(*node, agenda);
        } else if let Action::Sentinel(id, done) = action
            && let SentinelAction::Commands(_) | SentinelAction::Restart = done
        {
            self.on_sentinel(*id, done, None, agenda);
        } else {
            self.begin_fault(action, None, agenda);
        }
    }

    /// Tells the step tracker that a step is due.
    fn track_step(&mut self, step: usize, action: &Action, now: Time) {
        let sentinel = if let Action::Sentinel(which, _) = action {
            match which {
                WhichSentinel::This(sentinel) => Some(*sentinel),
                WhichSentinel::Leader => self.state.leader,
            }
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
        action: &Action,
        sentinel: Option<SentinelId>,
        now: Time,
    ) -> Option<Problem> {
        let state = &*self.state;
        let node = |id: NodeId| &state.nodes[usize::from(id.0)];
        let not_serving = |id| {
            if node(id).alive {
                None
            } else if node(id).has_process(now) {
                Some(Problem::StillBooting(id))
            } else {
                Some(Problem::NotRunning(Process::Node(id)))
            }
        };
        let too_late = state.healed.then_some(Problem::AfterHealing);
        match *action {
            Action::Point(..) | Action::JumpClock(..) => None,
            Action::Operator(id, _) => not_serving(id),
            Action::Restart(id) if node(id).down > 0 => Some(Problem::HostIsDown(id)),
            Action::Restart(id) => {
                (node(id).has_process(now)).then_some(Problem::AlreadyRunning(Process::Node(id)))
            }
            Action::Crash(id, _) => too_late.or_else(|| not_serving(id)),
            Action::Pause(id, _) | Action::Slow(id, ..) => {
                too_late.or_else(|| not_serving(id).filter(|_| !node(id).has_process(now)))
            }
            Action::Paths(..) | Action::Reset(_) | Action::Refuse(..) | Action::HostDown(..) => {
                too_late
            }
            Action::Sentinel(_, ref action) => {
                let Some(sentinel) = sentinel else {
                    return Some(Problem::NoLeader);
                };
                let process = Process::Sentinel(sentinel);
                let is_running = state.recorder.steps.is_running(sentinel);
                let dead = (!is_running).then_some(Problem::NotRunning(process));
                match action {
                    SentinelAction::Commands(_) => dead,
                    SentinelAction::Restart => {
                        is_running.then_some(Problem::AlreadyRunning(process))
                    }
                    SentinelAction::Pause(_) | SentinelAction::Crash(_) => too_late.or(dead),
                    SentinelAction::HostDown(_) => too_late,
                }
            }
        }
    }
}
