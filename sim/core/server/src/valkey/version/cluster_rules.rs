//! Version differences in cluster mode, as data.
//!
//! Most of them are in `cluster_legacy.c`. Each field names its pull request or its source.

/// The delay between the failure of a primary and its replica's request for votes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ElectionDelayRule {
    /// 500 ms, plus up to 500 ms at random, plus 1 s for each replica with a better rank (up to
    /// 8.1).
    HalfASecond,
    /// The same, with a thirtieth of the node timeout in place of 500 ms if that is less. A replica
    /// without data waits another 500 ms (9.0, PR 2449).
    ByNodeTimeout {
        /// The process survives a node timeout below 30 ms, whose thirtieth is zero. 9.0.0 divides
        /// by it.
        survives_zero: bool,
    },
}

/// The handling of a packet in which a primary announces, under an outdated epoch, that it has
/// become a replica.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum StalePacketRule {
    /// If the sender's known epoch is greater, the node ignores the part about the new primary and
    /// accepts the rest (8.0.1).
    Believed,
    /// The node drops the packet if the new primary's epoch is greater (PR 1777: 8.0.3, 8.1.1).
    DroppedByPrimary,
    /// The node also drops it if the sender's epoch is greater (PR 2811: 9.1).
    DroppedByEither,
}

/// The way a node counts failure reports.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailureReportCountRule {
    /// Every report counts for twice the node timeout, and only a voting primary can withdraw its
    /// report (8.0).
    OfAll,
    /// Reports from nodes that no longer vote are ignored, and any node can withdraw its report (PR
    /// 1184: 8.1).
    OfVoters,
    /// Report times are rounded up to whole seconds, so a report counts for up to 1 s longer (PR
    /// 2277: 9.0).
    BySecond,
}

/// The point at which a node announces a change of its role or epoch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RoleBroadcastTiming {
    /// In its next PING or PONG, unless it was elected (8.0).
    WithNextPing,
    /// At once, by broadcasting a PONG (PR 1295 and PR 1813: 8.1).
    AtOnce,
    /// At once, and also when a replica leaves a primary that has become a replica (9.0).
    AlsoOfSubReplicas,
}

/// The selection of nodes for the gossip section of a packet.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum GossipSelectionRule {
    /// Each node is picked at random (up to 9.0).
    OneByOne,
    /// Consecutive nodes, from a random start (PR 3258: 9.1).
    InARow,
}

