//! The hazards of `reports/hazards.md` that break a guarantee, and how to recognize them.

mod facts;
#[cfg(test)]
mod tests;

use std::borrow::Cow::Borrowed;

use rebound_batch::symptom::Symptom;
use rebound_engine::Time;
use rebound_sim::results::FindingDetail::{
    self, AssertionIn, AssertionOn, DeniedWhileLoading, EarlierOdown, EmptyHash, EndlessLoop,
    ExtraExpiredFields, ExtraUnservedKey, FailedCommand, IdleConsumers, NullDereference,
    OffsetZero, StackFrame,
};
use rebound_sim::results::{Cause, Finding, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::ServerRelease;

use super::history::RunHistory;
use facts::FindingCircumstances;
use facts::HazardousCommand::{
    Claim, CopyKey, Detach, FlushAll, ForcedFailover, GracefulFailover, MigrateSlots, Multi,
    Replicate, Select, SetSlot,
};

/// A defect that released servers are known to have.
pub(super) struct KnownHazard {
    /// Its name in checkpoints and in the table of defects, which has its releases.
    pub(super) id: &'static str,
    /// Its heading on the findings page.
    pub(super) title: &'static str,
    /// The causes of its findings. A broad cause has a detail that the finding must have, such
    /// as the assertion of a crash.
    raises: &'static [(Cause, Option<FindingDetail>)],
    /// `true` if it explains lost writes and diverged data in its run.
    pub(super) damages_data: bool,
    /// Returns whether the run has done what sets off the defect.
    needs: fn(&FindingCircumstances<'_>) -> bool,
}

/// The first entry that fits a finding names it.
pub(super) const KNOWN_HAZARDS: &[KnownHazard] = &[
    KnownHazard {
        id: "cluster-reset-keeps-aof",
        title: "A reset replica gets its keys back from the AOF",
        raises: &[
            (Cause::DifferentAfterReload, Some(ExtraUnservedKey)),
            (
                Cause::ReplicatedCommandFailed,
                Some(FailedCommand(Borrowed("cluster|reset"))),
            ),
            (Cause::StrayKeys, None),
        ],
        damages_data: true,
        needs: |run| run.sent(Detach),
    },
    KnownHazard {
        id: "copy-expired-hash",
        title: "`COPY` of an expired hash can crash the primary",
        raises: &[
            (Cause::DifferentData, Some(ExtraExpiredFields)),
            (Cause::DifferentAfterReload, Some(ExtraExpiredFields)),
            (Cause::DifferentData, Some(EmptyHash)),
            (Cause::DifferentAfterReload, Some(EmptyHash)),
            (
                Cause::ServerCrashed,
                Some(StackFrame(Borrowed("entryGetExpiry"))),
            ),
            // The frame in a build that does not inline this function.
            (
                Cause::ServerCrashed,
                Some(StackFrame(Borrowed("entryHasExpiry"))),
            ),
        ],
        damages_data: true,
        needs: |run| run.may_have_sent(CopyKey) && !run.is_about_uncopied_key(),
    },
    KnownHazard {
        id: "cluster-msetex-unrouted",
        title: "A cluster does not redirect `MSETEX`",
        raises: &[
            (
                Cause::ReadonlyError,
                Some(FailedCommand(Borrowed("msetex"))),
            ),
            (Cause::StrayKeys, None),
        ],
        damages_data: false,
        needs: |run| !run.is_about_key_without_msetex(),
    },
    KnownHazard {
        id: "claim-unreplicated-consumer",
        title: "A claim of no entries creates an unreplicated consumer",
        raises: &[
            (Cause::DifferentData, Some(IdleConsumers)),
            (Cause::DifferentAfterReload, Some(IdleConsumers)),
        ],
        damages_data: false,
        needs: |run| run.sent(Claim),
    },
    KnownHazard {
        id: "dual-channel-chained-database",
        title: "A chained replica writes to the wrong database",
        raises: &[
            (Cause::DifferentData, None),
            (Cause::ReplicatedCommandFailed, None),
        ],
        damages_data: true,
        needs: |run| {
            let mut chained = run
                .dual_channel_resyncs()
                .filter(|resync| resync.is_chained);
            run.may_have_sent(Select) && chained.any(|resync| run.may_stem_from(resync.replica))
        },
    },
    KnownHazard {
        id: "sentinel-inherited-reports",
        title: "Reports about an old primary count against its successor",
        raises: &[(Cause::NeverAgreed, Some(EarlierOdown))],
        damages_data: false,
        needs: |run| {
            run.node
                .is_some_and(|node| run.history.promoted.contains(&node))
        },
    },
    KnownHazard {
        id: "dual-channel-aof-gap",
        title: "A dual-channel resync leaves writes out of the AOF",
        raises: &[
            (Cause::DifferentAfterReload, None),
            (Cause::ReplicatedCommandFailed, None),
        ],
        damages_data: true,
        needs: |run| {
            run.causes.contains(&Cause::DifferentAfterReload)
                && run.dual_channel_resyncs().any(|resync| resync.succeeded)
        },
    },
    KnownHazard {
        id: "aof-torn-transaction",
        title: "A torn transaction stays in the AOF",
        raises: &[
            (Cause::TornTransaction, None),
            (Cause::DifferentAfterReload, None),
            (
                Cause::ReplicatedCommandFailed,
                Some(FailedCommand(Borrowed("multi"))),
            ),
        ],
        damages_data: true,
        needs: |run| run.causes.contains(&Cause::TornTransaction),
    },
    KnownHazard {
        id: "io-threads-reply-before-aof",
        title: "An I/O thread acknowledges a write that is not in the AOF",
        raises: &[
            (Cause::ReplyBeforeWrite, None),
            (Cause::ReplyBeforeSync, None),
        ],
        damages_data: false,
        needs: |run| run.has_io_threads(),
    },
    KnownHazard {
        id: "sentinel-coordinated-primary-dies",
        title: "A coordinated failover crashes its Sentinel if the old primary dies",
        raises: &[(Cause::ServerCrashed, Some(NullDereference))],
        damages_data: false,
        needs: |run| run.follows_sentinel_promotion(),
    },
    KnownHazard {
        id: "cluster-vote-before-save",
        title: "A primary sends its vote before it saves it",
        raises: &[(Cause::VoteOvertakesSave, None)],
        damages_data: false,
        needs: |_| true,
    },
    KnownHazard {
        id: "cluster-setslot-replayed",
        title: "A replayed `CLUSTER SETSLOT` fails on the former primary",
        raises: &[(
            Cause::ReplicatedCommandFailed,
            Some(FailedCommand(Borrowed("cluster|setslot"))),
        )],
        damages_data: false,
        needs: |run| run.sent(SetSlot),
    },
    KnownHazard {
        id: "sentinel-stale-reports",
        title: "One Sentinel can replace a healthy primary",
        raises: &[(Cause::StaleReports, None)],
        damages_data: false,
        needs: |_| true,
    },
    KnownHazard {
        id: "cluster-restarted-primary-fails-peer",
        title: "One restarted primary can fail over a healthy primary",
        raises: &[(Cause::FailMarkAtStartup, None)],
        damages_data: false,
        needs: |_| true,
    },
    KnownHazard {
        id: "cluster-setslot-in-transaction",
        title: "`CLUSTER SETSLOT` in a transaction crashes the primary",
        raises: &[(Cause::ServerCrashed, Some(AssertionIn(Borrowed("multi.c"))))],
        damages_data: false,
        needs: |run| run.sent_to_one_node(Multi, SetSlot),
    },
    KnownHazard {
        id: "cluster-import-ends-while-paused",
        title: "A failed slot import crashes a paused primary",
        raises: &[(
            Cause::ServerCrashed,
            Some(AssertionOn(Borrowed("isPausedActions"))),
        )],
        damages_data: false,
        needs: |run| run.sent(MigrateSlots),
    },
    KnownHazard {
        id: "cluster-replica-cycle",
        title: "Late packets send a third node into an endless loop",
        raises: &[(Cause::ServerCrashed, Some(EndlessLoop))],
        damages_data: false,
        needs: |run| {
            run.sent(Replicate) && (run.sent(GracefulFailover) || run.sent(ForcedFailover))
        },
    },
    KnownHazard {
        id: "cluster-import-split-request",
        title: "A split migration request corrupts the replication stream",
        raises: &[(Cause::CorruptStream, None)],
        damages_data: true,
        needs: |run| run.sent(MigrateSlots),
    },
    KnownHazard {
        id: "cluster-failover-before-first-sync",
        title: "Failing over to a primary's first replica loses all keys",
        raises: &[(Cause::DifferentData, Some(OffsetZero))],
        damages_data: true,
        needs: |run| run.sent_to_one_node(Replicate, GracefulFailover),
    },
    KnownHazard {
        id: "cluster-retry-stale-offset",
        title: "A retried `CLUSTER FAILOVER` loses acknowledged writes",
        raises: &[
            (Cause::FailoverBeforeCatchUp, None),
            (Cause::Promotion, None),
        ],
        damages_data: true,
        needs: |run| run.has_two_failovers(|first, second| first == second),
    },
    KnownHazard {
        id: "cluster-sibling-failovers",
        title: "Two manual failovers in one shard lose acknowledged writes",
        raises: &[
            (Cause::TwoHistories, None),
            (Cause::FailoverBeforeCatchUp, None),
            (Cause::Promotion, None),
        ],
        damages_data: true,
        needs: |run| {
            let shard = |node| run.first_primary(node);
            run.has_two_failovers(|first, second| {
                first != second && shard(first).is_some() && shard(first) == shard(second)
            })
        },
    },
    KnownHazard {
        id: "cluster-failback-stale-offset",
        title: "Failing back loses acknowledged writes",
        raises: &[
            (Cause::FailoverBeforeCatchUp, None),
            (Cause::Promotion, None),
        ],
        damages_data: true,
        needs: |run| {
            run.has_two_failovers(|first, second| run.first_primary(first) == Some(second))
        },
    },
    KnownHazard {
        id: "aof-denied-transaction",
        title: "A restricted default user loses the AOF's transactions",
        raises: &[(Cause::ReplicatedCommandFailed, Some(DeniedWhileLoading))],
        damages_data: true,
        // The server's own log line shows the mechanism.
        needs: |_| true,
    },
    KnownHazard {
        id: "flushall-snapshot-offset",
        title: "A replica keeps its keys after `FLUSHALL` and a crash of its primary",
        raises: &[(Cause::DifferentData, None)],
        damages_data: true,
        needs: |run| {
            run.resumed_after_crash(FlushAll)
                .any(|replica| run.may_stem_from(replica))
        },
    },
];

impl KnownHazard {
    /// Returns the hazard that `symptom` looks like.
    pub(super) fn of_symptom(symptom: &Symptom) -> Option<&'static KnownHazard> {
        symptom.hazard().and_then(KnownHazard::with_id)
    }

    pub(super) fn with_id(id: &str) -> Option<&'static KnownHazard> {
        KNOWN_HAZARDS.iter().find(|hazard| hazard.id == id)
    }

    /// Returns the hazard that a finding of `report` looks like.
    pub(super) fn of(
        finding: &Finding,
        plan: &Plan,
        report: &RunReport,
        history: &RunHistory,
    ) -> Option<&'static KnownHazard> {
        let data = finding.data.as_ref()?;
        let run = FindingCircumstances {
            plan,
            history,
            at: Time(finding.at_ns),
            node: data.node,
            details: &data.details,
            causes: report
                .findings
                .iter()
                .filter_map(|other| Some(other.data.as_ref()?.cause))
                .collect(),
        };
        let mut releases = report
            .real_servers
            .as_ref()?
            .builds
            .iter()
            .map(|build| build.nearest_model().release);
        releases.find_map(|release| recognize(data.cause, release, &run))
    }
}

fn recognize(
    cause: Cause,
    release: ServerRelease,
    run: &FindingCircumstances<'_>,
) -> Option<&'static KnownHazard> {
    let fits = |(raised, detail): &(Cause, Option<FindingDetail>)| {
        *raised == cause
            && detail
                .as_ref()
                .is_none_or(|detail| run.details.contains(detail))
    };
    KNOWN_HAZARDS.iter().find(|hazard| {
        release.has_defect(hazard.id) && hazard.raises.iter().any(fits) && (hazard.needs)(run)
    })
}
