//! The target's side of a slot migration, from `CLUSTER SYNCSLOTS ESTABLISH` until it owns the
//! slots or has deleted the imported keys.
//!
//! A promoted replica deletes an unfinished import (`clusterCleanSlotImportsOnPromotion`, 9.0).
//! Unlike Valkey, the target counts incoming keys in `DBSIZE`, `KEYS` and `SCAN`, and imports while
//! it is paused. Valkey issue 4545 is not modelled.

use super::{MigratingSlotsOwner, MigrationJob, MigrationJobSide};
use crate::valkey::server::cluster::Cluster;
use crate::valkey::server::cluster::ping::PongRecipients;
use crate::valkey::slot_set::SlotSet;
use crate::valkey::{
    ClusterEvent, Command, ConnSlot, Effect, ErrorKind, EventLoopTurn, HashSlot, Message,
    MigrationFailure, MigrationStep, NodeId, ReplOp, Reply, Server, SlotRange, SyncSlotsSubcommand,
};

/// `SLOT_IMPORT_…`
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
enum SlotImportState {
    WaitAck,
    ReceiveSnapshot,
    WaitingForPaused,
    FailoverRequested,
    FailoverGranted,
}

#[derive(Clone, Debug, Hash)]
pub(super) struct SlotImportJob {
    pub(super) conn: ConnSlot,
    state: SlotImportState,
}

impl SlotImportJob {
    pub(super) fn sends_acks(&self) -> bool {
        self.state != SlotImportState::WaitAck
    }

    pub(super) fn send(&self, subcommand: SyncSlotsSubcommand, turn: &mut EventLoopTurn<'_>) {
        let message = Message::internal_request(Command::ClusterSyncSlots(subcommand));
        turn.effects.push(Effect::Send(self.conn, message));
    }
}

