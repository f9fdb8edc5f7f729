//! The changes that the advice tries, and the drills that simulate them.

use std::sync::Arc;

use rebound_batch::advice::client::RecipeChange;
use rebound_batch::advice::rule::ChangedFigures;
use rebound_batch::advice::server::{
    HandOverProcedure, HarmSymptoms, ServerChange, SettingChange, TopologyChange,
};
use rebound_import::changes;
use rebound_import::deployment::ImportedDeployment;
use rebound_import::options::{DeploymentMode, FailoverKind, HostPlacement, RolloutPace};
use rebound_import::variation::{AssumedRange, Variation};
use rebound_sim::scenario::Plan;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::measure::Trial;

use super::ChangeInstructions;
use crate::rehearsal::Rehearsal;

/// A change to the deployment or to its clients.
#[derive(Clone, PartialEq)]
pub enum DrillChange {
    Server(ServerChange),
    Client(RecipeChange),
}

/// A guess on which a change depends.
pub struct ChangeCondition {
    /// A clause that follows "only if".
    pub clause: String,
    /// The input that would settle it.
    pub input: &'static str,
}

impl DrillChange {
    /// Returns a phrase that follows "with".
    pub fn phrase(&self, plan: &Plan) -> String {
        match self {
            DrillChange::Server(change) => change.phrase(plan),
            DrillChange::Client(change) => change.phrase(),
        }
    }

    pub(super) fn instructions(
        &self,
        deployment: &ImportedDeployment,
        earlier: &[DrillChange],
        plan: &Plan,
    ) -> ChangeInstructions {
        let of_servers = earlier.iter().filter_map(|change| match change {
            DrillChange::Server(change) => Some(*change),
            DrillChange::Client(_) => None,
        });
        let earlier: Vec<ServerChange> = of_servers.collect();

        match self {
            DrillChange::Server(change) => {
                ChangeInstructions::Runbook(changes::runbook(deployment, *change, &earlier, plan))
            }
            DrillChange::Client(change) => ChangeInstructions::ClientRecipe(change.advice.clone()),
        }
    }

    /// Pairs the figures of a drill without and with `changes`, for the rule.
    pub fn figures(
        changes: &[DrillChange],
        before: FailoverFigures,
        after: FailoverFigures,
    ) -> ChangedFigures {
        let enables_failover = |change: &DrillChange| matches!(change, DrillChange::Server(own) if own.enables_failover());
        ChangedFigures {
            before,
            after,
            enables_failover: changes
                .iter()
                .any(|change| enables_failover(change) || change.restores_failover()),
        }
    }

    /// Returns whether it replaces an extreme time with a usual one. The deployment then has an
    /// ordinary failover, with that one's loss of recent writes.
    fn restores_failover(&self) -> bool {
        matches!(
            self,
            DrillChange::Server(
                ServerChange::Setting(SettingChange::LongerDownAfter)
                    | ServerChange::Topology(TopologyChange::PromptProxyRise)
            )
        )
    }

    /// Returns whether it sets a time or a count that an assumed one may exceed or fall short of.
    pub fn sets_threshold(&self) -> bool {
        use SettingChange::{
            DownAfter, FailoverTimeout, LongerDownAfter, NodeTimeout, RequireReplicas,
        };
        matches!(
            self,
            DrillChange::Server(ServerChange::Setting(
                DownAfter { .. }
                    | LongerDownAfter
                    | NodeTimeout { .. }
                    | FailoverTimeout
                    | RequireReplicas { .. }
            ))
        )
    }

    /// Returns whether it acts on a cause of the `symptoms`. Any other gain would be luck.
    pub fn addresses(&self, symptoms: &HarmSymptoms) -> bool {
        match self {
            // It is no candidate against a loss, but it does leave a replica that has the writes.
            DrillChange::Server(ServerChange::Topology(TopologyChange::SeparateHosts)) => true,
            // A primary that is cut off takes writes until it, or its clients, notice that.
            DrillChange::Server(ServerChange::Setting(
                SettingChange::NodeTimeout { .. } | SettingChange::DownAfter { .. },
            )) if symptoms.loses_in_failover => true,
            DrillChange::Server(change) => change.addresses(symptoms),
            DrillChange::Client(_) => !symptoms.loses_in_restart,
        }
    }

    /// Returns whether it gives up data or availability in failures that no drill need show.
    pub fn is_trade_off(&self) -> bool {
        match self {
            DrillChange::Server(ServerChange::Setting(SettingChange::RequireReplicas {
                ..
            })) => true,
            DrillChange::Server(change) => change.risks_data() || self.restores_failover(),
            DrillChange::Client(_) => false,
        }
    }

