//! The replica's side of replication: changes of primary, the handshake, and the incoming stream
//! (`replicationSetPrimary`, `syncWithPrimary`, `replicaTryPartialResynchronization`).
//!
//! Reading a reply never blocks here, whereas half a line stalls a real server for up to 5 s.

use super::blocked::RoleChange;
use super::download::HeaderWait;
use super::{Effect, EventLoopTurn, PrimaryLinkId, Server};
use crate::valkey::{
    Addr, Command, ErrorKind, FailoverEnd, FailoverState, HandOverDualChannelRule, InjectedDefect,
    LinkState, Message, PromotionRetryRule, RdbDownloadMode, ReplId, ReplOffset, ReplOp,
    ReplStreamEntry, Reply, SnapshotId,
};
use rebound_engine::Time;
use rebound_net::ConnectFailure;

/// `repl_state`, reduced to the handshake steps that are observable from outside.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum ReplState {
    /// No primary.
    #[default]
    None,
    /// To be connected at the next `replicationCron`.
    Connect,
    /// The connection is being established.
    Connecting,
    /// PING was sent.
    ReceivePing,
    /// AUTH and `REPLCONF listening-port` were sent.
    ReceiveAuth,
    /// `REPLCONF listening-port` was sent. Valkey writes the next commands at once, but Nagle's
    /// algorithm holds their segment until the reply acknowledges the first.
    ReceiveAddress,
    /// The remaining REPLCONF commands were sent, and this many replies are outstanding.
    ReceiveCapa(u8),
    /// The handshake is complete up to PSYNC, and the node is still a primary
    /// (demote-when-connected).
    Ready,
    /// PSYNC was sent.
    ReceivePsync,
    /// A full resync to this replication ID and offset is in progress.
    Transfer(ReplId, u64),
    /// The snapshot has arrived. The connection is not read until it is loaded.
    Received {
        /// The snapshot's replication ID.
        replid: ReplId,
        /// The snapshot's replication offset.
        offset: u64,
        snapshot: SnapshotId,
        /// The connection has closed, which the node notices only after loading.
        closed: bool,
    },
    /// The replication stream is flowing.
    Connected,
}

/// The link to the primary.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct PrimaryLink {
    pub(super) number: PrimaryLinkId,
    pub(super) repl_state: ReplState,
    /// `repl_transfer_lastio`, and the last interaction once connected.
    pub(super) last_io: Time,
    /// `repl_down_since`, or `None` if the link has not been up since the node started or was
    /// promoted.
    pub(super) down_since: Option<Time>,
    /// The node synced before time zero and still owes the ACK that ends a full resync
    /// (`readSyncBulkPayload`, 8.0.1, replication.c:2392). After a partial resync, the first ACK
    /// would wait for the next `replicationCron`.
    pub(super) first_ack_due: bool,
    /// It applies only in [`ReplState::Transfer`].
    pub(super) header_wait: HeaderWait,
}

impl PrimaryLink {
    /// Resets the link when the process ends. The link number survives, so that events of old
    /// connections are recognised as stale.
    pub(super) fn forget(&mut self) {
        self.repl_state = ReplState::None;
        self.last_io = Time::ZERO;
        self.down_since = None;
        self.first_ack_due = false;
        self.header_wait = HeaderWait::Idle;
    }

    /// Returns whether the thread that downloads the snapshot has given up.
    pub(super) fn download_has_failed(&self) -> bool {
        matches!(self.repl_state, ReplState::Transfer(..)) && self.header_wait == HeaderWait::Failed
    }

    pub(super) fn state(&self) -> LinkState {
        match self.repl_state {
            ReplState::Connected => LinkState::Up,
            ReplState::Transfer(..) | ReplState::Received { .. } => LinkState::Sync,
            ReplState::None
            | ReplState::Connect
            | ReplState::Connecting
            | ReplState::ReceivePing
            | ReplState::ReceiveAuth
            | ReplState::ReceiveAddress
            | ReplState::ReceiveCapa(_)
            | ReplState::Ready
            | ReplState::ReceivePsync => LinkState::Down,
        }
    }

    /// Returns whether a connection is established or being established.
    fn is_dialled(&self) -> bool {
        !matches!(self.repl_state, ReplState::None | ReplState::Connect)
    }

