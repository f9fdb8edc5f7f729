//! Execution of commands that have passed the checks of `processCommand`.

use super::client::BlockingOperation;
use super::keys::to_expiry_millis;
use super::loading::loading_error;
use super::{ConnSlot, Effect, EventLoopTurn, Server};
use crate::valkey::data::WrongType;
use crate::valkey::pause::{PausePurpose, PausedActions};
use crate::valkey::sentinel_messages::{EVENTS, HELLO};
use crate::valkey::{
    Command, CommandKind, ConfigSetting, ErrorKind, ErrorWording, InjectedDefect, Message,
    MessageId, Parameter, ReplOp, Reply, RequestTag, ServerEvent, StoredValue,
    WriteDuplicateStatus, WriteId, shard_channel_key,
};
use rebound_engine::Duration;

impl Server {
    /// Executes a command, replies, and serves the blocked clients whose keys it has made ready.
    #[inline(always)]
    #[expect(clippy::too_many_lines, reason = "one arm for each command")]
    pub(super) fn execute(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        command: &Command,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let reply = match *command {
            // The two most frequent commands bypass `call`, and so are compiled for their case.
            Command::Get(key) => Some(self.get(key, turn)),
            Command::Set(key, write) => Some(self.write(slot, ReplOp::Set(key, write), turn)),
            Command::Exec => self.exec(slot, tag, turn),
            Command::BlPop {
                key,
                timeout_ms,
                write,
            } => match self.read(key, turn) {
                StoredValue::Absent => {
                    return self.block_for_element(slot, tag, key, write, timeout_ms, turn);
                }
                StoredValue::List(_)
                | StoredValue::Text(_)
                | StoredValue::Number(_)
                | StoredValue::Stream(_) => Some(self.call(slot, *command, turn)),
            },
            // `xreadCommand` (8.0.1, t_stream.c) checks the key's type before it blocks.
            Command::XReadBlock { key, timeout_ms } => match self.read(key, turn) {
                StoredValue::Absent | StoredValue::Stream(_) => {
                    let until = blocking_deadline(turn, timeout_ms);
                    return self.block_client(slot, BlockingOperation::Stream { tag, key, until });
                }
                StoredValue::List(_) | StoredValue::Text(_) | StoredValue::Number(_) => {
                    Some(self.call(slot, *command, turn))
                }
            },
            // There is no reply if the process panics.
            Command::ClientUnblock(id, mode) => self.client_unblock(ConnSlot(id), mode, turn),
            Command::Wait {
                replicas,
                timeout_ms,
            } => self.wait(slot, tag, replicas, timeout_ms, turn),
            Command::Shutdown(options) => self.shutdown_command(slot, tag, options, turn),
            Command::ReplConfAck(offset) => {
                return self.replconf_ack(slot, offset.bytes(), turn);
            }
            Command::ReplNewline => return self.replica_sent_newline(slot, turn),
            Command::ForwardedFor { client, capa, hops } => {
                return self.set_origin(slot, client, capa, hops);
            }
            Command::ClusterSyncSlots(subcommand) => {
                self.sync_slots_command(slot, subcommand, turn)
            }
            Command::Psync {
                replid,
                offset,
                failover,
                epoch,
            } => self.sync_command(slot, tag, (replid, offset.bytes()), failover, epoch, turn),
            Command::Module(_, call) => self.execute_in_module(slot, tag, call, turn),
            Command::Migrate(arguments) => self.migrate_command(slot, tag, arguments, turn),
            Command::ClusterSetSlot(hash_slot, state) => {
                self.replicate_and_set_slot(slot, tag, hash_slot, state, turn)
            }
            Command::MGet(..)
            | Command::Incr(..)
            | Command::Del(..)
            | Command::LPush(..)
            | Command::Multi
            | Command::Discard
            | Command::Subscribe(_)
            | Command::Publish(_)
            | Command::Hello(_)
            | Command::Sentinel(_)
            | Command::Ping
            | Command::Info
            | Command::Role
            | Command::ClientCapa
            | Command::ClientPause(..)
            | Command::ClientUnpause
            | Command::ClientKill(_)
            | Command::ConfigRewrite
            | Command::ConfigSet(_)
            | Command::ReadOnly
            | Command::ReadWrite
            | Command::Failover { .. }
            | Command::FailoverAbort
            | Command::FailoverMalformed(_)
            | Command::ReplicaOf(_)
            | Command::ReplConfAddress(_)
            | Command::ReplConfCapa
            | Command::ReplConfVersion
            | Command::ReplConfRdbVersion(_)
            | Command::Asking
            | Command::ClusterSlots
            | Command::ClusterNodes
            | Command::ClusterShards
            | Command::ShutdownAbort
            | Command::ClusterFailover(_)
            | Command::RestoreAsking { .. }
            | Command::ClusterGetKeysInSlot(..)
            | Command::ClusterCountKeysInSlot(_)
            | Command::ClusterMigrateSlots(..)
            | Command::ClusterCancelSlotMigrations
            | Command::ClusterBumpEpoch
            | Command::ClusterPeer(..)
            | Command::Script(..)
            | Command::RPush(..)
            | Command::XAdd(..)
            | Command::XRead(_)
            | Command::PfCount(_)
            | Command::ObjectEncoding(_)
            | Command::PExpire(..)
            | Command::DbSize
            | Command::Scan
            | Command::Keys
            | Command::FlushAll(_)
            | Command::Watch(_)
            | Command::Unwatch
            | Command::Reset
            | Command::ClientCapaUnknown
            | Command::ClientCapaBare
            | Command::Auth
            | Command::ReplConfCapaDualChannel => Some(self.call(slot, *command, turn)),
        };

        let Some(reply) = reply else { return };
        self.reply(slot, tag, reply, turn);
        if !self.ready_keys.is_empty() {
            self.handle_clients_blocked_on_keys(turn);
        }
    }

