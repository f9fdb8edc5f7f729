//! Key expiry times (`db->expires`), in milliseconds since the start of the run.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::memory;

/// Expiry times, indexed by key and by time because real clients set thousands of them.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct KeyExpiryTable {
    by_key: BTreeMap<u32, u32>,
    by_time: BTreeSet<(u32, u32)>,
}

impl KeyExpiryTable {
    #[inline]
    pub(super) fn get(&self, key: u32) -> Option<u32> {
        self.by_key.get(&key).copied()
    }

    pub(super) fn set(&mut self, key: u32, at: u32) {
        self.remove(key);
        self.by_key.insert(key, at);
        self.by_time.insert((at, key));
    }

    #[inline]
    pub(super) fn remove(&mut self, key: u32) {
        if !self.by_key.is_empty()
            && let Some(at) = self.by_key.remove(&key)
        {
            self.by_time.remove(&(at, key));
        }
    }

    /// Returns the key that expired first, if any has by `now`.
    pub(super) fn first_due(&self, now: u32) -> Option<u32> {
        let (at, key) = *self.by_time.first()?;
        (at <= now).then_some(key)
    }

    pub(super) fn memory(&self) -> u64 {
        memory::of_list::<(u32, u32)>(2 * self.by_key.len())
    }
}
