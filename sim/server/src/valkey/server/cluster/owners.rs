//! Which node serves each slot (`slots` of `clusterState`, and each node's bitmap of them, which
//! says the same).

use super::Cluster;
use super::packet::{Packets, SlotsId};
use crate::valkey::address::NodeId;
use crate::valkey::hash_slot::{HASH_SLOTS, HashSlot, SlotRange};
use crate::valkey::slot_set::SlotSet;

/// The owners of all slots, as runs of slots that have the same one. There are few: an update of a
/// third of the slots costs no more than one of a single slot.
#[derive(Clone, Debug, Hash)]
pub(super) struct Owners {
    /// In the order of their slots, from the first slot on; neighbours differ.
    runs: Vec<Run>,
}

/// Slots in a row that have the same owner, up to where the next run begins.
#[derive(Copy, Clone, Debug, Hash)]
struct Run {
    first: HashSlot,
    owner: Option<SlotOwner>,
}

/// A slot's owner.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SlotOwner {
    pub(super) node: NodeId,
    /// Whether it still claims the slot. (`owner_not_claiming_slot` has those that it does not.)
    pub(super) claims: bool,
}

impl Default for Owners {
    fn default() -> Self {
        let nobodys = Run {
            first: SlotRange::ALL.first,
            owner: None,
        };
        Owners {
            runs: vec![nobodys],
        }
    }
}

