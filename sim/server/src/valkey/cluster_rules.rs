//! What versions do differently in cluster mode, as data. All of it is in `cluster_legacy.c`;
//! each field names the pull request that brought the rule.

/// How long a replica waits, after its primary has failed, until it asks for votes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ElectionDelay {
    /// Half a second, up to another half by chance, and a second for each replica that ranks
    /// better (up to 8.1).
    HalfASecond,
    /// The same with a thirtieth of the node time-out for half a second, if that is less, and half
    /// a second more for a replica without data (9.0, PR 2449).
    ByNodeTimeout {
        /// Whether the process survives a node time-out of less than 30 ms, whose thirtieth is
        /// zero: 9.0.0 divides by it.
        survives_zero: bool,
    },
}

/// What a node makes of a packet in which a primary says that it is a replica now, under an epoch
/// that is over.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum StalePackets {
    /// It ignores what that says of the new primary, and believes the rest, if the sender's epoch
    /// is greater (8.0.1).
    Believed,
    /// It drops the packet if the new primary's epoch is greater (PR 1777: 8.0.3, 8.1.1).
    DroppedByPrimary,
    /// It also does so if the sender's is (PR 2811: 9.1).
    DroppedByEither,
}

/// How a node counts who reports another as failing.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailureReports {
    /// Each report for twice the node time-out; only a voter's word takes one back (8.0).
    OfAll,
    /// Without those of nodes that do not vote any more; anybody can take back a report
    /// (PR 1184: 8.1).
    OfVoters,
    /// In whole seconds, rounded up, so that a report counts for up to a second longer
    /// (PR 2277: 9.0).
    BySecond,
}

/// When others learn that a node's role or epoch has changed.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum News {
    /// With its next PING or PONG, unless it was elected (8.0).
    WithNextPing,
    /// At once: all get a PONG (PR 1295 and PR 1813: 8.1).
    AtOnce,
    /// Also of a replica whose primary has become one (9.0).
    AlsoOfSubReplicas,
}

/// How nodes to gossip about are chosen.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum GossipChoice {
    /// One by one, by chance (up to 9.0).
    OneByOne,
    /// In a row, from one chosen by chance (PR 3258: 9.1).
    InARow,
}

/// When a replica takes its election for lost, since too many voters have refused
/// (`clusterProcessFailoverAuthNack`, 9.2).
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum LostElection {
    /// When the voters, without as many as have failed and as many as have refused, are no majority.
    /// Who refuses and then fails is subtracted twice, and who votes and then fails once (issue
    /// 4626).
    ByNumbers,
    /// When the votes that are there and the voters who can still give one are no majority
    /// ([`Remedy::AnswersByVoter`](super::Remedy::AnswersByVoter)).
    ByVoter,
}

/// Which refusals count against an election.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum CountedRefusals {
    /// All of them (9.2).
    All,
    /// Those whose reason is gone in the next epoch
    /// ([`Remedy::CurableRefusals`](super::Remedy::CurableRefusals)).
    Curable,
}

