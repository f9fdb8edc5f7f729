//! The rules of each server version, as data.
//!
//! `processCommand` is a list of gates, and the first gate that stops a command decides its fate.
//! Issue 821 is caused by their order, so each version has its own order. A version is a base
//! version plus the remedies ([`Remedy`]) applied to it. This module lists the named versions.

use super::base::Base;
use super::cluster_rules::{ClusterRules, LostElectionRule, VoteRefusalCountRule};
use super::defect::InjectedDefect;
use super::gate::{self, Gate};
use super::hand_over_rule::HandOverRule;
use super::redis_rules::LegacyRedisRules;
use super::remedy::{FailoverRemedySet, Remedy};

/// The effect of a redirect on a transaction that is being queued or executed.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RedirectInMulti {
    /// No effect: EXEC runs the remaining commands, and a redirected EXEC keeps the queue.
    LeaveUntouched,
    /// The transaction is flagged, so that EXEC aborts; a redirected EXEC discards it (PR 895).
    Spoil,
}

/// The effect of a role change on clients in a blocking command. Postponed clients are not
/// affected: their command has not run yet, and passes all gates again.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RoleChangeUnblockRule {
    /// Reply `-UNBLOCKED` and close the connection at the demotion, in `replicationSetPrimary`
    /// (`disconnectAllBlockedClients`, 8.0.1, replication.c:3754 and blocked.c:279; 7.2 to 8.1).
    ///
    /// The failover's outcome is still open then: clients have no primary to go to, and after an
    /// abort they were disconnected needlessly.
    UnblockAtDemotion,
    /// Reply `-UNBLOCKED` and close the connection once the failover has succeeded: in
    /// `clearFailoverState`, after the state is reset and before the pause is lifted (PR 848, first
    /// commit; closed unmerged).
    ///
    /// Clients then have a primary to go to, and an abort leaves them blocked on a node that can
    /// serve them. REPLICAOF has no outcome to wait for, so it still disconnects them at once.
    UnblockAtCompletion,
    /// Like [`UnblockAtCompletion`](Self::UnblockAtCompletion), but a client with the redirect
    /// capability that waits for a key gets `-REDIRECT` and keeps its connection
    /// (`disconnectOrRedirectAllBlockedClients`, PR 2329; in the source of 9.x).
    ///
    /// A `READONLY` client in a command that does not write stays blocked, since a replica may
    /// serve it. All other clients get `-UNBLOCKED` and are closed. `primary_host` is set first, so
    /// the redirect names the new primary.
    RedirectAtCompletion,
}

/// The way the target of a failover treats clients that it would redirect.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailoverTargetRedirectRule {
    /// It redirects them, because it does not know of the failover until `PSYNC … FAILOVER`
    /// promotes it (every version).
    Redirects,
    /// It learns of the failover early and postpones them ([`Remedy::TargetHolds`]).
    Holds,
}

/// The point in a failover at which the old primary becomes a replica.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum DemotionTiming {
    /// As soon as the target has caught up, before connecting to it (every version; 8.0.1,
    /// replication.c:4931, 3754).
    BeforeDialling,
    /// After connecting to the target and completing the handshake up to PSYNC
    /// ([`Remedy::DemoteWhenConnected`]).
    WhenConnected,
}

/// The handling of a repeated or unanswered `PSYNC … FAILOVER`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PromotionRetryRule {
    /// A primary refuses the request, and the sender treats a missing reply as a refusal (every
    /// version; 8.0.1, replication.c:1034, 3564).
    Once,
    /// A node that the request has promoted accepts it again, and the sender retries if it gets no
    /// reply ([`Remedy::IdempotentPromotion`]).
    Idempotent,
}

/// The check that a node makes, besides the replication ID, before `PSYNC … FAILOVER` promotes it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PromotionCheck {
    /// No check of its offset or its link (`syncCommand`, 8.0.1, replication.c:1034; every
    /// version).
    Nothing,
    /// Its link to the primary must be up ([`Remedy::CheckedPromotion`]).
    Link,
}

