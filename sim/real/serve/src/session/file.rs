//! The file in which `serve --record` saves real clients' actions for replay.

use std::sync::Arc;

use rebound_sim::results::MODEL;
use rebound_sim::scenario::{self, ScenarioError, quoted, version_named};
use rebound_sim::valkey::Architecture;
use rebound_sim::valkey::stored_version_name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::RealClientRecording;
use crate::config::SessionConfig;
use crate::step::{self, TimedClientSocketAction};

/// A recorded session, with everything needed to replay it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClientRecordingFile {
    /// `rebound.session/1`; the first field.
    schema: String,
    /// The version of the model that served the session.
    model: String,
    /// The scenario, as it was written.
    scenario: Value,
    /// The hash of the scenario's file.
    scenario_hash: String,
    /// The behaviour of its nodes.
    #[serde(rename = "behaviour")]
    version: String,
    /// The seed, in decimal digits.
    seed: String,
    /// The client group that the real clients replaced, if the scenario has groups.
    group: Option<String>,
    /// The port of each node, then of each host name, then of each Sentinel.
    ports: Vec<u16>,
    /// The servers' clock at the start, in Unix milliseconds.
    unix_ms: i64,
    /// For each connection, a number for the process that opened it, or null if that is unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    processes: Vec<Option<u32>>,
    /// A hash of all replies and their times.
    digest: String,
    /// The clients' actions, in order.
    steps: Vec<TimedClientSocketAction>,
}

impl ClientRecordingFile {
    /// The value of the `schema` field.
    pub(crate) const SCHEMA: &str = "rebound.session/1";

    /// Returns the version of the model that served the session.
    pub fn model(&self) -> &str {
        &self.model
    }

    /// Validates the file and converts it to a session. `path` names the scenario in messages.
    ///
    /// # Errors
    /// A message that names the invalid field.
    pub fn session(self, path: &str) -> Result<RealClientRecording, String> {
        let wrong = |field: &str, found: &str, expected: &str| {
            format!("{field} is {}: expected {expected}", quoted(found))
        };
        if self.schema != ClientRecordingFile::SCHEMA {
            return Err(wrong("schema", &self.schema, ClientRecordingFile::SCHEMA));
        }

        let plan = scenario::validate_document(&self.scenario, path);
        let mut plan = plan.map_err(|mut error: ScenarioError| {
            // The position refers to the re-serialised scenario, which the user cannot see.
            error.file = "scenario".to_owned();
            error.position = None;
            error.to_string()
        })?;
        let hash = &self.scenario_hash;
        plan.hash = u128::from_str_radix(hash, 16)
            .map_err(|_| wrong("scenario_hash", hash, "32 hexadecimal digits"))?;

        let seed = (self.seed.parse()).map_err(|_| wrong("seed", &self.seed, "a number"))?;
        let origin = Architecture::of_version(&self.version);
        if let Some(mismatch) = origin.and_then(Architecture::mismatch) {
            return Err(format!("{mismatch}: record the session again here"));
        }
        let version = version_named(&stored_version_name(&self.version))?;
        let mut config = SessionConfig::new(Arc::new(plan), version, seed, self.group.as_deref())?;

        let found = self.ports.len();
        let listeners = config.ports.len();
        if found != listeners {
            return Err(format!("there are {found} ports: expected {listeners}"));
        }
        if !(0..1 << 53).contains(&self.unix_ms) {
            let found = self.unix_ms.to_string();
            return Err(wrong("unix_ms", &found, "a time since 1970"));
        }

        config.ports = self.ports;
        config.unix_ms = self.unix_ms;
        config.processes = self.processes;
        step::check(&self.steps, listeners)?;
        Ok(RealClientRecording {
            setting: config,
            steps: self.steps,
            digest: self.digest,
        })
    }
}

impl RealClientRecording {
    /// Serialises the session as a [`ClientRecordingFile`] without secrets, with one line for each
    /// step.
    pub fn json(&self) -> String {
        let saved = self.without_secrets();
        let config = &saved.setting;
        let plan = &config.plan;
        let mut text = to_json(&ClientRecordingFile {
            schema: ClientRecordingFile::SCHEMA.to_owned(),
            model: MODEL.to_owned(),
            scenario: plan.spelled_out(config.version),
            scenario_hash: format!("{:032x}", plan.hash),
            version: config.version.name.to_owned(),
            seed: config.seed.to_string(),
            group: plan
                .groups
                .get(config.group)
                .map(|group| group.name.clone()),
            ports: config.ports.clone(),
            unix_ms: config.unix_ms,
            processes: config.processes.clone(),
            digest: saved.digest.clone(),
            steps: Vec::new(),
        });

        // `steps` is the last field, so its items go just before the two closing brackets.
        let closing_brackets = text.split_off(text.len() - "]}".len());
        for (index, step) in saved.steps.iter().enumerate() {
            text += if index == 0 { "\n" } else { ",\n" };
            text += &to_json(step);
        }
        text + "\n" + &closing_brackets + "\n"
    }
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("all keys are strings")
}
