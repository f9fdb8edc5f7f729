//! The replica's side of replication: changes of primary, the handshake, and the incoming stream
//! (`replicationSetPrimary`, `syncWithPrimary`, `replicaTryPartialResynchronization`).

use super::blocked::RoleChange;
use super::{Effect, LinkNo, Server, Turn};
use crate::valkey::address::{Addr, AddressBook};
use crate::valkey::behaviour::{DualChannelReply, Promotion, SnapshotReader};
use crate::valkey::command::Command;
use crate::valkey::defect::Defect;
use crate::valkey::error::ErrorKind;
use crate::valkey::message::{FailoverState, LinkState, Message, Reply};
use crate::valkey::note::FailoverEnd;
use crate::valkey::replication::{Offset, ReplId, SnapshotId};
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
        over: bool,
    },
    /// The replication stream is flowing.
    Connected,
}

/// The link to the primary.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct PrimaryLink {
    pub(super) number: LinkNo,
    pub(super) repl_state: ReplState,
    /// `repl_transfer_lastio`, and the last interaction once connected.
    pub(super) last_io: Time,
    /// `repl_down_since`, or `None` if the link has never been up.
    pub(super) down_since: Option<Time>,
    /// The node synced before time zero and still owes the ACK that ends a full resync
    /// (`readSyncBulkPayload`, 8.0.1, replication.c:2392). After a partial resync, the first ACK
    /// would wait for the next `replicationCron`.
    pub(super) first_ack_due: bool,
}

impl PrimaryLink {
    /// Resets the link when the process ends. The link number survives, so that events of old
    /// connections are recognised as stale.
    pub(super) fn forget(&mut self) {
        self.repl_state = ReplState::None;
        self.last_io = Time::ZERO;
        self.down_since = None;
        self.first_ack_due = false;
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
        turn: &mut Turn<'_>,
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
        turn: &mut Turn<'_>,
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
        turn: &mut Turn<'_>,
    ) {
        let was_primary = self.primary.is_none();
        self.primary = Some(primary);
        self.promoted_from = None;
        if was_primary {
            self.count_epoch(turn);
        }
        self.stop_holding(turn);
        self.role_changed_for_blocked_clients(change, turn);
        self.leave_replicas(turn);
        if was_primary {
            // `replicationCachePrimaryUsingMyself` (8.0.1, replication.c:4097)
            self.cached = Some((self.replid, self.offset));
        }
        self.trace_role(turn);
    }

    /// `replicationUnsetPrimary` (8.0.1, replication.c:3810): the node becomes a primary with a new
    /// replication ID, and disconnects its replicas so that they learn of it.
    pub(super) fn replication_unset_primary(&mut self, turn: &mut Turn<'_>) {
        self.primary = None;
        self.close_link(turn);
        self.held_stream.clear();
        self.loading = None;
        self.cached = None;
        self.shift_replication_id(turn);
        self.promoted_from = None;
        self.count_epoch(turn);
        self.disconnect_replicas();
        self.link.repl_state = ReplState::None;
        self.trace_role(turn);
        self.stop_holding(turn);
    }

    /// `shiftReplicationId` (8.0.1, replication.c:1836)
    fn shift_replication_id(&mut self, turn: &Turn<'_>) {
        if turn.has(Defect::ReplidKept) {
            return;
        }
        let is_kept = !turn.has(Defect::SecondReplidForgotten);
        self.replid2 = is_kept.then_some(self.replid);
        self.second_replid_offset = self.offset + 1;
        self.replid = self.new_replid();
    }

    pub(super) fn close_link(&mut self, turn: &mut Turn<'_>) {
        if self.link.is_dialled() {
            turn.effects.push(Effect::LinkClose(self.link.number));
        }
        self.link.repl_state = ReplState::None;
    }

    /// `connectWithPrimary` (8.0.1, replication.c:3680). A primary connects only to the target of
    /// its failover (demote-when-connected).
    pub(super) fn connect_with_primary(&mut self, turn: &mut Turn<'_>) {
        let Some(primary) = self.primary.or(self.failover.candidate()) else {
            return;
        };
        self.link.number.0 += 1;
        self.link.repl_state = ReplState::Connecting;
        self.link.last_io = turn.now;
        turn.effects.push(Effect::Dial(self.link.number, primary));
    }

    pub(super) fn send_primary(&mut self, command: Command, turn: &mut Turn<'_>) {
        let request = Message::own(command);
        turn.effects
            .push(Effect::LinkSend(self.link.number, request));
    }

