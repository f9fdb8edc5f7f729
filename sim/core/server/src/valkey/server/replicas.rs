//! The primary's side of replication: the replicas and their offsets.
//!
//! Unlike Valkey, the model does not time out a replica while its snapshot is being sent, and does
//! not recount the good replicas when it loses one. `repl-backlog-ttl` is fixed.

use super::output_buffers::OutputBufferUsage;
use super::{ConnSlot, Effect, EventLoopTurn, Server};
use crate::valkey::{
    Addr, Config, DemotionTiming, EmptyReplStreamRule, FailoverState, Message, ReplOp, Reply,
    RequestTag, SnapshotId,
};
use rebound_engine::{Duration, Time};

/// The silence after which a replica, which acknowledges once a second, counts as not reading.
const ACK_OVERDUE: Duration = Duration::secs(2);

/// The default of `repl-backlog-ttl`.
const BACKLOG_TTL: Duration = Duration::secs(3_600);

/// A replica's state at its primary.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum ReplicaState {
    /// Waiting for a snapshot to start (`REPLICA_STATE_WAIT_BGSAVE_START`).
    WaitSave { since: Time },
    /// A snapshot is being written and sent (`REPLICA_STATE_WAIT_BGSAVE_END`).
    Saving {
        until: Time,
        snapshot: SnapshotId,
        target: SnapshotTarget,
    },
    /// The snapshot was sent, and the replica counts as online
    /// (`updateReplicasWaitingBgsave`, 8.0.1, replication.c:1731); the stream starts at the first
    /// acknowledgement (`repl_start_cmd_stream_on_ack`).
    WaitAck,
    /// `REPLICA_STATE_ONLINE`, with the stream.
    Online,
}

/// The way in which a snapshot reaches the replicas (`rdb_child_type`).
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum SnapshotTarget {
    /// It is written to the RDB file, and then sent.
    Disk,
    /// It is sent while it is written, and is short enough to be one message.
    Socket,
    /// It is sent while it is written, in parts.
    SocketInParts,
}

/// The properties in which replicas must agree to share a snapshot.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SnapshotFormat {
    /// `replicaRdbVersion` (9.1.2, replication.c:219)
    pub(super) rdb_version: u8,
    /// `REPLICA_REQ_RDB_CHANNEL`
    pub(super) is_dual_channel: bool,
}

/// A replica, as its primary sees it.
#[derive(Clone, Debug, Hash)]
pub(super) struct Replica {
    pub(super) slot: ConnSlot,
    pub(super) state: ReplicaState,
    /// The format of its snapshot, if it needs one.
    pub(super) format: SnapshotFormat,
    /// The announced address. A client that sends a bare PSYNC has none.
    pub(super) address: Option<Addr>,
    /// `repl_ack_off`
    pub(super) acked_offset: u64,
    /// `repl_ack_time`
    pub(super) acked_at: Time,
    /// The offset up to which the stream has been sent.
    pub(super) sent_offset: u64,
    /// The offset at which its stream started.
    pub(super) stream_start: u64,
    /// It was counted by the last `refreshGoodReplicasCount`.
    pub(super) is_good: bool,
}

impl Replica {
    /// `REPLICA_STATE_ONLINE`. In a dual-channel resync, a replica is in `REPLICA_STATE_BG_RDB_LOAD`
    /// until its first acknowledgement (`replconfCommand`, 8.0.1, replication.c:1260).
    pub(super) fn is_online(&self) -> bool {
        match self.state {
            ReplicaState::WaitSave { .. } | ReplicaState::Saving { .. } => false,
            ReplicaState::WaitAck => !self.format.is_dual_channel,
            ReplicaState::Online => true,
        }
    }

    /// Returns whether the replica is taken to read the stream as fast as it is sent.
    #[inline]
    pub(super) fn keeps_up_with_stream(&self, now: Time) -> bool {
        self.state == ReplicaState::Online && now.since(self.acked_at) <= ACK_OVERDUE
    }

    /// Returns the time of the replica's next state change that needs no input.
    pub(super) fn next_step(&self) -> Time {
        match self.state {
            // `serverCron` notices that the file is complete.
            ReplicaState::Saving {
                target: SnapshotTarget::Disk,
                ..
            } => Time::NEVER,
            ReplicaState::Saving { until, .. } => until,
            ReplicaState::WaitSave { .. } | ReplicaState::WaitAck | ReplicaState::Online => {
                Time::NEVER
            }
        }
    }
}

