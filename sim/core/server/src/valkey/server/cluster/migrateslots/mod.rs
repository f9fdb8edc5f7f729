//! Atomic slot migration (9.0, cluster_migrateslots.c). The source sends the slots' keys and the
//! writes that follow, pauses writes, and lets the target take the slots.
//!
//! Each end keeps a job. Clients cannot read the imported keys until the target owns the slots. The
//! keys are deleted if the import fails, and on a replica that is promoted meanwhile.

mod export;
mod import;

use super::Cluster;
use crate::valkey::pause::PausePurpose;
use crate::valkey::{
    ClusterEvent, ConnSlot, ErrorKind, ErrorWording, EventLoopTurn, HashSlot, MigrationFailure,
    MigrationStep, NodeId, ReplOp, Reply, Server, SlotRange, SyncSlotsSubcommand,
};
use export::SlotExportJob;
use import::SlotImportJob;
use rebound_engine::Time;

/// One end of a migration (`slotMigrationJob`).
#[derive(Clone, Debug, Hash)]
pub(super) struct MigrationJob {
    slots: SlotRange,
    /// The node at the other end.
    peer: NodeId,
    /// The time of the last message from the peer.
    heard_at: Time,
    end: MigrationJobSide,
}

#[derive(Clone, Debug, Hash)]
enum MigrationJobSide {
    Export(SlotExportJob),
    Import(SlotImportJob),
}

/// The current owner of a job's slots.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum MigratingSlotsOwner {
    Me,
    Peer,
    Other,
}

/// Runs of `clusterCron` between two `ACK`s.
const ACK_PERIOD: u64 = 10;

impl Cluster {
    fn owner_of(&self, job: &MigrationJob) -> MigratingSlotsOwner {
        match self.owners.of_all(job.slots) {
            Some(owner) if owner == self.me => MigratingSlotsOwner::Me,
            Some(owner) if owner == job.peer => MigratingSlotsOwner::Peer,
            Some(_) | None => MigratingSlotsOwner::Other,
        }
    }

    /// The checks of `validateSlotMigrationCanStartOrReply`, at both ends.
    fn refuses_migration(&self) -> Option<ErrorKind> {
        if !self.myself().is_primary() {
            Some(ErrorKind::MigrateSlotsOnReplica)
        } else if !self.importing.is_empty() {
            Some(ErrorKind::MigrateSlotsImporting)
        } else if !self.migrating.is_empty() {
            Some(ErrorKind::MigrateSlotsMigrating)
        } else {
            None
        }
    }

    /// Returns whether this node has granted slots to a target and does not know the outcome yet.
    pub(super) fn has_granted_export(&self) -> bool {
        self.jobs.iter().any(MigrationJob::is_granted)
    }

    /// Returns the time of the next job step that needs no input.
    #[inline]
    pub(in crate::valkey::server) fn next_migration_step(&self) -> Time {
        let steps = self.jobs.iter().map(|job| match &job.end {
            MigrationJobSide::Export(export) => export.next_step(),
            MigrationJobSide::Import(_) => Time::NEVER,
        });
        steps.min().unwrap_or(Time::NEVER)
    }

    /// `clusterFeedSlotExportJobs`: forwards a write to the exports of its slot.
    #[inline]
    pub(in crate::valkey::server) fn feed_slot_exports(&mut self, op: ReplOp) {
        if !self.jobs.is_empty()
            && let Some(key) = op.key()
        {
            let slot = HashSlot::of_key(key, self.spec.keys_per_tag);
            for job in self.jobs.iter_mut().filter(|job| job.slots.contains(slot)) {
                if let MigrationJobSide::Export(export) = &mut job.end {
                    export.feed(op);
                }
            }
        }
    }
}

