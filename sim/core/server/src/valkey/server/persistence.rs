//! The RDB file and the append-only file: when they are written, and what survives a crash.
//!
//! A write to a file survives the death of the process. Only a write that was forced to the disk
//! survives the loss of the host.

use super::replicas::ReplicaState;
use super::{EventLoopTurn, Server};
use crate::valkey::{AppendFsync, Config, Dataset, Epoch, Persistence, ReplId, ReplOp};
use rebound_engine::{Duration, Time};

/// The age at which Linux writes modified pages to the disk (`vm.dirty_expire_centisecs`).
const KERNEL_WRITEBACK: Duration = Duration::secs(30);

/// The contents of an RDB file.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct RdbFile {
    pub(super) data: Dataset,
    pub(super) replid: ReplId,
    pub(super) offset: u64,
    /// Saved beside the replication ID (`rdbSaveInfoAuxFields`).
    pub(super) redirect_epoch: Epoch,
    /// The RDB version of the file, or `None` if no file has been written.
    pub(super) version: Option<u8>,
}

/// An append-only file, as the datasets that loading it would give. It has no replication ID.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct AppendOnlyFile {
    /// The file as of the last time that a process stopped appending to it.
    pub(super) written: Dataset,
    /// The part that is on the disk.
    pub(super) synced: Dataset,
    /// The time of the oldest write that is not on the disk.
    pub(super) unsynced_since: Option<Time>,
    /// The RDB version of the AOF's preamble, or `None` if the AOF has no RDB preamble.
    pub(super) base_version: Option<u8>,
}

/// A `BGSAVE` whose child process is still writing.
#[derive(Clone, Debug, Hash)]
struct BackgroundSave {
    until: Time,
    file: RdbFile,
    /// `dirty_before_bgsave`
    changes: u64,
}

/// The state of a process that decides when it writes its files.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct PersistenceState {
    /// The number of changes that this process has made to the dataset.
    changes: u64,
    /// The value of `changes` that the RDB file reflects.
    saved_changes: u64,
    /// The value of `changes` that the append-only file reflects.
    appended_changes: u64,
    /// `lastsave`
    last_save: Time,
    /// `aof_last_fsync`
    last_fsync: Time,
    /// A full resync has closed the append-only file and has not completed.
    is_append_suspended: bool,
    /// The time at which the child process that rewrites the suspended file is done.
    rewrite_until: Option<Time>,
    child: Option<Box<BackgroundSave>>,
}

impl PersistenceState {
    /// Creates the state of a process that starts at `now`.
    pub(super) fn new(now: Time) -> PersistenceState {
        PersistenceState {
            last_save: now,
            last_fsync: now,
            ..PersistenceState::default()
        }
    }

    /// Counts `op` if it changes the dataset (`server.dirty`).
    #[inline(always)]
    pub(super) fn count(&mut self, op: ReplOp) {
        let changes = op.key().is_some() || matches!(op, ReplOp::FlushAll(_) | ReplOp::Import(..));
        self.changes += u64::from(changes);
    }

    /// Ends a `BGSAVE` without a result.
    pub(super) fn cancel_background_save(&mut self) {
        self.child = None;
    }

    /// Resets the counters if `config` has no rule that reads them during a search, which spans less
    /// than a minute.
    pub(super) fn canonicalize(&mut self, config: &Config) {
        let mut points = config.save.iter().flat_map(|points| &points.0);
        let saves_soon = points.any(|point| point.seconds < 60);
        if !config.appendonly && !saves_soon && self.child.is_none() {
            *self = PersistenceState::default();
        }
    }
}

impl Server {
    /// `rdbSave`. It replaces a `BGSAVE` that is in progress.
    pub(super) fn save(&mut self, turn: &EventLoopTurn<'_>) {
        let file = &mut self.disk.rdb;
        file.version = Some(turn.version.base.rdb_version());
        file.data.copy_from(&self.data);
        file.replid = self.replid;
        file.offset = self.offset;
        file.redirect_epoch = self.redirect_epoch;
        self.saves.child = None;
    }

    /// The part of `FLUSHALL` that concerns files (`flushAllDataAndResetRDB`, 8.0.1, db.c:691). It
    /// runs before the command is propagated.
    #[cold]
    pub(super) fn reset_rdb_file(&mut self, turn: &EventLoopTurn<'_>) {
        self.cancel_snapshot();
        if has_save_points(turn.config) {
            self.save(turn);
            self.saves.saved_changes = self.saves.changes;
            self.saves.last_save = turn.now;
        }
    }

