//! Connections from the model's clients to real servers. Requests and replies are RESP only here.

use std::collections::VecDeque;

use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_sim::client::ConnSlot;
use rebound_sim::real::{Context, Effect};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::external_clients::ReplyingRealServer;
use rebound_sim::scenario::request::{request, value};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{
    Command, CommandKind, ErrorKind, Gate, GateVerdict, Message, MessageId, NodeId, RedirectKind,
    ReplOp, ReplicationStatus, Reply, Request, RequestTag, Role, Script, ServerEvent, StoredValue,
    WriteDuplicateStatus, shard_channel,
};

use super::addresses;
use super::deployment::RealServerDeployment;
use super::server::owner;
use crate::kernel::FileId;
use crate::reply::{Resp, answer, topology, write_of};
use crate::resp::{RespDecoder, encode};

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
    client: HostId,
    /// The number by which real clients know the connection.
    slot: ConnSlot,
    decoder: RespDecoder,
    /// `None` stands for the `AUTH` that Rebound sends for the client.
    pending: VecDeque<Option<PendingRequest>>,
    /// The writes of the open transaction.
    queued: Vec<ReplOp>,
    /// Delivered bytes that the server has not read.
    pub(super) unread: usize,
    /// True if the server has read the first pending request and is holding it.
    postponed: bool,
    /// True if the first pending request is a `BLPOP` that has passed the gates and blocks.
    pub(super) blocked: bool,
}

impl ServerSideClientConnection {
    pub(super) fn new(
        client: HostId,
        slot: ConnSlot,
        authenticates: bool,
    ) -> ServerSideClientConnection {
        ServerSideClientConnection {
            client,
            slot,
            decoder: RespDecoder::default(),
            pending: authenticates.then_some(None).into_iter().collect(),
            queued: Vec::new(),
            unread: 0,
            postponed: false,
            blocked: false,
        }
    }

    /// Returns how many of its unanswered requests can write.
    pub(super) fn open_writes(&self) -> usize {
        self.pending
            .iter()
            .flatten()
            .filter(|pending| can_write(pending.request.command))
            .count()
    }

    /// Returns the first pending request, if it is a `BLPOP` that the server has read.
    pub(super) fn waiting_pop(&self) -> Option<Request> {
        let request = (*self.pending.front()?)?.request;
        let is_read = self.blocked || self.unread == 0;
        (is_read && request.command.kind().is_blocking_pop()).then_some(request)
    }

    pub(super) fn gate(
        &self,
        request: Request,
        verdict: GateVerdict,
        belief: ReplicationStatus,
    ) -> ServerEvent {
        ServerEvent::Gate {
            peer: self.client,
            number: request
                .tag
                .number()
                .filter(|_| request.command != Command::Asking),
            command: request.command.kind(),
            verdict,
            belief,
        }
    }
}

fn can_write(command: Command) -> bool {
    command == Command::Exec || operation(command).is_some()
}

/// Returns the change that a client's command makes if it succeeds.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the clients send no other write"
)]
fn operation(command: Command) -> Option<ReplOp> {
    match command {
        Command::Set(key, write) | Command::Script(Script::Set(write), key) => {
            Some(ReplOp::Set(key, write))
        }
        Command::Incr(key, write) => Some(ReplOp::Incr(key, write)),
        Command::Del(key, write) => Some(ReplOp::Del(key, write)),
        Command::LPush(key, write) => Some(ReplOp::LPush(key, write)),
        Command::BlPop { key, write, .. } => Some(ReplOp::LPop(key, write)),
        _ => None,
    }
}

