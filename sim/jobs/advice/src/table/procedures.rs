//! The remedies that replace a failover, a shutdown or a move of a slot in a timeline.

use rebound_diagnosis::report::GoverningSetting;
use rebound_sim::results::Cause;
use rebound_trial::features::{has_coordinated_failover, has_shutdown_failover, oldest_version};

use super::ROW;
use crate::remedy::Property::*;
use crate::remedy::Text::{Built, Fixed};
use crate::remedy::{Edit, Remedy, Situation, Steps};
use crate::steps::{
    DISCONNECT, FAILOVER_TIMEOUT, HandOverProcedure, MODULE_CAVEAT, PAUSE, REDISCOVERY_SECONDS,
    lacks_volume,
};
use crate::symptom::Symptom::{self, *};
use crate::timeline::{TimelineJson, early_stops, redirect_steps, role_steps};

/// A careless hand-over can be behind any harm.
const ANY_HARM: &[Symptom] = &[Loss, Disruption];

/// A planned failover has one primary at a time.
const ANY_HARM_OR_RIVALS: &[Symptom] = &[RivalPrimaries, Loss, Disruption];

/// A failover swaps the roles in one step, whereas a script can leave a swap half done.
const HALF_DONE_SWAP: &[Symptom] = &[
    Finding(Cause::MutualReplicas),
    Finding(Cause::ReplicaChain),
    Finding(Cause::PrimaryDemoted),
    RivalPrimaries,
    Loss,
    Disruption,
];

const ABORT_PRICE: &str =
    "The failover is abandoned if the replica has not caught up in that time, so check its result.";
const HAND_OVER_PRICE: &str = "Writes pause until the replica has caught up.";
const NEEDS_FIT_REPLICA: Option<&str> = Some(
    "You first follow \"Prepare a planned failover\" in docs/operators/procedures.md. A failover to a replica \
     that is empty or unfit can erase the data.",
);