    /// `call`: executes a command that does not block.
    #[expect(clippy::too_many_lines, reason = "one arm for each command")]
    pub(super) fn call(
        &mut self,
        slot: ConnSlot,
        command: Command,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        match command {
            Command::Get(key) => self.get(key, turn),
            Command::MGet(key, more) => self.mget(key, more, turn),
            Command::Module(_, call) => self.call_in_module(slot, call, turn),
            Command::Set(key, write) => self.write(slot, ReplOp::Set(key, write), turn),
            Command::Incr(key, write) => self.write(slot, ReplOp::Incr(key, write), turn),
            Command::Del(key, write) => self.del(slot, key, write, turn),
            Command::LPush(key, write) => self.write(slot, ReplOp::LPush(key, write), turn),
            Command::RPush(key, write) => self.write(slot, ReplOp::RPush(key, write), turn),
            Command::XAdd(key, write) => self.write(slot, ReplOp::XAdd(key, write), turn),
            Command::FlushAll(write) => self.write(slot, ReplOp::FlushAll(write), turn),
            Command::PExpire(key, ms) => {
                if self.read(key, turn) == StoredValue::Absent {
                    return Reply::Int(0);
                }
                let at = to_expiry_millis(turn.now).saturating_add(ms);
                self.write(slot, ReplOp::ExpireAt(key, at), turn)
            }
            Command::Script(script, key) => self.run_script(slot, script, key, turn),
            Command::XRead(key) => self.xread(key, turn),
            Command::PfCount(key) => self.pfcount(key, turn),
            Command::ObjectEncoding(key) => self.object_encoding(key, turn),
            Command::DbSize => Reply::Int(self.data.keys().count() as u32),
            Command::Keys => Reply::Array(self.count_live_keys(turn)),
            Command::Scan => Reply::Array(2), // The cursor, and the keys.
            Command::Watch(key) => self.watch(slot, key),
            Command::Unwatch => {
                self.unwatch(slot);
                Reply::Ok
            }
            Command::Reset => self.reset_connection(slot),
            Command::BlPop { key, write, .. } => self.pop_at_once(slot, key, write, turn),
            Command::Multi => {
                let client = &mut self.clients[slot.0 as usize];
                if client.in_multi {
                    return Reply::Error(ErrorKind::NestedMulti);
                }
                client.in_multi = true;
                Reply::Ok
            }
            Command::Discard => {
                let client = &mut self.clients[slot.0 as usize];
                if !client.in_multi {
                    return Reply::Error(ErrorKind::DiscardWithoutMulti);
                }
                self.discard_transaction(slot);
                Reply::Ok
            }
            Command::Subscribe(channel) => {
                let new = self.subscribers.add(slot, channel);
                self.clients[slot.0 as usize].subscriptions += u32::from(new);
                Reply::Subscribed
            }
            Command::Publish(channel) => self.publish_command(slot, channel, turn),
            // A Sentinel's PUBLISH on `__sentinel__:hello`.
            Command::Hello(hello) => {
                self.publish_and_propagate(HELLO, MessageId::of_hello(hello), turn)
            }
            Command::Sentinel(_) => Reply::Error(ErrorKind::UnknownCommand),
            Command::Ping => Reply::Pong,
            Command::Info | Command::Role => self.info(turn),
            Command::ClientCapa | Command::ClientCapaUnknown | Command::ClientCapaBare
                if !turn.version.capa =>
            {
                Reply::Error(unknown_capa(turn.version.wording))
            }
            Command::ClientCapaBare => Reply::Error(ErrorKind::CapaArity),
            // `clientCommand` (8.0.1, networking.c:4017) ignores unknown capabilities.
            Command::ClientCapaUnknown | Command::ReplConfVersion => Reply::Ok,
            Command::ClientCapa => {
                self.clients[slot.0 as usize].capa = true;
                Reply::Ok
            }
            Command::ClientPause(kind, ms) => {
                let duration = Duration::millis(u64::from(ms));
                let release =
                    self.pause
                        .pause_by_client(turn.now, duration, PausedActions::of(kind));
                self.release(release, turn);
                Reply::Ok
            }
            Command::ClientUnpause => {
                self.unpause(PausePurpose::ByClientCommand, turn);
                Reply::Ok
            }
            Command::ClientKill(kind) => Reply::Int(self.client_kill(slot, kind, turn)),
            Command::ConfigRewrite => {
                self.config_rewrite(turn);
                Reply::Ok
            }
            Command::ConfigSet(setting) if !setting.has_shutdown_options_of(turn.version) => {
                Reply::Error(ErrorKind::Other)
            }
            Command::ConfigSet(setting) => self.config_set(setting, turn),
            Command::ReadOnly | Command::ReadWrite => {
                // Outside a cluster, these commands came with `CLIENT CAPA redirect` (8.0).
                if !turn.version.capa && self.cluster.is_none() {
                    return Reply::Error(ErrorKind::ClusterDisabled);
                }
                self.clients[slot.0 as usize].readonly = command.kind() == CommandKind::ReadOnly;
                Reply::Ok
            }
            Command::Failover { .. } | Command::FailoverAbort | Command::FailoverMalformed(_)
                if self.cluster.is_some() =>
            {
                Reply::Error(ErrorKind::FailoverInCluster)
            }
            Command::ReplicaOf(_) if self.cluster.is_some() => {
                Reply::Error(ErrorKind::ReplicaOfInCluster)
            }
            Command::Failover {
                to,
                force,
                timeout_ms,
            } => self.failover_command(to, force, timeout_ms, turn),
            Command::FailoverAbort => self.failover_abort_command(turn),
            Command::FailoverMalformed(error) => Reply::Error(error),
            Command::ReplicaOf(primary) => self.replicaof_command(primary, turn),
            Command::ReplConfAddress(address) => {
                self.clients[slot.0 as usize].announced_addr = Some(address);
                Reply::Ok
            }
            Command::ReplConfCapa => {
                if self.primary.is_some() && turn.has_defect(InjectedDefect::PromotedBeforeAsked) {
                    self.replication_unset_primary(turn);
                }
                Reply::Ok
            }
            Command::ReplConfCapaDualChannel => {
                self.clients[slot.0 as usize].dual_channel = true;
                Reply::Ok
            }
            Command::ReplConfRdbVersion(version) => {
                let client = &mut self.clients[slot.0 as usize];
                client.has_sent_version = true;
                client.has_same_rdb_version = version == turn.version.base.rdb_version();
                Reply::Ok
            }
            // `authCommand` (8.0.1, acl.c)
            Command::Auth if !turn.config.requirepass => {
                Reply::Error(ErrorKind::AuthWithoutPassword)
            }
            Command::Auth => {
                self.clients[slot.0 as usize].authenticated = true;
                Reply::Ok
            }
            Command::Asking => self.asking_command(slot),
            Command::ClusterShards if self.lacks_shards(turn) => {
                Reply::Error(ErrorKind::UnknownShards)
            }
            Command::ClusterSlots | Command::ClusterNodes | Command::ClusterShards => {
                self.cluster_slots_command(turn)
            }
            Command::ClusterFailover(mode) => self.cluster_failover_command(mode, turn),
            Command::ClusterSetSlot(hash_slot, state) => {
                self.set_slot_in_transaction(hash_slot, state, turn)
            }
            Command::RestoreAsking { key, dump, replace } => {
                self.restore_command(key, dump, replace, turn)
            }
            Command::ClusterGetKeysInSlot(hash_slot, count) => {
                self.get_keys_in_slot_command(hash_slot, count, turn)
            }
            Command::ClusterCountKeysInSlot(hash_slot) => {
                self.count_keys_in_slot_command(hash_slot)
            }
            // The model cannot suspend a transaction while it waits for the target.
            Command::Migrate(_) => Reply::Error(ErrorKind::NotInTransaction),
            Command::ClusterMigrateSlots(slots, to) => self.migrate_slots_command(slots, to, turn),
            Command::ClusterCancelSlotMigrations => self.cancel_slot_migrations_command(turn),
            Command::ClusterBumpEpoch => self.cluster_bumpepoch_command(turn),
            Command::ClusterPeer(subcommand, peer) => {
                self.cluster_peer_command(subcommand, peer, turn)
            }
            // WAIT and XREAD do not block inside a transaction. `execute` handles the other cases.
            Command::Wait { .. } => Reply::Int(self.count_acknowledged(self.offset)),
            Command::XReadBlock { key, .. } => match self.read(key, turn) {
                StoredValue::Absent | StoredValue::Stream(_) => Reply::Nil,
                StoredValue::List(_) | StoredValue::Text(_) | StoredValue::Number(_) => {
                    Reply::Error(ErrorKind::WrongType)
                }
            },
            Command::ClientUnblock(id, reason) => self
                .client_unblock(ConnSlot(id), reason, turn)
                .unwrap_or(Reply::Nil),
            Command::ShutdownAbort => self.shutdown_abort_command(turn),
            Command::Psync { .. } => Reply::Error(ErrorKind::PsyncPendingOutput),
            Command::ClusterSyncSlots(_)
            | Command::Exec
            | Command::Shutdown(_)
            | Command::ReplNewline
            | Command::ForwardedFor { .. }
            | Command::ReplConfAck(_) => unreachable!("answered by execute"),
        }
    }

