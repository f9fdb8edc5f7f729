//! The end of one change or of several: the restarts that deploy their edits, and the last check.

use rebound_sim::scenario::Plan;

use super::checks::DeploymentCheck;
use super::restarts::RestartOrder;
use super::runbook::RunbookTarget::{Configuration, EachNode};
use super::runbook::{Runbook, RunbookAction, manual};
use super::site::{ChangeSite, RestartNeed};

/// The work that remains after the edits of some changes. One restart of each process serves all.
#[derive(Clone, Debug, Default)]
pub struct PendingRollout {
    pub restarts_nodes: bool,
    pub restarts_sentinels: bool,
    /// True if only the owner knows whether the nodes must restart.
    pub(super) may_restart_nodes: bool,
    /// True if each node gets a volume, and so starts empty.
    pub adds_volumes: bool,
    /// True if each node gets a writable file, which its first restart creates.
    pub(super) adds_files: bool,
    /// True if a primary refuses writes without replicas.
    pub(crate) requires_replicas: bool,
    /// The actions that must come just before each node's restart.
    pub(super) guard: Vec<RunbookAction>,
    /// The fewest replicas and Sentinels that the deployment has after the changes.
    pub(super) replicas: usize,
    pub(super) sentinels: usize,
}

impl PendingRollout {
    /// Returns the restarts that the site needs after an edit.
    pub(crate) fn of(site: &ChangeSite) -> PendingRollout {
        PendingRollout {
            restarts_nodes: site.restarts == RestartNeed::Nodes,
            restarts_sentinels: site.restarts == RestartNeed::Sentinels,
            may_restart_nodes: site.restarts == RestartNeed::Unknown,
            ..PendingRollout::default()
        }
    }

    pub fn merge(&mut self, other: PendingRollout) {
        self.restarts_nodes |= other.restarts_nodes;
        self.restarts_sentinels |= other.restarts_sentinels;
        self.may_restart_nodes |= other.may_restart_nodes;
        self.adds_volumes |= other.adds_volumes;
        self.adds_files |= other.adds_files;
        self.requires_replicas |= other.requires_replicas;
        self.replicas = self.replicas.max(other.replicas);
        self.sentinels = self.sentinels.max(other.sentinels);

        for action in other.guard {
            if !self.guard.contains(&action) {
                self.guard.push(action);
            }
        }
    }

    pub fn has_restarts(&self) -> bool {
        self.restarts_nodes || self.restarts_sentinels || self.may_restart_nodes
    }

    /// Returns the steps that follow those of all changes. `skip_if` is a clause that says when the
    /// restarts are needless.
    pub fn runbook(&self, plan: &Plan, site: &ChangeSite, skip_if: Option<&str>) -> Runbook {
        let purpose = if self.has_restarts() {
            "Deploy all edits with one restart of each process that needs them, and check that the \
             deployment can fail over."
        } else {
            "Check that the deployment can fail over."
        };
        let mut runbook = Runbook::new(purpose, "");

        // A restart since the change may have undone its command.
        if self.restarts_nodes && !self.guard.is_empty() {
            runbook.add(EachNode, self.guard.clone());
        }
        runbook.price = self
            .add_steps(plan, site, skip_if, &mut runbook)
            .unwrap_or_else(|| "These steps stop no writes.".to_owned());

        runbook.complete(site, Some(self));
        runbook
    }

    /// Appends the restarts and the last check. Returns a sentence on how long they stop writes.
    pub(crate) fn add_steps(
        &self,
        plan: &Plan,
        site: &ChangeSite,
        skip_if: Option<&str>,
        runbook: &mut Runbook,
    ) -> Option<String> {
        let mut check = DeploymentCheck::of(plan);
        check.replicas = check.replicas.max(self.replicas);
        check.sentinels = check.sentinels.max(self.sentinels);
        if !self.has_restarts() {
            check.add_all(runbook);
            return None;
        }

        let mut conditions: Vec<&str> = skip_if.into_iter().collect();
        if self.may_restart_nodes && !self.restarts_nodes && !self.restarts_sentinels {
            conditions.push(
                "the nodes read the edit whenever they start, unlike containers with a new command",
            );
        }
        let skip_step = runbook.steps.len();
        if !conditions.is_empty() {
            runbook.add_step(Configuration, []);
        }

        let order = RestartOrder {
            plan,
            site,
            pending: self,
            check,
        };
        let pause = order.add_all(runbook);

        if !conditions.is_empty() {
            let last_check = runbook.steps.len() + 1;
            let text = format!(
                "Go to step {last_check} if {}.",
                conditions.join(", or if ")
            );
            runbook.steps[skip_step].actions.insert(0, manual(text));
        }
        check.add_all(runbook);
        pause
    }
}
