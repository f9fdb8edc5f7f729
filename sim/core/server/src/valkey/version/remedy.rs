//! Remedies: proposed fixes for redirect loops and other failover problems.
//!
//! Each remedy changes one rule in a [`Behaviour`](super::Behaviour). `reports/remedies.md`
//! measures their effects.

use strum::{EnumCount, IntoStaticStr, VariantArray};

/// A change to one rule of a version. A combination's name lists remedies in this order.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, EnumCount, VariantArray, IntoStaticStr,
)]
#[repr(u8)]
#[strum(serialize_all = "kebab-case")]
pub enum Remedy {
    /// While the node's failover is in progress, the redirect gate passes commands on to the later
    /// gates (proposed in issue 821).
    ///
    /// This cures the bounce. Writes then fail at `ReadOnlyReplica`, which precedes the pause.
    StateCheck,
    /// The pause is checked before the redirect (proposed in issue 821).
    ///
    /// Writes wait, with or without the redirect capability. A failover pauses only writes, so
    /// reads still bounce.
    PauseFirst,
    /// While the node's failover is in progress, the redirect gate postpones commands (PR 871,
    /// merged into 8.0.0-rc2).
    Merged,
    /// Blocked clients are disconnected when the failover has succeeded
    /// ([`RoleChangeUnblockRule::UnblockAtCompletion`](super::RoleChangeUnblockRule::UnblockAtCompletion)).
    UnblockAtCompletion,
    /// Blocked clients are redirected when the failover has succeeded
    /// ([`RoleChangeUnblockRule::RedirectAtCompletion`](super::RoleChangeUnblockRule::RedirectAtCompletion)).
    RedirectAtCompletion,
    /// The old primary announces the failover in the replication stream. The target then postpones
    /// the commands that it would redirect, until it is promoted, the failover is cancelled, or it
    /// loses the old primary (discussed in issue 821: hold on both sides).
    ///
    /// PR 871 holds commands on the old primary only. A client that arrives at the target meanwhile
    /// is redirected to the old primary, held there, and redirected back.
    TargetHolds,
    /// The old primary connects to the target and completes the handshake while it is still a
    /// paused primary. It demotes itself just before `PSYNC … FAILOVER` (discussed in issue 821). A
    /// cluster's manual failover likewise keeps the paused primary until the new one exists.
    ///
    /// The two nodes are then replicas of each other for one round trip, rather than for the
    /// unbounded time that connecting takes.
    DemoteWhenConnected,
    /// A node that `PSYNC … FAILOVER` has promoted accepts the same request again. An old primary
    /// that gets no reply retries, rather than treating silence as a refusal. The author of redis
    /// PR 8315 notes that a lost reply leaves two primaries.
    IdempotentPromotion,
    /// `PSYNC … FAILOVER` promotes a node only while its link to the primary is up.
    ///
    /// `syncCommand` checks only the replication ID. With this remedy it refuses a request that
    /// arrives after its sender has died, or at a restarted process that holds an older snapshot
    /// under the same ID.
    CheckedPromotion,
    /// A redirect carries the number of primary changes that the node knows of, and a client
    /// ignores redirects older than one it has seen (discussed in issue 821). Kafka's KIP-951,
    /// CockroachDB's lease sequence and MongoDB's election ID order such replies in the same way.
    EpochRedirect,
    /// Clients back off, with jitter, before they follow a redirect to a node that has already
    /// redirected the command, as TiKV's client does. Servers do not change.
    BounceGuard,
    /// The target of a slot migration broadcasts its new slots in the turn in which it takes them.
    ///
    /// 9.0 defers this to the next `clusterBeforeSleep`, and nothing wakes the node for it. For up
    /// to 100 ms no other node knows, and one of them may take the same epoch (issue 2724).
    SlotsToldAtOnce,
    /// A primary that has granted slots to a migration's target starts a manual failover only when
    /// it knows whether the target took them (after issue 2724).
    FailoverAfterSlots,
    /// A node that joins another shard stands for election only after it has synced that shard's
    /// data (redis PR 15680).
    ///
    /// Until then it holds its old shard's data. Every version measures their age from when the
    /// node left its old primary, and so considers them recent.
    StandsWhenSynced,
}

