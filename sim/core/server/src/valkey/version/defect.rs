//! Injected bugs for mutation testing. Each defect breaks one rule of a version.
//!
//! The comparison with recordings of real servers must detect every defect, and a scenario that
//! detects none of them cannot fail. A defect changes the version's data if the rule is data.
//! Otherwise the code of the rule tests [`Behaviour::defect`].

use std::sync::{Mutex, PoisonError};

use strum::{EnumCount, EnumMessage, IntoStaticStr, VariantArray};

use crate::valkey::{
    Behaviour, DemotionTiming, Gate, HandOverRule, PromotionRetryRule, RedirectInMulti,
    RoleChangeUnblockRule,
};

/// An injected bug. Each variant's one-line doc comment is shown to users, and its `message` names
/// the Valkey function that implements the rule.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    EnumCount,
    EnumMessage,
    IntoStaticStr,
    VariantArray,
)]
#[repr(u8)]
#[strum(serialize_all = "kebab-case")]
pub enum InjectedDefect {
    // Refusing, redirecting and postponing commands.
    /// The pause is checked before the redirect.
    #[strum(message = "processCommand, 8.0.1 server.c:3808")]
    PauseBeforeRedirect,
    /// The read-only check comes before the redirect.
    #[strum(message = "processCommand, 8.0.1 server.c:3808")]
    ReadOnlyBeforeRedirect,
    /// A replica never redirects.
    #[strum(message = "processCommand, 8.0.1 server.c:3942")]
    RedirectMissing,
    /// A replica executes writes.
    #[strum(message = "processCommand, 8.0.1 server.c:3808")]
    ReplicaWrites,
    /// Commands run despite a pause.
    #[strum(message = "processCommand, 8.0.1 server.c:4134")]
    PauseIgnored,
    /// A node serves commands while it loads its data.
    #[strum(message = "processCommand, 8.0.1 server.c:3808")]
    LoadingIgnored,
    /// A disconnected replica serves commands although `replica-serve-stale-data` is off.
    #[strum(message = "processCommand, 8.0.1 server.c:3808")]
    StaleDataServed,
    /// A primary accepts writes with fewer replicas than `min-replicas-to-write`.
    #[strum(message = "checkGoodReplicasStatus, 8.0.1 replication.c")]
    MinReplicasIgnored,
    /// In a hand-over, the old primary redirects.
    #[strum(message = "processCommand, 8.0.1 server.c:3942 (PR 871)")]
    HandOverRedirects,
    /// In a hand-over, the old primary serves what it would redirect.
    #[strum(message = "processCommand, 8.0.1 server.c:3942 (PR 871)")]
    HandOverServes,
    /// A node redirects clients to itself.
    #[strum(message = "processCommand, 8.0.1 server.c:3942")]
    RedirectsToItself,
    /// A replica redirects reads even after `READONLY`.
    #[strum(message = "processCommand, 8.0.1 server.c:3942; getNodeByQuery, cluster.c:978")]
    ReadersRedirected,

    // Transactions.
    /// A redirect does not abort a transaction.
    #[strum(message = "processCommand, 8.0.1 server.c:3942 (PR 895)")]
    RedirectSparesTransaction,
    /// `EXEC` runs a transaction although one of its commands was refused.
    #[strum(message = "execCommand, 8.0.1 multi.c")]
    IncompleteTransactionRuns,

    // Clients in a blocking command.
    /// Blocked clients are disconnected when the failover succeeds instead of when it starts.
    #[strum(message = "replicationSetPrimary, 8.0.1 replication.c:3754")]
    ThrownOutLate,
    /// Blocked clients are disconnected when the failover starts instead of redirected at its end.
    #[strum(message = "disconnectOrRedirectAllBlockedClients, 9.0 blocked.c (PR 2329)")]
    ThrownOutEarly,
    /// Clients stay blocked on a node that becomes a replica.
    #[strum(message = "disconnectAllBlockedClients, 8.0.1 blocked.c:279")]
    BlockedForgotten,
    /// `WAIT` returns at once.
    #[strum(message = "waitCommand, 8.0.1 replication.c:4314")]
    WaitReturnsAtOnce,