    /// Starts the handshake with PING.
    pub(super) fn link_connected(&mut self, link: LinkNo, turn: &mut Turn<'_>) {
        if link != self.link.number || self.link.repl_state != ReplState::Connecting {
            return;
        }
        self.link.repl_state = ReplState::ReceivePing;
        self.link.last_io = turn.now;
        self.send_primary(Command::Ping, turn);
    }

    /// Handles a failed connection attempt.
    ///
    /// Under [`Promotion::Idempotent`] an old primary retries an unanswered PSYNC, unless the
    /// connection is refused. In that case the target's process has died, and its promotion is not
    /// persisted.
    pub(super) fn link_failed(&mut self, link: LinkNo, why: ConnectFailure, turn: &mut Turn<'_>) {
        let asked_in_vain = link == self.link.number
            && self.link.repl_state == ReplState::Connecting
            && self.failover.asked;
        self.link_lost(link, turn);
        match (why, turn.behaviour.promotion) {
            (ConnectFailure::Refused, Promotion::Idempotent) if asked_in_vain => {
                self.psync_failed(turn);
            }
            (
                ConnectFailure::Refused | ConnectFailure::TimedOut,
                Promotion::Idempotent | Promotion::Once,
            ) => {}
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
    pub(super) fn link_lost(&mut self, link: LinkNo, turn: &mut Turn<'_>) {
        if link != self.link.number || !self.link.is_dialled() {
            return;
        }
        let state = std::mem::replace(&mut self.link.repl_state, ReplState::Connect);
        match state {
            ReplState::None
            | ReplState::Connect
            | ReplState::Connecting
            | ReplState::ReceivePing
            | ReplState::ReceiveAuth
            | ReplState::ReceiveAddress
            | ReplState::ReceiveCapa(_)
            | ReplState::Ready => {
                if turn.has(Defect::NothingRetried) {
                    self.psync_failed(turn);
                }
            }
            ReplState::Transfer(..) => {
                match turn.behaviour.snapshot_reader {
                    SnapshotReader::EventLoop => self.connect_with_primary(turn),
                    SnapshotReader::Thread => {}
                }
                self.trace_role(turn);
            }
            ReplState::Received {
                replid,
                offset,
                snapshot,
                over: _,
            } => {
                self.link.repl_state = ReplState::Received {
                    replid,
                    offset,
                    snapshot,
                    over: true,
                };
            }
            ReplState::ReceivePsync => match turn.behaviour.promotion {
                Promotion::Once => self.psync_failed(turn),
                // The outcome is unknown, so the next `replicationCron` retries.
                Promotion::Idempotent => {}
            },
            ReplState::Connected => {
                self.cache_primary(turn);
                self.stop_holding(turn);
                self.connect_with_primary(turn);
                self.trace_role(turn);
            }
        }
    }

    /// Caches the replication ID and offset for a partial resync, as `freeClient` does. It caches
    /// nothing for a primary client that is blocked by a pause, so `PSYNC ? -1` follows (7.2.7,
    /// networking.c:1586; 8.0.1, networking.c:1675).
    fn cache_primary(&mut self, turn: &Turn<'_>) {
        let blocked = !self.held_stream.is_empty();
        let kept = !blocked && !turn.has(Defect::PlaceForgotten);
        self.cached = kept.then_some((self.replid, self.offset));
        self.held_stream.clear();
        self.link.down_since = Some(turn.now);
    }

    /// Closes the link to try again at the next `replicationCron`.
    fn retry_link(&mut self, turn: &mut Turn<'_>) {
        self.close_link(turn);
        self.link.repl_state = ReplState::Connect;
    }

    /// Handles a refused or interrupted PSYNC, which aborts a failover.
    fn psync_failed(&mut self, turn: &mut Turn<'_>) {
        if self.failover.state == FailoverState::InProgress {
            self.abort_failover(FailoverEnd::Rejected, turn);
        }
    }

    /// Handles a message from the primary.
    pub(super) fn link_message(&mut self, link: LinkNo, message: Message, turn: &mut Turn<'_>) {
        if link != self.link.number || !self.link.is_dialled() {
            return;
        }
        self.link.last_io = turn.now;
        match message {
            Message::Reply { reply, .. } => self.handshake_reply(reply, turn),
            Message::Stream(entry) => self.stream_arrives(entry, turn),
            Message::Snapshot(id) => self.snapshot_arrives(id, turn),
            Message::Bus(_) => unreachable!("the bus has links of its own"),
            Message::Request(_) | Message::Bytes { .. } => {}
        }
    }

    /// `syncWithPrimary` (8.0.1, replication.c:3333)
    fn handshake_reply(&mut self, reply: Reply, turn: &mut Turn<'_>) {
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
                self.send_primary(Command::ReplConfAddress(AddressBook::of(self.node)), turn);
            }
            ReplState::ReceiveAuth => {
                if matches!(reply, Reply::Error(_)) {
                    self.retry_link(turn);
                    return;
                }
                self.link.repl_state = ReplState::ReceiveAddress;
            }
            ReplState::ReceiveAddress => {
                let mut awaited = 1;
                let dual =
                    turn.behaviour.dual_channel && turn.config.dual_channel_replication_enabled;
                let capa = if dual {
                    Command::ReplConfCapaDualChannel
                } else {
                    Command::ReplConfCapa
                };
                self.send_primary(capa, turn);
                if turn.behaviour.replconf_version {
                    awaited += 1;
                    self.send_primary(Command::ReplConfVersion, turn);
                }
                self.link.repl_state = ReplState::ReceiveCapa(awaited);
            }
            ReplState::ReceiveCapa(awaited) => {
                if awaited > 1 {
                    self.link.repl_state = ReplState::ReceiveCapa(awaited - 1);
                    return;
                }
                if self.primary.is_none() {
                    // `update_failover_status` continues in this turn's `beforeSleep`.
                    self.link.repl_state = ReplState::Ready;
                    return;
                }
                self.send_psync(turn);
            }
            ReplState::ReceivePsync => self.psync_reply(reply, turn),
            ReplState::None
            | ReplState::Connect
            | ReplState::Connecting
            | ReplState::Ready
            | ReplState::Transfer(..)
            | ReplState::Received { .. }
            | ReplState::Connected => {}
        }
    }

