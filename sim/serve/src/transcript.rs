//! The record of real clients' traffic: every connection, request and reply, with times.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use rebound_engine::Time;
use rebound_sim::valkey::{
    CommandKind, ExternalRequestId, Flags, MessageId, NodeId, Reply, WriteId,
};

use crate::commands::{
    CommandTableEntry, KeyspaceForRealClients, ProtocolAndSubscriptions, ServerKind,
    ServerSideClientState,
};
use crate::resp::{Arg, RespFrame};
use crate::step::ServeEndReason;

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
}

/// A real client's connection.
#[derive(Debug)]
pub(crate) struct TranscriptConnection {
    /// The server's state for the connection.
    pub client: ServerSideClientState,
    /// The mode as of the replies delivered so far.
    pub mode: ProtocolAndSubscriptions,
    pub server_kind: ServerKind,
    /// The node that has read from the connection.
    pub node: Option<NodeId>,
    /// True once the simulated connection is established. The real one was accepted immediately.
    pub is_connected: bool,
    /// True if the connection closes after the reply to its last request.
    pub is_quitting: bool,
    pub closed: Option<(TranscriptPosition, ConnectionCloseCause)>,
    /// Requests without a reply, in order.
    pub unanswered: VecDeque<ExternalRequestId>,
    /// Messages that the client gets after the next reply.
    pub postponed: Vec<RespFrame>,
}

/// The cause of a connection's close.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionCloseCause {
    Client,
    /// The server, or the network.
    Server,
    /// The session's end.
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
    /// True for a data command that only a real server implements.
    pub is_other_data: bool,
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
        self.kind.flags().any(data) || self.kind == CommandKind::EvalNoWrites || self.is_other_data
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
