//! Types for the steps of a rolling restart: readiness waits, upgrades and address changes.

use rebound_engine::Duration;
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::codec::MONITORED;
use rebound_server::valkey::{Addr, Behaviour};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::{Action, Plan};

/// A state that a step can wait for.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum AwaitedState {
    /// The process answers `PING` and is not loading.
    Ready,
    /// It is ready, and is a primary or a replica whose link is up.
    InSync,
    /// The process has exited.
    Stopped,
    /// It is ready and a primary.
    Primary,
    /// It is ready and a replica.
    Replica,
    /// Every running node is ready and reports `cluster_state:ok`, and every shard has a primary.
    ClusterHealthy,
    /// The previous step has run, and each of its commands has had a reply that is not an error.
    /// The sequence stops if that step fails.
    Accepted,
}

impl AwaitedState {
    /// Returns the name in scenarios.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The `wait_for` of a step.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct StepWait {
    /// The process, or `None` for [`AwaitedState::ClusterHealthy`] and [`AwaitedState::Accepted`].
    pub process: Option<InstanceId>,
    /// The state.
    pub state: AwaitedState,
    /// The longest wait, if there is a limit.
    pub within: Option<Duration>,
}

/// The fate of connection attempts to an address that a node has left.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum VacatedAddressMode {
    /// Nothing answers, so they time out.
    #[default]
    Silent,
    /// They are refused.
    Refuses,
}

/// The version that a restart names.
#[derive(Clone, Debug)]
pub struct RestartVersion {
    /// The name as the scenario has it, which can be more exact than that of the modelled version.
    pub name: String,
    /// The modelled version.
    pub version: &'static Behaviour,
}

/// The differences between a restarted process and its predecessor.
#[derive(Clone, Debug)]
pub struct RestartChanges {
    /// The new version.
    pub version: Option<RestartVersion>,
    /// The new address, and the fate of the old one.
    pub address: Option<(Addr, VacatedAddressMode)>,
}

impl Plan {
    /// Returns the name under which Sentinels monitor the primary.
    pub fn sentinel_service(&self) -> &str {
        let sentinel = self.document.sentinel.as_ref();
        sentinel
            .and_then(|sentinel| sentinel.service.as_deref())
            .unwrap_or(MONITORED)
    }

    /// Returns the actions of the timeline, then those of the random faults. An action on a zone
    /// is replaced by its [parts](Action::parts).
    pub fn actions(&self) -> impl Iterator<Item = &Action> {
        let timeline = self.timeline.iter().map(|item| &item.action);
        let faults = self.faults.specs.iter().map(|fault| &fault.action);
        timeline.chain(faults).flat_map(Action::parts)
    }

    /// Returns the restarts that change a version or an address.
    pub fn restart_changes(&self) -> impl Iterator<Item = (InstanceId, &RestartChanges)> {
        self.actions().filter_map(|action| {
            let Action::RestartWith(process, changes) = action else {
                return None;
            };
            Some((*process, changes))
        })
    }

    /// Returns `true` if a restart names a version.
    pub fn changes_versions(&self) -> bool {
        self.restart_changes()
            .any(|(_, changes)| changes.version.is_some())
    }

    /// Returns `true` if a restart names a version, but real servers have only one binary to run.
    pub fn lacks_binary(&self, version: &Behaviour) -> bool {
        self.changes_versions() && version.shared_builds() == 1
    }

    /// Returns `true` if a restart names an address.
    pub fn changes_addresses(&self) -> bool {
        self.restart_changes()
            .any(|(_, changes)| changes.address.is_some())
    }

    /// Checks that each version that a node runs has the node's `shutdown-on-sigterm`, if the run
    /// starts under the modelled `version`.
    ///
    /// # Errors
    /// A sentence that names the node and the version.
    pub fn check_shutdown_options(&self, version: &'static Behaviour) -> Result<(), String> {
        let initial = self
            .nodes
            .iter()
            .map(|node| (node, node.version.unwrap_or(version)));
        let later = self
            .restart_changes()
            .filter_map(|(process, changes)| match process {
                InstanceId::Node(node) => Some((
                    &self.nodes[usize::from(node.0)],
                    changes.version.as_ref()?.version,
                )),
                InstanceId::Sentinel(_) => None,
            });
        for (node, version) in initial.chain(later) {
            let value = node.config.shutdown_on_sigterm;
            if !value.exists_in(version) {
                return Err(format!(
                    "{} runs {}, which does not start with \"shutdown-on-sigterm {value}\": the setting \
                     needs 7.0, and failover and safe need Valkey 9.0",
                    node.name, version.name
                ));
            }
        }
        Ok(())
    }
}