/// Returns the words of a client's command at time `now`.
fn words(
    plan: &Plan,
    value_size: usize,
    now: Time,
    PendingRequest {
        request: asked,
        message,
    }: PendingRequest,
) -> Option<Vec<String>> {
    let mut command = asked.command;
    // The model ends a pop without a timeout when the load ends, so that the run can settle.
    if let Command::BlPop {
        timeout_ms: timeout @ 0,
        ..
    } = &mut command
    {
        let left = plan.limits.load_until.nanos().saturating_sub(now.nanos());
        *timeout = (left / 1_000_000 + 1) as u32;
    }
    let mut words = request(command, plan.cluster.as_ref(), |addr| {
        addresses::endpoint(plan, addr)
    })
    .ok()?;
    // The checks recognize a value or a message by its contents.
    if let Command::Script(Script::Set(write), _) = command {
        words[1] = "return redis.call('SET',KEYS[1],ARGV[1])".to_owned();
        words.push(value(write));
    } else if let Command::Publish(_) = command {
        words[2] = message.0.to_string();
    } else if command == Command::Sentinel(rebound_sim::sentinel::SentinelQuery::PrimaryAddress) {
        plan.sentinel_service().clone_into(&mut words[2]);
    }
    let has_value = matches!(
        command,
        Command::Set(..)
            | Command::LPush(..)
            | Command::RPush(..)
            | Command::XAdd(..)
            | Command::Publish(_)
            | Command::Script(Script::Set(_), _)
    );
    if let Some(last) = words.last_mut().filter(|_| has_value) {
        // With leading zeros it is still the same number.
        last.insert_str(0, &"0".repeat(value_size.saturating_sub(last.len())));
    }
    Some(words)
}

/// Translates a reply to a command of kind `kind`. Returns `None` if the model has no such reply.
pub(super) fn translate(
    plan: &Plan,
    kind: CommandKind,
    reply: &Resp,
    belief: ReplicationStatus,
    context: &mut Context<'_>,
) -> Option<Reply> {
    let address = |host: &str, _| addresses::lookup(plan, host);
    if kind == CommandKind::ClusterSlots
        && let Some(table) = topology(reply, address)
    {
        return Some(Reply::Topology(context.topologies.intern(table)));
    }
    if let (CommandKind::MGet, Resp::Array(items)) = (kind, reply) {
        let values = items.iter().map(|item| {
            let Resp::Bulk(bytes) = item else {
                return StoredValue::Absent;
            };
            StoredValue::Text(write_of(bytes))
        });
        return Some(Reply::Elements(context.elements.store(values)));
    }
    answer(kind, reply, belief, address).ok().or_else(|| {
        // Clients act on an error's code, whatever text a version gives it.
        let Resp::Error(text) = reply else {
            return None;
        };
        let code = text.split(' ').next().filter(|code| *code != "ERR");
        let known = ErrorKind::ALL.iter().find(|kind| Some(kind.code()) == code);
        Some(Reply::Error(known.copied().unwrap_or(ErrorKind::Other)))
    })
}

/// Returns whether the frame is the error that precedes the closing of a connection beyond
/// `maxclients`. In a cluster, it mentions the bus's connections too.
fn is_refusal(frame: &Resp) -> bool {
    matches!(frame, Resp::Error(error) if error.starts_with("ERR max number of clients"))
}

/// Returns the push that a subscriber has been sent, if the frame is one.
fn pushed(plan: &Plan, frame: &Resp, context: &mut Context<'_>) -> Option<Option<Reply>> {
    let Resp::Array(items) = frame else {
        return None;
    };
    match &items[..] {
        [Resp::Bulk(kind), _, Resp::Bulk(payload)] if kind == b"message" || kind == b"smessage" => {
            Some(Some(Reply::Published(MessageId(write_of(payload).0))))
        }
        // A shard channel has the name of a key, `{tag}:number`.
        [Resp::Bulk(kind), name, _] if kind == b"sunsubscribe" => {
            let key = name.text()?.rsplit(':').next()?.parse().ok()?;
            Some(Some(Reply::Unsubscribed(shard_channel(key))))
        }
        // Sentinel has events that no client preset reacts to. They are left out.
        [Resp::Bulk(kind), _, _, _] if kind == b"pmessage" => Some(translate(
            plan,
            CommandKind::Subscribe,
            frame,
            ReplicationStatus::default(),
            context,
        )),
        _ => None,
    }
}

/// Returns the check of `processCommand` that a reply points to.
fn verdict(reply: Reply) -> GateVerdict {
    if let Reply::Redirect(redirect) = reply {
        let standalone = redirect.kind == RedirectKind::Redirect;
        let gate = if standalone {
            Gate::StandaloneRedirect
        } else {
            Gate::ClusterRedirect
        };
        return GateVerdict::Redirected(gate, redirect.to);
    }
    let Reply::Error(error) = reply else {
        return GateVerdict::Passed;
    };
    let gate = match error.code() {
        "READONLY" => Gate::ReadOnlyReplica,
        "NOREPLICAS" => Gate::MinReplicas,
        "MASTERDOWN" => Gate::StaleData,
        "LOADING" => Gate::Loading,
        "NOAUTH" => Gate::Authentication,
        "CLUSTERDOWN" | "TRYAGAIN" | "CROSSSLOT" => Gate::ClusterRedirect,
        _ => return GateVerdict::Passed,
    };
    GateVerdict::Rejected(gate, error)
}

