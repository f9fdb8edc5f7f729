//! A node's map from hash slots to owners (`clusterState.slots`, and each node's slot bitmap).

use super::Cluster;
use super::packet::{BusPacketStore, SlotBitmapId};
use super::peer_summary::CompactClusterNode;
use crate::valkey::slot_set::SlotSet;
use crate::valkey::{HASH_SLOTS, HashSlot, NodeId, SlotRange};

/// The owners of all slots, run-length encoded. There are few runs, so updating a third of the
/// slots costs no more than updating one.
#[derive(Clone, Debug, Hash)]
pub(super) struct SlotTable {
    /// Sorted, and starting at slot 0. Adjacent runs have different owners.
    runs: Vec<OwnedSlotRange>,
}

/// Consecutive slots with the same owner. A run ends where the next one starts.
#[derive(Copy, Clone, Debug, Hash)]
struct OwnedSlotRange {
    first: HashSlot,
    owner: Option<SlotAssignment>,
}

/// A slot's owner.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SlotAssignment {
    pub(super) node: NodeId,
    /// The owner still claims the slot. This is the inverse of `owner_not_claiming_slot`.
    pub(super) claims: bool,
}

/// Consecutive slots that have one owner, and are all inside or all outside a claim.
pub(super) struct ComparedSlots {
    first: HashSlot,
    is_claimed: bool,
    owner: Option<SlotAssignment>,
}

impl Default for SlotTable {
    fn default() -> Self {
        let unowned = OwnedSlotRange {
            first: SlotRange::ALL.first,
            owner: None,
        };
        SlotTable {
            runs: vec![unowned],
        }
    }
}

impl SlotTable {
    /// Splits `slots` into ranges by owner and claim, in order.
    pub(super) fn claims_within(
        &self,
        slots: SlotRange,
    ) -> impl Iterator<Item = (SlotRange, Option<SlotAssignment>)> {
        let runs = &self.runs[self.index_of(slots.first)..];
        let nexts = runs[1..].iter().map(|run| run.first.0);
        runs.iter()
            .zip(nexts.chain([HASH_SLOTS]))
            .take_while(move |(run, _)| run.first <= slots.last)
            .map(move |(run, next)| {
                let part = SlotRange {
                    first: run.first.max(slots.first),
                    last: HashSlot(next - 1).min(slots.last),
                };
                (part, run.owner)
            })
    }

