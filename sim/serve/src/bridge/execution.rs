//! Executes a real client's request once it reaches a simulated node or Sentinel.

use rebound_sim::scenario::programs::OPERATOR;
use rebound_sim::sentinel::SentinelInfo;
use rebound_sim::valkey::{
    CommandKind, ErrorKind, ExternalCommandContext, ExternalCommandHandler, ExternalCommandOutcome,
    ExternalRequestId, Reply,
};

use super::{RealClientBridge, RealClientIo};
use crate::commands::{
    CommandCall, CommandError, CommandTableEntry, ExecutingServerInfo, HandlerResult,
    ProtocolAndSubscriptions,
};
use crate::resp::{RespFrame, RespVersion};

/// The limit on distinct unknown commands that are counted by name.
const MAX_UNKNOWN_COMMANDS: usize = 100;

/// The content of a reply. The model's `Reply` only refers to it while it crosses the network.
#[derive(Debug, Default)]
pub(super) struct InFlightReplyContent {
    pub frame: Option<RespFrame>,
    /// The connection's new mode, if the request changed it.
    pub mode: Option<ProtocolAndSubscriptions>,
    /// For `EXEC`, the queued requests whose replies it contains.
    pub queued: Vec<ExternalRequestId>,
}

impl<O: RealClientIo> RealClientBridge<'_, O> {
    pub(super) fn prepare(&mut self, call: ExternalRequestId, frame: RespFrame) {
        self.size += frame.size();
        self.prepared_replies.entry(call).or_default().frame = Some(frame);
    }

    pub(super) fn take_prepared(&mut self, call: ExternalRequestId) -> InFlightReplyContent {
        let prepared = self.prepared_replies.remove(&call).unwrap_or_default();
        self.size -= prepared.frame.as_ref().map_or(0, RespFrame::size);
        prepared
    }

    /// Returns the execution context of a request, and its entry in the command table.
    fn context_of(
        &mut self,
        call: ExternalRequestId,
        server: ExecutingServerInfo,
    ) -> (CommandCall<'_>, Option<&'static CommandTableEntry>) {
        let exchange = &self.transcript.exchanges[call.0 as usize];
        let call = CommandCall {
            args: &exchange.args,
            client: &mut self.transcript.connections[exchange.connection as usize].client,
            store: &mut self.transcript.store,
            config: self.config,
            server,
        };
        (call, exchange.spec)
    }

    /// Returns true for a request of an operator program, other than a library's handshake.
    fn is_operator_action(&self, call: ExternalRequestId) -> bool {
        let exchange = self.transcript.exchange(call);
        let program = self.transcript.connection(exchange.connection).program;
        let has = |index: usize, names: &[&str]| {
            let word = exchange.args.get(index);
            word.is_some_and(|word| names.iter().any(|name| word.is_keyword(name)))
        };
        let is_handshake = has(0, &["client", "command", "hello"])
            && !has(1, &["kill", "pause", "unblock", "unpause"]);
        !is_handshake
            && program.is_some_and(|it| self.config.plan.program_name(it.index) == OPERATOR)
    }

    /// Stores a handler's result, and returns the outcome that the model sees.
    fn store_result(
        &mut self,
        call: ExternalRequestId,
        answer: HandlerResult,
    ) -> ExternalCommandOutcome {
        let (frame, reply) = match answer {
            Ok(frame) => (frame, Reply::Module(call)),
            Err(CommandError::Usage(text)) => (RespFrame::Error(text), Reply::Module(call)),
            Err(CommandError::Refused(error, text)) => {
                (RespFrame::Error(text), Reply::Error(error))
            }
            Err(CommandError::Unknown { what, text }) => {
                let unknown = &mut self.transcript.unknown;
                let has_room = unknown.len() < MAX_UNKNOWN_COMMANDS || unknown.contains_key(&what);
                let name = if has_room { what } else { "others".to_owned() };
                *unknown.entry(name.clone()).or_default() += 1;
                if self.transcript.needs_real_server(call) || self.is_operator_action(call) {
                    self.transcript.unmodelled.insert(name);
                }
                (
                    RespFrame::Error(text),
                    Reply::Error(ErrorKind::UnknownCommand),
                )
            }
            Err(CommandError::Deferred(outcome)) => return outcome,
        };
        self.prepare(call, frame);
        ExternalCommandOutcome::Reply(reply)
    }

    fn check_admission(
        &mut self,
        id: ExternalRequestId,
        server: ExecutingServerInfo,
    ) -> Option<ErrorKind> {
        let (call, spec) = self.context_of(id, server);
        if call.args.is_empty() {
            // A protocol error, whose reply has already been prepared.
            return Some(ErrorKind::UnknownCommand);
        }
        let failure = call.admit(spec).err()?;
        let ExternalCommandOutcome::Reply(Reply::Error(error)) =
            self.store_result(id, Err(failure))
        else {
            unreachable!("a refusal is an error");
        };
        Some(error)
    }

    /// Executes an admitted request. Also returns the connection's mode if it has changed.
    fn execute(
        &mut self,
        id: ExternalRequestId,
        server: ExecutingServerInfo,
        act: impl FnOnce(&mut CommandCall, &CommandTableEntry) -> HandlerResult,
    ) -> (ExternalCommandOutcome, Option<ProtocolAndSubscriptions>) {
        let is_full = self.is_full();
        let (mut call, spec) = self.context_of(id, server);
        let before = call.client.mode.clone();
        let answer = if is_full {
            Err(CommandError::out_of_memory())
        } else {
            act(&mut call, spec.expect("it was admitted"))
        };
        let mode = Some(call.client.mode.clone()).filter(|mode| *mode != before);
        self.prepared_replies
            .entry(id)
            .or_default()
            .mode
            .clone_from(&mode);
        (self.store_result(id, answer), mode)
    }

    pub(super) fn execute_on_sentinel(
        &mut self,
        id: ExternalRequestId,
        sentinel: &SentinelInfo,
    ) -> bool {
        let server = ExecutingServerInfo {
            behaviour: self.config.behaviour,
            role: None,
            requirepass: false,
        };
        if self.check_admission(id, server).is_none() {
            self.execute(id, server, |call, spec| call.on_sentinel(spec, sentinel));
        }
        self.context_of(id, server).0.client.mode.is_subscriber()
    }
}