impl Server {
    /// Runs `step` on each job. An `Err` carries the job's final step, and finishes the job.
    fn with_jobs(
        &mut self,
        turn: &mut EventLoopTurn<'_>,
        mut step: impl FnMut(
            &mut Server,
            &mut MigrationJob,
            &mut EventLoopTurn<'_>,
        ) -> Result<(), MigrationStep>,
    ) {
        let Some(cluster) = &mut self.cluster else {
            return;
        };
        let mut jobs = std::mem::take(&mut cluster.jobs);
        jobs.retain_mut(|job| match step(self, job, turn) {
            Ok(()) => true,
            Err(how) => {
                self.finish_job(job, how, turn);
                false
            }
        });
        if let Some(cluster) = &mut self.cluster {
            // A command may have added one.
            jobs.append(&mut cluster.jobs);
            cluster.jobs = jobs;
        }
        self.unpause_after_exports(turn);
    }

    /// `finishSlotMigrationJob`. The keys of a failed import are deleted before the turn ends.
    fn finish_job(
        &mut self,
        job: &mut MigrationJob,
        how: MigrationStep,
        turn: &mut EventLoopTurn<'_>,
    ) {
        self.trace_job(job, how, turn);
        match &mut job.end {
            MigrationJobSide::Export(export) => export.close(turn),
            MigrationJobSide::Import(import) => self.close_asap(import.conn),
        }
    }

    fn trace_job(&self, job: &MigrationJob, step: MigrationStep, turn: &mut EventLoopTurn<'_>) {
        if let Some(cluster) = &self.cluster {
            let MigrationJob { slots, peer, .. } = *job;
            cluster.trace(ClusterEvent::SlotMigration { slots, peer, step }, turn);
        }
    }

    /// `slotExportTryUnpause`
    fn unpause_after_exports(&mut self, turn: &mut EventLoopTurn<'_>) {
        let purpose = PausePurpose::DuringSlotMigration;
        let Some(cluster) = &self.cluster else { return };
        let pauses = |job: &MigrationJob| matches!(&job.end, MigrationJobSide::Export(export) if export.pauses_writes());
        if self.pause.is_for(turn.now, purpose) && !cluster.jobs.iter().any(pauses) {
            self.unpause(purpose, turn);
        }
    }

    /// `clusterSlotMigrationCron`
    pub(super) fn slot_migration_cron(&mut self, turn: &mut EventLoopTurn<'_>) {
        let Some(cluster) = &self.cluster else { return };
        if cluster.jobs.is_empty() {
            return;
        }
        let acks = cluster.iteration.is_multiple_of(ACK_PERIOD);
        let clock = self.clock;
        self.with_jobs(turn, |server, job, turn| {
            let silent = clock.longer_than(turn.config.repl_timeout, job.heard_at, turn.now);
            if silent && !job.is_granted() {
                return Err(MigrationStep::Fails(MigrationFailure::Silent));
            }
            server.export_cron(job, turn);
            if acks {
                job.acknowledge(turn);
            }
            Ok(())
        });
    }

    /// Advances the jobs after ownership changes and expired pauses
    /// (`clusterUpdateSlotExportsOnOwnershipChange`, `clusterUpdateSlotImportsOnOwnershipChange`,
    /// `proceedWithSlotMigration`).
    pub(super) fn slot_migrations_before_sleep(&mut self, turn: &mut EventLoopTurn<'_>) {
        let Some(cluster) = &self.cluster else { return };
        if !cluster.jobs.is_empty() {
            self.with_jobs(turn, |server, job, turn| {
                let Some(cluster) = &server.cluster else {
                    return Ok(());
                };
                let owner = cluster.owner_of(job);
                match &job.end {
                    MigrationJobSide::Export(_) => server.proceed_with_export(job, owner, turn),
                    MigrationJobSide::Import(_) => server.proceed_with_import(job, owner, turn),
                }
            });
        }
        // A command can also end the migration that a manual failover waits for.
        let waits = |cluster: &Cluster| cluster.manual_failover_waits();
        if self.cluster.as_deref().is_some_and(waits) {
            self.with_cluster(turn, Cluster::resume_manual_failover);
        }
        if !self.data.importing().is_empty() && self.primary.is_none() {
            self.clean_up_imports(turn);
        }
    }