    pub(super) fn in_handshake(&self) -> bool {
        self.is_dialled() && self.state() == LinkState::Down
    }
}

impl Server {
    /// `replicaofCommand` (8.0.1, replication.c:3885).
    pub(super) fn replicaof_command(
        &mut self,
        primary: Option<Addr>,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        if self.failover.state != FailoverState::NoFailover {
            return Reply::Error(ErrorKind::ReplicaOfFailingOver);
        }
        match primary {
            None if self.primary.is_some() => self.replication_unset_primary(turn),
            None => {}
            // "Already connected to specified primary"
            Some(primary) if self.primary == Some(primary) => {}
            Some(primary) => self.replication_set_primary(primary, RoleChange::ReplicaOf, turn),
        }
        Reply::Ok
    }

    /// `replicationSetPrimary` (8.0.1, replication.c:3754). The node keeps its replicas, its
    /// replication ID, its offset and its pauses.
    ///
    /// 8.0.1 disconnects blocked clients before it sets the new address, and 9.x afterwards. Only a
    /// redirect could reveal the difference.
    pub(super) fn replication_set_primary(
        &mut self,
        primary: Addr,
        change: RoleChange,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let was_primary = self.primary.is_none();
        if !was_primary && self.link.repl_state == ReplState::Connected {
            self.cache_primary(turn);
        }
        self.close_link(turn);
        self.become_replica(primary, change, turn);
        self.connect_with_primary(turn);
    }

    /// The part of `replicationSetPrimary` that does not touch the link.
    pub(super) fn become_replica(
        &mut self,
        primary: Addr,
        change: RoleChange,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let was_primary = self.primary.is_none();
        self.primary = Some(primary);
        self.has_handed_over = false;
        self.promoted_from = None;
        if was_primary {
            self.increment_epoch(turn);
        }
        self.stop_holding(turn);
        self.role_changed_for_blocked_clients(change, turn);
        if !turn.version.redis.history_is_kept {
            // 6.2 makes its replicas resync, including the target of a failover
            // (`replicationSetMaster`, 6.2.14, replication.c:2617). Since 7.0 they stay connected
            // until the new data are loaded (PR 9323).
            self.disconnect_replicas();
        }
        if was_primary {
            // `replicationCachePrimaryUsingMyself` (8.0.1, replication.c:4097)
            self.cached_primary = Some((self.replid, self.offset));
        }
        self.trace_role(turn);
    }

    /// `replicationUnsetPrimary` (8.0.1, replication.c:3810): the node becomes a primary with a new
    /// replication ID, and disconnects its replicas so that they learn of it.
    pub(super) fn replication_unset_primary(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.primary = None;
        self.has_handed_over = false;
        self.close_link(turn);
        self.held_stream.clear();
        self.loading = None;
        self.cached_primary = None;
        self.shift_replication_id(turn);
        self.promoted_from = None;
        self.increment_epoch(turn);
        self.disconnect_replicas();
        self.link.repl_state = ReplState::None;
        self.link.down_since = None;
        self.rewrite_after_promotion(turn);
        self.trace_role(turn);
        self.stop_holding(turn);
    }

    /// `shiftReplicationId` (8.0.1, replication.c:1836)
    fn shift_replication_id(&mut self, turn: &EventLoopTurn<'_>) {
        if turn.has_defect(InjectedDefect::ReplidKept) {
            return;
        }
        let is_kept = !turn.has_defect(InjectedDefect::SecondReplidForgotten);
        self.replid2 = is_kept.then_some(self.replid);
        self.second_replid_offset = self.offset + 1;
        self.replid = self.new_replid();
    }

    pub(super) fn close_link(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.abandon_socket_load(turn);
        if self.link.is_dialled() {
            turn.effects.push(Effect::LinkClose(self.link.number));
        }
        self.link.repl_state = ReplState::None;
    }

    /// `connectWithPrimary` (8.0.1, replication.c:3680). A primary connects only to the target of
    /// its failover (demote-when-connected).
    pub(super) fn connect_with_primary(&mut self, turn: &mut EventLoopTurn<'_>) {
        let Some(primary) = self.primary.or(self.failover.known_target()) else {
            return;
        };
        self.link.number.0 += 1;
        self.link.repl_state = ReplState::Connecting;
        self.link.header_wait = HeaderWait::Idle;
        self.link.last_io = turn.now;
        turn.effects.push(Effect::Dial(self.link.number, primary));
    }

