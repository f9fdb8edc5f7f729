//! A recording of real clients' actions, and its conversion to a scenario that can be replayed.

mod credentials;
mod file;

pub use file::ClientRecordingFile;

use std::sync::Arc;

use rebound_sim::real::ServerError;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::RunChoices;
use rebound_sim::trace::NoTrace;

use self::credentials::SentPasswords;
use crate::bridge::{RealClientBridge, ReplayClientIo};
use crate::config::SessionConfig;
use crate::report::WireTrafficReport;
use crate::step::{self, ClientAction, TimedClientSocketAction};
use crate::traffic::JudgedRecording;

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
        let digest = bridge.digest();
        let received = bridge.frontend.received;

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
        let config = self.setting;
        let steps = self.steps;
        let mut bridge = RealClientBridge::new(&config, ReplayClientIo::of(&steps));
        let run = bridge.execute_run(RunChoices::of(&config.plan, config.seed), None);
        let run = run.unwrap_or_else(ServerError::unwind);
        if bridge.digest() != self.digest {
            return None;
        }

        let mut recorded = JudgedRecording::new(&config, bridge.observer, &bridge.model, run);
        let wire = WireTrafficReport::of(&config, &recorded.commands, bridge.model.unknown);
        let identities = recorded.commands.clients.by_program.concat();
        recorded.session = (file.to_owned(), steps);
        Some((config.plan_with(&identities, recorded), wire))
    }

    /// Returns the session as it is saved, in which placeholders replace all secrets.
    fn without_secrets(&self) -> RealClientRecording {
        let plan = &self.setting.plan;
        let mut passwords = SentPasswords::new(plan);
        let mut steps = self.steps.clone();
        for step in &mut steps {
            if let ClientAction::Send { words, .. } = &mut step.action {
                *words = passwords.conceal(words);
            }
        }

        let mut saved = RealClientRecording {
            setting: self.setting.clone(),
            steps,
            digest: self.digest.clone(),
        };
        if saved.steps != self.steps {
            // A reply can repeat a word of its request.
            let password = plan
                .password
                .as_ref()
                .and_then(|it| plan.written_password(it));
            Arc::make_mut(&mut saved.setting.plan).password = password;
            saved.accept_current_replies();
        }
        saved
    }

    /// Accepts the replies that the current model gives to the recorded steps, so that
    /// [`RealClientRecording::judge`] succeeds. Returns whether they differ from the recorded replies.
    pub fn accept_current_replies(&mut self) -> bool {
        let steps = ReplayClientIo::of(&self.steps);
        let digest = RealClientBridge::run(&self.setting, steps, &mut NoTrace).digest();
        let differ = digest != self.digest;
        self.digest = digest;
        differ
    }
}
