//! The serving side of `PSYNC`, including the snapshot of a full resync.

use super::loading::LOADED_BETWEEN_EVENTS;
use super::replicas::{Replica, ReplicaState, SnapshotFormat, SnapshotTarget};
use super::{ConnSlot, Effect, EventLoopTurn, Server};
use crate::valkey::{
    Epoch, ErrorKind, FailoverState, InjectedDefect, LinkState, Message, PromotionCheck,
    PromotionRetryRule, ReplId, Reply, RequestTag, Resync, ServerEvent,
};

impl Server {
    /// Returns the format of a replica's snapshot. Without `repl-diskless-sync`, a primary ignores
    /// the dual-channel capability (`replconfCommand`, 8.0.1, replication.c:1310).
    fn snapshot_format(&self, slot: ConnSlot, turn: &EventLoopTurn<'_>) -> SnapshotFormat {
        let client = &self.clients[slot.0 as usize];
        SnapshotFormat {
            rdb_version: if client.has_same_rdb_version {
                turn.version.base.rdb_version()
            } else {
                turn.version.base.oldest_rdb_version_sent()
            },
            is_dual_channel: client.dual_channel
                && turn.version.dual_channel
                && turn.config.dual_channel_replication_enabled
                && turn.diskless_sync(),
        }
    }