/// The presence of an epoch in redirects.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RedirectEpochSupport {
    /// A redirect carries only the address (every version).
    Absent,
    /// A redirect carries the number of primary changes that the node knew of when it learned of
    /// its primary ([`Remedy::EpochRedirect`]).
    Carried,
}

/// The wording of the errors that differ between versions.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ErrorWording {
    /// As in 6.2: errors inside a script lose their first word.
    V6_2,
    /// As in 7.0 and 7.2: `MULTI` and `WATCH` are not `NO_MULTI` yet. Inside `MULTI` they have
    /// their own errors, which do not abort the transaction.
    V7_2,
    /// As in 8.0 and 8.1.
    V8,
    /// As in 9.0: the error of `NO_MULTI` names the command.
    V9_0,
    /// As in 9.1: an error inside a script does not name the script.
    V9_1,
}

/// The effect of `CLIENT UNBLOCK` on a client whose command is postponed.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PostponedUnblockRule {
    /// `ERROR` drops the command. `TIMEOUT` makes the server panic, because
    /// `replyToBlockedClientTimedOut` (8.0.1, blocked.c:233) does not handle such a client (issue
    /// 2111).
    Panics,
    /// No effect: the client does not count as blocked (PR 2117).
    Refused,
}

/// The old primary's interpretation of `+DUALCHANNELSYNC` in a failover.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HandOverDualChannelRule {
    /// A refusal (8.0.1, replication.c:3564; measured with 8.1.8 and 9.0.0). The target has already
    /// promoted itself, so there are two primaries.
    Refuses,
    /// A successful full resync (PR 2659; measured with 9.1.2).
    Accepts,
}

/// The part of a replica that downloads the snapshot of a full resync to a file.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RdbDownloadMode {
    /// The event loop (`readSyncBulkPayload`, 8.0.1, replication.c). The replica loads the snapshot
    /// as soon as it arrives, and reconnects as soon as the connection breaks.
    EventLoop,
    /// A background thread (PR 1784; `replicaReceiveRDBFromPrimaryToDisk` in replication.c of 9.x).
    /// The replica polls it only in `replicationCron` (`handleBioThreadFinishedRDBDownload`), so a
    /// full resync ends up to a second after the snapshot arrives. Measured with 9.0.0 and 9.1.2.
    Thread,
}

/// The action of a primary with an empty replication stream once a replica has loaded its snapshot.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum EmptyReplStreamRule {
    /// No action: `replicationCron` sends the first `PING` up to 10 s later.
    Silent,
    /// Writes a `PING` at the replica's first acknowledgement, so that no offset is 0
    /// (`replicaStartCommandStream`, PR 3606; measured with 9.1.2).
    Ping,
}

/// The clients' defence against redirect loops.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RedirectLoopGuard {
    /// Each client does what its library does.
    AsLibrary,
    /// Clients whose library has no defence back off before they return to a node
    /// ([`Remedy::BounceGuard`]).
    Everywhere,
}

