//! The commands that Rebound has sent to real servers, in the form in which audits compare them.

use rebound_engine::Time;
use rebound_net::HostId;

/// A command of the operator or of `exercise`, and its result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandExchange {
    /// The server.
    pub host: HostId,
    /// The time at which the command was sent.
    pub sent_at: Time,
    /// The name of the command, with its subcommand.
    pub name: String,
    /// The start of the command, without secrets.
    pub text: String,
    /// A hash of the whole command and its connection.
    pub digest: u64,
    /// `true` if it can change data.
    pub may_write: bool,
    /// The result.
    pub outcome: ExchangeOutcome,
}

/// The result of a [`CommandExchange`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExchangeOutcome {
    /// The server has answered.
    Answered(RecordedReply),
    /// The connection closed first.
    Disconnected,
    /// The command was still waiting at the end of the run.
    Unanswered {
        /// [`RecordedReply::role_digest`] at that time.
        role_digest: u64,
    },
}

/// A reply, with the circumstances in which the server gave it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedReply {
    /// The time of the reply.
    pub at: Time,
    /// The start of the reply.
    pub text: String,
    /// The whole reply, if it is a text with lines, as that of `INFO` or `CLIENT LIST` is.
    pub lines: Option<String>,
    /// A hash of the whole reply. It ignores an order that the server does not promise.
    pub digest: u64,
    /// The first word of an error.
    pub error_code: Option<String>,
    /// True for an error with which the server admits a failure of its own.
    pub is_server_error: bool,
    /// A hash of the server's role, its slots and its cluster state.
    pub role_digest: u64,
    /// The slots that a node of a cluster owns, as inclusive ranges.
    pub slots: Vec<(u32, u32)>,
    /// A hash of its replication state, its wall clock, and the amount of its other input.
    pub input_digest: u64,
}

/// A command in a replication stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicatedCommand {
    /// The time at which the primary sent it.
    pub at: Time,
    /// Its name in upper case.
    pub name: String,
    /// Its start, which may contain a secret.
    pub text: Vec<u8>,
    /// A hash of the command and its database. It ignores readings of the wall clock.
    pub digest: u64,
}
