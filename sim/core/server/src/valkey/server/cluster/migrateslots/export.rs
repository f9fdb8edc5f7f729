//! The source's side of a slot migration, from `CLUSTER MIGRATESLOTS` until it learns that the
//! target owns the slots.

use super::{MigratingSlotsOwner, MigrationJob, MigrationJobSide};
use crate::valkey::pause::PausePurpose;
use crate::valkey::server::cluster::{Cluster, manual_failover};
use crate::valkey::server::execute::stream_bytes;
use crate::valkey::{
    AddressBook, Command, Effect, ErrorKind, ErrorWording, EventLoopTurn, Input, Message,
    MigrationFailure, MigrationStep, NodeId, PrimaryLinkId, ReplOp, Reply, Request, Server,
    SlotRange, SnapshotId, SyncSlotsSubcommand,
};
use rebound_engine::{Duration, Time};

/// `SLOT_EXPORT_…`
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
enum ExportState {
    Connecting,
    ReadAuthResponse,
    ReadEstablishResponse,
    /// Waiting for `clusterCron` to start the snapshot.
    WaitingToSnapshot,
    /// A child process is sending the keys.
    Snapshotting {
        until: Time,
        snapshot: SnapshotId,
    },
    /// The keys are sent. Later writes are buffered until the child has been reaped.
    Snapshotted,
    Streaming,
    WaitingToPause,
    FailoverPaused,
    FailoverGranted,
}

#[derive(Clone, Debug, Hash)]
pub(super) struct SlotExportJob {
    pub(super) link: PrimaryLinkId,
    state: ExportState,
    /// `mf_end`
    paused_until: Option<Time>,
    /// Writes that have not been sent.
    unsent: Vec<ReplOp>,
    /// The connection is lost.
    is_disconnected: bool,
}

/// The minimum time that writes stay paused after the source has granted the slots
/// (`CLUSTER_OPERATION_TIMEOUT`).
const PROPAGATION: Duration = Duration::millis(2_000);
/// The size of a connection's static reply buffer. Only output beyond it counts for
/// `slot-migration-max-failover-repl-bytes`, which is zero (`PROTO_REPLY_CHUNK_BYTES`,
/// `getClientOutputBufferMemoryUsage`, networking.c).
const OWN_BUFFER: u64 = 16 * 1_024;

impl SlotExportJob {
    pub(super) fn pauses_writes(&self) -> bool {
        self.paused_until.is_some()
    }

    pub(super) fn is_granted(&self) -> bool {
        self.state == ExportState::FailoverGranted
    }

    pub(super) fn next_step(&self) -> Time {
        match self.state {
            ExportState::Snapshotting { until, .. } => until,
            ExportState::Connecting
            | ExportState::ReadAuthResponse
            | ExportState::ReadEstablishResponse
            | ExportState::WaitingToSnapshot
            | ExportState::Snapshotted
            | ExportState::Streaming
            | ExportState::WaitingToPause
            | ExportState::FailoverPaused
            | ExportState::FailoverGranted => Time::NEVER,
        }
    }

    pub(super) fn sends_acks(&self) -> bool {
        match self.state {
            ExportState::Connecting
            | ExportState::ReadAuthResponse
            | ExportState::ReadEstablishResponse
            | ExportState::Snapshotting { .. }
            | ExportState::Snapshotted
            | ExportState::FailoverGranted => false,
            ExportState::WaitingToSnapshot
            | ExportState::Streaming
            | ExportState::WaitingToPause
            | ExportState::FailoverPaused => true,
        }
    }

    pub(super) fn send(&self, subcommand: SyncSlotsSubcommand, turn: &mut EventLoopTurn<'_>) {
        let message = Message::internal_request(Command::ClusterSyncSlots(subcommand));
        turn.effects.push(Effect::LinkSend(self.link, message));
    }

