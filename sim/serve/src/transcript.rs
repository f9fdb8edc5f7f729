//! The record of real clients' traffic: every connection, request and reply, with times.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use rebound_engine::Time;
use rebound_sim::scenario::wire_evidence::PossibleWrite;
use rebound_sim::valkey::{
    CommandKind, ExternalRequestId, Flags, MessageId, NodeId, Reply, WriteId,
};

use crate::classify::unmodelled_kind;
use crate::commands::{
    CommandTableEntry, KeyspaceForRealClients, ProtocolAndSubscriptions, ServerKind,
    ServerSideClientState,
};
use crate::resp::{Arg, RespFrame};
use crate::step::{ProgramConnection, ServeEndReason};

/// One input to the bridge: a step or a network event. Its number is the same in every pass over
/// the session.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TranscriptPosition {
    pub number: u64,
    pub at: Time,
}

/// The record of a session so far.
#[derive(Debug, Default)]
pub(crate) struct ClientTrafficTranscript {
    pub connections: Vec<TranscriptConnection>,
    /// Indexed by [`ExternalRequestId`].
    pub exchanges: Vec<RequestReplyExchange>,
    pub store: KeyspaceForRealClients,
    /// Subscription events at nodes, with their connections.
    pub subscriptions: Vec<(TranscriptPosition, u32, SubscriptionEvent)>,
    /// The number of requests for each command that Rebound does not implement.
    pub unknown: BTreeMap<String, u64>,
    /// Those of them that [need a real server](Self::needs_real_server).
    pub unmodelled: BTreeSet<String>,
    /// The index and the time of each exit of a program in virtual time.
    pub program_exits: Vec<(usize, Time)>,
    pub latest: TranscriptPosition,
    pub end: Option<ServeEndReason>,
}

impl ClientTrafficTranscript {
    pub(crate) fn exchange(&self, call: ExternalRequestId) -> &RequestReplyExchange {
        &self.exchanges[call.0 as usize]
    }

    pub(crate) fn connection(&self, number: u32) -> &TranscriptConnection {
        &self.connections[number as usize]
    }

    /// Returns the moment at which a connection closed, or else the latest one.
    pub(crate) fn end_of(&self, connection: &TranscriptConnection) -> TranscriptPosition {
        connection.closed.map_or(self.latest, |(moment, _)| moment)
    }

    /// Returns true if the model's rejection of this request changes what the application does.
    /// Libraries carry on without housekeeping such as `CLIENT TRACKING`, but not without their data.
    pub(crate) fn needs_real_server(&self, call: ExternalRequestId) -> bool {
        let exchange = self.exchange(call);
        self.connection(exchange.connection).server_kind == ServerKind::Node
            && (exchange.is_data_command()
                || exchange.kind == CommandKind::Script
                || unmodelled_kind(&exchange.args).is_some())
    }
}

/// The first name and library that a connection has declared, whether or not a server heard it.
#[derive(Debug, Default)]
pub(crate) struct DeclaredIdentity {
    name: Option<Arg>,
    pub library: Option<Arg>,
    pub version: Option<Arg>,
}

impl DeclaredIdentity {
    /// Records a request, if it is `CLIENT SETNAME`, `CLIENT SETINFO` or `HELLO … SETNAME`.
    pub(crate) fn observe(&mut self, args: &[Arg]) {
        let is = |index: usize, word| args.get(index).is_some_and(|arg| arg.is_keyword(word));
        let (field, index) = if is(0, "hello") && is(2, "setname") {
            (&mut self.name, 3)
        } else if is(0, "hello") && is(2, "auth") && is(5, "setname") {
            (&mut self.name, 6)
        } else if is(0, "client") && is(1, "setname") {
            (&mut self.name, 2)
        } else if is(0, "client") && is(1, "setinfo") && is(2, "lib-name") {
            (&mut self.library, 3)
        } else if is(0, "client") && is(1, "setinfo") && is(2, "lib-ver") {
            (&mut self.version, 3)
        } else {
            return;
        };
        let is_valid = |value: &&Arg| !value.is_empty() && value.iter().all(u8::is_ascii_graphic);
        *field = field
            .take()
            .or_else(|| args.get(index).filter(is_valid).cloned());
    }

