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
use crate::variation::{AssumedSubject, RangeEnd, Variation};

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

        let mut example = None;
        for node in &self.nodes {
            let source = match options.roles.or(node.settings.role_source) {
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
        let is_running = has_moved || deployment.shows_replication();
        let is_open = options.roles.is_none() && deployment.containers.is_empty();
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
        } else if is_running && is_open && self.nodes.iter().any(is_unexplained) {
            note_unexplained_roles(notes);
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

/// States that the drill trusts the running servers to save their roles.
fn note_unexplained_roles(notes: &mut ImportNotes) {
    notes.assume_within(
        AssumedSubject::RoleSource,
        [Variation::RoleArguments],
        "Each server saves its role in a writable file (--roles).",
    );
    notes.range_ends.push(RangeEnd {
        variation: Variation::RoleArguments,
        condition: "take their roles from arguments",
        assumed: "save their roles",
        option: "--roles",
    });
}