    /// `PSYNC replid offset [FAILOVER]` (8.0.1, replication.c:3044)
    pub(super) fn send_psync(&mut self, turn: &mut Turn<'_>) {
        let failover = self.failover.state == FailoverState::InProgress;
        let (replid, offset) = match self.cached {
            Some((replid, offset)) => (Some(replid), offset + 1),
            None => (None, 0),
        };
        self.failover.asked |= failover;
        let epoch = self.told_epoch(turn);
        self.link.repl_state = ReplState::ReceivePsync;
        self.send_primary(
            Command::Psync {
                replid,
                offset: Offset::from(offset),
                failover,
                epoch,
            },
            turn,
        );
    }

    /// Handles the reply to PSYNC, which also decides a failover (8.0.1, replication.c:3564).
    fn psync_reply(&mut self, reply: Reply, turn: &mut Turn<'_>) {
        match reply {
            Reply::NewLine => {}
            Reply::Continue { replid, epoch } => {
                self.learn_epoch(epoch);
                if replid != self.replid {
                    // The cached primary's id becomes the second one, the new one is adopted, and
                    // the node's replicas must learn of it.
                    self.replid2 = Some(self.replid);
                    self.second_replid_offset = self.offset + 1;
                    self.replid = replid;
                    self.disconnect_replicas();
                }
                self.cached = None;
                if self.backlog.is_missing() {
                    // `replicaTryPartialResynchronization`
                    self.backlog.start_at(self.offset);
                }
                self.link.repl_state = ReplState::Connected;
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
                // Since 7.0 the node keeps its data, replicas and cached primary until
                // `load_snapshot`.
                self.learn_epoch(epoch);
                self.forget_history(turn);
                self.link.repl_state = ReplState::Transfer(replid, offset.bytes());
                self.trace_role(turn);
                self.failover_succeeded(turn);
            }
            // The snapshot follows.
            Reply::DualChannelSync => match turn.behaviour.dual_channel_reply {
                DualChannelReply::Refuses if self.failover.state == FailoverState::InProgress => {
                    self.retry_link(turn);
                    self.psync_failed(turn);
                }
                DualChannelReply::Refuses | DualChannelReply::Accepts => {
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

    fn failover_succeeded(&mut self, turn: &mut Turn<'_>) {
        if self.failover.state == FailoverState::InProgress {
            self.clear_failover_state(FailoverEnd::Success, turn);
        }
    }
}
