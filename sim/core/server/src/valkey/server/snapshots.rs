//! Storage for the RDB snapshots that full resyncs and slot migrations send, and for the keys
//! that `MIGRATE` sends.

use crate::valkey::data::KeyDump;
use crate::valkey::{Base, Dataset, KeyDumpId, SnapshotId};

/// The snapshots of a run, indexed by [`SnapshotId`].
#[derive(Clone, Debug, Default, Hash)]
pub struct RdbSnapshotStore {
    datasets: Vec<Dataset>,
    /// The RDB version of each snapshot in use.
    rdb_versions: Vec<u8>,
    /// Each key in transit, with the RDB version of its source.
    dumps: Vec<(KeyDump, u8)>,
    /// The size of the snapshots and dumps in use, in bytes.
    memory: u64,
}

impl RdbSnapshotStore {
    /// Removes all snapshots and keeps their allocations.
    pub(crate) fn clear(&mut self) {
        self.rdb_versions.clear();
        self.dumps.clear();
        self.memory = 0;
    }

    /// Returns the memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        self.memory
    }

    /// Stores a snapshot in the oldest format that a server of version `by` sends.
    pub(super) fn store(&mut self, data: &Dataset, by: Base) -> SnapshotId {
        self.store_as(data, by.oldest_rdb_version_sent())
    }

    pub(super) fn store_as(&mut self, data: &Dataset, rdb_version: u8) -> SnapshotId {
        let index = self.rdb_versions.len();
        if index == self.datasets.len() {
            self.datasets.push(Dataset::default());
        }
        self.datasets[index].copy_from(data);
        self.rdb_versions.push(rdb_version);
        self.memory += data.memory();
        SnapshotId(index as u32)
    }

    pub(super) fn get(&self, id: SnapshotId) -> &Dataset {
        &self.datasets[id.index()]
    }

    pub(super) fn store_dump(&mut self, dump: KeyDump, by: Base) -> KeyDumpId {
        self.memory += dump.memory();
        self.dumps.push((dump, by.rdb_version()));
        KeyDumpId(self.dumps.len() as u32 - 1)
    }

    /// Returns a key, unless a server of version `by` refuses its RDB version (`verifyDumpPayload`,
    /// 9.1.2, cluster.c:172).
    pub(super) fn load_dump(&self, id: KeyDumpId, by: Base) -> Option<&KeyDump> {
        let (dump, rdb_version) = &self.dumps[id.0 as usize];
        by.loads_rdb_version(*rdb_version).then_some(dump)
    }

    pub(super) fn rdb_version(&self, id: SnapshotId) -> u8 {
        self.rdb_versions[id.index()]
    }
}
