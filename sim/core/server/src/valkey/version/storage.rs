//! The snapshot formats and the default backlog size of each version.

use std::ops::Range;

use super::base::Base;

/// The RDB versions that Valkey leaves to Redis (`rdbIsForeignVersion`, 9.1.2, rdb.h).
const FOREIGN_RDB_VERSIONS: Range<u8> = 12..80;

impl Base {
    /// `RDB_VERSION` (rdb.h).
    pub(crate) const fn rdb_version(self) -> u8 {
        match self {
            Base::V6_2_7 | Base::V6_2 => 9,
            Base::V7_0 => 10,
            Base::V7_2_7
            | Base::V8_0_0Rc1
            | Base::V8_0_1
            | Base::V8_0_9
            | Base::V8_1_1
            | Base::V8_1 => 11,
            Base::V9_0 | Base::V9_1 | Base::V9_2 => 80,
            // From the files that 7.4.7, 8.6 and 8.8.0 write, and the source of 8.0-m01.
            Base::Redis7_4 | Base::Redis8_0 => 12,
            Base::Redis8_6 => 13,
            Base::Redis8_8 => 14,
        }
    }

    /// Returns the oldest RDB version in which a primary sends a snapshot. From 9.1 on it adapts to
    /// the replica, down to 11 (`replicaRdbVersion`, 9.1.2, replication.c:219).
    pub(crate) const fn oldest_rdb_version_sent(self) -> u8 {
        if matches!(self, Base::V9_1 | Base::V9_2) {
            11
        } else {
            self.rdb_version()
        }
    }

    /// `rdbIsVersionAccepted` (9.1.2, rdb.c:85), with `rdb-version-check strict`.
    pub(crate) fn loads_rdb_version(self, version: u8) -> bool {
        let is_foreign = self.rdb_version() >= FOREIGN_RDB_VERSIONS.end
            && FOREIGN_RDB_VERSIONS.contains(&version);
        version <= self.rdb_version() && !is_foreign
    }

    /// Returns whether a replica of this version can load the snapshots of `primary`.
    pub fn can_sync_from(self, primary: Base) -> bool {
        self.loads_rdb_version(primary.oldest_rdb_version_sent())
    }

    /// Returns whether a replica uses the RDB file of a full resync as the base of its append-only
    /// file, and so needs no rewrite (`restartAOFWithSyncRdb`, 9.1.2, replication.c:2396).
    pub(crate) const fn reuses_snapshot_as_aof(self) -> bool {
        matches!(self, Base::V9_1 | Base::V9_2)
    }

    /// Returns whether a replica checks a snapshot's version before it deletes its own data
    /// (PR 2600, which 9.0.3 lacks; `RDBFLAGS_EMPTY_DATA`, 9.1.2, rdb.c:3203).
    pub(crate) const fn checks_rdb_version_first(self) -> bool {
        matches!(self, Base::V9_1 | Base::V9_2)
    }

    /// Returns the default of `repl-backlog-size` (7.2.7, config.c:3207; 8.0.1, config.c:3230).
    pub(crate) const fn default_backlog_size(self) -> u64 {
        // PR 911 came after the first release candidate.
        if self.is_stable_valkey_after_fork() {
            10 << 20
        } else {
            1 << 20
        }
    }
}