/// The rules that a node follows.
#[derive(Debug, PartialEq, Eq)]
pub struct Behaviour {
    /// The name in scenarios and on the command line. Unless the version is in [`VERSIONS`],
    /// this is the version and the remedies, joined by `+` in the order of [`Remedy::ALL`].
    pub name: &'static str,
    /// Other accepted names.
    pub aliases: &'static [&'static str],
    /// A one-sentence description.
    pub summary: &'static str,
    /// The source code or recordings from which the rules were taken.
    pub source: &'static str,
    /// The version to which the remedies are applied.
    pub base: Base,
    /// The remedies applied to [`base`](Self::base).
    pub remedies: FailoverRemedySet,
    /// The checks of `processCommand`, in order.
    pub gates: &'static [Gate],
    /// `CLIENT CAPA redirect` exists, and so does READONLY outside cluster mode (8.0).
    pub capa: bool,
    /// The action of [`Gate::StandaloneRedirect`] while the node's own failover is in progress.
    pub while_in_progress: HandOverRule,
    /// The effect of a redirect on a transaction.
    pub redirect_in_multi: RedirectInMulti,
    /// The effect of a role change on blocked clients.
    pub blocked_clients: RoleChangeUnblockRule,
    /// The handling of redirects at a replica that is about to be promoted.
    pub failover_target: FailoverTargetRedirectRule,
    /// The point at which a failover demotes the old primary.
    pub demotion: DemotionTiming,
    /// The handling of a repeated `PSYNC … FAILOVER`.
    pub promotion: PromotionRetryRule,
    /// The precondition of a promotion.
    pub promotion_check: PromotionCheck,
    /// The presence of an epoch in redirects.
    pub redirect_epoch: RedirectEpochSupport,
    /// The clients' defence against redirect loops. Clients take it from the run's version, not
    /// from a node's.
    pub client_guard: RedirectLoopGuard,
    /// The replication handshake includes `REPLCONF version` (8.0).
    pub replconf_version: bool,
    /// The wording of errors.
    pub wording: ErrorWording,
    /// The effect of `CLIENT UNBLOCK` on a postponed client.
    pub postponed_unblock: PostponedUnblockRule,
    /// A blocking command loses its timeout if a pause has postponed it (`blockForKeys`, 8.1.1,
    /// blocked.c:406; Redis PR 13004, fixed by PR 2109).
    pub drops_postponed_timeout: bool,
    /// The interpretation of `+DUALCHANNELSYNC` in a failover.
    pub dual_channel_reply: HandOverDualChannelRule,
    /// Dual-channel replication exists (8.0).
    pub dual_channel: bool,
    /// The reader of the snapshot in a full resync.
    pub snapshot_reader: RdbDownloadMode,
    /// The response to the first ACK of an empty replication stream.
    pub empty_stream: EmptyReplStreamRule,
    /// Sentinels keep their peers' reports that the primary is down while they consider it up (PR
    /// 2763). They take this from the run's version, unless the scenario names their release.
    pub stale_down_reports: bool,
    /// The rules that Redis 7.0 changed.
    pub redis: LegacyRedisRules,
    /// The rules of cluster mode.
    pub cluster: ClusterRules,
    /// An injected bug ([`Behaviour::broken_by`]).
    pub defect: Option<InjectedDefect>,
}

/// 8.0.0-rc1, which has the redirect loop of issue 821.
pub(super) const RC1: Behaviour = Behaviour {
    name: "8.0.0-rc1",
    aliases: &["none"],
    summary: "redirects whenever it is a replica, before it checks the pause or the failover state: issue 821",
    source: "8.0.0-rc1 server.c:3771 processCommand, redirect at 3905",
    base: Base::V8_0_0Rc1,
    remedies: FailoverRemedySet::NONE,
    gates: gate::ORDER_8_0,
    capa: true,
    while_in_progress: HandOverRule::REDIRECTS,
    redirect_in_multi: RedirectInMulti::LeaveUntouched,
    blocked_clients: RoleChangeUnblockRule::UnblockAtDemotion,
    failover_target: FailoverTargetRedirectRule::Redirects,
    demotion: DemotionTiming::BeforeDialling,
    promotion: PromotionRetryRule::Once,
    promotion_check: PromotionCheck::Nothing,
    redirect_epoch: RedirectEpochSupport::Absent,
    client_guard: RedirectLoopGuard::AsLibrary,
    replconf_version: true,
    wording: ErrorWording::V8,
    postponed_unblock: PostponedUnblockRule::Panics,
    drops_postponed_timeout: true,
    dual_channel_reply: HandOverDualChannelRule::Refuses,
    dual_channel: true,
    snapshot_reader: RdbDownloadMode::EventLoop,
    empty_stream: EmptyReplStreamRule::Silent,
    stale_down_reports: false,
    redis: LegacyRedisRules::V7_0,
    cluster: ClusterRules::V8_0_RC1,
    defect: None,
};

