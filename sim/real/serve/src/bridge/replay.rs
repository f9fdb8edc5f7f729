//! Replay of the recorded actions of real clients, and the plan in which they execute.

use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::external_clients::{
    ClientExitState, ExternalClientIdentity, ExternalClients, RecordedClients,
};
use rebound_sim::valkey::{ExternalRequestId, WriteId};

use super::{RealClientBridge, RealClientIo, SimStateForClientIo};
use crate::config::SessionConfig;
use crate::step::{BridgeStep, TimedClientSocketAction};

/// The frontend that replays recorded steps.
pub(crate) struct ReplayClientIo<'a> {
    pub steps: &'a [TimedClientSocketAction],
    /// The bytes sent to each connection; empty if they are not collected.
    pub received: Vec<Vec<u8>>,
}

impl ReplayClientIo<'_> {
    pub(crate) fn of(steps: &[TimedClientSocketAction]) -> ReplayClientIo<'_> {
        ReplayClientIo {
            steps,
            received: Vec::new(),
        }
    }
}

impl RealClientIo for ReplayClientIo<'_> {
    fn next_step(&mut self, _: Time, until: Time, _: &SimStateForClientIo) -> Option<Time> {
        Some(Time(self.steps.first()?.at_ns)).filter(|at| *at < until)
    }

    fn take_step(&mut self, _: Time) -> BridgeStep {
        let step = self.steps.split_off_first().expect("it was announced");
        BridgeStep::Client(step.action.clone())
    }

    fn send(&mut self, connection: u32, bytes: &[u8]) {
        if let Some(received) = self.received.get_mut(connection as usize) {
            received.extend_from_slice(bytes);
        }
    }
}

/// Returns the plan in which real clients execute. Each program is one client in it.
pub(crate) fn execution_plan(config: &SessionConfig) -> Arc<Plan> {
    let all = ExternalClientIdentity {
        name: "clients".to_owned(),
        readonly: false,
    };
    let empty = EmptyRecording(config.clone());
    if config.program_count() == 0 {
        return config.plan_with(&[all], empty);
    }
    let clients = vec![vec![all]; config.program_count()];
    let mut plan = config.plan.with_program_recording(clients, Arc::new(empty));
    // The budget bounds the trace, which modelled clients fill too.
    plan.limits.max_memory = config.plan.limits.max_memory;
    Arc::new(plan)
}

/// The recording of clients that have not run yet.
#[derive(Debug)]
struct EmptyRecording(SessionConfig);

impl RecordedClients for EmptyRecording {
    fn guests(&self) -> Box<dyn ExternalClients + '_> {
        Box::new(RealClientBridge::new(&self.0, ReplayClientIo::of(&[])))
    }

    fn file(&self) -> &str {
        ""
    }

    fn request(&self, _: ExternalRequestId) -> Option<&str> {
        None
    }

    fn reply(&self, _: ExternalRequestId) -> Option<&str> {
        None
    }

    fn stored(&self, write: WriteId) -> Option<WriteId> {
        Some(write)
    }

    fn key(&self, _: u32) -> Option<&str> {
        None
    }

    fn channel(&self, _: u32) -> Option<&str> {
        None
    }

    fn departures(&self) -> &[ClientExitState] {
        &[]
    }

    fn cut_short(&self) -> Option<&str> {
        None
    }
}