    /// `rdbSaveBackground`. The file replaces the old one after `snapshot-save`.
    pub(super) fn start_background_save(&mut self, turn: &EventLoopTurn<'_>) {
        self.saves.child = Some(Box::new(BackgroundSave {
            until: turn.now + turn.config.snapshot_save,
            file: RdbFile {
                data: self.data.clone(),
                replid: self.replid,
                offset: self.offset,
                redirect_epoch: self.redirect_epoch,
                version: Some(turn.version.base.rdb_version()),
            },
            changes: self.saves.changes,
        }));
    }

    /// `hasActiveChildProcess`: a server writes only one snapshot at a time.
    pub(super) fn has_child(&self) -> bool {
        self.saves.child.is_some()
            || self.saves.rewrite_until.is_some()
            || self.saves_for_replicas()
    }

    fn saves_for_replicas(&self) -> bool {
        let mut states = self.replicas.iter().map(|replica| replica.state);
        states.any(|state| matches!(state, ReplicaState::Saving { .. }))
    }

    /// `checkChildrenDone` (8.0.1, server.c)
    #[cold]
    pub(super) fn finish_background_save(&mut self, turn: &mut EventLoopTurn<'_>) {
        if let Some(child) = self.saves.child.take_if(|child| child.until <= turn.now) {
            self.disk.rdb = child.file;
            self.saves.saved_changes = child.changes;
            self.saves.last_save = turn.now;
            self.start_pending_snapshot(turn);
        }
    }

    /// Handles the end of the child processes that `serverCron` waits for.
    fn check_children_done(&mut self, turn: &mut EventLoopTurn<'_>) {
        // Without save points, `freeClient` (8.0.1, networking.c:1748) kills a `BGSAVE` that no
        // replica waits for.
        let is_abandoned = self.saves.child.is_some()
            && !has_save_points(turn.config)
            && !self.saves_for_replicas();
        if is_abandoned {
            self.saves.child = None;
            self.start_pending_snapshot(turn);
        }
        if self
            .saves
            .rewrite_until
            .is_some_and(|until| until <= turn.now)
        {
            self.resume_append_only_file();
            self.start_pending_snapshot(turn);
        }
        self.finish_background_save(turn);
    }

    /// The part of `serverCron` that starts a `BGSAVE` at a save point (8.0.1, server.c:1387).
    pub(super) fn save_cron(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.check_children_done(turn);
        let Some(points) = &turn.config.save else {
            return;
        };
        let dirty = self.saves.changes - self.saves.saved_changes;
        let age = self
            .clock
            .elapsed_whole_seconds(self.saves.last_save, turn.now);
        let is_due = points.0.iter().any(|point| {
            dirty >= u64::from(point.changes) && age > Duration::secs(point.seconds.into())
        });
        if is_due && !self.has_child() {
            self.start_background_save(turn);
        }
    }

    /// Updates the files after a full resync (`readSyncBulkPayload`, 8.0.1, replication.c:2161).
    /// A snapshot that was loaded from the socket leaves the old RDB file in place.
    pub(super) fn persist_resync(&mut self, from_file: bool, turn: &EventLoopTurn<'_>) {
        self.saves.child = None;
        if from_file {
            self.save(turn);
        } else {
            self.saves.changes += 1;
        }
    }

    /// `restartAOFAfterSYNC` (8.0.1, replication.c:2422) rewrites the append-only file, which takes
    /// as long as a snapshot. Until then the file has the old data, and no other snapshot starts.
    pub(super) fn rewrite_after_resync(&mut self, from_file: bool, turn: &EventLoopTurn<'_>) {
        if from_file && turn.version.base.reuses_snapshot_as_aof() {
            self.resume_append_only_file();
        } else if self.saves.is_append_suspended {
            self.saves.rewrite_until = Some(turn.now + turn.config.snapshot_save);
        }
    }

    /// A promotion starts the rewrite that an interrupted resync owes, and does not shorten one that
    /// is in progress (`replicationUnsetPrimary`, 8.0.1, replication.c:3810).
    pub(super) fn rewrite_after_promotion(&mut self, turn: &EventLoopTurn<'_>) {
        if self.saves.is_append_suspended && self.saves.rewrite_until.is_none() {
            self.saves.rewrite_until = Some(turn.now + turn.config.snapshot_save);
        }
    }

    /// Completes a rewrite that is in progress. A real server refuses to shut down before that.
    pub(super) fn complete_rewrite(&mut self) {
        if self.saves.rewrite_until.is_some() {
            self.resume_append_only_file();
        }
    }

