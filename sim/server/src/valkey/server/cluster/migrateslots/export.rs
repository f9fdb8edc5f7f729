//! The source's side of a slot migration, from `CLUSTER MIGRATESLOTS` until it learns that the
//! target owns the slots.

use super::{End, Job, Owner};
use crate::valkey::address::{AddressBook, NodeId};
use crate::valkey::behaviour::Wording;
use crate::valkey::command::Command;
use crate::valkey::error::ErrorKind;
use crate::valkey::hash_slot::SlotRange;
use crate::valkey::message::{Message, Reply, Request};
use crate::valkey::pause::{Actions, Purpose};
use crate::valkey::replication::{ReplOp, SnapshotId};
use crate::valkey::server::cluster::manual;
use crate::valkey::server::execute::stream_bytes;
use crate::valkey::server::replicas::{Replica, ReplicaState};
use crate::valkey::server::{Effect, Input, LinkNo, Server, Turn};
use crate::valkey::sync_slots::{MigrationFailure, MigrationStep, SyncSlots};
use rebound_engine::{Duration, Time};

/// `SLOT_EXPORT_…`
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
enum State {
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
pub(super) struct Export {
    pub(super) link: LinkNo,
    state: State,
    /// `mf_end`
    paused_until: Option<Time>,
    /// Writes that have not been sent.
    unsent: Vec<ReplOp>,
    /// The connection is lost.
    is_cut: bool,
}

/// The minimum time that writes stay paused after the source has granted the slots
/// (`CLUSTER_OPERATION_TIMEOUT`).
const PROPAGATION: Duration = Duration::millis(2_000);
/// The size of a connection's static reply buffer. Only output beyond it counts for
/// `slot-migration-max-failover-repl-bytes`, which is zero (`PROTO_REPLY_CHUNK_BYTES`,
/// `getClientOutputBufferMemoryUsage`, networking.c).
const OWN_BUFFER: u64 = 16 * 1_024;

impl Export {
    pub(super) fn pauses(&self) -> bool {
        self.paused_until.is_some()
    }

    pub(super) fn is_granted(&self) -> bool {
        self.state == State::FailoverGranted
    }

    pub(super) fn next_step(&self) -> Time {
        match self.state {
            State::Snapshotting { until, .. } => until,
            State::Connecting
            | State::ReadAuthResponse
            | State::ReadEstablishResponse
            | State::WaitingToSnapshot
            | State::Snapshotted
            | State::Streaming
            | State::WaitingToPause
            | State::FailoverPaused
            | State::FailoverGranted => Time::NEVER,
        }
    }

    pub(super) fn acknowledges(&self) -> bool {
        match self.state {
            State::Connecting
            | State::ReadAuthResponse
            | State::ReadEstablishResponse
            | State::Snapshotting { .. }
            | State::Snapshotted
            | State::FailoverGranted => false,
            State::WaitingToSnapshot
            | State::Streaming
            | State::WaitingToPause
            | State::FailoverPaused => true,
        }
    }

    pub(super) fn send(&self, said: SyncSlots, turn: &mut Turn<'_>) {
        let message = Message::own(Command::ClusterSyncSlots(said));
        turn.effects.push(Effect::LinkSend(self.link, message));
    }

    /// Buffers a write to one of the slots, once the snapshot has started.
    pub(super) fn feed(&mut self, op: ReplOp) {
        match self.state {
            State::Connecting
            | State::ReadAuthResponse
            | State::ReadEstablishResponse
            | State::WaitingToSnapshot => {}
            State::Snapshotting { .. }
            | State::Snapshotted
            | State::Streaming
            | State::WaitingToPause
            | State::FailoverPaused
            | State::FailoverGranted => self.unsent.push(op),
        }
    }

    fn flush(&mut self, turn: &mut Turn<'_>) {
        for op in std::mem::take(&mut self.unsent) {
            self.send(SyncSlots::Write(op), turn);
        }
    }