/// The decoded replies that a server wrote to its clients during one turn.
#[derive(Default)]
pub(super) struct DecodedReplyBatch {
    /// The server's state before and after the turn.
    pub(super) beliefs: [ReplicationStatus; 2],
    pub(super) notes: Vec<ServerEvent>,
    pub(super) count: u64,
    /// The number of postponed commands that have run.
    pub(super) released: u32,
}

impl DecodedReplyBatch {
    /// Returns the server's state when it made a reply. A node that was promoted in this turn can
    /// have refused a command only before that.
    fn belief(&self, refused: bool) -> ReplicationStatus {
        let [before, after] = self.beliefs;
        let promoted = (before.role, after.role) == (Role::Replica, Role::Primary);
        if promoted && refused { before } else { after }
    }
}

impl RealServerDeployment {
    /// Encodes a client's request that has arrived at a server.
    pub(super) fn client_request(
        &mut self,
        socket: FileId,
        request: Request,
        context: &mut Context<'_>,
    ) -> Option<Vec<u8>> {
        if let Some(external) = &mut context.external {
            return Some(external.request_bytes(request));
        }
        let connection = self.clients.get_mut(&socket)?;
        let server = &mut self.servers[owner(socket)];
        let (process, value_size) = (server.process.as_mut()?, server.config.value_size as usize);
        self.messages += u32::from(matches!(request.command, Command::Publish(_)));
        let pending = PendingRequest {
            request,
            message: MessageId(self.messages),
        };
        let bytes = encode(&words(&self.plan, value_size, context.now, pending)?);
        connection.pending.push_back(Some(pending));
        connection.unread += bytes.len();
        process.open_writes += usize::from(can_write(request.command));
        if let Some(op) = operation(request.command) {
            self.writes.delivered(op);
        }
        Some(bytes)
    }

    /// Translates what a server has written to a client, and sends it.
    ///
    /// # Errors
    /// If the bytes are not a reply that a client can be given.
    pub(super) fn client_output(
        &mut self,
        socket: FileId,
        bytes: &[u8],
        replies: &mut DecodedReplyBatch,
        context: &mut Context<'_>,
    ) -> Result<(), String> {
        let Some(mut connection) = self.clients.remove(&socket) else {
            return Ok(());
        };
        if context.external.is_some() {
            self.relay(socket, &connection, bytes, replies, context);
        } else {
            connection.decoder.push(bytes);
        }
        while let Some(frame) = connection.decoder.next_frame()? {
            let (tag, reply) = match pushed(&self.plan, &frame, context) {
                Some(Some(message)) => (RequestTag::PUSHED, message),
                Some(None) => continue,
                None if is_refusal(&frame) => {
                    (RequestTag::PUSHED, Reply::Error(ErrorKind::MaxClients))
                }
                None => match connection.pending.pop_front() {
                    Some(Some(pending)) => {
                        let reply = self.answered(
                            socket,
                            &mut connection,
                            pending,
                            &frame,
                            replies,
                            context,
                        )?;
                        (pending.request.tag, reply)
                    }
                    // The reply to `AUTH`.
                    Some(None) | None => continue,
                },
            };
            let message = Message::Reply { tag, reply };
            context
                .effects
                .push(Effect::Send(socket.0.into(), message, Duration::ZERO));
        }
        self.clients.insert(socket, connection);
        // A client reads whatever arrives.
        self.with_files(socket, |files| files.acknowledge(socket, bytes.len()));
        Ok(())
    }