    pub(super) fn send_primary(&mut self, command: Command, turn: &mut EventLoopTurn<'_>) {
        let request = Message::internal_request(command);
        turn.effects
            .push(Effect::LinkSend(self.link.number, request));
    }

    /// Starts the handshake with PING.
    pub(super) fn link_connected(&mut self, link: PrimaryLinkId, turn: &mut EventLoopTurn<'_>) {
        if link != self.link.number || self.link.repl_state != ReplState::Connecting {
            return;
        }
        self.link.repl_state = ReplState::ReceivePing;
        self.send_primary(Command::Ping, turn);
    }

    /// Handles a failed connection attempt.
    ///
    /// Under [`PromotionRetryRule::Idempotent`] an old primary retries an unanswered PSYNC, unless the
    /// connection is refused. In that case the target's process has died, and its promotion is not
    /// persisted.
    pub(super) fn link_failed(
        &mut self,
        link: PrimaryLinkId,
        why: ConnectFailure,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let psync_unanswered = link == self.link.number
            && self.link.repl_state == ReplState::Connecting
            && self.failover.psync_sent;
        self.link_lost(link, turn);
        let idempotent = turn.version.promotion == PromotionRetryRule::Idempotent;
        if psync_unanswered && idempotent && why == ConnectFailure::Refused {
            self.psync_failed(turn);
        }
    }

    /// Handles the failure or closure of the link.
    ///
    /// - Before PSYNC, the next `replicationCron` retries the handshake.
    /// - While waiting for the reply to PSYNC this is PSYNC_TRY_LATER, which aborts a failover
    ///   unless promotions are idempotent.
    /// - During a transfer the node reconnects at once (`cancelReplicationHandshake(1)`). A
    ///   download thread is polled only by `replicationCron`.
    /// - Once connected, `replicationHandlePrimaryDisconnection` (8.0.1, replication.c:3865)
    ///   reconnects at once.
    pub(super) fn link_lost(&mut self, link: PrimaryLinkId, turn: &mut EventLoopTurn<'_>) {
        if link != self.link.number || !self.link.is_dialled() {
            return;
        }

        let mut state = std::mem::replace(&mut self.link.repl_state, ReplState::Connect);
        match state {
            ReplState::None
            | ReplState::Connect
            | ReplState::Connecting
            | ReplState::ReceivePing
            | ReplState::ReceiveAuth
            | ReplState::ReceiveAddress
            | ReplState::ReceiveCapa(_)
            | ReplState::Ready => {
                if turn.has_defect(InjectedDefect::NothingRetried) {
                    self.psync_failed(turn);
                }
            }
            ReplState::Transfer(..) => {
                let was_loading = self.abandon_socket_load(turn);
                if was_loading || turn.version.snapshot_reader == RdbDownloadMode::EventLoop {
                    self.connect_with_primary(turn);
                }
                self.trace_role(turn);
            }
            ReplState::Received { ref mut closed, .. } => {
                // The node does not read the link while it loads, so `finish_loading` handles this.
                *closed = true;
                self.link.repl_state = state;
            }
            ReplState::ReceivePsync => match turn.version.promotion {
                PromotionRetryRule::Once => self.psync_failed(turn),
                // The outcome is unknown, so the next `replicationCron` retries.
                PromotionRetryRule::Idempotent => {}
            },
            ReplState::Connected => {
                self.cache_primary(turn);
                // Under the remedy target-holds, clients may be held for this primary's failover.
                self.stop_holding(turn);
                self.connect_with_primary(turn);
                self.trace_role(turn);
            }
        }
    }

    /// Caches the replication ID and offset for a partial resync, as `freeClient` does. It caches
    /// nothing for a primary client that is blocked by a pause, so `PSYNC ? -1` follows (7.2.7,
    /// networking.c:1586; 8.0.1, networking.c:1675).
    fn cache_primary(&mut self, turn: &EventLoopTurn<'_>) {
        let blocked = !self.held_stream.is_empty();
        let kept = !blocked && !turn.has_defect(InjectedDefect::PlaceForgotten);
        self.cached_primary = kept.then_some((self.replid, self.offset));
        self.held_stream.clear();
        self.link.down_since = Some(turn.now);
    }

