//! Commands that somebody else carries out, as modules do in Valkey (module.c).
//!
//! The model's commands are numbers, and a real client's are any bytes. A module keeps those bytes,
//! and the values that they write. The server does all else as for its own commands: gates, pauses,
//! transactions, blocking, expiry and replication. To the server, a module's value is a string that
//! is known by the write that made it.

use super::client::Blocked;
use super::execute::deadline;
use super::keys::milliseconds;
use super::{ClusterSurvey, ConnSlot, ReplicationSurvey, Server, Turn};
use crate::sentinel::EVENTS;
use crate::valkey::address::NodeId;
use crate::valkey::behaviour::Behaviour;
use crate::valkey::command::{CallId, Command};
use crate::valkey::config::Config;
use crate::valkey::data::Value;
use crate::valkey::error::ErrorKind;
use crate::valkey::gate::Gate;
use crate::valkey::message::{Reply, Request, Tag, TopologyId, WriteId};
use crate::valkey::note::GateVerdict;
use crate::valkey::replication::{MessageId, ReplOp};
use crate::valkey::topology::TopologyRange;

/// Knows the commands of real clients.
pub trait Module {
    /// The keys of a request, by which a node of a cluster knows who serves it.
    fn keys(&self, call: CallId) -> &[u32];

    /// What keeps a request from the gates: its name, the number of its arguments, or a missing
    /// password.
    fn refuses(&mut self, call: CallId, node: &mut ModuleContext<'_, '_>) -> Option<ErrorKind>;

    /// Carries out a request that the gates have let pass.
    fn call(&mut self, call: CallId, node: &mut ModuleContext<'_, '_>) -> Outcome;
}

/// What a module's command comes to. It must reply unless it [may block](ModuleContext::may_block).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// This reply.
    Reply(Reply),
    /// It waits, and is called again when one of the keys is [ready](ModuleContext::signal_ready).
    Block {
        /// At least one.
        keys: Vec<u32>,
        /// When the server replies nil; zero means no limit.
        timeout_ms: u32,
    },
    /// The server executes this command of its own instead.
    Execute(Command),
}

/// The node and the connection on which a module's command runs (`ValkeyModuleCtx`).
pub struct ModuleContext<'a, 't> {
    server: &'a mut Server,
    slot: ConnSlot,
    may_block: bool,
    turn: &'a mut Turn<'t>,
}

impl ModuleContext<'_, '_> {
    /// The node, and the connection's number there.
    pub fn connection(&self) -> (NodeId, ConnSlot) {
        (self.server.node, self.slot)
    }

    /// The server, to look at.
    pub fn server(&self) -> &Server {
        self.server
    }

    /// The rules that it follows.
    pub fn behaviour(&self) -> &'static Behaviour {
        self.turn.behaviour
    }

    /// Its configuration.
    pub fn config(&self) -> &Config {
        self.turn.config
    }

    /// Milliseconds since the run's start.
    pub fn now_ms(&self) -> u32 {
        milliseconds(self.turn.now)
    }

    /// False inside a transaction.
    pub fn may_block(&self) -> bool {
        self.may_block
    }

    /// Runs one of the server's own commands that answer at once.
    pub fn call(&mut self, command: Command) -> Reply {
        self.server.call(self.slot, command, self.turn)
    }

    /// The requests that `EXEC` would run.
    pub fn queued(&self) -> Vec<CallId> {
        let queue = self.server.clients[self.slot.0 as usize].queue.iter();
        queue.filter_map(|(_, command)| command.call()).collect()
    }

    /// The write that made a key's value, unless the key is absent or its time is up.
    pub fn read(&mut self, key: u32) -> Option<WriteId> {
        match self.server.read(key, self.turn) {
            Value::Text(write) => Some(write),
            Value::Absent | Value::Number(_) | Value::List(_) | Value::Stream(_) => None,
        }
    }

    /// Changes the data, and hands the change on to the replicas.
    pub fn write(&mut self, op: ReplOp) {
        self.server.write(self.slot, op, self.turn);
    }

    /// Notes that a client's write was carried out again on data that had it.
    pub fn repeated(&mut self, write: WriteId, changed: bool) {
        (self.server).trace_repeated(self.slot, Some(write), changed, self.turn);
    }

    /// `signalKeyAsReady`: whoever waits for this key is called again after this command.
    pub fn signal_ready(&mut self, key: u32) {
        self.server.ready_keys.push(key);
    }

    /// Whether a script that has declared nothing may write.
    ///
    /// # Errors
    /// What the script is answered if not.
    pub fn may_write_in_script(&self) -> Result<(), ErrorKind> {
        self.server.may_write_in_script(self.turn)
    }

    /// Says what the connection has become. A subscriber is sent every message: its channels and
    /// patterns are the module's to know.
    pub fn set_mode(&mut self, resp3: bool, subscriber: bool) {
        let client = &mut self.server.clients[self.slot.0 as usize];
        (client.resp3, client.subscriptions) = (resp3, subscriber.into());
        if subscriber {
            self.server.subscribers.add(self.slot, EVENTS);
        } else {
            self.server.subscribers.forget(self.slot);
        }
    }

    /// Publishes a message. Returns it, and the module's subscribers on this node.
    pub fn publish(&mut self, channel: u32) -> (MessageId, Vec<ConnSlot>) {
        let message = self.server.next_message();
        self.call(Command::Publish(channel));
        (message, self.server.subscribers.of(EVENTS).collect())
    }

    /// What `INFO` and `ROLE` say.
    pub fn replication(&self) -> ReplicationSurvey {
        self.server.replication_survey(self.turn)
    }

    /// What `CLUSTER NODES` says; nothing on a standalone server.
    pub fn cluster(&self) -> Option<ClusterSurvey> {
        self.server.cluster_survey(self.turn)
    }

    /// What `CLUSTER SLOTS` has said.
    pub fn topology(&self, id: TopologyId) -> &[TopologyRange] {
        self.turn.topologies.get(id)
    }
}