/// The rule that a remedy changes. A version has at most one remedy on each axis.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RemedyTargetRule {
    /// The handling of redirects while the node's failover is in progress.
    WhileInProgress,
    /// The order of the gates.
    Order,
    /// The handling of clients in a blocking command.
    BlockedClients,
    /// The handling of redirects at the target.
    FailoverTarget,
    /// The point at which the old primary demotes itself.
    Demotion,
    /// The handling of repeated promotions.
    Promotion,
    /// The precondition of a promotion.
    PromotionCheck,
    /// The contents of a redirect.
    RedirectEpoch,
    /// The clients' defence against redirect loops.
    ClientGuard,
    /// The announcement of a completed slot migration.
    SlotNews,
    /// Manual failovers at the end of a slot migration.
    FailoverInMigration,
    /// The eligibility of a replica that has joined another shard.
    JoiningReplica,
}

impl RemedyTargetRule {
    /// Returns a noun phrase that completes "both change …".
    pub(crate) const fn description(self) -> &'static str {
        match self {
            RemedyTargetRule::WhileInProgress => {
                "what the redirect does while a failover is in progress"
            }
            RemedyTargetRule::Order => "the order of the gates",
            RemedyTargetRule::BlockedClients => "what happens to clients in a blocking command",
            RemedyTargetRule::FailoverTarget => "what the target of a failover does with clients",
            RemedyTargetRule::Demotion => "when the old primary demotes itself",
            RemedyTargetRule::Promotion => "how a repeated promotion is answered",
            RemedyTargetRule::PromotionCheck => "what a promotion depends on",
            RemedyTargetRule::RedirectEpoch => "what a redirect contains",
            RemedyTargetRule::ClientGuard => "what clients do about redirects that lead back",
            RemedyTargetRule::SlotNews => "when a slot migration is announced",
            RemedyTargetRule::FailoverInMigration => {
                "manual failovers at the end of a slot migration"
            }
            RemedyTargetRule::JoiningReplica => "a replica that has joined another shard",
        }
    }
}

impl Remedy {
    /// Every remedy.
    pub const ALL: [Remedy; Remedy::COUNT] = *Remedy::VARIANTS.first_chunk().unwrap();

    /// Returns the name used in combinations, such as `target-holds`.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the rule that the remedy changes.
    pub const fn axis(self) -> RemedyTargetRule {
        match self {
            Remedy::StateCheck | Remedy::Merged => RemedyTargetRule::WhileInProgress,
            Remedy::PauseFirst => RemedyTargetRule::Order,
            Remedy::UnblockAtCompletion | Remedy::RedirectAtCompletion => {
                RemedyTargetRule::BlockedClients
            }
            Remedy::TargetHolds => RemedyTargetRule::FailoverTarget,
            Remedy::DemoteWhenConnected => RemedyTargetRule::Demotion,
            Remedy::IdempotentPromotion => RemedyTargetRule::Promotion,
            Remedy::CheckedPromotion => RemedyTargetRule::PromotionCheck,
            Remedy::EpochRedirect => RemedyTargetRule::RedirectEpoch,
            Remedy::BounceGuard => RemedyTargetRule::ClientGuard,
            Remedy::SlotsToldAtOnce => RemedyTargetRule::SlotNews,
            Remedy::FailoverAfterSlots => RemedyTargetRule::FailoverInMigration,
            Remedy::StandsWhenSynced => RemedyTargetRule::JoiningReplica,
        }
    }

    /// Returns whether the remedy needs `CLIENT CAPA redirect`.
    pub(crate) const fn needs_capa(self) -> bool {
        match self {
            Remedy::StateCheck
            | Remedy::Merged
            | Remedy::RedirectAtCompletion
            | Remedy::TargetHolds
            | Remedy::EpochRedirect
            | Remedy::BounceGuard => true,
            Remedy::PauseFirst
            | Remedy::UnblockAtCompletion
            | Remedy::DemoteWhenConnected
            | Remedy::IdempotentPromotion
            | Remedy::CheckedPromotion
            | Remedy::SlotsToldAtOnce
            | Remedy::FailoverAfterSlots
            | Remedy::StandsWhenSynced => false,
        }
    }

    /// Returns whether the remedy needs `CLUSTER MIGRATESLOTS` (9.0).
    pub(crate) const fn needs_migrations(self) -> bool {
        matches!(self, Remedy::SlotsToldAtOnce | Remedy::FailoverAfterSlots)
    }