    /// Returns whether an outgoing connection belongs to an export.
    pub(in crate::valkey::server) fn exports_by(
        &self,
        link: crate::valkey::server::PrimaryLinkId,
    ) -> bool {
        let is = |job: &MigrationJob| matches!(&job.end, MigrationJobSide::Export(export) if export.link == link);
        let cluster = self.cluster.as_ref();
        cluster.is_some_and(|cluster| cluster.jobs.iter().any(is))
    }

    /// Fails the import on a closed connection, if there is one.
    pub(in crate::valkey::server) fn import_lost(
        &mut self,
        conn: ConnSlot,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let Some(cluster) = &self.cluster else { return };
        if !cluster.jobs.is_empty() {
            self.with_jobs(turn, |_, job, _| match &job.end {
                MigrationJobSide::Import(import) if import.conn == conn => {
                    Err(MigrationStep::Fails(MigrationFailure::Disconnected))
                }
                MigrationJobSide::Import(_) | MigrationJobSide::Export(_) => Ok(()),
            });
        }
    }

    /// `clusterHandleFlushDuringSlotMigration`
    pub(in crate::valkey::server) fn flushed_during_migration(
        &mut self,
        turn: &mut EventLoopTurn<'_>,
    ) {
        self.with_jobs(turn, |_, _, _| {
            Err(MigrationStep::Fails(MigrationFailure::Flushed))
        });
    }

    /// `CLUSTER CANCELSLOTMIGRATIONS` cancels this node's exports.
    pub(in crate::valkey::server) fn cancel_slot_migrations_command(
        &mut self,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        let unknown = match turn.version.wording {
            ErrorWording::V6_2 => ErrorKind::UnknownCancelOrArity,
            ErrorWording::V7_2 | ErrorWording::V8 | ErrorWording::V9_0 | ErrorWording::V9_1 => {
                ErrorKind::UnknownCancel
            }
        };
        if let Some(error) = self.lacks_slot_migration(unknown, turn) {
            return Reply::Error(error);
        }
        let mut cancelled = false;
        self.with_jobs(turn, |_, job, _| match &job.end {
            MigrationJobSide::Export(_) => {
                cancelled = true;
                Err(MigrationStep::Fails(MigrationFailure::Cancelled))
            }
            MigrationJobSide::Import(_) => Ok(()),
        });
        if cancelled {
            Reply::Ok
        } else {
            Reply::Error(ErrorKind::NoSlotMigration)
        }
    }

    /// Returns the error for a migration command outside cluster mode, or `unknown` before 9.0.
    fn lacks_slot_migration(
        &self,
        unknown: ErrorKind,
        turn: &EventLoopTurn<'_>,
    ) -> Option<ErrorKind> {
        if self.cluster.is_none() {
            Some(ErrorKind::ClusterDisabled)
        } else if !turn.version.cluster.atomic_slot_migration {
            Some(unknown)
        } else {
            None
        }
    }
}

impl MigrationJob {
    pub(super) fn is_import(&self) -> bool {
        matches!(self.end, MigrationJobSide::Import(_))
    }

    fn is_granted(&self) -> bool {
        matches!(&self.end, MigrationJobSide::Export(export) if export.is_granted())
    }

    /// Sends an `ACK`, if the job's state allows one (`canSlotMigrationJobSendAck`).
    fn acknowledge(&self, turn: &mut EventLoopTurn<'_>) {
        match &self.end {
            MigrationJobSide::Export(export) if export.sends_acks() => {
                export.send(SyncSlotsSubcommand::Ack, turn)
            }
            MigrationJobSide::Import(import) if import.sends_acks() => {
                import.send(SyncSlotsSubcommand::Ack, turn)
            }
            MigrationJobSide::Export(_) | MigrationJobSide::Import(_) => {}
        }
    }
}