    /// `syncCommand` (8.0.1, replication.c:1034). Returns `None` if the reply has been sent or
    /// comes later.
    pub(super) fn sync_command(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        (replid, offset): (Option<ReplId>, u64),
        failover: bool,
        epoch: Option<Epoch>,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<Reply> {
        if self.clients[slot.0 as usize].replica {
            return None;
        }

        if failover && let Err(error) = self.promote_for_psync(replid, turn) {
            return Some(Reply::Error(error));
        }
        if self.primary.is_none() {
            // Only the remedy epoch-redirect sends an epoch, which orders redirects.
            self.adopt_epoch(epoch);
        }

        if self.failover.state != FailoverState::NoFailover {
            return Some(Reply::Error(ErrorKind::NoMasterLinkFailingOver));
        }
        if self.primary.is_some() && self.link.state() != LinkState::Up {
            return Some(Reply::Error(ErrorKind::NoMasterLink));
        }

        let format = self.snapshot_format(slot, turn);
        let client = &mut self.clients[slot.0 as usize];
        client.replica = true;
        let address = client.announced_addr;
        let mut replica = Replica {
            slot,
            state: ReplicaState::Online,
            format,
            address,
            acked_offset: 0,
            acked_at: turn.now,
            sent_offset: 0,
            stream_start: offset.saturating_sub(1),
            is_good: false,
        };

        let resync = self.try_partial_resync(replid, offset, turn);
        if let Some(peer) = self.clients[slot.0 as usize].peer {
            let event = ServerEvent::Resync { peer, how: resync };
            turn.effects.push(Effect::Note(event));
        }

        if resync == Resync::Partial {
            replica.sent_offset = offset - 1;
            self.replicas.push(replica);
            self.refresh_good_replicas(turn);
            let replid = self.replid;
            let epoch = self.advertised_epoch(turn);
            if !(failover && turn.has_defect(InjectedDefect::PromotionUnanswered)) {
                self.reply(slot, tag, Reply::Continue { replid, epoch }, turn);
            }
            return None;
        }

        // A full resync follows: the replica waits for a snapshot.
        if format.is_dual_channel {
            self.reply(slot, tag, Reply::DualChannelSync, turn);
        }
        if self.backlog.is_missing() {
            // `syncCommand` (8.0.1, replication.c): a new backlog gets a new replication ID.
            self.replid = self.new_replid();
            self.replid2 = None;
            self.backlog.start_at(self.offset);
            self.trace_role(turn);
        }
        replica.state = ReplicaState::WaitSave { since: turn.now };
        replica.sent_offset = self.offset;
        self.replicas.push(replica);
        self.serve_waiting_replica(slot, format, turn);
        None
    }

    /// Handles the `FAILOVER` argument of `PSYNC`, which promotes this node. No version checks the
    /// offset, the link, the sender, or whether a failover is running.
    ///
    /// Under [`PromotionRetryRule::Idempotent`], a promoted node accepts a repeated request with
    /// the same replication ID. Only the old primary sends that ID with FAILOVER.
    fn promote_for_psync(
        &mut self,
        replid: Option<ReplId>,
        turn: &mut EventLoopTurn<'_>,
    ) -> Result<(), ErrorKind> {
        if self.primary.is_none() {
            let is_repeated =
                replid.is_some() && replid == self.promoted_from && replid == self.replid2;
            return match turn.version.promotion {
                PromotionRetryRule::Idempotent if is_repeated => Ok(()),
                PromotionRetryRule::Idempotent | PromotionRetryRule::Once => {
                    Err(ErrorKind::PsyncFailoverPrimary)
                }
            };
        }

        if replid != Some(self.replid) {
            return Err(ErrorKind::PsyncFailoverReplid);
        }
        match turn.version.promotion_check {
            PromotionCheck::Link if self.link.state() != LinkState::Up => {
                return Err(ErrorKind::PsyncFailoverLinkDown);
            }
            PromotionCheck::Link | PromotionCheck::Nothing => {}
        }

        if !turn.has_defect(InjectedDefect::NeverPromoted) {
            self.replication_unset_primary(turn);
            self.promoted_from = replid;
        }
        Ok(())
    }

    /// The end of `syncCommand` (8.0.1, replication.c:1165): a replica joins a snapshot that is
    /// being written to the disk for another replica. It waits for any other snapshot to end.
    ///
    /// 9.1 does not compare RDB versions here, so an older replica can join and then reject the file.
    fn serve_waiting_replica(
        &mut self,
        slot: ConnSlot,
        format: SnapshotFormat,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let on_disk = self.replicas.iter().find(|replica| {
            matches!(
                replica.state,
                ReplicaState::Saving {
                    target: SnapshotTarget::Disk,
                    ..
                }
            )
        });

        let is_delayed = turn.diskless_sync() && turn.config.repl_diskless_sync_delay.0 > 0;
        if let Some(other) = on_disk {
            self.announce_snapshot(
                other.state,
                other.sent_offset,
                |replica| replica.slot == slot,
                turn,
            );
        } else if !is_delayed && !self.has_child() {
            self.start_save(format, turn);
        }
    }

    /// `replicationStartPendingFork` and `shouldStartChildReplication` (8.0.1, replication.c:4678).
    /// The first waiting replica decides the format, and only replicas of that format count.
    pub(super) fn start_pending_snapshot(&mut self, turn: &mut EventLoopTurn<'_>) {
        let mut waiting = 0;
        let mut is_due = !turn.diskless_sync();
        let mut first_format = None;
        for replica in &self.replicas {
            if let ReplicaState::WaitSave { since } = replica.state
                && *first_format.get_or_insert(replica.format) == replica.format
            {
                waiting += 1;
                is_due |= self.clock.elapsed_whole_seconds(since, turn.now)
                    >= turn.config.repl_diskless_sync_delay;
            }
        }

        // Enough waiting replicas end the delay early. A maximum of 0 turns that off.
        is_due |= (1..=waiting).contains(&turn.config.repl_diskless_sync_max_replicas);
        if let Some(format) = first_format
            && is_due
            && !self.has_child()
        {
            self.start_save(format, turn);
        }
    }

    /// `primaryTryPartialResynchronization` (8.0.1, replication.c:830)
    fn try_partial_resync(
        &self,
        replid: Option<ReplId>,
        offset: u64,
        turn: &EventLoopTurn<'_>,
    ) -> Resync {
        let Some(replid) = replid else {
            return Resync::NoHistory;
        };
        if replid != self.replid {
            if Some(replid) != self.replid2 {
                return Resync::OtherHistory;
            }
            if offset > self.second_replid_offset
                && !turn.has_defect(InjectedDefect::DivergenceAccepted)
            {
                return Resync::AheadOfHistory;
            }
        }
        if self.backlog.is_missing() {
            Resync::NoBacklog
        } else if offset > 0 && self.backlog.covers(offset - 1) {
            Resync::Partial
        } else {
            Resync::NotInBacklog
        }
    }

    /// `startBgsaveForReplication`: takes one snapshot for the replicas that wait for `format`. An
    /// older RDB version is never written to the disk (9.1.2, replication.c:988).
    fn start_save(&mut self, format: SnapshotFormat, turn: &mut EventLoopTurn<'_>) {
        let is_current = format.rdb_version == turn.version.base.rdb_version();
        let target = if is_current && !turn.diskless_sync() {
            self.start_background_save(turn);
            SnapshotTarget::Disk
        } else if turn.config.snapshot_save < LOADED_BETWEEN_EVENTS {
            SnapshotTarget::Socket
        } else {
            SnapshotTarget::SocketInParts
        };

        let state = ReplicaState::Saving {
            until: turn.now + turn.config.snapshot_save,
            snapshot: turn.snapshots.store_as(&self.data, format.rdb_version),
            target,
        };
        self.announce_snapshot(state, self.offset, |replica| replica.format == format, turn);
    }

    /// `replicationSetupReplicaForFullResync`: puts the waiting replicas that `is_served` selects
    /// into `state`, for a snapshot at `offset`.
    fn announce_snapshot(
        &mut self,
        state: ReplicaState,
        offset: u64,
        is_served: impl Fn(&Replica) -> bool,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let reply = Message::Reply {
            tag: RequestTag::own(0),
            reply: Reply::FullResync {
                replid: self.replid,
                offset: offset.into(),
                epoch: self.advertised_epoch(turn),
            },
        };

        for replica in &mut self.replicas {
            if !matches!(replica.state, ReplicaState::WaitSave { .. }) || !is_served(replica) {
                continue;
            }

            replica.state = state;
            replica.sent_offset = offset;
            replica.stream_start = offset;
            turn.effects.push(Effect::Send(replica.slot, reply));

            if let ReplicaState::Saving {
                target: SnapshotTarget::SocketInParts,
                snapshot,
                ..
            } = state
            {
                let part = Message::Snapshot(snapshot.partial_id());
                turn.effects.push(Effect::Send(replica.slot, part));
            }
        }
    }

    /// `killRDBChild`: cancels the snapshot that is being written, and disconnects the replicas that
    /// wait for it (`updateReplicasWaitingBgsave`).
    pub(super) fn cancel_snapshot(&mut self) {
        self.saves.cancel_background_save();
        let is_saving =
            |replica: &mut Replica| matches!(replica.state, ReplicaState::Saving { .. });
        for replica in self.replicas.extract_if(.., is_saving).collect::<Vec<_>>() {
            self.close_asap(replica.slot);
        }
    }

    /// Sends snapshots that have been written, and starts the next one. A file is sent once
    /// `serverCron` has seen its child process end (`checkChildrenDone`, 8.0.1, server.c:1383).
    #[inline]
    pub(super) fn advance_snapshots(&mut self, turn: &mut EventLoopTurn<'_>) {
        let mut has_ended = false;
        for replica in &mut self.replicas {
            if let ReplicaState::Saving {
                until,
                snapshot,
                target,
            } = replica.state
                && until <= turn.now
                && (target != SnapshotTarget::Disk || self.next_cron <= turn.now)
            {
                replica.state = ReplicaState::WaitAck;
                replica.acked_at = turn.now;
                turn.effects
                    .push(Effect::Send(replica.slot, Message::Snapshot(snapshot)));
                has_ended = true;
            }
        }
        if has_ended {
            self.refresh_good_replicas(turn);
            self.finish_background_save(turn);
            self.start_pending_snapshot(turn);
        }
    }
}
