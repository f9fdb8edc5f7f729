//! `MIGRATE` and `RESTORE-ASKING` (`migrateCommand` and `restoreCommand`, 8.0.1, cluster.c:411 and
//! 196).
//!
//! `MIGRATE` talks to its target synchronously. Until the last reply has arrived or the timeout has
//! passed, the node runs no timer and reads no other socket, including those of the cluster bus.
//!
//! The model sends neither `AUTH` nor `SELECT`, and has `MIGRATE` only in a cluster and outside
//! transactions and scripts. A key takes no time to serialize, whatever its size.

use super::interface::group_by_socket;
use super::{ConnSlot, Effect, EventLoopTurn, Input, PrimaryLinkId, Server};
use crate::valkey::{
    AddressBook, Command, ErrorKind, KeyDumpId, Message, MigrateArguments, MigrateError, NodeId,
    ReplOp, Reply, RequestTag, StoredValue, WriteId,
};
use rebound_engine::{Duration, Time};

/// `MIGRATE_SOCKET_CACHE_TTL`
const SOCKET_CACHE_TTL: Duration = Duration::secs(10);

/// The timeout for an argument of zero.
const DEFAULT_TIMEOUT: Duration = Duration::secs(1);

/// The first link ID of `MIGRATE`. The link to a primary counts from zero.
const FIRST_LINK: u32 = 1 << 31;

/// The state of `MIGRATE` in one process.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct MigrateState {
    /// The command that blocks the event loop.
    transfer: Option<Box<KeyTransfer>>,
    /// `true` from the start of a transfer until the node reads its other sockets again.
    pub(super) holds_input: bool,
    /// The number of queued inputs that are known not to concern the transfer.
    pub(super) skipped_inputs: usize,
    /// `migrate_cached_sockets`
    sockets: Vec<CachedSocket>,
    /// The number of connections opened.
    dials: u32,
    last_error: Option<MigrateError>,
}

impl MigrateState {
    /// Returns whether a `MIGRATE` blocks the event loop.
    #[inline]
    pub(super) fn is_blocking(&self) -> bool {
        self.transfer.is_some()
    }

    /// Returns the time of the next turn while input is held: the timeout, or else at once.
    pub(super) fn next_wake(&self) -> Time {
        self.transfer
            .as_ref()
            .map_or(Time::ZERO, |transfer| transfer.until)
    }

    /// Returns whether an outgoing connection is one of `MIGRATE`.
    pub(super) fn owns(link: PrimaryLinkId) -> bool {
        link.0 >= FIRST_LINK
    }

    /// Forgets a cached connection that the target has closed.
    pub(super) fn forget_socket(&mut self, link: PrimaryLinkId) {
        self.sockets.retain(|socket| socket.link != link);
    }

    /// `migrateCloseTimedoutSockets` (8.0.1, cluster.c:385)
    pub(super) fn close_idle_sockets(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.sockets.retain(|socket| {
            let is_idle = turn.now.since(socket.used_at) > SOCKET_CACHE_TTL;
            if is_idle {
                turn.effects.push(Effect::LinkClose(socket.link));
            }
            !is_idle
        });
    }
}

/// An open connection to a target.
#[derive(Copy, Clone, Debug, Hash)]
struct CachedSocket {
    target: NodeId,
    link: PrimaryLinkId,
    used_at: Time,
}

/// A `MIGRATE` in progress.
#[derive(Clone, Debug, Hash)]
struct KeyTransfer {
    client: ConnSlot,
    tag: RequestTag,
    arguments: MigrateArguments,
    /// The keys that existed.
    keys: Vec<u32>,
    /// The number of keys for which the target has replied.
    replies: usize,
    link: PrimaryLinkId,
    is_connected: bool,
    /// The end of the wait for the connection or for the next reply.
    until: Time,
    /// `true` until the command has been repeated on a new connection.
    may_retry: bool,
    /// The first error.
    error: Option<MigrateError>,
}

impl KeyTransfer {
    fn restart_timeout(&mut self, now: Time) {
        self.until = now
            + match self.arguments.timeout_ms {
                0 => DEFAULT_TIMEOUT,
                ms => Duration::millis(ms.into()),
            };
    }
}

impl Server {
    /// Returns the reason for the latest `MIGRATE` whose reply was [`ErrorKind::Other`].
    pub fn migrate_error(&self) -> Option<MigrateError> {
        self.migrate.last_error
    }