pub(super) const V8_0_1: Behaviour = Behaviour {
    name: "8.0.1",
    aliases: &["8.0", "8.0.0-rc2"],
    summary: "while its failover is in progress, postpones what it would redirect (PR 871); a redirect makes a transaction abort (PR 895)",
    source: "8.0.1 server.c:3808 processCommand, redirect at 3942",
    base: Base::V8_0_1,
    while_in_progress: HandOverRule::MERGED,
    redirect_in_multi: RedirectInMulti::Spoil,
    cluster: ClusterRules::V8_0_1,
    ..RC1
};

/// 8.0.5 to 8.0.9 changed one modelled rule of a standalone server (PR 2109).
pub(super) const V8_0_9: Behaviour = Behaviour {
    name: "8.0.9",
    aliases: &["8.0.5"],
    summary: "as 8.0.1; in a cluster a new manual failover, or another node's later epoch, resets \
              an election (PR 1274, PR 1339), and a candidate with stale slot epochs gets an \
              UPDATE (PR 2178)",
    source: "8.0.9 cluster_legacy.c; recordings of 8.0.9 in cluster mode",
    base: Base::V8_0_9,
    drops_postponed_timeout: false,
    cluster: ClusterRules::V8_0_9,
    ..V8_0_1
};

pub(super) const V8_1_1: Behaviour = Behaviour {
    name: "8.1.1",
    aliases: &["8.1.0"],
    summary: "as 8.0.9; in a cluster replicas of several failed primaries wait for each other (PR \
              1018), primaries vote again at once (PR 1305), and role changes are broadcast at \
              once (PR 1295); a candidate with stale slot epochs gets no UPDATE",
    source: "8.1.1 cluster_legacy.c",
    base: Base::V8_1_1,
    drops_postponed_timeout: true,
    cluster: ClusterRules::V8_1_1,
    ..V8_0_9
};

/// 8.1 changed few modelled rules of a standalone server. PR 2117 dates from June 2025, after
/// 8.1.0; 8.1.8 includes it.
pub(super) const V8_1: Behaviour = Behaviour {
    name: "8.1",
    aliases: &["8.1.8"],
    summary: "as 8.1.1; CLIENT UNBLOCK leaves postponed clients alone (PR 2117); in a cluster a \
              candidate with stale slot epochs gets an UPDATE (PR 2178)",
    source: "recordings of 8.1.8; 8.0.1 server.c:3808, whose rules it keeps; 8.1.7 cluster_legacy.c",
    base: Base::V8_1,
    postponed_unblock: PostponedUnblockRule::Refused,
    drops_postponed_timeout: false,
    cluster: ClusterRules::V8_1,
    ..V8_1_1
};

/// 9.0 has the rule of PR 2329 for blocked clients, and reads snapshots in a thread.
pub(super) const V9_0: Behaviour = Behaviour {
    name: "9.0",
    aliases: &["9.0.0", "9.0.5"],
    summary: "as 8.1, and redirects blocked clients when its failover has succeeded, or at \
              REPLICAOF (PR 2329); loads the snapshot of a full resync at its next \
              replicationCron (PR 1784); in a cluster elects after a thirtieth of the node \
              timeout (PR 2449)",
    source: "measurements of 9.0.0; blocked.c of 9.x, disconnectOrRedirectAllBlockedClients; replication.c of 9.x, clearFailoverState and handleBioThreadFinishedRDBDownload",
    base: Base::V9_0,
    blocked_clients: RoleChangeUnblockRule::RedirectAtCompletion,
    snapshot_reader: RdbDownloadMode::Thread,
    wording: ErrorWording::V9_0,
    cluster: ClusterRules::V9_0,
    ..V8_1
};

