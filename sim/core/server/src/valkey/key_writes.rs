//! An index of a dataset's writes by slot and key, with which writes move with their keys.

use std::collections::BTreeMap;

use crate::valkey::{HashSlot, SlotRange, WriteId};
use rebound_engine::memory;

/// The client writes of each key that a dataset has or had.
#[derive(Clone, Debug, Hash)]
pub(super) struct KeyWriteIndex {
    keys_per_tag: u32,
    /// A key that only the operator has written has an empty list.
    writes: BTreeMap<(HashSlot, u32), Vec<WriteId>>,
    /// The total length of the lists.
    count: usize,
}

impl KeyWriteIndex {
    pub(super) fn new(keys_per_tag: u32) -> KeyWriteIndex {
        KeyWriteIndex {
            keys_per_tag,
            writes: BTreeMap::new(),
            count: 0,
        }
    }

    pub(super) fn clear(&mut self) {
        self.writes.clear();
        self.count = 0;
    }

    /// Returns the memory in use, in bytes.
    pub(super) fn memory(&self) -> u64 {
        memory::of_list::<((HashSlot, u32), Vec<WriteId>)>(self.writes.len())
            + memory::of_list::<WriteId>(self.count)
    }

    fn position(&self, key: u32) -> (HashSlot, u32) {
        (HashSlot::of_key(key, self.keys_per_tag), key)
    }

    /// Adds a key, and those of `writes` that are a client's.
    pub(super) fn add(&mut self, key: u32, writes: &[WriteId]) {
        let list = self.writes.entry(self.position(key)).or_default();
        let before = list.len();
        list.extend(writes.iter().filter(|write| **write != WriteId::NONE));
        self.count += list.len() - before;
    }

    /// Removes a key, and returns its writes.
    pub(super) fn remove(&mut self, key: u32) -> Vec<WriteId> {
        let writes = self.writes.remove(&self.position(key)).unwrap_or_default();
        self.count -= writes.len();
        writes
    }

    pub(super) fn writes_of(&self, key: u32) -> &[WriteId] {
        self.writes
            .get(&self.position(key))
            .map_or(&[], |list| list)
    }

    /// Returns the keys of these slots with their writes, in the order of slots and keys.
    pub(super) fn within(&self, slots: SlotRange) -> impl Iterator<Item = (u32, &[WriteId])> {
        let entries = self.writes.range((slots.first, 0)..=(slots.last, u32::MAX));
        entries.map(|((_, key), writes)| (*key, writes.as_slice()))
    }
}