impl Server {
    /// Returns whether the replica that announced this address is online here.
    pub fn has_online(&self, replica: Addr) -> bool {
        let is = |one: &Replica| one.address == Some(replica) && one.is_online();
        self.replicas.iter().any(is)
    }

    /// `findReplica` (8.0.1, replication.c:4739) searches by the announced address.
    pub(super) fn find_replica(&self, address: Addr) -> Option<&Replica> {
        self.replicas
            .iter()
            .find(|replica| replica.address == Some(address))
    }

    /// Returns the number of replicas that have acknowledged `offset`.
    pub(super) fn count_acknowledged(&self, offset: u64) -> u32 {
        let reached = |replica: &&Replica| replica.is_online() && replica.acked_offset >= offset;
        self.replicas.iter().filter(reached).count() as u32
    }

    /// `refreshGoodReplicasCount` (8.0.1, replication.c:4207). It runs in `replicationCron`, when a
    /// replica comes online, and after `CONFIG SET`. An acknowledgement alone changes nothing.
    pub(super) fn refresh_good_replicas(&mut self, turn: &EventLoopTurn<'_>) {
        for replica in &mut self.replicas {
            let lag = self.clock.elapsed_whole_seconds(replica.acked_at, turn.now);
            replica.is_good = replica.is_online() && lag <= turn.config.min_replicas_max_lag;
        }
    }

    /// Returns whether `min-replicas-to-write` forbids writes (`checkGoodReplicasStatus`, 8.0.1,
    /// replication.c:4225).
    #[inline]
    pub(super) fn lacks_good_replicas(&self, config: &Config) -> bool {
        let good = || {
            self.replicas
                .iter()
                .filter(|replica| replica.is_good)
                .count()
        };
        config.min_replicas_to_write > 0
            && config.min_replicas_max_lag > Duration::ZERO
            && self.primary.is_none()
            && good() < config.min_replicas_to_write as usize
    }

    /// Frees the backlog of a primary that has had no replica for `repl-backlog-ttl`, and starts a
    /// new history (`replicationCron`, 8.0.1, replication.c:4627).
    fn expire_backlog(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.primary.is_some() || !self.replicas.is_empty() || self.backlog.is_missing() {
            self.backlog.unused_since = None;
            return;
        }
        let since = *self.backlog.unused_since.get_or_insert(turn.now);
        if self.clock.longer_than(BACKLOG_TTL, since, turn.now) {
            self.replid = self.new_replid();
            self.replid2 = None;
            self.backlog.forget();
            self.trace_role(turn);
        }
    }

    /// `REPLCONF ACK`, which gets no reply.
    pub(super) fn replconf_ack(
        &mut self,
        slot: ConnSlot,
        offset: u64,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if let Some(replica) = self
            .replicas
            .iter_mut()
            .find(|replica| replica.slot == slot)
        {
            replica.acked_offset = replica.acked_offset.max(offset);
            replica.acked_at = turn.now;
            self.clients[slot.0 as usize].output = OutputBufferUsage::default();
            if replica.state == ReplicaState::WaitAck {
                replica.state = ReplicaState::Online;
                if replica.format.is_dual_channel {
                    self.refresh_good_replicas(turn);
                }
                // `replicaStartCommandStream`
                if self.offset == 0 && turn.version.empty_stream == EmptyReplStreamRule::Ping {
                    self.propagate(ReplOp::Ping);
                }
            }
        }
    }

    /// Handles an empty line, which counts as a sign of life (`processInlineBuffer`, 8.0.1,
    /// networking.c).
    pub(super) fn replica_sent_newline(&mut self, slot: ConnSlot, turn: &EventLoopTurn<'_>) {
        if let Some(replica) = self
            .replicas
            .iter_mut()
            .find(|replica| replica.slot == slot)
        {
            replica.acked_at = turn.now;
        }
    }

    /// Removes a replica whose connection has closed.
    pub(super) fn replica_lost(&mut self, slot: ConnSlot) {
        self.replicas.retain(|replica| replica.slot != slot);
    }

    /// `disconnectReplicas` (8.0.1, networking.c:1480)
    pub(super) fn disconnect_replicas(&mut self) {
        let replicas = std::mem::take(&mut self.replicas);
        for replica in replicas {
            self.close_asap(replica.slot);
        }
    }

