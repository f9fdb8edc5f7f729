//! Builds the injections that move slots between shards.

use rebound_sim::scenario::ClusterPlan;
use rebound_sim::valkey::{HASH_SLOTS, HashSlot, NodeId};
use serde_json::json;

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

/// One `CLUSTER SETSLOT`.
struct SetSlotStep {
    node: NodeId,
    slot: u16,
    /// `IMPORTING`, `MIGRATING` or `NODE`.
    subcommand: &'static str,
    argument: NodeId,
}

impl SlotMove {
    /// Returns the steps of the migration, with the last two in either order.
    fn steps(self, draw: &mut Draw) -> [SetSlotStep; 4] {
        let step = |node, subcommand, argument| SetSlotStep {
            node,
            slot: self.slot,
            subcommand,
            argument,
        };
        let mut steps = [
            step(self.target, "IMPORTING", self.source),
            step(self.source, "MIGRATING", self.target),
            step(self.target, "NODE", self.target),
            step(self.source, "NODE", self.target),
        ];
        if draw.once_in(2) {
            steps.swap(2, 3);
        }
        steps
    }
}

impl FaultTargetContext<'_> {
    /// Moves a slot by `MIGRATESLOTS` or `SETSLOT`. On real servers, `SETSLOT` moves several in
    /// turn, as a rebalancing does.
    pub(super) fn resharding(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let Some(cluster) = &self.plan.cluster else {
            return Vec::new();
        };
        let mut first = self.slot_move(cluster, draw);
        // The targeted shard takes part, so that the faults which are aimed at it matter.
        let primary = self.scene.primary_of(self.node).unwrap_or(self.node);
        if self.real_servers && primary != first.source {
            first.target = primary;
        }
        if draw.once_in(3) {
            let (slot, to) = (first.slot, self.name(first.target));
            let command = format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {to}");
            return vec![self.run(first.source, &command)];
        }
        let mut steps = Vec::from(first.steps(draw));
        if !self.real_servers {
            // The model has no trigger for a reply.
            return space_out(steps.iter().map(|step| self.set_slot(step)).collect(), draw);
        }
        for _ in 1..draw.between(1, MAX_MOVES) {
            steps.extend(self.slot_move(cluster, draw).steps(draw));
        }
        self.confirm_each(&steps, draw)
    }

    fn slot_move(&self, cluster: &ClusterPlan, draw: &mut Draw) -> SlotMove {
        let keys = self.plan.groups.iter().map(|group| group.workload.keys);
        let key = draw.between(1, keys.min().unwrap_or(1).into()) - 1;
        let mut slot = HashSlot::of_key(key as u32, cluster.keys_per_tag);
        // A real server does not give away a slot that has keys, and a random slot rarely has any.
        if self.real_servers && !draw.once_in(3) {
            slot = HashSlot(draw.between(0, u64::from(HASH_SLOTS) - 1) as u16);
        }
        let first_owner = cluster.initial_owner(slot).unwrap_or(self.node);
        let source = self.scene.primary_of(first_owner).unwrap_or(first_owner);
        let can_take = |node| node != source && self.scene.primary_of(node).is_none();
        SlotMove {
            slot: slot.0,
            source,
            target: self.scene.any(can_take, draw).unwrap_or(self.other),
        }
    }

    fn set_slot(&self, step: &SetSlotStep) -> InjectedAction {
        let (slot, subcommand, name) = (step.slot, step.subcommand, self.name(step.argument));
        self.run(
            step.node,
            &format!("CLUSTER SETSLOT {slot} {subcommand} {name}"),
        )
    }

    /// Returns actions in which each step waits until the previous one has succeeded.
    ///
    /// `clusterCommandSetSlot` (8.0.1) replies only once the replicas have the command, and Redis
    /// does not log it. So a script follows each step on the same connection, and logs a line if
    /// the slot is in the expected state. That line triggers the next step.
    fn confirm_each(&self, steps: &[SetSlotStep], draw: &mut Draw) -> Vec<InjectedAction> {
        // The number tells this injection's lines from those of others.
        let number = draw.between(0, 999_999);
        let mut actions = vec![self.set_slot(&steps[0])];
        for (index, (step, next)) in steps.iter().zip(&steps[1..]).enumerate() {
            let node = self.name(step.node);
            let line = format!("resharding {number}: step {} done", index + 1);
            // `CLUSTER NODES` lists a slot in brackets while it is importing or migrating.
            let is_open = format!(
                "redis.call('CLUSTER', 'NODES'):find('[{}-', 1, true)",
                step.slot
            );
            let negation = if step.subcommand == "NODE" {
                "not "
            } else {
                ""
            };
            let script =
                format!("if {negation}{is_open} then redis.log(redis.LOG_NOTICE, '{line}') end");
            let confirm = json!({"send": {"node": node, "run": [["EVAL", script, "0"]]}});
            actions.push(InjectedAction::new(confirm).in_sequence());
            actions.push(
                self.set_slot(next)
                    .once_logged(node, &line)
                    .after(short_delay(draw)),
            );
        }
        actions
    }
}
