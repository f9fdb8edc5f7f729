//! The settings of single Sentinels, and the restarts after which a process has a new identity.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_server::sentinel::{InstanceId, Release, SentinelConfig, SentinelId};
use rebound_server::valkey::{Behaviour, CommandKind};

use super::{
    Action, ActionKind, ActionTarget, Plan, SentinelPlan, SentinelTarget, ServerSetting, StepTiming,
};

/// The value of `persistence` for a node that keeps no file at all.
pub(super) const NO_VOLUME: &str = "no-volume";

/// The settings in which a Sentinel can differ from the others.
#[derive(Clone, Debug, Default)]
pub(super) struct SentinelInstancePlan {
    /// `None` if it has the shared configuration.
    pub(super) config: Option<SentinelConfig>,
    pub(super) settings: Vec<ServerSetting>,
    pub(super) has_volume: Option<bool>,
}

impl Plan {
    /// Returns [`Plan::sentinel`] with the settings of one Sentinel.
    pub fn sentinel_plan(&self, sentinel: SentinelId) -> Option<SentinelPlan> {
        let mut plan = self.sentinel.clone()?;
        if let Some(instance_config) = self
            .real
            .sentinel_instance(sentinel)
            .and_then(|instance| instance.config.as_ref())
        {
            let config = &mut plan.config;
            config.quorum = instance_config.quorum;
            config.down_after = instance_config.down_after;
            config.failover_timeout = instance_config.failover_timeout;
            config.parallel_syncs = instance_config.parallel_syncs;
            config.reboot_down_after = instance_config.reboot_down_after;
        }
        Some(plan)
    }

    /// Returns the release with which the Sentinels start a run under `version`. Unless the scenario
    /// names one, they are as old as the oldest server.
    pub fn sentinel_release(&self, version: &Behaviour) -> Option<Release> {
        let sentinels = self.sentinel.as_ref()?;
        if !sentinels.has_servers_version {
            return Some(sentinels.config.release);
        }

        Some(self.oldest_version(version).sentinel)
    }

    /// Returns the oldest version among the nodes at the start of a run under `version`.
    pub fn oldest_version<'a>(&self, version: &'a Behaviour) -> &'a Behaviour {
        let versions = self
            .nodes
            .iter()
            .map(|node| node.version.unwrap_or(version));
        versions
            .min_by_key(|version| version.age_order())
            .unwrap_or(version)
    }

    /// Returns an estimate of each step's time. A trigger is assumed to fire as the previous step runs,
    /// and a wait to end at once.
    pub fn estimated_step_times(&self) -> Vec<Time> {
        let mut times = Vec::new();
        let mut previous = Time::ZERO;
        for step in &self.timeline {
            let start = match step.occasion {
                StepTiming::At(at) => at,
                StepTiming::When { not_before, .. } => previous.max(not_before),
                StepTiming::Then(_) => previous,
            };
            previous = start + step.after;
            times.push(previous);
        }
        times
    }

    /// Returns the lowest quorum of any Sentinel, or zero without Sentinels.
    pub fn lowest_quorum(&self) -> u32 {
        let plans = self.sentinels().filter_map(|id| self.sentinel_plan(id));
        plans.map(|plan| plan.config.quorum).min().unwrap_or(0)
    }

    /// Returns whether a process restarts without any of its files, and so with a new ID.
    pub fn loses_volume(&self, process: InstanceId, changes_address: bool) -> bool {
        match process {
            InstanceId::Node(node) => self.nodes_without_volume.contains(&node),
            InstanceId::Sentinel(id) => {
                let has_volume = self
                    .real
                    .sentinel_instance(id)
                    .and_then(|instance| instance.has_volume);
                !has_volume.unwrap_or(!changes_address)
            }
        }
    }

    /// Describes a timeline that stops all nodes of a cluster at one time, and moves each of them.
    ///
    /// A real node then knows only its peers' old addresses, so the cluster stays down. Modelled
    /// nodes learn new addresses at once, and would recover.
    pub(super) fn whole_cluster_move(&self) -> Option<String> {
        if self.cluster.is_none() || self.nodes.len() < 2 || !self.changes_addresses() {
            return None;
        }

        let mut moved = BTreeSet::new();
        let mut stops = BTreeMap::<Time, usize>::new();
        for step in self.timeline.iter() {
            let ActionTarget::Node(node) = step.action.target() else {
                continue;
            };
            if let Action::RestartWith(_, changes) = &step.action
                && changes.address.is_some()
            {
                moved.insert(node.0);
            } else if let StepTiming::At(time) = step.occasion
                && matches!(
                    step.action.kind(),
                    ActionKind::Terminate | ActionKind::Crash
                )
            {
                *stops.entry(time + step.after).or_default() += 1;
            }
        }

        let stop_together = stops.values().any(|count| *count >= self.nodes.len());
        (stop_together && moved.len() == self.nodes.len())
            .then(|| "all nodes of the cluster restart at new addresses".to_owned())
    }

    /// Describes the change of identity that `action` causes, if the model cannot simulate it.
    pub(super) fn identity_change(&self, action: &Action) -> Option<String> {
        if let Action::RestartWith(process @ InstanceId::Sentinel(_), changes) = action
            && changes.address.is_some()
        {
            return Some(format!(
                "{} restarts at a new address",
                self.names().party(*process)
            ));
        }

        if let Action::RestartWith(InstanceId::Node(node), changes) = action
            && let Some((address, _)) = changes.address
            && self.addresses.node(address) != Some(*node)
        {
            return Some(format!(
                "{} restarts at the address of another node",
                self.quoted_node(*node)
            ));
        }

        let is_outage = matches!(action.kind(), ActionKind::Crash | ActionKind::HostDown);
        let ends_in_restart = is_outage && action.duration().is_some();
        let restarts = action.kind() == ActionKind::Restart || ends_in_restart;
        let loses_volume = |process: &InstanceId| restarts && self.loses_volume(*process, false);
        let process = match action.target() {
            ActionTarget::Node(node) => Some(InstanceId::Node(node)).filter(loses_volume),
            ActionTarget::Sentinel(SentinelTarget::This(id)) => {
                Some(InstanceId::Sentinel(id)).filter(loses_volume)
            }
            // The leader is not known before the run, so it may be any Sentinel.
            ActionTarget::Sentinel(SentinelTarget::Leader) => self
                .sentinels()
                .map(InstanceId::Sentinel)
                .find(loses_volume),
            ActionTarget::Zone(_)
            | ActionTarget::Paths(_)
            | ActionTarget::Program(_)
            | ActionTarget::Name(_)
            | ActionTarget::Deployment => None,
        }?;

        // A process saves its configuration in a cluster, with Sentinels, or at `CONFIG REWRITE`.
        // Any other has only its data to lose, which the model simulates.
        let saves_configuration = self.cluster.is_some()
            || self.sentinel.is_some()
            || self
                .operators_commands()
                .any(|command| command.kind() == CommandKind::ConfigRewrite);
        if !saves_configuration {
            return None;
        }
        // A Sentinel may have a volume, and still get a fresh file at each start.
        let lost = match process {
            InstanceId::Node(_) => "a volume",
            InstanceId::Sentinel(_) => "its saved configuration",
        };
        Some(format!(
            "{} restarts without {lost}",
            self.names().quoted().party(process)
        ))
    }
}