    // Pauses.
    /// The failover's pause ends at the demotion instead of at the end of the failover.
    #[strum(message = "updateFailoverStatus, 8.0.1 replication.c:4931")]
    PauseLiftedEarly,
    /// The failover's pause never ends.
    #[strum(message = "clearFailoverState, 8.0.1 replication.c:4772")]
    PauseNeverLifted,
    /// Commands postponed by a failover never run.
    #[strum(message = "unblockPostponedClients, 8.0.1 networking.c:4508")]
    PostponedForgotten,
    /// A failover and `CLIENT PAUSE` share one pause.
    #[strum(message = "pauseActions, 8.0.1 networking.c:4549 (PR 9872)")]
    OnePauseForAll,

    // Failovers.
    /// The old primary hands over before the target has caught up.
    #[strum(message = "updateFailoverStatus, 8.0.1 replication.c:4931")]
    OffsetUnchecked,
    /// `FAILOVER TO` ignores its target and hands over to the first replica.
    #[strum(message = "failoverCommand, 8.0.1 replication.c:4825")]
    TargetIgnored,
    /// `FORCE` has no effect: the failover is aborted after `TIMEOUT`.
    #[strum(message = "updateFailoverStatus, 8.0.1 replication.c:4931")]
    ForceIgnored,
    /// `TIMEOUT` also aborts a hand-over in progress.
    #[strum(message = "updateFailoverStatus, 8.0.1 replication.c:4931")]
    TimeoutInProgress,
    /// `FAILOVER ABORT` replies OK and does nothing.
    #[strum(message = "abortFailover, 8.0.1 replication.c:4783")]
    AbortIgnored,
    /// A hand-over that fails leaves the old primary a replica.
    #[strum(message = "abortFailover, 8.0.1 replication.c:4783")]
    DemotedForGood,
    /// The old primary demotes itself only when it has reached the target.
    #[strum(message = "updateFailoverStatus, 8.0.1 replication.c:4931")]
    DemotedLate,
    /// A hand-over whose connection fails is aborted without a retry.
    #[strum(message = "syncWithPrimary, 8.0.1 replication.c:3333")]
    NothingRetried,
    /// An old primary retries an unanswered hand-over.
    #[strum(message = "syncWithPrimary, 8.0.1 replication.c:3564")]
    AskedAgain,
    /// The target promotes itself before `PSYNC … FAILOVER` asks for it.
    #[strum(message = "syncCommand, 8.0.1 replication.c:1034")]
    PromotedBeforeAsked,
    /// The target accepts `PSYNC … FAILOVER` and stays a replica.
    #[strum(message = "syncCommand, 8.0.1 replication.c:1034")]
    NeverPromoted,
    /// The reply to `PSYNC … FAILOVER` is lost.
    #[strum(message = "syncCommand, 8.0.1 replication.c:1034")]
    PromotionUnanswered,

    // Replication.
    /// The handshake omits `REPLCONF version`.
    #[strum(message = "syncWithPrimary, 8.0.1 replication.c:3333")]
    VersionUnsaid,
    /// A promoted node keeps its replication ID.
    #[strum(message = "shiftReplicationId, 8.0.1 replication.c:1836")]
    ReplidKept,
    /// A promoted node does not keep its old replication ID as the second one.
    #[strum(message = "shiftReplicationId, 8.0.1 replication.c:1836")]
    SecondReplidForgotten,
    /// A replica with writes that the new primary lacks gets a partial resync.
    #[strum(message = "primaryTryPartialResynchronization, 8.0.1 replication.c:830")]
    DivergenceAccepted,
    /// A replica whose link breaks always needs a full resync.
    #[strum(message = "replicationCachePrimary, 8.0.1 replication.c")]
    PlaceForgotten,
    /// A node that gets a primary disconnects its replicas and forgets its replication ID.
    #[strum(message = "replicationSetPrimary, 8.0.1 replication.c:3754 (PR 9323)")]
    HistoryDropped,
    /// Writes are acknowledged and not replicated.
    #[strum(message = "replicationFeedReplicas, 8.0.1 replication.c:525")]
    WritesNotReplicated,
    /// A replica applies each write twice.
    #[strum(message = "processInputBuffer, 8.0.1 networking.c")]
    WritesReplicatedTwice,
    /// A replica loses the writes that arrive while it is paused.
    #[strum(message = "unblockPostponedClients, 8.0.1 networking.c:4508")]
    PausedStreamLost,
    /// A replica acknowledges every write at once instead of once a second.
    #[strum(message = "replicationCron, 8.0.1 replication.c:4496")]
    AcknowledgedAtOnce,