    /// Buffers a write to one of the slots, once the snapshot has started.
    pub(super) fn feed(&mut self, op: ReplOp) {
        match self.state {
            ExportState::Connecting
            | ExportState::ReadAuthResponse
            | ExportState::ReadEstablishResponse
            | ExportState::WaitingToSnapshot => {}
            ExportState::Snapshotting { .. }
            | ExportState::Snapshotted
            | ExportState::Streaming
            | ExportState::WaitingToPause
            | ExportState::FailoverPaused
            | ExportState::FailoverGranted => self.unsent.push(op),
        }
    }

    fn flush(&mut self, turn: &mut EventLoopTurn<'_>) {
        for op in std::mem::take(&mut self.unsent) {
            self.send(SyncSlotsSubcommand::Write(op), turn);
        }
    }

    pub(super) fn close(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.paused_until = None;
        if !self.is_disconnected {
            turn.effects.push(Effect::LinkClose(self.link));
        }
    }
}

impl Cluster {
    /// Returns the first reason why this node cannot export `slots` to `target`, if there is one.
    fn refuses_export(&self, slots: SlotRange, target: NodeId) -> Option<ErrorKind> {
        let is_overlapping_export = |job: &MigrationJob| {
            matches!(job.end, MigrationJobSide::Export(_)) && job.slots.overlaps(slots)
        };

        if let Some(error) = self.refuses_migration() {
            Some(error)
        } else if (self.owners.ranges_within(slots)).any(|(_, owner)| owner.is_none()) {
            Some(ErrorKind::MigrateSlotsUnserved)
        } else if self.owners.of_all(slots).is_none() {
            Some(ErrorKind::MigrateSlotsOfSeveral)
        } else if self.owners.of_all(slots) != Some(self.me) {
            Some(ErrorKind::MigrateSlotsNotOwner)
        } else if self.jobs.iter().any(is_overlapping_export) {
            Some(ErrorKind::MigrateSlotsAlready)
        } else if target == self.me {
            Some(ErrorKind::MigrateSlotsToMyself)
        } else {
            None
        }
    }
}

impl Server {
    /// `CLUSTER MIGRATESLOTS SLOTSRANGE first last NODE target` (`clusterCommandMigrateSlots`)
    pub(in crate::valkey::server) fn migrate_slots_command(
        &mut self,
        slots: SlotRange,
        target: NodeId,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        let unknown = match turn.version.wording {
            ErrorWording::V6_2 => ErrorKind::UnknownMigrateSlotsOrArity,
            ErrorWording::V7_2 | ErrorWording::V8 | ErrorWording::V9_0 | ErrorWording::V9_1 => {
                ErrorKind::UnknownMigrateSlots
            }
        };
        if let Some(error) = self.lacks_slot_migration(unknown, turn) {
            return Reply::Error(error);
        }
        let Some(cluster) = &self.cluster else {
            return Reply::Error(ErrorKind::ClusterDisabled);
        };
        if let Some(error) = cluster.refuses_export(slots, target) {
            return Reply::Error(error);
        }

        // The connection takes its ID from the same counter as the link to a primary.
        self.link.number.0 += 1;
        let link = self.link.number;
        let job = MigrationJob {
            slots,
            peer: target,
            heard_at: turn.now,
            end: MigrationJobSide::Export(SlotExportJob {
                link,
                state: ExportState::Connecting,
                paused_until: None,
                unsent: Vec::new(),
                is_disconnected: false,
            }),
        };

        turn.effects
            .push(Effect::Dial(link, AddressBook::of(target)));
        self.trace_job(&job, MigrationStep::Exports, turn);
        if let Some(cluster) = &mut self.cluster {
            cluster.jobs.push(job);
        }
        Reply::Ok
    }

