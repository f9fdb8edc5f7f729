//! Executes a real client's request once it reaches a simulated node or Sentinel.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{Duration, Time};
use rebound_sim::scenario::programs::OPERATOR;
use rebound_sim::sentinel::{InstanceId, SentinelInfo};
use rebound_sim::valkey::{
    CommandKind, ErrorKind, ExternalCommandContext, ExternalCommandHandler, ExternalCommandOutcome,
    ExternalRequestId, Reply,
};

use super::replies::MAX_REPLY_BYTES;
use super::{RealClientBridge, RealClientIo};
use crate::classify::{is_data_command, unmodelled_kind};
use crate::commands::{
    CommandCall, CommandError, CommandTableEntry, ExecutingServerInfo, HandlerResult,
    KeyspaceForRealClients, ProtocolAndSubscriptions, ServerKind,
};
use crate::observer::{ConnectionCloseCause, TrafficObserver};
use crate::resp::tokens::split_reply;
use crate::resp::{RespFrame, RespVersion};

/// The limit on distinct unknown commands that are counted by name.
const MAX_UNKNOWN_COMMANDS: usize = 100;

/// The data that real clients have given to the model, and the requests that it lacks.
#[derive(Debug, Default)]
pub(crate) struct ModelledRequestState {
    pub store: KeyspaceForRealClients,
    /// The number of requests for each command that Rebound does not implement.
    pub unknown: BTreeMap<String, u64>,
    /// Those of them whose rejection changes what the application does.
    unmodelled: BTreeSet<String>,
    /// By connection: the name and the time of the last other one, if real servers may have it.
    rejected_housekeeping: BTreeMap<u32, (String, Time)>,
}

impl ModelledRequestState {
    /// Counts a housekeeping command as one that needs a real server if a client has given up its
    /// connection over it. Call this after the run.
    ///
    /// A short connection may end that way by chance. The rule therefore applies only if the run has
    /// no data request at all, or to `CLIENT TRACKING`, without which a client's cache cannot work.
    pub(crate) fn add_essential_housekeeping(&mut self, facts: &TrafficObserver) {
        const REACTION_TIME: Duration = Duration::millis(500);
        let working: BTreeSet<u32> = facts
            .attempts
            .iter()
            .map(|attempt| attempt.connection)
            .collect();

        for (connection, (name, rejected_at)) in &self.rejected_housekeeping {
            let has_given_up = facts
                .connection(*connection)
                .closed
                .is_some_and(|(at, cause)| {
                    cause != ConnectionCloseCause::Server && at <= *rejected_at + REACTION_TIME
                });
            let is_essential = working.is_empty() || name == "CLIENT TRACKING";
            if has_given_up && is_essential && !working.contains(connection) {
                self.unmodelled.insert(name.clone());
            }
        }
    }

