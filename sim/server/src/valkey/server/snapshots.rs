//! Storage for the snapshots that full resyncs and slot migrations send.

use crate::valkey::{Dataset, SnapshotId};

/// The snapshots of a run, indexed by [`SnapshotId`].
#[derive(Clone, Debug, Default, Hash)]
pub struct Snapshots {
    datasets: Vec<Dataset>,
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

    pub(super) fn store(&mut self, data: &Dataset) -> SnapshotId {
        if self.used == self.datasets.len() {
            self.datasets.push(Dataset::default());
        }
        self.datasets[self.used].copy_from(data);
        self.used += 1;
        self.memory += data.memory();
        SnapshotId((self.used - 1) as u32)
    }

    pub(super) fn get(&self, id: SnapshotId) -> &Dataset {
        &self.datasets[id.0 as usize]
    }
}