    /// Compares the table with the sorted `claimed` ranges within `slots`, in one pass over both.
    pub(super) fn compare<'a>(
        &'a self,
        claimed: &'a [SlotRange],
        slots: SlotRange,
    ) -> impl Iterator<Item = ComparedSlots> + 'a {
        let mut runs = &self.runs[self.index_of(slots.first)..];
        let mut claimed = &claimed[claimed.partition_point(|range| range.last < slots.first)..];
        let mut next = slots.first.0;

        std::iter::from_fn(move || {
            if next > slots.last.0 {
                return None;
            }
            let (is_claimed, claim_end) = match claimed.first() {
                Some(range) if range.first.0 <= next => (true, range.last.0 + 1),
                Some(range) => (false, range.first.0),
                None => (false, HASH_SLOTS),
            };
            let part = ComparedSlots {
                first: HashSlot(next),
                is_claimed,
                owner: runs[0].owner,
            };

            let run_end = runs.get(1).map_or(HASH_SLOTS, |run| run.first.0);
            next = run_end.min(claim_end);
            if next == run_end {
                runs = &runs[1..];
            }
            if is_claimed && next == claim_end {
                claimed = &claimed[1..];
            }
            Some(part)
        })
    }

    /// Returns the owners of the sorted `claimed` ranges, in order.
    pub(super) fn owners_of<'a>(
        &'a self,
        claimed: &'a [SlotRange],
    ) -> impl Iterator<Item = Option<SlotAssignment>> + 'a {
        let ends = claimed.first().zip(claimed.last());
        let span = ends.map(|(lowest, highest)| SlotRange {
            first: lowest.first,
            last: highest.last,
        });
        let parts = span
            .into_iter()
            .flat_map(|span| self.compare(claimed, span));
        parts.filter(|part| part.is_claimed).map(|part| part.owner)
    }

    /// Splits `slots` into ranges and returns each with its owner, in order.
    pub(super) fn ranges_within(
        &self,
        slots: SlotRange,
    ) -> impl Iterator<Item = (SlotRange, Option<NodeId>)> {
        let parts = self.claims_within(slots);
        parts.map(|(slots, owner)| (slots, owner.map(|owner| owner.node)))
    }

    /// Returns the index of the run that contains `slot`.
    #[inline]
    fn index_of(&self, slot: HashSlot) -> usize {
        self.runs.partition_point(|run| run.first <= slot) - 1
    }

    fn set(&mut self, slots: SlotRange, owner: Option<SlotAssignment>) {
        let begins_by = |last| move |run: &OwnedSlotRange| run.first <= last;
        let from = self.runs.partition_point(|run| run.first < slots.first);
        let until = self.runs.partition_point(begins_by(slots.last));
        let next = HashSlot(slots.last.0 + 1);
        // The remainder of the last overlapped run.
        let rest = OwnedSlotRange {
            first: next,
            owner: self.runs[until - 1].owner,
        };
        let ends_here = next.0 == HASH_SLOTS || self.runs.get(until).is_some_and(begins_by(next));
        let first = slots.first;
        let new = [OwnedSlotRange { first, owner }].into_iter();
        (self.runs).splice(from..until, new.chain((!ends_here).then_some(rest)));
        // Only the new run can have the same owner as a neighbour.
        for index in [from + 1, from] {
            if (1..self.runs.len()).contains(&index)
                && self.runs[index].owner == self.runs[index - 1].owner
            {
                self.runs.remove(index);
            }
        }
    }

    /// Returns all assigned slots as maximal ranges with their owners, in order.
    pub(super) fn ranges(&self) -> Vec<(SlotRange, NodeId)> {
        let mut ranges: Vec<(SlotRange, NodeId)> = Vec::new();
        for (slots, owner) in self.ranges_within(SlotRange::ALL) {
            let Some(node) = owner else { continue };
            match ranges.last_mut() {
                Some((before, same)) if *same == node && before.last.0 + 1 == slots.first.0 => {
                    before.last = slots.last;
                }
                Some(_) | None => ranges.push((slots, node)),
            }
        }
        ranges
    }

    #[inline]
    pub(super) fn assignment_of(&self, slot: HashSlot) -> Option<SlotAssignment> {
        self.runs[self.index_of(slot)].owner
    }

    #[inline]
    pub(super) fn owner_of(&self, slot: HashSlot) -> Option<NodeId> {
        self.assignment_of(slot).map(|owner| owner.node)
    }

    /// Returns the node that owns all of `slots`, if one does (`getClusterNodeBySlotRanges`).
    pub(super) fn of_all(&self, slots: SlotRange) -> Option<NodeId> {
        let node = self.owner_of(slots.first)?;
        let mut parts = self.ranges_within(slots);
        parts.all(|(_, owner)| owner == Some(node)).then_some(node)
    }

    /// Returns whether every slot has an owner.
    pub(super) fn cover_all(&self) -> bool {
        self.runs.iter().all(|run| run.owner.is_some())
    }

    /// Returns the slots of `node`, in order.
    pub(super) fn ranges_of(&self, node: NodeId) -> impl Iterator<Item = SlotRange> {
        let parts = self.ranges_within(SlotRange::ALL);
        let of_node = parts.filter(move |(_, owner)| *owner == Some(node));
        of_node.map(|(slots, _)| slots)
    }

    pub(super) fn slots_of(&self, node: NodeId) -> SlotSet {
        self.ranges_of(node).collect()
    }

    /// Returns the slots that `node` owns and still claims.
    pub(super) fn claimed_by(&self, node: NodeId) -> SlotSet {
        let claimed = Some(SlotAssignment { node, claims: true });
        let parts = self.claims_within(SlotRange::ALL);
        let of_node = parts.filter(|(_, owner)| *owner == claimed);
        of_node.map(|(slots, _)| slots).collect()
    }
}

