//! A client's slot map.
//!
//! It consists of the latest reply to `CLUSTER SLOTS`, which is interned and shared between
//! clients, and the few slots that `MOVED` has corrected since.

use rebound_server::valkey::{
    Addr, ClusterSlotsEntry, ClusterSlotsReplies, ClusterSlotsReplyId, HashSlot,
};

/// A client's slot map and its set of known nodes.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct SlotCache {
    table: Option<ClusterSlotsReplyId>,
    /// Slots that `MOVED` has corrected since the last refresh, sorted.
    corrected_slots: Vec<(HashSlot, Addr)>,
    /// Shards that have failed over since the last refresh: the old primary and the new one.
    promotions: Vec<(Addr, Addr)>,
    /// The addresses of the known nodes, sorted.
    known_nodes: Vec<Addr>,
}

impl SlotCache {
    /// Forgets everything except the seed node.
    pub(crate) fn clear(&mut self, seed: Addr) {
        self.table = None;
        self.corrected_slots.clear();
        self.promotions.clear();
        self.known_nodes.clear();
        self.known_nodes.push(seed);
    }

    /// Returns true once a slot map has arrived.
    pub(crate) fn is_filled(&self) -> bool {
        self.table.is_some()
    }

    /// Returns the latest reply to `CLUSTER SLOTS`.
    pub(crate) fn table(&self) -> Option<ClusterSlotsReplyId> {
        self.table
    }

    /// Replaces the map with a reply to `CLUSTER SLOTS`.
    pub(crate) fn replace_map(
        &mut self,
        table: ClusterSlotsReplyId,
        topologies: &ClusterSlotsReplies,
    ) {
        if self.table != Some(table) {
            for range in topologies.get(table) {
                self.add_known_node(range.primary);
                range
                    .replicas
                    .iter()
                    .for_each(|addr| self.add_known_node(*addr));
            }
        }
        self.table = Some(table);
        self.corrected_slots.clear();
        self.promotions.clear();
    }

    /// Assigns one slot to the target of a `MOVED`.
    pub(crate) fn apply_moved(&mut self, slot: HashSlot, to: Addr) {
        match self
            .corrected_slots
            .binary_search_by_key(&slot, |(slot, _)| *slot)
        {
            Ok(index) => self.corrected_slots[index].1 = to,
            Err(index) => self.corrected_slots.insert(index, (slot, to)),
        }
        self.add_known_node(to);
    }

    fn add_known_node(&mut self, addr: Addr) {
        if let Err(index) = self.known_nodes.binary_search(&addr) {
            self.known_nodes.insert(index, addr);
        }
    }

    /// Treats a `MOVED` to a node of the slot's own shard as a failover. Returns true if `to` is
    /// such a node.
    pub(crate) fn promote(
        &mut self,
        slot: HashSlot,
        to: Addr,
        topologies: &ClusterSlotsReplies,
    ) -> bool {
        let has_node =
            |range: &&ClusterSlotsEntry| range.primary == to || range.replicas.contains(&to);
        let Some(range) = self.range_of_slot(slot, topologies).filter(has_node) else {
            return false;
        };
        self.corrected_slots.retain(|(other, _)| *other != slot);
        self.promotions.retain(|(old, _)| *old != range.primary);
        self.promotions.push((range.primary, to));
        true
    }

    /// Returns the owner of a slot, with corrections applied.
    #[inline]
    pub(crate) fn owner(&self, slot: HashSlot, topologies: &ClusterSlotsReplies) -> Option<Addr> {
        let corrected = self
            .corrected_slots
            .binary_search_by_key(&slot, |(slot, _)| *slot);
        match corrected {
            Ok(index) => Some(self.corrected_slots[index].1),
            Err(_) => {
                let primary = self.range_of_slot(slot, topologies)?.primary;
                let promoted = self.promotions.iter().find(|(old, _)| *old == primary);
                Some(promoted.map_or(primary, |(_, new)| *new))
            }
        }
    }

    /// Returns a replica of the slot's owner, round-robin by `turn`. Returns the owner if it has no
    /// replicas or `MOVED` has corrected the slot.
    pub(crate) fn read_target(
        &self,
        slot: HashSlot,
        turn: u32,
        topologies: &ClusterSlotsReplies,
    ) -> Option<Addr> {
        let owner = self.owner(slot, topologies)?;
        let range = self.range_of_slot(slot, topologies);
        let replicas = range
            .filter(|range| range.primary == owner && !range.replicas.is_empty())
            .map(|range| range.replicas[turn as usize % range.replicas.len()]);
        Some(replicas.unwrap_or(owner))
    }

