//! Untimed connections, which deliver in order after arbitrary delays.

use std::ops::{Deref, DerefMut};

use rebound_net::Closing;
use rebound_sim::client;
use rebound_sim::valkey::{Command, ConnSlot, LinkNo, Message, NodeId, Reply, Tag};

use crate::state::Kept;

/// The end that opened a connection, with its own handle for it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Opener {
    /// A replica, or a node that is about to become one.
    Node(NodeId, LinkNo),
    /// A client, by its index.
    Client(u8, client::ConnSlot),
}

/// A direction of a connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Way {
    /// From the opener.
    Forward,
    /// To the opener.
    Backward,
}

/// A message or a close that is in flight.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Carried {
    Message(Message),
    /// The end of the connection.
    End(Closing),
}

/// A queued payload. `joined` is set if it shares a segment with the previous one.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Item {
    pub what: Carried,
    pub joined: bool,
}

/// A connection.
#[derive(Clone, Debug)]
pub(crate) struct Wire {
    /// A serial number for traces. It is not part of the state's identity.
    pub number: u32,
    pub state: Kept<WireState>,
}

/// The hashed state of a connection.
#[derive(Clone, Debug, Hash)]
pub(crate) struct WireState {
    pub opener: Opener,
    pub to: NodeId,
    /// The handle of the accepting node.
    pub slot: ConnSlot,
    /// The payloads in flight, by direction.
    pub ways: [Vec<Item>; 2],
    /// Set while the opener's end and the acceptor's end, respectively, are open.
    pub has: [bool; 2],
    /// Set if the network has broken the connection.
    pub cut: bool,
    /// The number of requests without a reply.
    pub asked: u8,
    /// The latest acknowledged replication offset.
    pub acked: u64,
}

impl Deref for Wire {
    type Target = WireState;

    fn deref(&self) -> &WireState {
        self.state.get()
    }
}

impl DerefMut for Wire {
    fn deref_mut(&mut self) -> &mut WireState {
        self.state.change()
    }
}

impl Wire {
    pub(crate) fn new(opener: Opener, to: NodeId, slot: ConnSlot, number: u32) -> Wire {
        let state = WireState {
            opener,
            to,
            slot,
            ways: [Vec::new(), Vec::new()],
            has: [true; 2],
            cut: false,
            asked: 0,
            acked: 0,
        };
        Wire {
            number,
            state: Kept::new(state),
        }
    }
}

impl WireState {
    /// Closes the end that sends in direction `way`, and drops the data addressed to it.
    pub(crate) fn leave(&mut self, way: Way) {
        self.has[way as usize] = false;
        self.ways[1 - way as usize].clear();
    }

    /// Returns the queue of one direction.
    pub(crate) fn way(&mut self, way: Way) -> &mut Vec<Item> {
        &mut self.ways[way as usize]
    }

    /// Returns whether anything is in flight.
    pub(crate) fn is_busy(&self) -> bool {
        self.ways.iter().any(|way| !way.is_empty())
    }

    /// Returns whether both ends are closed.
    pub(crate) fn is_over(&self) -> bool {
        self.has == [false, false]
    }

    /// Returns whether the next delivery is part of a handshake, which affects only this
    /// connection.
    pub(crate) fn introduces(&self, way: Way) -> bool {
        let first = self.ways[way as usize].first().map(|item| item.what);
        match (first, self.opener) {
            (Some(Carried::Message(Message::Request(request))), _) => {
                is_introduction(request.command)
            }
            (Some(Carried::Message(Message::Reply { reply, .. })), Opener::Node(..)) => {
                matches!(reply, Reply::Ok | Reply::Pong)
            }
            (Some(Carried::Message(Message::Reply { tag, .. })), Opener::Client(..)) => {
                tag == GREETING
            }
            (Some(Carried::Message(_) | Carried::End(_)) | None, _) => false,
        }
    }

    /// Queues a payload, unless it cannot arrive. `first` starts a new segment.
    pub(crate) fn send(&mut self, way: Way, what: Carried, first: bool) {
        let there = self.has[1 - way as usize] && !self.cut;
        if there {
            self.way(way).push(Item {
                what,
                joined: !first,
            });
        }
    }

    /// Removes and returns the next segment.
    pub(crate) fn take(&mut self, way: Way) -> Vec<Carried> {
        let items = self.way(way);
        let more = items.iter().skip(1).take_while(|item| item.joined).count();
        items.drain(..1 + more).map(|item| item.what).collect()
    }
}

/// The tag of a client's handshake command.
const GREETING: Tag = Tag::own(0);

fn is_introduction(command: Command) -> bool {
    matches!(
        command,
        Command::ClientCapa
            | Command::ReadOnly
            | Command::Ping
            | Command::Auth
            | Command::ReplConfAddress(_)
            | Command::ReplConfCapa
            | Command::ReplConfVersion
            | Command::ReplConfCapaDualChannel
    )
}