    /// `configSetCommand` (8.0.1, config.c)
    fn config_set(&mut self, setting: ConfigSetting, turn: &mut EventLoopTurn<'_>) -> Reply {
        // `lookupConfig` (8.0.1, config.c) does not know this parameter before 8.1.
        if setting.parameter == Parameter::ClusterManualFailoverTimeout
            && !turn.version.cluster.manual_timeout_option
        {
            return Reply::Error(ErrorKind::Other);
        }
        if self.loading.is_some() && setting.parameter.is_denied_while_loading() {
            return Reply::Error(loading_error(turn.version.wording));
        }
        if setting.is_if_empty() && !turn.version.cluster.no_failover_if_empty {
            return Reply::Error(ErrorKind::Other);
        }
        let before = (turn.config.appendonly, turn.config.appendfsync);
        setting.apply(turn.config);
        self.append_only_changed(before, turn.config);
        if matches!(
            setting.parameter,
            Parameter::MinReplicasToWrite | Parameter::MinReplicasMaxLag
        ) {
            self.refresh_good_replicas(turn);
        }
        Reply::Ok
    }

    /// Returns whether this is a cluster node without `CLUSTER SHARDS` (6.2).
    fn lacks_shards(&self, turn: &EventLoopTurn<'_>) -> bool {
        self.cluster.is_some() && !turn.version.redis.cluster_hostnames
    }

