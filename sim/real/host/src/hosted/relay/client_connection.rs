//! The server's end of one client connection, which pairs the server's replies with requests.

use std::collections::VecDeque;

use rebound_engine::Duration;
use rebound_kernel::FileId;
use rebound_net::HostId;
use rebound_sim::client::ConnSlot;
use rebound_sim::real::{Context, Effect};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::external_clients::ReplyingRealServer;
use rebound_sim::scenario::wire_evidence::WriteEvidence;
use rebound_sim::trace::Annotation;
use rebound_sim::valkey::{
    Command, ErrorKind, Gate, GateVerdict, Message, MessageId, NodeId, ReplOp, ReplicationStatus,
    Reply, Request, RequestTag, Role, ServerEvent,
};

use super::replies::{DecodedReplyBatch, ReplyOutcome};
use super::translation::{
    begins_with_refusal, can_write, is_refusal, parse_push, to_repl_op, translate,
    translate_failover_error, verdict,
};
use crate::hosted::reply_count::{ReplyCounter, SurplusReply};
use crate::reply::Resp;
use crate::resp::RespDecoder;

/// A request that awaits its reply.
#[derive(Copy, Clone, Debug)]
struct PendingRequest {
    request: Request,
    /// For `PUBLISH`, the number that the message carries.
    message: MessageId,
}

/// The server's end of a client's connection.
#[derive(Debug)]
pub(super) struct ServerSideClientConnection {
    socket: FileId,
    /// The server, unless it is a Sentinel.
    node: Option<NodeId>,
    client: HostId,
    /// The number by which real clients know the connection.
    pub(super) slot: ConnSlot,
    decoder: RespDecoder,
    counter: ReplyCounter,
    /// `None` stands for the `AUTH` that Rebound sends for the client.
    pending: VecDeque<Option<PendingRequest>>,
    /// The writes of the open transaction.
    queued_writes: Vec<ReplOp>,
    /// Delivered bytes that the server has not read.
    unread: usize,
    /// True if the server has read the first pending request and is holding it.
    postponed: bool,
    /// True if the first pending request is a `BLPOP` that has passed the gates and blocks.
    pub(super) blocked: bool,
}

impl ServerSideClientConnection {
    pub(super) fn new(
        socket: FileId,
        node: Option<NodeId>,
        client: HostId,
        slot: ConnSlot,
    ) -> ServerSideClientConnection {
        ServerSideClientConnection {
            socket,
            node,
            client,
            slot,
            decoder: RespDecoder::default(),
            counter: ReplyCounter::default(),
            pending: VecDeque::new(),
            queued_writes: Vec::new(),
            unread: 0,
            postponed: false,
            blocked: false,
        }
    }

    /// Records the delivery of an `AUTH`, whose reply the client does not expect.
    pub(super) fn add_auth(&mut self, bytes: &[u8]) {
        self.pending.push_back(None);
        self.add_input(bytes);
    }

    /// Records the delivery of the bytes that complete a request.
    pub(super) fn add_request(&mut self, request: Request, message: MessageId, bytes: &[u8]) {
        self.pending
            .push_back(Some(PendingRequest { request, message }));
        self.add_input(bytes);
    }

    fn add_input(&mut self, bytes: &[u8]) {
        self.unread += bytes.len();
        self.counter.add_input(bytes);
    }

    /// Returns a reply without a request, after the client that got it.
    pub(super) fn take_surplus(&mut self) -> Option<(HostId, SurplusReply)> {
        Some((self.client, self.counter.take_surplus()?))
    }

    /// Returns the bytes of a real client that have arrived, and to which no reply is due.
    pub(super) fn take_opaque_bytes(&mut self, context: &mut Context<'_>) -> Option<Vec<u8>> {
        let bytes = context.external.as_mut()?.opaque_bytes(self.slot);
        self.add_input(&bytes);
        // A part of a TLS handshake has no bytes for the server.
        (!bytes.is_empty()).then_some(bytes)
    }

    /// Records that the server has read `bytes` bytes.
    pub(super) fn mark_read(&mut self, bytes: usize) {
        self.unread = self.unread.saturating_sub(bytes);
    }

    /// Returns how many of its unanswered requests can write.
    pub(super) fn open_writes(&self) -> usize {
        self.pending
            .iter()
            .flatten()
            .filter(|pending| can_write(pending.request.command))
            .count()
    }