    /// Closes the link to try again at the next `replicationCron`.
    fn retry_link(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.close_link(turn);
        self.link.repl_state = ReplState::Connect;
    }

    /// Handles a refused or interrupted PSYNC, which aborts a failover.
    fn psync_failed(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.failover.state == FailoverState::InProgress {
            self.abort_failover(FailoverEnd::Rejected, turn);
        }
    }

    /// Handles a message from the primary.
    pub(super) fn handle_link_message(
        &mut self,
        link: PrimaryLinkId,
        message: Message,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if link != self.link.number || !self.link.is_dialled() {
            return;
        }
        self.link.last_io = turn.now;
        match message {
            Message::Reply { reply, .. } => self.handle_handshake_reply(reply, turn),
            Message::Stream(entry) => self.receive_stream(entry, turn),
            Message::Snapshot(id) => self.receive_snapshot(id, turn),
            Message::Bus(_) => unreachable!("the bus has links of its own"),
            Message::Request(_) | Message::Bytes { .. } => {}
        }
    }

    /// `syncWithPrimary` (8.0.1, replication.c:3333): advances the handshake by one reply.
    fn handle_handshake_reply(&mut self, reply: Reply, turn: &mut EventLoopTurn<'_>) {
        match self.link.repl_state {
            ReplState::ReceivePing => {
                // -NOAUTH counts as a valid reply.
                if matches!(reply, Reply::Error(error) if error != ErrorKind::NoAuth) {
                    self.retry_link(turn);
                    return;
                }

                self.link.repl_state = ReplState::ReceiveAddress;
                if turn.config.primaryauth {
                    self.link.repl_state = ReplState::ReceiveAuth;
                    self.send_primary(Command::Auth, turn);
                }
                let my_address = turn.addresses.current(self.node);
                self.send_primary(Command::ReplConfAddress(my_address), turn);
            }
            ReplState::ReceiveAuth => {
                if matches!(reply, Reply::Error(_)) {
                    self.retry_link(turn);
                    return;
                }
                self.link.repl_state = ReplState::ReceiveAddress;
            }
            ReplState::ReceiveAddress => {
                // Valkey writes these commands with the previous one, but Nagle's algorithm holds
                // them back until its reply arrives.
                let mut outstanding = 1;
                let is_dual_channel =
                    turn.version.dual_channel && turn.config.dual_channel_replication_enabled;
                let capa = if is_dual_channel {
                    Command::ReplConfCapaDualChannel
                } else {
                    Command::ReplConfCapa
                };
                self.send_primary(capa, turn);

                if turn.version.replconf_version {
                    outstanding += 1;
                    let version = turn.version.base.rdb_version();
                    self.send_primary(Command::ReplConfRdbVersion(version), turn);
                }
                self.link.repl_state = ReplState::ReceiveCapa(outstanding);
            }
            ReplState::ReceiveCapa(outstanding) => {
                if outstanding > 1 {
                    self.link.repl_state = ReplState::ReceiveCapa(outstanding - 1);
                    return;
                }
                // Under the remedy demote-when-connected, the node is still a primary here.
                if self.primary.is_none() {
                    // `update_failover_status` continues in this turn's `beforeSleep`.
                    self.link.repl_state = ReplState::Ready;
                    return;
                }
                self.send_psync(turn);
            }
            ReplState::ReceivePsync => self.handle_psync_reply(reply, turn),
            ReplState::Transfer(..) => self.receive_newline(turn),
            ReplState::None
            | ReplState::Connect
            | ReplState::Connecting
            | ReplState::Ready
            | ReplState::Received { .. }
            | ReplState::Connected => {}
        }
    }

    /// `PSYNC replid offset [FAILOVER]` (8.0.1, replication.c:3044)
    pub(super) fn send_psync(&mut self, turn: &mut EventLoopTurn<'_>) {
        let failover = self.failover.state == FailoverState::InProgress;
        let (replid, offset) = match self.cached_primary {
            Some((replid, offset)) => (Some(replid), offset + 1),
            None => (None, 0),
        };
        self.failover.psync_sent |= failover;
        let epoch = self.advertised_epoch(turn);
        self.link.repl_state = ReplState::ReceivePsync;
        self.send_primary(
            Command::Psync {
                replid,
                offset: ReplOffset::from(offset),
                failover,
                epoch,
            },
            turn,
        );
    }