    /// Executes a write and propagates it to the replicas. An expired key is removed first.
    #[inline(always)]
    pub(super) fn write(
        &mut self,
        slot: ConnSlot,
        op: ReplOp,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        if let Some(key) = op.key() {
            self.expire_if_needed(key, turn);
        }

        match self.data.apply(op) {
            Err(WrongType) => return Reply::Error(ErrorKind::WrongType),
            Ok(WriteDuplicateStatus::Again { changed }) => {
                self.trace_repeated(slot, op.write(), changed, turn)
            }
            Ok(WriteDuplicateStatus::First) => {}
        }

        self.touch_watched(op);
        if let ReplOp::FlushAll(_) = op {
            self.reset_rdb_file(turn);
        }
        if !turn.has_defect(InjectedDefect::WritesNotReplicated) {
            self.propagate(op);
        }
        self.clients[slot.0 as usize].write_offset = self.offset;

        match op {
            ReplOp::Set(..) => Reply::Ok,
            ReplOp::Incr(key, _) => match self.data.get(key) {
                StoredValue::Number(number) => Reply::Int(number),
                StoredValue::Absent
                | StoredValue::Text(_)
                | StoredValue::List(_)
                | StoredValue::Stream(_) => Reply::Nil,
            },
            ReplOp::XAdd(key, write) => {
                if !self.blocked.is_empty() {
                    self.ready_keys.push(key);
                }
                Reply::Value(write)
            }
            ReplOp::FlushAll(_) => {
                self.flushed_during_migration(turn);
                Reply::Ok
            }
            ReplOp::LPush(key, _) | ReplOp::RPush(key, _) => {
                if !self.blocked.is_empty() {
                    self.ready_keys.push(key);
                }
                Reply::Int(self.data.list_len(key) as u32)
            }
            ReplOp::Del(..)
            | ReplOp::LPop(..)
            | ReplOp::Ping
            | ReplOp::GetAck
            | ReplOp::Publish(..)
            | ReplOp::HandOver(_)
            | ReplOp::HandOverOff
            | ReplOp::TakeOver(_)
            | ReplOp::ImportBegins(_)
            | ReplOp::Import(..)
            | ReplOp::ImportEnds(_)
            | ReplOp::SetSlot(..)
            | ReplOp::Restore(..)
            | ReplOp::ExpireAt(..)
            | ReplOp::Expired(_) => Reply::Int(1),
        }
    }

