//! Changes of slot ownership and of primary (`clusterUpdateSlotsConfigWith`, `clusterSetPrimary`,
//! 8.0.1, cluster_legacy.c).

use super::packet::SlotBitmapId;
use super::slot_table::{SlotAssignment, set_partner};
use super::{Cluster, ClusterToServerAction};
use crate::valkey::{
    ClusterEvent, EventLoopTurn, HashSlot, InjectedDefect, NodeId, RoleBroadcastTiming, SlotRange,
};

/// The numbers of slots that one claim has affected.
#[derive(Default)]
struct ClaimCounts {
    /// The slots that the sender claims.
    claimed: u32,
    /// The claimed slots that changed owner.
    moved: u32,
    /// The moved slots that belonged to this node, or to its primary if it is a replica.
    moved_from_my_primary: u32,
}

impl Cluster {
    /// Handles an UPDATE, which relays the claim of a third node.
    pub(super) fn process_update(
        &mut self,
        about: NodeId,
        epoch: u64,
        slots: SlotBitmapId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if !self.knows(about) || self.node(about).config_epoch >= epoch {
            return;
        }
        // An UPDATE never changes the receiver's own role.
        if about != self.me {
            self.set_node_as_primary(about);
        }
        self.node_mut(about).config_epoch = epoch;
        self.todo.save_config = true;
        self.update_slots_config_with(about, epoch, slots, turn);
    }

    /// `clusterUpdateSlotsConfigWith` (8.0.1, cluster_legacy.c:2443) applies a primary's claim. A
    /// slot changes owner if it has none, or one with a lower epoch.
    ///
    /// If this node or its primary loses its last slot, the node becomes a replica of the claimant,
    /// unless that is not its successor and `cluster-allow-replica-migration` is off.
    pub(super) fn update_slots_config_with(
        &mut self,
        sender: NodeId,
        epoch: u64,
        slots: SlotBitmapId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if sender == self.me {
            return;
        }

        let my_primary = self.my_primary();
        let same_shard = self.in_my_shard(sender);
        let ClaimCounts {
            claimed,
            moved,
            moved_from_my_primary,
        } = self.reassign_claimed_slots(sender, epoch, slots, turn);
        if moved > 0 {
            self.todo.save_config = true;
            self.todo.update_state = true;
            let event = ClusterEvent::SlotsMoved {
                to: sender,
                epoch,
                count: moved,
                claim: Some(self.advertised_claim()),
            };
            self.trace(event, turn);
        }

        // A failover leaves slots in their shard.
        if !self.migrated_slots.is_empty() && !same_shard {
            self.trace_undone_migrations(sender, turn);
        }

        // In a shard without slots, a failover moves nothing and shows only in the greater epoch.
        let is_failover_of_empty_shard = turn.version.cluster.empty_shards_fail_over
            && moved_from_my_primary == 0
            && self.myself().replicaof != Some(sender)
            && claimed == 0
            && self.myself().slots == 0
            && self.node(my_primary).config_epoch < epoch
            && same_shard;
        let emptied = (moved_from_my_primary > 0 || is_failover_of_empty_shard)
            && self.node(my_primary).slots == 0;
        // Before Valkey 8.0, the successor is a node that claims exactly the lost slots.
        let is_successor = if turn.version.cluster.successor_by_shard {
            same_shard
        } else {
            claimed == moved_from_my_primary
        };

        if emptied && (turn.config.cluster_allow_replica_migration || is_successor) {
            // A change of shard clears migrating and importing slots, and asks for a full resync.
            self.set_primary(sender, !same_shard, !same_shard, turn);
            self.todo.broadcast |= turn.version.cluster.news != RoleBroadcastTiming::WithNextPing;
            self.todo.save_config = true;
            self.todo.update_state = true;
        } else {
            self.stay_after_claim(emptied, turn);
        }
    }

