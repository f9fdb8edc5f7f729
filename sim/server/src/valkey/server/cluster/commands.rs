//! Commands of cluster mode: `CLUSTER SLOTS`, `CLUSTER FAILOVER`, `CLUSTER SETSLOT`, `ASKING`
//! (8.0.1, cluster.c and cluster_legacy.c).

use super::Cluster;
use super::ping::PongRecipients;
use super::slot_table::set_partner;
use crate::valkey::slot_set::SlotSet;
use crate::valkey::{
    ClusterFailover, ClusterSlotsEntry, ClusterSlotsReplyId, ConnSlot, DroppedWrites, ErrorKind,
    EventLoopTurn, HashSlot, MembershipSubcommand, NodeId, ReplOp, Reply, Server, SetSlot, WriteId,
    WriteLossCause,
};
use rebound_engine::Time;

impl Server {
    /// `ASKING`
    pub(in crate::valkey::server) fn asking_command(&mut self, slot: ConnSlot) -> Reply {
        if self.cluster.is_none() {
            return Reply::Error(ErrorKind::ClusterDisabled);
        }
        self.clients[slot.0 as usize].asking = true;
        Reply::Ok
    }

    /// `CLUSTER SLOTS`
    pub(in crate::valkey::server) fn cluster_slots_command(
        &mut self,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        self.cluster_command(turn, |cluster, turn| {
            Ok(Reply::Topology(cluster.topology(turn)))
        })
    }

    /// `CLUSTER FAILOVER`
    pub(in crate::valkey::server) fn cluster_failover_command(
        &mut self,
        how: ClusterFailover,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        self.cluster_command(turn, |cluster, turn| cluster.failover_command(how, turn))
    }

    /// `CLUSTER SETSLOT`
    pub(in crate::valkey::server) fn cluster_setslot_command(
        &mut self,
        slot: HashSlot,
        what: SetSlot,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        let occupied = self.cluster.as_ref().is_some_and(|cluster| {
            let of = |key| HashSlot::of_key(key, cluster.spec.keys_per_tag);
            self.data.keys().any(|key| of(key) == slot)
        });
        self.cluster_command(turn, |cluster, turn| {
            cluster.setslot_command(slot, what, occupied, turn)
        })
    }

    /// `CLUSTER BUMPEPOCH`
    pub(in crate::valkey::server) fn cluster_bumpepoch_command(
        &mut self,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        self.cluster_command(turn, |cluster, turn| {
            let bumped = cluster.bump_config_epoch(turn);
            let epoch = u32::try_from(cluster.myself().config_epoch).unwrap_or(u32::MAX);
            Ok(Reply::ConfigEpoch { bumped, epoch })
        })
    }

    /// `CLUSTER MEET`, `CLUSTER FORGET` and `CLUSTER REPLICATE`
    pub(in crate::valkey::server) fn cluster_peer_command(
        &mut self,
        how: MembershipSubcommand,
        peer: NodeId,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        let has_keys = self.data.keys().next().is_some();
        self.cluster_command(turn, |cluster, turn| match how {
            MembershipSubcommand::Meet => Ok(cluster.meet_command(peer, turn)),
            MembershipSubcommand::Forget => cluster.forget_command(peer, turn),
            MembershipSubcommand::Replicate => cluster.replicate_command(peer, has_keys, turn),
        })
    }