/// The rules of cluster mode in which versions differ.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ClusterRules {
    /// How long a replica waits until it asks for votes.
    pub election_delay: ElectionDelay,
    /// Whether replicas of several failed primaries wait for each other (PR 1018).
    pub failed_primary_rank: bool,
    /// Whether a replica plans its election in the turn in which it learns of the FAIL, and not in
    /// the next `clusterCron` (PR 2209).
    pub planned_at_fail: bool,
    /// Whether the best replica asks for votes at once if all others know of the FAIL, and gets
    /// them from who does not (PR 2227).
    pub best_replica_at_once: bool,
    /// Whether a replica that has another primary still says that its primary has failed, which
    /// makes a later election seem agreed on (until PR 4533).
    pub stale_fail_flag: bool,
    /// Whether an election is given up when another node has its epoch or a later one (PR 1339).
    pub reset_by_foreign_epoch: bool,
    /// Whether a primary votes once in twice the node time-out only for the replicas of another
    /// (until PR 1305 and PR 1356).
    pub votes_are_rationed: bool,
    /// Whether who is refused for its slots' old epoch is told of their owner (PR 2178).
    pub refusal_with_update: bool,
    /// Whether a refusal is a message, and an election that cannot be won any more is held again
    /// at once (`FAILOVER_AUTH_NACK`, PR 3833 and PR 4654).
    pub refusal_is_told: bool,
    /// When refusals make an election a lost one.
    pub lost_election: LostElection,
    /// Which refusals count.
    pub counted_refusals: CountedRefusals,
    /// Whether a vote counts that comes before the replica has asked for votes again: it is one for
    /// the last epoch, and helps to win the next (every version).
    pub late_votes: bool,
    /// Whether a primary that was started again votes before it takes the cluster for healthy
    /// (until PR 1032).
    pub restarted_votes: bool,
    /// Whether a manual failover resets the election that is under way (PR 1274), and one with
    /// `FORCE` begins in the same turn (PR 1067).
    pub manual_resets_election: bool,
    /// Whether a manual failover's election is planned and begun in one turn (PR 1081).
    pub manual_in_one_turn: bool,
    /// Whether `cluster-manual-failover-timeout` exists (PR 1690).
    pub manual_timeout_option: bool,
    /// Whether each voter counts the reports of a failure when it notices one itself (PR 1061).
    pub fail_checked_at_pfail: bool,
    /// How reports of a failure are counted.
    pub failure_reports: FailureReports,
    /// Whether connections to a lost node are rationed (PR 2154).
    pub dials_are_rationed: bool,
    /// Whether a connection on which a PING is not answered for the node time-out is renewed,
    /// whatever else comes in (PR 4171).
    pub renewed_despite_data: bool,
    /// How nodes to gossip about are chosen.
    pub gossip_choice: GossipChoice,
    /// Whether a node believes when others have heard of one that it cannot reach itself (until
    /// PR 2512).
    pub gossip_about_lost: bool,
    /// When others learn that a node's role or epoch has changed.
    pub news: News,
    /// Whether a primary that says it is a replica now keeps its slots until another claims them
    /// (8.0). Before, they have no owner meanwhile, and who hears it takes the cluster for down
    /// (`clusterProcessPacket`).
    pub slots_outlive_role: bool,
    /// Whether a replica that joins another shard still counts with its place in the old one's
    /// history until it has the new data (until PR 885).
    pub keeps_old_place: bool,
    /// Whether an old primary's word that it follows the new one moves its slots there (PR 2301).
    pub slots_by_old_primary: bool,
    /// Old news.
    pub stale_packets: StalePackets,
    /// Whether a replica sends clients that declared the capability on with commands that have no
    /// key (PR 3505).
    pub keyless_redirect: bool,
    /// Whether a script's write is held against the table of slots before it is held against the
    /// node's role (measured with 9.1.2; `scriptCall` of 8.0.1, script.c, has the other order).
    pub script_slots_first: bool,
    /// Whether a replica that is started again still has the epoch that it had as a primary (until
    /// redis PR 10798).
    pub replicas_keep_epochs: bool,
    /// Whether all nodes forget whom one has forgotten (`CLUSTER FORGET`, 7.2).
    pub forgotten_by_all: bool,
    /// Whether a node that the other does not connect to gets a MEET, so that a forgotten one comes
    /// back (PR 1307).
    pub greets_again: bool,
    /// Whether `CLUSTER MIGRATESLOTS` exists (PR 1949).
    pub atomic_slot_migration: bool,
    /// Whether others hear that slots have moved in the turn in which they do
    /// ([`Remedy::SlotsToldAtOnce`](super::Remedy::SlotsToldAtOnce)).
    pub slots_told_at_once: bool,
    /// Whether a manual failover waits for the end of a slot migration
    /// ([`Remedy::FailoverAfterSlots`](super::Remedy::FailoverAfterSlots)).
    pub failover_after_slots: bool,
    /// Whether a node that joins another shard stands for election only once it has had its data
    /// ([`Remedy::StandsWhenSynced`](super::Remedy::StandsWhenSynced)).
    pub stands_when_synced: bool,
}

impl ClusterRules {
    /// Redis 6.2.
    pub(super) const V6_2: ClusterRules = ClusterRules {
        replicas_keep_epochs: true,
        forgotten_by_all: false,
        ..ClusterRules::V7_2
    };

