//! The handlers of real clients' commands, run once the checks of `processCommand` pass. Each is
//! named after its command, and gives the replies of Valkey 8.0.1 unless it says otherwise.
//!
//! Unlike in Valkey, every write adds about 30 bytes to the replication offset, and the operator's
//! keys are invisible. Inline requests follow the quoting rules from before 9.0.

mod cluster;
mod connection;
mod glob;
mod info;
mod introspection;
mod keys;
mod lists;
mod lookup;
mod lua;
mod migrate;
mod pubsub;
mod scripting;
mod sentinel;
mod store;
mod strings;
mod table;
mod transactions;

pub(crate) use connection::ServerSideClientState;
pub(crate) use glob::matches as matches_pattern;
pub(crate) use lookup::{ServerKind, lookup};
pub(crate) use pubsub::ProtocolAndSubscriptions;
pub(crate) use sentinel::event;
pub(crate) use store::KeyspaceForRealClients;
pub(crate) use table::CommandTableEntry;

use rebound_sim::sentinel::{InstanceId, SentinelInfo};
use rebound_sim::valkey::{
    Behaviour, Command, ErrorKind, ExternalCommandContext as Node, ExternalCommandOutcome, Reply,
    Role,
};

use self::table::CommandHandler;
use crate::addresses::AnnouncedAddresses;
use crate::config::SessionConfig;
use crate::resp::{Arg, RespFrame};

/// The context in which a command executes.
pub(crate) struct CommandCall<'a> {
    pub args: &'a [Arg],
    pub client: &'a mut ServerSideClientState,
    pub store: &'a mut KeyspaceForRealClients,
    pub config: &'a SessionConfig,
    pub server: ExecutingServerInfo,
}

impl<'a> CommandCall<'a> {
    fn announced(&self) -> AnnouncedAddresses<'a> {
        self.client.announced(self.config)
    }

    pub(crate) fn on_node(&mut self, spec: &CommandTableEntry, node: &mut Node) -> HandlerResult {
        match spec.handler {
            CommandHandler::Node(handler) => handler(self, node),
            CommandHandler::Both(handler) => handler(self),
            CommandHandler::Sentinel(_) => unreachable!("looked up for a node"),
        }
    }

    pub(crate) fn on_sentinel(
        &mut self,
        spec: &CommandTableEntry,
        sentinel: &SentinelInfo,
    ) -> HandlerResult {
        match spec.handler {
            CommandHandler::Sentinel(handler) => handler(self, sentinel),
            CommandHandler::Both(handler) => handler(self),
            CommandHandler::Node(_) => unreachable!("looked up for a Sentinel"),
        }
    }
}

/// The properties of the executing server that handlers need.
#[derive(Copy, Clone, Debug)]
pub(crate) struct ExecutingServerInfo {
    pub process: InstanceId,
    pub version: &'static Behaviour,
    /// `None` for a Sentinel.
    pub role: Option<Role>,
    pub requirepass: bool,
}

impl ExecutingServerInfo {
    pub(crate) fn of(node: &Node) -> ExecutingServerInfo {
        let primary = node.server().primary();
        ExecutingServerInfo {
            process: InstanceId::Node(node.connection().0),
            version: node.behaviour(),
            role: Some(primary.map_or(Role::Primary, |_| Role::Replica)),
            requirepass: node.config().requirepass,
        }
    }

    fn server_kind(self) -> ServerKind {
        self.role.map_or(ServerKind::Sentinel, |_| ServerKind::Node)
    }
}

/// The result of a command handler.
pub(crate) type HandlerResult = Result<RespFrame, CommandError>;

/// The reason that a handler has no reply. Texts omit the leading `-`.
#[derive(Debug)]
pub(crate) enum CommandError {
    /// The client's own error, which would occur without a failover too.
    Usage(String),
    /// The server refuses the command.
    Refused(ErrorKind, String),
    /// Rebound does not implement `what`, which Valkey may or may not have.
    Unknown { what: String, text: String },
    /// The model completes the command, for example by blocking.
    Deferred(ExternalCommandOutcome),
}

impl CommandError {
    /// Creates an error with the code `ERR`.
    fn err(text: impl std::fmt::Display) -> CommandError {
        CommandError::Usage(format!("ERR {text}"))
    }

    pub(crate) fn out_of_memory() -> CommandError {
        CommandError::Usage("OOM command not allowed when used memory > 'maxmemory'.".to_owned())
    }
}

impl From<ErrorKind> for CommandError {
    fn from(error: ErrorKind) -> CommandError {
        CommandError::Usage(error.text()[1..].to_owned())
    }
}

/// `getLongLongFromObjectOrReply`
fn integer(arg: &Arg) -> Result<i64, CommandError> {
    arg.to_integer().ok_or(ErrorKind::NotAnInteger.into())
}

/// Runs one of the model's own commands, whose reply is `+OK`, an integer or an error.
fn native(node: &mut Node, command: Command) -> HandlerResult {
    let reply = node.call(command);
    if let Reply::Error(error) = reply {
        Err(error.into())
    } else if let Reply::Int(number) = reply {
        Ok(RespFrame::number(number))
    } else {
        Ok(RespFrame::OK)
    }
}

/// Formats 40 hexadecimal digits, like a run ID or a replication ID.
fn long_id(number: u64) -> String {
    format!("{number:040x}")
}