/// The rules of cluster mode in which versions differ.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ClusterRules {
    /// The delay before a replica asks for votes.
    pub election_delay: ElectionDelayRule,
    /// Replicas of different failed primaries stagger their elections (PR 1018).
    pub failed_primary_rank: bool,
    /// A replica schedules its election in the turn in which it learns of the FAIL, rather than in
    /// the next `clusterCron` (PR 2209).
    pub planned_at_fail: bool,
    /// The best-ranked replica asks for votes at once if all other replicas know of the FAIL. It
    /// also gets votes from primaries that do not know yet (PR 2227).
    pub best_replica_at_once: bool,
    /// A replica keeps its primary-failed flag after it changes primary, and after its primary
    /// recovers, so a later election appears to be agreed (until PR 4533).
    pub stale_fail_flag: bool,
    /// The best-ranked replica also forces the votes for a failure that is older than twice the node
    /// timeout, which the voters may have cleared (`clusterRequestFailoverAuth`, 9.1.4,
    /// cluster_legacy.c).
    pub forces_retried_votes: bool,
    /// A replica resets its election when another node has the same or a later epoch (PR 1339).
    pub reset_by_foreign_epoch: bool,
    /// A primary votes for the replicas of a given primary at most once in twice the node timeout
    /// (until PR 1305 and PR 1356).
    pub votes_are_rationed: bool,
    /// A candidate that is refused for stale slot epochs gets an UPDATE that names the slots' owner
    /// (PR 2178).
    pub refusal_with_update: bool,
    /// Voters send their refusals, and a replica restarts at once an election that it can no longer
    /// win (`clusterProcessFailoverAuthNack`, 9.2.2, cluster_legacy.c).
    pub refusal_is_told: bool,
    /// A vote that arrives between two elections counts for the second, although it was cast in the
    /// epoch of the first (until `clusterProcessFailoverAuthAck`, 9.2.2, cluster_legacy.c).
    pub late_votes: bool,
    /// A restarted primary votes before it considers the cluster healthy (until PR 1032).
    pub restarted_votes: bool,
    /// A manual failover resets the election in progress (PR 1274), and with `FORCE` it starts in
    /// the same turn (PR 1067).
    pub manual_resets_election: bool,
    /// A manual failover schedules and starts its election in one turn (PR 1081).
    pub manual_in_one_turn: bool,
    /// `cluster-manual-failover-timeout` exists (PR 1690).
    pub manual_timeout_option: bool,
    /// A voting primary counts the failure reports as soon as it marks a node `PFAIL` (PR 1061).
    pub fail_checked_at_pfail: bool,
    /// The way failure reports are counted.
    pub failure_reports: FailureReportCountRule,
    /// Reconnects to an unreachable node are throttled (PR 2154).
    pub dials_are_rationed: bool,
    /// A link whose PING is unanswered for the node timeout is reopened, even if other data arrive
    /// on it (PR 4171).
    pub renewed_despite_data: bool,
    /// The selection of nodes for gossip.
    pub gossip_choice: GossipSelectionRule,
    /// A node accepts gossiped PONG times for a node that it cannot reach itself (until PR 2512).
    pub gossip_about_lost: bool,
    /// The point at which a change of role or epoch is announced.
    pub news: RoleBroadcastTiming,
    /// A primary that announces its demotion keeps its slots until another node claims them (8.0).
    /// In earlier versions the slots have no owner meanwhile, so the receiver considers the cluster
    /// down (`clusterProcessPacket`).
    pub slots_outlive_role: bool,
    /// A replica that joins another shard keeps reporting its offset from the old shard until it
    /// has the new data (until PR 885).
    pub keeps_old_place: bool,
    /// A demoted primary's announcement of its new primary also moves its slots there (PR 2301).
    pub slots_by_old_primary: bool,
    /// The handling of outdated demotion announcements.
    pub stale_packets: StalePacketRule,
    /// A replica redirects keyless commands of clients with the redirect capability (PR 3505).
    pub keyless_redirect: bool,
    /// A script's write is checked against slot ownership before the node's role (measured with
    /// 9.1.2; `scriptCall` of 8.0.1, script.c, has the opposite order).
    pub script_slots_first: bool,
    /// A restarted replica keeps the epoch that it had as a primary (until redis PR 10798).
    pub replicas_keep_epochs: bool,
    /// `CLUSTER FORGET` propagates to all nodes (7.2).
    pub forgotten_by_all: bool,
    /// A node sends MEET to a peer that does not connect back, so a forgotten node rejoins (PR
    /// 1307).
    pub greets_again: bool,
    /// `CLUSTER MIGRATESLOTS` exists (PR 1949).
    pub atomic_slot_migration: bool,
    /// The target of a slot migration broadcasts its new slots in the turn in which it takes them
    /// ([`Remedy::SlotsToldAtOnce`](super::Remedy::SlotsToldAtOnce)).
    pub slots_told_at_once: bool,
    /// A manual failover waits for the end of a slot migration
    /// ([`Remedy::FailoverAfterSlots`](super::Remedy::FailoverAfterSlots)).
    pub failover_after_slots: bool,
    /// A node that joins another shard stands for election only after it has synced
    /// ([`Remedy::StandsWhenSynced`](super::Remedy::StandsWhenSynced)).
    pub stands_when_synced: bool,
    /// Replicas with equal offsets are ranked by node ID, and an election moves forward when its
    /// rank improves (PR 762). Before, it was only ever delayed.
    pub ranks_by_id: bool,
    /// A node that gets a new primary forgets its last election (PR 782). Before, it started no
    /// other for four node timeouts.
    pub new_primary_resets_election: bool,
    /// `cluster-replica-no-failover` accepts `if-empty` (PR 4425).
    pub no_failover_if_empty: bool,
    /// Published messages cross the bus without the sender's epochs and offset (PR 654).
    pub light_publish_header: bool,
    /// A node uses the light header on a link only after a PONG (PR 2817).
    /// Before, a published message could be the first on a link, which the receiver then closed.
    pub light_header_awaits_pong: bool,
    /// A node that joins another shard unsubscribes the clients of its old shard's channels (redis
    /// issue 12558).
    pub unsubscribes_on_leaving_shard: bool,
    /// A replica of a primary without slots stands for election, and the rest of its shard follows
    /// it (PR 445; compare `clusterHandleSlaveFailover`, 7.2.7, cluster.c:4267).
    pub empty_shards_fail_over: bool,
    /// A primary without slots reports failures too (until PR 634, which is also in 7.2.7;
    /// `markNodeAsFailingIfNeeded`, Redis 7.0.15, cluster.c:1514).
    pub empty_primaries_report: bool,
    /// The only primary of a cluster marks a node `FAIL` without waiting for a report (Redis PR
    /// 12824; `clusterCron`, 7.2.7, cluster.c:4829).
    pub sole_primary_marks_fail: bool,
    /// Migrating and importing slots survive a failover (PR 445). A primary replicates `CLUSTER
    /// SETSLOT`, so a write pause postpones it (commands/cluster-setslot.json), and slot claims
    /// update those states (`clusterUpdateSlotsConfigWith`, 8.0.1, cluster_legacy.c:2443).
    pub replicates_setslot: bool,
    /// `CLUSTER SETSLOT` refuses the node itself as the other end of a migration
    /// (`clusterParseSetSlotCommand`, 9.1.2, cluster_legacy.c:7699; 9.0.3 lacks it).
    pub setslot_refuses_myself: bool,
    /// A node saves `nodes.conf` when it joins another shard. Versions before 7.2 have no shard IDs
    /// (`updateShardId`, 7.2.7, cluster.c:960).
    pub saves_new_shard: bool,
    /// A replica of a replica changes primary only at a new slot claim
    /// (`clusterUpdateSlotsConfigWith`, 7.2.7, cluster.c:2489). Valkey 8.0 does so as soon as a
    /// peer changes primary (`clusterProcessPacket`, 8.0.1, cluster_legacy.c:3380).
    pub sub_replica_waits_for_claim: bool,
    /// The successor of a primary that loses its last slots is a node of its shard. Before Valkey
    /// 8.0, it is a node that claims exactly those slots (`clusterUpdateSlotsConfigWith`, 7.2.7,
    /// cluster.c:2470).
    pub successor_by_shard: bool,
    /// A primary that loses its last slots and remains a primary keeps their keys (until PR 1285;
    /// compare `clusterUpdateSlotsConfigWith`, 8.1.1, cluster_legacy.c:2787).
    pub keeps_keys_of_last_slots: bool,
    /// A restarted primary deletes the keys of other nodes' slots (`verifyClusterConfigWithData`,
    /// 8.0.1, cluster_legacy.c:5396; measured with Redis 8.6.2).
    pub deletes_foreign_keys_at_startup: bool,
    /// `CLUSTER REPLICATE` reconnects even to the current primary (compare `clusterCommandSpecial`,
    /// 8.0.1, cluster_legacy.c:6656).
    pub replicate_always_reconnects: bool,
    /// A node broadcasts its new primary after `CLUSTER REPLICATE` (`clusterCommandSpecial`, 8.0.1,
    /// cluster_legacy.c:6666; measured with Redis 8.6.2).
    pub broadcasts_replicate: bool,
    /// A replica broadcasts its migration to an orphaned primary (`clusterHandleReplicaMigration`,
    /// 9.1.2, cluster_legacy.c:5951).
    pub broadcasts_replica_migration: bool,
    /// A node repeats a MEET only to peers that announce support for that (`nodeSupportsMultiMeet`,
    /// 9.1.2, cluster_legacy.c:6093).
    pub checks_multi_meet: bool,
    /// `SHUTDOWN` accepts `FAILOVER` and `SAFE`, and a replica obeys the takeover request of a
    /// primary that shuts down (PR 1091, PR 2292).
    pub shutdown_failover: bool,
    /// A primary that shuts down does not choose a replica with `cluster-replica-no-failover`
    /// (`clusterAutoFailoverOnShutdown`, 9.1.4, cluster_legacy.c).
    pub shutdown_respects_no_failover: bool,
    /// A node ignores a replica's new primary if it knows that primary as a replica of the sender
    /// (`clusterReplicaChainReaches`, 9.1.5, cluster_legacy.c).
    pub ignores_replica_cycles: bool,
    /// A MEET from a peer that has been known for longer than the handshake timeout closes the
    /// outbound link to it (`clusterProcessPacket`, 8.1.1, cluster_legacy.c:3393).
    pub meet_reopens_link: bool,
    /// The first heartbeat of a promoted replica counts as a slot claim, even if the receiver
    /// already has the same slots for it (PR 754; `clusterProcessPacket`, 8.0.1,
    /// cluster_legacy.c:3419).
    pub promotion_is_claim: bool,
    /// A replica whose heartbeat has outdated slots gets an UPDATE, as a primary does (until PR
    /// 754; `clusterProcessPacket`, 7.2.7, cluster.c:3133).
    pub updates_stale_replicas: bool,
}