    /// Up to 7.2.
    pub(super) const V7_2: ClusterRules = ClusterRules {
        slots_outlive_role: false,
        ..ClusterRules::V8_0_RC1
    };

    /// 8.0.0-rc1.
    pub(super) const V8_0_RC1: ClusterRules = ClusterRules {
        keeps_old_place: true,
        ..ClusterRules::V8_0_1
    };

    /// 8.0.1 to 8.0.4. (8.0.3 and 8.0.4 drop stale packets already.)
    pub(super) const V8_0_1: ClusterRules = ClusterRules {
        election_delay: ElectionDelay::HalfASecond,
        failed_primary_rank: false,
        planned_at_fail: false,
        best_replica_at_once: false,
        stale_fail_flag: false,
        reset_by_foreign_epoch: false,
        votes_are_rationed: true,
        refusal_with_update: false,
        refusal_is_told: false,
        lost_election: LostElection::ByNumbers,
        counted_refusals: CountedRefusals::All,
        late_votes: true,
        restarted_votes: true,
        manual_resets_election: false,
        manual_in_one_turn: false,
        manual_timeout_option: false,
        fail_checked_at_pfail: false,
        failure_reports: FailureReports::OfAll,
        dials_are_rationed: false,
        renewed_despite_data: false,
        gossip_choice: GossipChoice::OneByOne,
        gossip_about_lost: true,
        news: News::WithNextPing,
        slots_outlive_role: true,
        keeps_old_place: false,
        slots_by_old_primary: false,
        stale_packets: StalePackets::Believed,
        keyless_redirect: false,
        script_slots_first: false,
        replicas_keep_epochs: false,
        forgotten_by_all: true,
        greets_again: false,
        atomic_slot_migration: false,
        slots_told_at_once: false,
        failover_after_slots: false,
        stands_when_synced: false,
    };

    /// 8.0.5 and later.
    pub(super) const V8_0_9: ClusterRules = ClusterRules {
        reset_by_foreign_epoch: true,
        refusal_with_update: true,
        manual_resets_election: true,
        stale_packets: StalePackets::DroppedByPrimary,
        ..ClusterRules::V8_0_1
    };

    /// 8.1.0 and 8.1.1. (8.1.0 believes stale packets still.)
    pub(super) const V8_1_1: ClusterRules = ClusterRules {
        greets_again: true,
        failed_primary_rank: true,
        votes_are_rationed: false,
        refusal_with_update: false,
        manual_in_one_turn: true,
        manual_timeout_option: true,
        fail_checked_at_pfail: true,
        failure_reports: FailureReports::OfVoters,
        news: News::AtOnce,
        ..ClusterRules::V8_0_9
    };

    /// 8.1.2 and later.
    pub(super) const V8_1: ClusterRules = ClusterRules {
        refusal_with_update: true,
        ..ClusterRules::V8_1_1
    };

    /// 9.0.
    pub(super) const V9_0: ClusterRules = ClusterRules {
        election_delay: ElectionDelay::ByNodeTimeout {
            survives_zero: false,
        },
        planned_at_fail: true,
        failure_reports: FailureReports::BySecond,
        dials_are_rationed: true,
        gossip_about_lost: false,
        news: News::AlsoOfSubReplicas,
        slots_by_old_primary: true,
        atomic_slot_migration: true,
        ..ClusterRules::V8_1
    };

    /// 9.1.
    pub(super) const V9_1: ClusterRules = ClusterRules {
        election_delay: ElectionDelay::ByNodeTimeout {
            survives_zero: true,
        },
        best_replica_at_once: true,
        stale_fail_flag: true,
        restarted_votes: false,
        gossip_choice: GossipChoice::InARow,
        stale_packets: StalePackets::DroppedByEither,
        script_slots_first: true,
        ..ClusterRules::V9_0
    };

    /// 9.2, as far as its source was read.
    pub(super) const V9_2: ClusterRules = ClusterRules {
        stale_fail_flag: false,
        refusal_is_told: true,
        renewed_despite_data: true,
        keyless_redirect: true,
        ..ClusterRules::V9_1
    };
}