impl Turn<'_> {
    /// The keys of a command, be it the server's own or the module's.
    pub(super) fn keys_of(&self, command: Command) -> impl Iterator<Item = u32> {
        let named = match (command.call(), &self.module) {
            (Some(call), Some(module)) => module.keys(call),
            (None, _) | (_, None) => &[],
        };
        let own = command.keys().into_iter().flatten();
        own.chain(named.iter().copied())
    }
}

impl Server {
    fn with_module<R>(
        &mut self,
        (slot, may_block): (ConnSlot, bool),
        turn: &mut Turn<'_>,
        act: impl FnOnce(&mut dyn Module, &mut ModuleContext<'_, '_>) -> R,
    ) -> R {
        let module = turn.module.take().expect("a module's command has a module");
        let mut context = ModuleContext {
            server: self,
            slot,
            may_block,
            turn,
        };
        let result = act(module, &mut context);
        turn.module = Some(module);
        result
    }

    /// `commandCheckExistence`, `commandCheckArity` and `authRequired` (8.0.1, server.c), with which
    /// `processCommand` begins. Returns whether the request has been answered.
    #[cold]
    pub(super) fn module_refuses(
        &mut self,
        slot: ConnSlot,
        request: Request,
        call: CallId,
        turn: &mut Turn<'_>,
    ) -> bool {
        let error = self.with_module((slot, false), turn, |module, node| {
            module.refuses(call, node)
        });
        let Some(error) = error else { return false };
        let gate = if error == ErrorKind::NoAuth {
            Gate::Authentication
        } else {
            Gate::UnknownCommand
        };
        let (kind, verdict) = (request.command.kind(), GateVerdict::Rejected(gate, error));
        self.trace_gate(slot, (request.tag, kind), verdict, turn);
        self.forget_asking(slot, kind, verdict);
        self.spoil(slot, kind);
        self.reply(slot, request.tag, Reply::Error(error), turn);
        true
    }

    /// A module's command by itself. `None` if it blocks, or has been answered.
    #[cold]
    pub(super) fn execute_in_module(
        &mut self,
        slot: ConnSlot,
        tag: Tag,
        call: CallId,
        turn: &mut Turn<'_>,
    ) -> Option<Reply> {
        match self.with_module((slot, true), turn, |module, node| module.call(call, node)) {
            Outcome::Reply(reply) => return Some(reply),
            Outcome::Execute(command) => self.execute(slot, tag, command, turn),
            Outcome::Block { keys, timeout_ms } => {
                let blocked = Blocked::List {
                    tag,
                    key: keys[0],
                    write: WriteId::NONE,
                    until: deadline(turn, timeout_ms),
                };
                self.block(slot, blocked);
                self.clients[slot.0 as usize].blocked_call = Some(call);
                for key in keys {
                    self.awaited.add(slot, key);
                }
            }
        }
        None
    }

    /// A module's command inside a transaction.
    #[cold]
    pub(super) fn call_in_module(
        &mut self,
        slot: ConnSlot,
        call: CallId,
        turn: &mut Turn<'_>,
    ) -> Reply {
        match self.with_module((slot, false), turn, |module, node| module.call(call, node)) {
            Outcome::Reply(reply) => reply,
            Outcome::Block { .. } | Outcome::Execute(_) => unreachable!("it may not block"),
        }
    }

    /// `handleClientsBlockedOnKey` (8.0.1, blocked.c): commands that wait for a key run again, the
    /// longest waiting first, until one finds nothing.
    pub(super) fn serve_module_calls(&mut self, key: u32, turn: &mut Turn<'_>) {
        loop {
            let Some(slot) = self.awaited.of(key).next() else {
                return;
            };
            let client = &self.clients[slot.0 as usize];
            let (Blocked::List { tag, .. }, Some(call)) = (client.blocked, client.blocked_call)
            else {
                unreachable!("whoever awaits a key is blocked");
            };
            match self.with_module((slot, true), turn, |module, node| module.call(call, node)) {
                Outcome::Reply(reply) => self.unblock(slot, tag, reply, turn),
                Outcome::Block { .. } | Outcome::Execute(_) => return,
            }
        }
    }
}
