//! The positions in which a drill can meet a deployment: which shard fails, or which pod is the primary.

use std::cmp::Reverse;
use std::mem::swap;

use itertools::Itertools;

use super::DrillServers;
use crate::deployment::ImportedDeployment;
use crate::deployment::topology::ImportedNode;
use crate::notes::{ImportNotes, UnknownScope};
use crate::options::{DeploymentMode, FailoverKind, ImportOptions};
use crate::report::SettingSource;

/// Makes the node at `index` the primary of `shard`, and puts it first.
fn promote(shard: &mut [ImportedNode], index: usize) {
    shard[index].slots = shard[0].slots.take();
    shard[..=index].rotate_right(1);
    for index in 0..shard.len() {
        shard[index].replica_of = (index > 0).then(|| shard[0].name.clone());
    }
}

fn is_promotable(node: &ImportedNode) -> bool {
    let setting = |name| node.settings.config.get(name);
    setting("replica-priority").is_none_or(|priority| priority != "0")
        && setting("cluster-replica-no-failover").is_none_or(|value| value == "no")
}

impl DrillServers {
    /// Puts the nodes in the position that the options select, and returns the number of positions.
    /// The first node is then the primary that a fault strikes.
    pub fn arrange(
        &mut self,
        deployment: &ImportedDeployment,
        drill: FailoverKind,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> usize {
        let is_cluster = self.mode == DeploymentMode::Cluster;
        let stops_all = UnknownScope::Shutdown.includes(drill);
        if is_cluster && !stops_all {
            return self.choose_shard(drill, options.position);
        }

        self.fix_roles(deployment, drill, options, notes);

        // Each pod is a position in a drill that stops all pods, if the primary's is unknown.
        let is_observed = !is_cluster && self.follow_replies(deployment, options, notes);
        let has_pods = self.containers().iter().any(|(_, facts)| facts.is_pod);
        // Start scripts choose the first primary themselves.
        let is_fixed =
            is_observed || options.has_scripts || self.mode == DeploymentMode::Standalone;
        if is_fixed || !has_pods || !stops_all {
            return self.choose_history(drill, options.position);
        }

        let mut positions = 1;
        for shard in self.nodes.chunk_by_mut(|_, next| next.replica_of.is_some()) {
            let eligible = (0..shard.len())
                .filter(|&index| index == 0 || is_promotable(&shard[index]))
                .collect_vec();
            positions = positions.max(eligible.len());

            let index = eligible[options.position % eligible.len()];
            match shard.get_disjoint_mut([0, index]) {
                Ok(_) if deployment.cluster_nodes.is_empty() => promote(shard, index),
                // `CLUSTER NODES` shows the roles, but not the pod of each address.
                Ok([primary, chosen]) => swap(
                    &mut primary.settings.container,
                    &mut chosen.settings.container,
                ),
                // The primary itself is chosen.
                Err(_) => {}
            }
        }

        if positions > 1 {
            notes.assume(
                "No reply names the primary's pod, so a table has the worst of all choices.",
            );
        }
        if options.position > 0 && !is_cluster {
            self.check_saved_roles(options, notes);
        }
        positions
    }

    /// Adds the state after an earlier failover as position 1, if a restart would undo that failover.
    fn choose_history(&mut self, drill: FailoverKind, position: usize) -> usize {
        if !self.restarts_nodes(drill) || self.restarts_as_replica(0) {
            return 1;
        }
        let is_exposed =
            |index: &usize| self.restarts_as_replica(*index) && is_promotable(&self.nodes[*index]);
        let Some(successor) = (1..self.nodes.len()).find(is_exposed) else {
            return 1;
        };

        if position == 1 {
            promote(&mut self.nodes, successor);
        }
        2
    }

    /// Reports a container that does not keep its role, if the drill does not know its next one.
    fn check_saved_roles(&self, options: &ImportOptions, notes: &mut ImportNotes) {
        let has_open_role = |node: &ImportedNode| {
            let settings = &node.settings;
            let loses_role = settings.role_source == Some(SettingSource::Argument)
                || settings
                    .container
                    .as_ref()
                    .is_some_and(|facts| facts.resets_config);
            loses_role && !self.restart_roles.contains_key(&node.name)
        };
        if options.has_scripts || self.nodes.iter().any(has_open_role) {
            let text = "After an earlier failover, a restarted container can return to the role in \
                its manifest, which is not simulated here. Keep replicaof in a file on the data \
                volume, and write that file only if it is missing.";
            notes.unknown_within(UnknownScope::Restart, text);
        }
    }

    /// Makes the container that the replies name the primary. Returns whether they name one.
    fn follow_replies(
        &mut self,
        deployment: &ImportedDeployment,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> bool {
        let containers = self.nodes.iter().flat_map(|node| &node.settings.container);
        let mut names = deployment.observed_primary.iter();
        let find = |name| {
            containers
                .clone()
                .positions(|facts| facts.has_address(name))
                .exactly_one()
                .ok()
        };
        let Some(index) = names.find_map(|name| find(name)) else {
            return false;
        };

        if index > 0 {
            self.check_saved_roles(options, notes);
            if !options.has_scripts {
                promote(&mut self.nodes, index);
            }
        }
        true
    }

    /// Each kind of shard is a position. The one with the fewest successors comes first.
    fn choose_shard(&mut self, drill: FailoverKind, position: usize) -> usize {
        let needs_replica = drill.properties().needs_replica;
        let nodes = &self.nodes;
        let machines = self.shared_machines();
        let indices = (0..nodes.len()).collect_vec();

        // A shard is the index of its primary, followed by those of its replicas. It is more
        // exposed with fewer successors on other machines, and with more primaries on its own.
        let exposure = |shard: &&[usize]| {
            let is_beside =
                |index: usize| machines[index].is_some() && machines[index] == machines[shard[0]];
            let successors = shard[1..]
                .iter()
                .filter(|&&index| is_promotable(&nodes[index]) && !is_beside(index));
            let neighbours = indices
                .iter()
                .filter(|&&index| is_beside(index) && nodes[index].replica_of.is_none());
            (successors.count(), Reverse(neighbours.count()))
        };
        let settings_of = |index: &usize| {
            let settings = &nodes[*index].settings;
            let storage = settings.container.as_ref().map(|facts| facts.storage);
            (&settings.config, &settings.server_config, storage)
        };

        // Shards with the same exposure and settings are of one kind.
        let kinds = indices
            .chunk_by(|_, next| nodes[*next].replica_of.is_some())
            // A primary without slots serves no client, so its failure would show nothing.
            .filter(|shard| nodes[shard[0]].slots != Some(Vec::new()))
            .filter(|shard| shard.len() > 1 || !needs_replica)
            .sorted_by_cached_key(exposure)
            .unique_by(|shard| (exposure(shard), shard.iter().map(settings_of).collect_vec()))
            .collect_vec();

        let primary = kinds.get(position).map_or(0, |shard| shard[0]);
        self.nodes.rotate_left(primary);
        kinds.len().max(1)
    }
}