    fn cluster_command(
        &mut self,
        turn: &mut EventLoopTurn<'_>,
        command: impl FnOnce(&mut Cluster, &mut EventLoopTurn<'_>) -> Result<Reply, ErrorKind>,
    ) -> Reply {
        let work =
            |cluster: &mut Cluster, turn: &mut EventLoopTurn<'_>| Some(command(cluster, turn));
        match self.with_cluster(turn, work) {
            None => Reply::Error(ErrorKind::ClusterDisabled),
            Some(Ok(reply)) => reply,
            Some(Err(error)) => Reply::Error(error),
        }
    }

    /// `delKeysInSlot`: deletes the keys of lost slots, and propagates the deletions.
    pub(super) fn delete_keys_in(&mut self, slots: &SlotSet, now: Time) {
        let Some(cluster) = &self.cluster else { return };
        let lost = |key: &u32| slots.contains(HashSlot::of_key(*key, cluster.spec.keys_per_tag));
        let keys: Vec<u32> = self.data.keys().filter(lost).collect();

        let writes = self.data.writes_on(|key| keys.binary_search(&key).is_ok());
        let cause = WriteLossCause::WithSlots;
        let offset = self.offset;
        self.dropped
            .extend(DroppedWrites::new(now, cause, offset, offset, writes));

        for key in keys {
            let op = ReplOp::Del(key, WriteId::NONE);
            let deleted = self.data.apply(op);
            debug_assert!(deleted.is_ok(), "any kind of value can be deleted");
            self.propagate(op);
        }
    }
}

impl Cluster {
    /// `clusterCommandSlots` (8.0.1, cluster.c) lists each range with its owner, and the owner's
    /// replicas that are not failed and have reported an offset (`isNodeAvailable`).
    fn topology(&mut self, turn: &mut EventLoopTurn<'_>) -> ClusterSlotsReplyId {
        let replicas = self.available_replicas();
        let ranges = self.owners.ranges().into_iter().map(|(slots, owner)| {
            let owners_replicas =
                &replicas[replicas.partition_point(|(primary, _)| *primary < owner)..];
            let owners_replicas = owners_replicas
                .iter()
                .take_while(|(primary, _)| *primary == owner);
            ClusterSlotsEntry {
                first: slots.first,
                last: slots.last,
                primary: turn.client_endpoint(owner),
                replicas: owners_replicas
                    .map(|(_, replica)| turn.client_endpoint(*replica))
                    .collect(),
            }
        });
        let ranges: Vec<ClusterSlotsEntry> = ranges.collect();
        turn.topologies.intern(ranges)
    }

    /// Returns sorted pairs of a primary and one of its available replicas.
    fn available_replicas(&self) -> Vec<(NodeId, NodeId)> {
        let nodes = (0..).map(NodeId).zip(&self.nodes);
        let available = nodes.filter_map(|(id, node)| {
            let offset = if id == self.me {
                self.server_view.replica_offset
            } else {
                node.offset
            };
            (!node.is_failed() && offset != 0).then_some((node.replicaof?, id))
        });
        let mut replicas: Vec<_> = available.collect();
        replicas.sort_unstable();
        replicas
    }

    /// `clusterParseSetSlotCommand` and `clusterCommandSetSlot` (8.0.1, cluster_legacy.c). The
    /// model omits that 8.0 first replicates the command and waits for acknowledgements.
    fn setslot_command(
        &mut self,
        slot: HashSlot,
        subcommand: SetSlot,
        holds_keys: bool,
        turn: &mut EventLoopTurn<'_>,
    ) -> Result<Reply, ErrorKind> {
        if !self.myself().is_primary() {
            return Err(ErrorKind::SetSlotOnReplica);
        }

        let is_owner = self.owners.owner_of(slot) == Some(self.me);
        match subcommand {
            SetSlot::Migrating(_) if !is_owner => return Err(ErrorKind::SetSlotNotOwner),
            SetSlot::Importing(_) if is_owner => return Err(ErrorKind::SetSlotOwner),
            SetSlot::Migrating(node) | SetSlot::Importing(node) | SetSlot::Node(node)
                if !self.node(node).is_primary() =>
            {
                return Err(ErrorKind::SetSlotTargetNotPrimary);
            }
            SetSlot::Node(node) if is_owner && node != self.me && holds_keys => {
                return Err(ErrorKind::SetSlotHoldsKeys);
            }
            SetSlot::Migrating(node) => set_partner(&mut self.migrating, slot, Some(node)),
            SetSlot::Importing(node) => set_partner(&mut self.importing, slot, Some(node)),
            SetSlot::Stable => {
                set_partner(&mut self.migrating, slot, None);
                set_partner(&mut self.importing, slot, None);
            }
            SetSlot::Node(node) => self.assign_slot(slot, node, holds_keys, turn),
        }

        self.todo.save_config = true;
        self.todo.update_state = true;
        Ok(Reply::Ok)
    }

    /// `CLUSTER SETSLOT … NODE`. Only the importing node bumps its epoch, which makes the others
    /// accept its claim.
    fn assign_slot(
        &mut self,
        slot: HashSlot,
        node: NodeId,
        occupied: bool,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if !occupied {
            set_partner(&mut self.migrating, slot, None);
        }
        let was_mine = self.owners.owner_of(slot) == Some(self.me);
        self.del_slots(slot.into());
        self.add_slots(node, slot.into());
        if was_mine && self.myself().slots == 0 && turn.config.cluster_allow_replica_migration {
            self.set_primary(node, true, true, turn);
        }
        if node == self.me && self.importing_from(slot).is_some() {
            set_partner(&mut self.importing, slot, None);
            self.bump_config_epoch(turn);
            self.broadcast_pong(PongRecipients::All, turn);
        }
    }
}
