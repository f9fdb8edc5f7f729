//! A many-to-many index between clients and topics (channels or keys).
//!
//! There can be thousands of entries, so lookups are logarithmic in both directions.

use std::collections::{BTreeMap, BTreeSet};

use super::ConnSlot;

/// The clients registered for each topic.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct ClientsByKeyOrChannel {
    /// Ordered by topic, then by time of registration.
    topics: BTreeMap<(u32, u64), ConnSlot>,
    clients: BTreeSet<(ConnSlot, u32, u64)>,
    next: u64,
}

impl ClientsByKeyOrChannel {
    pub(crate) fn clear(&mut self) {
        self.topics.clear();
        self.clients.clear();
        self.next = 0;
    }

    /// Registers a client for `topic`. Returns `false` if it already was registered.
    pub(crate) fn add(&mut self, slot: ConnSlot, topic: u32) -> bool {
        let known = (slot, topic, 0)..=(slot, topic, u64::MAX);
        if self.clients.range(known).next().is_some() {
            return false;
        }
        self.topics.insert((topic, self.next), slot);
        self.clients.insert((slot, topic, self.next));
        self.next += 1;
        true
    }

    /// Removes a client from all topics.
    pub(crate) fn remove(&mut self, slot: ConnSlot) {
        while let Some(&(of, topic, sequence)) = self.clients.range((slot, 0, 0)..).next()
            && of == slot
        {
            self.clients.remove(&(of, topic, sequence));
            self.topics.remove(&(topic, sequence));
        }
    }

    /// Removes all clients from the topics that `ends` accepts. Returns each with its topic.
    pub(super) fn remove_topics(&mut self, ends: impl Fn(u32) -> bool) -> Vec<(ConnSlot, u32)> {
        let mut removed = Vec::new();
        self.topics.retain(|&(topic, sequence), slot| {
            let ends = ends(topic);
            if ends {
                self.clients.remove(&(*slot, topic, sequence));
                removed.push((*slot, topic));
            }
            !ends
        });
        removed
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    /// Returns the clients of `topic` in registration order.
    pub(crate) fn clients_of(&self, topic: u32) -> impl Iterator<Item = ConnSlot> {
        let entries = self.topics.range((topic, 0)..=(topic, u64::MAX));
        entries.map(|(_, slot)| *slot)
    }

    /// Returns all clients, once for each of their topics.
    pub(super) fn all(&self) -> impl Iterator<Item = ConnSlot> {
        self.topics.values().copied()
    }

    pub(super) fn len(&self) -> usize {
        self.topics.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_are_listed_once_in_registration_order() {
        let mut index = ClientsByKeyOrChannel::default();
        assert!(index.is_empty());
        for (slot, topic, new) in [(7, 1, true), (3, 1, true), (3, 2, true), (7, 1, false)] {
            assert_eq!(index.add(ConnSlot(slot), topic), new);
        }
        let of = |index: &ClientsByKeyOrChannel, topic| index.clients_of(topic).collect::<Vec<_>>();
        assert_eq!(of(&index, 1), [ConnSlot(7), ConnSlot(3)]);
        assert_eq!(index.all().count(), 3);
        index.remove(ConnSlot(3));
        index.remove(ConnSlot(3));
        assert_eq!(of(&index, 1), [ConnSlot(7)]);
        assert_eq!((of(&index, 2), index.len()), (vec![], 1));
    }
}