    // Shutdown and restart.
    /// `SHUTDOWN` does not wait for replicas.
    #[strum(message = "prepareForShutdown, 8.0.1 server.c (PR 9872)")]
    ShutdownHurries,
    /// A restarted primary forgets the replication ID of its data.
    #[strum(message = "loadDataFromDisk, 8.0.1 server.c (PR 8015)")]
    HistoryNotLoaded,
    /// `CONFIG REWRITE` does not save the `replicaof` line.
    #[strum(message = "rewriteConfigReplicaOfOption, 8.0.1 config.c")]
    RoleNotSaved,

    // Clusters.
    /// A primary votes for several replicas in one epoch.
    #[strum(message = "clusterSendFailoverAuthIfNeeded, 8.0.1 cluster_legacy.c:4286")]
    SecondVote,
    /// A primary grants a vote request from an old epoch.
    #[strum(message = "clusterSendFailoverAuthIfNeeded, 8.0.1 cluster_legacy.c:4286")]
    OldEpochVoted,
    /// One vote wins an election.
    #[strum(message = "clusterHandleReplicaFailover, 8.0.1 cluster_legacy.c:4511")]
    OneVoteWins,
    /// All replicas of a failed primary stand for election at once.
    #[strum(message = "clusterGetReplicaRank, 8.0.1 cluster_legacy.c:4391")]
    RankIgnored,
    /// A node that cannot reach another marks it failed without a majority.
    #[strum(message = "markNodeAsFailingIfNeeded, 8.0.1 cluster_legacy.c")]
    FailedByOne,
    /// A node accepts any claim to a slot, regardless of its epoch.
    #[strum(message = "clusterUpdateSlotsConfigWith, 8.0.1 cluster_legacy.c:2443")]
    OlderClaimWins,
    /// Two primaries with the same epoch both keep it.
    #[strum(message = "clusterHandleConfigEpochCollision, 8.0.1 cluster_legacy.c")]
    EpochShared,
    /// A replica continues an election whose epoch another node has taken.
    #[strum(message = "clusterProcessPacket, 8.0.9 cluster_legacy.c (PR 1339)")]
    TakenEpochIgnored,
    /// Slots become unassigned when their owner announces its demotion.
    #[strum(message = "clusterProcessPacket, 8.0.1 cluster_legacy.c:3069")]
    SlotsFallWithRole,
    /// `CLUSTER FAILOVER` does not wait for the replica to catch up.
    #[strum(message = "clusterHandleManualFailover, 8.0.1 cluster_legacy.c")]
    ManualOffsetUnchecked,
    /// `MOVED` names the slot's original owner.
    #[strum(message = "clusterRedirectClient, 8.0.1 cluster.c")]
    MovedToFirstOwner,
    /// A node that is migrating a slot does not answer `ASK` for missing keys.
    #[strum(message = "getNodeByQuery, 8.0.1 cluster.c:978")]
    AskUnsaid,
    /// A node serves commands although it considers the cluster down.
    #[strum(message = "getNodeByQuery, 8.0.1 cluster.c:978")]
    DownClusterServes,
}

impl InjectedDefect {
    /// Every defect, grouped by topic.
    pub const ALL: [InjectedDefect; InjectedDefect::COUNT] =
        *InjectedDefect::VARIANTS.first_chunk().unwrap();

    /// The separator between a version's name and its defect's name.
    pub const BUT: &str = " but ";

    /// Looks up a defect by name.
    pub fn named(name: &str) -> Option<InjectedDefect> {
        let mut all = InjectedDefect::ALL.into_iter();
        all.find(|defect| defect.name() == name)
    }