    /// Returns a one-line description.
    pub const fn summary(self) -> &'static str {
        match self {
            Remedy::StateCheck => "no redirect while the node's failover is in progress",
            Remedy::PauseFirst => "the pause is checked before the redirect",
            Remedy::Merged => {
                "commands that would be redirected wait while the node's failover is in progress"
            }
            Remedy::UnblockAtCompletion => {
                "blocked clients are unblocked with an error when the failover has succeeded"
            }
            Remedy::RedirectAtCompletion => {
                "blocked clients are redirected when the failover has succeeded"
            }
            Remedy::TargetHolds => {
                "the target learns of the failover early and postpones what it would redirect"
            }
            Remedy::DemoteWhenConnected => {
                "the old primary demotes itself when the hand-over connection is ready for PSYNC"
            }
            Remedy::IdempotentPromotion => {
                "a repeated PSYNC FAILOVER succeeds, and silence makes the old primary retry"
            }
            Remedy::CheckedPromotion => {
                "PSYNC FAILOVER promotes a node only while its link to its primary is up"
            }
            Remedy::EpochRedirect => {
                "a redirect carries an epoch, and clients ignore one with an older epoch than \
                 they know"
            }
            Remedy::BounceGuard => {
                "clients wait before they follow a redirect back to a node that already \
                 redirected them"
            }
            Remedy::SlotsToldAtOnce => {
                "the target of a slot migration broadcasts its new slots at once"
            }
            Remedy::FailoverAfterSlots => {
                "a manual failover waits until the primary knows the new owner of the slots that \
                 it exported"
            }
            Remedy::StandsWhenSynced => {
                "a replica that has joined another shard can be elected only after it has synced"
            }
        }
    }

    /// Describes the problem that the remedy cures.
    pub const fn cures(self) -> &'static str {
        match self {
            Remedy::StateCheck => "the bounce in a slow hand-over",
            Remedy::PauseFirst => {
                "bounces of writes, and READONLY for clients without the capability"
            }
            Remedy::Merged => "the bounce in a slow hand-over",
            Remedy::UnblockAtCompletion => {
                "needless UNBLOCKED errors: an abort does not affect clients"
            }
            Remedy::RedirectAtCompletion => {
                "UNBLOCKED and the lost connection, for clients with the capability"
            }
            Remedy::TargetHolds => "the two redirects of clients that arrive at the target",
            Remedy::DemoteWhenConnected => {
                "the lack of a primary while the target is unreachable: reads are served, plain writes wait, TIMEOUT applies"
            }
            Remedy::IdempotentPromotion => {
                "two primaries after a lost or late reply to PSYNC FAILOVER"
            }
            Remedy::CheckedPromotion => {
                "promotions requested by a dead primary, and promotions of a node that has restarted with an old snapshot"
            }
            Remedy::EpochRedirect => {
                "redirect loops between two replicas, including those of REPLICAOF by hand: thousands of redirects become tens"
            }
            Remedy::BounceGuard => "storms: thousands of redirects become tens",
            Remedy::SlotsToldAtOnce => {
                "slots that return to their source, and the writes lost with them"
            }
            Remedy::FailoverAfterSlots => {
                "slots that return to their source after a manual failover"
            }
            Remedy::StandsWhenSynced => "the loss of a shard's keys",
        }
    }

    /// Describes the remedy's drawback.
    pub const fn costs(self) -> &'static str {
        match self {
            Remedy::StateCheck => "READONLY for writes in the window, reads from a demoted node",
            Remedy::PauseFirst => "writes wait for as long as the hand-over takes",
            Remedy::Merged => {
                "waiting for as long as the hand-over takes, including reads, and so timeouts"
            }
            Remedy::UnblockAtCompletion => "blocked clients wait if a failover does not end",
            Remedy::RedirectAtCompletion => "blocked clients wait if a failover does not end",
            Remedy::TargetHolds => {
                "an entry in the replication stream; reads at the target wait in waiting-for-sync \
                 too; writes can pause a second longer; more READONLY errors if the target is \
                 unreachable"
            }
            Remedy::DemoteWhenConnected => {
                "without TIMEOUT up to a second more of waiting, because PINGs continue while it \
                 connects; without checked-promotion, two primaries if the old primary crashes"
            }
            Remedy::IdempotentPromotion => {
                "an old primary whose target dies after the request waits for ABORT, without a primary"
            }
            Remedy::CheckedPromotion => {
                "a FORCE does not help a target that has lost its link: the failover is aborted"
            }
            Remedy::EpochRedirect => {
                "a new capability, counters on every node, and up to half a second of back-off \
                 after a promotion; five to ten seconds for a client of a replica of a replica"
            }
            Remedy::BounceGuard => "up to a second of back-off after a promotion",
            Remedy::SlotsToldAtOnce => "nothing that was measured",
            Remedy::FailoverAfterSlots => "a manual failover that begins up to 0.1 s later",
            Remedy::StandsWhenSynced => "a shard without a primary until an operator acts",
        }
    }

    /// Describes the problems that remain.
    pub const fn leaves(self) -> &'static str {
        match self {
            Remedy::StateCheck => "bounces outside a failover",
            Remedy::PauseFirst => "bounces of reads",
            Remedy::Merged => {
                "two redirects for arrivals at the target, bounces outside a failover"
            }
            Remedy::UnblockAtCompletion => "UNBLOCKED and a lost connection at the end",
            Remedy::RedirectAtCompletion => "UNBLOCKED for WAIT and without the capability",
            Remedy::TargetHolds => {
                "bounces outside a failover, and at nodes that do not learn of it"
            }
            Remedy::DemoteWhenConnected => {
                "one round trip with two replicas, and everything that happens after PSYNC is sent"
            }
            Remedy::IdempotentPromotion => "two primaries after ABORT or a restart of either node",
            Remedy::CheckedPromotion => {
                "a FORCE to a target that lags, and an abort that the target has not heard of"
            }
            Remedy::EpochRedirect => {
                "old libraries, the redirects that a client receives and ignores, and the two \
                 redirects from a replica of a replica"
            }
            Remedy::BounceGuard => "more than one redirect for a command",
            Remedy::SlotsToldAtOnce => "failovers whose replica misses the broadcast",
            Remedy::FailoverAfterSlots => "automatic failovers",
            Remedy::StandsWhenSynced => {
                "clusters with cluster-replica-validity-factor 0, and CLUSTER FAILOVER FORCE"
            }
        }
    }

    /// Returns the issue, pull request or code that the remedy comes from.
    pub const fn source(self) -> &'static str {
        match self {
            Remedy::StateCheck | Remedy::PauseFirst => "proposed in issue 821",
            Remedy::Merged => "PR 871, merged into 8.0.0-rc2 (server.c:3808)",
            Remedy::UnblockAtCompletion => "PR 848, first commit, closed unmerged",
            Remedy::RedirectAtCompletion => "PR 2329, merged; blocked.c of 9.x",
            Remedy::TargetHolds => "a proposal after issue 821 and PR 871: hold at both nodes",
            Remedy::DemoteWhenConnected => {
                "a proposal after issue 821; cluster mode's CLUSTER FAILOVER keeps the paused primary likewise"
            }
            Remedy::IdempotentPromotion => {
                "a proposal after redis PR 8315, which names the two primaries of a lost reply"
            }
            Remedy::CheckedPromotion => {
                "a proposal after the conformance case of a target that restarts with an old snapshot (C41)"
            }
            Remedy::EpochRedirect => {
                "a proposal after issue 821; Kafka KIP-951 and CockroachDB order such answers likewise"
            }
            Remedy::BounceGuard => "tikv/client-go b75f6ef config/retry/config.go:127-128",
            Remedy::SlotsToldAtOnce | Remedy::FailoverAfterSlots => {
                "a proposal after issue 2724, open in December 2026"
            }
            Remedy::StandsWhenSynced => "redis PR 15680, merged there in 2026",
        }
    }
}

/// A set of remedies.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FailoverRemedySet(u32);

impl FailoverRemedySet {
    /// The empty set.
    pub const NONE: FailoverRemedySet = FailoverRemedySet(0);

    /// Returns the set with `remedy` added.
    pub const fn with(self, remedy: Remedy) -> FailoverRemedySet {
        FailoverRemedySet(self.0 | 1 << remedy as u32)
    }

    /// Returns whether the set has no remedy.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns whether the set contains `remedy`.
    pub const fn has(self, remedy: Remedy) -> bool {
        self.0 & 1 << remedy as u32 != 0
    }

    /// Returns the remedies in the order of [`Remedy::ALL`].
    pub fn iter(self) -> impl Iterator<Item = Remedy> {
        Remedy::ALL
            .into_iter()
            .filter(move |remedy| self.has(*remedy))
    }
}
