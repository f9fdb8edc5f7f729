//! A many-to-many index between clients and topics (channels or keys).
//!
//! There can be thousands of entries, so lookups are logarithmic in both directions.

use std::collections::{BTreeMap, BTreeSet};

use super::ConnSlot;

/// The clients registered for each topic.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Interests {
    /// Ordered by topic, then by time of registration.
    things: BTreeMap<(u32, u64), ConnSlot>,
    clients: BTreeSet<(ConnSlot, u32, u64)>,
    next: u64,
}

impl Interests {
    pub(crate) fn clear(&mut self) {
        self.things.clear();
        self.clients.clear();
        self.next = 0;
    }

    /// Registers a client for `topic`. Returns `false` if it already was registered.
    pub(crate) fn add(&mut self, slot: ConnSlot, thing: u32) -> bool {
        let known = (slot, thing, 0)..=(slot, thing, u64::MAX);
        if self.clients.range(known).next().is_some() {
            return false;
        }
        self.things.insert((thing, self.next), slot);
        self.clients.insert((slot, thing, self.next));
        self.next += 1;
        true
    }

    /// Removes a client from all topics.
    pub(crate) fn forget(&mut self, slot: ConnSlot) {
        while let Some(&(of, thing, came)) = self.clients.range((slot, 0, 0)..).next()
            && of == slot
        {
            self.clients.remove(&(of, thing, came));
            self.things.remove(&(thing, came));
        }
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.things.is_empty()
    }

    /// Returns the clients of `topic` in registration order.
    pub(crate) fn of(&self, thing: u32) -> impl Iterator<Item = ConnSlot> {
        let there = self.things.range((thing, 0)..=(thing, u64::MAX));
        there.map(|(_, slot)| *slot)
    }

    /// Returns all clients, once for each of their topics.
    pub(super) fn all(&self) -> impl Iterator<Item = ConnSlot> {
        self.things.values().copied()
    }

    pub(super) fn len(&self) -> usize {
        self.things.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_is_told_once_in_the_order_in_which_they_came() {
        let mut interests = Interests::default();
        assert!(interests.is_empty());
        for (slot, thing, new) in [(7, 1, true), (3, 1, true), (3, 2, true), (7, 1, false)] {
            assert_eq!(interests.add(ConnSlot(slot), thing), new);
        }
        let of = |interests: &Interests, thing| interests.of(thing).collect::<Vec<_>>();
        assert_eq!(of(&interests, 1), [ConnSlot(7), ConnSlot(3)]);
        assert_eq!(interests.all().count(), 3);
        interests.forget(ConnSlot(3));
        interests.forget(ConnSlot(3));
        assert_eq!(of(&interests, 1), [ConnSlot(7)]);
        assert_eq!((of(&interests, 2), interests.len()), (vec![], 1));
    }
}
