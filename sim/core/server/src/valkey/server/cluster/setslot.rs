//! `CLUSTER SETSLOT` (`clusterParseSetSlotCommand` and `clusterCommandSetSlot`, 8.0.1,
//! cluster_legacy.c).
//!
//! From 8.0 on, a primary replicates the command, and applies it only once its replicas have
//! acknowledged it. After 2 s it replies `-NOREPLICAS` and does not apply it, although a slow replica
//! still will. The model lacks the option `TIMEOUT`.

use super::migrateslots::MigrationJob;
use super::ping::PongRecipients;
use super::slot_table::set_partner;
use super::{Cluster, ClusterToServerAction};
use crate::valkey::server::client::BlockingOperation;
use crate::valkey::server::replicas::Replica;
use crate::valkey::{
    ConnSlot, ErrorKind, EventLoopTurn, HashSlot, NodeId, ReplOp, Reply, RequestTag, Server,
    SetSlot,
};
use rebound_engine::Duration;

/// `CLUSTER_OPERATION_TIMEOUT` (8.0.1, cluster_legacy.c:158)
const REPLICATION_TIMEOUT: Duration = Duration::secs(2);

impl Server {
    /// Executes the `CLUSTER SETSLOT` of a client. Returns `None` if it waits for the replicas.
    ///
    /// The command is checked again after the wait, because gossip may have moved the slot.
    pub(in crate::valkey::server) fn replicate_and_set_slot(
        &mut self,
        client: ConnSlot,
        tag: RequestTag,
        slot: HashSlot,
        subcommand: SetSlot,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<Reply> {
        let is_replicated =
            std::mem::take(&mut self.clients[client.0 as usize].is_setslot_replicated);
        if let Err(error) = self.check_setslot(slot, subcommand, turn) {
            return Some(Reply::Error(error));
        }

        let replicas = self.count_setslot_replicas(turn);
        if is_replicated || replicas == 0 {
            self.apply_setslot(slot, subcommand, turn);
            return Some(Reply::Ok);
        }

        self.propagate(ReplOp::SetSlot(slot, subcommand));
        let blocked = BlockingOperation::Wait {
            tag,
            replicas,
            offset: self.offset,
            until: turn.now + REPLICATION_TIMEOUT,
            setslot: Some((slot, subcommand)),
        };
        self.block_client(client, blocked);
        self.getack_pending = true;
        None
    }

    /// Executes `CLUSTER SETSLOT` without a wait. A real primary that has replicas crashes here.
    pub(in crate::valkey::server) fn set_slot_in_transaction(
        &mut self,
        slot: HashSlot,
        subcommand: SetSlot,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        if let Err(error) = self.check_setslot(slot, subcommand, turn) {
            return Reply::Error(error);
        }
        if self.count_setslot_replicas(turn) > 0 {
            self.propagate(ReplOp::SetSlot(slot, subcommand));
        }
        self.apply_setslot(slot, subcommand, turn);
        Reply::Ok
    }

    /// Returns the number of replicas that must acknowledge the command: those that are online and
    /// newer than 7.2 (`clusterCommandSetSlot`, 8.0.1, cluster_legacy.c:6349).
    fn count_setslot_replicas(&self, turn: &EventLoopTurn<'_>) -> u8 {
        if !turn.version.cluster.replicates_setslot {
            return 0;
        }
        let is_eligible = |replica: &&Replica| {
            replica.is_online() && self.clients[replica.slot.0 as usize].has_sent_version
        };
        let count = self.replicas.iter().filter(is_eligible).count();
        u8::try_from(count).unwrap_or(u8::MAX)
    }

    fn check_setslot(
        &self,
        slot: HashSlot,
        subcommand: SetSlot,
        turn: &EventLoopTurn<'_>,
    ) -> Result<(), ErrorKind> {
        let cluster = self.cluster.as_ref().ok_or(ErrorKind::ClusterDisabled)?;
        cluster.check_setslot(slot, subcommand, self.holds_keys_of(slot), turn)
    }

    fn apply_setslot(&mut self, slot: HashSlot, subcommand: SetSlot, turn: &mut EventLoopTurn<'_>) {
        let holds_keys = self.holds_keys_of(slot);
        self.with_cluster(turn, |cluster, turn| {
            cluster.apply_setslot(slot, subcommand, holds_keys, turn);
        });
    }

    /// Executes a `CLUSTER SETSLOT` from the replication stream. A replica refuses it before 8.0,
    /// or if it does not know the named node as a primary.
    pub(in crate::valkey::server) fn follow_setslot(
        &mut self,
        slot: HashSlot,
        subcommand: SetSlot,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if !turn.version.cluster.replicates_setslot {
            return;
        }
        let holds_keys = self.holds_keys_of(slot);
        self.with_cluster(turn, |cluster, turn| {
            let is_known_primary = |node| cluster.knows(node) && cluster.node(node).is_primary();
            if subcommand.node().is_none_or(is_known_primary) {
                cluster.apply_setslot(slot, subcommand, holds_keys, turn);
            }
        });
    }

    /// `countKeysInSlot`
    fn holds_keys_of(&self, slot: HashSlot) -> bool {
        self.keys_in_slot(slot).is_some_and(|keys| !keys.is_empty())
    }
}

impl Cluster {
    /// `clusterParseSetSlotCommand` (8.0.1, cluster_legacy.c:6215; 9.1.2, line 7674 for atomic
    /// migrations), for the command of a client.
    fn check_setslot(
        &self,
        slot: HashSlot,
        subcommand: SetSlot,
        holds_keys: bool,
        turn: &EventLoopTurn<'_>,
    ) -> Result<(), ErrorKind> {
        if !self.myself().is_primary() {
            return Err(ErrorKind::SetSlotOnReplica);
        }
        if self.jobs.iter().any(MigrationJob::is_import) {
            return Err(ErrorKind::SetSlotDuringImport);
        }
        if !self.jobs.is_empty() {
            return Err(ErrorKind::SetSlotDuringExport);
        }

        let is_owner = self.owners.owner_of(slot) == Some(self.me);
        let named = subcommand.node();
        let names_stranger = named.is_some_and(|node| !self.knows(node));
        let names_replica = named.is_some_and(|node| !self.node(node).is_primary());
        match subcommand {
            SetSlot::Migrating(_) if !is_owner => Err(ErrorKind::SetSlotNotOwner),
            SetSlot::Importing(_) if is_owner => Err(ErrorKind::SetSlotOwner),
            SetSlot::Node(_) if names_stranger => Err(ErrorKind::UnknownNode),
            _ if names_stranger => Err(ErrorKind::SetSlotUnknownPartner),
            SetSlot::Migrating(node) | SetSlot::Importing(node)
                if node == self.me && turn.version.cluster.setslot_refuses_myself =>
            {
                Err(ErrorKind::SetSlotMyself)
            }
            _ if names_replica => Err(ErrorKind::SetSlotTargetNotPrimary),
            SetSlot::Node(node) if is_owner && node != self.me && holds_keys => {
                Err(ErrorKind::SetSlotHoldsKeys)
            }
            SetSlot::Migrating(_) | SetSlot::Importing(_) | SetSlot::Node(_) | SetSlot::Stable => {
                Ok(())
            }
        }
    }