    /// `replicationFeedReplicas` (8.0.1, replication.c:525). A replica forwards only its primary's
    /// stream, so a write that a writable replica accepts stays local.
    #[inline(always)]
    pub(super) fn propagate(&mut self, op: ReplOp) {
        self.saves.count(op);
        if self.primary.is_none() {
            self.offset += stream_bytes(op);
            if self.value_size > 0 && has_client_value(op) {
                self.offset += u64::from(self.value_size);
            }
            self.backlog.push(self.offset, op);
            if let Some(cluster) = &mut self.cluster {
                cluster.feed_slot_exports(op);
            }
        }
    }

    #[cold]
    pub(super) fn trace_repeated(
        &self,
        slot: ConnSlot,
        write: Option<WriteId>,
        changed: bool,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if let Some(peer) = self.clients[slot.0 as usize].peer
            && let Some(write) = write
        {
            let event = ServerEvent::Repeated {
                peer,
                write,
                changed,
            };
            turn.effects.push(Effect::Note(event));
        }
    }

    /// Returns the ID of the next message published here. IDs wrap after 2^24 messages per node.
    pub(super) fn next_message(&self) -> MessageId {
        MessageId(u32::from(self.node.0) << 24 | (self.published_count & 0xff_ffff))
    }

    /// `publishCommand`, pubsub.c
    fn publish_command(
        &mut self,
        slot: ConnSlot,
        channel: u32,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        let message = self.next_message();
        self.published_count += 1;
        if let Some(peer) = self.clients[slot.0 as usize].peer {
            turn.effects.push(Effect::Note(ServerEvent::Published {
                peer,
                channel,
                message,
            }));
        }
        self.publish_and_propagate(channel, message, turn)
    }

    /// Delivers a message to the local subscribers and propagates it: over the bus in a cluster,
    /// and otherwise to the replicas.
    fn publish_and_propagate(
        &mut self,
        channel: u32,
        message: MessageId,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        let receivers = self.publish(channel, message, turn);
        if self.cluster.is_some() {
            self.cluster_propagate_publish(channel, message, turn);
        } else {
            self.propagate(ReplOp::Publish(channel, message));
        }
        Reply::Int(receivers)
    }

    /// Delivers a message to the local subscribers, and returns their number
    /// (`pubsubPublishMessage`, 8.0.1). Subscriptions survive changes of role.
    pub(super) fn publish(
        &mut self,
        channel: u32,
        message: MessageId,
        turn: &mut EventLoopTurn<'_>,
    ) -> u32 {
        let mut receivers = 0;
        let first_effect = turn.effects.len();

        // `EVENTS` stands for `PSUBSCRIBE *`. Patterns do not match shard channels.
        let by_pattern =
            (self.subscribers.clients_of(EVENTS)).filter(|_| shard_channel_key(channel).is_none());
        for slot in self.subscribers.clients_of(channel).chain(by_pattern) {
            let message = Message::Reply {
                tag: RequestTag::PUSHED,
                reply: Reply::Published(message),
            };
            // The limit bounds the simulator's memory. A turn that exceeds it ends the run.
            if turn.effects.len() <= self.fan_out_limit {
                turn.effects.push(Effect::Send(slot, message));
            }
            receivers += 1;
        }

        if message.hello_id().is_none() {
            for index in first_effect..turn.effects.len() {
                if let Effect::Send(slot, _) = turn.effects[index] {
                    self.limit_subscriber_buffer(slot, turn);
                }
            }
        }
        receivers
    }

