//! The target's side of a slot migration, from `CLUSTER SYNCSLOTS ESTABLISH` until it owns the
//! slots or has deleted the imported keys.

use super::{End, Job, Owner};
use crate::valkey::address::NodeId;
use crate::valkey::command::Command;
use crate::valkey::error::ErrorKind;
use crate::valkey::hash_slot::{HashSlot, SlotRange};
use crate::valkey::message::{Message, Reply};
use crate::valkey::note::ClusterEvent;
use crate::valkey::replication::ReplOp;
use crate::valkey::server::cluster::Cluster;
use crate::valkey::server::cluster::ping::Audience;
use crate::valkey::server::{ConnSlot, Effect, Server, Turn};
use crate::valkey::slot_set::SlotSet;
use crate::valkey::sync_slots::{MigrationFailure, MigrationStep, SyncSlots};

/// `SLOT_IMPORT_…`
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
enum State {
    WaitAck,
    ReceiveSnapshot,
    WaitingForPaused,
    FailoverRequested,
    FailoverGranted,
}

#[derive(Clone, Debug, Hash)]
pub(super) struct Import {
    pub(super) conn: ConnSlot,
    state: State,
}

impl Import {
    pub(super) fn acknowledges(&self) -> bool {
        self.state != State::WaitAck
    }

    pub(super) fn send(&self, said: SyncSlots, turn: &mut Turn<'_>) {
        let message = Message::own(Command::ClusterSyncSlots(said));
        turn.effects.push(Effect::Send(self.conn, message));
    }
}

impl Server {
    /// `CLUSTER SYNCSLOTS …`, from a source (`clusterCommandSyncSlots`). Only `ESTABLISH` is
    /// answered.
    pub(in crate::valkey::server) fn sync_slots_command(
        &mut self,
        conn: ConnSlot,
        said: SyncSlots,
        turn: &mut Turn<'_>,
    ) -> Option<Reply> {
        if let SyncSlots::Establish { source, slots } = said {
            return Some(self.establish_import(conn, source, slots, turn));
        }
        self.with_jobs(turn, |server, job, turn| match &job.end {
            End::Import(import) if import.conn == conn => {
                job.heard_at = turn.now;
                server.source_says(job, said, turn);
                Ok(())
            }
            End::Import(_) | End::Export(_) => Ok(()),
        });
        None
    }

    /// `clusterCommandSyncSlotsEstablish`
    fn establish_import(
        &mut self,
        conn: ConnSlot,
        source: NodeId,
        slots: SlotRange,
        turn: &mut Turn<'_>,
    ) -> Reply {
        if let Some(error) = self.lacks_slot_migration(ErrorKind::UnknownMigrateSlots, turn) {
            return Reply::Error(error);
        }
        let Some(cluster) = &mut self.cluster else {
            return Reply::Error(ErrorKind::ClusterDisabled);
        };
        let imports = |job: &Job| matches!(job.end, End::Import(_)) && job.slots.overlaps(slots);
        if let Some(error) = cluster.refuses_migration() {
            return Reply::Error(error);
        }
        if cluster.jobs.iter().any(imports) {
            return Reply::Error(ErrorKind::SyncSlotsAlready);
        }
        if cluster.owners.of_all(slots) != Some(source) {
            return Reply::Error(ErrorKind::SyncSlotsOwner);
        }
        let job = Job {
            slots,
            peer: source,
            heard_at: turn.now,
            end: End::Import(Import {
                conn,
                state: State::WaitAck,
            }),
        };
        cluster.jobs.push(job.clone());
        self.note_job(&job, MigrationStep::Imports, turn);
        self.import_op(ReplOp::ImportBegins(slots), turn);
        Reply::Ok
    }

    fn source_says(&mut self, job: &mut Job, said: SyncSlots, turn: &mut Turn<'_>) {
        let End::Import(import) = &mut job.end else {
            return;
        };
        match (said, import.state) {
            (SyncSlots::Ack, State::WaitAck) => import.state = State::ReceiveSnapshot,
            (SyncSlots::Snapshot(snapshot), State::ReceiveSnapshot) => {
                import.state = State::WaitingForPaused;
                import.send(SyncSlots::RequestPause, turn);
                self.import_op(ReplOp::Import(snapshot, job.slots), turn);
            }
            (SyncSlots::Write(op), _) => self.import_op(op, turn),
            (SyncSlots::Paused, State::WaitingForPaused) => {
                import.state = State::FailoverRequested;
                import.send(SyncSlots::RequestFailover, turn);
            }
            (SyncSlots::FailoverGranted, State::FailoverRequested) => {
                import.state = State::FailoverGranted;
            }
            _ => {}
        }
    }

