//! An extension point for commands implemented outside the server, like Valkey's modules
//! (module.c).
//!
//! Modelled commands are numbers, but a real client sends arbitrary bytes. A module stores those
//! bytes and the values that they write. The server still handles gates, pauses, transactions,
//! blocking, expiry and replication. It sees a module's value as a string identified by its write.

use super::client::BlockingOperation;
use super::execute::blocking_deadline;
use super::keys::to_expiry_millis;
use super::{ClusterInfo, ConnSlot, EventLoopTurn, ReplicationInfo, Server};
use crate::valkey::sentinel_messages::EVENTS;
use crate::valkey::{
    Behaviour, ClusterSlotsEntry, ClusterSlotsReplyId, Command, CommandKind, Config, ErrorKind,
    ExternalRequestId, Gate, GateVerdict, KeyList, MessageId, MigrateError, NodeId, ReplOp, Reply,
    Request, RequestTag, StoredValue, WriteId,
};

/// An implementation of the commands of real clients.
pub trait ExternalCommandHandler {
    /// Returns the keys of a request, by which a cluster node routes it.
    fn keys(&self, call: ExternalRequestId) -> &[u32];

    /// Returns the error that rejects a request before the gates: an unknown name, a wrong arity,
    /// or missing authentication.
    fn refuses(
        &mut self,
        call: ExternalRequestId,
        node: &mut ExternalCommandContext<'_, '_>,
    ) -> Option<ErrorKind>;

    /// Executes a request that has passed the gates.
    fn call(
        &mut self,
        call: ExternalRequestId,
        node: &mut ExternalCommandContext<'_, '_>,
    ) -> ExternalCommandOutcome;
}

/// The result of a module command. It must be a reply unless the command [may
/// block](ExternalCommandContext::may_block).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExternalCommandOutcome {
    /// The command completed with this reply.
    Reply(Reply),
    /// The command blocks, and is called again when one of the keys is
    /// [ready](ExternalCommandContext::signal_ready).
    Block {
        /// The keys to wait for. There must be at least one.
        keys: Vec<u32>,
        /// The time after which the server replies nil, or zero for no limit.
        timeout_ms: u32,
    },
    /// The server executes this built-in command instead.
    Execute(Command),
}

/// The node and the connection on which a module's command runs (`ValkeyModuleCtx`).
pub struct ExternalCommandContext<'a, 't> {
    server: &'a mut Server,
    slot: ConnSlot,
    may_block: bool,
    migrate_result: Option<Result<(), MigrateError>>,
    turn: &'a mut EventLoopTurn<'t>,
}

impl ExternalCommandContext<'_, '_> {
    /// Returns the node and the connection.
    pub fn connection(&self) -> (NodeId, ConnSlot) {
        (self.server.node, self.slot)
    }

    /// Returns the server that runs the command.
    pub fn server(&self) -> &Server {
        self.server
    }

