//! A change on the servers' side, and its forms for a simulation and for an operator.

use rebound_sim::scenario::Plan;
use rebound_trial::platform::Platform;

use super::patch::ScenarioPatch;
use super::procedure::HandOverProcedure;
use super::rollout::PendingRollout;
use super::runbook::{Runbook, RunbookTarget, manual};
use super::setting::SettingChange;
use super::site::ChangeSite;
use super::timeline;
use super::topology::{
    PROMPT_RISE, TopologyChange, remove_fixed_roles, remove_shared_hostnames, sentinel_majority,
    unchain_replicas,
};
use crate::advice::setting_edit::{SettingEdit, override_texts};

/// With a shorter detection time, a failover races with a primary that restarts at once, and the
/// writes to that node are lost. A few seeds can all miss the race.
pub(super) const SAFE_DETECTION_MILLIS: u64 = 5_000;

/// A change that leaves the clients' code as it is.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServerChange {
    Setting(SettingChange),
    Procedure(HandOverProcedure),
    Topology(TopologyChange),
}

impl ServerChange {
    /// Returns a phrase that follows "with".
    pub fn phrase(self, plan: &Plan) -> String {
        match self {
            Self::Setting(setting) => setting.phrase(),
            Self::Procedure(procedure) => format!("the procedure \"{}\"", procedure.label()),
            Self::Topology(topology) => topology.phrase(plan),
        }
    }

    /// Returns its name in a table.
    pub fn label(self, plan: &Plan) -> String {
        match self {
            Self::Setting(SettingChange::RebootDownAfter) => "fail over a loading primary".into(),
            Self::Setting(_) => self.patch(plan).overrides.remove(0),
            Self::Procedure(procedure) => procedure.label().to_owned(),
            Self::Topology(topology) => topology.phrase(plan).replace('`', ""),
        }
    }

    /// Returns the instructions for the deployment of `plan`, which does not have the change yet.
    pub fn runbook(self, plan: &Plan) -> Runbook {
        self.runbook_at(plan, &ChangeSite::of(plan))
    }

    /// Like [`runbook`](Self::runbook), for a deployment whose own configuration is known.
    pub fn runbook_at(self, plan: &Plan, site: &ChangeSite) -> Runbook {
        let (mut runbook, pending) = self.first_steps(plan, site);
        if let Some(pending) = pending
            && let Some(pause) = pending.add_steps(plan, site, None, &mut runbook)
        {
            runbook.require(pause);
        }

        runbook.adapt_rewrites(site);
        runbook.require_permissions();
        runbook
    }

    /// Returns its instructions up to the edit, and the rest, which several changes can share.
    pub fn prepare(self, plan: &Plan, site: &ChangeSite) -> (Runbook, Option<PendingRollout>) {
        let (mut runbook, pending) = self.first_steps(plan, site);
        runbook.adapt_rewrites(site);
        runbook.require_permissions();
        (runbook, pending)
    }

    /// No rollout follows if the instructions have no steps for the servers.
    fn first_steps(self, plan: &Plan, site: &ChangeSite) -> (Runbook, Option<PendingRollout>) {
        let (mut runbook, pending) = match self {
            Self::Setting(setting) => setting.runbook(plan, site),
            Self::Procedure(procedure) => {
                (procedure.runbook(plan, site), PendingRollout::default())
            }
            Self::Topology(topology) => topology.runbook(plan, site),
        };

        // A service refuses CONFIG and REPLICAOF, so no test can follow its steps.
        if let Some(platform) = Platform::of(plan) {
            let request = manual(format!(
                "Configure {} through the console or the API of {}. Rebound has not run this step.",
                self.phrase(plan),
                platform.title()
            ));
            runbook = Runbook::new(runbook.purpose, &runbook.price);
            runbook.require("Your tier of the service offers this change.");
            runbook.add(RunbookTarget::Configuration, [request]);
            return (runbook, None);
        }
        if let Some(obstacle) = &site.obstacle {
            runbook = Runbook::new(runbook.purpose, &runbook.price);
            runbook.add(RunbookTarget::Configuration, [manual(obstacle)]);
            return (runbook, None);
        }

        if pending.restarts_nodes || pending.restarts_sentinels {
            runbook.require(
                "Nothing deploys the edit before the steps with the restarts. A platform would \
                 restart the processes in an order that can lose data.",
            );
        }
        let has_steps = !runbook.steps.is_empty();
        (runbook, has_steps.then_some(pending))
    }

    /// Returns the part of its [`patch`](Self::patch) that `--set` can make.
    pub(crate) fn settings(self, plan: &Plan) -> Vec<SettingEdit> {
        match self {
            Self::Setting(setting) => {
                let values = setting.values().into_iter();
                values
                    .map(|(name, value)| SettingEdit::new(name, value))
                    .collect()
            }
            Self::Topology(TopologyChange::SentinelMajority) => {
                let (count, quorum) = sentinel_majority(plan);
                vec![
                    SettingEdit::new("count", count).at("sentinel"),
                    SettingEdit::new("quorum", quorum),
                ]
            }
            Self::Topology(TopologyChange::PersistentVolume) => vec![
                SettingEdit::new("appendonly", "yes"),
                SettingEdit::new("persistence", "last-sync"),
            ],
            Self::Procedure(_) | Self::Topology(_) => Vec::new(),
        }
    }

