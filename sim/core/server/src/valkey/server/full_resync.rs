//! The replica's side of a full resync (`readSyncBulkPayload`, 8.0.1, replication.c:2002).

use super::download::HeaderWait;
use super::primary_link::ReplState;
use super::{Effect, EventLoopTurn, Server};
use crate::valkey::{
    Dataset, DatasetOrigin, DisklessLoad, DroppedWrites, ProcessEvent, RdbDownloadMode,
    ServerEvent, SnapshotId, WriteLossCause,
};

impl Server {
    /// Handles a newline from a primary that is writing the snapshot to its disk.
    pub(super) fn receive_newline(&mut self, turn: &EventLoopTurn<'_>) {
        if turn.version.snapshot_reader == RdbDownloadMode::Thread && !self.uses_diskless_load(turn)
        {
            let next = HeaderWait::Reading { since: turn.now };
            self.link.header_wait.receive(next);
        }
    }

    /// Handles the arrival of the snapshot, or of a part of it.
    pub(super) fn receive_snapshot(&mut self, snapshot: SnapshotId, turn: &mut EventLoopTurn<'_>) {
        let ReplState::Transfer(replid, offset) = self.link.repl_state else {
            return;
        };
        // The download thread (9.x) may have timed out while it waited for the first line.
        if !self.link.header_wait.receive(HeaderWait::Idle) {
            return;
        }

        // A diskless load starts with the first part that arrives.
        if !self.loads_from_socket() && self.uses_diskless_load(turn) {
            let keeps_data = turn.config.repl_diskless_load == DisklessLoad::Swapdb;
            if self.abandon_if_unknown_format(snapshot, keeps_data, turn) {
                return;
            }
            self.suspend_append_only_file(turn.config);
            // `async_loading`: the old data are of the same replication history (since 7.0).
            let serves_old_data =
                keeps_data && replid == self.replid && turn.version.redis.history_is_kept;
            if !keeps_data {
                self.flush_for_snapshot(turn);
            }
            self.start_socket_load(serves_old_data, turn);
        }

        if !snapshot.is_part() {
            self.link.repl_state = ReplState::Received {
                replid,
                offset,
                snapshot,
                closed: false,
            };
        }

        if self.loads_from_socket() {
            return self.continue_socket_load(snapshot.is_part(), turn);
        }
        match turn.version.snapshot_reader {
            RdbDownloadMode::EventLoop => self.load_snapshot(turn),
            // The next `replicationCron` loads it.
            RdbDownloadMode::Thread => {}
        }
    }

    /// `useDisklessLoad` (9.1.2, replication.c:2198)
    fn uses_diskless_load(&self, turn: &EventLoopTurn<'_>) -> bool {
        match turn.config.repl_diskless_load {
            DisklessLoad::Disabled => false,
            DisklessLoad::OnEmptyDb => self.data.keys().next().is_none(),
            DisklessLoad::Swapdb | DisklessLoad::FlushBeforeLoad => true,
        }
    }

    /// Starts loading the snapshot from its file, if all of it has arrived.
    pub(super) fn load_snapshot(&mut self, turn: &mut EventLoopTurn<'_>) {
        let ReplState::Received { snapshot, .. } = self.link.repl_state else {
            return;
        };
        if !self.abandon_if_unknown_format(snapshot, false, turn) {
            self.install_snapshot(true, turn);
            self.start_loading(DatasetOrigin::Primary, turn.config.snapshot_load, turn);
        }
    }

    /// Abandons the resync and reconnects if the snapshot's format is unknown (`rdbLoadRio`).
    /// Returns whether it is. Before 9.1 the node has deleted its data by then, unless it
    /// `keeps_data`. Later versions lose only their replication history
    /// (`replicaLoadPrimaryRDBFromDisk`, 9.1.2, replication.c).
    fn abandon_if_unknown_format(
        &mut self,
        snapshot: SnapshotId,
        keeps_data: bool,
        turn: &mut EventLoopTurn<'_>,
    ) -> bool {
        let base = turn.version.base;
        let rdb_version = turn.snapshots.rdb_version(snapshot);
        if base.loads_rdb_version(rdb_version) {
            return false;
        }

        let event = ProcessEvent::SnapshotRejected { rdb_version };
        turn.effects.push(Effect::Note(ServerEvent::Process(event)));
        if !keeps_data {
            if base.checks_rdb_version_first() {
                self.suspend_append_only_file(turn.config);
                self.attach_to_new_primary();
            } else {
                self.flush_for_snapshot(turn);
            }
        }

        // `cancelReplicationHandshake(1)`
        self.close_link(turn);
        self.connect_with_primary(turn);
        self.trace_role(turn);
        true
    }

    /// Deletes the data and the replication history before a snapshot is known to be complete.
    fn flush_for_snapshot(&mut self, turn: &EventLoopTurn<'_>) {
        self.suspend_append_only_file(turn.config);
        // A cleared copy keeps tracking writes by key if this dataset does.
        let mut empty = self.data.clone();
        empty.clear();
        self.replace_data(&empty, 0, turn);
        self.backlog.forget();
    }

    /// Replaces the dataset with the snapshot that has arrived. `from_file` is `false` if it was
    /// read from the socket.
    pub(super) fn install_snapshot(&mut self, from_file: bool, turn: &EventLoopTurn<'_>) {
        if let ReplState::Received {
            replid,
            offset,
            snapshot,
            closed: _,
        } = self.link.repl_state
        {
            self.suspend_append_only_file(turn.config);
            self.replace_data(turn.snapshots.get(snapshot), offset, turn);
            self.replid = replid;
            self.persist_resync(from_file, turn);
        }
    }

    /// Only at this point does the node drop its cached primary and disconnect its replicas
    /// (`replicationAttachToNewPrimary`, 8.0.1, replication.c:1981).
    fn attach_to_new_primary(&mut self) {
        self.cached_primary = None;
        self.disconnect_replicas();
        self.backlog.forget();
    }

    fn replace_data(&mut self, data: &Dataset, offset: u64, turn: &EventLoopTurn<'_>) {
        self.attach_to_new_primary();
        if let Some(of) = self.primary {
            self.dropped.extend(DroppedWrites::between(
                turn.now,
                WriteLossCause::BySnapshot { of },
                (self.offset, &self.data),
                (offset, data),
            ));
        }
        self.data.copy_from(data);
        self.touch_all_watched();
        self.replid2 = None;
        self.offset = offset;
        self.backlog.start_at(offset);
    }
}
