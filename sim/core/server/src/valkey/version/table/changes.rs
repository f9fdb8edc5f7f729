//! The changes to the modelled rules since Redis 6.2.0, and the releases that have them.
//!
//! The field that a change sets cites Valkey's function.

use std::fmt;

use super::table_release;
use crate::valkey::version::{
    Behaviour, ElectionDelayRule, EmptyReplStreamRule, ErrorWording, FailoverAbortPolicy,
    FailureReportCountRule, GossipSelectionRule, HandOverDualChannelRule, HandOverRule,
    PostponedUnblockRule, RdbDownloadMode, RedirectInMulti, RoleBroadcastTiming,
    RoleChangeUnblockRule, ServerRelease, StalePacketRule, gate,
};

/// An upstream change to one or more rules.
#[derive(Debug)]
pub struct RuleChange {
    /// The first release with it in each line, as [`ServerRelease::has_change_of`] takes them.
    pub releases: &'static str,
    /// Valkey's pull request, or else the source file that shows the change.
    pub source: &'static str,
    /// The new behaviour, as a clause.
    pub summary: &'static str,
    /// Makes the change.
    pub apply: fn(&mut Behaviour),
}

impl RuleChange {
    /// Returns the first release with it in each line.
    pub fn first_releases(&self) -> Vec<ServerRelease> {
        self.releases.split(' ').map(table_release).collect()
    }
}

impl fmt::Display for RuleChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.summary, self.source)
    }
}

