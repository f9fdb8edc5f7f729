//! Interning of state components, so that equal ones are stored and hashed once.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3Default;

/// A copy-on-write value with a cached hash. States share it, because most steps leave it
/// unchanged.
#[derive(Clone, Debug, Default)]
pub(crate) struct Interned<T>(Arc<FingerprintedValue<T>>);

#[derive(Clone, Debug, Default)]
pub(crate) struct FingerprintedValue<T> {
    value: T,
    /// The hash, or `None` if the value has changed since it was computed.
    fingerprint: Option<u64>,
}

impl<T: Clone + Hash> Interned<T> {
    pub(crate) fn new(value: T) -> Interned<T> {
        Interned(Arc::new(FingerprintedValue {
            value,
            fingerprint: None,
        }))
    }

    pub(crate) fn get(&self) -> &T {
        &self.0.value
    }

    /// Returns an unshared copy to modify, and invalidates the hash.
    pub(crate) fn make_mut(&mut self) -> &mut T {
        let own = Arc::make_mut(&mut self.0);
        own.fingerprint = None;
        &mut own.value
    }

    /// Returns the value if it has been modified since it was last hashed.
    pub(crate) fn get_if_modified(&mut self) -> Option<&mut T> {
        match self.0.fingerprint {
            Some(_) => None,
            None => Some(self.make_mut()),
        }
    }

    /// Returns the hash, computing it if needed, and deduplicates the value against `known`.
    pub(crate) fn hash_and_deduplicate(&mut self, known: &mut InternTable<T>) -> u64 {
        if let Some(fingerprint) = self.0.fingerprint {
            return fingerprint;
        }
        let fingerprint = hash_of(&self.0.value);
        match known.entry(fingerprint) {
            Entry::Occupied(one) => self.0 = Arc::clone(one.get()),
            Entry::Vacant(place) => {
                Arc::make_mut(&mut self.0).fingerprint = Some(fingerprint);
                place.insert(Arc::clone(&self.0));
            }
        }
        fingerprint
    }
}

/// All interned values of one type, by hash.
pub(crate) type InternTable<T> = BTreeMap<u64, Arc<FingerprintedValue<T>>>;

fn hash_of(value: &impl Hash) -> u64 {
    let mut hasher = Xxh3Default::new();
    value.hash(&mut hasher);
    hasher.finish()
}
