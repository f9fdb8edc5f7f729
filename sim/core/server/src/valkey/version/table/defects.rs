//! The defects of released servers that Rebound recognizes or warns of, and the releases that have
//! them. `reports/hazards.md` describes each.

use crate::valkey::version::ServerRelease;

/// A defect of real servers, which the model may lack.
#[derive(Debug)]
pub struct KnownDefect {
    /// Its name in checkpoints, which is also that of its scenario if it has one.
    pub id: &'static str,
    /// The first release with it in each line, as [`ServerRelease::has_change_of`] takes them.
    pub since: &'static str,
    /// The same for its fix. It is empty if no release has one.
    pub fixed: &'static str,
    /// The pull request with the fix, or else the function that has the defect.
    pub source: &'static str,
}

impl ServerRelease {
    /// Returns whether it has the defect `id`.
    ///
    /// # Panics
    /// If the table lacks that defect.
    pub fn has_defect(self, id: &str) -> bool {
        let defect = KNOWN_DEFECTS.iter().find(|defect| defect.id == id);
        let defect = defect.unwrap_or_else(|| panic!("no defect {id}"));
        self.has_change_of(defect.since) && !self.has_change_of(defect.fixed)
    }
}

/// All defects, in alphabetical order.
pub const KNOWN_DEFECTS: &[KnownDefect] = &[
    KnownDefect {
        id: "aof-denied-transaction",
        since: "7.0.0",
        fixed: "7.2.15 8.0.11 8.1.10 9.0.6 9.1.2",
        source: "PR 3984",
    },
    KnownDefect {
        id: "aof-torn-transaction",
        since: "6.2.0",
        fixed: "7.2.15 8.0.11 8.1.10 9.0.6 9.1.2",
        source: "PR 4342",
    },
    KnownDefect {
        id: "claim-unreplicated-consumer",
        since: "redis-7.2.0",
        fixed: "",
        source: "PR 4961, not released",
    },
    KnownDefect {
        id: "cluster-failback-stale-offset",
        since: "6.2.0",
        fixed: "redis-8.6.0 8.1.0",
        source: "PR 1295",
    },
    KnownDefect {
        id: "cluster-failover-before-first-sync",
        since: "6.2.0",
        fixed: "",
        source: "clusterHandleManualFailover",
    },
    KnownDefect {
        id: "cluster-import-ends-while-paused",
        since: "9.0.0",
        fixed: "9.0.8 9.1.4 9.2.0",
        source: "PR 5182",
    },
    KnownDefect {
        id: "cluster-import-split-request",
        since: "9.0.0",
        fixed: "",
        source: "createSlotImportJob",
    },
    KnownDefect {
        id: "cluster-msetex-unrouted",
        since: "9.1.0",
        fixed: "9.1.5 9.2.0",
        source: "PR 4951",
    },
    KnownDefect {
        id: "cluster-replica-cycle",
        since: "8.1.0",
        fixed: "8.1.13 9.0.9 9.1.5 9.2.1",
        source: "PR 5452",
    },
    KnownDefect {
        id: "cluster-reset-keeps-aof",
        since: "6.2.0",
        fixed: "",
        source: "clusterReset",
    },
    KnownDefect {
        id: "cluster-restarted-primary-fails-peer",
        since: "8.1.0",
        fixed: "",
        source: "clusterUpdateState",
    },
    KnownDefect {
        id: "cluster-retry-stale-offset",
        since: "6.2.0",
        fixed: "",
        source: "clusterProcessPacket",
    },
    KnownDefect {
        id: "cluster-setslot-in-transaction",
        since: "8.0.0-rc1",
        fixed: "8.0.14 8.1.13 9.0.9 9.1.5 9.2.0",
        source: "PR 5141",
    },
    KnownDefect {
        id: "cluster-setslot-replayed",
        since: "8.0.0-rc1",
        fixed: "",
        source: "clusterParseSetSlotCommand",
    },
    KnownDefect {
        id: "cluster-sibling-failovers",
        since: "8.0.10 8.1.0",
        fixed: "",
        source: "clusterSendFailoverAuthIfNeeded",
    },
    KnownDefect {
        id: "cluster-vote-before-save",
        since: "6.2.0",
        fixed: "",
        source: "clusterSendFailoverAuthIfNeeded",
    },
    KnownDefect {
        id: "copy-expired-hash",
        since: "9.0.0",
        fixed: "9.0.7 9.1.3 9.2.0",
        source: "PR 4939",
    },
    KnownDefect {
        id: "dual-channel-aof-gap",
        since: "9.1.0",
        fixed: "",
        source: "PR 5423, not released",
    },
    KnownDefect {
        id: "dual-channel-chained-database",
        since: "8.0.0-rc1",
        fixed: "",
        source: "PR 6030, not released",
    },
    KnownDefect {
        id: "flushall-snapshot-offset",
        since: "7.0.0",
        fixed: "",
        source: "flushAllDataAndResetRDB",
    },
    KnownDefect {
        id: "io-threads-reply-before-aof",
        since: "9.1.0",
        fixed: "",
        source: "processClientIOWriteDone",
    },
    KnownDefect {
        id: "sentinel-coordinated-primary-dies",
        since: "9.0.0",
        fixed: "9.0.5 9.1.1",
        source: "PR 4068",
    },
    KnownDefect {
        id: "sentinel-inherited-reports",
        since: "6.2.0",
        fixed: "",
        source: "sentinelResetPrimary",
    },
    KnownDefect {
        id: "sentinel-stale-reports",
        since: "9.1.0",
        fixed: "9.1.4 9.2.0",
        source: "PR 4913",
    },
    KnownDefect {
        id: "split-pipeline-paused",
        since: "9.0.0",
        fixed: "9.0.6 9.1.2",
        source: "PR 4531",
    },
];