/// 9.1 accepts a dual-channel resync in a failover, starts an empty stream with a PING, and rewords
/// an error.
pub(super) const V9_1: Behaviour = Behaviour {
    name: "9.1",
    aliases: &["9.1.0", "9.1.1", "9.1.2"],
    summary: "as 9.0; a failover that ends in a dual-channel resync succeeds (PR 2659); in a \
              cluster the best replica elects itself at once (PR 2227); Sentinel keeps old reports \
              that the primary is down (PR 2763)",
    source: "recordings of 9.1.0, 9.1.1 and 9.1.2; blocked.c and replication.c of 9.x",
    base: Base::V9_1,
    wording: ErrorWording::V9_1,
    dual_channel_reply: HandOverDualChannelRule::Accepts,
    empty_stream: EmptyReplStreamRule::Ping,
    stale_down_reports: true,
    cluster: ClusterRules::V9_1,
    ..V9_0
};

/// 9.2 is modelled from its source only, and only in part.
pub(super) const V9_2: Behaviour = Behaviour {
    name: "9.2",
    aliases: &["9.2.0"],
    summary: "as 9.1; in a cluster primaries send vote refusals (PR 3833), and replicas redirect \
              commands without keys (PR 3505); read in the source, not measured",
    source: "cluster_legacy.c and server.c of the development branch of September 2026",
    base: Base::V9_2,
    cluster: ClusterRules::V9_2,
    ..V9_1
};

pub(super) const V7_2_7: Behaviour = Behaviour {
    name: "7.2.7",
    aliases: &["7.2"],
    summary: "no CLIENT CAPA, no redirects: a replica answers writes with READONLY",
    source: "7.2.7 server.c:3833 processCommand",
    base: Base::V7_2_7,
    gates: gate::ORDER_7_2,
    capa: false,
    replconf_version: false,
    wording: ErrorWording::V7_2,
    dual_channel: false,
    cluster: ClusterRules::V7_2,
    ..RC1
};

/// Redis 7.0.
pub(super) const V7_0: Behaviour = Behaviour {
    name: "7.0",
    aliases: &["7.0.15"],
    summary: "as 7.2.7, with RDB version 10; in a cluster CLUSTER FORGET does not propagate, and \
              primaries without slots report failures",
    source: "Redis 7.0.15 cluster.c and rdb.h; compared with 7.0.15",
    base: Base::V7_0,
    drops_postponed_timeout: false,
    cluster: ClusterRules::V7_0,
    ..V7_2_7
};

/// 6.2.0 to 6.2.7.
pub(super) const V6_2_7: Behaviour = Behaviour {
    name: "6.2.7",
    aliases: &["6.2.0", "6.2.6"],
    summary: "as 6.2; in a cluster writes that a manual failover has paused wait for ten seconds, \
              even if it ends sooner (PR 9676)",
    source: "6.2.7 cluster.c resetManualFailover; compared with 6.2.5",
    base: Base::V6_2_7,
    redis: LegacyRedisRules::V6_2_7,
    ..V6_2
};

/// 6.2.8 and later.
pub(super) const V6_2: Behaviour = Behaviour {
    name: "6.2",
    aliases: &["6.2.8", "6.2.14"],
    summary: "as 7.0, but a node disconnects its replicas when it gets a primary, replicas of a \
              restarted primary need a full resync, CLIENT PAUSE and FAILOVER share one pause, \
              and SHUTDOWN does not wait for replicas",
    source: "6.2.14 server.c:4002 processCommand, networking.c, replication.c; compared with 6.2.14",
    base: Base::V6_2,
    gates: gate::ORDER_6_2,
    wording: ErrorWording::V6_2,
    drops_postponed_timeout: false,
    redis: LegacyRedisRules::V6_2,
    cluster: ClusterRules::V6_2,
    ..V7_2_7
};