    /// Gives `sender` the slots that its claim wins, and leaves those that this node loses in
    /// `scratch`.
    fn reassign_claimed_slots(
        &mut self,
        sender: NodeId,
        epoch: u64,
        slots: SlotBitmapId,
        turn: &mut EventLoopTurn<'_>,
    ) -> ClaimCounts {
        let my_primary = self.my_primary();
        let same_shard = self.in_my_shard(sender);
        let claimed = turn.packets.slot_ranges(slots).iter().copied();
        let mut counts = ClaimCounts {
            claimed: claimed.map(SlotRange::count).sum(),
            ..ClaimCounts::default()
        };
        self.scratch.clear();

        // All slots of a uniform range are treated alike, so its first slot stands for the rest.
        let mut next = 0;
        while let Some(first) =
            self.next_disputed_slot(next, sender, turn.packets.slot_ranges(slots))
        {
            let range = self.uniform_range(first, turn.packets.slot_ranges(slots));
            next = range.last.0 + 1;
            if !turn.packets.slots(slots).contains(range.first) {
                self.slots_not_claimed(range, sender, epoch, turn);
                continue;
            }

            // Before 8.0 only `CLUSTER SETSLOT` reassigns a slot that is being imported
            // (`clusterUpdateSlotsConfigWith`, 7.2.7, cluster.c:2414).
            let updates_migrations = turn.version.cluster.replicates_setslot;
            let owner = self.owners.assignment_of(range.first);
            if !updates_migrations
                && self.importing_from(range.first).is_some()
                && owner.is_none_or(|owner| owner.node != sender)
            {
                continue;
            }

            if let Some(SlotAssignment { node, claims }) = owner {
                if node == sender {
                    self.set_claimed(range, sender, true);
                    continue;
                }
                // An owner that has stopped claiming the slot loses it whatever its epoch
                // (`owner_not_claiming_slot`).
                let outbid = self.node(node).config_epoch < epoch;
                if claims && !outbid && !turn.has_defect(InjectedDefect::OlderClaimWins) {
                    continue;
                }
                if node == self.me {
                    self.scratch.insert_all(range);
                    if !same_shard && self.migrating_to(range.first).is_some() {
                        self.actions
                            .push(ClusterToServerAction::SettleWrites(range.first));
                    }
                }
                if node == my_primary {
                    counts.moved_from_my_primary += range.count();
                }
            }

            if updates_migrations && !same_shard {
                set_partner(&mut self.migrating, range.first, None);
            }
            self.follow_import_source(range.first, sender);
            self.del_slots(range);
            self.add_slots(sender, range);
            counts.moved += range.count();
        }
        counts
    }

    /// Finishes a claim whose sender this node does not follow. A primary deletes the keys of the
    /// slots that it has lost. Only 8.0 keeps them if they were its last (compare
    /// `clusterUpdateSlotsConfigWith`, 8.1.1, cluster_legacy.c:2787).
    fn stay_after_claim(&mut self, emptied: bool, turn: &mut EventLoopTurn<'_>) {
        let rules = &turn.version.cluster;
        if rules.sub_replica_waits_for_claim {
            self.leave_sub_replica(turn);
        }
        let keeps_keys = emptied && rules.keeps_keys_of_last_slots;
        if !keeps_keys && !self.scratch.is_empty() {
            let lost = Box::new(self.scratch.clone());
            self.actions.push(ClusterToServerAction::DeleteKeys(lost));
        }
    }

    /// Moves all slots of `from` to `to`, including their migration states (PR 2301).
    pub(super) fn move_slots(&mut self, from: NodeId, to: NodeId, turn: &mut EventLoopTurn<'_>) {
        let slots: Vec<_> = self.owners.ranges_of(from).collect();
        // Redis leaves them as they are (`clusterMoveNodeSlots`, Redis 8.0.6, cluster_legacy.c:5018).
        if turn.version.cluster.replicates_setslot {
            let partners = self.migrating.iter_mut().chain(&mut self.importing);
            for (_, partner) in partners.filter(|(_, partner)| *partner == from) {
                *partner = to;
            }
        }
        if !slots.is_empty() {
            self.give_slots(&slots, to, turn);
        }
    }

