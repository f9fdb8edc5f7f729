//! A canonical text for recorded and modelled replies, by which they are compared: servers appear
//! by name, values by type, and errors verbatim.

use rebound_sim::valkey::{CommandKind, FailoverState, LinkState, NodeId, Reply, Role};
use serde_json::Value;

use super::command_parser::RecordedCommandParser;
use crate::recording::node_table::NodeTable;

/// The canonical text of a message to a subscriber.
pub(crate) const MESSAGE: &str = "a message";

/// Returns the canonical text of a recorded reply to `cmd`.
pub fn recorded(reply: &Value, cmd: &str, servers: &NodeTable) -> String {
    match reply {
        Value::Null => "no reply".to_owned(),
        Value::String(text) => match text.as_bytes().first() {
            Some(b'-') => servers.with_names(text),
            Some(b'$') if text != "$-1" && !cmd.starts_with("OBJECT") => "a value".to_owned(),
            // The number of keys depends on which client commands the recording sampled.
            Some(b':') if cmd == "DBSIZE" => "a number".to_owned(),
            _ if text == "*-1" => "$-1".to_owned(),
            _ => text.clone(),
        },
        Value::Array(parts) => format_array(parts, cmd, servers),
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => reply.to_string(),
    }
}

fn format_array(parts: &[Value], cmd: &str, servers: &NodeTable) -> String {
    let text = |index: usize| parts.get(index).and_then(Value::as_str).unwrap_or("");
    match (text(0), cmd) {
        ("$subscribe", _) => "subscribed".to_owned(),
        ("$message", _) => MESSAGE.to_owned(),
        ("$slave", "ROLE") => {
            let port = text(2).trim_start_matches(':').parse().ok();
            let primary = port.and_then(|port| servers.at_port(port));
            let primary = primary.map_or("somebody else", |node| servers.name(node));
            let link = match text(3) {
                "$connected" => "connected",
                "$sync" => "sync",
                _ => "not connected",
            };
            format!("replica of {primary}, {link}")
        }
        ("$master", "ROLE") => "primary".to_owned(),
        _ => format!("array of {}", parts.len()),
    }
}

/// Returns the canonical text of the model's reply to `command`.
pub fn answer(
    reply: &Reply,
    command: CommandKind,
    reader: &RecordedCommandParser,
    servers: &NodeTable,
) -> String {
    match (reply, command) {
        (Reply::Int(_), CommandKind::DbSize) => "a number".to_owned(),
        _ => format_model_reply(reply, reader, servers),
    }
}

/// Returns the canonical text of a reply of the model, whatever the command.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "other replies compare by their summary"
)]
pub(crate) fn format_model_reply(
    reply: &Reply,
    reader: &RecordedCommandParser,
    servers: &NodeTable,
) -> String {
    let redirect = |to| servers.with_names(&reader.addresses.text(to));
    match *reply {
        Reply::Value(_) => "a value".to_owned(),
        Reply::Array(n) => format!("array of {n}"),
        Reply::Elements(elements) => format!("array of {}", elements.count),
        Reply::Published(_) => MESSAGE.to_owned(),
        Reply::Info {
            belief: status,
            primary,
            ..
        } => match status.role {
            Role::Primary => "primary".to_owned(),
            Role::Replica => {
                let primary = primary.and_then(|addr| reader.addresses.node(addr));
                let primary = primary.map_or("somebody else", |node| servers.name(node));
                let link = match status.link {
                    LinkState::Up => "connected",
                    LinkState::Sync => "sync",
                    LinkState::None | LinkState::Down => "not connected",
                };
                format!("replica of {primary}, {link}")
            }
        },
        Reply::NewLine => String::new(),
        _ => reply.summary(redirect),
    }
}

/// Returns the target of a redirect, given its canonical text.
pub fn target(text: &str, servers: &NodeTable) -> Option<NodeId> {
    servers.node(text.strip_prefix("-REDIRECT ")?)
}

/// A server's role, failover state and link, as `INFO replication` reports them.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct InfoReplicationState {
    pub role: Role,
    pub failover: FailoverState,
    /// `true` if it is a replica whose link to its primary is up.
    pub linked: bool,
}

impl std::fmt::Display for InfoReplicationState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let role = match (self.role, self.linked) {
            (Role::Primary, _) => "primary",
            (Role::Replica, true) => "replica, link up",
            (Role::Replica, false) => "replica, link down",
        };
        write!(f, "{role}, {}", self.failover.name())
    }
}