    /// `execCommand` runs the queued commands. A pause that one of them sets does not hold back the
    /// rest. Returns `None` if the process exits, since 6.2 allows `SHUTDOWN` in a transaction.
    fn exec(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<Reply> {
        let client = &mut self.clients[slot.0 as usize];
        if !client.in_multi {
            return Some(Reply::Error(ErrorKind::ExecWithoutMulti));
        }
        if client.dirty_exec && !turn.has_defect(InjectedDefect::IncompleteTransactionRuns) {
            self.discard_transaction(slot);
            return Some(Reply::Error(ErrorKind::ExecAbort));
        }
        if client.dirty_cas {
            self.discard_transaction(slot);
            return Some(Reply::Nil);
        }

        let mut queue = std::mem::take(&mut client.queue);
        self.discard_transaction(slot);
        let count = queue.len();
        for (_, command) in queue.drain(..) {
            if let Command::Shutdown(options) = command {
                self.shutdown_command(slot, tag, options, turn)?;
                continue;
            }
            self.call(slot, command, turn);
        }

        // The empty queue goes back, so that its memory is reused.
        self.clients[slot.0 as usize].queue = queue;
        Some(Reply::Array(count as u16))
    }

    /// Expires pauses, and releases postponed clients if the pause table allows it.
    pub(super) fn update_paused_actions(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.pause.is_empty() {
            return;
        }
        let release = self.pause.update(turn.now);
        self.release(release, turn);
    }
}

/// Returns the error of a server without `CLIENT CAPA`.
const fn unknown_capa(wording: ErrorWording) -> ErrorKind {
    match wording {
        ErrorWording::V6_2 => ErrorKind::UnknownCapaOrArity,
        ErrorWording::V7_2 | ErrorWording::V8 | ErrorWording::V9_0 | ErrorWording::V9_1 => {
            ErrorKind::UnknownCapa
        }
    }
}

/// Returns the deadline of a blocking command. A timeout of zero means none.
pub(super) fn blocking_deadline(turn: &EventLoopTurn<'_>, timeout_ms: u32) -> rebound_engine::Time {
    match timeout_ms {
        0 => rebound_engine::Time::NEVER,
        ms => turn.now + Duration::millis(u64::from(ms)),
    }
}

/// Returns whether `op` carries a value or message of a client, whose size is `value-size`.
fn has_client_value(op: ReplOp) -> bool {
    let has_value = matches!(
        op,
        ReplOp::Set(..)
            | ReplOp::LPush(..)
            | ReplOp::RPush(..)
            | ReplOp::XAdd(..)
            | ReplOp::Restore(..)
    );
    (has_value && op.write() != Some(WriteId::NONE))
        || matches!(op, ReplOp::Publish(_, message) if message.hello_id().is_none())
}

/// Returns the size of an operation in the replication stream, in bytes of RESP with short keys and
/// values. Recorded streams have 30 for `SET seed 3`, 37 for GETACK and 14 for PING.
///
/// No real server has the hand-over entries. They are sized as `REPLCONF HANDOVER` with a
/// three-letter host and a four-digit port, or with `NO ONE`.
pub(super) fn stream_bytes(op: ReplOp) -> u64 {
    match op {
        ReplOp::Ping => 14,
        ReplOp::GetAck => 37,
        ReplOp::Set(..) | ReplOp::LPush(..) | ReplOp::RPush(..) => 30,
        // With an id of 15 digits and the model's short names.
        ReplOp::XAdd(..) => 58,
        ReplOp::FlushAll(_) => 18,
        ReplOp::ExpireAt(..) => 46,
        ReplOp::Publish(..) => 34,
        ReplOp::HandOver(_) => 51,
        // `CLUSTER FAILOVER FORCE REPLICAID` with an id of forty digits.
        ReplOp::TakeOver(_) => 110,
        ReplOp::HandOverOff => 49,
        // With IDs of forty digits and slots of four. For the keys only the end marker is counted.
        ReplOp::ImportBegins(_) => 190,
        ReplOp::Import(..) => 56,
        ReplOp::ImportEnds(_) => 120,
        ReplOp::SetSlot(..) => 102,
        // `RESTORE-ASKING` with the payload of a short string.
        ReplOp::Restore(..) => 60,
        ReplOp::Incr(..) | ReplOp::Del(..) | ReplOp::LPop(..) | ReplOp::Expired(_) => 22,
    }
}
