//! The order in which an operator replaces the processes of a deployment without losing a write.

use rebound_sim::scenario::Plan;

use super::checks::DeploymentCheck;
use super::failover::{self, HandOverProcedure};
use super::procedure::{DEMOTE, DISCONNECT, MOVE_TO_VOLUMES};
use super::rollout::PendingRollout;
use super::runbook::RunbookTarget::{
    Configuration, ConfiguredPrimary, EachReplica, EachSentinel, OldPrimary, Primary,
};
use super::runbook::{
    Runbook, RunbookAction, await_replication, await_reply, confirm, manual, run,
};
use super::site::{ChangeSite, ModuleArguments};

/// Sentinels learn of a replica and its state from `INFO`, which they send every 10 s.
const DISCOVERY: RunbookAction = RunbookAction::Sleep { seconds: 20 };

/// A time that outlasts the restart of a primary, in milliseconds.
const RESTART_MILLIS: u64 = 600_000;

/// The way in which a process starts again, as a phrase that follows "start it".
const EDITED: &str = "with the edited configuration";

/// The way in which the primary gets its restart.
#[derive(Copy, Clone, PartialEq, Eq)]
enum PrimaryRestart {
    /// It hands over its role after the replicas have restarted.
    Last,
    /// It hands over its role, restarts, and takes the role back before the replicas restart.
    First,
    /// It keeps its role, and writes wait.
    InPlace,
}

/// The restarts of one rollout.
pub(super) struct RestartOrder<'a> {
    pub plan: &'a Plan,
    pub site: &'a ChangeSite,
    pub pending: &'a PendingRollout,
    pub check: DeploymentCheck<'a>,
}

