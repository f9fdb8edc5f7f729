//! The model checker's connections, which deliver messages in order after arbitrary delays.

use std::ops::{Deref, DerefMut};

use rebound_net::CloseReason;
use rebound_sim::client;
use rebound_sim::valkey::{Command, ConnSlot, Message, NodeId, PrimaryLinkId, Reply, RequestTag};

use crate::interned::Interned;

/// The end that opened a connection, with its own handle for it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum ConnectionOpener {
    /// A replica, or a node that is about to become one.
    Node(NodeId, PrimaryLinkId),
    /// A client, by its index.
    Client(u8, client::ConnSlot),
}

/// A direction of a connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum ConnectionDirection {
    /// From the opener.
    Forward,
    /// To the opener.
    Backward,
}

/// A message or a close that is in flight.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum InFlightPayload {
    Message(Message),
    /// The end of the connection.
    End(CloseReason),
}

/// A queued payload. `joined` is set if it shares a segment with the previous one.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct QueuedPayload {
    pub payload: InFlightPayload,
    pub joined: bool,
}

/// A connection.
#[derive(Clone, Debug)]
pub(crate) struct ExploredConnection {
    /// A serial number for traces. It is not part of the state's identity.
    pub number: u32,
    pub state: Interned<ExploredConnectionState>,
}

/// The hashed state of a connection.
#[derive(Clone, Debug, Hash)]
pub(crate) struct ExploredConnectionState {
    pub opener: ConnectionOpener,
    pub to: NodeId,
    /// The handle of the accepting node.
    pub slot: ConnSlot,
    /// The payloads in flight, by direction.
    pub queues: [Vec<QueuedPayload>; 2],
    /// Set while the opener's end and the acceptor's end, respectively, are open.
    pub has: [bool; 2],
    /// Set if the network has broken the connection.
    pub cut: bool,
    /// The number of requests without a reply.
    pub open_requests: u8,
    /// The latest acknowledged replication offset.
    pub acked_offset: u64,
}

impl Deref for ExploredConnection {
    type Target = ExploredConnectionState;

    fn deref(&self) -> &ExploredConnectionState {
        self.state.get()
    }
}

impl DerefMut for ExploredConnection {
    fn deref_mut(&mut self) -> &mut ExploredConnectionState {
        self.state.make_mut()
    }
}

impl ExploredConnection {
    pub(crate) fn new(
        opener: ConnectionOpener,
        to: NodeId,
        slot: ConnSlot,
        number: u32,
    ) -> ExploredConnection {
        let state = ExploredConnectionState {
            opener,
            to,
            slot,
            queues: [Vec::new(), Vec::new()],
            has: [true; 2],
            cut: false,
            open_requests: 0,
            acked_offset: 0,
        };
        ExploredConnection {
            number,
            state: Interned::new(state),
        }
    }
}

impl ExploredConnectionState {
    /// Closes the end that sends in direction `direction`, and drops the data addressed to it.
    pub(crate) fn leave(&mut self, direction: ConnectionDirection) {
        self.has[direction as usize] = false;
        self.queues[1 - direction as usize].clear();
    }

    /// Returns the queue of one direction.
    pub(crate) fn direction(&mut self, direction: ConnectionDirection) -> &mut Vec<QueuedPayload> {
        &mut self.queues[direction as usize]
    }

    /// Returns the payload that arrives next in `direction`.
    pub(crate) fn peek(&self, direction: ConnectionDirection) -> Option<InFlightPayload> {
        Some(self.queues[direction as usize].first()?.payload)
    }

    /// Like [`peek`](Self::peek), but returns a forwarded command instead of its header.
    pub(crate) fn peek_past_header(
        &self,
        direction: ConnectionDirection,
    ) -> Option<InFlightPayload> {
        let is_header = |payload: &InFlightPayload| {
            matches!(payload, InFlightPayload::Message(Message::Request(request))
                if matches!(request.command, Command::ForwardedFor { .. }))
        };
        let mut payloads = self.queues[direction as usize]
            .iter()
            .map(|item| item.payload);
        payloads.find(|payload| !is_header(payload))
    }

    /// Returns whether anything is in flight.
    pub(crate) fn is_busy(&self) -> bool {
        self.queues.iter().any(|direction| !direction.is_empty())
    }

    /// Returns whether both ends are closed.
    pub(crate) fn is_over(&self) -> bool {
        self.has == [false, false]
    }

    /// Returns whether the next delivery is part of a handshake, which affects only this
    /// connection.
    pub(crate) fn is_handshake_next(&self, direction: ConnectionDirection) -> bool {
        let Some(InFlightPayload::Message(message)) = self.peek(direction) else {
            return false;
        };
        match (message, self.opener) {
            (Message::Request(request), _) => is_handshake(request.command),
            (Message::Reply { tag, reply }, ConnectionOpener::Node(..)) => {
                tag == GREETING && matches!(reply, Reply::Ok | Reply::Pong)
            }
            (Message::Reply { tag, .. }, ConnectionOpener::Client(..)) => tag == GREETING,
            (_, _) => false,
        }
    }

    /// Removes and returns the next segment.
    pub(crate) fn take(&mut self, direction: ConnectionDirection) -> Vec<InFlightPayload> {
        let items = self.direction(direction);
        let more = items.iter().skip(1).take_while(|item| item.joined).count();
        items.drain(..1 + more).map(|item| item.payload).collect()
    }
}

/// The tag of a handshake command.
const GREETING: RequestTag = RequestTag::own(0);

fn is_handshake(command: Command) -> bool {
    matches!(
        command,
        Command::ClientCapa
            | Command::ReadOnly
            | Command::Ping
            | Command::Auth
            | Command::ReplConfAddress(_)
            | Command::ReplConfCapa
            | Command::ReplConfVersion
            | Command::ReplConfRdbVersion(_)
            | Command::ReplConfCapaDualChannel
            | Command::ReplNewline
    )
}
