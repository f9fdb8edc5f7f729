//! The steps of a planned failover.
//!
//! `docs/operators/procedures.md` prints these steps too, and a test keeps its tables equal to them.

use itertools::Itertools;
use rebound_sim::scenario::Plan;
use rebound_trial::fitness::{KnownSetting, PromotionMode};

use super::checks::DeploymentCheck;
use super::procedure::{AFTER_DEMOTION, COORDINATION_PERMISSIONS, DEMOTE, PAUSE};
use super::runbook::RunbookTarget::{
    EachNode, EachReplica, EachSentinel, OldPrimary, OneReplica, OneSentinel, Primary,
};
use super::runbook::{
    Runbook, RunbookAction, await_replication, await_reply, confirm, inspect, manual, run,
};
use super::site::ChangeSite;

/// The commands with which a replica takes the primary's role.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HandOverProcedure {
    Coordinated,
    /// The old primary stays a paused primary, so it must be stopped at once.
    Paused,
    PausedAndDemoted,
    Cluster,
}

impl HandOverProcedure {
    /// Adds the checks, the move, and the old primary's restart if the move `precedes_stop`.
    pub(crate) fn add_all_steps(
        self,
        precedes_stop: bool,
        plan: &Plan,
        site: &ChangeSite,
        runbook: &mut Runbook,
    ) {
        let check = DeploymentCheck::of(plan);
        prepare(check, runbook);
        self.add_steps(plan.sentinel_service(), runbook);

        if precedes_stop {
            let how = "as usual".to_owned();
            let restart = RunbookAction::Restart { how };
            runbook.add(OldPrimary, [restart, await_replication()]);
            if site.has_sidecar_sentinels == Some(true) {
                check.add_links(runbook);
                check.add_reset(runbook);
            }
        }
        if self != Self::Cluster {
            keep_role(runbook);
        }
    }

    pub(crate) fn add_steps(self, service: &str, runbook: &mut Runbook) {
        match self {
            Self::Coordinated => coordinate(service, runbook),
            Self::Paused => pause_and_fail_over(service, runbook),
            Self::PausedAndDemoted => {
                pause_and_fail_over(service, runbook);
                runbook.add(OldPrimary, [run(DEMOTE)]);
                runbook.add(OldPrimary, AFTER_DEMOTION.map(run));
            }
            Self::Cluster => fail_over_in_cluster(runbook),
        }
    }
}

/// Adds the checks that the deployment is whole, and that each server is fit to be its primary.
pub(super) fn prepare(check: DeploymentCheck<'_>, runbook: &mut Runbook) {
    check.add_all(runbook);

    let mode = if check.plan.cluster.is_some() {
        PromotionMode::Cluster
    } else if check.sentinels > 0 {
        PromotionMode::Sentinel
    } else {
        PromotionMode::Manual
    };

    if check.replicas > 0 {
        add_route_check(runbook);

        let queries = KnownSetting::harmful(mode).filter_map(|setting| setting.query);
        let queries = queries.unique().collect_vec();
        let comparison = inspect(&queries, "Stop if a rule below applies.");
        runbook.add_step(EachNode, [comparison]);
        runbook.add(EachNode, unfitness_rules(mode));
        runbook.at_stop(
            "Correct the running server first and then its files, without a restart. Or accept \
             the harm, and go on.",
        );

        // No command shows a file, and `CONFIG SET` does not change it.
        let files = manual(
            "Read those settings in its files and start command. Stop if one differs from the \
             running value.",
        );
        runbook.add_step(EachNode, [files]);
        runbook.at_stop("Write the running value there, or a restart will undo it.");
    }
}

/// Replicas connect to their primary, so only a failover uses the opposite direction.
fn add_route_check(runbook: &mut Runbook) {
    runbook.require(
        "A replica's address is the one that the primary lists in `INFO replication`, or in \
         `CLUSTER NODES` in a cluster. Connect to it from the primary's host.",
    );
    let check = inspect(
        &["valkey-cli -h <replica-ip> -p <replica-port> INFO server"],
        "Stop unless each replica answers with its own `run_id`.",
    );
    runbook.add_step(Primary, [check]);
    runbook.at_stop(
        "Repair the route, or the address that the replica announces. A failover to it can block \
         writes.",
    );
}

/// Adds the step that makes a Sentinel's failover last. Sentinel edits the new primary's file, but an
/// argument overrides that.
fn keep_role(runbook: &mut Runbook) {
    let edit =
        manual("Remove `replicaof` from its configuration. Stop if it stays in the start command.");
    runbook.add_step(Primary, [edit]);
    runbook.at_stop("A restart would undo the failover, so fail back before any restart.");
}

