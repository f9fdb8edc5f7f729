//! Classification of messages for the diagram's filter.

use crate::run::RunState;
use crate::story::{StoryKind, is_handshake};
use rebound_net::HostId;
use rebound_sim::scenario::HostRole;
use rebound_sim::valkey::{BusKind, Command, Message, NodeId, Reply};

/// Returns a message's kind, and `true` if a condensed diagram drops it as routine. A replica's
/// first handshake is routine, because every run starts with one.
pub(super) fn classify_message(
    run: &RunState,
    (from, to): (HostId, HostId),
    message: Message,
) -> (StoryKind, bool) {
    let names = run.names();
    match (names.role(from), names.role(to)) {
        (HostRole::Client(_), _) | (_, HostRole::Client(_)) => (StoryKind::Command, false),
        (HostRole::Node(from), HostRole::Node(to)) => {
            let unlinked = |node: NodeId| !run.node(node).linked;
            between_nodes(message, unlinked(from), unlinked(to))
        }
        _ if matches!(message, Message::Request(sent) if is_reconfiguration(sent.command)) => {
            (StoryKind::Operator, false)
        }
        _ => (StoryKind::Message, false),
    }
}

/// Returns `true` for the commands with which Sentinel reconfigures a node.
pub(super) fn is_reconfiguration(command: Command) -> bool {
    matches!(
        command,
        Command::ReplicaOf(_) | Command::Failover { .. } | Command::FailoverAbort
    )
}

/// Like [`classify_message`], for a message between two nodes. A node is unlinked until it has
/// been a primary or had its link up.
fn between_nodes(message: Message, from_unlinked: bool, to_unlinked: bool) -> (StoryKind, bool) {
    match message {
        // A forwarded command, or its reply.
        _ if message.number().is_some() => (StoryKind::Message, false),
        Message::Request(request) => {
            if let Command::Psync { failover, .. } = request.command {
                (StoryKind::Handshake, !failover && from_unlinked)
            } else if matches!(
                request.command,
                Command::ReplConfAck(_) | Command::ReplNewline
            ) {
                (StoryKind::Message, false)
            } else {
                (StoryKind::Handshake, true)
            }
        }
        Message::Reply { reply, .. } => {
            if reply == Reply::NewLine {
                (StoryKind::Message, false)
            } else if reply.accepts_psync() || matches!(reply, Reply::Error(_)) {
                (StoryKind::Handshake, to_unlinked)
            } else {
                (StoryKind::Handshake, true)
            }
        }
        Message::Snapshot(_) => (StoryKind::Handshake, to_unlinked),
        Message::Stream(_) if is_handshake(message) => (StoryKind::Handshake, false),
        Message::Stream(_) | Message::Bytes { .. } => (StoryKind::Message, false),
        Message::Bus(bus) => match bus.kind {
            BusKind::FailoverAuthAck
            | BusKind::FailoverAuthNack
            | BusKind::MfStart
            | BusKind::Meet => (StoryKind::Handshake, false),
            BusKind::FailoverAuthRequest
            | BusKind::Fail
            | BusKind::Update
            | BusKind::Ping
            | BusKind::Pong
            | BusKind::Publish
            | BusKind::PublishShard => (StoryKind::Message, false),
        },
    }
}