    /// Passes a server's bytes to real clients, which pair the replies with their requests.
    fn relay(
        &self,
        socket: FileId,
        connection: &ServerSideClientConnection,
        bytes: &[u8],
        replies: &mut DecodedReplyBatch,
        context: &mut Context<'_>,
    ) {
        let belief = replies.belief(true);
        let read_error = |text: &str| {
            let address = |host: &str, _| addresses::lookup(&self.plan, host);
            let reply = answer(
                CommandKind::Unknown,
                &Resp::Error(text.to_owned()),
                belief,
                address,
            );
            // Any other error is the application's own, and not a failover's.
            reply.ok().filter(|reply| {
                verdict(*reply) != GateVerdict::Passed
                    || text.starts_with("UNBLOCKED")
                    || text.starts_with("EXECABORT")
            })
        };
        let node = match self.servers[owner(socket)].party {
            InstanceId::Node(node) => Some(node),
            InstanceId::Sentinel(_) => None,
        };
        let server = ReplyingRealServer::new(node, &read_error);
        let relayed = (context.external.as_mut())
            .map(|external| external.server_wrote(connection.slot, bytes, &server));
        for (request, reply) in relayed.into_iter().flatten() {
            replies.count += 1;
            replies
                .notes
                .extend(request.map(|request| connection.gate(request, verdict(reply), belief)));
            let tag = request.map_or(RequestTag::PUSHED, |request| request.tag);
            let message = Message::Reply { tag, reply };
            context
                .effects
                .push(Effect::Send(socket.0.into(), message, Duration::ZERO));
        }
    }

    /// Translates the reply to a request and records what it shows.
    fn answered(
        &mut self,
        socket: FileId,
        connection: &mut ServerSideClientConnection,
        pending: PendingRequest,
        frame: &Resp,
        replies: &mut DecodedReplyBatch,
        context: &mut Context<'_>,
    ) -> Result<Reply, String> {
        let command = pending.request.command;
        let belief = replies.belief(matches!(frame, Resp::Error(_)));
        let reply =
            translate(&self.plan, command.kind(), frame, belief, context).ok_or_else(|| {
                format!(
                    "the reply {} to {} is not understood",
                    frame.json(),
                    command.kind().name()
                )
            })?;
        replies.count += 1;
        let server = &mut self.servers[owner(socket)];
        if let Some(process) = &mut server.process {
            process.open_writes -= usize::from(can_write(command));
        }
        let InstanceId::Node(node) = server.party else {
            return Ok(reply);
        };
        replies.released += u32::from(std::mem::take(&mut connection.postponed));
        if !std::mem::take(&mut connection.blocked) {
            replies
                .notes
                .push(connection.gate(pending.request, verdict(reply), belief));
        }
        let peer = connection.client;
        let succeeded = !matches!(reply, Reply::Error(_) | Reply::Redirect(_) | Reply::Nil);
        if reply == Reply::Queued {
            connection.queued.extend(operation(command));
        } else if let Command::Exec | Command::Discard = command {
            for op in connection
                .queued
                .drain(..)
                .filter(|_| succeeded && command == Command::Exec)
            {
                self.executed(context.now, node, peer, op, replies);
            }
        } else if let (Command::Publish(channel), true) = (command, succeeded) {
            let message = pending.message;
            replies.notes.push(ServerEvent::Published {
                peer,
                channel,
                message,
            });
        } else if let Some(op) = operation(command)
            && succeeded
            && (reply != Reply::Int(0) || !matches!(op, ReplOp::Del(..)))
        {
            self.executed(context.now, node, peer, op, replies);
        }
        Ok(reply)
    }

    fn executed(
        &mut self,
        now: Time,
        node: NodeId,
        peer: HostId,
        op: ReplOp,
        replies: &mut DecodedReplyBatch,
    ) {
        self.watch_acknowledgement(node, replies.beliefs);
        self.writes.executed(now, op);
        self.note_acknowledged(usize::from(node.0), op);
        if let (WriteDuplicateStatus::Again { changed }, Some(write)) =
            (self.ledger.execute(node, op), op.write())
        {
            replies.notes.push(ServerEvent::Repeated {
                peer,
                write,
                changed,
            });
        }
    }

    /// Returns the event for a request that a node has read and has not answered in the same turn.
    /// Only a client pause does that to a command that does not block.
    pub(super) fn postponed(
        &mut self,
        node: NodeId,
        socket: FileId,
        belief: ReplicationStatus,
    ) -> Option<Effect> {
        let connection = self.clients.get_mut(&socket)?;
        let request = (*connection.pending.front()?)?.request;
        if connection.unread > 0 || connection.postponed || request.command.kind().is_blocking_pop()
        {
            return None;
        }
        connection.postponed = true;
        let note = connection.gate(request, GateVerdict::Postponed(Gate::ClientPause), belief);
        Some(Effect::Record(Event::Node(node, note)))
    }
}
