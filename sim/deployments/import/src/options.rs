//! The user's choices for a drill.

use clap::ValueEnum;
use rebound_engine::Duration;
use rebound_sim::client::ClientLibraryPreset;
use rebound_sim::scenario::{ManagedService, ScenarioOverride};
pub use rebound_trial::catalogue::FailoverKind;

use crate::report::SettingSource;

/// The options of `rebound init` with the same names.
#[derive(Clone, Default)]
pub struct ImportOptions {
    /// The scenario's name, if it is not that of the drill.
    pub name: Option<String>,
    pub client: Option<String>,
    pub clients: Option<u32>,
    pub from: Option<String>,
    pub to: Option<String>,
    pub mode: Option<DeploymentMode>,
    pub platform: Option<ManagedService>,
    pub replicas: Option<u8>,
    pub service: Option<String>,
    pub placement: Option<HostPlacement>,
    pub roles: Option<SettingSource>,
    /// Only a variation sets this.
    pub pace: Option<RolloutPace>,
    /// The time that the lookup of a stopped server's name takes. Only a variation sets it.
    pub failed_lookup: Option<Duration>,
    /// Whether a container without a restart policy gets one.
    pub adds_restart_policy: bool,
    /// An index below [`ImportedDrill::positions`](crate::drill::ImportedDrill::positions).
    pub position: usize,
    /// Whether the drill is for the deployment's own scripts, which decide the settings.
    pub has_scripts: bool,
    /// Whether an assumed load may be small, because the report gives no count that follows from it.
    pub has_light_load: bool,
    /// The values of `--set`.
    pub overrides: Vec<ScenarioOverride>,
}

/// The distribution of pods, containers and plain processes over hosts.
#[derive(Copy, Clone, PartialEq, Eq, ValueEnum, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum HostPlacement {
    OneHost,
    SeparateHosts,
}

/// An alternative to the time at which a rolling restart proceeds.
#[derive(Copy, Clone, PartialEq, Eq, strum::Display)]
pub enum RolloutPace {
    #[strum(to_string = "no wait for replication")]
    Immediate,
    #[strum(to_string = "each probe a whole period later")]
    LateReadiness,
    #[strum(to_string = "a wait for replication")]
    InSync,
}

/// The most clients that a scenario can have.
pub const MAX_CLIENTS: u32 = 100_000;

/// The way in which a deployment replaces a primary.
#[derive(Copy, Clone, PartialEq, Eq, ValueEnum, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum DeploymentMode {
    Standalone,
    Sentinel,
    Cluster,
}

impl DeploymentMode {
    /// Returns the kind of deployment that a preset connects to.
    pub(crate) fn of_preset(preset: &ClientLibraryPreset) -> DeploymentMode {
        let policy = preset.policy();
        if policy.cluster.is_some() {
            DeploymentMode::Cluster
        } else if policy.sentinel.is_some() {
            DeploymentMode::Sentinel
        } else {
            DeploymentMode::Standalone
        }
    }
}

impl ImportOptions {
    /// Returns the value that `--set` gives to `TARGET:KEY`.
    pub(crate) fn override_value(&self, name: &str) -> Option<&str> {
        let mut overrides = self.overrides.iter();
        overrides
            .rfind(|entry| entry.name().replace('.', ":") == name)
            .map(ScenarioOverride::value)
    }

    /// Returns whether `--set` changes `key`.
    pub fn overrides_key(&self, key: &str) -> bool {
        let mut names = self.overrides.iter().map(ScenarioOverride::name);
        names.any(|name| name.rsplit([':', '.']).next() == Some(key))
    }
}