    /// Returns the name, such as `pause-lifted-early`.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns a one-sentence description.
    pub fn description(self) -> &'static str {
        self.get_documentation().unwrap_or_default()
    }

    /// Returns the Valkey function that implements the rule, with its version and location.
    pub fn source(self) -> &'static str {
        self.get_message().unwrap_or_default()
    }

    /// Changes the rule that this defect breaks, or records the defect for the rule's code to test.
    fn apply(self, version: &mut Behaviour) {
        match self {
            InjectedDefect::PauseBeforeRedirect => {
                move_gate(version, Gate::ClientPause, Gate::StandaloneRedirect)
            }
            InjectedDefect::ReadOnlyBeforeRedirect => {
                move_gate(version, Gate::ReadOnlyReplica, Gate::StandaloneRedirect);
            }
            InjectedDefect::RedirectMissing => remove_gate(version, Gate::StandaloneRedirect),
            InjectedDefect::ReplicaWrites => remove_gate(version, Gate::ReadOnlyReplica),
            InjectedDefect::PauseIgnored => remove_gate(version, Gate::ClientPause),
            InjectedDefect::LoadingIgnored => remove_gate(version, Gate::Loading),
            InjectedDefect::StaleDataServed => remove_gate(version, Gate::StaleData),
            InjectedDefect::MinReplicasIgnored => remove_gate(version, Gate::MinReplicas),
            InjectedDefect::HandOverRedirects => {
                version.while_in_progress = HandOverRule::REDIRECTS
            }
            InjectedDefect::HandOverServes => version.while_in_progress = HandOverRule::STATE_CHECK,
            InjectedDefect::RedirectSparesTransaction => {
                version.redirect_in_multi = RedirectInMulti::LeaveUntouched;
            }
            InjectedDefect::ThrownOutLate => {
                version.blocked_clients = RoleChangeUnblockRule::UnblockAtCompletion
            }
            InjectedDefect::ThrownOutEarly => {
                version.blocked_clients = RoleChangeUnblockRule::UnblockAtDemotion
            }
            InjectedDefect::OnePauseForAll => version.redis.pauses_are_apart = false,
            InjectedDefect::DemotedLate => version.demotion = DemotionTiming::WhenConnected,
            InjectedDefect::AskedAgain => version.promotion = PromotionRetryRule::Idempotent,
            InjectedDefect::VersionUnsaid => version.replconf_version = false,
            InjectedDefect::HistoryDropped => version.redis.history_is_kept = false,
            InjectedDefect::HistoryNotLoaded => version.redis.history_is_loaded = false,
            InjectedDefect::ShutdownHurries => version.redis.shutdown_waits = false,
            InjectedDefect::TakenEpochIgnored => version.cluster.reset_by_foreign_epoch = false,
            InjectedDefect::SlotsFallWithRole => version.cluster.slots_outlive_role = false,
            InjectedDefect::RedirectsToItself
            | InjectedDefect::ReadersRedirected
            | InjectedDefect::IncompleteTransactionRuns
            | InjectedDefect::BlockedForgotten
            | InjectedDefect::WaitReturnsAtOnce
            | InjectedDefect::PauseLiftedEarly
            | InjectedDefect::PauseNeverLifted
            | InjectedDefect::PostponedForgotten
            | InjectedDefect::OffsetUnchecked
            | InjectedDefect::TargetIgnored
            | InjectedDefect::ForceIgnored
            | InjectedDefect::TimeoutInProgress
            | InjectedDefect::AbortIgnored
            | InjectedDefect::DemotedForGood
            | InjectedDefect::NothingRetried
            | InjectedDefect::PromotedBeforeAsked
            | InjectedDefect::NeverPromoted
            | InjectedDefect::PromotionUnanswered
            | InjectedDefect::ReplidKept
            | InjectedDefect::SecondReplidForgotten
            | InjectedDefect::DivergenceAccepted
            | InjectedDefect::PlaceForgotten
            | InjectedDefect::WritesNotReplicated
            | InjectedDefect::WritesReplicatedTwice
            | InjectedDefect::PausedStreamLost
            | InjectedDefect::AcknowledgedAtOnce
            | InjectedDefect::RoleNotSaved
            | InjectedDefect::SecondVote
            | InjectedDefect::OldEpochVoted
            | InjectedDefect::OneVoteWins
            | InjectedDefect::RankIgnored
            | InjectedDefect::FailedByOne
            | InjectedDefect::OlderClaimWins
            | InjectedDefect::EpochShared
            | InjectedDefect::ManualOffsetUnchecked
            | InjectedDefect::MovedToFirstOwner
            | InjectedDefect::AskUnsaid
            | InjectedDefect::DownClusterServes => version.defect = Some(self),
        }
    }
}