impl ClusterRules {
    /// Redis 6.2.0.
    pub(super) const OLDEST: ClusterRules = ClusterRules {
        election_delay: ElectionDelayRule::HalfASecond,
        failed_primary_rank: false,
        planned_at_fail: false,
        best_replica_at_once: false,
        stale_fail_flag: false,
        reset_by_foreign_epoch: false,
        votes_are_rationed: true,
        refusal_with_update: false,
        refusal_is_told: false,
        late_votes: true,
        restarted_votes: true,
        manual_resets_election: false,
        manual_in_one_turn: false,
        manual_timeout_option: false,
        fail_checked_at_pfail: false,
        failure_reports: FailureReportCountRule::OfAll,
        dials_are_rationed: false,
        renewed_despite_data: false,
        gossip_choice: GossipSelectionRule::OneByOne,
        gossip_about_lost: true,
        news: RoleBroadcastTiming::WithNextPing,
        slots_outlive_role: false,
        keeps_old_place: true,
        slots_by_old_primary: false,
        stale_packets: StalePacketRule::Believed,
        keyless_redirect: false,
        script_slots_first: false,
        replicas_keep_epochs: true,
        forgotten_by_all: false,
        greets_again: false,
        atomic_slot_migration: false,
        slots_told_at_once: false,
        failover_after_slots: false,
        stands_when_synced: false,
        ranks_by_id: false,
        new_primary_resets_election: false,
        no_failover_if_empty: false,
        light_publish_header: false,
        light_header_awaits_pong: false,
        unsubscribes_on_leaving_shard: false,
        empty_shards_fail_over: false,
        empty_primaries_report: true,
        sole_primary_marks_fail: false,
        replicates_setslot: false,
        setslot_refuses_myself: false,
        saves_new_shard: false,
        sub_replica_waits_for_claim: true,
        successor_by_shard: false,
        keeps_keys_of_last_slots: false,
        deletes_foreign_keys_at_startup: false,
        replicate_always_reconnects: true,
        broadcasts_replicate: false,
        broadcasts_replica_migration: false,
        checks_multi_meet: false,
        shutdown_failover: false,
        meet_reopens_link: false,
        promotion_is_claim: false,
        updates_stale_replicas: true,
        forces_retried_votes: false,
        shutdown_respects_no_failover: false,
        ignores_replica_cycles: false,
    };
}
