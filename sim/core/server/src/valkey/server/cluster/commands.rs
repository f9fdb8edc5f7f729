//! Commands of cluster mode: `CLUSTER SLOTS`, `CLUSTER FAILOVER`, `ASKING` and others
//! (8.0.1, cluster.c and cluster_legacy.c).

use super::Cluster;
use crate::valkey::slot_set::SlotSet;
use crate::valkey::{
    ClusterFailover, ClusterSlotsEntry, ClusterSlotsReplyId, ConnSlot, DroppedWrites, ErrorKind,
    EventLoopTurn, HashSlot, MembershipSubcommand, NodeId, Reply, Server, StoredValue,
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

    /// Returns the keys of a slot, including expired ones, or `None` outside cluster mode.
    pub fn keys_in_slot(&self, slot: HashSlot) -> Option<Vec<u32>> {
        let keys_per_tag = self.cluster.as_ref()?.spec.keys_per_tag;
        Some(self.data.keys_in_slot(slot, keys_per_tag))
    }

    /// `CLUSTER COUNTKEYSINSLOT` (`clusterCommand`, 8.0.1, cluster.c:882)
    pub(in crate::valkey::server) fn count_keys_in_slot_command(&self, slot: HashSlot) -> Reply {
        match self.keys_in_slot(slot) {
            Some(keys) => Reply::Int(keys.len() as u32),
            None => Reply::Error(ErrorKind::ClusterDisabled),
        }
    }

    /// `CLUSTER GETKEYSINSLOT` (`clusterCommand`, 8.0.1, cluster.c:892). Valkey lists keys in the
    /// order of a hash table, and the model by their numbers.
    pub(in crate::valkey::server) fn get_keys_in_slot_command(
        &self,
        slot: HashSlot,
        count: u16,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        let Some(keys) = self.keys_in_slot(slot) else {
            return Reply::Error(ErrorKind::ClusterDisabled);
        };
        let listed = keys.into_iter().take(count.into()).map(StoredValue::Number);
        Reply::Elements(turn.elements.store(listed))
    }

    /// `CLUSTER FAILOVER`
    pub(in crate::valkey::server) fn cluster_failover_command(
        &mut self,
        how: ClusterFailover,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        self.cluster_command(turn, |cluster, turn| cluster.failover_command(how, turn))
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
        let keys = self.data.keys_in_slots(slots, cluster.spec.keys_per_tag);
        if keys.is_empty() {
            return;
        }

        let writes = self.data.writes_on(|key| keys.binary_search(&key).is_ok());
        let cause = WriteLossCause::WithSlots;
        let offset = self.offset;
        self.dropped
            .extend(DroppedWrites::new(now, cause, offset, offset, writes));

        for key in keys {
            self.delete_moved_key(key);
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
}
