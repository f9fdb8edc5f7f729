//! Replay of the recorded actions of real clients.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::client::ClientId;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::external_clients::{
    ClientExitState, ExternalClientIdentity, ExternalClients, RecordedClients,
};
use rebound_sim::scenario::wire_evidence::ClientStall;
use rebound_sim::valkey::{ExternalRequestId, WriteId};

use super::{RealClientBridge, RealClientIo, SimStateForClientIo};
use crate::config::SessionConfig;
use crate::reconstruct::ReconstructedCommands;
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

/// The frontend that replays the recorded steps of programs.
struct ProgramReplayIo<'a>(&'a [(Time, BridgeStep)]);

impl RealClientIo for ProgramReplayIo<'_> {
    fn next_step(&mut self, _: Time, until: Time, _: &SimStateForClientIo) -> Option<Time> {
        Some(self.0.first()?.0).filter(|at| *at < until)
    }

    fn take_step(&mut self, _: Time) -> BridgeStep {
        let (_, step) = self.0.split_off_first().expect("it was announced");
        step.clone()
    }

    fn send(&mut self, _: u32, _: &[u8]) {}
}

/// The steps of a first pass.
#[derive(Debug)]
pub(crate) enum RecordedSteps {
    Session(Vec<TimedClientSocketAction>),
    Programs {
        steps: Vec<(Time, BridgeStep)>,
        /// See [`RecordedClients::program_digest`].
        digest: String,
    },
}

/// A session in the form that a plan holds.
#[derive(Debug)]
pub(crate) struct ClientRecordingReplayer {
    pub file: String,
    pub config: SessionConfig,
    pub steps: RecordedSteps,
    pub reconstruction: ReconstructedCommands,
    /// A summary of each request and of its reply.
    pub summaries: Vec<(String, String)>,
    pub channels: BTreeMap<u32, String>,
    pub cut_short: Option<String>,
}

impl ClientRecordingReplayer {
    /// Returns the plan for the first pass, which has no recorded steps yet.
    pub(crate) fn empty_plan(config: &SessionConfig) -> Arc<Plan> {
        let empty = ClientRecordingReplayer {
            file: String::new(),
            config: config.clone(),
            steps: RecordedSteps::Session(Vec::new()),
            reconstruction: ReconstructedCommands::default(),
            summaries: Vec::new(),
            channels: BTreeMap::new(),
            cut_short: None,
        };
        let all = ExternalClientIdentity {
            name: "clients".to_owned(),
            readonly: false,
        };
        match config.program_count() {
            0 => config.plan_with(&[all], empty),
            count => Arc::new(
                config
                    .plan
                    .with_program_recording(vec![vec![all]; count], Arc::new(empty)),
            ),
        }
    }
}

impl RecordedClients for ClientRecordingReplayer {
    fn guests(&self) -> Box<dyn ExternalClients + '_> {
        let (config, known) = (&self.config, &self.reconstruction);
        match &self.steps {
            RecordedSteps::Session(steps) => Box::new(RealClientBridge::new(
                config,
                known,
                ReplayClientIo::of(steps),
            )),
            RecordedSteps::Programs { steps, .. } => {
                Box::new(RealClientBridge::new(config, known, ProgramReplayIo(steps)))
            }
        }
    }

    fn program_digest(&self) -> Option<&str> {
        match &self.steps {
            RecordedSteps::Session(_) => None,
            RecordedSteps::Programs { digest, .. } => Some(digest),
        }
    }

    fn file(&self) -> &str {
        &self.file
    }

    fn request(&self, call: ExternalRequestId) -> Option<&str> {
        Some(&self.summaries.get(call.0 as usize)?.0)
    }

    fn reply(&self, call: ExternalRequestId) -> Option<&str> {
        Some(&*self.summaries.get(call.0 as usize)?.1)
            .filter(|reply_summary| !reply_summary.is_empty())
    }

    fn stored(&self, write: WriteId) -> Option<WriteId> {
        self.reconstruction.history.to_server_write_id(write)
    }

    fn is_confirmed_by_wait(&self, client: ClientId, command: u32) -> Option<bool> {
        self.reconstruction
            .confirmations
            .get(&(client, command))
            .copied()
    }

    fn command_name(&self, client: ClientId, command: u32) -> Option<&str> {
        self.reconstruction
            .command_names
            .get(&(client, command))
            .map(String::as_str)
    }

    fn stalls(&self) -> &[ClientStall] {
        &self.reconstruction.stalls
    }

    fn unmodelled_commands(&self) -> Option<&str> {
        self.reconstruction.unmodelled_commands.as_deref()
    }

    fn key(&self, key: u32) -> Option<&str> {
        self.reconstruction
            .history
            .keys
            .get(key as usize)
            .map(String::as_str)
    }

    fn channel(&self, channel: u32) -> Option<&str> {
        self.channels.get(&channel).map(String::as_str)
    }

    fn departures(&self) -> &[ClientExitState] {
        &self.reconstruction.departures
    }

    fn cut_short(&self) -> Option<&str> {
        self.cut_short.as_deref()
    }
}