/// Redis 7.4, the first release after the fork.
pub(super) const REDIS_7_4: Behaviour = Behaviour {
    name: "redis-7.4",
    aliases: &["7.4"],
    summary: "as 7.2.7; CLIENT UNBLOCK leaves postponed clients alone; in a cluster a demoted \
              primary's announcement moves its slots to the new one",
    source: "Redis 7.4.1 cluster_legacy.c; compared with Redis 7.4.7",
    base: Base::Redis7_4,
    postponed_unblock: PostponedUnblockRule::Refused,
    drops_postponed_timeout: false,
    cluster: ClusterRules::REDIS_7_4,
    ..V7_2_7
};

/// Redis 8.0 to 8.4. The second connection of a full resync (`repl-rdb-channel`) is not modelled.
pub(super) const REDIS_8_0: Behaviour = Behaviour {
    name: "redis-8.0",
    aliases: &["redis-8.2", "redis-8.4"],
    summary: "as redis-7.4: no CLIENT CAPA, no redirects",
    source: "assumed to follow Redis 7.4.7; not measured",
    base: Base::Redis8_0,
    ..REDIS_7_4
};

pub(super) const REDIS_8_6: Behaviour = Behaviour {
    name: "redis-8.6",
    aliases: &[],
    summary: "as redis-8.0, with RDB version 13; in a cluster role changes are broadcast at once",
    source: "compared with Redis 8.6.2",
    base: Base::Redis8_6,
    cluster: ClusterRules::REDIS_8_6,
    ..REDIS_8_0
};

pub(super) const REDIS_8_8: Behaviour = Behaviour {
    name: "redis-8.8",
    summary: "as redis-8.6, with RDB version 14",
    source: "compared with Redis 8.8.0",
    base: Base::Redis8_8,
    ..REDIS_8_6
};

/// The named versions: the releases, and the combinations that were proposed or merged as a unit.
/// [`Behaviour::find`] also resolves every other combination.
pub static VERSIONS: &[Behaviour] = &[
    V6_2_7,
    V6_2,
    V7_0,
    V7_2_7,
    RC1,
    V8_0_1,
    V8_0_9,
    V8_1_1,
    V8_1,
    V9_0,
    V9_1,
    V9_2,
    REDIS_7_4,
    REDIS_8_0,
    REDIS_8_6,
    REDIS_8_8,
    Behaviour {
        name: "state-check",
        aliases: &["8.0.0-rc1+state-check"],
        summary: "8.0.0-rc1, but does not redirect while its failover is in progress: writes get READONLY instead",
        source: "proposed in issue 821; 8.0.0-rc1 with the redirect's condition changed",
        ..RC1.with_remedy(Remedy::StateCheck)
    },
    Behaviour {
        name: "pause-first",
        aliases: &["8.0.0-rc1+pause-first"],
        summary: "8.0.0-rc1 with the pause checked before the redirect: reads, which the pause lets through, still bounce",
        source: "proposed in issue 821; 8.0.0-rc1 with the order of two checks changed",
        ..RC1.with_remedy(Remedy::PauseFirst)
    },
    Behaviour {
        name: "combined",
        aliases: &["8.0.0-rc1+combined"],
        summary: "state-check and pause-first together: writes wait, reads are served by a node that is no longer the primary",
        source: "proposed in issue 821; 8.0.0-rc1 with both changes",
        ..RC1
            .with_remedy(Remedy::StateCheck)
            .with_remedy(Remedy::PauseFirst)
    },
    Behaviour {
        name: "merged",
        aliases: &["8.0.0-rc1+merged"],
        summary: "8.0.0-rc1 with only the fix that was merged for issue 821 (PR 871): commands that would be redirected wait",
        source: "8.0.0-rc2 server.c:3808, without PR 895",
        ..RC1.with_remedy(Remedy::Merged)
    },
    Behaviour {
        name: "unblock-at-completion",
        aliases: &["8.0.1+unblock-at-completion"],
        summary: "8.0.1, but unblocks blocked clients with an error when its failover has \
                  succeeded: then they have a primary to go to, and an abort does not affect \
                  them; they still get UNBLOCKED and lose their connection, and they wait forever \
                  if the failover does not end",
        source: "first commit of PR 848, closed unmerged; 8.0.1 with that change",
        ..V8_0_1.with_remedy(Remedy::UnblockAtCompletion)
    },
    Behaviour {
        name: "redirect-at-completion",
        aliases: &["8.0.1+redirect-at-completion"],
        summary: "8.0.1, but redirects blocked clients when its failover has succeeded, or at \
                  REPLICAOF: with the capability, no error and no lost connection; without it, \
                  and in WAIT, still UNBLOCKED; all wait forever if the failover does not end",
        source: "PR 2329, merged, blocked.c of 9.x disconnectOrRedirectAllBlockedClients; 8.0.1 with that change",
        ..V8_0_1.with_remedy(Remedy::RedirectAtCompletion)
    },
];

