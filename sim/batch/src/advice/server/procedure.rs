//! The ways in which an operator can move a primary's role, or a slot, on purpose.

use rebound_sim::scenario::Plan;

use super::checks::DeploymentCheck;
use super::role_steps;
use super::runbook::RunbookTarget::{
    EachReplica, EachSentinel, OldPrimary, OneReplica, OneSentinel, Primary,
};
use super::runbook::{
    MODULE_CAVEAT, Runbook, RunbookAction, await_replication, await_reply, confirm, run,
};
use super::site::ChangeSite;

/// The pause must last until the old primary is stopped, disconnected or a replica.
pub(super) const PAUSE: &str = "CLIENT PAUSE 25000 WRITE";
pub(super) const DISCONNECT: &str = "CLIENT KILL TYPE normal";
pub(super) const REWRITE: &str = "CONFIG REWRITE";
pub(super) const DEMOTE: &str = "REPLICAOF <new-primary-ip> <new-primary-port>";

/// The commands that follow `REPLICAOF` on a paused primary.
pub(super) const AFTER_DEMOTION: [&str; 3] = [DISCONNECT, "CLIENT UNPAUSE", REWRITE];

/// The option that limits the pause of `FAILOVER`. It also holds back the replication PINGs that can
/// keep the replica from catching up (`replicationCron`, 9.1, replication.c).
pub(super) const FAILOVER_TIMEOUT: &str = "TIMEOUT 5000";

/// The time that clients get to learn of a new primary. Lettuce waits for five seconds.
pub(super) const REDISCOVERY_SECONDS: u64 = 7;

/// The ACL rules that a Sentinel needs on the nodes, beyond those of a classic failover.
pub const COORDINATION_PERMISSIONS: &str = "+failover +client|pause +client|unpause";

const PAUSE_PRICE: &str = "Writes to the old primary block until its clients move, for up to 25s.";
const ABORT_PRICE: &str =
    "The failover is abandoned if the replica has not caught up in that time, so check its result.";
const HAND_OVER_PRICE: &str = "Writes pause until the replica has caught up.";

/// A replacement for a failover, a shutdown or a move of a slot in a timeline. The simplest come first.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum HandOverProcedure {
    Coordinated,
    PauseAndDemote,
    /// A coordinated failover replaces commands that bypass the Sentinels.
    CoordinatedForScript,
    /// The steps of `PauseAndDemote` replace commands that bypass the Sentinels.
    PausedForScript,
    Pause,
    PauseAndDisconnect,
    CoordinatedBeforeStop,
    PausedBeforeStop,
    ClassicBeforeStop,
    ClusterBeforeStop,
    StandaloneBeforeStop,
    UnforcedClusterFailover,
    ShutdownFailover,
    FailoverWithTimeout,
    FailoverForReplicaof,
    RepointReplicas,
    UnforcedFailover,
    RewriteConfig,
    /// `REPLICAOF` names a node's own address, and not a name that moves.
    ReplicaofAddress,
    AbortFailover,
    OrderedSetSlot,
    AtomicMigration,
}