    /// Handles an event on the connection to a target.
    pub(in crate::valkey::server) fn handle_export_input(
        &mut self,
        input: Input,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let (Input::LinkConnected(link)
        | Input::LinkFailed(link, _)
        | Input::LinkMessage(link, _)
        | Input::LinkClosed(link)) = input
        else {
            return;
        };

        self.with_jobs(turn, |server, job, turn| {
            let MigrationJobSide::Export(export) = &mut job.end else {
                return Ok(());
            };
            if export.link != link {
                return Ok(());
            }

            job.heard_at = turn.now;
            match input {
                Input::LinkConnected(_) if turn.config.primaryauth => {
                    export.state = ExportState::ReadAuthResponse;
                    let auth = Message::internal_request(Command::Auth);
                    turn.effects.push(Effect::LinkSend(link, auth));
                    Ok(())
                }
                Input::LinkConnected(_) => {
                    server.establish_export(job.slots, export, turn);
                    Ok(())
                }
                Input::LinkMessage(_, message) => server.process_target_message(job, message, turn),
                Input::LinkFailed(..)
                | Input::LinkClosed(_)
                | Input::Terminate
                | Input::Request(..)
                | Input::Closed(..)
                | Input::Bus(..) => {
                    export.is_disconnected = true;
                    // The target may already own the slots, so writes stay paused until that is
                    // known.
                    if export.is_granted() {
                        Ok(())
                    } else {
                        Err(MigrationStep::Fails(MigrationFailure::Disconnected))
                    }
                }
            }
        });
    }

    fn establish_export(
        &self,
        slots: SlotRange,
        export: &mut SlotExportJob,
        turn: &mut EventLoopTurn<'_>,
    ) {
        export.state = ExportState::ReadEstablishResponse;
        let source = self.node;
        export.send(SyncSlotsSubcommand::Establish { source, slots }, turn);
    }

    /// Handles a reply or a command from the target.
    fn process_target_message(
        &mut self,
        job: &mut MigrationJob,
        message: Message,
        turn: &mut EventLoopTurn<'_>,
    ) -> Result<(), MigrationStep> {
        let MigrationJobSide::Export(export) = &mut job.end else {
            return Ok(());
        };

        // Replies advance the handshake. After it, the target sends `CLUSTER SYNCSLOTS` commands.
        let subcommand = match message {
            Message::Reply { reply, .. } => {
                if matches!(reply, Reply::Error(_)) {
                    return Err(MigrationStep::Fails(MigrationFailure::Refused));
                }
                if export.state == ExportState::ReadAuthResponse {
                    self.establish_export(job.slots, export, turn);
                } else if export.state == ExportState::ReadEstablishResponse {
                    export.state = ExportState::WaitingToSnapshot;
                    export.send(SyncSlotsSubcommand::Ack, turn);
                }
                return Ok(());
            }
            Message::Request(Request {
                command: Command::ClusterSyncSlots(subcommand),
                ..
            }) => subcommand,
            Message::Request(_)
            | Message::Stream(_)
            | Message::Snapshot(_)
            | Message::Bus(_)
            | Message::Bytes { .. } => {
                return Ok(());
            }
        };

        match (subcommand, export.state) {
            (
                SyncSlotsSubcommand::RequestPause,
                ExportState::Snapshotted | ExportState::Streaming,
            ) => {
                export.state = ExportState::WaitingToPause;
                self.try_to_pause(job, turn);
            }
            (SyncSlotsSubcommand::RequestFailover, ExportState::FailoverPaused) => {
                if self.pause_is_over(export, turn) {
                    return Err(MigrationStep::Fails(MigrationFailure::PauseOver));
                }
                // Writes stay paused for at least this long, so that the target's claim can arrive.
                let until = turn.now + PROPAGATION;
                export.paused_until = export.paused_until.max(Some(until));
                self.pause_writes(PausePurpose::DuringSlotMigration, until, turn);
                export.state = ExportState::FailoverGranted;
                export.send(SyncSlotsSubcommand::FailoverGranted, turn);
                self.trace_job(job, MigrationStep::Grants, turn);
            }
            _ => {}
        }
        Ok(())
    }