    /// Handles the reply to PSYNC, which also decides a failover (8.0.1, replication.c:3564).
    fn handle_psync_reply(&mut self, reply: Reply, turn: &mut EventLoopTurn<'_>) {
        match reply {
            Reply::NewLine => {}
            Reply::Continue { replid, epoch } => {
                // Only the remedy epoch-redirect sends an epoch.
                self.adopt_epoch(epoch);
                if replid != self.replid {
                    // The cached primary's id becomes the second one, the new one is adopted, and
                    // the node's replicas must learn of it.
                    self.replid2 = Some(self.replid);
                    self.second_replid_offset = self.offset + 1;
                    self.replid = replid;
                    self.disconnect_replicas();
                }

                self.cached_primary = None;
                if self.backlog.is_missing() {
                    // `replicaTryPartialResynchronization`
                    self.backlog.start_at(self.offset);
                }

                self.link.repl_state = ReplState::Connected;
                // A node that synced before time zero owes the ACK that ends a full resync.
                if std::mem::take(&mut self.link.first_ack_due) {
                    self.send_ack(turn);
                }
                self.trace_role(turn);
                self.failover_succeeded(turn);
            }
            Reply::FullResync {
                replid,
                offset,
                epoch,
            } => {
                self.adopt_epoch(epoch);
                // Since 7.0 the node keeps all of this until `load_snapshot`. 6.2 discards it now
                // (`slaveTryPartialResynchronization` and `syncWithMaster`, 6.2.14, replication.c),
                // so an interrupted transfer costs another full resync.
                if !turn.version.redis.history_is_kept {
                    self.cached_primary = None;
                    self.disconnect_replicas();
                    self.backlog.forget();
                }
                self.link.repl_state = ReplState::Transfer(replid, offset.bytes());
                self.trace_role(turn);
                self.failover_succeeded(turn);
            }
            // The snapshot follows.
            Reply::DualChannelSync => match turn.version.dual_channel_reply {
                // Before PR 2659 the old primary takes this for a refusal, although the target
                // has promoted itself.
                HandOverDualChannelRule::Refuses
                    if self.failover.state == FailoverState::InProgress =>
                {
                    self.retry_link(turn);
                    self.psync_failed(turn);
                }
                HandOverDualChannelRule::Refuses | HandOverDualChannelRule::Accepts => {
                    self.failover_succeeded(turn);
                }
            },
            Reply::Error(_) => {
                self.retry_link(turn);
                self.psync_failed(turn);
            }
            Reply::Ok
            | Reply::Pong
            | Reply::Queued
            | Reply::Nil
            | Reply::Int(_)
            | Reply::Value(_)
            | Reply::Array(_)
            | Reply::Elements(_)
            | Reply::Subscribed
            | Reply::Published(_)
            | Reply::Unsubscribed(_)
            | Reply::Redirect(_)
            | Reply::Topology(_)
            | Reply::Reset
            | Reply::ConfigEpoch { .. }
            | Reply::Encoding(_)
            | Reply::Sentinel(_)
            | Reply::Module(_)
            | Reply::Info { .. } => {
                unreachable!("PSYNC is never answered by {reply:?}")
            }
        }
    }

    fn failover_succeeded(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.failover.state == FailoverState::InProgress {
            self.clear_failover_state(FailoverEnd::Success, turn);
        }
    }

    /// Applies an entry from the primary, unless a pause of this node holds it back.
    pub(super) fn receive_stream(&mut self, entry: ReplStreamEntry, turn: &mut EventLoopTurn<'_>) {
        if self.link.repl_state != ReplState::Connected {
            return;
        }
        if !self.held_stream.is_empty() || self.stream_is_paused(entry.op) {
            self.held_stream.push_back(entry);
            return;
        }
        self.apply_stream(entry, turn);
    }

