//! The roles with which the nodes of a Sentinel deployment restart.
//!
//! Sentinel saves a new role with `CONFIG REWRITE`, and ignores its failure. A node whose role comes
//! from an argument or a read-only file therefore returns to that role at each restart.

use rebound_sim::scenario::RestartRole;

use super::DrillServers;
use crate::deployment::ImportedDeployment;
use crate::deployment::topology::ImportedNode;
use crate::notes::ImportNotes;
use crate::options::{DeploymentMode, FailoverKind, ImportOptions};
use crate::report::SettingSource;
use crate::variation::{AssumedSubject, Variation};

impl DrillServers {
    /// Records the roles that a restart restores. The nodes must not have been rearranged yet.
    pub(super) fn fix_roles(
        &mut self,
        deployment: &ImportedDeployment,
        drill: FailoverKind,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) {
        // Start scripts choose the roles themselves.
        if self.mode != DeploymentMode::Sentinel || options.has_scripts || self.nodes.len() < 2 {
            return;
        }

        // A manifest shows the configured roles, but replies show only the current ones. After a
        // failover, any of today's replicas can be the node that starts as the primary.
        let has_moved = deployment.service.has_failed_over && deployment.containers.is_empty();
        let mut former_primary = None;
        if has_moved {
            former_primary = self.nodes[1..].iter().map(|node| &node.name).min();
        }

        let assumed = options
            .has_role_arguments
            .then_some(SettingSource::Argument);
        let mut example = None;
        for node in &self.nodes {
            let source = match node.settings.role_source.or(assumed) {
                Some(source @ (SettingSource::Argument | SettingSource::ReadOnlyFile)) => source,
                Some(SettingSource::WritableFile) | None => continue,
            };

            let role = match former_primary.or(node.replica_of.as_ref()) {
                Some(primary) if *primary != node.name => {
                    example.get_or_insert((&node.name, source, primary));
                    RestartRole::ReplicaOf(primary.clone())
                }
                // The drill has already overruled this container's `replicaof`.
                None if node.settings.container.is_some() && node.settings.is_replica() => continue,
                Some(_) | None => RestartRole::Primary,
            };
            self.restart_roles.insert(node.name.clone(), role);
        }

        if !self.restarts_nodes(drill) {
            return;
        }
        let is_unexplained = |node: &ImportedNode| node.settings.role_source.is_none();
        if let Some((name, source, primary)) = example {
            notes.warn(format!(
                "{name} takes its role from {source}, so it restarts as a replica of {primary} even \
                 after its promotion. Fail back before any restart, or keep replicaof in a writable \
                 file."
            ));
            if has_moved {
                notes.assume(format!(
                    "{primary} was the primary before the failover that the Sentinels report. Pass \
                     the manifests for the configured roles."
                ));
            }
        } else if has_moved && self.nodes.iter().any(is_unexplained) {
            note_unexplained_roles(deployment, notes);
        }
    }

    pub(super) fn restarts_nodes(&self, drill: FailoverKind) -> bool {
        self.restarted(drill)[..self.nodes.len()].contains(&true)
    }

    /// Returns whether the node at `index` restarts as a replica, even if it is the primary.
    pub(super) fn restarts_as_replica(&self, index: usize) -> bool {
        let role = self.restart_roles.get(&self.nodes[index].name);
        matches!(role, Some(RestartRole::ReplicaOf(_)))
    }
}

/// States that the drill trusts the servers to have saved the roles of an earlier failover.
fn note_unexplained_roles(deployment: &ImportedDeployment, notes: &mut ImportNotes) {
    notes.assume_within(
        AssumedSubject::RoleSource,
        [Variation::RoleArguments],
        "Each server has saved its role in a writable file. Pass the manifests or valkey.conf.",
    );

    let mut infos = deployment.server_infos.iter();
    if infos.all(|info| info.get("config_file").is_none()) {
        notes.warn(
            "There has been a failover, and no input shows whether the servers have a file. A primary \
             with --replicaof among its arguments restarts as a replica, so fail back before any \
             restart. Ask again with --cli, or pass the manifests.",
        );
    }
}