    /// `slotExportTryDoPause`
    fn try_to_pause(&mut self, job: &mut MigrationJob, turn: &mut EventLoopTurn<'_>) {
        let MigrationJobSide::Export(export) = &mut job.end else {
            return;
        };
        let unsent: u64 = export.unsent.iter().map(|op| stream_bytes(*op)).sum();
        if export.state != ExportState::WaitingToPause || unsent > OWN_BUFFER {
            return;
        }
        let until = turn.now
            + manual_failover::manual_failover_timeout(turn).times(manual_failover::PAUSE_MULT);
        export.paused_until = Some(until);
        export.state = ExportState::FailoverPaused;
        export.flush(turn);
        export.send(SyncSlotsSubcommand::Paused, turn);
        self.pause_writes(PausePurpose::DuringSlotMigration, until, turn);
        self.trace_job(job, MigrationStep::Pauses, turn);
    }

    /// `isSlotExportPauseTimedOut`
    fn pause_is_over(&self, export: &SlotExportJob, turn: &EventLoopTurn<'_>) -> bool {
        export.paused_until.is_none_or(|until| until < turn.now)
            || !self
                .pause
                .is_for(turn.now, PausePurpose::DuringSlotMigration)
    }

    /// The steps that wait for `clusterCron`: starting the snapshot once no other child process
    /// runs, reaping its child, and retrying the pause.
    pub(super) fn export_cron(&mut self, job: &mut MigrationJob, turn: &mut EventLoopTurn<'_>) {
        let MigrationJobSide::Export(export) = &mut job.end else {
            return;
        };
        if export.state == ExportState::WaitingToSnapshot && !self.has_child() {
            export.state = ExportState::Snapshotting {
                until: turn.now + turn.config.snapshot_save,
                snapshot: turn.snapshots.store(&self.data, turn.version.base),
            };
        } else if export.state == ExportState::Snapshotted {
            export.state = ExportState::Streaming;
        } else if export.state == ExportState::WaitingToPause {
            self.try_to_pause(job, turn);
        }
    }

    /// `proceedWithSlotMigration`, including the effects of a change of slot ownership.
    ///
    /// An `Err` ends the job with that step, which may be its success.
    pub(super) fn proceed_with_export(
        &mut self,
        job: &mut MigrationJob,
        owner: MigratingSlotsOwner,
        turn: &mut EventLoopTurn<'_>,
    ) -> Result<(), MigrationStep> {
        let MigrationJobSide::Export(export) = &mut job.end else {
            return Ok(());
        };
        match owner {
            MigratingSlotsOwner::Me => {}
            MigratingSlotsOwner::Peer => return Err(MigrationStep::Succeeds),
            MigratingSlotsOwner::Other => {
                return Err(MigrationStep::Fails(MigrationFailure::OwnerChanged));
            }
        }

        match export.state {
            ExportState::Snapshotting { until, snapshot } if until <= turn.now => {
                export.state = ExportState::Snapshotted;
                export.send(SyncSlotsSubcommand::Snapshot(snapshot), turn);
            }
            ExportState::Streaming | ExportState::WaitingToPause => export.flush(turn),
            ExportState::FailoverPaused if self.pause_is_over(export, turn) => {
                return Err(MigrationStep::Fails(MigrationFailure::PauseOver));
            }
            ExportState::FailoverGranted if self.pause_is_over(export, turn) => {
                return Err(MigrationStep::Fails(MigrationFailure::Unconfirmed));
            }
            ExportState::Connecting
            | ExportState::ReadAuthResponse
            | ExportState::ReadEstablishResponse
            | ExportState::WaitingToSnapshot
            | ExportState::Snapshotting { .. }
            | ExportState::Snapshotted
            | ExportState::FailoverPaused
            | ExportState::FailoverGranted => {}
        }
        Ok(())
    }
}
