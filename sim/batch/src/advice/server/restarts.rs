//! The order in which an operator replaces the processes of a deployment without losing a write.

use rebound_sim::scenario::Plan;

use super::procedure::{DEMOTE, HandOverProcedure};
use super::runbook::RunbookTarget::{
    Configuration, ConfiguredPrimary, EachReplica, EachSentinel, OldPrimary, Primary,
};
use super::runbook::{
    Runbook, RunbookAction, await_replication, await_reply, confirm, manual, run,
};
use super::site::{ChangeSite, RestartNeed};

/// Sentinels learn of a replica and its state from `INFO`, which they send every 10 s.
const DISCOVERY: RunbookAction = RunbookAction::Sleep { seconds: 20 };

/// A time that outlasts the restart of a primary, in milliseconds.
const RESTART_MILLIS: u64 = 600_000;

/// The restarts that belong to one change.
pub(super) struct RestartOrder<'a> {
    pub plan: &'a Plan,
    pub site: &'a ChangeSite,
    /// The way in which each process starts again, as a phrase that follows "start it".
    pub how: &'a str,
    /// The actions that must come just before each node's restart.
    pub guard: Vec<RunbookAction>,
    /// The number of Sentinels after the change.
    pub sentinels: usize,
}

impl<'a> RestartOrder<'a> {
    pub fn new(plan: &'a Plan, site: &'a ChangeSite) -> Self {
        RestartOrder {
            plan,
            site,
            how: "with the edited configuration",
            guard: Vec::new(),
            sentinels: plan.sentinels().count(),
        }
    }

    /// Adds the restarts that the site needs after an edit.
    pub fn add_needed(&self, runbook: &mut Runbook) {
        match self.site.restarts {
            RestartNeed::Nothing => {}
            RestartNeed::Nodes => self.add_nodes(runbook),
            RestartNeed::Sentinels => self.add_sentinels(runbook),
            RestartNeed::Unknown => {
                let text = "Stop here, unless the nodes must be replaced to get this edit, as \
                            containers with a new command must.";
                runbook.add(Configuration, [manual(text)]);
                self.add_nodes(runbook);
            }
        }
    }

    /// Restarts the replicas, and then the primary.
    pub fn add_nodes(&self, runbook: &mut Runbook) {
        let plan = self.plan;
        let has_replica = plan.nodes.iter().any(|node| node.replica_of.is_some());
        let keeps_data = self.site.keeps_data;

        let hands_over = if plan.cluster.is_some() {
            // Without its directory, a node returns outside the cluster.
            keeps_data
        } else {
            // A failover is the greater risk if a restart would undo it.
            plan.sentinel.is_some() && !(keeps_data && self.may_have_fixed_roles())
        };

        if has_replica && hands_over {
            self.add_nodes_with_hand_over(runbook);
        } else if keeps_data {
            self.add_replicas(runbook);
            self.add_primary_in_place(runbook);
        } else {
            let text = "Do not deploy this edit while you need the data: a replaced node loses its \
                        directory, and no order of restarts makes up for that here.";
            runbook.add(Configuration, [manual(text)]);
        }
    }

    /// Restarts each node while it is a replica, so that a primary always has the data.
    pub fn add_nodes_with_hand_over(&self, runbook: &mut Runbook) {
        self.add_replicas(runbook);

        let hand_over = if self.plan.cluster.is_some() {
            HandOverProcedure::ClusterBeforeStop
        } else {
            HandOverProcedure::PauseAndDemote
        };
        hand_over.add_steps(self.plan.sentinel_service(), runbook);
        runbook.add(OldPrimary, self.restart());

        if self.may_have_fixed_roles() {
            runbook.require(
                "The old primary restarts as a primary. Keep any proxy or Service from using it \
                 until it is a replica again.",
            );
            runbook.add(OldPrimary, [run(DEMOTE), await_replication()]);
            self.add_failback(runbook);
        } else {
            runbook.add(OldPrimary, [await_replication()]);
        }
    }

    /// Restarts the Sentinels. One that has lost its file has a new ID, and the others count its old
    /// one towards the majority until they are reset.
    pub fn add_sentinels(&self, runbook: &mut Runbook) {
        let service = self.plan.sentinel_service();
        let rejoined = await_sentinels(service, self.sentinels);
        runbook.require(self.site.replacement);

        runbook.add(EachSentinel, self.restart());
        runbook.add(EachSentinel, [rejoined.clone()]);
        let reset = run(format!("SENTINEL RESET {service}"));
        runbook.add_step(EachSentinel, [reset, rejoined, DISCOVERY]);
    }