    /// Lists the commands that need a real server, with their counts.
    pub(crate) fn list_unmodelled(&self) -> Option<String> {
        let counted = self.unmodelled.iter().map(|name| match self.unknown[name] {
            1 => format!("{name} (once)"),
            count => format!("{name} ({count} times)"),
        });
        counted.reduce(|list, next| format!("{list}, {next}"))
    }
}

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
        let request = &self.requests[&call];
        let call = CommandCall {
            args: &request.args,
            client: &mut self.connections[request.connection as usize].client,
            store: &mut self.model.store,
            config: self.config,
            server,
        };
        (call, request.spec)
    }

    /// Returns true if the model's rejection of this request changes what the application does.
    /// Most libraries carry on without housekeeping, but none without its login or its data.
    fn needs_real_server(&self, call: ExternalRequestId) -> bool {
        let request = &self.requests[&call];
        if matches!(request.kind, CommandKind::Auth | CommandKind::Hello) {
            return true;
        }
        self.observer.connection(request.connection).server_kind == ServerKind::Node
            && (is_data_command(request.kind)
                || request.kind == CommandKind::Script
                || unmodelled_kind(&request.args).is_some())
    }

    /// Returns true for a request of an operator program, other than a library's handshake.
    fn is_operator_action(&self, call: ExternalRequestId) -> bool {
        let request = &self.requests[&call];
        let program = self.observer.connection(request.connection).program;
        let has = |index: usize, names: &[&str]| {
            let word = request.args.get(index);
            word.is_some_and(|word| names.iter().any(|name| word.is_keyword(name)))
        };
        let is_handshake = has(0, &["client", "command", "hello"])
            && !has(1, &["kill", "pause", "unblock", "unpause"]);
        !is_handshake
            && program.is_some_and(|index| self.config.plan.program_name(index) == OPERATOR)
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
                let unknown = &mut self.model.unknown;
                let has_room = unknown.len() < MAX_UNKNOWN_COMMANDS || unknown.contains_key(&what);
                let name = if has_room { what } else { "others".to_owned() };
                *unknown.entry(name.clone()).or_default() += 1;

                // A command with an entry is missing only in this version. Libraries also probe for
                // `CLIENT MAINT_NOTIFICATIONS`, which no open-source server has.
                let request = &self.requests[&call];
                let may_exist = request.spec.is_none() && name != "CLIENT MAINT_NOTIFICATIONS";
                if self.needs_real_server(call) || self.is_operator_action(call) {
                    self.model.unmodelled.insert(name);
                } else if may_exist {
                    let rejections = &mut self.model.rejected_housekeeping;
                    rejections.insert(request.connection, (name, self.observer.now));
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

    /// Shows the observer the writes and the reply of a request that a node has just executed.
    fn record_modelled_execution(&mut self, id: ExternalRequestId, has_written: bool) {
        let mut commands = std::mem::take(&mut self.model.store.script_writes);
        if self.observer.execution_mut(id).is_none() {
            return;
        }

        if has_written && commands.is_empty() {
            commands.push(self.requests[&id].args.clone());
        }
        self.observer.on_inner_writes(id, &commands);

        // A larger reply is never sent.
        let mut bytes = Vec::new();
        if let Some(frame) = &self.prepared_replies[&id].frame
            && frame.size() <= MAX_REPLY_BYTES
        {
            frame.encode(RespVersion::Resp2, &mut bytes);
        }
        if let Some((reply, _)) = split_reply(&bytes) {
            self.observer.on_executed(id, &reply);
        }
    }

    pub(super) fn execute_on_sentinel(
        &mut self,
        id: ExternalRequestId,
        sentinel: &SentinelInfo,
    ) -> bool {
        let process = InstanceId::Sentinel(sentinel.id);
        let access = self.config.plan.access_of(process);
        let server = ExecutingServerInfo {
            process,
            version: self.config.version,
            role: None,
            requirepass: access.required_password.is_some(),
        };
        if self.check_admission(id, server).is_none() {
            self.execute(id, server, |call, spec| call.on_sentinel(spec, sentinel));
        }
        self.context_of(id, server).0.client.mode.is_subscriber()
    }
}

impl<O: RealClientIo> ExternalCommandHandler for RealClientBridge<'_, O> {
    fn keys(&self, call: ExternalRequestId) -> &[u32] {
        self.requests
            .get(&call)
            .map_or(&[], |request| &request.keys)
    }

    fn refuses(
        &mut self,
        call: ExternalRequestId,
        node: &mut ExternalCommandContext,
    ) -> Option<ErrorKind> {
        self.check_admission(call, ExecutingServerInfo::of(node))
    }

    fn call(
        &mut self,
        id: ExternalRequestId,
        node: &mut ExternalCommandContext,
    ) -> ExternalCommandOutcome {
        if self.requests[&id].kind == CommandKind::Exec {
            self.prepared_replies.entry(id).or_default().queued = node.queued();
        }
        let first = self.model.store.next_write();
        let (outcome, mode) = self.execute(id, ExecutingServerInfo::of(node), |call, spec| {
            call.on_node(spec, node)
        });
        let store = &mut self.model.store;
        if let Some(mode) = mode {
            node.set_mode(mode.protocol == RespVersion::Resp3, mode.is_subscriber());
            store.subscribers.insert(node.connection(), mode);
        }
        let writes = first.0..store.next_write().0;
        self.record_modelled_execution(id, !writes.is_empty());
        self.observer.on_write(id, writes);
        let (mut call, _) = self.context_of(id, ExecutingServerInfo::of(node));
        let subject = call.subject(node);
        self.observer
            .subjects
            .extend(self.observer.texts.attempt_of(id).zip(subject));
        outcome
    }
}
