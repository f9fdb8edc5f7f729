//! The remedies that set something on the servers or the Sentinels.

use rebound_diagnosis::report::GoverningSetting;
use rebound_engine::Duration;
use rebound_sim::results::Cause;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::steps::ActionSpec;
use rebound_sim::valkey::{Base, Config};
use rebound_trial::features::{has_shutdown_failover, oldest_version};

use super::ROW;
use super::topology::replicas_by_primary;
use crate::adverse::AdverseFault::{QuickRestart, Stall};
use crate::remedy::Property::*;
use crate::remedy::Text::Fixed;
use crate::remedy::{Edit, Remedy, Situation, Steps};
use crate::setting_edit::SettingEdit;
use crate::steps::lacks_volume;
use crate::symptom::Symptom::*;

/// With a shorter detection time, a failover races with a primary that restarts at once, and the
/// writes to that node are lost. A few seeds can all miss the race.
pub const SAFE_DETECTION: Duration = Duration::secs(5);

/// A Sentinel redials a node once a second, so a shorter detection time than this can expire after
/// one closed connection.
const FAST_DETECTION: Duration = Duration::secs(2);

/// Replicas acknowledge once a second, so this `min-replicas-max-lag` tolerates a late one.
pub const MAX_LAG_SECONDS: u64 = 3;

const SAFE_DETECTION_PRICE: &str =
    "A stall of that length, such as a slow command, causes a failover.";
const FAST_DETECTION_PRICE: &str = "A stall of that length, such as a slow command, causes a needless \
    failover, which can lose writes.";