impl Cluster {
    /// `clusterAddSlot`, for unassigned slots.
    pub(super) fn add_slots(&mut self, node: NodeId, slots: SlotRange) {
        debug_assert!(
            self.owners
                .ranges_within(slots)
                .all(|(_, owner)| owner.is_none())
        );
        self.owners
            .set(slots, Some(SlotAssignment { node, claims: true }));
        let about = self.node_mut(node);
        let had_none = about.slots == 0;
        about.slots += slots.count();
        about.slots_id = None;
        self.replica_counts.invalidate();
        if had_none {
            self.on_first_slot(node);
        }
    }

    /// `clusterDelSlot`, for each of `slots` that is assigned.
    pub(super) fn del_slots(&mut self, slots: SlotRange) {
        for (part, owner) in self.owners.ranges_within(slots) {
            if let Some(node) = owner {
                let about = &mut self.nodes[usize::from(node.0)];
                about.slots -= part.count();
                about.slots_id = None;
                self.summaries[usize::from(node.0)] = CompactClusterNode::STALE;
            }
        }
        self.replica_counts.invalidate();
        self.owners.set(slots, None);
        self.unsubscribe_from_slots(slots);
    }

    /// `clusterDelNodeSlots`
    pub(super) fn del_node_slots(&mut self, node: NodeId) {
        let slots: Vec<_> = self.owners.ranges_of(node).collect();
        for slots in slots {
            self.del_slots(slots);
        }
    }

    /// Records whether `node`, which owns all of `slots`, claims them.
    pub(super) fn set_claimed(&mut self, slots: SlotRange, node: NodeId, claims: bool) {
        debug_assert_eq!(self.owners.of_all(slots), Some(node));
        self.owners
            .set(slots, Some(SlotAssignment { node, claims }));
    }

    /// Returns the ID of a node's slot bitmap, for use in packets.
    pub(super) fn slots_id(&mut self, node: NodeId, packets: &mut BusPacketStore) -> SlotBitmapId {
        if let Some(id) = self.node(node).slots_id {
            return id;
        }
        let id = packets.keep_slots(&self.owners.slots_of(node));
        self.node_mut(node).slots_id = Some(id);
        id
    }

    /// Returns whether `node` has these slots and no others.
    pub(super) fn owns_exactly(
        &mut self,
        node: NodeId,
        slots: SlotBitmapId,
        packets: &BusPacketStore,
    ) -> bool {
        if let Some(id) = self.node(node).slots_id {
            return id == slots;
        }
        let ranges = packets.slot_ranges(slots);
        let count: u32 = ranges.iter().copied().map(SlotRange::count).sum();
        let is_own = |owner: Option<SlotAssignment>| owner.is_some_and(|owner| owner.node == node);
        let is_same = count == self.node(node).slots && self.owners.owners_of(ranges).all(is_own);
        self.node_mut(node).slots_id = is_same.then_some(slots);
        is_same
    }

    /// `migrating_slots_to`
    pub(super) fn migrating_to(&self, slot: HashSlot) -> Option<NodeId> {
        migration_partner(&self.migrating, slot)
    }

    /// `importing_slots_from`
    pub(super) fn importing_from(&self, slot: HashSlot) -> Option<NodeId> {
        migration_partner(&self.importing, slot)
    }

    /// Returns the first slot from `from` on that a claim of `sender` can affect: the table says
    /// otherwise, or the slot is migrating or importing.
    pub(super) fn next_disputed_slot(
        &self,
        from: u16,
        sender: NodeId,
        claimed: &[SlotRange],
    ) -> Option<HashSlot> {
        if from == HASH_SLOTS {
            return None;
        }
        let next_moving = self.next_moving_slot(HashSlot(from));
        let until_moving = SlotRange {
            first: HashSlot(from),
            last: next_moving.unwrap_or(SlotRange::ALL.last),
        };

        let as_claimed = Some(SlotAssignment {
            node: sender,
            claims: true,
        });
        let mut parts = self.owners.compare(claimed, until_moving);
        let differing = parts.find(|part| part.is_claimed != (part.owner == as_claimed));
        differing.map(|part| part.first).or(next_moving)
    }

