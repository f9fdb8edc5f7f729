//! The steps with which an operator moves a primary's role on purpose.

use rebound_sim::scenario::Plan;

use super::checks::DeploymentCheck;
use super::runbook::RunbookTarget::{
    EachReplica, EachSentinel, OldPrimary, OneReplica, OneSentinel, Primary,
};
use super::runbook::{Runbook, RunbookAction, await_replication, await_reply, confirm, run};
use super::site::ChangeSite;

/// The pause must last until the old primary is stopped, disconnected or a replica.
pub(crate) const PAUSE: &str = "CLIENT PAUSE 25000 WRITE";
pub(crate) const DISCONNECT: &str = "CLIENT KILL TYPE normal";
pub(crate) const REWRITE: &str = "CONFIG REWRITE";
pub(crate) const DEMOTE: &str = "REPLICAOF <new-primary-ip> <new-primary-port>";

/// The commands that follow `REPLICAOF` on a paused primary.
pub(crate) const AFTER_DEMOTION: [&str; 3] = [DISCONNECT, "CLIENT UNPAUSE", REWRITE];

/// The option that limits the pause of `FAILOVER`. It also holds back the replication PINGs that can
/// keep the replica from catching up (`replicationCron`, 9.1, replication.c).
pub(crate) const FAILOVER_TIMEOUT: &str = "TIMEOUT 5000";

/// The time that clients get to learn of a new primary. Lettuce waits for five seconds.
pub(crate) const REDISCOVERY_SECONDS: u64 = 7;

/// The ACL rules that a Sentinel needs on the nodes, beyond those of a classic failover.
pub const COORDINATION_PERMISSIONS: &str = "+failover +client|pause +client|unpause";

/// The steps that move a primary's role.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HandOverProcedure {
    Coordinated,
    PauseAndDemote,
    CoordinatedBeforeStop,
    PausedBeforeStop,
    ClusterBeforeStop,
}

impl HandOverProcedure {
    /// Adds the checks, the move, and the restart that it is for.
    pub(super) fn add_all_steps(self, plan: &Plan, site: &ChangeSite, runbook: &mut Runbook) {
        let check = DeploymentCheck::of(plan);
        check.add_replicas(runbook);
        self.add_steps(plan.sentinel_service(), runbook);

        if matches!(
            self,
            Self::CoordinatedBeforeStop | Self::PausedBeforeStop | Self::ClusterBeforeStop
        ) {
            let how = "as usual".to_owned();
            let restart = RunbookAction::Restart { how };
            runbook.add(OldPrimary, [restart, await_replication()]);
            if site.has_sidecar_sentinels == Some(true) {
                check.add_nodes(runbook);
                check.add_reset(runbook);
            }
        }
    }

    /// Adds the steps that move the role.
    pub(super) fn add_steps(self, service: &str, runbook: &mut Runbook) {
        match self {
            Self::Coordinated | Self::CoordinatedBeforeStop => coordinate(service, runbook),
            Self::PausedBeforeStop => pause_and_fail_over(service, runbook),
            Self::PauseAndDemote => {
                pause_and_fail_over(service, runbook);
                runbook.add(OldPrimary, [run(DEMOTE)]);
                runbook.add(OldPrimary, AFTER_DEMOTION.map(run));
            }
            Self::ClusterBeforeStop => {
                runbook.add(OneReplica, [await_replication(), run("CLUSTER FAILOVER")]);
                runbook.add(OldPrimary, [await_replication()]);
            }
        }
    }
}

fn await_new_primary(service: &str) -> RunbookAction {
    RunbookAction::AwaitNewPrimary {
        command: format!("SENTINEL GET-MASTER-ADDR-BY-NAME {service}"),
    }
}

fn coordinate(service: &str, runbook: &mut Runbook) {
    runbook.require("The Sentinels run Valkey 9.0 or later.");
    runbook.require(format!(
        "If they log in as an ACL user, run `ACL SETUSER <user> {COORDINATION_PERMISSIONS}` on each \
         node, and save that rule. Without it, Sentinel replies OK but does not fail over."
    ));

    let failover = run(format!("SENTINEL FAILOVER {service} COORDINATED"));
    runbook.add(OneSentinel, [failover]);
    runbook.add(EachSentinel, [await_new_primary(service)]);
    runbook.add(
        OldPrimary,
        [await_reply("INFO replication", &["role:slave"])],
    );
}

fn pause_and_fail_over(service: &str, runbook: &mut Runbook) {
    runbook.require(
        "A script runs the steps from the pause on, because they must end within its 25 s. If a \
         replica does not catch up or Sentinel refuses, run `CLIENT UNPAUSE` and stop. A node \
         that restarts during the failover itself can still lose writes.",
    );
    runbook.require(
        "`<run-id>` is the primary's `run_id` before the pause, which a restart would end.",
    );

    runbook.add_step(Primary, [run(PAUSE)]);
    runbook.add(EachReplica, [RunbookAction::AwaitCatchUp]);
    let is_paused = confirm(Primary, "INFO server", &["run_id:<run-id>"]);
    runbook.add(
        OneSentinel,
        [is_paused, run(format!("SENTINEL FAILOVER {service}"))],
    );
    runbook.add(EachSentinel, [await_new_primary(service)]);
}