    /// Applies an import operation and propagates it to the replicas.
    fn import_op(&mut self, op: ReplOp, turn: &Turn<'_>) {
        self.carry_out_import(op, turn);
        self.propagate(op);
    }

    /// Applies an import operation locally, on the target or on one of its replicas.
    pub(in crate::valkey::server) fn carry_out_import(&mut self, op: ReplOp, turn: &Turn<'_>) {
        if let (ReplOp::Import(snapshot, slots), Some(cluster)) = (op, &self.cluster) {
            let keys_per_tag = cluster.spec.keys_per_tag;
            let is_one = |key| slots.contains(HashSlot::of_key(key, keys_per_tag));
            self.data.import(turn.snapshots.get(snapshot), is_one);
            return;
        }
        // A type mismatch is an application error, and leaves the key unchanged.
        let _ = self.data.apply(op);
    }

    pub(super) fn proceed_with_import(
        &mut self,
        job: &mut Job,
        owner: Owner,
        turn: &mut Turn<'_>,
    ) -> Result<(), MigrationStep> {
        let End::Import(import) = &job.end else {
            return Ok(());
        };
        if self.primary.is_some() {
            return Err(MigrationStep::Fails(MigrationFailure::Demoted));
        }
        match (owner, import.state) {
            (Owner::Me | Owner::Other, _) => {
                Err(MigrationStep::Fails(MigrationFailure::OwnerChanged))
            }
            (Owner::Peer, State::FailoverGranted) => {
                self.with_cluster(turn, |cluster, turn| cluster.take_slots(job.slots, turn));
                Err(MigrationStep::Succeeds)
            }
            (Owner::Peer, _) => Ok(()),
        }
    }

    /// Cleans up finished imports: deletes the keys of slots that this node does not own, and
    /// notifies the replicas (`delKeysNotOwnedByMyself`, `propagateSyncSlotsFinish`).
    pub(super) fn clean_up_imports(&mut self, turn: &Turn<'_>) {
        let Some(cluster) = &self.cluster else { return };
        let runs = |slots: &SlotRange| {
            let mut jobs = cluster.jobs.iter();
            jobs.any(|job| matches!(job.end, End::Import(_)) && job.slots == *slots)
        };
        let importing = self.data.importing().iter().copied();
        let over: Vec<SlotRange> = importing.filter(|slots| !runs(slots)).collect();
        for slots in over {
            let Some(cluster) = &self.cluster else { return };
            let parts = cluster.owners.within(slots);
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
    pub(in crate::valkey::server::cluster) fn note_undone_migrations(
        &mut self,
        taker: NodeId,
        turn: &mut Turn<'_>,
    ) {
        let mut migrated = std::mem::take(&mut self.migrated);
        migrated.retain(|slots| {
            let is_lost = slots.iter().any(|slot| self.scratch.contains(slot));
            let gives = |job: &Job| matches!(job.end, End::Export(_)) && job.slots.overlaps(*slots);
            if is_lost && !self.jobs.iter().any(gives) {
                let (slots, peer, step) = (*slots, taker, MigrationStep::Undone);
                self.note(ClusterEvent::SlotMigration { slots, peer, step }, turn);
            }
            !is_lost
        });
        self.migrated = migrated;
    }

    /// `performSlotImportJobFailover`: the node bumps its epoch and takes the slots. The broadcast
    /// waits for the next `clusterBeforeSleep`, which on an idle node follows the next cron
    /// (measured with 9.1.2: 77 and 107 ms later).
    fn take_slots(&mut self, slots: SlotRange, turn: &mut Turn<'_>) {
        self.bump_config_epoch(turn);
        self.give_slots(&[slots], self.me, turn);
        self.migrated.push(slots);
        self.update_state(turn);
        self.todo.save_config = true;
        if turn.behaviour.cluster.slots_told_at_once {
            self.broadcast_pong(Audience::All, turn);
        } else {
            self.todo.broadcast = true;
        }
    }
}