pub(super) const ROWS: &[Remedy] = &[
    Remedy {
        name: "append-only",
        causes: &[LossInRestart],
        // A node without a volume would lose its AOF in a restart.
        applies: |at| !configs(at.plan).all(Config::has_append_only_file) && !lacks_volume(at.plan),
        edit: Edit::Settings(|_| set("appendonly", "yes")),
        sentence: Fixed("Make each node log its writes, so that it restarts with them."),
        price: "Each write goes to the disk. A power loss can still lose about a second of writes.",
        steps: Steps::TurnOnAof,
        properties: &[SuitsDeployments, Safeguards, NeedsOrder],
        ..ROW
    },
    Remedy {
        name: "require-replicas",
        causes: &[LossInFailover],
        applies: |at| can_require_replicas(at.plan),
        edit: Edit::Settings(|plan| {
            vec![
                SettingEdit::new("min-replicas-to-write", required_replicas(plan).max(1)),
                SettingEdit::new("min-replicas-max-lag", MAX_LAG_SECONDS),
            ]
        }),
        sentence: Fixed("Make a primary refuse writes soon after it loses its replicas."),
        price: "Writes fail whenever too few replicas are connected and current.",
        steps: Steps::RequireReplicas,
        properties: &[SuitsDeployments, RisksAvailability, SetsThreshold],
        ..ROW
    },
    Remedy {
        name: "require-no-replica",
        causes: &[
            GovernedBy(GoverningSetting::MinReplicasToWrite),
            FewReplicas,
        ],
        applies: |at| has_replicas(at.plan) && required_replicas(at.plan) > 0,
        edit: Edit::Settings(|_| set("min-replicas-to-write", 0)),
        sentence: Fixed("Let a primary accept writes without replicas."),
        price: "An isolated primary accepts writes without limit, and a failover loses them.",
        steps: Steps::SetOnNodes,
        properties: &[RisksData],
        ..ROW
    },
    Remedy {
        name: "larger-backlog",
        causes: &[FullResync],
        applies: |at| has_replicas(at.plan),
        edit: Edit::Settings(|plan| set("repl-backlog-size", larger_backlog(plan))),
        sentence: Fixed("Keep a larger backlog, so that more replicas can resync partially."),
        price: "Each node uses up to that much memory for it.",
        steps: Steps::SetOnNodes,
        ..ROW
    },
    Remedy {
        name: "immediate-resync",
        causes: &[FullResync, FewReplicas],
        applies: |at| {
            let delays = |config: &Config| config.repl_diskless_sync_delay > Duration::ZERO;
            has_replicas(at.plan) && configs(at.plan).any(delays)
        },
        edit: Edit::Settings(|_| set("repl-diskless-sync-delay", 0)),
        sentence: Fixed("Start a full resync without waiting for more replicas."),
        price: "Replicas that arrive later need a snapshot of their own.",
        steps: Steps::SetOnNodes,
        properties: &[SuitsDeployments],
        ..ROW
    },
    Remedy {
        name: "serve-stale-data",
        causes: &[
            GovernedBy(GoverningSetting::ReplicaServeStaleData),
            Finding(Cause::PrimaryDemoted),
            Finding(Cause::Error("MASTERDOWN")),
        ],
        applies: |at| {
            has_replicas(at.plan) && configs(at.plan).any(|config| !config.replica_serve_stale_data)
        },
        edit: Edit::Settings(|_| set("replica-serve-stale-data", "yes")),
        sentence: Fixed(
            "Let a replica answer while its link is down, as the target of a FAILOVER must.",
        ),
        price: "Its reads can be stale. Do not make this change during a deadlocked FAILOVER, whose \
                target it promotes even if that is empty.",
        steps: Steps::SetOnNodes,
        ..ROW
    },
    Remedy {
        name: "replica-priority",
        causes: &[
            GovernedBy(GoverningSetting::ReplicaPriority),
            Finding(Cause::PrimaryDied),
            Outage,
        ],
        applies: |at| {
            at.plan.sentinel.is_some()
                && bars_all_replicas(at.plan, |config| config.replica_priority == 0)
        },
        edit: Edit::Settings(|_| set("replica-priority", 100)),
        sentence: Fixed("Allow the replicas to be promoted."),
        price: "Each node must be able to carry the primary's load.",
        steps: Steps::SetOnNodes,
        properties: &[SuitsDeployments, EnablesFailover],
        ..ROW
    },
    Remedy {
        name: "down-after-5s",
        causes: &[GovernedBy(GoverningSetting::DownAfterMilliseconds), Outage],
        applies: |at| down_after(at.plan) > Some(SAFE_DETECTION),
        edit: Edit::Settings(|_| set("down-after-milliseconds", millis(SAFE_DETECTION))),
        sentence: Fixed("Make the Sentinels detect a dead primary sooner."),
        price: SAFE_DETECTION_PRICE,
        steps: Steps::SetOnSentinels,
        properties: &[SuitsDeployments, SetsThreshold, LimitsLoss],
        ..ROW
    },
    Remedy {
        name: "down-after-2s",
        causes: &[GovernedBy(GoverningSetting::DownAfterMilliseconds), Outage],
        applies: |at| down_after(at.plan).is_some_and(is_between_fast_and_safe),
        edit: Edit::Settings(|_| set("down-after-milliseconds", millis(FAST_DETECTION))),
        sentence: Fixed("Make the Sentinels detect a dead primary sooner."),
        price: FAST_DETECTION_PRICE,
        steps: Steps::SetOnSentinels,
        properties: &[RisksData, RisksDataByDegree],
        worsens: &[QuickRestart, Stall],
        ..ROW
    },
    Remedy {
        name: "longer-down-after",
        causes: &[
            RepeatedFailovers,
            Finding(Cause::NeverAgreed),
            Finding(Cause::StaleReports),
        ],
        applies: |at| down_after(at.plan).is_some_and(|time| time < FAST_DETECTION),
        edit: Edit::Settings(|_| set("down-after-milliseconds", millis(SAFE_DETECTION))),
        sentence: Fixed("Keep the Sentinels from replacing a healthy primary after a brief delay."),
        price: "A dead primary is detected later.",
        steps: Steps::SetOnSentinels,
        properties: &[
            SuitsDeployments,
            RisksAvailability,
            EnablesFailover,
            SetsThreshold,
        ],
        ..ROW
    },
    Remedy {
        name: "failover-timeout",
        causes: &[GovernedBy(GoverningSetting::FailoverTimeout), SlowElection],
        // To halve it is the least that is worth a change.
        applies: |at| {
            let sentinel = at.plan.sentinel.as_ref();
            sentinel.is_some_and(|sentinel| sentinel.config.failover_timeout > Duration::secs(20))
        },
        edit: Edit::Settings(|_| set("failover-timeout", 10_000)),
        sentence: Fixed("Make the Sentinels retry a failed failover sooner."),
        price: "A promotion that takes over 10 s is abandoned, and after that time all remaining \
                replicas resync at once.",
        steps: Steps::SetOnSentinels,
        properties: &[SuitsDeployments, SetsThreshold],
        ..ROW
    },
    Remedy {
        name: "reboot-down-after",
        causes: &[Outage],
        applies: waits_for_loading_primary,
        edit: Edit::Settings(|_| set("master-reboot-down-after-period", 1_000)),
        sentence: Fixed(
            "Make the Sentinels fail over a restarted primary that is still loading its dataset.",
        ),
        price: "A restart of the primary causes a failover even if loading would end soon. If it \
                ends during that failover, the old primary accepts writes that are then lost.",
        steps: Steps::SetUnseenOnSentinels,
        worsens: &[QuickRestart],
        ..ROW
    },
    Remedy {
        name: "replica-failover",
        causes: &[
            GovernedBy(GoverningSetting::ClusterReplicaNoFailover),
            Finding(Cause::PrimaryDied),
            Outage,
        ],
        applies: |at| {
            at.plan.cluster.is_some()
                && bars_all_replicas(at.plan, |config| config.cluster_replica_no_failover)
        },
        edit: Edit::Settings(|_| set("cluster-replica-no-failover", "no")),
        sentence: Fixed("Allow the replicas to be promoted."),
        price: "Each node must be able to carry the primary's load.",
        steps: Steps::SetOnNodes,
        properties: &[SuitsDeployments, EnablesFailover],
        ..ROW
    },
    Remedy {
        name: "failover-on-sigterm",
        causes: &[Outage],
        applies: |at| has_shutdown_failover(at.plan, at.version) && terminates_node(at.plan),
        edit: Edit::Settings(|_| set("shutdown-on-sigterm", "failover")),
        sentence: Fixed("Make a primary promote a replica when it receives SIGTERM."),
        price: "Without a replica that has caught up, it is an ordinary shutdown.",
        steps: Steps::SetOnNodes,
        properties: &[SuitsDeployments, NeedsValkey9],
        ..ROW
    },
    Remedy {
        name: "node-timeout-5s",
        // A primary that is cut off also takes writes for that time.
        causes: &[
            GovernedBy(GoverningSetting::ClusterNodeTimeout),
            NoPrimary,
            LossInFailover,
        ],
        applies: |at| node_timeout(at.plan) > Some(SAFE_DETECTION),
        edit: Edit::Settings(|_| set("cluster-node-timeout", millis(SAFE_DETECTION))),
        sentence: Fixed("Make the cluster detect a dead primary sooner."),
        price: SAFE_DETECTION_PRICE,
        steps: Steps::SetOnNodes,
        properties: &[SuitsDeployments, SetsThreshold],
        ..ROW
    },
    Remedy {
        name: "node-timeout-2s",
        causes: &[GovernedBy(GoverningSetting::ClusterNodeTimeout), NoPrimary],
        applies: |at| node_timeout(at.plan).is_some_and(is_between_fast_and_safe),
        edit: Edit::Settings(|_| set("cluster-node-timeout", millis(FAST_DETECTION))),
        sentence: Fixed("Make the cluster detect a dead primary sooner."),
        price: FAST_DETECTION_PRICE,
        steps: Steps::SetOnNodes,
        properties: &[RisksData, RisksDataByDegree],
        worsens: &[QuickRestart, Stall],
        ..ROW
    },
    Remedy {
        name: "partial-coverage",
        causes: &[
            GovernedBy(GoverningSetting::ClusterRequireFullCoverage),
            ClusterDown,
        ],
        applies: |at| {
            at.plan.cluster.is_some()
                && configs(at.plan).any(|config| config.cluster_require_full_coverage)
        },
        edit: Edit::Settings(|_| set("cluster-require-full-coverage", "no")),
        sentence: Fixed("Keep the other shards serving while one has no primary."),
        price: "The application sees only part of its keys meanwhile.",
        steps: Steps::SetOnNodes,
        ..ROW
    },
    Remedy {
        name: "any-replica-age",
        causes: &[GovernedBy(GoverningSetting::ClusterReplicaValidityFactor)],
        applies: |at| at.plan.cluster.is_some(),
        edit: Edit::Settings(|_| set("cluster-replica-validity-factor", 0)),
        sentence: Fixed("Let a replica fail over however old its data are."),
        price: "A failover can lose more writes. A replica that has restarted empty can be elected, \
                which erases the keys of its shard.",
        steps: Steps::SetOnNodes,
        properties: &[SuitsDeployments, RisksData],
        ..ROW
    },
    Remedy {
        name: "more-clients",
        causes: &[GovernedBy(GoverningSetting::Maxclients)],
        // A program opens any number of connections.
        applies: |at| {
            at.plan.has_external_clients()
                || client_limit(at.plan) < at.plan.sufficient_maxclients()
        },
        edit: Edit::Settings(|plan| set("maxclients", higher_client_limit(plan))),
        sentence: Fixed(
            "Leave room for all clients at each node, beside the connections of other servers.",
        ),
        price: "The server's limit of open files must be at least 32 higher.",
        steps: Steps::SetOnNodes,
        ..ROW
    },
];