    /// Returns the server's version.
    pub fn behaviour(&self) -> &'static Behaviour {
        self.turn.version
    }

    /// Returns the server's configuration.
    pub fn config(&self) -> &Config {
        self.turn.config
    }

    /// Returns the milliseconds since the start of the run.
    pub fn now_ms(&self) -> u32 {
        to_expiry_millis(self.turn.now)
    }

    /// Returns whether the command may block, which it may not inside a transaction.
    pub fn may_block(&self) -> bool {
        self.may_block
    }

    /// Runs a non-blocking built-in command.
    pub fn call(&mut self, command: Command) -> Reply {
        self.server.call(self.slot, command, self.turn)
    }

    /// Returns the requests that `EXEC` would run.
    pub fn queued(&self) -> Vec<ExternalRequestId> {
        let queue = self.server.clients[self.slot.0 as usize].queue.iter();
        queue.filter_map(|(_, command)| command.call()).collect()
    }

    /// Returns the write that produced a key's value, unless the key is absent or has expired.
    pub fn read(&mut self, key: u32) -> Option<WriteId> {
        match self.server.read(key, self.turn) {
            StoredValue::Text(write) => Some(write),
            StoredValue::Absent
            | StoredValue::Number(_)
            | StoredValue::List(_)
            | StoredValue::Stream(_) => None,
        }
    }

    /// Applies a write and propagates it to the replicas.
    pub fn write(&mut self, op: ReplOp) {
        self.server.write(self.slot, op, self.turn);
    }

    /// Traces the repeated execution of a write that the dataset already contained.
    pub fn repeated(&mut self, write: WriteId, changed: bool) {
        (self.server).trace_repeated(self.slot, Some(write), changed, self.turn);
    }

    /// `signalKeyAsReady`: commands that wait for `key` are called again after this one.
    pub fn signal_ready(&mut self, key: u32) {
        self.server.ready_keys.push(key);
    }

    /// Returns whether the node is a stale replica, on which a script gets `-MASTERDOWN`.
    pub fn refuses_stale_data(&self) -> bool {
        self.server.refuses_stale_data(self.turn)
    }

    /// Checks whether a script without declared flags may write.
    ///
    /// # Errors
    /// Returns the error that the script gets.
    pub fn may_write_in_script(&self) -> Result<(), ErrorKind> {
        self.server.may_write_in_script(self.slot, self.turn)
    }

    /// Checks whether this node serves the keys of a command that a script calls. `changes_slot` is
    /// `true` if the script's earlier keys were in another slot.
    ///
    /// # Errors
    /// Returns the error that a client would get, or [`ErrorKind::ScriptNonLocal`] for a redirect.
    pub fn route_script_call(
        &mut self,
        kind: CommandKind,
        keys: &[u32],
        changes_slot: bool,
    ) -> Result<(), ErrorKind> {
        self.server
            .route_script_call(self.slot, kind, keys, changes_slot, self.turn)
    }

    /// Stores the keys of a [`Command::Migrate`], of which there may be 65,535.
    pub fn list_keys(&mut self, keys: &[u32]) -> KeyList {
        let keys = keys.iter().copied().map(StoredValue::Number);
        KeyList::listed(self.turn.elements.store(keys))
    }

    /// Returns the result of a [`Command::Migrate`] that this request had the server execute. The
    /// request is called again for its reply when that command ends.
    pub fn migrate_result(&self) -> Option<Result<(), MigrateError>> {
        self.migrate_result
    }

    /// Sets the connection's protocol and subscriber mode. A subscriber receives every message, and
    /// the module filters by its channels and patterns.
    pub fn set_mode(&mut self, resp3: bool, subscriber: bool) {
        let client = &mut self.server.clients[self.slot.0 as usize];
        (client.resp3, client.subscriptions) = (resp3, subscriber.into());
        if subscriber {
            self.server.subscribers.add(self.slot, EVENTS);
        } else {
            self.server.subscribers.remove(self.slot);
        }
    }

    /// Publishes a message. Returns its ID and the module's subscribers on this node.
    pub fn publish(&mut self, channel: u32) -> (MessageId, Vec<ConnSlot>) {
        let message = self.server.next_message();
        self.call(Command::Publish(channel));
        (
            message,
            self.server.subscribers.clients_of(EVENTS).collect(),
        )
    }

    /// Returns the state that `INFO` and `ROLE` report.
    pub fn replication(&self) -> ReplicationInfo {
        self.server.replication_info(self.turn)
    }

    /// Returns the state that `CLUSTER NODES` reports, or `None` on a standalone server.
    pub fn cluster(&self) -> Option<ClusterInfo> {
        self.server.cluster_info(self.turn)
    }

    /// Returns the contents of a `CLUSTER SLOTS` reply.
    pub fn topology(&self, id: ClusterSlotsReplyId) -> &[ClusterSlotsEntry] {
        self.turn.topologies.get(id)
    }
}

impl EventLoopTurn<'_> {
    /// Returns the keys of a built-in or module command.
    pub(super) fn keys_of(&self, command: Command) -> impl Iterator<Item = u32> + Clone {
        let named = match (command.call(), &self.module) {
            (Some(call), Some(module)) => module.keys(call),
            (None, _) | (_, None) => &[],
        };
        let command_keys = command.keys().into_iter().flatten();
        command_keys.chain(named.iter().copied())
    }
}

impl Server {
    fn with_module<R>(
        &mut self,
        slot: ConnSlot,
        may_block: bool,
        turn: &mut EventLoopTurn<'_>,
        act: impl FnOnce(&mut dyn ExternalCommandHandler, &mut ExternalCommandContext<'_, '_>) -> R,
    ) -> R {
        let module = turn.module.take().expect("a module's command has a module");
        let mut context = ExternalCommandContext {
            server: self,
            slot,
            may_block,
            migrate_result: None,
            turn,
        };
        let result = act(module, &mut context);
        turn.module = Some(module);
        result
    }

