//! The runbook of one remedy.

use rebound_sim::scenario::Plan;
use rebound_trial::platform::PlatformProfile;

use super::{Remedy, Steps};
use crate::steps::setting::{
    confirm_on_sentinels, save_on_sentinels, set_on_nodes, set_on_sentinels, turn_on_aof,
};
use crate::steps::{ChangeSite, PendingRollout, Runbook, RunbookTarget, await_replication, manual};

impl Remedy {
    /// Returns the instructions for the deployment of `plan`, which does not have the change yet.
    pub fn runbook(&self, plan: &Plan) -> Runbook {
        self.runbook_at(plan, &ChangeSite::of(plan))
    }

    /// Like [`runbook`](Self::runbook), for a deployment whose own configuration is known.
    pub fn runbook_at(&self, plan: &Plan, site: &ChangeSite) -> Runbook {
        let (mut runbook, pending) = self.first_steps(plan, site);
        if let Some(pending) = &pending
            && let Some(pause) = pending.add_steps(plan, site, None, &mut runbook)
        {
            runbook.require(pause);
        }

        runbook.complete(site, pending.as_ref());
        runbook
    }

    /// Returns its instructions up to the edit, and the rest, which several changes can share.
    pub fn prepare(&self, plan: &Plan, site: &ChangeSite) -> (Runbook, Option<PendingRollout>) {
        let (mut runbook, pending) = self.first_steps(plan, site);
        runbook.complete(site, None);
        (runbook, pending)
    }

    /// No rollout follows if the instructions have no steps for the servers.
    fn first_steps(&self, plan: &Plan, site: &ChangeSite) -> (Runbook, Option<PendingRollout>) {
        let mut runbook = Runbook::new(self.sentence.of(plan), self.price);

        // A service refuses CONFIG and REPLICAOF, so no test can follow its steps.
        if let Some(platform) = plan.platform {
            let request = manual(format!(
                "Configure {} through the console or the API of {}. Rebound has not run this step.",
                self.phrase(plan),
                PlatformProfile::of(platform).title
            ));
            runbook.require("Your tier of the service offers this change.");
            runbook.add(RunbookTarget::Configuration, [request]);
            return (runbook, None);
        }
        if let Some(obstacle) = &site.obstacle {
            runbook.add(RunbookTarget::Configuration, [manual(obstacle)]);
            return (runbook, None);
        }

        if self.is_procedure()
            && let Some(name) = &site.configured_primary
        {
            runbook.require(format!(
                "A restart undoes a node's promotion. Fail back to {name} before you restart \
                 another node."
            ));
        }
        if let Some(caution) = self.caution {
            runbook.require(caution);
        }

        let pending = self.add_steps(plan, site, &mut runbook);
        if pending.restarts_nodes || pending.restarts_sentinels {
            runbook.require(
                "Nothing deploys the edit before the steps with the restarts. A platform would \
                 restart the processes in an order that can lose data.",
            );
        }
        let has_steps = !runbook.steps.is_empty();
        (runbook, has_steps.then_some(pending))
    }

    /// Adds its steps up to the edit, and returns the rest.
    fn add_steps(&self, plan: &Plan, site: &ChangeSite, runbook: &mut Runbook) -> PendingRollout {
        let values = self.values(plan);
        match self.steps {
            Steps::InSentence => PendingRollout::default(),
            Steps::SetOnNodes => {
                set_on_nodes(&values, site, runbook);
                PendingRollout::of(site)
            }
            Steps::TurnOnAof => turn_on_aof(site, runbook),
            Steps::RequireReplicas => {
                runbook.add(RunbookTarget::EachReplica, [await_replication()]);
                set_on_nodes(&values, site, runbook);
                let mut pending = PendingRollout::of(site);
                pending.requires_replicas = true;
                pending
            }
            Steps::SetOnSentinels | Steps::SetUnseenOnSentinels => {
                for (name, value) in &values {
                    set_on_sentinels(plan, name, value, runbook);
                    if self.steps == Steps::SetOnSentinels {
                        confirm_on_sentinels(plan, name, value, runbook);
                    }
                    save_on_sentinels(plan, name, value, site, runbook);
                }
                PendingRollout::of(site)
            }
            Steps::HandOver(procedure) | Steps::HandOverBeforeStop(procedure) => {
                let precedes_stop = self.steps == Steps::HandOverBeforeStop(procedure);
                procedure.add_all_steps(precedes_stop, plan, site, runbook);
                PendingRollout::default()
            }
            Steps::Topology(topology) => topology.add_steps(plan, site, runbook),
        }
    }
}