fn set(name: &'static str, value: impl std::fmt::Display) -> Vec<SettingEdit> {
    vec![SettingEdit::new(name, value)]
}

fn millis(time: Duration) -> u64 {
    time.as_nanos() / 1_000_000
}

fn configs(plan: &Plan) -> impl Iterator<Item = &Config> {
    plan.nodes.iter().map(|node| &node.config)
}

fn has_replicas(plan: &Plan) -> bool {
    plan.nodes.iter().any(|node| node.replica_of.is_some())
}

fn required_replicas(plan: &Plan) -> u32 {
    let counts = configs(plan).map(|config| config.min_replicas_to_write);
    counts.max().unwrap_or(0)
}

/// A primary without a replica would refuse every write, even before any fault. The search would find
/// that out, but a fix that is not run has only this guard.
fn can_require_replicas(plan: &Plan) -> bool {
    let is_lax = |config: &Config| {
        config.min_replicas_to_write == 0
            || config.min_replicas_max_lag > Duration::secs(MAX_LAG_SECONDS)
    };
    let all_have_replicas = !replicas_by_primary(plan).iter().any(Vec::is_empty);
    all_have_replicas && configs(plan).any(is_lax)
}

/// Returns whether a primary has only barred replicas. To bar some of them is a deliberate choice.
fn bars_all_replicas(plan: &Plan, is_barred: fn(&Config) -> bool) -> bool {
    replicas_by_primary(plan)
        .into_iter()
        .any(|replicas| !replicas.is_empty() && replicas.into_iter().all(is_barred))
}