    /// Returns whether it awaits a reply that will not say if its request wrote.
    pub(super) fn has_ambiguous_writes(&self) -> bool {
        self.pending.iter().flatten().any(|pending| {
            matches!(pending.request.command, Command::Module(kind, _)
                if kind.may_change_data() && !WriteEvidence::is_in_reply(kind))
        })
    }

    /// Returns the first pending request, if it is a `BLPOP` that the server has read.
    pub(super) fn waiting_pop(&self) -> Option<Request> {
        let request = (*self.pending.front()?)?.request;
        let is_read = self.blocked || self.unread == 0;
        (is_read && request.command.kind().is_blocking_pop()).then_some(request)
    }

    fn gate_event(
        &self,
        request: Request,
        verdict: GateVerdict,
        replication: ReplicationStatus,
    ) -> ServerEvent {
        let number = if request.command == Command::Asking {
            None
        } else {
            request.tag.number()
        };
        ServerEvent::Gate {
            peer: self.client,
            number,
            command: request.command.kind(),
            verdict,
            belief: replication,
            rule_use: None,
        }
    }

    /// Records that the first pending request blocks, if it is a `BLPOP`, and returns its event.
    pub(super) fn record_blocked(&mut self, replication: ReplicationStatus) -> Option<ServerEvent> {
        // `waiting_pop` counts a blocked request as read, whatever has arrived behind it.
        self.blocked = true;
        let request = self.waiting_pop();
        self.blocked = request.is_some();
        Some(self.gate_event(request?, GateVerdict::Passed, replication))
    }

    /// Returns the event for a request that a node has read and has not answered in the same turn.
    /// Only a client pause does that to a command that does not block.
    pub(super) fn postpone(&mut self, replication: ReplicationStatus) -> Option<ServerEvent> {
        let request = (*self.pending.front()?)?.request;
        // An external client's command may block for a reason that Rebound does not know.
        let may_block =
            request.command.kind().is_blocking_pop() || request.command.call().is_some();
        if self.unread > 0 || self.postponed || may_block {
            return None;
        }
        self.postponed = true;
        Some(self.gate_event(
            request,
            GateVerdict::Postponed(Gate::ClientPause),
            replication,
        ))
    }

    /// Translates what the server has written, and sends it to the client. Returns how many of the
    /// answered requests could write.
    ///
    /// # Errors
    /// If the bytes are not a reply that a client can be given.
    pub(super) fn send_output(
        &mut self,
        plan: &Plan,
        bytes: &[u8],
        replies: &mut DecodedReplyBatch,
        context: &mut Context<'_>,
    ) -> Result<usize, String> {
        self.counter.add_output(bytes);
        if begins_with_refusal(bytes) {
            let refusal = Annotation::RefusedConnection(self.client);
            context.effects.push(Effect::Annotate(refusal));
        }
        if self.is_external(plan) {
            return Ok(self.send_to_real_client(plan, bytes, replies, context));
        }

        self.decoder.push(bytes);
        let mut answered_writes = 0;
        while let Some(frame) = self.decoder.next_frame()? {
            let (tag, reply) = match parse_push(plan, &frame, context) {
                Some(Some(message)) => (RequestTag::PUSHED, message),
                // A Sentinel event to which no modelled client reacts.
                Some(None) => continue,
                // The server sends this error unasked, before it closes the connection.
                None if is_refusal(&frame) => {
                    (RequestTag::PUSHED, Reply::Error(ErrorKind::MaxClients))
                }
                None => match self.pending.pop_front() {
                    Some(Some(pending)) => {
                        answered_writes += usize::from(can_write(pending.request.command));
                        let reply = self.read_reply(plan, pending, &frame, replies, context)?;
                        (pending.request.tag, reply)
                    }
                    // The reply to `AUTH`, or one that the counter reports.
                    Some(None) | None => continue,
                },
            };
            context.effects.push(self.reply_effect(tag, reply));
        }
        Ok(answered_writes)
    }

    /// Returns whether the client is real, and not one of the model's.
    pub(super) fn is_external(&self, plan: &Plan) -> bool {
        plan.visit.is_some()
            && plan
                .client_at(self.client)
                .is_some_and(|client| plan.is_external(client))
    }