impl Owners {
    /// Parts of `slots`, in their order, each with its owner and whether that claims it.
    pub(super) fn claims_within(
        &self,
        slots: SlotRange,
    ) -> impl Iterator<Item = (SlotRange, Option<SlotOwner>)> {
        let runs = &self.runs[self.place(slots.first)..];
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

    /// Parts of `slots`, in their order, each with its owner.
    pub(super) fn within(
        &self,
        slots: SlotRange,
    ) -> impl Iterator<Item = (SlotRange, Option<NodeId>)> {
        let parts = self.claims_within(slots);
        parts.map(|(slots, owner)| (slots, owner.map(|owner| owner.node)))
    }

    /// The run to which a slot belongs.
    #[inline]
    fn place(&self, slot: HashSlot) -> usize {
        self.runs.partition_point(|run| run.first <= slot) - 1
    }

    fn set(&mut self, slots: SlotRange, owner: Option<SlotOwner>) {
        let begins_by = |last| move |run: &Run| run.first <= last;
        let from = self.runs.partition_point(|run| run.first < slots.first);
        let until = self.runs.partition_point(begins_by(slots.last));
        let next = HashSlot(slots.last.0 + 1);
        // What is cut off from the last run that begins here.
        let rest = Run {
            first: next,
            owner: self.runs[until - 1].owner,
        };
        let ends_here = next.0 == HASH_SLOTS || self.runs.get(until).is_some_and(begins_by(next));
        let first = slots.first;
        let new = [Run { first, owner }].into_iter();
        (self.runs).splice(from..until, new.chain((!ends_here).then_some(rest)));
        self.runs.dedup_by_key(|run| run.owner);
    }

    /// All slots that have an owner, in their order: those of one owner in a row are one range.
    pub(super) fn ranges(&self) -> Vec<(SlotRange, NodeId)> {
        let mut ranges: Vec<(SlotRange, NodeId)> = Vec::new();
        for (slots, owner) in self.within(SlotRange::ALL) {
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

    /// A slot's owner, and whether it claims the slot.
    #[inline]
    pub(super) fn owner(&self, slot: HashSlot) -> Option<SlotOwner> {
        self.runs[self.place(slot)].owner
    }

    #[inline]
    pub(super) fn of(&self, slot: HashSlot) -> Option<NodeId> {
        self.owner(slot).map(|owner| owner.node)
    }

    /// The one node that has all of these slots (`getClusterNodeBySlotRanges`).
    pub(super) fn of_all(&self, slots: SlotRange) -> Option<NodeId> {
        let node = self.of(slots.first)?;
        let mut parts = self.within(slots);
        parts.all(|(_, owner)| owner == Some(node)).then_some(node)
    }

    pub(super) fn count(&self, node: NodeId) -> u32 {
        let of_node = self.ranges_of(node);
        of_node.map(SlotRange::count).sum()
    }

    /// Whether every slot has an owner.
    pub(super) fn cover_all(&self) -> bool {
        self.runs.iter().all(|run| run.owner.is_some())
    }

    /// The slots of a node, in their order.
    pub(super) fn ranges_of(&self, node: NodeId) -> impl Iterator<Item = SlotRange> {
        let parts = self.within(SlotRange::ALL);
        let of_node = parts.filter(move |(_, owner)| *owner == Some(node));
        of_node.map(|(slots, _)| slots)
    }

    /// The slots of a node.
    pub(super) fn slots_of(&self, node: NodeId) -> SlotSet {
        self.ranges_of(node).collect()
    }

    /// The slots of a node that it claims.
    pub(super) fn claimed_by(&self, node: NodeId) -> SlotSet {
        let claimed = Some(SlotOwner { node, claims: true });
        let parts = self.claims_within(SlotRange::ALL);
        let of_node = parts.filter(|(_, owner)| *owner == claimed);
        of_node.map(|(slots, _)| slots).collect()
    }
}

impl Cluster {
    /// `clusterAddSlot`, of slots without an owner.
    pub(super) fn add_slots(&mut self, node: NodeId, slots: SlotRange) {
        debug_assert!(self.owners.within(slots).all(|(_, owner)| owner.is_none()));
        self.owners
            .set(slots, Some(SlotOwner { node, claims: true }));
        let about = self.node_mut(node);
        let had_none = about.slots == 0;
        about.slots += slots.count();
        about.slots_id = None;
        if had_none {
            self.has_first_slot(node);
        }
    }

    /// `clusterDelSlot`, of each of them that has an owner.
    pub(super) fn del_slots(&mut self, slots: SlotRange) {
        for (part, owner) in self.owners.within(slots) {
            if let Some(node) = owner {
                let about = &mut self.nodes[usize::from(node.0)];
                about.slots -= part.count();
                about.slots_id = None;
            }
        }
        self.owners.set(slots, None);
    }

    /// `clusterDelNodeSlots`
    pub(super) fn del_node_slots(&mut self, node: NodeId) {
        let slots: Vec<_> = self.owners.ranges_of(node).collect();
        for slots in slots {
            self.del_slots(slots);
        }
    }

    /// Notes whether the owner of these slots, which have one, claims them.
    pub(super) fn set_claimed(&mut self, slots: SlotRange, node: NodeId, claims: bool) {
        debug_assert_eq!(self.owners.of_all(slots), Some(node));
        self.owners.set(slots, Some(SlotOwner { node, claims }));
    }

    /// A node's slots, as packets carry them.
    pub(super) fn slots_id(&mut self, node: NodeId, packets: &mut Packets) -> SlotsId {
        if let Some(id) = self.node(node).slots_id {
            return id;
        }
        let id = packets.keep_slots(&self.owners.slots_of(node));
        self.node_mut(node).slots_id = Some(id);
        id
    }

    /// Whom a slot is being moved to (`migrating_slots_to`).
    pub(super) fn migrating_to(&self, slot: HashSlot) -> Option<NodeId> {
        partner(&self.migrating, slot)
    }

    /// Whom a slot is being taken from (`importing_slots_from`).
    pub(super) fn importing_from(&self, slot: HashSlot) -> Option<NodeId> {
        partner(&self.importing, slot)
    }

    /// The longest range from `first` on about which one decision is enough: all of its slots are in
    /// `claimed`, or none is, and they have one owner. A slot that is being moved has a range of its own.
    pub(super) fn alike(&self, first: HashSlot, claimed: &SlotSet) -> SlotRange {
        let on_the_move = self.migrating.iter().chain(&self.importing);
        let next_moving = on_the_move
            .map(|(slot, _)| *slot)
            .filter(|slot| *slot >= first)
            .min();
        let not_moving = match next_moving {
            None => SlotRange::ALL.last,
            Some(moving) if moving == first => first,
            Some(moving) => HashSlot(moving.0 - 1),
        };
        let until = claimed.last_alike(first).min(not_moving);
        let same_owner = SlotRange { first, last: until };
        let mut parts = self.owners.within(same_owner);
        parts.next().map_or(same_owner, |(slots, _)| slots)
    }
}

fn partner(slots: &[(HashSlot, NodeId)], slot: HashSlot) -> Option<NodeId> {
    slots
        .iter()
        .find(|(moved, _)| *moved == slot)
        .map(|(_, node)| *node)
}

/// Notes whom a slot is moved to or taken from.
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
        /// Runs say what a table with an entry for each slot would.
        #[test]
        fn runs_are_a_table(
            changes in proptest::collection::vec((0..HASH_SLOTS, 0..HASH_SLOTS, 0..4_u16), 0..40),
            short in any::<bool>(),
        ) {
            let mut owners = Owners::default();
            let mut table = vec![None; usize::from(HASH_SLOTS)];
            for (one, other, to) in changes {
                let last = if short { (one + other % 3).min(HASH_SLOTS - 1) } else { other };
                let slots = SlotRange { first: HashSlot(one.min(last)), last: HashSlot(one.max(last)) };
                let owner = (to < 3).then_some(SlotOwner { node: NodeId(to / 2), claims: to % 2 == 0 });
                owners.set(slots, owner);
                slots.iter().for_each(|slot| table[usize::from(slot.0)] = owner);
            }
            let told = owners.claims_within(SlotRange::ALL);
            let told: Vec<_> = told.flat_map(|(slots, owner)| slots.iter().map(move |_| owner)).collect();
            prop_assert_eq!(&told, &table);
            let neighbours = owners.runs.iter().zip(&owners.runs[1..]);
            prop_assert!(neighbours.clone().all(|(one, next)| one.owner != next.owner));
            for node in [NodeId(0), NodeId(1)] {
                let its = |slot: &HashSlot| table[usize::from(slot.0)].is_some_and(|of: SlotOwner| of.node == node);
                let slots: Vec<_> = SlotRange::ALL.iter().filter(its).collect();
                prop_assert_eq!(owners.count(node), slots.len() as u32);
                prop_assert_eq!(owners.slots_of(node).ranges().flat_map(SlotRange::iter).collect::<Vec<_>>(), slots);
            }
            prop_assert_eq!(owners.cover_all(), !table.contains(&None));
        }
    }
}