impl Server {
    /// `CLUSTER SYNCSLOTS …`, from a source (`clusterCommandSyncSlots`). Only `ESTABLISH` is
    /// answered.
    pub(in crate::valkey::server) fn sync_slots_command(
        &mut self,
        conn: ConnSlot,
        subcommand: SyncSlotsSubcommand,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<Reply> {
        if let SyncSlotsSubcommand::Establish { source, slots } = subcommand {
            return Some(self.establish_import(conn, source, slots, turn));
        }
        self.with_jobs(turn, |server, job, turn| match &job.end {
            MigrationJobSide::Import(import) if import.conn == conn => {
                job.heard_at = turn.now;
                server.process_source_command(job, subcommand, turn);
                Ok(())
            }
            MigrationJobSide::Import(_) | MigrationJobSide::Export(_) => Ok(()),
        });
        None
    }

    /// `clusterCommandSyncSlotsEstablish`: starts an import, if this node and the slots allow it.
    fn establish_import(
        &mut self,
        conn: ConnSlot,
        source: NodeId,
        slots: SlotRange,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        if let Some(error) = self.lacks_slot_migration(ErrorKind::UnknownMigrateSlots, turn) {
            return Reply::Error(error);
        }
        let Some(cluster) = &mut self.cluster else {
            return Reply::Error(ErrorKind::ClusterDisabled);
        };

        let is_overlapping_import =
            |job: &MigrationJob| job.is_import() && job.slots.overlaps(slots);
        if let Some(error) = cluster.refuses_migration() {
            return Reply::Error(error);
        }
        if cluster.jobs.iter().any(is_overlapping_import) {
            return Reply::Error(ErrorKind::SyncSlotsAlready);
        }
        if cluster.owners.of_all(slots) != Some(source) {
            return Reply::Error(ErrorKind::SyncSlotsOwner);
        }

        let job = MigrationJob {
            slots,
            peer: source,
            heard_at: turn.now,
            end: MigrationJobSide::Import(SlotImportJob {
                conn,
                state: SlotImportState::WaitAck,
            }),
        };
        cluster.jobs.push(job.clone());
        self.trace_job(&job, MigrationStep::Imports, turn);
        self.import_op(ReplOp::ImportBegins(slots), turn);
        Reply::Ok
    }

    fn process_source_command(
        &mut self,
        job: &mut MigrationJob,
        subcommand: SyncSlotsSubcommand,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let MigrationJobSide::Import(import) = &mut job.end else {
            return;
        };
        match (subcommand, import.state) {
            (SyncSlotsSubcommand::Ack, SlotImportState::WaitAck) => {
                import.state = SlotImportState::ReceiveSnapshot
            }
            (SyncSlotsSubcommand::Snapshot(snapshot), SlotImportState::ReceiveSnapshot) => {
                import.state = SlotImportState::WaitingForPaused;
                import.send(SyncSlotsSubcommand::RequestPause, turn);
                self.import_op(ReplOp::Import(snapshot, job.slots), turn);
            }
            (SyncSlotsSubcommand::Write(op), _) => self.import_op(op, turn),
            (SyncSlotsSubcommand::Paused, SlotImportState::WaitingForPaused) => {
                import.state = SlotImportState::FailoverRequested;
                import.send(SyncSlotsSubcommand::RequestFailover, turn);
            }
            (SyncSlotsSubcommand::FailoverGranted, SlotImportState::FailoverRequested) => {
                import.state = SlotImportState::FailoverGranted;
            }
            _ => {}
        }
    }

    /// Applies an import operation and propagates it to the replicas.
    fn import_op(&mut self, op: ReplOp, turn: &EventLoopTurn<'_>) {
        self.apply_import(op, turn);
        self.propagate(op);
    }

    /// Applies an import operation locally, on the target or on one of its replicas.
    pub(in crate::valkey::server) fn apply_import(&mut self, op: ReplOp, turn: &EventLoopTurn<'_>) {
        if let ReplOp::Import(snapshot, slots) = op
            && let Some(cluster) = &self.cluster
        {
            let keys_per_tag = cluster.spec.keys_per_tag;
            let is_selected = |key| slots.contains(HashSlot::of_key(key, keys_per_tag));
            self.data.import(turn.snapshots.get(snapshot), is_selected);
            return;
        }

        if let ReplOp::Restore(key, dump) = op {
            self.restore_key(key, dump, turn);
            return;
        }

        // A type mismatch is an application error, and leaves the key unchanged.
        let _ = self.data.apply(op);
    }

    pub(super) fn proceed_with_import(
        &mut self,
        job: &mut MigrationJob,
        owner: MigratingSlotsOwner,
        turn: &mut EventLoopTurn<'_>,
    ) -> Result<(), MigrationStep> {
        let MigrationJobSide::Import(import) = &job.end else {
            return Ok(());
        };
        if self.primary.is_some() {
            return Err(MigrationStep::Fails(MigrationFailure::Demoted));
        }
        match (owner, import.state) {
            (MigratingSlotsOwner::Me | MigratingSlotsOwner::Other, _) => {
                Err(MigrationStep::Fails(MigrationFailure::OwnerChanged))
            }
            (MigratingSlotsOwner::Peer, SlotImportState::FailoverGranted) => {
                self.with_cluster(turn, |cluster, turn| cluster.take_slots(job.slots, turn));
                Err(MigrationStep::Succeeds)
            }
            (MigratingSlotsOwner::Peer, _) => Ok(()),
        }
    }

    /// Cleans up finished imports: deletes the keys of slots that this node does not own, and
    /// notifies the replicas (`delKeysNotOwnedByMyself`, `propagateSyncSlotsFinish`).
    pub(super) fn clean_up_imports(&mut self, turn: &EventLoopTurn<'_>) {
        let Some(cluster) = &self.cluster else { return };
        let runs = |slots: &SlotRange| {
            let mut jobs = cluster.jobs.iter();
            jobs.any(|job| matches!(job.end, MigrationJobSide::Import(_)) && job.slots == *slots)
        };
        let importing = self.data.importing().iter().copied();
        let over: Vec<SlotRange> = importing.filter(|slots| !runs(slots)).collect();
        for slots in over {
            let Some(cluster) = &self.cluster else { return };
            let parts = cluster.owners.ranges_within(slots);
            let foreign = parts.filter(|(_, owner)| *owner != Some(cluster.me));
            let foreign: SlotSet = foreign.map(|(slots, _)| slots).collect();
            self.delete_keys_in(&foreign, turn.now);
            self.import_op(ReplOp::ImportEnds(slots), turn);
        }
    }
}

impl Cluster {
    /// Traces the migrations whose slots the node has just lost to `taker`. Slots that the node is
    /// exporting itself do not count.
    #[cold]
    pub(in crate::valkey::server::cluster) fn trace_undone_migrations(
        &mut self,
        taker: NodeId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let mut migrated = std::mem::take(&mut self.migrated_slots);
        migrated.retain(|slots| {
            let is_lost = slots.iter().any(|slot| self.scratch.contains(slot));
            let is_overlapping_export = |job: &MigrationJob| {
                matches!(job.end, MigrationJobSide::Export(_)) && job.slots.overlaps(*slots)
            };
            if is_lost && !self.jobs.iter().any(is_overlapping_export) {
                let event = ClusterEvent::SlotMigration {
                    slots: *slots,
                    peer: taker,
                    step: MigrationStep::Undone,
                };
                self.trace(event, turn);
            }
            !is_lost
        });
        self.migrated_slots = migrated;
    }

    /// `performSlotImportJobFailover`: the node bumps its epoch and takes the slots. The broadcast
    /// waits for the next `clusterBeforeSleep`, which on an idle node follows the next cron
    /// (measured with 9.1.2: 77 and 107 ms later).
    fn take_slots(&mut self, slots: SlotRange, turn: &mut EventLoopTurn<'_>) {
        self.bump_config_epoch(turn);
        self.give_slots(&[slots], self.me, turn);
        self.migrated_slots.push(slots);
        self.update_state(turn);
        self.todo.save_config = true;
        if turn.version.cluster.slots_told_at_once {
            self.broadcast_pong(PongRecipients::All, turn);
        } else {
            self.todo.broadcast = true;
        }
    }
}