    /// `clusterCommandSetSlot`
    fn apply_setslot(
        &mut self,
        slot: HashSlot,
        subcommand: SetSlot,
        holds_keys: bool,
        turn: &mut EventLoopTurn<'_>,
    ) {
        match subcommand {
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
    }

    /// `CLUSTER SETSLOT … NODE`. Only the importing primary bumps its epoch, which makes the others
    /// accept its claim.
    fn assign_slot(
        &mut self,
        slot: HashSlot,
        node: NodeId,
        holds_keys: bool,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if node != self.me && self.owners.owner_of(slot) == Some(self.me) {
            self.actions.push(ClusterToServerAction::SettleWrites(slot));
        }
        if !holds_keys {
            set_partner(&mut self.migrating, slot, None);
        }

        let my_primary = self.my_primary();
        let was_in_my_shard = self.owners.owner_of(slot) == Some(my_primary);
        self.del_slots(slot.into());
        self.add_slots(node, slot.into());
        let was_last = was_in_my_shard && self.node(my_primary).slots == 0;
        if was_last && turn.config.cluster_allow_replica_migration {
            self.set_primary(node, true, true, turn);
        }

        if node == my_primary && self.importing_from(slot).is_some() {
            set_partner(&mut self.importing, slot, None);
            if node == self.me {
                self.bump_config_epoch(turn);
                self.broadcast_pong(PongRecipients::All, turn);
            }
        }
    }
}