    /// Returns the connection's name, or else its library's name.
    pub(crate) fn label(&self) -> Option<&Arg> {
        self.name.as_ref().or(self.library.as_ref())
    }
}

/// A real client's connection.
#[derive(Debug)]
pub(crate) struct TranscriptConnection {
    /// The server's state for the connection.
    pub client: ServerSideClientState,
    /// The mode as of the replies delivered so far.
    pub mode: ProtocolAndSubscriptions,
    pub server_kind: ServerKind,
    pub identity: DeclaredIdentity,
    /// The number of the process that opened it, if that is known.
    pub process: Option<u32>,
    /// Its origin, if the client runs in virtual time.
    pub program: Option<ProgramConnection>,
    /// The node that has read from the connection.
    pub node: Option<NodeId>,
    /// True once the simulated connection is established. The real one was accepted immediately.
    pub is_connected: bool,
    /// True if the connection closes after the reply to its last request.
    pub is_quitting: bool,
    pub opened_at: Time,
    pub closed: Option<(TranscriptPosition, ConnectionCloseCause)>,
    /// Requests without a reply, in order.
    pub unanswered: VecDeque<ExternalRequestId>,
    /// Messages that the client gets after the next reply.
    pub postponed: Vec<RespFrame>,
}

impl TranscriptConnection {
    /// Returns the index of its program, or `None` under `serve`.
    pub(crate) fn program_index(&self) -> Option<usize> {
        self.program.map(|it| it.index)
    }
}

/// The cause of a connection's close.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionCloseCause {
    Client,
    /// The server, or the network.
    Server,
    /// The end of the session, or of the connection's program.
    End,
}

/// A request with its effects and its reply.
#[derive(Debug)]
pub(crate) struct RequestReplyExchange {
    pub connection: u32,
    /// Empty for a protocol error.
    pub args: Vec<Arg>,
    pub spec: Option<&'static CommandTableEntry>,
    pub kind: CommandKind,
    pub has_reached_server: bool,
    /// The evidence of a write in a real server's reply.
    pub possible_write: Option<PossibleWrite>,
    /// True for a `WAIT` or `WAITAOF` whose reply counts the copies that it asked for.
    pub is_wait_satisfied: bool,
    /// The IDs of its keys, in a cluster.
    pub keys: Vec<u32>,
    pub sent: TranscriptPosition,
    /// The IDs of its writes.
    pub writes: Range<u32>,
    /// For an executed `GET`, `SET`, `DEL` or `INCR` without options, the key and its latest write
    /// afterwards.
    pub subject: Option<(u32, Option<WriteId>)>,
    pub answer: Option<(TranscriptPosition, Reply)>,
    /// A summary of the reply.
    pub reply_summary: String,
}

impl RequestReplyExchange {
    /// Returns true for a data command. Only these count as the application's, not the library's.
    pub(crate) fn is_data_command(&self) -> bool {
        let data = Flags::READ.with(Flags::WRITE).with(Flags::MAY_REPLICATE);
        self.kind.flags().any(data) || self.kind == CommandKind::EvalNoWrites
    }

    /// Returns the reply's error code, if it is an error or a redirect.
    pub(crate) fn error_code(&self) -> Option<&str> {
        self.reply_summary.strip_prefix('-')?.split(' ').next()
    }

    /// Returns a summary of the request, without any password.
    pub(crate) fn request_summary(&self) -> String {
        let auth = self.args.iter().position(|arg| arg.is_keyword("auth"));
        let shown = auth.map_or(4, |place| place + 1).min(4);
        let args = self.args.iter().take(shown).map(Arg::to_string);
        let more = (self.args.len() > shown).then(|| "…".to_owned());
        if self.args.is_empty() {
            "bytes that are not RESP".to_owned()
        } else {
            args.chain(more).collect::<Vec<_>>().join(" ")
        }
    }
}

/// An event of a subscriber's connection.
#[derive(Copy, Clone, Debug)]
pub(crate) enum SubscriptionEvent {
    /// The subscription to a channel was confirmed, in reply to this request.
    Joined(u32, ExternalRequestId),
    /// The client unsubscribed from a channel, or closed the connection.
    Left(u32),
    /// The server closed a connection that was subscribed to this channel.
    Lost(u32),
    Heard(MessageId),
}
