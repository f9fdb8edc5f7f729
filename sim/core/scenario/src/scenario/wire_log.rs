//! The traffic of a client as it crossed the wire: its dials, requests, replies and closes.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_net::ConnectFailure;
use rebound_server::valkey::NodeId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The commands with which a library sets up a connection, before it uses it.
const HANDSHAKE_COMMANDS: [&str; 10] = [
    "auth",
    "client",
    "command",
    "echo",
    "hello",
    "info",
    "ping",
    "readonly",
    "readwrite",
    "select",
];

/// The most requests of a transaction that are sent one by one.
const LONGEST_DIALOGUE: usize = 64;

/// One event on a connection, and its repetitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WireEntry {
    /// The virtual time of its first occurrence, which is the one that is quoted, in nanoseconds.
    pub at_ns: u64,
    /// The node or the Sentinel.
    pub server: String,
    /// The number of its connection, in the order of the dials, from zero.
    pub connection: u32,
    pub event: ConnectionEvent,
    /// The occurrences with this server, the same commands and the same errors. Requests for keys
    /// that were served are not counted.
    pub times: u64,
    /// The virtual time of the last of those.
    pub last_at_ns: u64,
}

/// An event at the client's end of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ConnectionEvent {
    Dial(DialOutcome),
    /// A pipeline, a transaction or a single request.
    Requests {
        quoted: Vec<WireRequest>,
        /// The number of further requests in it.
        unquoted: u64,
    },
    /// A `+switch-master`, the end of a subscription, or an error that answers no request.
    Push(String),
    Close(ClosingEnd),
}

/// The result of a connection attempt.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum DialOutcome {
    Connected,
    Refused,
    TimedOut,
    /// The client or the run ended it first.
    Pending,
}

impl From<ConnectFailure> for DialOutcome {
    fn from(failure: ConnectFailure) -> DialOutcome {
        match failure {
            ConnectFailure::Refused => DialOutcome::Refused,
            ConnectFailure::TimedOut => DialOutcome::TimedOut,
        }
    }
}

/// The end that has closed a connection. A loss in the network counts as the server's.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum ClosingEnd {
    Client,
    Server,
}

/// A request and its reply. `…` marks a cut, and secrets are masked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WireRequest {
    /// Its first words.
    pub request: String,
    /// Missing if none arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reply: Option<String>,
    /// The nanoseconds until the reply, or else until the end of the connection.
    pub waited_ns: u64,
    #[serde(skip)]
    pub has_key: bool,
    /// True if a healthy server may hold it for as long as it waited.
    #[serde(skip)]
    pub may_block: bool,
    /// True if it is a part of the command that a finding is about.
    #[serde(skip)]
    pub is_subject: bool,
    /// True if it only sets up its connection. [`WireLog::push_request`] decides that.
    #[serde(skip)]
    pub is_handshake: bool,
}

/// A command of the operator, which is a step of the scenario or another program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OperatorRequest {
    /// The virtual time in nanoseconds: of a program's request, or of the reply to a step.
    pub at_ns: u64,
    /// The node or the Sentinel.
    pub server: String,
    /// Its first words.
    pub request: String,
    /// Missing if none arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reply: Option<String>,
}

impl WireRequest {
    /// The words before an error that is one of the results of `EXEC`.
    pub const NESTED_ERROR: &str = "an array with ";

    pub fn command(&self) -> &str {
        self.request.split(' ').next().unwrap_or_default()
    }

    /// Returns its reply from the dash on, if that is or contains an error.
    pub fn error(&self) -> Option<&str> {
        let reply = self.reply.as_deref()?;
        let text = reply.strip_prefix(Self::NESTED_ERROR).unwrap_or(reply);
        text.starts_with('-').then_some(text)
    }

    pub fn is_served(&self) -> bool {
        self.reply.is_some() && self.error().is_none()
    }

    pub fn is(&self, command: &str) -> bool {
        self.command().eq_ignore_ascii_case(command)
    }
}

/// A change after which a node can serve clients.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RecoveryKind {
    Promoted,
    Restarted,
}

/// All traffic of one client.
#[derive(Debug, Default)]
pub struct WireLog {
    /// In order, each with one occurrence.
    pub entries: Vec<WireEntry>,
    /// The start of the first fault. A healthy deployment gives the errors before it too.
    pub disturbed_at: Time,
    pub ends_at: Time,
    /// In order of time.
    pub recoveries: Vec<(Time, NodeId, RecoveryKind)>,
    /// The requests without keys that others than this client have sent.
    pub operator_requests: Vec<OperatorRequest>,
    latest: BTreeMap<u32, LatestRequests>,
}

/// The last entry with requests on a connection.
#[derive(Copy, Clone, Debug)]
struct LatestRequests {
    index: usize,
    sent_at: Time,
    is_handshake: bool,
}

impl WireEntry {
    pub fn is_handshake(&self) -> bool {
        self.requests().iter().any(|request| request.is_handshake)
    }

    pub fn requests(&self) -> &[WireRequest] {
        match &self.event {
            ConnectionEvent::Requests { quoted, .. } => quoted,
            ConnectionEvent::Dial(_) | ConnectionEvent::Push(_) | ConnectionEvent::Close(_) => &[],
        }
    }
}

impl WireLog {
    pub fn push(&mut self, at: Time, server: String, connection: u32, event: ConnectionEvent) {
        self.entries.push(WireEntry {
            at_ns: at.0,
            server,
            connection,
            event,
            times: 1,
            last_at_ns: at.0,
        });
    }

    /// Adds a request to the entry that it continues, or else to a new one. Returns its index.
    pub fn push_request(
        &mut self,
        at: Time,
        server: String,
        connection: u32,
        mut next: WireRequest,
    ) -> usize {
        let latest = self.latest.get_mut(&connection);
        let is_unused = latest.as_ref().is_none_or(|latest| latest.is_handshake);
        next.is_handshake = is_unused && HANDSHAKE_COMMANDS.iter().any(|name| next.is(name));

        if let Some(latest) = latest
            && latest.is_handshake == next.is_handshake
            && let ConnectionEvent::Requests { quoted, .. } = &mut self.entries[latest.index].event
            && latest.is_continued_by(quoted, at)
        {
            latest.sent_at = at;
            quoted.push(next);
            return latest.index;
        }

        let latest = LatestRequests {
            index: self.entries.len(),
            sent_at: at,
            is_handshake: next.is_handshake,
        };
        self.latest.insert(connection, latest);
        let event = ConnectionEvent::Requests {
            quoted: vec![next],
            unquoted: 0,
        };
        self.push(at, server, connection, event);
        latest.index
    }
}

impl LatestRequests {
    fn is_continued_by(self, requests: &[WireRequest], at: Time) -> bool {
        if at == self.sent_at || requests.last().is_some_and(|last| last.is("asking")) {
            return true;
        }

        if requests.len() >= LONGEST_DIALOGUE {
            return false;
        }

        let ends_transaction = |request: &WireRequest| request.is("exec") || request.is("discard");
        let mut unfinished = requests
            .iter()
            .rev()
            .take_while(|request| !ends_transaction(request));
        unfinished.any(|request| request.is("multi") && request.is_served())
    }
}
