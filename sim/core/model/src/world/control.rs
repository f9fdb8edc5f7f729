//! The interface through which a program's requests add steps to a run in progress.

use std::sync::Arc;

use rebound_diagnosis::state::service::ServiceHistory;
use rebound_engine::{Duration, StopReason, Time};
use rebound_scenario::results::StepReport;
use rebound_scenario::scenario::programs::requests::{ProgramRequest, RequestStage};
use rebound_scenario::scenario::programs::{ProgramEvent, ProgramInput};
use rebound_scenario::scenario::{Plan, StepTiming};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::NodeId;

use super::process_faults::AnyProcessId::Server;
use super::{ActiveRun, ScheduledEvent, Scheduler};

const TICK: Duration = Duration::millis(10);

/// A state machine that decides the steps and the end of a run.
pub trait RunController {
    fn handle(&mut self, run: &ControlView<'_>, input: ControlInput<'_>) -> Vec<ControlEffect>;
}

/// The state of a run, as its controller sees it.
pub struct ControlView<'a> {
    pub now: Time,
    pub service: &'a ServiceHistory,
    /// Returns the outcome so far of the step with an index.
    pub step: &'a dyn Fn(usize) -> StepReport,
}

pub enum ControlInput<'a> {
    Tick,
    Program(usize, &'a ProgramEvent),
    /// A request to this node has reached a stage.
    Request(&'a ProgramRequest, NodeId, RequestStage),
}

pub enum ControlEffect {
    /// Continues with a plan that has more steps. Those with a time run at once.
    Extend(Arc<Plan>),
    /// Ends all faults, and starts every server that is down.
    Heal,
    Input(usize, ProgramInput),
    /// Adds a line to a program's story.
    Log(usize, String),
    Stop,
}

impl ActiveRun<'_> {
    pub(super) fn has_controller(&self) -> bool {
        self.external
            .as_ref()
            .is_some_and(|external| external.controller.is_some())
    }

    #[cold]
    pub(super) fn tick_controller(&mut self, sched: &mut Scheduler) {
        sched.schedule(sched.now() + TICK, ScheduledEvent::ControlTick.into());
        self.notify_controller(ControlInput::Tick, sched);
    }

    pub(super) fn notify_controller(&mut self, input: ControlInput<'_>, sched: &mut Scheduler) {
        let Some(controller) = self
            .external
            .as_mut()
            .and_then(|external| external.controller.as_mut())
        else {
            return;
        };

        let recorder = &self.state.recorder;
        let view = ControlView {
            now: sched.now(),
            service: recorder.checks.service(),
            step: &|index| recorder.steps.report_of(index),
        };

        for effect in controller.handle(&view, input) {
            match effect {
                ControlEffect::Extend(plan) => self.extend_timeline(&plan, sched),
                ControlEffect::Heal => self.revive_servers(sched),
                ControlEffect::Input(program, input) => self.control_program(program, input, sched),
                ControlEffect::Log(program, text) => self.log_program(program, &text, sched),
                ControlEffect::Stop => sched.stop(StopReason::Settled),
            }
        }
    }

    /// Continues with `plan`, whose timeline has further steps at its end.
    fn extend_timeline(&mut self, plan: &Arc<Plan>, sched: &mut Scheduler) {
        let added = self.state.plan.timeline.len()..plan.timeline.len();
        self.state.plan = Arc::clone(plan);
        self.state.recorder.steps.extend(plan);
        if let Some(servers) = self.state.real.as_mut().and_then(|real| real.servers()) {
            servers.extend_plan(plan);
        }

        // The steps that wait must be in place before any step runs.
        let (due, later): (Vec<_>, Vec<_>) =
            added.partition(|&index| matches!(plan.timeline[index].occasion, StepTiming::At(_)));
        for index in later {
            self.plan_step(index as u16, sched);
        }
        for index in due {
            self.run_timeline_step(index as u16, sched);
        }
    }

    fn revive_servers(&mut self, sched: &mut Scheduler) {
        for index in 0..self.state.injected_faults.len() as u16 {
            self.end_fault(index, sched);
        }
        let nodes = (0..self.state.nodes.len() as u16).map(|id| InstanceId::Node(NodeId(id)));
        for process in nodes.chain(self.state.plan.sentinels().map(InstanceId::Sentinel)) {
            while self.life(Server(process)).is_down() {
                self.power_on(Server(process), sched);
            }
            match process {
                InstanceId::Node(id) => self.restart(id, sched),
                InstanceId::Sentinel(id) => self.restart_sentinel(id, sched),
            }
        }
    }
}
