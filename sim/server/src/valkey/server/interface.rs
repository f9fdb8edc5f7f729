//! A server's inputs, effects and per-turn context. A server does no I/O, reads no clock and owns
//! no random generator.

use super::{BusInput, Module, Packets, Snapshots, Way};
use crate::valkey::address::{Addr, AddressBook, NodeId};
use crate::valkey::behaviour::Behaviour;
use crate::valkey::config::Config;
use crate::valkey::data::ElementLog;
use crate::valkey::message::{BusMessage, Message, Request};
use crate::valkey::note::Note;
use crate::valkey::particulars::ParticularsLog;
use crate::valkey::topology::Topologies;
use rebound_engine::{Calm, Time};
use rebound_net::{Closing, ConnectFailure};

/// The server's index of an accepted connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnSlot(pub u32);

impl ConnSlot {
    /// The operator's connection. It is local to the server's host and always open.
    pub const OPERATOR: ConnSlot = ConnSlot(0);
}

/// The sequence number of an outgoing connection to a primary or a migration target.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkNo(pub u32);

/// An input to a server.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
#[repr(u8)] // A tag of its own is read faster than one in a niche.
pub enum Input {
    /// A request on an accepted connection.
    Request(ConnSlot, Request),
    /// An accepted connection closed.
    Closed(ConnSlot, Closing),
    /// An outgoing connection was established.
    LinkConnected(LinkNo),
    /// An outgoing connection could not be established.
    LinkFailed(LinkNo, ConnectFailure),
    /// A message on an outgoing connection.
    LinkMessage(LinkNo, Message),
    /// An outgoing connection closed.
    LinkClosed(LinkNo),
    /// An event on the cluster bus connections with another node.
    Bus(NodeId, BusInput),
}

/// An action that a server asks its driver to perform at the end of the turn.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)] // A tag of its own is read faster than one in a niche.
pub enum Effect {
    /// Send on an accepted connection.
    Send(ConnSlot, Message),
    /// Close an accepted connection, after its pending output.
    Close(ConnSlot),
    /// Open a connection to a primary or a migration target.
    Dial(LinkNo, Addr),
    /// Send on an outgoing connection.
    LinkSend(LinkNo, Message),
    /// Close an outgoing connection.
    LinkClose(LinkNo),
    /// Open a connection on the cluster bus to another node.
    BusDial(NodeId),
    /// Send on a connection of the cluster bus.
    BusSend(NodeId, Way, BusMessage),
    /// Close a connection of the cluster bus.
    BusClose(NodeId, Way),
    /// Record a trace event.
    Note(Note),
    /// The process crashes (`serverPanic`).
    Panic,
    /// The process exits cleanly, after its pending output (`exit`).
    Exit,
}

/// The source of a server's random choices.
pub trait Chance {
    /// Returns a number in `0..n`. `topic` names the choice in schedules, and `calm` selects its
    /// default value.
    fn below(&mut self, topic: &'static str, n: u64, calm: Calm) -> u64;
}

/// What a server may use in a turn.
pub struct Turn<'a> {
    /// The present.
    pub now: Time,
    /// When applications give up blocking pops that have no time-out, as `CLIENT UNBLOCK` would:
    /// at the end of a run's load. [`Time::NEVER`] if they do not.
    pub pops_until: Time,
    /// The node's configuration, which its operator can change.
    pub config: &'a mut Config,
    /// The rules that the node follows.
    pub behaviour: &'static Behaviour,
    /// Which node listens where.
    pub addresses: &'a AddressBook,
    /// Snapshots in transit.
    pub snapshots: &'a mut Snapshots,
    /// Values that replies carry.
    pub elements: &'a mut ElementLog,
    /// Packets of the cluster bus in transit.
    pub packets: &'a mut Packets,
    /// What nodes have answered to `CLUSTER SLOTS`.
    pub topologies: &'a mut Topologies,
    /// What nodes have said of themselves in `INFO`.
    pub particulars: &'a mut ParticularsLog,
    /// Which nodes are pinged and gossiped about, when an election begins, and the `run_id` of a
    /// standalone server.
    pub chance: &'a mut dyn Chance,
    /// Who carries out the commands of real clients, where there are any.
    pub module: Option<&'a mut dyn Module>,
    /// What the server wants done, in order.
    pub effects: &'a mut Vec<Effect>,
}

impl Turn<'_> {
    /// Where clients are told to find a node of the cluster.
    pub(super) fn endpoint(&self, node: NodeId) -> Addr {
        if self.behaviour.redis.cluster_hostnames {
            self.addresses.endpoint(node)
        } else {
            AddressBook::of(node)
        }
    }
}