    /// Applies held-back entries, up to the first one that is still paused.
    pub(super) fn apply_held_stream(&mut self, turn: &mut EventLoopTurn<'_>) {
        while let Some(entry) = self.held_stream.front().copied() {
            if self.stream_is_paused(entry.op) {
                return;
            }
            self.held_stream.pop_front();
            if !turn.has_defect(InjectedDefect::PausedStreamLost) {
                self.apply_stream(entry, turn);
            }
        }
    }

    /// Executes a stream entry and forwards it unchanged to the node's own replicas.
    fn apply_stream(&mut self, entry: ReplStreamEntry, turn: &mut EventLoopTurn<'_>) {
        let end = entry.end.bytes();
        assert!(end > self.offset, "the stream has no repetitions");

        match entry.op {
            ReplOp::Ping
            | ReplOp::GetAck
            | ReplOp::HandOver(_)
            | ReplOp::HandOverOff
            | ReplOp::TakeOver(_)
            | ReplOp::SetSlot(..) => {}
            ReplOp::ImportBegins(_) | ReplOp::Import(..) | ReplOp::ImportEnds(_) => {
                self.apply_import(entry.op, turn);
            }
            ReplOp::Restore(key, dump) => {
                self.restore_key(key, dump, turn);
            }
            ReplOp::Publish(channel, message) => {
                self.publish(channel, message, turn);
            }
            ReplOp::Set(..)
            | ReplOp::Incr(..)
            | ReplOp::Del(..)
            | ReplOp::LPush(..)
            | ReplOp::LPop(..)
            | ReplOp::RPush(..)
            | ReplOp::XAdd(..)
            | ReplOp::FlushAll(_)
            | ReplOp::ExpireAt(..)
            | ReplOp::Expired(_) => {
                // On a writable replica the key may have another type, and then stays unchanged.
                let _ = self.data.apply(entry.op);
                if turn.has_defect(InjectedDefect::WritesReplicatedTwice) {
                    let _ = self.data.apply(entry.op);
                }
                self.touch_watched(entry.op);
                if let ReplOp::FlushAll(_) = entry.op {
                    self.reset_rdb_file(turn);
                }
            }
        }

        let previous_offset = self.offset;
        self.offset = end;
        self.backlog.push(end, entry.op);
        self.saves.count(entry.op);
        if turn.has_defect(InjectedDefect::AcknowledgedAtOnce) {
            self.send_ack(turn);
        }

        match entry.op {
            // `reploff` advances only after a command is processed (`commandProcessed`), and
            // `replicationSendAck` runs during GETACK. Recorded replicas accordingly replied with
            // the offset before GETACK, and acknowledged the rest a second later.
            ReplOp::GetAck => self.send_primary(Command::ReplConfAck(previous_offset.into()), turn),
            // The remedy target-holds announces and cancels a failover with these two entries.
            ReplOp::HandOver(target) => self.handle_failover_announcement(target, turn),
            ReplOp::HandOverOff => self.stop_holding(turn),
            // A cluster primary that shuts down asks one replica to take over (9.0).
            ReplOp::TakeOver(replica) => self.handle_takeover_request(replica, turn),
            ReplOp::SetSlot(slot, subcommand) => self.follow_setslot(slot, subcommand, turn),
            // A client can block in XREAD on a replica.
            ReplOp::XAdd(key, _) if !self.blocked.is_empty() => self.serve_stream(key, turn),
            ReplOp::Ping
            | ReplOp::Publish(..)
            | ReplOp::Set(..)
            | ReplOp::Incr(..)
            | ReplOp::Del(..)
            | ReplOp::LPush(..)
            | ReplOp::LPop(..)
            | ReplOp::RPush(..)
            | ReplOp::XAdd(..)
            | ReplOp::FlushAll(_)
            | ReplOp::ExpireAt(..)
            | ReplOp::Expired(_)
            | ReplOp::ImportBegins(_)
            | ReplOp::Import(..)
            | ReplOp::Restore(..)
            | ReplOp::ImportEnds(_) => {}
        }
    }

    /// `replicationSendAck` (8.0.1, replication.c:4003)
    pub(super) fn send_ack(&mut self, turn: &mut EventLoopTurn<'_>) {
        let offset = self.offset;
        self.send_primary(Command::ReplConfAck(offset.into()), turn);
    }
}