impl Behaviour {
    /// Applies `remedy`. This is the only place that maps remedies to rules.
    pub(super) const fn with_remedy(mut self, remedy: Remedy) -> Behaviour {
        self.remedies = self.remedies.with(remedy);
        match remedy {
            Remedy::StateCheck => self.while_in_progress = HandOverRule::STATE_CHECK,
            Remedy::PauseFirst if self.capa => self.gates = gate::ORDER_8_0_PAUSE_FIRST,
            Remedy::PauseFirst if matches!(self.base, Base::V6_2_7 | Base::V6_2) => {
                self.gates = gate::ORDER_6_2_PAUSE_FIRST;
            }
            Remedy::PauseFirst => self.gates = gate::ORDER_7_2_PAUSE_FIRST,
            Remedy::Merged => self.while_in_progress = HandOverRule::MERGED,
            Remedy::UnblockAtCompletion => {
                self.blocked_clients = RoleChangeUnblockRule::UnblockAtCompletion
            }
            Remedy::RedirectAtCompletion => {
                self.blocked_clients = RoleChangeUnblockRule::RedirectAtCompletion
            }
            Remedy::TargetHolds => self.failover_target = FailoverTargetRedirectRule::Holds,
            Remedy::DemoteWhenConnected => self.demotion = DemotionTiming::WhenConnected,
            Remedy::IdempotentPromotion => self.promotion = PromotionRetryRule::Idempotent,
            Remedy::CheckedPromotion => self.promotion_check = PromotionCheck::Link,
            Remedy::EpochRedirect => self.redirect_epoch = RedirectEpochSupport::Carried,
            Remedy::BounceGuard => self.client_guard = RedirectLoopGuard::Everywhere,
            Remedy::AnswersByVoter => self.cluster.lost_election = LostElectionRule::ByVoter,
            Remedy::CurableRefusals => {
                self.cluster.counted_refusals = VoteRefusalCountRule::Curable
            }
            Remedy::NoLateVotes => self.cluster.late_votes = false,
            Remedy::SlotsToldAtOnce => self.cluster.slots_told_at_once = true,
            Remedy::FailoverAfterSlots => self.cluster.failover_after_slots = true,
            Remedy::StandsWhenSynced => self.cluster.stands_when_synced = true,
            Remedy::ExpireDownReports => self.stale_down_reports = false,
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_aliases_are_unique() {
        let mut names: Vec<_> = VERSIONS
            .iter()
            .flat_map(|b| b.aliases.iter().chain([&b.name]))
            .collect();
        let all = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), all);
    }

    #[test]
    fn an_order_names_each_gate_once() {
        for base in Base::ALL {
            for version in [
                base.behaviour(),
                base.behaviour().with_remedy(Remedy::PauseFirst),
            ] {
                let mut gates = version.gates.to_vec();
                gates.sort_unstable();
                gates.dedup();
                assert_eq!(gates.len(), version.gates.len(), "{}", version.name);
                let mut plain = base.behaviour().gates.to_vec();
                plain.sort_unstable();
                assert_eq!(gates, plain, "{base:?}");
            }
        }
    }
}