impl<O: RealClientIo> ExternalCommandHandler for RealClientBridge<'_, O> {
    fn keys(&self, call: ExternalRequestId) -> &[u32] {
        &self.transcript.exchange(call).keys
    }

    fn refuses(
        &mut self,
        call: ExternalRequestId,
        node: &mut ExternalCommandContext,
    ) -> Option<ErrorKind> {
        self.transcript.exchanges[call.0 as usize].has_reached_server = true;
        let conn = self.transcript.exchange(call).connection;
        self.transcript.connections[conn as usize].node = Some(node.connection().0);
        self.check_admission(call, ExecutingServerInfo::of(node))
    }

    fn call(
        &mut self,
        id: ExternalRequestId,
        node: &mut ExternalCommandContext,
    ) -> ExternalCommandOutcome {
        if self.transcript.exchange(id).kind == CommandKind::Exec {
            self.prepared_replies.entry(id).or_default().queued = node.queued();
        }
        let first = self.transcript.store.next_write();
        let changes = self.transcript.store.changes;
        let (outcome, mode) = self.execute(id, ExecutingServerInfo::of(node), |call, spec| {
            call.on_node(spec, node)
        });
        let store = &mut self.transcript.store;
        if let Some(mode) = mode {
            node.set_mode(mode.protocol == RespVersion::Resp3, mode.is_subscriber());
            store.subscribers.insert(node.connection(), mode);
        }
        let writes = first.0..store.next_write().0;
        if let Some(repeat) = self.reconstruction.repeats.get(&id)
            && !writes.is_empty()
            && repeat
                .earlier
                .iter()
                .any(|write| node.server().data().has(*write))
        {
            node.repeated(repeat.known_as, store.changes > changes);
        }
        let (mut call, _) = self.context_of(id, ExecutingServerInfo::of(node));
        let subject = call.subject(node);
        let exchange = &mut self.transcript.exchanges[id.0 as usize];
        (exchange.writes, exchange.subject) = (writes, subject);
        outcome
    }
}
