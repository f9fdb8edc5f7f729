//! The serving side of `PSYNC`, and both sides of a full resync.

use super::primary_link::ReplState;
use super::replicas::{Replica, ReplicaState};
use super::{ConnSlot, Effect, EventLoopTurn, Server};
use crate::valkey::{
    DropCause, DroppedWrites, Epoch, ErrorKind, FailoverState, InjectedDefect, LinkState,
    LoadedFrom, Message, Promotion, PromotionCheck, ReplId, Reply, RequestTag, Resync, ServerEvent,
    SnapshotId, SnapshotReader,
};

impl Server {
    /// `syncCommand` (8.0.1, replication.c:1034). Returns `None` if the reply has been sent or
    /// comes later.
    ///
    /// Under [`Promotion::Idempotent`], a promoted node accepts a repeated request with the same
    /// replication ID. Only the old primary sends that ID with FAILOVER.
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
        if failover {
            // No version checks the offset, the link, the sender, or whether a failover is running.
            if self.primary.is_none() {
                let again =
                    replid.is_some() && replid == self.promoted_from && replid == self.replid2;
                match turn.behaviour.promotion {
                    Promotion::Idempotent if again => {}
                    Promotion::Idempotent | Promotion::Once => {
                        return Some(Reply::Error(ErrorKind::PsyncFailoverPrimary));
                    }
                }
            } else {
                if replid != Some(self.replid) {
                    return Some(Reply::Error(ErrorKind::PsyncFailoverReplid));
                }
                match turn.behaviour.promotion_check {
                    PromotionCheck::Link if self.link.state() != LinkState::Up => {
                        return Some(Reply::Error(ErrorKind::PsyncFailoverLinkDown));
                    }
                    PromotionCheck::Link | PromotionCheck::Nothing => {}
                }
                if !turn.has(InjectedDefect::NeverPromoted) {
                    self.replication_unset_primary(turn);
                    self.promoted_from = replid;
                }
            }
        }
        if self.primary.is_none() {
            self.adopt_epoch(epoch);
        }
        if self.failover.state != FailoverState::NoFailover {
            return Some(Reply::Error(ErrorKind::NoMasterLinkFailingOver));
        }
        if self.primary.is_some() && self.link.state() != LinkState::Up {
            return Some(Reply::Error(ErrorKind::NoMasterLink));
        }
        let client = &mut self.clients[slot.0 as usize];
        client.replica = true;
        let address = client.announced;
        let mut replica = Replica {
            slot,
            state: ReplicaState::Online,
            address,
            acked: 0,
            acked_at: turn.now,
            sent: 0,
        };
        let how = self.try_partial_resync(replid, offset, turn);
        if let Some(peer) = self.clients[slot.0 as usize].peer {
            let event = ServerEvent::Resync { peer, how };
            turn.effects.push(Effect::Note(event));
        }
        if how == Resync::Partial {
            replica.sent = offset - 1;
            self.replicas.push(replica);
            let replid = self.replid;
            let epoch = self.advertised_epoch(turn);
            if !(failover && turn.has(InjectedDefect::PromotionUnanswered)) {
                self.reply(slot, tag, Reply::Continue { replid, epoch }, turn);
            }
            return None;
        }
        if self.clients[slot.0 as usize].dual_channel
            && turn.config.dual_channel_replication_enabled
        {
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
        replica.sent = self.offset;
        self.replicas.push(replica);
        if turn.config.repl_diskless_sync_delay.0 == 0 || !turn.behaviour.redis.diskless_sync {
            self.start_save(turn);
        }
        None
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
            if offset > self.second_replid_offset && !turn.has(InjectedDefect::DivergenceAccepted) {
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

    /// `startBgsaveForReplication`: takes one snapshot for all waiting replicas.
    pub(super) fn start_save(&mut self, turn: &mut EventLoopTurn<'_>) {
        let snapshot = turn.snapshots.store(&self.data);
        let (replid, offset) = (self.replid, self.offset);
        let epoch = self.advertised_epoch(turn);
        let until = turn.now + turn.config.snapshot_save;
        for replica in &mut self.replicas {
            if matches!(replica.state, ReplicaState::WaitSave { .. }) {
                replica.state = ReplicaState::Saving { until, snapshot };
                replica.sent = offset;
                let reply = Message::Reply {
                    tag: RequestTag::own(0),
                    reply: Reply::FullResync {
                        replid,
                        offset: offset.into(),
                        epoch,
                    },
                };
                turn.effects.push(Effect::Send(replica.slot, reply));
            }
        }
    }

    /// Sends snapshots that have been written.
    #[inline]
    pub(super) fn advance_snapshots(&mut self, turn: &mut EventLoopTurn<'_>) {
        for replica in &mut self.replicas {
            if let ReplicaState::Saving { until, snapshot } = replica.state
                && until <= turn.now
            {
                replica.state = ReplicaState::WaitAck;
                replica.acked_at = turn.now;
                turn.effects
                    .push(Effect::Send(replica.slot, Message::Snapshot(snapshot)));
            }
        }
    }

    /// Handles the arrival of the snapshot at a replica.
    pub(super) fn receive_snapshot(&mut self, snapshot: SnapshotId, turn: &mut EventLoopTurn<'_>) {
        let ReplState::Transfer(replid, offset) = self.link.repl_state else {
            return;
        };
        self.link.repl_state = ReplState::Received {
            replid,
            offset,
            snapshot,
            closed: false,
        };
        match turn.behaviour.snapshot_reader {
            SnapshotReader::EventLoop => self.load_snapshot(turn),
            // The next `replicationCron` loads it.
            SnapshotReader::Thread => {}
        }
    }

    /// Replaces the dataset with the snapshot and starts loading (`readSyncBulkPayload`, 8.0.1,
    /// replication.c). Only at this point does the node drop its cached primary and disconnect its
    /// replicas (`replicationAttachToNewPrimary`, 8.0.1, replication.c:1981).
    pub(super) fn load_snapshot(&mut self, turn: &mut EventLoopTurn<'_>) {
        let ReplState::Received {
            replid,
            offset,
            snapshot,
            closed: _,
        } = self.link.repl_state
        else {
            return;
        };
        self.cached = None;
        self.disconnect_replicas();
        let snapshot = turn.snapshots.get(snapshot);
        if let Some(of) = self.primary {
            self.dropped.extend(DroppedWrites::between(
                turn.now,
                DropCause::BySnapshot { of },
                (self.offset, &self.data),
                (offset, snapshot),
            ));
        }
        self.data.copy_from(snapshot);
        self.touch_all_watched();
        self.replid = replid;
        self.replid2 = None;
        self.offset = offset;
        self.backlog.start_at(offset);
        self.save();
        self.start_loading(LoadedFrom::Primary, turn.config.snapshot_load, turn);
    }
}