    pub(super) fn close(&mut self, turn: &mut Turn<'_>) {
        self.paused_until = None;
        if !self.is_cut {
            turn.effects.push(Effect::LinkClose(self.link));
        }
    }
}

impl Server {
    /// `CLUSTER MIGRATESLOTS SLOTSRANGE first last NODE target` (`clusterCommandMigrateSlots`)
    pub(in crate::valkey::server) fn migrate_slots_command(
        &mut self,
        slots: SlotRange,
        target: NodeId,
        turn: &mut Turn<'_>,
    ) -> Reply {
        let unknown = match turn.behaviour.wording {
            Wording::V6_2 => ErrorKind::UnknownMigrateSlotsOrArity,
            Wording::V7_2 | Wording::V8 | Wording::V9_0 | Wording::V9_1 => {
                ErrorKind::UnknownMigrateSlots
            }
        };
        if let Some(error) = self.lacks_slot_migration(unknown, turn) {
            return Reply::Error(error);
        }
        let Some(cluster) = &self.cluster else {
            return Reply::Error(ErrorKind::ClusterDisabled);
        };
        let exports = |job: &Job| matches!(job.end, End::Export(_)) && job.slots.overlaps(slots);
        let error = if let Some(error) = cluster.refuses_migration() {
            Some(error)
        } else if (cluster.owners.within(slots)).any(|(_, owner)| owner.is_none()) {
            Some(ErrorKind::MigrateSlotsUnserved)
        } else if cluster.owners.of_all(slots).is_none() {
            Some(ErrorKind::MigrateSlotsOfSeveral)
        } else if cluster.owners.of_all(slots) != Some(cluster.me) {
            Some(ErrorKind::MigrateSlotsNotOwner)
        } else if cluster.jobs.iter().any(exports) {
            Some(ErrorKind::MigrateSlotsAlready)
        } else if target == cluster.me {
            Some(ErrorKind::MigrateSlotsToMyself)
        } else {
            None
        };
        if let Some(error) = error {
            return Reply::Error(error);
        }
        self.link.number.0 += 1;
        let link = self.link.number;
        let job = Job {
            slots,
            peer: target,
            heard_at: turn.now,
            end: End::Export(Export {
                link,
                state: State::Connecting,
                paused_until: None,
                unsent: Vec::new(),
                is_cut: false,
            }),
        };
        turn.effects
            .push(Effect::Dial(link, AddressBook::of(target)));
        self.note_job(&job, MigrationStep::Exports, turn);
        if let Some(cluster) = &mut self.cluster {
            cluster.jobs.push(job);
        }
        Reply::Ok
    }

