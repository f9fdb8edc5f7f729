//! A recording of real clients' actions, and its conversion to a scenario that can be replayed.

mod file;

pub use file::ClientRecordingFile;

use std::collections::BTreeSet;
use std::sync::Arc;

use rebound_engine::Time;

use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, NoTrace, Record, Sink};
use rebound_sim::valkey::{NodeId, Role, ServerEvent};

use crate::bridge::{ClientRecordingReplayer, RealClientBridge, RecordedSteps, ReplayClientIo};
use crate::config::SessionConfig;
use crate::reconstruct::ReconstructedCommands;
use crate::report::WireTrafficReport;
use crate::step::{self, ClientAction, ServeEndReason, TimedClientSocketAction};
use crate::transcript::ClientTrafficTranscript;

/// The recorded steps of real clients, with their configuration.
#[derive(Debug)]
pub struct RealClientRecording {
    /// The scenario, behaviour and seed.
    pub setting: SessionConfig,
    pub(crate) steps: Vec<TimedClientSocketAction>,
    /// See [`RealClientBridge::digest`].
    pub(crate) digest: String,
}

impl RealClientRecording {
    /// Plays the given steps without sockets or a clock. Returns the session and the bytes sent to
    /// each connection.
    ///
    /// # Errors
    /// A message that names the first impossible step.
    pub fn play(
        config: SessionConfig,
        steps: Vec<TimedClientSocketAction>,
    ) -> Result<(RealClientRecording, Vec<Vec<u8>>), String> {
        step::check(&steps, config.ports.len())?;
        let opened = steps
            .iter()
            .filter(|step| matches!(step.action, ClientAction::Open { .. }));
        let replay = ReplayClientIo {
            steps: &steps,
            received: vec![Vec::new(); opened.count()],
        };
        let bridge = RealClientBridge::run(&config, replay, &mut NoTrace);
        let (digest, received) = (bridge.digest(), bridge.frontend.received);
        let session = RealClientRecording {
            setting: config,
            steps,
            digest,
        };
        Ok((session, received))
    }

    /// Returns the plan that reproduces this session when run with its seed and behaviour, and the
    /// wire statistics. Findings name `file` as the source to replay.
    ///
    /// Returns `None` if the servers' replies differ from the recorded ones.
    pub fn judge(self, file: &str) -> Option<(Arc<Plan>, WireTrafficReport)> {
        let (config, steps) = (self.setting, self.steps);
        let mut last_promotion = LastPromotionFinder::default();
        let bridge =
            RealClientBridge::run(&config, ReplayClientIo::of(&steps), &mut last_promotion);
        let transcript = (bridge.digest() == self.digest).then_some(bridge.transcript)?;
        let reconstruction = ReconstructedCommands::of(&config, &transcript, self.digest);
        let wire = WireTrafficReport::of(&config, &transcript, &reconstruction);
        let identities = reconstruction.identities.clone();
        let steps = RecordedSteps::Session(steps);
        let mut recorded =
            build_replayer(&config, steps, transcript, reconstruction, &last_promotion);
        file.clone_into(&mut recorded.file);
        Some((config.plan_with(&identities, recorded), wire))
    }

    /// Accepts the replies that the current model gives to the recorded steps, so that
    /// [`RealClientRecording::judge`] succeeds. Returns whether they differ from the recorded replies.
    pub fn accept_current_replies(&mut self) -> bool {
        let steps = ReplayClientIo::of(&self.steps);
        let digest =
            RealClientBridge::run(&self.setting, steps, &mut LastPromotionFinder::default())
                .digest();
        let differ = digest != self.digest;
        self.digest = digest;
        differ
    }
}

/// Builds the second pass from the results of the first.
pub(crate) fn build_replayer(
    config: &SessionConfig,
    steps: RecordedSteps,
    transcript: ClientTrafficTranscript,
    reconstruction: ReconstructedCommands,
    last_promotion: &LastPromotionFinder,
) -> ClientRecordingReplayer {
    let left = reconstruction.departures.iter().map(|left| left.at).max();
    let cut_short = match transcript.end {
        Some(ServeEndReason::Full) => Some(format!(
            "requests and values took more than {} bytes, a third of budget.max_memory",
            config.memory_limit()
        )),
        Some(ServeEndReason::Over | ServeEndReason::Left | ServeEndReason::Stopped) | None => {
            last_promotion.describe_missed(&config.plan, left.unwrap_or_default())
        }
    };

    let channels = transcript.store.channels();
    ClientRecordingReplayer {
        file: String::new(),
        channels: channels
            .map(|(number, name)| (number, name.to_string()))
            .collect(),
        summaries: transcript
            .exchanges
            .into_iter()
            .map(|it| (it.request_summary(), it.reply_summary))
            .collect(),
        config: config.clone(),
        steps,
        reconstruction,
        cut_short,
    }
}

/// A sink that finds the event that clients must stay for: the last promotion, or else the first
/// fault or operator command.
#[derive(Default)]
pub(crate) struct LastPromotionFinder {
    replicas: BTreeSet<NodeId>,
    last_promotion: Option<(Time, NodeId)>,
    disturbed_at: Option<Time>,
}

impl Sink for LastPromotionFinder {
    fn record(&mut self, record: &Record) {
        if let Event::Node(node, ServerEvent::Role { role, .. }) = record.event {
            if role == Role::Replica {
                self.replicas.insert(node);
            } else if self.replicas.remove(&node) {
                self.last_promotion = Some((record.at, node));
            }
        } else if let Event::Fault { .. } | Event::Node(_, ServerEvent::Operator { .. }) =
            record.event
        {
            self.disturbed_at.get_or_insert(record.at);
        }
    }
}

impl LastPromotionFinder {
    /// Describes the event, if clients that left at `left` missed it.
    fn describe_missed(&self, plan: &Plan, left: Time) -> Option<String> {
        // Modelled clients beside the programs stay until the end.
        if plan.programs().is_some() && plan.modelled_clients() > 0 {
            return None;
        }
        let (at, what) = match self.last_promotion {
            Some((at, node)) => (at, format!("{} became a primary", plan.node_name(node))),
            None => (
                self.disturbed_at?,
                "the first fault or operator command occurred".to_owned(),
            ),
        };
        (left < at).then(|| format!("no client was connected after {left}, and {what} at {at}"))
    }
}
