//! Builds the node list for `rebound init` from its inputs, and adds any missing nodes.

mod cluster;
mod consistency;
mod containers;
mod domain;
mod replicated;

use rebound_sim::scenario::MAX_NODES;

use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::files::InfoOutput;
use crate::notes::ImportNotes;
use crate::options::DeploymentMode;
use crate::report::SettingSource;
pub(crate) use cluster::leaves_slots_uncovered;
pub(crate) use containers::find_by_name;
pub(crate) use domain::check_cluster_domain;

/// A node of the scenario.
pub struct ImportedNode {
    pub name: String,
    pub replica_of: Option<String>,
    /// The first and last slot of each range. `None` leaves the division to the scenario.
    pub slots: Option<Vec<(u16, u16)>>,
    pub settings: ImportedSettings,
}

impl ImportedNode {
    fn new(name: String, replica_of: Option<String>, settings: ImportedSettings) -> ImportedNode {
        ImportedNode {
            name,
            replica_of,
            slots: None,
            settings,
        }
    }
}

/// Returns each primary, followed by its replicas. `replicas` is the value of `--replicas`.
pub fn nodes(
    deployment: &ImportedDeployment,
    mode: DeploymentMode,
    replicas: Option<usize>,
    notes: &mut ImportNotes,
) -> Result<Vec<ImportedNode>, String> {
    let is_cluster = mode == DeploymentMode::Cluster;
    // The number of replicas that the primary's `INFO` shows, or else a Sentinel's reply.
    let observed = if replicas.is_none() && !is_cluster {
        deployment.observed_replicas()
    } else {
        None
    };
    if observed == Some(0) {
        notes.warn(
            "No replica is connected to the primary, so nothing can replace it. Add one, or check \
             its replicaof and masterauth.",
        );
    }

    let mut nodes = if is_cluster {
        cluster::nodes(deployment, replicas, notes)?
    } else if deployment.containers.is_empty() {
        replicated::nodes(deployment, replicas, notes)
    } else {
        // Unlike `replicated::nodes`, this callee does not look up the observed number itself.
        containers::nodes(
            deployment,
            replicas.or(observed.map(|count| count.min(MAX_NODES - 1))),
            notes,
        )
    };
    for node in &mut nodes {
        apply_info_settings(node, deployment);
    }

    consistency::check(&nodes, &deployment.server_infos, is_cluster, notes);
    consistency::check_health(deployment, notes);
    if mode == DeploymentMode::Sentinel {
        consistency::check_priorities(&nodes, deployment, notes);
    }

    // Sentinel promotes only a replica that it reaches, whatever the primary lists. `service` is
    // the Sentinels' view of the primary, with a count of replicas and a list that may be partial.
    let service = &deployment.service;
    let reached = service
        .replica_count
        .map(|count| count.max(service.replicas.len()));
    if observed.is_some() && reached.is_some_and(|count| count + 1 < nodes.len()) {
        notes.unknown(
            "The drill has a replica that the primary lists, but that a Sentinel does not reach. \
             Check its announced address and its password, or ask again.",
        );
    }
    Ok(nodes)
}

/// Adds the settings that `INFO` shows to those of `node`. A reply that does not name its server
/// counts for each node with its role, unless that node's settings come from a reply.
fn apply_info_settings(node: &mut ImportedNode, deployment: &ImportedDeployment) {
    let role = if node.replica_of.is_some() {
        "slave"
    } else {
        "master"
    };
    let replies = deployment.server_infos.iter().zip(&deployment.observed);
    let (of_node, of_others): (Vec<_>, Vec<_>) =
        replies.partition(|(info, _)| match info.server() {
            Some(name) => name == node.name,
            None => {
                !node.settings.is_observed && info.get("role").is_none_or(|shown| shown == role)
            }
        });

    // The `INFO` of another server only fills the gaps.
    let declared = std::mem::take(&mut node.settings);
    node.settings.is_assumed = declared.is_assumed && of_node.is_empty();
    for (info, shown) in of_others {
        if info.server().is_none() || of_node.is_empty() {
            node.settings.overlay(shown);
        }
    }
    node.settings.overlay(&declared);

    let settings = &mut node.settings;
    // Its own reply says nothing about the file of another server.
    if declared.is_assumed && !settings.is_assumed {
        settings.declared = None;
    }
    // Servers that were not asked are taken to start like those that were.
    let lacks_file = if of_node.is_empty() {
        deployment
            .server_infos
            .iter()
            .any(InfoOutput::lacks_config_file)
    } else {
        of_node.iter().any(|(info, _)| info.lacks_config_file())
    };
    if lacks_file && settings.container.is_none() {
        settings.role_source = Some(SettingSource::Argument);
    }

    for (info, shown) in of_node {
        // Unlike the other settings in `INFO`, a priority says nothing about other servers.
        // 100 is the default of `replica-priority`.
        if info.server().is_some()
            && let Some(priority) = info.get("slave_priority")
            && priority != "100"
        {
            settings
                .config
                .insert("replica-priority".to_owned(), priority.into());
        }
        settings.network.overlay(&shown.network);
        settings.config.extend(shown.config.clone());
        settings.server_config.extend(shown.server_config.clone());
    }
}
