//! Server settings and step triggers that apply only to real server binaries (`--server`).

use super::{Plan, StepTiming, TimelineAction, TimelineItem, Trigger};
use rebound_server::sentinel::InstanceId;

/// A line of a configuration file: a name and its value as the server will parse it.
pub type ServerSetting = (String, String);

/// The settings and trigger conditions of real servers.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RealServerPlan {
    /// For each node, the scenario's `server_config` followed by its own.
    pub node_settings: Vec<Vec<ServerSetting>>,
    /// The `server_config` of the Sentinels.
    pub sentinel_settings: Vec<ServerSetting>,
    /// The conditions that [`Trigger::Real`] refers to, each with its process.
    pub conditions: Vec<(InstanceId, RealServerCondition)>,
}

/// An event that a step can wait for only on a real server.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RealServerCondition {
    /// It has logged a line that contains this text.
    Logs(String),
    /// It is about to write a file whose name contains this text.
    Writes(String),
    /// It has written such a file.
    Wrote(String),
}

/// Formats the condition in the past tense, such as `logged "Ready"`.
impl std::fmt::Display for RealServerCondition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            RealServerCondition::Logs(text) => write!(f, "logged {}", super::quoted(text)),
            RealServerCondition::Writes(file) | RealServerCondition::Wrote(file) => {
                write!(f, "wrote {}", super::quoted(file))
            }
        }
    }
}

impl TimelineItem {
    /// Returns `true` if the step's trigger is a [`RealServerCondition`].
    pub(super) fn waits_for_real_server(&self) -> bool {
        let StepTiming::When { trigger, .. } = self.occasion else {
            return false;
        };
        matches!(trigger, Trigger::Real(_))
    }
}

impl Plan {
    /// Returns the JSON path of the first step that the model cannot perform, such as
    /// `timeline[2]`.
    pub fn needs_real_servers(&self) -> Option<String> {
        let jumps = |action: &TimelineAction| matches!(action, TimelineAction::JumpClock(..));
        let step = self
            .timeline
            .iter()
            .position(|item| item.waits_for_real_server() || jumps(&item.action));
        let fault = || {
            self.faults
                .specs
                .iter()
                .position(|spec| jumps(&spec.action))
        };
        (step.map(|index| format!("timeline[{index}]")))
            .or_else(|| fault().map(|index| format!("faults.may[{index}]")))
    }
}