    /// `flushAppendOnlyFile` (8.0.1, aof.c:1058), in `beforeSleep`.
    pub(super) fn flush_append_only_file(&mut self, turn: &EventLoopTurn<'_>) {
        if self.saves.appended_changes != self.saves.changes {
            self.saves.appended_changes = self.saves.changes;
            self.disk.aof.unsynced_since.get_or_insert(turn.now);
        }
        let Some(since) = self.disk.aof.unsynced_since else {
            return;
        };
        let is_due = match turn.config.appendfsync {
            // To avoid a copy of the dataset in each turn, `stop_appending` makes it.
            AppendFsync::Always => false,
            AppendFsync::EverySec => turn.now.since(self.saves.last_fsync) >= Duration::secs(1),
            AppendFsync::No => turn.now.since(since) >= KERNEL_WRITEBACK,
        };
        if is_due {
            self.saves.last_fsync = turn.now;
            self.sync_append_only_file();
        }
    }

    /// Puts the whole dataset on the disk, as an `fsync` or a rewrite does.
    pub(super) fn sync_append_only_file(&mut self) {
        self.saves.appended_changes = self.saves.changes;
        self.disk.aof.synced.copy_from(&self.data);
        self.disk.aof.unsynced_since = None;
    }

    /// Records the contents of the append-only file when the process stops writing to it.
    fn stop_appending(&mut self, config: &Config) {
        self.disk.aof.written.copy_from(&self.data);
        if config.appendfsync == AppendFsync::Always {
            self.sync_append_only_file();
        }
    }

    /// Handles a `CONFIG SET` that may have changed `appendonly` or `appendfsync` from the given
    /// values (`startAppendOnly`, `stopAppendOnly`, 8.0.1, aof.c).
    pub(super) fn append_only_changed(&mut self, before: (bool, AppendFsync), config: &Config) {
        let was_synced = before == (true, AppendFsync::Always);
        if before.0 != config.appendonly || was_synced {
            self.sync_append_only_file();
            self.stop_appending(config);
        }
    }

    /// Kills the process. `config` decides what survives in its files.
    pub fn crash(&mut self, config: &Config) {
        match config.persistence {
            Persistence::None => {
                self.disk.rdb.data.clear();
                self.disk.rdb.version = None;
                self.disk.aof.base_version = None;
                self.disk.rdb.replid = self.new_replid();
                self.disk.rdb.offset = 0;
                self.disk.rdb.redirect_epoch = Epoch::FIRST;
                self.disk.aof.clear();
            }
            Persistence::LastSync | Persistence::Everything => {
                if config.appendonly && !self.saves.is_append_suspended {
                    self.stop_appending(config);
                }
            }
        }
        self.clear_volatile_state();
    }

    /// Discards what has been written to a file and has not reached the disk by `now`. Call this
    /// after [`crash`](Self::crash), when the host goes down.
    pub fn lose_page_cache(&mut self, now: Time) {
        let aof = &mut self.disk.aof;
        match aof.unsynced_since.take() {
            Some(since) if now.since(since) < KERNEL_WRITEBACK => {
                aof.written.copy_from(&aof.synced)
            }
            Some(_) => aof.synced.copy_from(&aof.written),
            None => {}
        }
    }

    /// `stopAppendOnly`, before a full resync touches the data, and at a shutdown.
    pub(super) fn suspend_append_only_file(&mut self, config: &Config) {
        self.saves.rewrite_until = None;
        if config.appendonly && !self.saves.is_append_suspended {
            self.sync_append_only_file();
            self.stop_appending(config);
            self.saves.is_append_suspended = true;
        }
    }

    /// Replaces a suspended file with the dataset, at the end of a rewrite.
    fn resume_append_only_file(&mut self) {
        self.saves.rewrite_until = None;
        if std::mem::take(&mut self.saves.is_append_suspended) {
            self.sync_append_only_file();
        }
    }
}

/// Applies the settings that [`Persistence::Everything`] stands for.
pub(super) fn expand_persistence(config: &mut Config) {
    if config.persistence == Persistence::Everything {
        config.appendonly = true;
        config.appendfsync = AppendFsync::Always;
    }
}

/// Returns whether the configuration has save points (`saveparamslen`).
pub(super) fn has_save_points(config: &Config) -> bool {
    match &config.save {
        Some(points) => !points.0.is_empty(),
        None => config.persistence != Persistence::None,
    }
}

impl AppendOnlyFile {
    /// Empties the file and keeps the allocations.
    pub(super) fn clear(&mut self) {
        self.written.clear();
        self.synced.clear();
        self.unsynced_since = None;
    }
}
