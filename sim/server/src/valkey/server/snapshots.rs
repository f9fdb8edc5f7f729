//! What full resynchronizations send, while it is on its way.

use crate::valkey::data::Data;
use crate::valkey::replication::SnapshotId;

/// The data of full resynchronizations, by [`SnapshotId`].
#[derive(Clone, Debug, Default, Hash)]
pub struct Snapshots {
    kept: Vec<Data>,
    used: usize,
    /// Bytes that those in use take.
    memory: u64,
}

impl Snapshots {
    /// Forgets all of them but the memory.
    pub fn clear(&mut self) {
        self.used = 0;
        self.memory = 0;
    }

    /// Bytes that they take.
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