    /// Handles an event on the connection to a target.
    pub(in crate::valkey::server) fn export_input(&mut self, input: Input, turn: &mut Turn<'_>) {
        let (Input::LinkConnected(link)
        | Input::LinkFailed(link, _)
        | Input::LinkMessage(link, _)
        | Input::LinkClosed(link)) = input
        else {
            return;
        };
        self.with_jobs(turn, |server, job, turn| {
            let End::Export(export) = &mut job.end else {
                return Ok(());
            };
            if export.link != link {
                return Ok(());
            }
            job.heard_at = turn.now;
            match input {
                Input::LinkConnected(_) if turn.config.primaryauth => {
                    export.state = State::ReadAuthResponse;
                    let auth = Message::own(Command::Auth);
                    turn.effects.push(Effect::LinkSend(link, auth));
                    Ok(())
                }
                Input::LinkConnected(_) => {
                    server.establish(job.slots, export, turn);
                    Ok(())
                }
                Input::LinkMessage(_, message) => server.target_says(job, message, turn),
                Input::LinkFailed(..)
                | Input::LinkClosed(_)
                | Input::Request(..)
                | Input::Closed(..)
                | Input::Bus(..) => {
                    export.is_cut = true;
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

    fn establish(&self, slots: SlotRange, export: &mut Export, turn: &mut Turn<'_>) {
        export.state = State::ReadEstablishResponse;
        let source = self.node;
        export.send(SyncSlots::Establish { source, slots }, turn);
    }

    /// Handles a reply or a command from the target.
    fn target_says(
        &mut self,
        job: &mut Job,
        message: Message,
        turn: &mut Turn<'_>,
    ) -> Result<(), MigrationStep> {
        let End::Export(export) = &mut job.end else {
            return Ok(());
        };
        let said = match message {
            Message::Reply { reply, .. } => {
                if matches!(reply, Reply::Error(_)) {
                    return Err(MigrationStep::Fails(MigrationFailure::Refused));
                }
                if export.state == State::ReadAuthResponse {
                    self.establish(job.slots, export, turn);
                } else if export.state == State::ReadEstablishResponse {
                    export.state = State::WaitingToSnapshot;
                    export.send(SyncSlots::Ack, turn);
                }
                return Ok(());
            }
            Message::Request(Request {
                command: Command::ClusterSyncSlots(said),
                ..
            }) => said,
            Message::Request(_)
            | Message::Stream(_)
            | Message::Snapshot(_)
            | Message::Bus(_)
            | Message::Bytes { .. } => {
                return Ok(());
            }
        };
        match (said, export.state) {
            (SyncSlots::RequestPause, State::Snapshotted | State::Streaming) => {
                export.state = State::WaitingToPause;
                self.try_to_pause(job, turn);
            }
            (SyncSlots::RequestFailover, State::FailoverPaused) => {
                if self.pause_is_over(export, turn) {
                    return Err(MigrationStep::Fails(MigrationFailure::PauseOver));
                }
                let until = turn.now + PROPAGATION;
                export.paused_until = export.paused_until.max(Some(until));
                self.pause_for_migration(until, turn);
                export.state = State::FailoverGranted;
                export.send(SyncSlots::FailoverGranted, turn);
                self.note_job(job, MigrationStep::Grants, turn);
            }
            _ => {}
        }
        Ok(())
    }

    /// `slotExportTryDoPause`
    fn try_to_pause(&mut self, job: &mut Job, turn: &mut Turn<'_>) {
        let End::Export(export) = &mut job.end else {
            return;
        };
        let unsent: u64 = export.unsent.iter().map(|op| stream_bytes(*op)).sum();
        if export.state != State::WaitingToPause || unsent > OWN_BUFFER {
            return;
        }
        let until = turn.now + manual::timeout(turn).times(manual::PAUSE_MULT);
        export.paused_until = Some(until);
        export.state = State::FailoverPaused;
        export.flush(turn);
        export.send(SyncSlots::Paused, turn);
        self.pause_for_migration(until, turn);
        self.note_job(job, MigrationStep::Pauses, turn);
    }

    fn pause_for_migration(&mut self, until: Time, turn: &mut Turn<'_>) {
        let purpose = Purpose::DuringSlotMigration;
        let release = self
            .pause
            .pause(turn.now, purpose, until, Actions::WRITE_SET);
        self.release(release, turn);
    }

    /// `isSlotExportPauseTimedOut`
    fn pause_is_over(&self, export: &Export, turn: &Turn<'_>) -> bool {
        export.paused_until.is_none_or(|until| until < turn.now)
            || !self.pause.is_for(turn.now, Purpose::DuringSlotMigration)
    }

    /// `hasActiveChildProcess`
    fn has_child(&self) -> bool {
        let saves = |replica: &Replica| matches!(replica.state, ReplicaState::Saving { .. });
        self.replicas.iter().any(saves)
    }

    /// The steps that wait for `clusterCron`: starting the snapshot once no other child process
    /// runs, reaping its child, and retrying the pause.
    pub(super) fn export_cron(&mut self, job: &mut Job, turn: &mut Turn<'_>) {
        let End::Export(export) = &mut job.end else {
            return;
        };
        if export.state == State::WaitingToSnapshot && !self.has_child() {
            export.state = State::Snapshotting {
                until: turn.now + turn.config.snapshot_save,
                snapshot: turn.snapshots.keep(&self.data),
            };
        } else if export.state == State::Snapshotted {
            export.state = State::Streaming;
        } else if export.state == State::WaitingToPause {
            self.try_to_pause(job, turn);
        }
    }

    /// `proceedWithSlotMigration`, including the effects of a change of slot ownership.
    pub(super) fn proceed_with_export(
        &mut self,
        job: &mut Job,
        owner: Owner,
        turn: &mut Turn<'_>,
    ) -> Result<(), MigrationStep> {
        let End::Export(export) = &mut job.end else {
            return Ok(());
        };
        match owner {
            Owner::Me => {}
            Owner::Peer => return Err(MigrationStep::Succeeds),
            Owner::Other => return Err(MigrationStep::Fails(MigrationFailure::OwnerChanged)),
        }
        match export.state {
            State::Snapshotting { until, snapshot } if until <= turn.now => {
                export.state = State::Snapshotted;
                export.send(SyncSlots::Snapshot(snapshot), turn);
            }
            State::Streaming | State::WaitingToPause => export.flush(turn),
            State::FailoverPaused if self.pause_is_over(export, turn) => {
                return Err(MigrationStep::Fails(MigrationFailure::PauseOver));
            }
            State::FailoverGranted if self.pause_is_over(export, turn) => {
                return Err(MigrationStep::Fails(MigrationFailure::Unconfirmed));
            }
            State::Connecting
            | State::ReadAuthResponse
            | State::ReadEstablishResponse
            | State::WaitingToSnapshot
            | State::Snapshotting { .. }
            | State::Snapshotted
            | State::FailoverPaused
            | State::FailoverGranted => {}
        }
        Ok(())
    }
}