    fn next_moving_slot(&self, from: HashSlot) -> Option<HashSlot> {
        let on_the_move = self.migrating.iter().chain(&self.importing);
        on_the_move
            .map(|(slot, _)| *slot)
            .filter(|slot| *slot >= from)
            .min()
    }

    /// Returns the longest range from `first` that can be processed as a unit: its slots have one
    /// owner, and are all inside or all outside `claimed`. A migrating or importing slot is a range
    /// by itself.
    pub(super) fn uniform_range(&self, first: HashSlot, claimed: &[SlotRange]) -> SlotRange {
        let not_moving = match self.next_moving_slot(first) {
            None => SlotRange::ALL.last,
            Some(moving) if moving == first => first,
            Some(moving) => HashSlot(moving.0 - 1),
        };
        let same_claim = match claimed.get(claimed.partition_point(|range| range.last < first)) {
            None => SlotRange::ALL.last,
            Some(range) if range.first <= first => range.last,
            Some(range) => HashSlot(range.first.0 - 1),
        };
        let until = same_claim.min(not_moving);
        let same_owner = SlotRange { first, last: until };
        let mut parts = self.owners.ranges_within(same_owner);
        parts.next().map_or(same_owner, |(slots, _)| slots)
    }
}

fn migration_partner(slots: &[(HashSlot, NodeId)], slot: HashSlot) -> Option<NodeId> {
    slots
        .iter()
        .find(|(moved, _)| *moved == slot)
        .map(|(_, node)| *node)
}

/// Sets or clears the migration target or import source of a slot.
pub(super) fn set_partner(
    slots: &mut Vec<(HashSlot, NodeId)>,
    slot: HashSlot,
    node: Option<NodeId>,
) {
    slots.retain(|(moved, _)| *moved != slot);
    if let Some(node) = node {
        slots.push((slot, node));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// The run-length encoding agrees with a plain table of all slots.
        #[test]
        fn runs_agree_with_a_plain_table(
            changes in proptest::collection::vec((0..HASH_SLOTS, 0..HASH_SLOTS, 0..4_u16), 0..40),
            short in any::<bool>(),
        ) {
            let mut owners = SlotTable::default();
            let mut table = vec![None; usize::from(HASH_SLOTS)];
            for (one, other, to) in changes {
                let last = if short { (one + other % 3).min(HASH_SLOTS - 1) } else { other };
                let slots = SlotRange { first: HashSlot(one.min(last)), last: HashSlot(one.max(last)) };
                let owner = (to < 3).then_some(SlotAssignment { node: NodeId(to / 2), claims: to % 2 == 0 });
                owners.set(slots, owner);
                slots.iter().for_each(|slot| table[usize::from(slot.0)] = owner);
            }
            let expanded = owners.claims_within(SlotRange::ALL);
            let expanded: Vec<_> = expanded.flat_map(|(slots, owner)| slots.iter().map(move |_| owner)).collect();
            prop_assert_eq!(&expanded, &table);
            let neighbours = owners.runs.iter().zip(&owners.runs[1..]);
            prop_assert!(neighbours.clone().all(|(one, next)| one.owner != next.owner));
            for node in [NodeId(0), NodeId(1)] {
                let its = |slot: &HashSlot| table[usize::from(slot.0)].is_some_and(|of: SlotAssignment| of.node == node);
                let slots: Vec<_> = SlotRange::ALL.iter().filter(its).collect();
                prop_assert_eq!(owners.slots_of(node).ranges().flat_map(SlotRange::iter).collect::<Vec<_>>(), slots);
            }
            let claimed: Vec<_> = owners.slots_of(NodeId(0)).ranges().step_by(2).collect();
            let expected = claimed.iter().flat_map(|slots| owners.claims_within(*slots));
            prop_assert!(owners.owners_of(&claimed).eq(expected.map(|(_, owner)| owner)));
            prop_assert_eq!(owners.cover_all(), !table.contains(&None));
        }
    }
}