    /// `sendGetackToReplicas` (8.0.1, server.c:1571)
    pub(super) fn send_getack(&mut self) {
        self.getack_pending = false;
        if !self.replicas.is_empty() {
            self.propagate(ReplOp::GetAck);
        }
    }

    /// Sends each replica its unsent part of the stream, and trims the backlog. Entries that were
    /// queued before a demotion still drain.
    #[inline]
    pub(super) fn flush_replicas(&mut self, turn: &mut EventLoopTurn<'_>) {
        // Valkey checks the limits whenever the stream grows.
        if self.backlog.checked_offset != self.offset {
            self.backlog.checked_offset = self.offset;
            if !self
                .replicas
                .iter()
                .all(|replica| replica.keeps_up_with_stream(turn.now))
            {
                self.limit_replica_buffers(turn);
            }
        }
        let mut least = u64::MAX;
        for replica in &mut self.replicas {
            if replica.state == ReplicaState::Online && replica.sent_offset < self.offset {
                self.backlog.for_each_after(replica.sent_offset, |entry| {
                    turn.effects
                        .push(Effect::Send(replica.slot, Message::Stream(entry)));
                });
                replica.sent_offset = self.offset;
            }
            // `canFeedReplicaReplBuffer` (8.0.1, replication.c:287): a replica holds no part of the
            // backlog until its snapshot starts.
            if !matches!(replica.state, ReplicaState::WaitSave { .. }) {
                least = least.min(replica.sent_offset);
            }
        }
        self.backlog.trim(turn.backlog_size(), least);
    }

    /// The primary's part of `replicationCron`. It sends newlines or a part of the snapshot to the
    /// replicas that wait for one, and disconnects those that have been silent for `repl-timeout`.
    ///
    /// It also adds a PING to the stream every `repl-ping-replica-period` runs (8.0.1,
    /// replication.c:4543). Only a failover with TIMEOUT, or a cluster's manual failover,
    /// suppresses that.
    pub(super) fn replicas_cron(&mut self, turn: &mut EventLoopTurn<'_>) {
        let period = u64::from(turn.config.repl_ping_replica_period.max(1));
        let is_ping_due =
            self.replication_cron_loops.is_multiple_of(period) && !self.replicas.is_empty();
        if is_ping_due && !self.suppresses_replica_pings(turn) {
            self.propagate(ReplOp::Ping);
        }

        let timeout = turn.config.repl_timeout;
        let mut silent = Vec::new();
        for replica in &self.replicas {
            match replica.state {
                ReplicaState::WaitSave { .. }
                | ReplicaState::Saving {
                    target: SnapshotTarget::Disk,
                    ..
                } => {
                    let newline = Message::Reply {
                        tag: RequestTag::own(0),
                        reply: Reply::NewLine,
                    };
                    turn.effects.push(Effect::Send(replica.slot, newline));
                }
                ReplicaState::Saving {
                    target: SnapshotTarget::SocketInParts,
                    snapshot,
                    ..
                } => {
                    let part = Message::Snapshot(snapshot.partial_id());
                    turn.effects.push(Effect::Send(replica.slot, part));
                }
                ReplicaState::Online | ReplicaState::WaitAck => {
                    if (self.clock).longer_than(timeout, replica.acked_at, turn.now) {
                        silent.push(replica.slot);
                    }
                }
                ReplicaState::Saving { .. } => {}
            }
        }

        for slot in silent {
            self.replicas.retain(|replica| replica.slot != slot);
            self.close_asap(slot);
        }

        self.expire_backlog(turn);
        self.start_pending_snapshot(turn);
        self.refresh_good_replicas(turn);
    }

    /// Returns whether a failover keeps the periodic PING out of the stream.
    ///
    /// PINGs that are as frequent as ACKs can keep a replica from ever catching up. Cluster mode
    /// suppresses them, and so does demote-when-connected.
    fn suppresses_replica_pings(&self, turn: &EventLoopTurn<'_>) -> bool {
        let waits_connected = match turn.version.demotion {
            DemotionTiming::BeforeDialling => false,
            DemotionTiming::WhenConnected => self.failover.state == FailoverState::WaitForSync,
        };
        let failover_suppresses = self.failover.end.is_some()
            || waits_connected
            || self
                .cluster
                .as_ref()
                .is_some_and(|cluster| cluster.manual_failover_runs());
        failover_suppresses && self.pause.replicas()
    }
}
