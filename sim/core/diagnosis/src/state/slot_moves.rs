//! The slots that a finished migration has moved to another shard.

use rebound_engine::Time;
use rebound_server::valkey::{HashSlot, NodeId, SlotRange};

use super::DeploymentState;

/// A range of slots that a shard has taken over.
#[derive(Copy, Clone, Debug)]
pub(super) struct SlotMove {
    slots: SlotRange,
    shard: usize,
    /// The end of an atomic migration that has yet to report its success.
    unreported_by: Option<NodeId>,
}

/// A `CLUSTER SETSLOT … NODE` that a node has executed.
#[derive(Copy, Clone, Debug)]
pub struct SlotAssignment {
    pub at: Time,
    pub by: NodeId,
    pub owner: NodeId,
}

impl DeploymentState {
    /// Returns the shard that has a slot now, if the slot had an owner at the start or has got one.
    pub(crate) fn shard_of_slot(&self, slot: HashSlot) -> Option<usize> {
        let mut moves = self.slot_moves.iter();
        if let Some(last) = moves.rfind(|moved| moved.slots.contains(slot)) {
            return Some(last.shard);
        }
        let owner = self.plan.cluster.as_ref()?.initial_owner(slot)?;
        Some(self.plan.shard_of(owner))
    }

    /// Applies the report of `node` that its atomic migration with `peer` has succeeded. Both ends
    /// report that, and neither says whether it was the source.
    pub(super) fn on_migration_succeeded(&mut self, node: NodeId, peer: NodeId, slots: SlotRange) {
        let mut moves = self.slot_moves.iter_mut();
        if let Some(last) = moves.rfind(|moved| moved.slots == slots)
            && last.unreported_by == Some(node)
        {
            last.unreported_by = None;
            return;
        }

        let is_source = self.shard_of_slot(slots.first) == Some(self.node(node).shard);
        let target = if is_source { peer } else { node };
        self.slot_moves.push(SlotMove {
            slots,
            shard: self.node(target).shard,
            unreported_by: Some(peer),
        });
    }

    /// Returns the assignments of a slot so far, in order of time.
    pub(crate) fn slot_assignments(&self, slot: HashSlot) -> &[SlotAssignment] {
        self.slot_assignments.get(&slot).map_or(&[], Vec::as_slice)
    }

    /// Records an assignment. The slot moves once its new owner has executed one.
    pub(super) fn on_slot_assigned(&mut self, slot: HashSlot, assignment: SlotAssignment) {
        let assignments = self.slot_assignments.entry(slot).or_default();
        assignments.push(assignment);

        if assignment.by == assignment.owner {
            self.slot_moves.push(SlotMove {
                slots: SlotRange {
                    first: slot,
                    last: slot,
                },
                shard: self.node(assignment.owner).shard,
                unreported_by: None,
            });
        }
    }
}
