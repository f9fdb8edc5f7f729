//! The positions in which a drill can meet a deployment: which shard fails, and which server is its primary.

use std::cmp::Reverse;
use std::mem::swap;

use itertools::Itertools;

use super::{DrillServers, ServerTraits};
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

impl DrillServers {
    /// Puts the nodes in the position that the options select, and returns the number of positions.
    /// The first node is then the primary that a fault strikes.
    pub(crate) fn arrange(
        &mut self,
        deployment: &ImportedDeployment,
        drill: FailoverKind,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> usize {
        let is_cluster = self.mode == DeploymentMode::Cluster;
        self.fix_roles(deployment, drill, options, notes);
        let is_observed = !is_cluster && self.follow_replies(deployment, options, notes);
        self.unfit_successors = self.check_successors(options, notes);
        let traits = self.traits(drill, options);

        // Each pod is a position in a drill that stops all pods, if the primary's is unknown.
        let has_pods = self.settings().any(|settings| settings.pod().is_some());
        // Start scripts choose the first primary themselves.
        let is_fixed =
            is_observed || options.has_scripts || self.mode == DeploymentMode::Standalone;
        let positions = if UnknownScope::Shutdown.includes(drill) && has_pods && !is_fixed {
            self.choose_pods(deployment, options, notes)
        } else {
            let primaries = self.possible_primaries(&traits, deployment, drill, options);
            self.put_first(primaries.get(options.position).copied().unwrap_or(0));
            primaries.len().max(1)
        };

        let primary = &self.nodes[0].name;
        if let Some(own) = traits.into_iter().find(|own| own.server == *primary) {
            self.primary = own.without_overridden(options);
        }
        positions
    }

    /// Returns the index of the primary in each position. The primaries of the inputs come first.
    /// Each replica that differs from its primary follows, since a failover can put it there.
    fn possible_primaries(
        &self,
        traits: &[ServerTraits],
        deployment: &ImportedDeployment,
        drill: FailoverKind,
        options: &ImportOptions,
    ) -> Vec<usize> {
        let indices = (0..self.nodes.len()).collect_vec();
        let shards = indices.chunk_by(|_, next| self.nodes[*next].replica_of.is_some());
        let shards = shards.collect_vec();

        let has_struck_shard =
            self.mode == DeploymentMode::Cluster && !UnknownScope::Shutdown.includes(drill);
        let kinds = self.distinct_shards(&shards, traits, drill);
        let mut primaries = if has_struck_shard {
            kinds.iter().map(|shard| shard[0]).collect()
        } else {
            vec![0]
        };

        if self.can_start_after_failover(deployment, options) {
            for shard in kinds {
                let candidates = shard
                    .iter()
                    .copied()
                    .filter(|&index| index == shard[0] || self.is_promotable(&self.nodes[index]));
                let distinct = candidates.unique_by(|&index| traits[index].identity());
                primaries.extend(distinct.skip(1));
            }
        }
        primaries
    }

    /// Returns whether a scenario can show the deployment with a replica as its primary.
    fn can_start_after_failover(
        &self,
        deployment: &ImportedDeployment,
        options: &ImportOptions,
    ) -> bool {
        // Start scripts and managed services choose the primary themselves.
        if options.has_scripts || deployment.platform.is_some() {
            return false;
        }
        if self.mode != DeploymentMode::Standalone {
            return true;
        }

        // An operator who promotes a replica must also change such a Service, or such an argument.
        let saves_role =
            |node: &ImportedNode| node.settings.role_source == Some(SettingSource::WritableFile);
        !self.has_pinned_service && self.nodes.iter().all(saves_role)
    }

    /// Makes the node at `index` the primary of its shard, and that shard the first.
    fn put_first(&mut self, index: usize) {
        let mut earlier = self.nodes[..=index].iter();
        let start = earlier
            .rposition(|node| node.replica_of.is_none())
            .unwrap_or(0);
        self.nodes.rotate_left(start);

        let mut shards = self.nodes.chunk_by_mut(|_, next| next.replica_of.is_some());
        if index > start
            && let Some(shard) = shards.next()
        {
            promote(shard, index - start);
        }
    }

    /// Makes one pod of each shard its primary, and returns the most choices that a shard has.
    fn choose_pods(
        &mut self,
        deployment: &ImportedDeployment,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> usize {
        let barred = self.nodes.iter().filter(|node| !self.is_promotable(node));
        let barred = barred.map(|node| node.name.clone()).collect_vec();

        let mut positions = 1;
        for shard in self.nodes.chunk_by_mut(|_, next| next.replica_of.is_some()) {
            let eligible = (0..shard.len())
                .filter(|&index| index == 0 || !barred.contains(&shard[index].name))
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
        if options.position > 0 && self.mode != DeploymentMode::Cluster {
            self.check_saved_roles(options, notes);
        }
        positions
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

    /// Returns one shard of each kind, of which the one with the fewest successors is first. A shard
    /// is the index of its primary, followed by those of its replicas.
    fn distinct_shards<'s>(
        &self,
        shards: &[&'s [usize]],
        traits: &[ServerTraits],
        drill: FailoverKind,
    ) -> Vec<&'s [usize]> {
        if self.mode != DeploymentMode::Cluster {
            return shards.iter().copied().take(1).collect();
        }

        let needs_replica = drill.properties().needs_replica;
        let nodes = &self.nodes;
        let machines = self.shared_machines();

        // A shard is more exposed with fewer successors on other machines, and with more primaries
        // on its own.
        let exposure = |shard: &&[usize]| {
            let is_beside =
                |index: usize| machines[index].is_some() && machines[index] == machines[shard[0]];
            let successors = shard[1..]
                .iter()
                .filter(|&&index| self.is_promotable(&nodes[index]) && !is_beside(index));
            let neighbours = shards.iter().filter(|other| is_beside(other[0]));
            (successors.count(), Reverse(neighbours.count()))
        };
        let members = |shard: &[usize]| {
            let identities = shard.iter().map(|&index| traits[index].identity());
            identities.collect_vec()
        };

        shards
            .iter()
            .copied()
            // A primary without slots serves no client, so its failure would show nothing.
            .filter(|shard| nodes[shard[0]].slots != Some(Vec::new()))
            .filter(|shard| shard.len() > 1 || !needs_replica)
            .sorted_by_cached_key(exposure)
            .unique_by(|shard| (exposure(shard), members(shard)))
            .collect()
    }
}