/// Returns one rule for each harm that a setting can do.
fn unfitness_rules(mode: PromotionMode) -> Vec<RunbookAction> {
    let settings = KnownSetting::harmful(mode).filter(|setting| setting.query.is_some());
    let settings = settings.collect_vec();
    let mut rules = Vec::new();
    for of_harm in
        settings.chunk_by(|setting, next| setting.harm == next.harm && setting.modes == next.modes)
    {
        let scope = match of_harm[0].modes {
            [PromotionMode::Sentinel] => "With Sentinel, ",
            [PromotionMode::Cluster] => "In a cluster, ",
            [PromotionMode::Manual, PromotionMode::Sentinel] => "Outside a cluster, ",
            _ => "",
        };
        let conditions = of_harm
            .chunk_by(|setting, next| {
                setting.verdict == next.verdict && setting.unused_with == next.unused_with
            })
            .map(describe_condition)
            .join("; or ");
        rules.push(manual(format!("{scope}{conditions}. {}", of_harm[0].harm)));
    }
    rules
}

/// Returns the clause for settings that differ only in their names.
fn describe_condition(settings: &[&KnownSetting]) -> String {
    let names = settings.iter().map(|setting| setting.name).join("` or `");
    let mut clause = format!("`{names}` is {}", settings[0].unfit().unwrap_or_default());
    if let Some((name, value)) = settings[0].unused_with {
        clause += &format!(" (among servers without `{name} {value}`)");
    }
    clause
}

fn await_new_primary(service: &str) -> RunbookAction {
    RunbookAction::AwaitNewPrimary {
        command: format!("SENTINEL GET-MASTER-ADDR-BY-NAME {service}"),
    }
}

fn coordinate(service: &str, runbook: &mut Runbook) {
    runbook.require("The Sentinels run Valkey 9.0 or later.");
    runbook.require(format!(
        "`<sentinel-user>` is their `auth-user`, or else `default`. It has \
         `{COORDINATION_PERMISSIONS}` on each node."
    ));

    let dry_runs = [
        "ACL DRYRUN <sentinel-user> FAILOVER",
        "ACL DRYRUN <sentinel-user> CLIENT PAUSE 1",
        "ACL DRYRUN <sentinel-user> CLIENT UNPAUSE",
    ];
    let is_allowed = inspect(&dry_runs, "Stop unless each reply is `OK`.");
    runbook.add_step(EachNode, [is_allowed]);
    runbook.at_stop(
        "Allow that user the command, and save the rule. Otherwise Sentinel replies OK but does not \
         fail over.",
    );

    let failover = run(format!("SENTINEL FAILOVER {service} COORDINATED"));
    runbook.add_step(OneSentinel, [failover]);
    runbook.add_step(EachSentinel, [await_new_primary(service)]);
    // Until their next `INFO`, the Sentinels consider the old primary down, and would replace it.
    runbook.at_stop(
        "Read the Sentinels' logs. If the target has died, give up its last writes: run `REPLICAOF NO \
         ONE` and `CLIENT UNPAUSE` on the old primary, and remove `replicaof` from its configuration. \
         Start the target only once each Sentinel has `status=ok`.",
    );

    // While the old primary is paused, it applies none of the new one's writes. Before 8.1, only
    // its offset shows that.
    let follows = await_reply("INFO replication", &["role:slave", "master_link_status:up"]);
    runbook.add_step(OldPrimary, [follows, RunbookAction::AwaitCatchUp]);
    runbook.at_stop(
        "If its link is up, run `CLIENT UNPAUSE` on it. Otherwise follow \"Reconnect a replica\" in \
         docs/operators/procedures.md.",
    );
}

fn pause_and_fail_over(service: &str, runbook: &mut Runbook) {
    const GIVE_UP: &str = "Run `CLIENT UNPAUSE` on the primary, and begin again after a minute.";

    runbook.require(
        "A script runs the steps from the pause on, because they must end within its 25 s. A node \
         that restarts during the failover itself can still lose writes.",
    );
    runbook.require(
        "`<run-id>` is the primary's `run_id` before the pause, which a restart would end.",
    );

    runbook.add_step(Primary, [run(PAUSE)]);
    runbook.add_step(EachReplica, [RunbookAction::AwaitCatchUp]);
    runbook.at_stop(GIVE_UP);

    let is_paused = confirm(Primary, "INFO server", &["run_id:<run-id>"]);
    let failover = run(format!("SENTINEL FAILOVER {service}"));
    runbook.add_step(OneSentinel, [is_paused, failover]);
    runbook.at_stop(GIVE_UP);

    runbook.add_step(EachSentinel, [await_new_primary(service)]);
    runbook.at_stop(
        "Repeat the pause before it ends, since a late promotion would lose the next writes. \
         Unpause only once the Sentinel has logged `-failover-abort`.",
    );
}

fn fail_over_in_cluster(runbook: &mut Runbook) {
    let migrations = inspect(
        &["CLUSTER GETSLOTMIGRATIONS"],
        "Stop unless each `state` is `success`, `failed` or `cancelled`. Skip this before Valkey 9.0.",
    );
    runbook.add_step(Primary, [migrations]);
    runbook.at_stop("Wait for the migration, during which a failover can crash the primary.");

    let is_promoted = await_reply("INFO replication", &["role:master"]);
    runbook.add_step(OneReplica, [run("CLUSTER FAILOVER"), is_promoted]);
    runbook.at_stop("It has timed out. Begin again after a minute.");

    runbook.add_step(OldPrimary, [await_replication()]);
    runbook.at_stop("Follow \"Reconnect a replica\" in docs/operators/procedures.md.");
}
