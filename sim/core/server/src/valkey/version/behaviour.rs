//! The rules of each server version, as data.
//!
//! `processCommand` is a list of gates, and the first gate that stops a command decides its fate.
//! Issue 821 is caused by their order, so each version has its own order. A version is a
//! release plus the remedies ([`Remedy`]) applied to it.

use super::base::Base;
use super::cluster_rules::ClusterRules;
use super::defect::InjectedDefect;
use super::gate::{self, Gate};
use super::hand_over_rule::HandOverRule;
use super::redis_rules::LegacyRedisRules;
use super::release::ServerRelease;
use super::remedy::{FailoverRemedySet, Remedy};
use super::sentinel_release::Release;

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
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Behaviour {
    /// The name in scenarios and on the command line. Unless it is a proposed version,
    /// this is the release and the remedies, joined by `+` in the order of [`Remedy::ALL`].
    pub name: &'static str,
    /// Other accepted names.
    pub aliases: &'static [&'static str],
    /// A one-sentence description.
    pub summary: &'static str,
    /// The source code or recordings from which the rules were taken.
    pub source: &'static str,
    /// The release to which the remedies are applied.
    pub release: ServerRelease,
    /// The family of that release.
    pub base: Base,
    /// The remedies applied to [`release`](Self::release).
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
    /// The rules of Sentinel. Sentinels take them from the oldest server, unless the scenario names
    /// their release.
    pub sentinel: Release,
    /// The rules that Redis 7.0 changed.
    pub redis: LegacyRedisRules,
    /// The rules of cluster mode.
    pub cluster: ClusterRules,
    /// An injected bug ([`Behaviour::broken_by`]).
    pub defect: Option<InjectedDefect>,
}

/// The rules of Redis 6.2.0, to which the table's changes apply. Each release replaces the names
/// and the number.
pub(super) const OLDEST: Behaviour = Behaviour {
    name: "",
    aliases: &[],
    summary: "",
    source: "",
    release: ServerRelease::DEVELOPMENT,
    base: Base::V6_2_7,
    remedies: FailoverRemedySet::NONE,
    gates: gate::ORDER_6_2,
    capa: false,
    while_in_progress: HandOverRule::REDIRECTS,
    redirect_in_multi: RedirectInMulti::LeaveUntouched,
    blocked_clients: RoleChangeUnblockRule::UnblockAtDemotion,
    failover_target: FailoverTargetRedirectRule::Redirects,
    demotion: DemotionTiming::BeforeDialling,
    promotion: PromotionRetryRule::Once,
    promotion_check: PromotionCheck::Nothing,
    redirect_epoch: RedirectEpochSupport::Absent,
    client_guard: RedirectLoopGuard::AsLibrary,
    replconf_version: false,
    wording: ErrorWording::V6_2,
    postponed_unblock: PostponedUnblockRule::Panics,
    drops_postponed_timeout: false,
    dual_channel_reply: HandOverDualChannelRule::Refuses,
    dual_channel: false,
    snapshot_reader: RdbDownloadMode::EventLoop,
    empty_stream: EmptyReplStreamRule::Silent,
    sentinel: Release::V8_0,
    redis: LegacyRedisRules::OLDEST,
    cluster: ClusterRules::OLDEST,
    defect: None,
};

/// A combination of remedies that was proposed or merged as a unit, and has a name of its own.
pub(super) struct ProposedVersion {
    name: &'static str,
    aliases: &'static [&'static str],
    pub(super) release: &'static str,
    remedies: &'static [Remedy],
    summary: &'static str,
    source: &'static str,
}

impl ProposedVersion {
    pub(super) fn applied_to(&self, release: &Behaviour) -> Behaviour {
        let named = Behaviour {
            name: self.name,
            aliases: self.aliases,
            summary: self.summary,
            source: self.source,
            ..*release
        };
        let remedies = self.remedies.iter().copied();
        remedies.fold(named, Behaviour::with_remedy)
    }
}

pub(super) const PROPOSED_VERSIONS: [ProposedVersion; 6] = [
    ProposedVersion {
        name: "state-check",
        aliases: &["8.0.0-rc1+state-check"],
        release: "8.0.0-rc1",
        remedies: &[Remedy::StateCheck],
        summary: "8.0.0-rc1, but does not redirect while its failover is in progress: writes get READONLY instead",
        source: "proposed in issue 821; 8.0.0-rc1 with the redirect's condition changed",
    },
    ProposedVersion {
        name: "pause-first",
        aliases: &["8.0.0-rc1+pause-first"],
        release: "8.0.0-rc1",
        remedies: &[Remedy::PauseFirst],
        summary: "8.0.0-rc1 with the pause checked before the redirect: reads, which the pause lets through, still bounce",
        source: "proposed in issue 821; 8.0.0-rc1 with the order of two checks changed",
    },
    ProposedVersion {
        name: "combined",
        aliases: &["8.0.0-rc1+combined"],
        release: "8.0.0-rc1",
        remedies: &[Remedy::StateCheck, Remedy::PauseFirst],
        summary: "state-check and pause-first together: writes wait, reads are served by a node that is no longer the primary",
        source: "proposed in issue 821; 8.0.0-rc1 with both changes",
    },
    ProposedVersion {
        name: "merged",
        aliases: &["8.0.0-rc1+merged"],
        release: "8.0.0-rc1",
        remedies: &[Remedy::Merged],
        summary: "8.0.0-rc1 with only the fix that was merged for issue 821 (PR 871): commands that would be redirected wait",
        source: "8.0.0-rc2 server.c:3808, without PR 895",
    },
    ProposedVersion {
        name: "unblock-at-completion",
        aliases: &["8.0.1+unblock-at-completion"],
        release: "8.0.1",
        remedies: &[Remedy::UnblockAtCompletion],
        summary: "8.0.1, but unblocks blocked clients with an error when its failover has \
                  succeeded: then they have a primary to go to, and an abort does not affect \
                  them; they still get UNBLOCKED and lose their connection, and they wait forever \
                  if the failover does not end",
        source: "first commit of PR 848, closed unmerged; 8.0.1 with that change",
    },
    ProposedVersion {
        name: "redirect-at-completion",
        aliases: &["8.0.1+redirect-at-completion"],
        release: "8.0.1",
        remedies: &[Remedy::RedirectAtCompletion],
        summary: "8.0.1, but redirects blocked clients when its failover has succeeded, or at \
                  REPLICAOF: with the capability, no error and no lost connection; without it, \
                  and in WAIT, still UNBLOCKED; all wait forever if the failover does not end",
        source: "PR 2329, merged, blocked.c of 9.x disconnectOrRedirectAllBlockedClients; 8.0.1 with that change",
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
            Remedy::SlotsToldAtOnce => self.cluster.slots_told_at_once = true,
            Remedy::FailoverAfterSlots => self.cluster.failover_after_slots = true,
            Remedy::StandsWhenSynced => self.cluster.stands_when_synced = true,
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_names_each_gate_once() {
        for base in Base::ALL {
            for version in [
                base.behaviour(),
                &base.behaviour().clone().with_remedy(Remedy::PauseFirst),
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