    /// `commandCheckExistence`, `commandCheckArity` and `authRequired` (8.0.1, server.c), the first
    /// checks of `processCommand`. Returns whether they rejected the request.
    #[cold]
    pub(super) fn reject_module_command(
        &mut self,
        slot: ConnSlot,
        request: Request,
        call: ExternalRequestId,
        turn: &mut EventLoopTurn<'_>,
    ) -> bool {
        let error = self.with_module(slot, false, turn, |module, node| module.refuses(call, node));
        let Some(error) = error else { return false };

        let gate = if error == ErrorKind::NoAuth {
            Gate::Authentication
        } else {
            Gate::UnknownCommand
        };
        let kind = request.command.kind();
        let verdict = GateVerdict::Rejected(gate, error);

        self.trace_gate(slot, request.tag, kind, verdict, turn);
        self.flag_transaction(slot, kind);
        self.reset_asking(slot, kind, verdict);
        self.reply(slot, request.tag, Reply::Error(error), turn);
        true
    }

    /// Executes a module command outside a transaction. Returns `None` if it blocks or has already
    /// been answered.
    #[cold]
    pub(super) fn execute_in_module(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        call: ExternalRequestId,
        turn: &mut EventLoopTurn<'_>,
    ) -> Option<Reply> {
        match self.with_module(slot, true, turn, |module, node| module.call(call, node)) {
            ExternalCommandOutcome::Reply(reply) => return Some(reply),
            ExternalCommandOutcome::Execute(command) => {
                self.execute(slot, tag, &command, turn);
                if self.migrate.is_blocking() {
                    self.clients[slot.0 as usize].blocked_call = Some(call);
                }
            }
            ExternalCommandOutcome::Block { keys, timeout_ms } => {
                let blocked = BlockingOperation::List {
                    tag,
                    key: keys[0],
                    write: WriteId::NONE,
                    until: blocking_deadline(turn, timeout_ms),
                };
                self.block_client(slot, blocked);
                self.clients[slot.0 as usize].blocked_call = Some(call);
                for key in keys {
                    self.module_waiters.add(slot, key);
                }
            }
        }
        None
    }

    /// Returns the module's reply to a `MIGRATE` that has ended, with `error` if it has failed.
    pub(super) fn finish_module_migrate(
        &mut self,
        slot: ConnSlot,
        call: ExternalRequestId,
        error: Option<MigrateError>,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        let outcome = self.with_module(slot, false, turn, |module, node| {
            node.migrate_result = Some(error.map_or(Ok(()), Err));
            module.call(call, node)
        });
        let ExternalCommandOutcome::Reply(reply) = outcome else {
            unreachable!("it may not block");
        };
        reply
    }

    /// Executes a module command inside a transaction.
    #[cold]
    pub(super) fn call_in_module(
        &mut self,
        slot: ConnSlot,
        call: ExternalRequestId,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        match self.with_module(slot, false, turn, |module, node| module.call(call, node)) {
            ExternalCommandOutcome::Reply(reply) => reply,
            ExternalCommandOutcome::Block { .. } | ExternalCommandOutcome::Execute(_) => {
                unreachable!("it may not block")
            }
        }
    }

    /// `handleClientsBlockedOnKey` (8.0.1, blocked.c): reruns the commands that wait for `key` in
    /// FIFO order, until one blocks again.
    pub(super) fn serve_module_calls(&mut self, key: u32, turn: &mut EventLoopTurn<'_>) {
        loop {
            let Some(slot) = self.module_waiters.clients_of(key).next() else {
                return;
            };
            let client = &self.clients[slot.0 as usize];
            let (BlockingOperation::List { tag, .. }, Some(call)) =
                (client.blocked, client.blocked_call)
            else {
                unreachable!("whoever awaits a key is blocked");
            };

            match self.with_module(slot, true, turn, |module, node| module.call(call, node)) {
                ExternalCommandOutcome::Reply(reply) => self.unblock(slot, tag, reply, turn),
                ExternalCommandOutcome::Block { .. } | ExternalCommandOutcome::Execute(_) => return,
            }
        }
    }
}
