//! Builds the injections that move slots between shards.

use rebound_sim::scenario::ClusterPlan;
use rebound_sim::valkey::{HASH_SLOTS, HashSlot, NodeId};

use super::injection::InjectedAction;
use super::site::{FaultTargetContext, space_out};
use super::start::short_delay;
use crate::draw::Draw;

/// The maximum number of slots that one injection moves on real servers.
const MAX_MOVES: u64 = 3;

#[derive(Copy, Clone)]
struct SlotMove {
    slot: u16,
    source: NodeId,
    target: NodeId,
}

impl FaultTargetContext<'_> {
    /// Moves slots by `MIGRATESLOTS` or `SETSLOT`.
    pub(super) fn resharding_actions(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let Some(cluster) = &self.plan.cluster else {
            return Vec::new();
        };
        if self.real_servers {
            return self.careful_resharding(cluster, draw);
        }
        let slot_move = self.slot_move(cluster, self.used_slot(cluster, draw), None, draw);
        if draw.once_in(3) {
            return vec![self.migrate_slots(slot_move)];
        }
        // A search of the model also tests how clients cope with steps that overtake each other.
        let mut steps = Vec::from(self.set_slot_steps(slot_move));
        if draw.once_in(2) {
            steps.swap(2, 3);
        }
        space_out(steps, draw)
    }

    /// Reshards as `valkey-cli --cluster reshard` does: each `SETSLOT` waits for the reply to the
    /// previous one, and an error ends the resharding.
    ///
    /// Nothing sends `MIGRATE`, and a source deletes the keys of a slot that it loses. So only
    /// `MIGRATESLOTS` moves the slots that clients use.
    fn careful_resharding(&self, cluster: &ClusterPlan, draw: &mut Draw) -> Vec<InjectedAction> {
        // The targeted shard takes part, so that the faults which are aimed at it matter.
        let mut target = Some(self.scene.primary_of(self.node).unwrap_or(self.node));
        let mut steps = Vec::new();
        let moves = if draw.once_in(3) {
            0
        } else {
            draw.between(1, MAX_MOVES)
        };
        for _ in 0..moves {
            if let Some(slot) = self.empty_slot(cluster, draw) {
                let slot_move = self.slot_move(cluster, slot, target, draw);
                steps.extend(self.set_slot_steps(slot_move));
                // A source often gets another slot in return, which keeps the shards balanced.
                target = (!draw.once_in(3)).then_some(slot_move.source);
            }
        }
        let mut steps = steps.into_iter();
        let Some(first) = steps.next() else {
            let slot = self.used_slot(cluster, draw);
            return vec![self.migrate_slots(self.slot_move(cluster, slot, target, draw))];
        };
        let others = steps.map(|step| step.once_accepted().delayed_by(short_delay(draw)));
        std::iter::once(first).chain(others).collect()
    }

    /// Returns the slot of a key that all clients use.
    fn used_slot(&self, cluster: &ClusterPlan, draw: &mut Draw) -> HashSlot {
        let keys = self.plan.groups.iter().map(|group| group.workload.keys);
        let key = draw.between(1, keys.min().unwrap_or(1).into()) - 1;
        HashSlot::of_key(key as u32, cluster.keys_per_tag)
    }

    /// Draws a slot, and returns it unless a client's key is in it.
    fn empty_slot(&self, cluster: &ClusterPlan, draw: &mut Draw) -> Option<HashSlot> {
        let slot = HashSlot(draw.between(0, u64::from(HASH_SLOTS) - 1) as u16);
        let keys = self.plan.groups.iter().map(|group| group.workload.keys);
        (0..keys.max().unwrap_or(0))
            .all(|key| HashSlot::of_key(key, cluster.keys_per_tag) != slot)
            .then_some(slot)
    }

    /// Returns a move to `target`, or to a random primary if `target` is missing or has the slot.
    fn slot_move(
        &self,
        cluster: &ClusterPlan,
        slot: HashSlot,
        target: Option<NodeId>,
        draw: &mut Draw,
    ) -> SlotMove {
        let first_owner = cluster.initial_owner(slot).unwrap_or(self.node);
        let source = self.scene.primary_of(first_owner).unwrap_or(first_owner);
        let can_take = |node| node != source && self.scene.primary_of(node).is_none();
        let target = target.filter(|node| *node != source);
        let target = target.or_else(|| self.scene.pick_node(can_take, draw));
        SlotMove {
            slot: slot.0,
            source,
            target: target.unwrap_or(self.counterpart),
        }
    }

    fn migrate_slots(&self, slot_move: SlotMove) -> InjectedAction {
        let slot = slot_move.slot;
        let to = self.name(slot_move.target);
        let command = format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {to}");
        self.run(slot_move.source, &command)
    }

    /// Returns the steps in the documented order. The target takes the slot before the source gives
    /// it up, so the slot has an owner wherever the steps end.
    fn set_slot_steps(&self, slot_move: SlotMove) -> [InjectedAction; 4] {
        let slot = slot_move.slot;
        let source = slot_move.source;
        let target = slot_move.target;
        let step = |node: NodeId, subcommand: &str, argument: NodeId| {
            let name = self.name(argument);
            self.run(node, &format!("CLUSTER SETSLOT {slot} {subcommand} {name}"))
        };
        [
            step(target, "IMPORTING", source),
            step(source, "MIGRATING", target),
            step(target, "NODE", target),
            step(source, "NODE", target),
        ]
    }
}
