//! Storage for the snapshots that full resyncs and slot migrations send.

use crate::valkey::data::Data;
use crate::valkey::replication::SnapshotId;

/// The snapshots of a run, indexed by [`SnapshotId`].
#[derive(Clone, Debug, Default, Hash)]
pub struct Snapshots {
    kept: Vec<Data>,
    used: usize,
    /// The size of the snapshots in use, in bytes.
    memory: u64,
}

impl Snapshots {
    /// Removes all snapshots and keeps their allocations.
    pub fn clear(&mut self) {
        self.used = 0;
        self.memory = 0;
    }

    /// Returns the memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        self.memory
    }

    pub(super) fn keep(&mut self, data: &Data) -> SnapshotId {
        if self.used == self.kept.len() {
            self.kept.push(Data::default());
        }
        self.kept[self.used].copy_from(data);
        self.used += 1;
        self.memory += data.memory();
        SnapshotId((self.used - 1) as u32)
    }

    pub(super) fn get(&self, id: SnapshotId) -> &Data {
        &self.kept[id.0 as usize]
    }
}