/// All changes. Of two that set the same rule, the later one comes last.
pub const RULE_CHANGES: &[RuleChange] = &[
    // Redis up to the fork
    RuleChange {
        releases: "6.2.8 7.0.0",
        source: "Redis PR 9676",
        summary: "a manual failover unpauses writes when it ends",
        apply: |rules| rules.redis.manual_failover_unpauses = true,
    },
    RuleChange {
        releases: "7.0.0",
        source: "Redis 7.0 server.c",
        summary: "the gates, the flags and the errors are those of 7.0",
        apply: |rules| {
            rules.gates = gate::ORDER_7_2;
            rules.wording = ErrorWording::V7_2;
            rules.redis.newer_flags = true;
        },
    },
    RuleChange {
        releases: "7.0.0",
        source: "Redis PR 9872",
        summary: "each pause has its own purpose, and SHUTDOWN waits for replicas",
        apply: |rules| {
            rules.redis.pauses_are_apart = true;
            rules.redis.shutdown_waits = true;
        },
    },
    RuleChange {
        releases: "7.0.0",
        source: "Redis PR 9323",
        summary: "a node keeps its replicas until it has loaded new data",
        apply: |rules| rules.redis.history_is_kept = true,
    },
    RuleChange {
        releases: "7.0.0",
        source: "Redis PR 8015",
        summary: "a restarted primary restores its replication ID",
        apply: |rules| rules.redis.history_is_loaded = true,
    },
    RuleChange {
        releases: "7.0.0",
        source: "Redis PR 10092",
        summary: "a full resync is diskless by default",
        apply: |rules| rules.redis.diskless_sync = true,
    },
    RuleChange {
        releases: "7.0.0",
        source: "Redis PR 8820 and PR 10126",
        summary: "scripts can declare their flags",
        apply: |rules| rules.redis.scripts_declare = true,
    },
    RuleChange {
        releases: "7.0.0",
        source: "Redis PR 9526",
        summary: "partly migrated keys get TRYAGAIN",
        apply: |rules| rules.redis.half_moved_waits = true,
    },
    RuleChange {
        releases: "7.0.0",
        source: "Redis PR 9530",
        summary: "cluster nodes announce host names",
        apply: |rules| rules.redis.cluster_hostnames = true,
    },
    RuleChange {
        releases: "7.0.0",
        source: "Redis PR 10798",
        summary: "a restarted replica has no epoch",
        apply: |rules| rules.cluster.replicas_keep_epochs = false,
    },
    RuleChange {
        releases: "redis-7.2.0",
        source: "7.2.7 cluster.c",
        summary: "CLUSTER FORGET propagates, and shards have IDs",
        apply: |rules| {
            rules.cluster.forgotten_by_all = true;
            rules.cluster.saves_new_shard = true;
        },
    },
    RuleChange {
        releases: "redis-7.2.5 7.2.6",
        source: "Redis PR 12824",
        summary: "the only primary of a cluster marks a node as failed by itself",
        apply: |rules| rules.cluster.sole_primary_marks_fail = true,
    },
    RuleChange {
        releases: "redis-7.2.5 7.2.6",
        source: "Redis PR 13004",
        summary: "a blocking command loses its timeout if a pause postpones it",
        apply: |rules| rules.drops_postponed_timeout = true,
    },
    // Valkey 8.0
    RuleChange {
        releases: "7.2.6",
        source: "PR 634",
        summary: "primaries without slots report no failures",
        apply: |rules| rules.cluster.empty_primaries_report = false,
    },
    RuleChange {
        releases: "8.0.0-rc1",
        source: "PR 325",
        summary: "a replica redirects clients that have the capability",
        apply: |rules| {
            rules.gates = gate::ORDER_8_0;
            rules.capa = true;
        },
    },
    RuleChange {
        releases: "8.0.0-rc1",
        source: "8.0.1 replication.c and multi.c",
        summary: "a replica announces its version, resyncs can use two channels, and MULTI \
                  has new errors",
        apply: |rules| {
            rules.replconf_version = true;
            rules.dual_channel = true;
            rules.wording = ErrorWording::V8;
        },
    },
    RuleChange {
        releases: "redis-7.4.0 8.0.0-rc1",
        source: "Redis PR 13055",
        summary: "a demoted primary keeps its slots until another node claims them",
        apply: |rules| rules.cluster.slots_outlive_role = true,
    },
    RuleChange {
        releases: "redis-7.4.0 8.0.0-rc1",
        source: "Redis issue 12558",
        summary: "a node that leaves its shard ends the subscriptions to its channels",
        apply: |rules| rules.cluster.unsubscribes_on_leaving_shard = true,
    },
    RuleChange {
        releases: "8.0.0-rc1",
        source: "PR 445",
        summary: "slot migrations and empty shards survive a failover",
        apply: |rules| {
            rules.cluster.replicates_setslot = true;
            rules.cluster.empty_shards_fail_over = true;
        },
    },
    RuleChange {
        releases: "8.0.0-rc1",
        source: "8.0.1 cluster_legacy.c",
        summary: "replicas find their primary by its shard",
        apply: |rules| {
            rules.cluster.sub_replica_waits_for_claim = false;
            rules.cluster.successor_by_shard = true;
            rules.cluster.keeps_keys_of_last_slots = true;
        },
    },
    RuleChange {
        releases: "redis-8.6.0 8.0.0-rc1",
        source: "8.0.1 cluster_legacy.c",
        summary: "CLUSTER REPLICATE is broadcast, and a restarted primary deletes other \
                  shards' keys",
        apply: |rules| {
            rules.cluster.broadcasts_replicate = true;
            rules.cluster.deletes_foreign_keys_at_startup = true;
        },
    },
    RuleChange {
        releases: "8.0.0-rc1",
        source: "PR 654",
        summary: "published messages cross the bus with a light header",
        apply: |rules| rules.cluster.light_publish_header = true,
    },
    RuleChange {
        releases: "8.0.0-rc1",
        source: "PR 754",
        summary: "a promotion counts as a claim of slots",
        apply: |rules| {
            rules.cluster.promotion_is_claim = true;
            rules.cluster.updates_stale_replicas = false;
        },
    },
    RuleChange {
        releases: "8.0.0-rc1",
        source: "PR 762",
        summary: "replicas with equal offsets are ranked by ID",
        apply: |rules| rules.cluster.ranks_by_id = true,
    },
    RuleChange {
        releases: "8.0.0-rc1",
        source: "PR 782",
        summary: "a node that gets a new primary forgets its last election",
        apply: |rules| rules.cluster.new_primary_resets_election = true,
    },
    RuleChange {
        releases: "8.0.0",
        source: "PR 871",
        summary: "commands wait during the hand-over",
        apply: |rules| rules.while_in_progress = HandOverRule::MERGED,
    },
    RuleChange {
        releases: "8.0.0",
        source: "PR 895",
        summary: "a redirect makes a transaction abort",
        apply: |rules| rules.redirect_in_multi = RedirectInMulti::Spoil,
    },
    RuleChange {
        releases: "8.0.0",
        source: "PR 884",
        summary: "CLUSTER REPLICATE keeps the link to the current primary",
        apply: |rules| rules.cluster.replicate_always_reconnects = false,
    },
    RuleChange {
        releases: "8.0.0",
        source: "PR 885",
        summary: "a replica that joins another shard forgets its offset",
        apply: |rules| rules.cluster.keeps_old_place = false,
    },
    // Valkey 8.1
    RuleChange {
        releases: "8.1.0",
        source: "PR 1018",
        summary: "replicas of several failed primaries wait for each other",
        apply: |rules| rules.cluster.failed_primary_rank = true,
    },
    RuleChange {
        releases: "8.1.0",
        source: "PR 1061",
        summary: "a voter counts the failure reports as soon as it suspects a node",
        apply: |rules| rules.cluster.fail_checked_at_pfail = true,
    },
    RuleChange {
        releases: "8.1.0",
        source: "PR 1081",
        summary: "a manual failover starts its election at once",
        apply: |rules| rules.cluster.manual_in_one_turn = true,
    },
    RuleChange {
        releases: "8.1.0",
        source: "PR 1184",
        summary: "only the failure reports of voters count",
        apply: |rules| rules.cluster.failure_reports = FailureReportCountRule::OfVoters,
    },
    RuleChange {
        releases: "8.0.5 8.1.0",
        source: "PR 1067 and PR 1274",
        summary: "a manual failover resets the election in progress",
        apply: |rules| rules.cluster.manual_resets_election = true,
    },
    RuleChange {
        releases: "8.0.5 8.1.0",
        source: "PR 1285",
        summary: "a primary that loses its last slots deletes their keys",
        apply: |rules| rules.cluster.keeps_keys_of_last_slots = false,
    },
    RuleChange {
        releases: "redis-8.6.0 8.1.0",
        source: "PR 1295 and PR 1813",
        summary: "role changes are broadcast at once",
        apply: |rules| rules.cluster.news = RoleBroadcastTiming::AtOnce,
    },
    RuleChange {
        releases: "8.0.10 8.1.0",
        source: "PR 1305 and PR 1356",
        summary: "a primary votes again without waiting for two node timeouts",
        apply: |rules| rules.cluster.votes_are_rationed = false,
    },
    RuleChange {
        releases: "8.1.0",
        source: "PR 1307",
        summary: "a node repeats its MEET to a peer that does not connect back",
        apply: |rules| {
            rules.cluster.greets_again = true;
            rules.cluster.meet_reopens_link = true;
        },
    },
    RuleChange {
        releases: "8.0.5 8.1.0",
        source: "PR 1339",
        summary: "another node's later epoch resets an election",
        apply: |rules| rules.cluster.reset_by_foreign_epoch = true,
    },
    RuleChange {
        releases: "8.1.0",
        source: "PR 1690",
        summary: "the timeout of a manual failover is a setting",
        apply: |rules| rules.cluster.manual_timeout_option = true,
    },
    RuleChange {
        releases: "8.0.3 8.1.1",
        source: "PR 1777",
        summary: "a node drops a demoted primary's outdated packets",
        apply: |rules| rules.cluster.stale_packets = StalePacketRule::DroppedByPrimary,
    },
    RuleChange {
        releases: "redis-7.4.0 7.2.10 8.0.5 8.1.2",
        source: "PR 2109",
        summary: "a blocking command keeps its timeout if a pause postpones it",
        apply: |rules| rules.drops_postponed_timeout = false,
    },
    RuleChange {
        releases: "redis-7.4.0 7.2.10 8.0.5 8.1.2",
        source: "PR 2117",
        summary: "CLIENT UNBLOCK leaves postponed clients alone",
        apply: |rules| rules.postponed_unblock = PostponedUnblockRule::Refused,
    },
    RuleChange {
        releases: "7.2.10 8.0.5 8.1.2",
        source: "PR 2178",
        summary: "a candidate with stale slot epochs gets an UPDATE",
        apply: |rules| rules.cluster.refusal_with_update = true,
    },
    // Valkey 9.0
    RuleChange {
        releases: "9.0.0",
        source: "9.0.0 server.c",
        summary: "the error for a command that MULTI forbids names the command",
        apply: |rules| rules.wording = ErrorWording::V9_0,
    },
    RuleChange {
        releases: "9.0.0",
        source: "9.1.2 cluster_legacy.c",
        summary: "a replica broadcasts that it has moved to another primary",
        apply: |rules| {
            rules.cluster.news = RoleBroadcastTiming::AlsoOfSubReplicas;
            rules.cluster.broadcasts_replica_migration = true;
        },
    },
    RuleChange {
        releases: "9.0.0",
        source: "PR 1091 and PR 2292",
        summary: "a primary can hand over its slots as it shuts down",
        apply: |rules| rules.cluster.shutdown_failover = true,
    },
    RuleChange {
        releases: "9.0.0",
        source: "PR 1292",
        summary: "Sentinel can coordinate a failover with the primary",
        apply: |rules| {
            rules.sentinel.coordinates = true;
            rules.sentinel.abort_policy = FailoverAbortPolicy::Always;
            rules.sentinel.dies_without_old_primary = true;
        },
    },
    RuleChange {
        releases: "9.0.0",
        source: "PR 1784",
        summary: "a thread downloads the snapshot of a full resync",
        apply: |rules| rules.snapshot_reader = RdbDownloadMode::Thread,
    },
    RuleChange {
        releases: "9.0.0",
        source: "PR 1949",
        summary: "slots can migrate atomically",
        apply: |rules| rules.cluster.atomic_slot_migration = true,
    },
    RuleChange {
        releases: "9.0.0",
        source: "PR 2154",
        summary: "reconnects to an unreachable node are throttled",
        apply: |rules| rules.cluster.dials_are_rationed = true,
    },
    RuleChange {
        releases: "9.0.0",
        source: "PR 2209",
        summary: "a replica schedules its election as soon as its primary has failed",
        apply: |rules| rules.cluster.planned_at_fail = true,
    },
    RuleChange {
        releases: "9.0.0",
        source: "PR 2277",
        summary: "failure reports count for whole seconds",
        apply: |rules| rules.cluster.failure_reports = FailureReportCountRule::BySecond,
    },
    RuleChange {
        releases: "redis-7.4.0 9.0.0",
        source: "PR 2301",
        summary: "a demoted primary's announcement moves its slots",
        apply: |rules| rules.cluster.slots_by_old_primary = true,
    },
    RuleChange {
        releases: "9.0.0",
        source: "PR 2329",
        summary: "blocked clients are redirected when a failover has succeeded",
        apply: |rules| rules.blocked_clients = RoleChangeUnblockRule::RedirectAtCompletion,
    },
    RuleChange {
        releases: "9.0.0",
        source: "PR 2449",
        summary: "an election begins after a thirtieth of the node timeout",
        apply: |rules| {
            rules.cluster.election_delay = ElectionDelayRule::ByNodeTimeout {
                survives_zero: false,
            }
        },
    },
    RuleChange {
        releases: "9.0.0",
        source: "PR 2512",
        summary: "gossip does not revive a node that the receiver cannot reach",
        apply: |rules| rules.cluster.gossip_about_lost = false,
    },
    RuleChange {
        releases: "9.0.1",
        source: "PR 2780",
        summary: "Sentinel sends FAILOVER ABORT only to a node that is in a failover",
        apply: |rules| rules.sentinel.abort_policy = FailoverAbortPolicy::InFailover,
    },
    RuleChange {
        releases: "8.0.11 8.1.5 9.0.1",
        source: "PR 2817",
        summary: "a link carries light headers only after a PONG",
        apply: |rules| rules.cluster.light_header_awaits_pong = true,
    },
    RuleChange {
        releases: "8.1.5 9.0.1",
        source: "PR 2840",
        summary: "a node repeats a MEET only to peers that support that",
        apply: |rules| rules.cluster.checks_multi_meet = true,
    },
    // Valkey 9.1
    RuleChange {
        releases: "9.1.0",
        source: "9.1.2 script.c",
        summary: "a script's write is checked for its slot first, and its error does not name \
                  the script",
        apply: |rules| {
            rules.wording = ErrorWording::V9_1;
            rules.cluster.script_slots_first = true;
        },
    },
    RuleChange {
        releases: "9.1.0",
        source: "PR 1032",
        summary: "a restarted primary votes only once the cluster is up",
        apply: |rules| rules.cluster.restarted_votes = false,
    },
    RuleChange {
        releases: "9.1.0",
        source: "PR 2227",
        summary: "the best replica asks for votes at once, and forces them",
        apply: |rules| {
            rules.cluster.best_replica_at_once = true;
            rules.cluster.stale_fail_flag = true;
            rules.cluster.forces_retried_votes = true;
        },
    },
    RuleChange {
        releases: "9.1.0",
        source: "PR 2659",
        summary: "a failover that ends in a dual-channel resync succeeds",
        apply: |rules| rules.dual_channel_reply = HandOverDualChannelRule::Accepts,
    },
    RuleChange {
        releases: "9.1.0",
        source: "PR 2763",
        summary: "Sentinel keeps old reports that the primary is down",
        apply: |rules| rules.sentinel.keeps_stale_down_reports = true,
    },
    RuleChange {
        releases: "8.0.13 9.0.5 9.1.0",
        source: "PR 2811",
        summary: "a node also drops a demotion that is older than the sender's epoch",
        apply: |rules| rules.cluster.stale_packets = StalePacketRule::DroppedByEither,
    },
    RuleChange {
        releases: "9.1.0",
        source: "PR 3258",
        summary: "gossip is about consecutive nodes",
        apply: |rules| rules.cluster.gossip_choice = GossipSelectionRule::InARow,
    },
    RuleChange {
        releases: "9.1.0",
        source: "PR 3606",
        summary: "an empty replication stream begins with a PING",
        apply: |rules| rules.empty_stream = EmptyReplStreamRule::Ping,
    },
    RuleChange {
        releases: "9.1.0",
        source: "PR 3689",
        summary: "CLUSTER SETSLOT refuses the node itself as its peer",
        apply: |rules| rules.cluster.setslot_refuses_myself = true,
    },
    RuleChange {
        releases: "9.0.5 9.1.1",
        source: "PR 3941",
        summary: "a node survives a node timeout below 30 ms",
        apply: |rules| {
            rules.cluster.election_delay = ElectionDelayRule::ByNodeTimeout {
                survives_zero: true,
            }
        },
    },
    RuleChange {
        releases: "9.0.5 9.1.1",
        source: "PR 4068",
        summary: "Sentinel survives a coordinated failover without the old primary",
        apply: |rules| rules.sentinel.dies_without_old_primary = false,
    },
    // Valkey 9.2
    RuleChange {
        releases: "9.2.0",
        source: "PR 3505",
        summary: "a replica redirects commands without keys",
        apply: |rules| rules.cluster.keyless_redirect = true,
    },
    RuleChange {
        releases: "9.2.0",
        source: "PR 3833, PR 4654 and PR 4700",
        summary: "voters send their refusals, which restart a lost election",
        apply: |rules| rules.cluster.refusal_is_told = true,
    },
    RuleChange {
        releases: "7.2.16 8.0.13 8.1.12 9.0.8 9.1.4 9.2.0",
        source: "PR 4171",
        summary: "a bus link without a PONG is reopened even if other data arrive",
        apply: |rules| rules.cluster.renewed_despite_data = true,
    },
    RuleChange {
        releases: "9.2.0",
        source: "PR 4425",
        summary: "cluster-replica-no-failover accepts if-empty",
        apply: |rules| rules.cluster.no_failover_if_empty = true,
    },
    RuleChange {
        releases: "9.1.3 9.2.0",
        source: "PR 4533",
        summary: "a replica stops announcing a failure that is over",
        apply: |rules| rules.cluster.stale_fail_flag = false,
    },
    RuleChange {
        releases: "9.2.0",
        source: "PR 4655",
        summary: "a vote counts only for the election that asked for it",
        apply: |rules| rules.cluster.late_votes = false,
    },
    RuleChange {
        releases: "9.1.4 9.2.0",
        source: "PR 4913",
        summary: "Sentinel forgets old reports that the primary is down",
        apply: |rules| rules.sentinel.keeps_stale_down_reports = false,
    },
    RuleChange {
        releases: "9.0.8 9.1.4 9.2.0",
        source: "PR 5033",
        summary: "SHUTDOWN FAILOVER passes over a replica that is barred from failovers",
        apply: |rules| rules.cluster.shutdown_respects_no_failover = true,
    },
    RuleChange {
        releases: "9.1.5 9.2.2",
        source: "PR 5446",
        summary: "a retried election forces no votes",
        apply: |rules| rules.cluster.forces_retried_votes = false,
    },
    RuleChange {
        releases: "7.2.17 8.0.14 8.1.13 9.0.9 9.1.5 9.2.1",
        source: "PR 5452",
        summary: "a node does not record two peers as each other's replicas",
        apply: |rules| rules.cluster.ignores_replica_cycles = true,
    },
    RuleChange {
        releases: "7.2.17 8.0.14 8.1.13 9.0.9 9.1.5 9.2.2",
        source: "PR 5826",
        summary: "Sentinel keeps a healthy primary if only a server relays the news of another",
        apply: |rules| rules.sentinel.distrusts_relayed_hellos = true,
    },
];