    fn reply_effect(&self, tag: RequestTag, reply: Reply) -> Effect {
        Effect::Send(
            self.socket.0.into(),
            Message::Reply { tag, reply },
            Duration::ZERO,
        )
    }

    /// Passes a server's bytes to real clients, which pair the replies with their requests. Returns
    /// how many of the answered requests could write.
    fn send_to_real_client(
        &mut self,
        plan: &Plan,
        bytes: &[u8],
        replies: &mut DecodedReplyBatch,
        context: &mut Context<'_>,
    ) -> usize {
        let Some(external) = &mut context.external else {
            return 0;
        };

        let replication = replies.replication_at_reply(true);
        let read_error = |text: &str| translate_failover_error(plan, self.node, text, replication);
        let server = ReplyingRealServer {
            node: self.node,
            read_error: &read_error,
        };
        let was_primary = replies.replication[0].role == Role::Primary;

        let mut answered_writes = 0;
        for (request, reply) in external.server_wrote(self.slot, bytes, &server) {
            replies.count_reply(false);
            if let Some(request) = request {
                self.pending.pop_front();
                answered_writes += usize::from(can_write(request.command));
                // A blocked pop got its event when it blocked.
                if !std::mem::take(&mut self.blocked) {
                    let event = self.gate_event(request, verdict(reply), replication);
                    replies.push(ReplyOutcome::Event(event));
                }
                // A replica's change count includes what it has replicated.
                if let Some(call) = request.command.call()
                    && let Some(write) = external.possible_write(call)
                    && (was_primary || write.evidence == WriteEvidence::Certain)
                {
                    replies.push(ReplyOutcome::ExternalRequest(call, write));
                }
            }

            let tag = request.map_or(RequestTag::PUSHED, |request| request.tag);
            context.effects.push(self.reply_effect(tag, reply));
        }

        for intervention in external.take_interventions(self.slot) {
            let annotation = Annotation::Intervention(intervention);
            context.effects.push(Effect::Annotate(annotation));
        }
        if let Some(message) = external.take_partial_reply(self.slot) {
            context
                .effects
                .push(Effect::Send(self.socket.0.into(), message, Duration::ZERO));
        }
        answered_writes
    }

    /// Translates the reply to a request and records what it shows.
    fn read_reply(
        &mut self,
        plan: &Plan,
        pending: PendingRequest,
        frame: &Resp,
        replies: &mut DecodedReplyBatch,
        context: &mut Context<'_>,
    ) -> Result<Reply, String> {
        let command = pending.request.command;
        let replication = replies.replication_at_reply(matches!(frame, Resp::Error(_)));
        let reply =
            translate(plan, command.kind(), frame, replication, context).ok_or_else(|| {
                format!(
                    "the reply {} to {} is not understood",
                    frame.json(),
                    command.kind().name()
                )
            })?;
        replies.count_reply(std::mem::take(&mut self.postponed));

        // The rest does not apply to a Sentinel.
        if self.node.is_none() {
            return Ok(reply);
        }
        // A blocked pop got its event when it blocked.
        if !std::mem::take(&mut self.blocked) {
            let event = self.gate_event(pending.request, verdict(reply), replication);
            replies.push(ReplyOutcome::Event(event));
        }

        // Record the writes that have taken effect. Those of a transaction do so with `EXEC`.
        let peer = self.client;
        let succeeded = !matches!(reply, Reply::Error(_) | Reply::Redirect(_) | Reply::Nil);
        if reply == Reply::Queued {
            self.queued_writes.extend(to_repl_op(command));
        } else if let Command::Exec | Command::Discard = command {
            let queued = self.queued_writes.drain(..);
            if succeeded && command == Command::Exec {
                for op in queued {
                    replies.push(ReplyOutcome::Executed(peer, op));
                }
            }
        } else if let Command::Publish(channel) = command
            && succeeded
        {
            let message = pending.message;
            replies.push(ReplyOutcome::Event(ServerEvent::Published {
                peer,
                channel,
                message,
            }));
        } else if let Some(op) = to_repl_op(command)
            && succeeded
            // A `DEL` that finds no key changes nothing, and is not replicated.
            && (reply != Reply::Int(0) || !matches!(op, ReplOp::Del(..)))
        {
            replies.push(ReplyOutcome::Executed(peer, op));
        }
        Ok(reply)
    }
}