impl RestartOrder<'_> {
    /// Adds one restart for each process that needs it. Returns a sentence on how long writes stop.
    pub(crate) fn add_all(&self, runbook: &mut Runbook) -> Option<String> {
        let restarts_nodes = self.pending.restarts_nodes || self.pending.may_restart_nodes;
        let primary = if restarts_nodes {
            self.primary_restart()
        } else {
            None
        };
        if restarts_nodes && primary.is_none() {
            let restore = manual(format!(
                "Do not restart a node yet: it would lose its data. {MOVE_TO_VOLUMES} Deploy the \
                 edits in its step 4."
            ));
            runbook.add(Configuration, [restore]);
            return Some("The service is down from the backup until it has been restored.".into());
        }

        let platform = &self.site.platform;
        if let Some(obstacle) = &platform.obstacle {
            runbook.add(Configuration, [manual(obstacle)]);
            return Some(
                "The restarts have no steps, so their effect on writes is unknown.".into(),
            );
        }

        for sentence in &platform.replacement {
            runbook.require(sentence);
        }
        if restarts_nodes {
            failover::prepare(self.check, runbook);
        } else {
            self.check.add_all(runbook);
        }
        add_manual_steps(&platform.deployment, runbook);

        if let Some(primary) = primary {
            self.add_nodes(primary, runbook);
        }
        let sidecars = self.site.has_sidecar_sentinels;
        let has_replaced_sentinels = restarts_nodes && sidecars == Some(true);
        if self.pending.restarts_sentinels && !has_replaced_sentinels {
            let restart = restart_edited();
            runbook.add_step(EachSentinel, [restart, self.check.await_quorum()]);
        }

        let may_have_new_ids = self.pending.restarts_sentinels || sidecars != Some(false);
        if self.check.sentinels > 0 && (may_have_new_ids || platform.changes_addresses) {
            self.check.add_reset(runbook);
        }

        add_manual_steps(&platform.restoration, runbook);
        primary.map(|primary| self.describe_pause(primary))
    }

    /// Returns `None` if every order loses the data.
    fn primary_restart(&self) -> Option<PrimaryRestart> {
        let keeps_data = self.site.keeps_data && !self.pending.adds_volumes;
        let has_fixed_order =
            self.may_have_fixed_roles() || self.site.platform.first_node.is_some();

        let hands_over = if self.check.replicas == 0 {
            false
        } else if self.plan.cluster.is_some() {
            // Without its directory, a node returns outside the cluster.
            keeps_data
        } else {
            // A failover is the greater risk if a restart would undo it. The Sentinels would not
            // find a primary that returns at another address, and would promote a second one.
            let can_stay = keeps_data && has_fixed_order && !self.site.platform.changes_addresses;
            self.plan.sentinel.is_some() && !can_stay
        };

        if !hands_over {
            keeps_data.then_some(PrimaryRestart::InPlace)
        } else if has_fixed_order {
            Some(PrimaryRestart::First)
        } else {
            Some(PrimaryRestart::Last)
        }
    }

    fn describe_pause(&self, primary: PrimaryRestart) -> String {
        let pause = match primary {
            // `clusterProcessPacket` (9.1) pauses for twice the 5 s of a manual failover.
            PrimaryRestart::Last if self.plan.cluster.is_some() => {
                "Writes to each shard stop once, for at most 10 s."
            }
            PrimaryRestart::Last => "Writes stop once, for a failover of at most 25 s.",
            PrimaryRestart::First => "Writes stop twice, each time for a failover of at most 25 s.",
            PrimaryRestart::InPlace => {
                "Writes stop while the primary saves, restarts and loads its data, which takes as \
                 long as a `SAVE` and the restart of a replica."
            }
        };

        let mut sentences = vec![pause];
        if primary == PrimaryRestart::InPlace && self.has_failback() {
            sentences.push("A failback stops them for up to 25 s more.");
        }
        let mut configs = self.plan.nodes.iter().map(|node| &node.config);
        if self.pending.requires_replicas || configs.any(|config| config.min_replicas_to_write > 0)
        {
            sentences.push(
                "With `min-replicas-to-write`, they also fail until enough replicas have resynced.",
            );
        }
        sentences.join(" ")
    }

    fn add_nodes(&self, primary: PrimaryRestart, runbook: &mut Runbook) {
        if self.plan.cluster.is_some() {
            runbook.require("You follow the steps with restarts for one shard at a time.");
        }
        if self.site.can_rewrite && self.site.modules == ModuleArguments::Present {
            runbook.require(
                "Just before a node restarts, delete from its file each `loadmodule` line for a \
                 module that it also gets as an argument. With such a line, it does not start.",
            );
        }

        match primary {
            PrimaryRestart::Last => {
                self.add_replicas(runbook);
                self.add_hand_over(runbook);
                if self.plan.cluster.is_none() {
                    runbook.add(OldPrimary, [await_replication()]);
                }
                runbook.add(OldPrimary, self.restart());
                runbook.add(OldPrimary, [await_replication()]);
            }
            PrimaryRestart::First => {
                self.add_configured_primary(runbook);
                self.add_failback(runbook);
                self.add_replicas(runbook);
            }
            PrimaryRestart::InPlace => {
                if self.has_failback() {
                    self.add_failback(runbook);
                }
                self.add_replicas(runbook);
                self.add_primary_in_place(runbook);
            }
        }
    }

    fn may_have_fixed_roles(&self) -> bool {
        let is_unknown = self.pending.may_restart_nodes;
        self.plan.sentinel.is_some() && (self.site.configured_primary.is_some() || is_unknown)
    }

    /// Returns whether the replicas may restart only while the configured primary has its role.
    fn has_failback(&self) -> bool {
        let has_first_node = self.site.platform.first_node.is_some();
        self.check.replicas > 0 && (self.may_have_fixed_roles() || has_first_node)
    }

    fn restart(&self) -> Vec<RunbookAction> {
        let mut how = EDITED.to_owned();
        if self.pending.adds_volumes && !self.has_failback() {
            how += ", as a replica of the current primary";
        }

        let mut actions = self.pending.guard.clone();
        actions.push(RunbookAction::Restart { how });
        actions
    }

    fn add_hand_over(&self, runbook: &mut Runbook) {
        let hand_over = if self.plan.cluster.is_some() {
            HandOverProcedure::Cluster
        } else {
            HandOverProcedure::PausedAndDemoted
        };
        hand_over.add_steps(self.plan.sentinel_service(), runbook);
    }

    fn add_replicas(&self, runbook: &mut Runbook) {
        if self.check.replicas == 0 {
            return;
        }

        let mut actions = Vec::new();
        if self.has_failback() {
            actions.push(confirm_failback());
        }
        actions.extend(self.restart());
        actions.extend([await_replication(), DISCOVERY]);
        runbook.add_step(EachReplica, actions);
    }

    /// Restarts the configured primary while another node has the role.
    fn add_configured_primary(&self, runbook: &mut Runbook) {
        if self.may_have_fixed_roles() {
            runbook.require(
                "The configured primary restarts as a primary, and loses the writes that it gets \
                 before `REPLICAOF`. Keep any proxy or Service from using it until then.",
            );
        }
        if self.may_have_fixed_roles() && self.site.has_sidecar_sentinels == Some(true) {
            runbook.require(
                "Until then, the Sentinel in its pod names it as the primary. Start no client \
                 meanwhile, and take `<new-primary-ip>` from another Sentinel.",
            );
        }

        let first = runbook.steps.len();
        runbook.add_step(ConfiguredPrimary, []);
        self.add_hand_over(runbook);
        let to_step = runbook.steps.len() + 1;
        runbook.steps[first]
            .actions
            .push(RunbookAction::SkipIfReplica { to_step });

        // The clients must have moved before it returns as a primary.
        let is_replica = confirm(ConfiguredPrimary, "INFO replication", &["role:slave"]);
        runbook.add_step(
            ConfiguredPrimary,
            [await_replication(), DISCOVERY, is_replica],
        );
        runbook.add(ConfiguredPrimary, self.restart());
        runbook.add(
            ConfiguredPrimary,
            [run(DEMOTE), run(DISCONNECT), await_replication()],
        );
    }

    /// Makes the roles agree with the configuration. Otherwise the primary would restart as a replica
    /// of its own replica.
    fn add_failback(&self, runbook: &mut Runbook) {
        let site = self.site;
        runbook.require(
            match (&site.configured_primary, &site.platform.first_node) {
                (Some(name), _) => format!(
                    "The configured primary is the node that starts without `replicaof`: {name} in \
                 the drills."
                ),
                (None, Some(name)) => format!("The configured primary is {name}."),
                (None, None) => {
                    "The configured primary is the node that starts without `replicaof`.".to_owned()
                }
            },
        );
        runbook.require(
            "You have noted its `replica-priority` as `<usual-priority>`. If you stop early, set it \
             again, also in any file.",
        );

        let first = runbook.steps.len();
        let prefer = run("CONFIG SET replica-priority 1");
        runbook.add_step(ConfiguredPrimary, [await_replication(), prefer, DISCOVERY]);
        self.add_hand_over(runbook);

        let restore = run("CONFIG SET replica-priority <usual-priority>");
        runbook.add_step(ConfiguredPrimary, [restore, confirm_failback()]);
        let to_step = runbook.steps.len();
        runbook.steps[first]
            .actions
            .insert(0, RunbookAction::SkipIfPrimary { to_step });

        // The failover has only ended when the other replicas follow, too.
        self.check.add_links(runbook);
    }

    /// The snapshot of a paused primary has all writes, even if the process is then killed. A failover
    /// that began just before its return would lose the next ones, so the Sentinels must wait.
    fn add_primary_in_place(&self, runbook: &mut Runbook) {
        let service = self.plan.sentinel_service();
        let has_sentinels = self.plan.sentinel.is_some();
        let set_down_after = |value: &str| {
            run(format!(
                "SENTINEL SET {service} down-after-milliseconds {value}"
            ))
        };

        if has_sentinels {
            runbook.require(
                "You know the `down-after-milliseconds` that the Sentinels should keep, as \
                 `<usual-down-after>`. Set it again if you stop early.",
            );
            runbook.require(
                "The primary keeps its IP address through a restart. Otherwise do not begin: the \
                 Sentinels may lose it, and promote a second primary.",
            );
            runbook.add(EachSentinel, [set_down_after(&RESTART_MILLIS.to_string())]);
        }

        if self.may_have_fixed_roles() {
            runbook.add(Primary, [confirm_failback()]);
        }
        let idle = await_reply("INFO persistence", &["rdb_bgsave_in_progress:0"]);
        let pause = run(format!("CLIENT PAUSE {RESTART_MILLIS} WRITE"));
        runbook.add(Primary, self.pending.guard.clone());
        runbook.add(
            Primary,
            [
                idle,
                pause,
                run("SAVE"),
                restart_edited(),
                await_reply("PING", &["PONG"]),
            ],
        );
        runbook.at_stop("If `SAVE` fails, run `CLIENT UNPAUSE`, and do not stop the primary.");

        self.check.add_links(runbook);
        if has_sentinels {
            // Each Sentinel must have had a reply from the new process, which it pings every second.
            let pinged = RunbookAction::Sleep { seconds: 2 };
            let is_found = await_reply(&format!("SENTINEL MASTER {service}"), &["flags master"]);
            let restore = set_down_after("<usual-down-after>");
            runbook.add(EachSentinel, [is_found, pinged, restore]);
        }
    }
}

fn add_manual_steps(sentences: &[String], runbook: &mut Runbook) {
    for sentence in sentences {
        runbook.add(Configuration, [manual(sentence)]);
    }
}

fn restart_edited() -> RunbookAction {
    RunbookAction::Restart {
        how: EDITED.to_owned(),
    }
}

fn confirm_failback() -> RunbookAction {
    confirm(ConfiguredPrimary, "INFO replication", &["role:master"])
}