/// Moves `gate` in front of `before`, if the version has both.
fn move_gate(version: &mut Behaviour, gate: Gate, before: Gate) {
    let mut order: Vec<Gate> = version
        .gates
        .iter()
        .copied()
        .filter(|other| *other != gate)
        .collect();
    let has_gate = order.len() < version.gates.len();
    let place = order.iter().position(|other| *other == before);
    if has_gate && let Some(place) = place {
        order.insert(place, gate);
        version.gates = order.leak();
    }
}

fn remove_gate(of: &mut Behaviour, gate: Gate) {
    let others = of.gates.iter().copied().filter(|other| *other != gate);
    of.gates = others.collect::<Vec<_>>().leak();
}

/// The interned versions with a defect. There are few, so they are leaked.
static BROKEN: Mutex<Vec<&'static Behaviour>> = Mutex::new(Vec::new());

impl Behaviour {
    /// Returns this version with `defect`, under a name such as `8.0.1 but pause-lifted-early`.
    /// Returns `None` if the defect changes nothing. Equal arguments return the same reference.
    pub fn broken_by(&self, defect: InjectedDefect) -> Option<&'static Behaviour> {
        let name = [self.name, InjectedDefect::BUT, defect.name()].concat();
        // The list is only pushed to, so a panic cannot have left it inconsistent.
        let mut known = BROKEN.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(found) = known.iter().copied().find(|known| known.name == name) {
            return Some(found);
        }
        let mut broken = self.clone();
        defect.apply(&mut broken);
        if broken == *self {
            return None;
        }
        broken.name = name.leak();
        broken.aliases = &[];
        broken.summary = defect.description();
        broken.source = defect.source();
        known.push(Box::leak(Box::new(broken)));
        known.last().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_defect_has_a_description_and_a_source() {
        for defect in InjectedDefect::ALL {
            let (what, source) = (defect.description(), defect.source());
            assert!(
                what.ends_with('.') && !what.contains('\n'),
                "{defect:?}: {what}"
            );
            assert!(source.contains(".c"), "{defect:?}: {source}");
            assert_eq!(InjectedDefect::named(defect.name()), Some(defect));
        }
    }

    fn behaviour(name: &str) -> &'static Behaviour {
        Behaviour::named(name).expect("a behaviour")
    }

    #[test]
    fn a_broken_version_is_named_and_interned() {
        let sound = behaviour("8.0.1");
        let broken = |defect| sound.broken_by(defect).expect("8.0.1 is not like that");
        let one = broken(InjectedDefect::PauseLiftedEarly);
        assert_eq!(one.name, "8.0.1 but pause-lifted-early");
        assert!(std::ptr::eq(one, broken(InjectedDefect::PauseLiftedEarly)));
        assert_ne!(one, broken(InjectedDefect::PauseIgnored));
        assert_eq!(Behaviour::named(one.name), Some(one));
    }

    #[test]
    fn a_defect_that_changes_nothing_is_rejected() {
        for (version, defect) in [
            ("8.0.1", InjectedDefect::ThrownOutEarly),
            ("8.0.0-rc1", InjectedDefect::HandOverRedirects),
            ("pause-first", InjectedDefect::PauseBeforeRedirect),
            ("7.2.7", InjectedDefect::RedirectMissing),
            ("7.2.7", InjectedDefect::PauseBeforeRedirect),
        ] {
            assert_eq!(
                behaviour(version).broken_by(defect),
                None,
                "{version} {defect:?}"
            );
        }
    }
}