pub(super) const ROWS: &[Remedy] = &[
    Remedy {
        name: "coordinated",
        causes: ANY_HARM_OR_RIVALS,
        applies: can_coordinate,
        edit: Edit::Timeline {
            label: "coordinated failover",
            edits: |plan| TimelineJson::of(plan).coordinate_failovers(),
        },
        sentence: Fixed(
            "Add COORDINATED to SENTINEL FAILOVER, so that the primary hands over its role.",
        ),
        price: "It needs a majority of the Sentinels and a reachable primary.",
        steps: Steps::HandOver(HandOverProcedure::Coordinated),
        properties: &[SuitsDeployments, NeedsValkey9],
        ..ROW
    },
    Remedy {
        name: "pause-and-demote",
        causes: ANY_HARM_OR_RIVALS,
        applies: has_sentinels,
        edit: Edit::Timeline {
            label: "pause, fail over, then demote",
            edits: |plan| TimelineJson::of(plan).pause_and_demote(),
        },
        sentence: Fixed(
            "Pause the primary's writes for the failover, and make it a replica before they resume.",
        ),
        price: "Writes block during the failover, and their connections are then closed.",
        steps: Steps::HandOver(HandOverProcedure::PausedAndDemoted),
        properties: &[SuitsDeployments],
        ..ROW
    },
    Remedy {
        name: "coordinated-for-script",
        causes: HALF_DONE_SWAP,
        applies: can_coordinate,
        edit: Edit::Timeline {
            label: "coordinated failover instead of the script",
            edits: |plan| role_steps::coordinate_moves(plan).into_edits(),
        },
        sentence: Built(|plan| role_steps::coordinate_moves(plan).instructions()),
        price: "It needs a majority of the Sentinels, which choose the replica, and it closes the \
                clients' connections.",
        steps: Steps::HandOver(HandOverProcedure::Coordinated),
        ..ROW
    },
    Remedy {
        name: "paused-for-script",
        causes: HALF_DONE_SWAP,
        applies: |at| has_sentinels(at) && !can_coordinate(at),
        edit: Edit::Timeline {
            label: "paused failover instead of the script",
            edits: |plan| role_steps::pause_for_move(plan).into_edits(),
        },
        sentence: Built(|plan| role_steps::pause_for_move(plan).instructions()),
        price: "Sentinel chooses the replica. Writes block during the failover, and their \
                connections are then closed.",
        steps: Steps::HandOver(HandOverProcedure::PausedAndDemoted),
        ..ROW
    },
    Remedy {
        name: "pause",
        causes: ANY_HARM,
        applies: lacks_proxy,
        edit: Edit::Timeline {
            label: "pause writes first",
            edits: |plan| TimelineJson::of(plan).pause_first(),
        },
        sentence: Built(|_| format!("Run {PAUSE} on the primary just before the failover.")),
        price: "Writes block for up to 25s. If the node is then still a primary, they are lost.",
        caution: NEEDS_FIT_REPLICA,
        properties: &[RisksData],
        ..ROW
    },
    Remedy {
        name: "pause-and-disconnect",
        causes: ANY_HARM,
        applies: lacks_proxy,
        edit: Edit::Timeline {
            label: "pause first, disconnect later",
            edits: |plan| TimelineJson::of(plan).pause_and_disconnect(),
        },
        sentence: Built(|_| {
            format!(
                "Run {PAUSE} on the primary just before the failover, and {DISCONNECT} on it \
                 {REDISCOVERY_SECONDS}s later."
            )
        }),
        price: "Writes to the old primary block until then, and clients must resend them.",
        caution: NEEDS_FIT_REPLICA,
        properties: &[RisksData],
        ..ROW
    },
    Remedy {
        name: "coordinated-before-stop",
        causes: ANY_HARM,
        applies: can_coordinate,
        edit: Edit::Timeline {
            label: "coordinated failover first",
            edits: |plan| TimelineJson::of(plan).coordinate_before_stops(),
        },
        sentence: Fixed("Run SENTINEL FAILOVER with COORDINATED before stopping the primary."),
        price: HAND_OVER_PRICE,
        steps: Steps::HandOverBeforeStop(HandOverProcedure::Coordinated),
        properties: &[SuitsDeployments, NeedsValkey9],
        ..ROW
    },
    Remedy {
        name: "paused-before-stop",
        causes: ANY_HARM,
        applies: has_sentinels,
        edit: Edit::Timeline {
            label: "pause, fail over, then stop",
            edits: |plan| TimelineJson::of(plan).pause_before_stops(),
        },
        sentence: Fixed(
            "Pause the primary's writes, run SENTINEL FAILOVER, and stop the old primary once a \
             replica is promoted.",
        ),
        price: "Writes to the old primary block until its clients move, for up to 25s.",
        steps: Steps::HandOverBeforeStop(HandOverProcedure::Paused),
        properties: &[SuitsDeployments],
        ..ROW
    },
    Remedy {
        name: "classic-before-stop",
        causes: ANY_HARM,
        applies: has_sentinels,
        edit: Edit::Timeline {
            label: "fail over before stopping",
            edits: |plan| TimelineJson::of(plan).ask_sentinel_before_stops(),
        },
        sentence: Fixed(
            "Run SENTINEL FAILOVER, and stop the old primary only after it has become a replica.",
        ),
        price: "The old primary accepts writes until its clients move, and those are lost.",
        caution: NEEDS_FIT_REPLICA,
        properties: &[RisksData],
        ..ROW
    },
    Remedy {
        name: "cluster-before-stop",
        causes: ANY_HARM,
        applies: is_cluster,
        edit: Edit::Timeline {
            label: "fail over before stopping",
            edits: |plan| TimelineJson::of(plan).ask_replica_before_stops(),
        },
        sentence: Fixed(
            "Run CLUSTER FAILOVER on a replica, and stop its primary only after that has become a \
             replica.",
        ),
        price: HAND_OVER_PRICE,
        steps: Steps::HandOverBeforeStop(HandOverProcedure::Cluster),
        properties: &[SuitsDeployments],
        ..ROW
    },
    Remedy {
        name: "standalone-before-stop",
        causes: ANY_HARM,
        applies: is_standalone,
        edit: Edit::Timeline {
            label: "fail over before stopping",
            edits: |plan| TimelineJson::of(plan).ask_primary_before_stops(),
        },
        sentence: Built(|_| {
            format!(
                "Run FAILOVER {FAILOVER_TIMEOUT} and then CONFIG REWRITE on the primary before \
                 stopping it."
            )
        }),
        price: "Clients must be able to find the new primary.",
        caution: NEEDS_FIT_REPLICA,
        ..ROW
    },
    Remedy {
        name: "wait-before-stop",
        causes: &[Disruption],
        applies: |at| at.plan.platform.is_none(),
        edit: Edit::Wait {
            label: "before stopping the old primary",
            edits: early_stops::wait_before_stops,
        },
        sentence: Fixed("Its clients then have time to find the new one."),
        price: "A client that sends nothing in that time can still find the node gone.",
        ..ROW
    },
    Remedy {
        name: "ordered-setslot",
        causes: &[
            Finding(Cause::SlotMigration),
            Finding(Cause::OwnersDisagree),
            Finding(Cause::SetSlot),
            Finding(Cause::DifferentOwners),
            Finding(Cause::NoOwner),
        ],
        applies: is_cluster,
        edit: Edit::Timeline {
            label: "SETSLOT at the target first",
            edits: redirect_steps::order_setslot,
        },
        sentence: Fixed(
            "Run CLUSTER SETSLOT in Valkey's order: IMPORTING on the target, MIGRATING on the \
             source, and then NODE on the target before NODE on the source.",
        ),
        price: "Move all keys of the slot before the first NODE, or the source drops the rest.",
        ..ROW
    },
    Remedy {
        name: "atomic-migration",
        causes: &[
            Finding(Cause::SlotMigration),
            Finding(Cause::SetSlot),
            Finding(Cause::Error("TRYAGAIN")),
        ],
        applies: |at| {
            let oldest = oldest_version(at.plan, at.version);
            is_cluster(at) && oldest.cluster.atomic_slot_migration
        },
        edit: Edit::Timeline {
            label: "CLUSTER MIGRATESLOTS",
            edits: redirect_steps::migrate_atomically,
        },
        sentence: Fixed(
            "Move slots with CLUSTER MIGRATESLOTS, which sends no client an ASK, instead of with \
             CLUSTER SETSLOT.",
        ),
        price: "The source forks for a snapshot, and pauses writes to hand the slots over.",
        ..ROW
    },
    Remedy {
        name: "unforced-cluster-failover",
        causes: &[
            Finding(Cause::OwnersDisagree),
            Finding(Cause::WonAndTaken),
            Finding(Cause::BothTaken),
            RivalPrimaries,
            Loss,
            Disruption,
        ],
        applies: is_cluster,
        edit: Edit::Timeline {
            label: "unforced CLUSTER FAILOVER",
            edits: |plan| TimelineJson::of(plan).unforce_cluster_failovers(),
        },
        sentence: Fixed(
            "Run CLUSTER FAILOVER without FORCE or TAKEOVER, so that the replica catches up first.",
        ),
        price: "It needs a reachable primary and a majority of the primaries.",
        caution: NEEDS_FIT_REPLICA,
        ..ROW
    },
    Remedy {
        name: "shutdown-failover",
        causes: ANY_HARM,
        applies: |at| has_shutdown_failover(at.plan, at.version),
        edit: Edit::Timeline {
            label: "SHUTDOWN FAILOVER",
            edits: |plan| TimelineJson::of(plan).fail_over_in_shutdowns(),
        },
        sentence: Fixed("Stop each primary with SHUTDOWN FAILOVER, which promotes a replica."),
        price: "Without a replica that has caught up, it is an ordinary shutdown.",
        caution: NEEDS_FIT_REPLICA,
        ..ROW
    },
    Remedy {
        name: "limited-failover",
        causes: &[GovernedBy(GoverningSetting::FailoverPauseLimit)],
        applies: |at| !is_cluster(at),
        edit: Edit::Timeline {
            label: "FAILOVER with TIMEOUT",
            edits: redirect_steps::limit_failovers,
        },
        sentence: Built(|_| {
            format!(
                "Add {FAILOVER_TIMEOUT} to FAILOVER, which limits its pause and holds back the \
                 replication PINGs that prolong it."
            )
        }),
        price: ABORT_PRICE,
        caution: NEEDS_FIT_REPLICA,
        ..ROW
    },
    Remedy {
        name: "replicaof-address",
        causes: &[Finding(Cause::OwnName)],
        applies: |at| !is_cluster(at),
        edit: Edit::Timeline {
            label: "REPLICAOF an address instead of a name",
            edits: |plan| role_steps::follow_addresses(plan).into_edits(),
        },
        sentence: Built(|plan| role_steps::follow_addresses(plan).instructions()),
        price: "Redirects then name that address, so the clients must be able to reach it.",
        ..ROW
    },
    Remedy {
        name: "failover-for-replicaof",
        causes: &[
            Finding(Cause::MutualReplicas),
            Finding(Cause::ReplicaChain),
            Finding(Cause::OwnName),
            Finding(Cause::PrimaryDemoted),
            RivalPrimaries,
            Loss,
            Disruption,
        ],
        // Sentinel would undo or repeat the commands of this row and the next.
        applies: is_standalone,
        edit: Edit::Timeline {
            label: "FAILOVER instead of REPLICAOF",
            edits: |plan| role_steps::fail_over_for_replicaof(plan).into_edits(),
        },
        sentence: Built(|plan| role_steps::fail_over_for_replicaof(plan).instructions()),
        price: ABORT_PRICE,
        caution: NEEDS_FIT_REPLICA,
        ..ROW
    },
    Remedy {
        name: "repoint-replicas",
        // Only direct replicas count towards `min-replicas-to-write`.
        causes: &[
            Finding(Cause::ReplicaChain),
            Finding(Cause::DeadPrimary),
            Finding(Cause::Error("NOREPLICAS")),
            FewReplicas,
        ],
        applies: is_standalone,
        edit: Edit::Timeline {
            label: "repoint the other replicas",
            edits: |plan| role_steps::repoint_replicas(plan).into_edits(),
        },
        sentence: Built(|plan| role_steps::repoint_replicas(plan).instructions()),
        price: "A replica that is repointed reconnects and resyncs.",
        ..ROW
    },
    Remedy {
        name: "unforced-failover",
        causes: &[Finding(Cause::Force), Loss, Disruption],
        applies: |at| !is_cluster(at),
        edit: Edit::Timeline {
            label: "unforced FAILOVER",
            edits: redirect_steps::unforce_failovers,
        },
        sentence: Fixed(
            "Run FAILOVER without FORCE, so that only a replica with all writes is promoted.",
        ),
        price: ABORT_PRICE,
        caution: NEEDS_FIT_REPLICA,
        ..ROW
    },
    Remedy {
        name: "rewrite-config",
        // A restart in an old role undoes half of a swap.
        causes: &[
            Finding(Cause::MutualReplicas),
            Finding(Cause::ReplicaChain),
            Finding(Cause::PrimaryDemoted),
            Finding(Cause::PrimaryDied),
            RivalPrimaries,
            Loss,
            Disruption,
        ],
        // The file needs a volume.
        applies: |at| !is_cluster(at) && !lacks_volume(at.plan),
        edit: Edit::Timeline {
            label: "CONFIG REWRITE after a change of roles",
            edits: |plan| role_steps::rewrite_configs(plan).into_edits(),
        },
        sentence: Built(|plan| role_steps::rewrite_configs(plan).instructions()),
        price: "Each node needs a writable configuration file, and no `--replicaof` in its start \
                command.",
        caution: Some(MODULE_CAVEAT),
        ..ROW
    },
    Remedy {
        name: "abort-failover",
        causes: &[Finding(Cause::PrimaryDemoted)],
        applies: |at| !is_cluster(at),
        edit: Edit::Timeline {
            label: "FAILOVER ABORT",
            edits: |plan| role_steps::abort_failovers(plan).into_edits(),
        },
        sentence: Built(|plan| role_steps::abort_failovers(plan).instructions()),
        price: "If the target is running after all, it can become a second primary.",
        caution: Some(
            "You follow \"Stalled failovers\" in docs/operators/procedures.md. If the target is a primary \
             already, an abort loses its writes.",
        ),
        ..ROW
    },
];

fn has_sentinels(at: &Situation<'_>) -> bool {
    at.plan.sentinel.is_some()
}

fn is_cluster(at: &Situation<'_>) -> bool {
    at.plan.cluster.is_some()
}

fn is_standalone(at: &Situation<'_>) -> bool {
    !has_sentinels(at) && !is_cluster(at)
}

fn can_coordinate(at: &Situation<'_>) -> bool {
    has_coordinated_failover(at.plan, at.version)
}

/// A paused primary passes a proxy's health check, so clients are still there when the pause ends.
/// Whether Sentinel has demoted it by then is a race.
fn lacks_proxy(at: &Situation<'_>) -> bool {
    at.plan.proxies.is_empty()
}