    /// Returns the edits that simulate it. The patch is empty if the scenario must be regenerated.
    pub fn patch(self, plan: &Plan) -> ScenarioPatch {
        let mut patch = ScenarioPatch {
            overrides: override_texts(&self.settings(plan)),
            ..ScenarioPatch::default()
        };
        match self {
            Self::Procedure(procedure) => patch.timeline = timeline::edits(procedure, plan),
            Self::Topology(TopologyChange::CloseProxySessions) => patch.closes_sessions = true,
            Self::Topology(TopologyChange::PromptProxyRise) => patch.proxy_rise = Some(PROMPT_RISE),
            Self::Topology(TopologyChange::SavedRoles) => patch.nodes = remove_fixed_roles(plan),
            Self::Topology(TopologyChange::DirectReplicas) => patch.nodes = unchain_replicas(plan),
            Self::Topology(TopologyChange::OwnAddresses) => {
                patch.nodes = remove_shared_hostnames(plan);
            }
            Self::Setting(_)
            | Self::Topology(
                TopologyChange::SentinelMajority
                | TopologyChange::PersistentVolume
                | TopologyChange::ReadinessProbe
                | TopologyChange::FirstReplica
                | TopologyChange::SecondReplica
                | TopologyChange::FirstSentinels
                | TopologyChange::SeparateHosts,
            ) => {}
        }
        patch
    }

    /// Returns whether `init` may recommend it for a whole deployment. A test follows the runbook of
    /// each such change on real servers. The others give up a safeguard, depend on a race, or suit
    /// only a particular scenario.
    pub fn suits_deployments(self) -> bool {
        use {HandOverProcedure::*, SettingChange::*};
        match self {
            Self::Topology(TopologyChange::DirectReplicas | TopologyChange::OwnAddresses) => false,
            Self::Setting(DownAfter { millis } | NodeTimeout { millis }) => {
                millis >= SAFE_DETECTION_MILLIS
            }
            Self::Setting(
                AppendOnly
                | RequireReplicas { .. }
                | ImmediateResync
                | ReplicaPriority
                | LongerDownAfter
                | AnyReplicaAge
                | FailoverTimeout
                | FailoverOnSigterm
                | ReplicaFailover,
            )
            | Self::Procedure(
                Coordinated
                | PauseAndDemote
                | CoordinatedBeforeStop
                | PausedBeforeStop
                | ClusterBeforeStop,
            )
            | Self::Topology(_) => true,
            Self::Setting(
                RequireNoReplica
                | Backlog { .. }
                | RebootDownAfter
                | PartialCoverage
                | ServeStaleData
                | MaxClients { .. },
            )
            | Self::Procedure(
                Pause
                | PauseAndDisconnect
                | ClassicBeforeStop
                | StandaloneBeforeStop
                | UnforcedClusterFailover
                | ShutdownFailover
                | FailoverWithTimeout
                | FailoverForReplicaof
                | RepointReplicas
                | CoordinatedForScript
                | PausedForScript
                | UnforcedFailover
                | RewriteConfig
                | ReplicaofAddress
                | AbortFailover
                | OrderedSetSlot
                | AtomicMigration,
            ) => false,
        }
    }

    /// Returns whether it loses more data in a failure or a race that one scenario need not show.
    pub fn risks_data(self) -> bool {
        use {HandOverProcedure::*, SettingChange::*};
        if let Self::Setting(DownAfter { millis } | NodeTimeout { millis }) = self {
            return millis < SAFE_DETECTION_MILLIS;
        }

        matches!(
            self,
            Self::Setting(RequireNoReplica | AnyReplicaAge)
                | Self::Topology(TopologyChange::PromptProxyRise)
                | Self::Procedure(Pause | PauseAndDisconnect | ClassicBeforeStop)
        )
    }

    /// Returns whether any [risk](Self::risks_data) of it is a matter of degree. Each detection time
    /// trades the outage against false alarms, whereas the other risky changes remove a safeguard.
    pub(crate) fn is_trade_off(self) -> bool {
        use SettingChange::{DownAfter, NodeTimeout};
        matches!(self, Self::Setting(DownAfter { .. } | NodeTimeout { .. }))
    }

    /// Returns whether it supplies something without which there is no automatic failover.
    pub fn enables_failover(self) -> bool {
        use TopologyChange::{FirstReplica, FirstSentinels, SentinelMajority};
        matches!(
            self,
            Self::Setting(SettingChange::ReplicaPriority | SettingChange::ReplicaFailover)
                | Self::Topology(FirstReplica | FirstSentinels | SentinelMajority)
        )
    }
}