    fn may_have_fixed_roles(&self) -> bool {
        let is_unknown = self.site.restarts == RestartNeed::Unknown;
        self.plan.sentinel.is_some() && (self.site.configured_primary.is_some() || is_unknown)
    }

    fn restart(&self) -> Vec<RunbookAction> {
        let mut actions = self.guard.clone();
        actions.push(RunbookAction::Restart {
            how: self.how.to_owned(),
        });
        actions
    }

    fn add_replicas(&self, runbook: &mut Runbook) {
        runbook.require(self.site.replacement);
        if self.plan.cluster.is_some() {
            runbook.require("You follow the steps with restarts for one shard at a time.");
        }
        if self.plan.nodes.iter().all(|node| node.replica_of.is_none()) {
            return;
        }

        if self.may_have_fixed_roles() {
            self.add_failback(runbook);
            runbook.add(EachReplica, [confirm_failback()]);
        }
        runbook.add(EachReplica, self.restart());
        runbook.add(EachReplica, [await_replication(), DISCOVERY]);
    }

    /// Makes the roles agree with the configuration. Otherwise the primary would restart as a replica
    /// of its own replica.
    fn add_failback(&self, runbook: &mut Runbook) {
        runbook.require(match &self.site.configured_primary {
            Some(name) => format!(
                "The configured primary is the node that starts without `replicaof`: {name} in \
                 the drills."
            ),
            None => {
                "The configured primary is the node that starts without `replicaof`.".to_owned()
            }
        });
        runbook.require("You have noted its `replica-priority` as `<usual-priority>`.");

        let first = runbook.steps.len();
        let prefer = run("CONFIG SET replica-priority 1");
        runbook.add_step(ConfiguredPrimary, [await_replication(), prefer, DISCOVERY]);
        HandOverProcedure::PauseAndDemote.add_steps(self.plan.sentinel_service(), runbook);

        let restore = run("CONFIG SET replica-priority <usual-priority>");
        runbook.add_step(ConfiguredPrimary, [restore, confirm_failback()]);
        let to_step = runbook.steps.len();
        runbook.steps[first]
            .actions
            .insert(0, RunbookAction::SkipIfPrimary { to_step });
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

        runbook
            .require("The clients can wait while the primary saves, restarts and loads its data.");
        if has_sentinels {
            runbook.require(
                "You know the `down-after-milliseconds` that the Sentinels should keep, as \
                 `<usual-down-after>`.",
            );
            runbook.add(EachSentinel, [set_down_after(&RESTART_MILLIS.to_string())]);
        }

        if self.may_have_fixed_roles() {
            runbook.add(Primary, [confirm_failback()]);
        }
        let idle = await_reply("INFO persistence", &["rdb_bgsave_in_progress:0"]);
        let pause = run(format!("CLIENT PAUSE {RESTART_MILLIS} WRITE"));
        let restart = RunbookAction::Restart {
            how: self.how.to_owned(),
        };
        runbook.add(Primary, self.guard.clone());
        runbook.add(
            Primary,
            [
                idle,
                pause,
                run("SAVE"),
                restart,
                await_reply("PING", &["PONG"]),
            ],
        );
        runbook.require("If `SAVE` fails, run `CLIENT UNPAUSE`, and do not stop the primary.");

        if self.plan.nodes.iter().any(|node| node.replica_of.is_some()) {
            runbook.add(EachReplica, [await_replication()]);
        }
        if has_sentinels {
            // Each Sentinel must have had a reply from the new process, which it pings every second.
            let pinged = RunbookAction::Sleep { seconds: 2 };
            runbook.add(EachSentinel, [pinged, set_down_after("<usual-down-after>")]);
        }
    }
}

fn confirm_failback() -> RunbookAction {
    confirm(ConfiguredPrimary, "INFO replication", &["role:master"])
}

pub(super) fn await_sentinels(service: &str, count: usize) -> RunbookAction {
    await_reply(
        &format!("SENTINEL CKQUORUM {service}"),
        &[&format!("OK {count} usable")],
    )
}