/// Returns eight times the largest backlog, and at least 64 MB.
fn larger_backlog(plan: &Plan) -> String {
    let largest = configs(plan).map(|config| config.repl_backlog_size).max();
    let megabytes = largest.unwrap_or(0).div_ceil(1 << 20).max(8) * 8;
    format!("{megabytes}mb")
}

/// Returns the detection time of the slowest Sentinel.
fn down_after(plan: &Plan) -> Option<Duration> {
    let instances = plan.sentinels().filter_map(|id| plan.sentinel_plan(id));
    instances.map(|instance| instance.config.down_after).max()
}

/// Returns the detection time of the slowest node of a cluster.
fn node_timeout(plan: &Plan) -> Option<Duration> {
    plan.cluster.as_ref()?;
    configs(plan)
        .map(|config| config.cluster_node_timeout)
        .max()
}

fn is_between_fast_and_safe(detection: Duration) -> bool {
    detection > FAST_DETECTION && detection <= SAFE_DETECTION
}

fn waits_for_loading_primary(at: &Situation<'_>) -> bool {
    let Some(sentinel) = &at.plan.sentinel else {
        return false;
    };
    let loads_slowly = configs(at.plan).any(|config| config.dataset_load > Duration::secs(1));
    // The setting is new in Redis 7.0.
    let has_setting = oldest_version(at.plan, at.version).base > Base::V6_2;
    sentinel.config.reboot_down_after.is_none() && loads_slowly && has_setting
}

fn terminates_node(plan: &Plan) -> bool {
    let mut steps = plan.document.timeline.iter();
    steps.any(|step| matches!(step.action, Some(ActionSpec::Terminate { .. })))
}

fn client_limit(plan: &Plan) -> u64 {
    let limits = configs(plan).map(|config| u64::from(config.maxclients));
    limits.min().unwrap_or(0)
}

/// Returns a limit with room for twice the scenario's connections, since a client that moves can still
/// have its old ones.
fn higher_client_limit(plan: &Plan) -> u64 {
    let needed = plan.sufficient_maxclients().max(2 * client_limit(plan));
    needed.next_multiple_of(100)
}
