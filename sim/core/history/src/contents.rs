//! The values of all keys in each state of the linearizability search.
//!
//! States differ in few keys, however many the object has. So one base holds every key's value, and
//! a state lists only its differences from the base.

use std::collections::BTreeMap;

use crate::interner::ListInterner;
use crate::values::ValueId;

/// The ID of an assignment of values to keys. Equal assignments have equal IDs.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StoreContentsId(u32);

/// An interner for assignments of values to keys. The default ID is that of the first base.
pub(crate) struct StoreContentsInterner {
    base: Vec<ValueId>,
    /// Each list is sorted by key, and has no value that equals the base's.
    differences: ListInterner<(u32, ValueId)>,
}

impl StoreContentsInterner {
    pub(crate) fn new(base: Vec<ValueId>) -> StoreContentsInterner {
        StoreContentsInterner {
            base,
            differences: ListInterner::new(),
        }
    }

    pub(crate) fn get(&self, id: StoreContentsId, key: u32) -> ValueId {
        let differences = self.differences.get(id.0);
        let found = differences.binary_search_by_key(&key, |(key, _)| *key);
        found.map_or(self.base[key as usize], |at| differences[at].1)
    }

    /// Returns the assignment that is `id` with these changes.
    pub(crate) fn with_changes(
        &mut self,
        id: StoreContentsId,
        mut changes: BTreeMap<u32, ValueId>,
    ) -> StoreContentsId {
        if changes.is_empty() {
            return id;
        }
        for (key, value) in self.differences.get(id.0) {
            changes.entry(*key).or_insert(*value);
        }
        let differs = |(key, value): &(u32, ValueId)| self.base[*key as usize] != *value;
        let differences: Vec<_> = changes.into_iter().filter(differs).collect();
        StoreContentsId(self.differences.id(&differences))
    }

    /// Forgets all assignments but the `live` ones, which get new IDs. The differences that they
    /// all share move into the base.
    pub(crate) fn retain(&mut self, live: &mut [&mut StoreContentsId]) {
        let old = std::mem::replace(&mut self.differences, ListInterner::new());
        for shared in live.first().map_or(&[][..], |first| old.get(first.0)) {
            if (live.iter()).all(|id| old.get(id.0).binary_search(shared).is_ok()) {
                self.base[shared.0 as usize] = shared.1;
            }
        }
        for id in live {
            let changes = old.get(id.0).iter().copied().collect();
            **id = self.with_changes(StoreContentsId::default(), changes);
        }
    }

    /// Returns the memory of the differences.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.differences.bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn live_assignments_survive_and_shed_what_they_share() {
        let [nil, one, two] = [0, 2, 3].map(ValueId::from_number);
        let mut table = StoreContentsInterner::new(vec![nil; 3]);
        let start = StoreContentsId::default();
        let mut left = table.with_changes(start, [(0, one), (1, one)].into());
        let mut right = table.with_changes(left, [(1, nil), (2, two)].into());
        assert_eq!(
            table.with_changes(right, [(0, nil), (2, nil)].into()),
            start
        );
        table.retain(&mut [&mut left, &mut right]);
        assert_eq!(table.base, [one, nil, nil]);
        let values = |id| [0, 1, 2].map(|key| table.get(id, key));
        assert_eq!(values(left), [one, one, nil]);
        assert_eq!(values(right), [one, nil, two]);
        assert_eq!(table.with_changes(left, [(1, nil), (2, two)].into()), right);
    }
}