    /// `MIGRATE`. Returns `None` if it has begun to send keys, and so blocks the node.
    #[cold]
    pub(super) fn migrate_command(
        &mut self,
        client: ConnSlot,
        tag: RequestTag,
        arguments: MigrateArguments,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<Reply> {
        if self.cluster.is_none() {
            return Some(Reply::Error(ErrorKind::ClusterDisabled));
        }
        let mut keys = arguments.keys.resolve(turn.elements);
        keys.retain(|key| self.read(*key, turn) != StoredValue::Absent);
        if keys.is_empty() {
            return Some(Reply::Nil);
        }

        let mut transfer = Box::new(KeyTransfer {
            client,
            tag,
            arguments,
            keys,
            replies: 0,
            link: PrimaryLinkId::default(),
            is_connected: false,
            until: turn.now,
            may_retry: true,
            error: None,
        });
        self.connect_to_target(&mut transfer, turn);
        self.migrate.transfer = Some(transfer);
        self.migrate.holds_input = true;
        self.migrate.skipped_inputs = 0;
        None
    }

    /// `migrateGetSocket` (8.0.1, cluster.c:322). With a cached connection, the keys leave at once.
    fn connect_to_target(&mut self, transfer: &mut KeyTransfer, turn: &mut EventLoopTurn<'_>) {
        let target = transfer.arguments.target;
        let mut sockets = self.migrate.sockets.iter_mut();
        if let Some(socket) = sockets.find(|socket| socket.target == target) {
            socket.used_at = turn.now;
            transfer.link = socket.link;
            return self.send_keys(transfer, turn);
        }

        transfer.link = PrimaryLinkId(FIRST_LINK | self.migrate.dials);
        transfer.is_connected = false;
        transfer.restart_timeout(turn.now);
        self.migrate.dials = self.migrate.dials.wrapping_add(1);
        turn.effects
            .push(Effect::Dial(transfer.link, AddressBook::of(target)));
    }

    fn send_keys(&self, transfer: &mut KeyTransfer, turn: &mut EventLoopTurn<'_>) {
        transfer.is_connected = true;
        transfer.restart_timeout(turn.now);
        for &key in &transfer.keys {
            let restore = Message::internal_request(Command::RestoreAsking {
                key,
                dump: turn
                    .snapshots
                    .store_dump(self.data.dump(key), turn.version.base),
                replace: transfer.arguments.replace,
            });
            turn.effects.push(Effect::LinkSend(transfer.link, restore));
        }
    }

    /// Runs a turn of a node that holds its input, and returns its duration. Returns `None` if the
    /// transfer is over, so that an ordinary turn can read that input.
    #[cold]
    pub(super) fn turn_in_migrate(&mut self, turn: &mut EventLoopTurn<'_>) -> Option<Duration> {
        let Some(mut transfer) = self.migrate.transfer.take() else {
            self.migrate.holds_input = false;
            group_by_socket(&mut self.inbox);
            return None;
        };
        let before = self.stream_position();
        self.commands_this_turn = 0;

        let mut is_over = false;
        while !is_over && let Some(input) = self.take_link_input(transfer.link) {
            is_over = self.handle_target_input(&mut transfer, input, turn);
        }
        if !is_over && turn.now < transfer.until {
            self.migrate.transfer = Some(transfer);
            return Some(Duration::ZERO);
        }

        if !is_over {
            // A timeout is not retried. The target may have the keys, and the source keeps them.
            turn.effects.push(Effect::LinkClose(transfer.link));
            self.migrate.forget_socket(transfer.link);
            transfer.error.get_or_insert(if transfer.is_connected {
                MigrateError::Read
            } else {
                MigrateError::Connect
            });
        }
        self.finish_transfer(&transfer, turn);

        // The timers run before the node reads the sockets that have waited.
        Some(self.finish_turn(before, turn))
    }

    /// Removes the oldest queued input of an outgoing connection.
    fn take_link_input(&mut self, link: PrimaryLinkId) -> Option<Input> {
        let is_of_link = |input: &Input| {
            matches!(*input, Input::LinkConnected(other)
                | Input::LinkFailed(other, _)
                | Input::LinkMessage(other, _)
                | Input::LinkClosed(other) if other == link)
        };
        let skipped = &mut self.migrate.skipped_inputs;
        let Some(position) = self.inbox[*skipped..].iter().position(is_of_link) else {
            *skipped = self.inbox.len();
            return None;
        };
        *skipped += position;
        Some(self.inbox.remove(*skipped))
    }

    /// Handles an event on the connection to the target, and returns whether it ends the transfer.
    fn handle_target_input(
        &mut self,
        transfer: &mut KeyTransfer,
        input: Input,
        turn: &mut EventLoopTurn<'_>,
    ) -> bool {
        match input {
            Input::LinkConnected(link) => {
                self.migrate.sockets.push(CachedSocket {
                    target: transfer.arguments.target,
                    link,
                    used_at: turn.now,
                });
                self.send_keys(transfer, turn);
                false
            }
            Input::LinkMessage(_, Message::Reply { reply, .. }) => {
                self.handle_restore_reply(transfer, reply, turn);
                transfer.replies == transfer.keys.len()
            }
            Input::LinkFailed(link, _) | Input::LinkClosed(link) => {
                self.migrate.forget_socket(link);
                // The command starts over once, unless the target has answered for a key.
                if transfer.replies == 0 && std::mem::take(&mut transfer.may_retry) {
                    self.connect_to_target(transfer, turn);
                    return false;
                }
                transfer.error.get_or_insert(if transfer.is_connected {
                    MigrateError::Read
                } else {
                    MigrateError::Write
                });
                true
            }
            Input::LinkMessage(..)
            | Input::Request(..)
            | Input::Closed(..)
            | Input::Bus(..)
            | Input::Terminate => false,
        }
    }

    /// Deletes a key that the target has accepted. An error leaves only its own key in place.
    fn handle_restore_reply(
        &mut self,
        transfer: &mut KeyTransfer,
        reply: Reply,
        turn: &EventLoopTurn<'_>,
    ) {
        let key = transfer.keys[transfer.replies];
        transfer.replies += 1;
        transfer.restart_timeout(turn.now);

        if reply == Reply::Error(ErrorKind::Other) {
            transfer.error.get_or_insert(MigrateError::BusyKey);
        } else if reply != Reply::Ok {
            transfer.error.get_or_insert(MigrateError::Target(reply));
        } else if !transfer.arguments.copy {
            self.delete_moved_key(key);
            self.clients[transfer.client.0 as usize].write_offset = self.offset;
        }
    }

    /// Deletes a key that now belongs to another shard, and propagates the deletion.
    pub(super) fn delete_moved_key(&mut self, key: u32) {
        let op = ReplOp::Del(key, WriteId::NONE);
        let deleted = self.data.apply(op);
        debug_assert!(deleted.is_ok(), "any kind of value can be deleted");
        self.touch_watched(op);
        self.propagate(op);
    }

    /// Answers the client, whose pipelined commands then run in `beforeSleep`.
    fn finish_transfer(&mut self, transfer: &KeyTransfer, turn: &mut EventLoopTurn<'_>) {
        self.migrate.skipped_inputs = 0;
        let mut reply = Reply::Ok;
        if let Some(error) = transfer.error {
            self.migrate.last_error = Some(error);
            reply = Reply::Error(ErrorKind::Other);
        }
        if let Some(call) = self.clients[transfer.client.0 as usize].blocked_call.take() {
            reply = self.finish_module_migrate(transfer.client, call, transfer.error, turn);
        }
        self.unblock(transfer.client, transfer.tag, reply, turn);
    }

    /// `RESTORE-ASKING`. Its error `-BUSYKEY` is [`ErrorKind::Other`].
    #[cold]
    pub(super) fn restore_command(
        &mut self,
        key: u32,
        dump: KeyDumpId,
        replace: bool,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        if !replace && self.read(key, turn) != StoredValue::Absent {
            return Reply::Error(ErrorKind::Other);
        }
        if !self.restore_key(key, dump, turn) {
            return Reply::Error(ErrorKind::RestoreVersion);
        }
        self.propagate(ReplOp::Restore(key, dump));

        // `dbAdd` serves the clients that have followed `-ASK` and wait for the key.
        if !self.blocked.is_empty() {
            self.ready_keys.push(key);
        }
        Reply::Ok
    }

    /// Stores a key that `MIGRATE` has sent to this node or to its primary, and returns whether its
    /// RDB version was accepted. A replica that refuses it only logs the error, and lacks the key.
    pub(super) fn restore_key(
        &mut self,
        key: u32,
        dump: KeyDumpId,
        turn: &EventLoopTurn<'_>,
    ) -> bool {
        let Some(payload) = turn.snapshots.load_dump(dump, turn.version.base) else {
            return false;
        };
        self.data.restore(key, payload);
        self.touch_watched(ReplOp::Restore(key, dump));
        true
    }
}
