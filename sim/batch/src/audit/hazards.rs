//! The hazards of `docs/explanation/findings.md` that break a guarantee, and how to recognize them.

use rebound_sim::results::Finding;
use rebound_sim::scenario::Plan;

/// A defect that released servers are known to have.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct KnownHazard {
    /// Its name in checkpoints, which never changes.
    pub(super) id: &'static str,
    /// Its heading on the findings page.
    pub(super) title: &'static str,
    /// The checks or causes of its findings.
    raises: &'static [&'static str],
    /// A text in the explanation of those findings.
    says: &'static str,
    /// Texts that a scenario's steps or settings need in order to show it, each as often as it is listed.
    needs: &'static [&'static str],
}

const MANUAL_FAILOVER: &str = "\"CLUSTER FAILOVER\"";
/// Stands for a standalone deployment of more than two nodes, in which a replica can follow another.
const CHAIN: &str = "(chain)";

/// The first entry that fits a finding names it.
pub(super) const KNOWN_HAZARDS: &[KnownHazard] = &[
    KnownHazard {
        id: "cluster-reset-keeps-aof",
        title: "A reset replica gets its keys back from the AOF",
        raises: &["different-after-reload"],
        says: "missing in memory, and is present in a slot that the node does not serve",
        needs: &[],
    },
    KnownHazard {
        id: "copy-expired-hash",
        title: "`COPY` of an expired hash can crash the primary",
        raises: &["different-data"],
        says: "including expired fields, is \"0\"",
        needs: &[],
    },
    KnownHazard {
        id: "dual-channel-chained-database",
        title: "A chained replica writes to the wrong database",
        raises: &["different-data", "replicated-command-failed"],
        says: "",
        needs: &["dual-channel-replication-enabled", CHAIN],
    },
    KnownHazard {
        id: "sentinel-inherited-reports",
        title: "Reports about an old primary count against its successor",
        raises: &["never-agreed"],
        says: "It had earlier marked",
        needs: &[],
    },
    KnownHazard {
        id: "dual-channel-aof-gap",
        title: "A dual-channel resync leaves writes out of the AOF",
        raises: &["different-after-reload"],
        says: "",
        needs: &["dual-channel-replication-enabled"],
    },
    KnownHazard {
        id: "cluster-vote-before-save",
        title: "A primary sends its vote before it saves it",
        raises: &["vote-overtakes-save"],
        says: "",
        needs: &[],
    },
    KnownHazard {
        id: "cluster-setslot-replayed",
        title: "A replayed `CLUSTER SETSLOT` fails on the former primary",
        raises: &["replicated-command-failed"],
        says: "Target node is not a master",
        needs: &["CLUSTER SETSLOT"],
    },
    KnownHazard {
        id: "sentinel-stale-reports",
        title: "One Sentinel can replace a healthy primary",
        raises: &["stale-reports"],
        says: "",
        needs: &[],
    },
    KnownHazard {
        id: "cluster-restarted-primary-fails-peer",
        title: "One restarted primary can fail over a healthy primary",
        raises: &["fail-mark-at-startup"],
        says: "",
        needs: &[],
    },
    KnownHazard {
        id: "cluster-setslot-in-transaction",
        title: "`CLUSTER SETSLOT` in a transaction crashes the primary",
        raises: &["server-crash"],
        says: "multi.c",
        needs: &["MULTI", "CLUSTER SETSLOT"],
    },
    KnownHazard {
        id: "cluster-import-ends-while-paused",
        title: "A failed slot import crashes a paused primary",
        raises: &["server-crash"],
        says: "isPausedActions",
        needs: &["MIGRATESLOTS"],
    },
    KnownHazard {
        id: "cluster-replica-cycle",
        title: "Late packets send a third node into an endless loop",
        raises: &["server-crash"],
        says: "endless loop",
        needs: &["CLUSTER REPLICATE", "CLUSTER FAILOVER"],
    },
    KnownHazard {
        id: "cluster-import-split-request",
        title: "A split migration request corrupts the replication stream",
        raises: &["corrupt-stream", "diverged-replica"],
        says: "",
        needs: &["MIGRATESLOTS"],
    },
    KnownHazard {
        id: "cluster-failover-before-first-sync",
        title: "Failing over to a primary's first replica loses all keys",
        raises: &["diverged-replica"],
        says: "offset 0",
        needs: &["CLUSTER REPLICATE", MANUAL_FAILOVER],
    },
    KnownHazard {
        id: "cluster-retry-stale-offset",
        title: "A retried `CLUSTER FAILOVER` loses acknowledged writes",
        raises: &["failover-before-catch-up", "promotion"],
        says: "",
        needs: &[MANUAL_FAILOVER, MANUAL_FAILOVER],
    },
    KnownHazard {
        id: "cluster-sibling-failovers",
        title: "Two manual failovers in one shard lose acknowledged writes",
        raises: &["two-histories"],
        says: "",
        needs: &[MANUAL_FAILOVER, MANUAL_FAILOVER],
    },
];

impl KnownHazard {
    /// Returns the hazard that a finding in a run of `plan` looks like.
    pub(super) fn of(finding: &Finding, plan: &Plan) -> Option<&'static KnownHazard> {
        let is_raised = |name: &&str| [finding.check.name(), &finding.cause].contains(name);
        KNOWN_HAZARDS.iter().find(|hazard| {
            hazard.raises.iter().any(is_raised)
                && finding.why.contains(hazard.says)
                && hazard.is_possible_in(plan)
        })
    }

    fn is_possible_in(&self, plan: &Plan) -> bool {
        let mut written = format!("{}{}", plan.written["timeline"], plan.written["config"]);
        if plan.cluster.is_none() && plan.nodes.len() > 2 {
            written += CHAIN;
        }
        self.needs.iter().all(|text| {
            let needed = self.needs.iter().filter(|other| *other == text).count();
            written.matches(text).count() >= needed
        })
    }
}