impl HandOverProcedure {
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Coordinated => "coordinated failover",
            Self::PauseAndDemote => "pause, fail over, then demote",
            Self::CoordinatedForScript => "coordinated failover instead of the script",
            Self::PausedForScript => "paused failover instead of the script",
            Self::UnforcedFailover => "unforced FAILOVER",
            Self::RewriteConfig => "CONFIG REWRITE after a change of roles",
            Self::ReplicaofAddress => "REPLICAOF an address instead of a name",
            Self::AbortFailover => "FAILOVER ABORT",
            Self::Pause => "pause writes first",
            Self::PauseAndDisconnect => "pause first, disconnect later",
            Self::CoordinatedBeforeStop => "coordinated failover first",
            Self::PausedBeforeStop => "pause, fail over, then stop",
            Self::ClassicBeforeStop | Self::ClusterBeforeStop | Self::StandaloneBeforeStop => {
                "fail over before stopping"
            }
            Self::UnforcedClusterFailover => "unforced CLUSTER FAILOVER",
            Self::ShutdownFailover => "SHUTDOWN FAILOVER",
            Self::FailoverWithTimeout => "FAILOVER with TIMEOUT",
            Self::FailoverForReplicaof => "FAILOVER instead of REPLICAOF",
            Self::RepointReplicas => "repoint the other replicas",
            Self::OrderedSetSlot => "SETSLOT at the target first",
            Self::AtomicMigration => "CLUSTER MIGRATESLOTS",
        }
    }

    #[expect(
        clippy::too_many_lines,
        reason = "the match is one table of all procedures"
    )]
    fn outline(self, plan: &Plan) -> Runbook {
        match self {
            Self::Coordinated => Runbook::new(
                "Add COORDINATED to SENTINEL FAILOVER, so that the primary hands over its role.",
                "It needs a majority of the Sentinels and a reachable primary.",
            ),
            Self::PauseAndDemote => Runbook::new(
                "Pause the primary's writes for the failover, and make it a replica before they resume.",
                "Writes block during the failover, and their connections are then closed.",
            ),
            Self::Pause => Runbook::new(
                format!("Run {PAUSE} on the primary just before the failover."),
                "Writes block for up to 25s. If the node is then still a primary, they are lost.",
            ),
            Self::PauseAndDisconnect => Runbook::new(
                format!(
                    "Run {PAUSE} on the primary just before the failover, and {DISCONNECT} on it \
                     {REDISCOVERY_SECONDS}s later."
                ),
                "Writes to the old primary block until then, and clients must resend them.",
            ),
            Self::CoordinatedBeforeStop => Runbook::new(
                "Run SENTINEL FAILOVER with COORDINATED before stopping the primary.",
                HAND_OVER_PRICE,
            ),
            Self::PausedBeforeStop => Runbook::new(
                "Pause the primary's writes, run SENTINEL FAILOVER, and stop the old primary once a \
                 replica is promoted.",
                PAUSE_PRICE,
            ),
            Self::ClassicBeforeStop => Runbook::new(
                "Run SENTINEL FAILOVER, and stop the old primary only after it has become a replica.",
                "The old primary accepts writes until its clients move, and those are lost.",
            ),
            Self::ClusterBeforeStop => Runbook::new(
                "Run CLUSTER FAILOVER on a replica, and stop its primary only after that has become \
                 a replica.",
                HAND_OVER_PRICE,
            ),
            Self::StandaloneBeforeStop => Runbook::new(
                format!(
                    "Run FAILOVER {FAILOVER_TIMEOUT} and then CONFIG REWRITE on the primary before \
                     stopping it."
                ),
                "Clients must be able to find the new primary.",
            ),
            Self::UnforcedClusterFailover => Runbook::new(
                "Run CLUSTER FAILOVER without FORCE or TAKEOVER, so that the replica catches up first.",
                "It needs a reachable primary and a majority of the primaries.",
            ),
            Self::ShutdownFailover => Runbook::new(
                "Stop each primary with SHUTDOWN FAILOVER, which promotes a replica.",
                "Without a replica that has caught up, it is an ordinary shutdown.",
            ),
            Self::FailoverWithTimeout => Runbook::new(
                format!(
                    "Add {FAILOVER_TIMEOUT} to FAILOVER, which limits its pause and holds back the \
                     replication PINGs that prolong it."
                ),
                ABORT_PRICE,
            ),
            Self::UnforcedFailover => Runbook::new(
                "Run FAILOVER without FORCE, so that only a replica with all writes is promoted.",
                ABORT_PRICE,
            ),
            Self::CoordinatedForScript => Runbook::new(
                role_steps::coordinate_moves(plan).instructions,
                "It needs a majority of the Sentinels, which choose the replica, and it closes the \
                 clients' connections.",
            ),
            Self::PausedForScript => Runbook::new(
                role_steps::pause_for_move(plan).instructions,
                "Sentinel chooses the replica. Writes block during the failover, and their \
                 connections are then closed.",
            ),
            Self::FailoverForReplicaof => Runbook::new(
                role_steps::fail_over_for_replicaof(plan).instructions,
                ABORT_PRICE,
            ),
            Self::RepointReplicas => Runbook::new(
                role_steps::repoint_replicas(plan).instructions,
                "A replica that is repointed reconnects and resyncs.",
            ),
            Self::RewriteConfig => Runbook::new(
                role_steps::rewrite_configs(plan).instructions,
                "Each node needs a writable configuration file, and no `--replicaof` in its start \
                 command.",
            ),
            Self::ReplicaofAddress => Runbook::new(
                role_steps::follow_addresses(plan).instructions,
                "Redirects then name that address, so the clients must be able to reach it.",
            ),
            Self::AbortFailover => Runbook::new(
                role_steps::abort_failovers(plan).instructions,
                "If the target is running after all, it can become a second primary.",
            ),
            Self::OrderedSetSlot => Runbook::new(
                "Run CLUSTER SETSLOT in Valkey's order: IMPORTING on the target, MIGRATING on the \
                 source, and then NODE on the target before NODE on the source.",
                "Move all keys of the slot before the first NODE, or the source drops the rest.",
            ),
            Self::AtomicMigration => Runbook::new(
                "Move slots with CLUSTER MIGRATESLOTS, which sends no client an ASK, instead of \
                 with CLUSTER SETSLOT.",
                "The source forks for a snapshot, and pauses writes to hand the slots over.",
            ),
        }
    }

    pub(super) fn runbook(self, plan: &Plan, site: &ChangeSite) -> Runbook {
        let mut runbook = self.outline(plan);
        if let Some(name) = &site.configured_primary {
            runbook.require(format!(
                "A restart undoes a node's promotion. Fail back to {name} before you restart \
                 another node."
            ));
        }
        if let Some(caution) = self.caution() {
            runbook.require(caution);
        }
        if !self.has_steps() {
            return runbook;
        }

        let check = DeploymentCheck::of(plan);
        check.add_replicas(&mut runbook);
        self.add_steps(plan.sentinel_service(), &mut runbook);

        if matches!(
            self,
            Self::CoordinatedBeforeStop | Self::PausedBeforeStop | Self::ClusterBeforeStop
        ) {
            let how = "as usual".to_owned();
            let restart = RunbookAction::Restart { how };
            runbook.add(OldPrimary, [restart, await_replication()]);
            if site.has_sidecar_sentinels == Some(true) {
                check.add_nodes(&mut runbook);
                check.add_reset(&mut runbook);
            }
        }
        runbook
    }

    /// No drill tries the others, and their purpose names all of their commands.
    fn has_steps(self) -> bool {
        matches!(
            self,
            Self::Coordinated
                | Self::CoordinatedBeforeStop
                | Self::CoordinatedForScript
                | Self::PausedBeforeStop
                | Self::PauseAndDemote
                | Self::PausedForScript
                | Self::ClusterBeforeStop
        )
    }

    /// Returns the check without which a procedure that has no steps can lose data.
    fn caution(self) -> Option<&'static str> {
        let promotes_replica = matches!(
            self,
            Self::Pause
                | Self::PauseAndDisconnect
                | Self::ClassicBeforeStop
                | Self::StandaloneBeforeStop
                | Self::UnforcedClusterFailover
                | Self::ShutdownFailover
        );

        if promotes_replica {
            Some(
                "Each replica shows `master_link_status:up` first. A failover to one that has not \
                 finished its first sync can erase the data.",
            )
        } else if self == Self::AbortFailover {
            Some(
                "The target's process has ended. If it answers `ROLE` with `master`, do not abort: \
                 its writes would be lost.",
            )
        } else if self == Self::RewriteConfig {
            Some(MODULE_CAVEAT)
        } else {
            None
        }
    }

    /// Adds the steps that move the role.
    pub(super) fn add_steps(self, service: &str, runbook: &mut Runbook) {
        match self {
            Self::Coordinated | Self::CoordinatedBeforeStop | Self::CoordinatedForScript => {
                coordinate(service, runbook)
            }
            Self::PausedBeforeStop => pause_and_fail_over(service, runbook),
            Self::PauseAndDemote | Self::PausedForScript => {
                pause_and_fail_over(service, runbook);
                runbook.add(OldPrimary, [run(DEMOTE)]);
                runbook.add(OldPrimary, AFTER_DEMOTION.map(run));
            }
            Self::ClusterBeforeStop => {
                runbook.add(OneReplica, [await_replication(), run("CLUSTER FAILOVER")]);
                runbook.add(OldPrimary, [await_replication()]);
            }
            Self::Pause
            | Self::PauseAndDisconnect
            | Self::ClassicBeforeStop
            | Self::StandaloneBeforeStop
            | Self::UnforcedClusterFailover
            | Self::ShutdownFailover
            | Self::FailoverWithTimeout
            | Self::FailoverForReplicaof
            | Self::RepointReplicas
            | Self::UnforcedFailover
            | Self::RewriteConfig
            | Self::ReplicaofAddress
            | Self::AbortFailover
            | Self::OrderedSetSlot
            | Self::AtomicMigration => {}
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
