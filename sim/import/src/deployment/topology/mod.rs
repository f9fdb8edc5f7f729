//! Builds the node list for `rebound init` from its inputs, and adds any missing nodes.

mod cluster;
mod containers;
mod replicated;

use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::notes::ImportNotes;
use crate::options::DeploymentMode;
pub use cluster::leaves_slots_uncovered;

/// A node of the scenario.
pub struct ImportedNode {
    pub name: String,
    pub replica_of: Option<String>,
    /// The first and last slot of each range. `None` leaves the division to the scenario.
    pub slots: Option<Vec<(u16, u16)>>,
    pub settings: ImportedSettings,
}

/// Returns each primary, followed by its replicas. `replicas` is the value of `--replicas`.
pub fn nodes(
    deployment: &ImportedDeployment,
    mode: DeploymentMode,
    replicas: Option<usize>,
    notes: &mut ImportNotes,
) -> Result<Vec<ImportedNode>, String> {
    let mut nodes = if mode == DeploymentMode::Cluster {
        cluster::nodes(deployment, replicas, notes)?
    } else if deployment.containers.is_empty() {
        replicated::nodes(deployment, replicas, notes)
    } else {
        containers::nodes(deployment, replicas, notes)
    };
    for node in &mut nodes {
        let own = std::mem::replace(&mut node.settings, deployment.observed.clone());
        node.settings.overlay(&own);
    }
    Ok(nodes)
}