    /// Assigns slots to `to`, regardless of their current owner.
    pub(super) fn give_slots(
        &mut self,
        slots: &[SlotRange],
        to: NodeId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        for slots in slots {
            self.del_slots(*slots);
            self.add_slots(to, *slots);
        }
        let count = slots.iter().copied().map(SlotRange::count).sum();
        let epoch = self.node(to).config_epoch;
        let event = ClusterEvent::SlotsMoved {
            to,
            epoch,
            count,
            claim: Some(self.advertised_claim()),
        };
        self.trace(event, turn);
    }

    /// Handles slots that the sender does not claim. A migrating or importing slot comes as a range
    /// of its own, so only the first slot is tested for a migration.
    fn slots_not_claimed(
        &mut self,
        slots: SlotRange,
        sender: NodeId,
        epoch: u64,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let slot = slots.first;
        if self.owners.owner_of(slot) == Some(sender) {
            // The slots stay assigned to the sender until another node claims them.
            self.set_claimed(slots, sender, false);
        }

        if !turn.version.cluster.replicates_setslot {
            return;
        }

        if let Some(target) = self.migrating_to(slot)
            && target != sender
            && (self.node(target).config_epoch < epoch || !self.node(target).is_primary())
            && self.node(target).shard == self.node(sender).shard
        {
            // The migration's target has failed over.
            set_partner(&mut self.migrating, slot, Some(sender));
            self.todo.save_config = true;
        }

        if self.myself().is_primary() && self.importing_from(slot) == Some(sender) {
            // The source has given up the slot, so this node takes it.
            set_partner(&mut self.importing, slot, None);
            if self.owners.owner_of(slot) != Some(self.me) {
                self.del_slots(slots);
                self.add_slots(self.me, slots);
                self.bump_config_epoch(turn);
                self.todo.save_config = true;
                self.todo.update_state = true;
            }
        }
    }

    /// Updates the import of a slot after its source has failed over, or cancels it if another
    /// shard has taken the slot.
    fn follow_import_source(&mut self, slot: HashSlot, sender: NodeId) {
        if let Some(source) = self.importing_from(slot)
            && source != sender
        {
            let follows = self.node(sender).shard == self.node(source).shard;
            set_partner(&mut self.importing, slot, follows.then_some(sender));
        }
    }

    /// `clusterSetPrimary` (8.0.1, cluster_legacy.c:5473). Since PR 782 (8.0) it also cancels an
    /// election for the old primary.
    pub(super) fn set_primary(
        &mut self,
        primary: NodeId,
        close_slots: bool,
        full_sync: bool,
        turn: &mut EventLoopTurn<'_>,
    ) {
        debug_assert!(primary != self.me && self.myself().slots == 0);
        // Before 8.0 every demotion does so (`clusterSetMaster`, 7.2.7, cluster.c:5239).
        if close_slots || !turn.version.cluster.replicates_setslot {
            self.migrating.clear();
            self.importing.clear();
        }

        let shard = self.node(primary).shard;
        if shard != self.myself().shard {
            self.trace(ClusterEvent::ShardJoined { formed_by: shard }, turn);
            self.todo.save_config |= turn.version.cluster.saves_new_shard;
        }

        let me = self.me;
        self.set_replicaof(me, Some(primary));
        let myself = self.node_mut(me);
        myself.shard = shard;
        // Up to 9.1 a replica keeps its primary-failed flag when it changes primary.
        myself.primary_failed &= turn.version.cluster.stale_fail_flag;

        // Before PR 885 (`keeps_old_place`), a node kept its offset from the old shard.
        self.actions.push(ClusterToServerAction::SetPrimary {
            primary,
            full_sync: full_sync && !turn.version.cluster.keeps_old_place,
        });

        let rules = &turn.version.cluster;
        if rules.unsubscribes_on_leaving_shard {
            self.unsubscribe_from_other_shards();
        }
        if rules.new_primary_resets_election {
            self.election.at = None;
        }
        self.reset_manual_failover(turn);
    }
}