    /// Returns the ranges of the latest reply to `CLUSTER SLOTS`.
    pub(crate) fn ranges<'t>(
        &self,
        topologies: &'t ClusterSlotsReplies,
    ) -> &'t [ClusterSlotsEntry] {
        self.table.map_or(&[], |table| topologies.get(table))
    }

    fn range_of_slot<'t>(
        &self,
        slot: HashSlot,
        topologies: &'t ClusterSlotsReplies,
    ) -> Option<&'t ClusterSlotsEntry> {
        let ranges = topologies.get(self.table?);
        let index = ranges.partition_point(|range| range.last < slot);
        ranges.get(index).filter(|range| range.first <= slot)
    }

    /// Returns the number of known nodes.
    pub(crate) fn count(&self) -> u32 {
        self.known_nodes.len() as u32
    }

    /// Returns the `n`th known node in address order.
    pub(crate) fn nth_known_node(&self, n: u32) -> Addr {
        self.known_nodes[n as usize]
    }

    /// Returns the next known node, wrapping around.
    pub(crate) fn next_known_node(&self, addr: Addr) -> Addr {
        let next = self.known_nodes.partition_point(|known| *known <= addr);
        self.known_nodes[next % self.known_nodes.len()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(first: u16, last: u16, primary: u16, replicas: &[u16]) -> ClusterSlotsEntry {
        ClusterSlotsEntry {
            first: HashSlot(first),
            last: HashSlot(last),
            primary: Addr(primary),
            replicas: replicas.iter().copied().map(Addr).collect(),
        }
    }

    fn three() -> (ClusterSlotsReplies, SlotCache) {
        let mut topologies = ClusterSlotsReplies::default();
        let id = topologies.intern(vec![
            range(0, 99, 0, &[3, 5]),
            range(100, 100, 1, &[]),
            range(200, 16_383, 2, &[4]),
        ]);
        let mut cache = SlotCache::default();
        cache.clear(Addr(4));
        assert!(!cache.is_filled());
        assert_eq!(cache.owner(HashSlot(7), &topologies), None);
        cache.replace_map(id, &topologies);
        (topologies, cache)
    }

    #[test]
    fn a_promotion_moves_the_whole_shard_and_no_other() {
        let (topologies, mut cache) = three();
        assert!(!cache.promote(HashSlot(7), Addr(4), &topologies));
        for primary in [Addr(5), Addr(0)] {
            assert!(cache.promote(HashSlot(7), primary, &topologies));
            assert_eq!(cache.owner(HashSlot(99), &topologies), Some(primary));
            assert_eq!(cache.owner(HashSlot(100), &topologies), Some(Addr(1)));
        }
    }

    #[test]
    fn every_slot_has_the_owner_of_its_range() {
        let (topologies, cache) = three();
        for (slot, owner) in [
            (0, Some(0)),
            (99, Some(0)),
            (100, Some(1)),
            (101, None),
            (199, None),
            (200, Some(2)),
            (16_383, Some(2)),
        ] {
            let found = cache.owner(HashSlot(slot), &topologies);
            assert_eq!(found, owner.map(Addr), "{slot}");
        }
    }

    #[test]
    fn moved_corrects_one_slot_until_the_next_answer() {
        let (mut topologies, mut cache) = three();
        cache.apply_moved(HashSlot(50), Addr(2));
        cache.apply_moved(HashSlot(20), Addr(1));
        cache.apply_moved(HashSlot(50), Addr(3));
        let owners = |cache: &SlotCache, topologies: &ClusterSlotsReplies| {
            [19, 20, 21, 50].map(|slot| cache.owner(HashSlot(slot), topologies).map(|addr| addr.0))
        };
        assert_eq!(
            owners(&cache, &topologies),
            [Some(0), Some(1), Some(0), Some(3)]
        );
        // The replicas of a corrected slot are unknown, so reads go to its owner.
        assert_eq!(
            cache.read_target(HashSlot(50), 1, &topologies),
            Some(Addr(3))
        );
        let id = topologies.intern(vec![range(0, 16_383, 5, &[])]);
        cache.replace_map(id, &topologies);
        assert_eq!(owners(&cache, &topologies), [Some(5); 4]);
    }

    #[test]
    fn replicas_take_turns_at_reads() {
        let (topologies, cache) = three();
        let readers: Vec<_> = (0..4)
            .filter_map(|turn| cache.read_target(HashSlot(5), turn, &topologies))
            .collect();
        assert_eq!(readers, [3, 5, 3, 5].map(Addr));
        assert_eq!(
            cache.read_target(HashSlot(100), 9, &topologies),
            Some(Addr(1))
        );
        assert_eq!(cache.read_target(HashSlot(150), 9, &topologies), None);
    }

    #[test]
    fn known_nodes_wrap_around() {
        let (_, mut cache) = three();
        assert_eq!(cache.count(), 6);
        assert_eq!(cache.nth_known_node(0), Addr(0));
        assert_eq!(cache.nth_known_node(5), Addr(5));
        assert_eq!(cache.next_known_node(Addr(0)), Addr(1));
        assert_eq!(cache.next_known_node(Addr(5)), Addr(0));
        cache.apply_moved(HashSlot(0), Addr(1_999));
        assert_eq!(
            (cache.next_known_node(Addr(5)), cache.nth_known_node(6)),
            (Addr(1_999), Addr(1_999))
        );
        let mut alone = SlotCache::default();
        alone.clear(Addr(4));
        assert_eq!(
            (alone.nth_known_node(0), alone.next_known_node(Addr(4))),
            (Addr(4), Addr(4))
        );
    }
}