    /// Returns whether editing the files and restarting, in place of its steps, would lose the data.
    pub fn needs_order(&self) -> bool {
        matches!(
            self,
            DrillChange::Server(
                ServerChange::Setting(SettingChange::AppendOnly)
                    | ServerChange::Topology(TopologyChange::PersistentVolume)
            )
        )
    }

    /// Returns whether the running processes lack it until they are replaced.
    pub fn waits_for_restart(&self) -> bool {
        use TopologyChange::{PersistentVolume, ReadinessProbe, SavedRoles, SeparateHosts};
        matches!(
            self,
            DrillChange::Server(ServerChange::Topology(
                PersistentVolume | ReadinessProbe | SavedRoles | SeparateHosts
            ))
        )
    }

    /// Returns whether only Valkey 9.0 and later have it.
    pub fn needs_valkey_9(&self) -> bool {
        use HandOverProcedure::{Coordinated, CoordinatedBeforeStop};
        matches!(
            self,
            DrillChange::Server(
                ServerChange::Procedure(Coordinated | CoordinatedBeforeStop)
                    | ServerChange::Setting(SettingChange::FailoverOnSigterm)
            )
        )
    }

    /// Returns its values of `--set`.
    pub fn overrides(&self, plan: &Plan) -> Vec<String> {
        match self {
            DrillChange::Server(change) => change.patch(plan).overrides,
            DrillChange::Client(change) => change.overrides.clone(),
        }
    }

    /// Returns its effect on the options from which drills are generated.
    pub fn variations(&self, plan: &Plan) -> Vec<Variation> {
        use TopologyChange::*;
        let settings = self.overrides(plan).into_iter().map(Variation::Set);
        let DrillChange::Server(ServerChange::Topology(topology)) = self else {
            return settings.collect();
        };

        match topology {
            ReadinessProbe => vec![Variation::Pace(RolloutPace::InSync)],
            FirstReplica => vec![Variation::Replicas(1)],
            SecondReplica => vec![Variation::Replicas(2)],
            FirstSentinels => vec![Variation::Mode(DeploymentMode::Sentinel)],
            SeparateHosts => vec![Variation::Placement(HostPlacement::SeparateHosts)],
            CloseProxySessions | PromptProxyRise | SavedRoles | SentinelMajority
            | PersistentVolume | DirectReplicas | OwnAddresses => settings.collect(),
        }
    }

    /// Makes the edits that its variations cannot. Returns `None` if the result is invalid.
    pub fn edit(&self, drill: FailoverKind, mut trial: Trial) -> Option<Trial> {
        let DrillChange::Server(change) = self else {
            return Some(trial);
        };

        // Nobody follows a procedure in an accident.
        if drill.properties().follows_runbook || !matches!(change, ServerChange::Procedure(_)) {
            trial.plan = Arc::new(change.patch(&trial.plan).apply_to_file(&trial.plan)?);
        }
        Some(trial)
    }

    /// Returns its condition, if it changes something that no input shows.
    pub fn condition(
        &self,
        rehearsal: &Rehearsal<'_>,
        ranges: &[AssumedRange],
    ) -> Option<ChangeCondition> {
        match self {
            DrillChange::Server(ServerChange::Setting(setting)) => unseen(*setting, rehearsal),
            DrillChange::Server(ServerChange::Topology(TopologyChange::SeparateHosts)) => {
                let mut extremes = ranges.iter().flat_map(|range| &range.extremes);
                let is_guess = extremes.any(|extreme| matches!(extreme, Variation::Placement(_)));
                is_guess.then(|| ChangeCondition {
                    clause: "the processes share a host".to_owned(),
                    input: "--placement",
                })
            }
            DrillChange::Server(ServerChange::Topology(TopologyChange::FirstSentinels)) => {
                rehearsal.options.mode.is_none().then(|| ChangeCondition {
                    clause: "nothing else replaces a failed primary".to_owned(),
                    input: "sentinel.conf or --mode",
                })
            }
            DrillChange::Server(ServerChange::Topology(_) | ServerChange::Procedure(_))
            | DrillChange::Client(_) => None,
        }
    }
}

fn unseen(setting: SettingChange, rehearsal: &Rehearsal<'_>) -> Option<ChangeCondition> {
    let name = setting.name();
    if rehearsal.options.overrides_key(name) {
        return None;
    }

    Some(ChangeCondition {
        clause: format!("`{name}` still has its default"),
        input: rehearsal.deployment.missing_source(name)?,
    })
}
