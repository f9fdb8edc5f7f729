//! What goes into a server and what comes out: it does no I/O, reads no clock and holds no random
//! generator.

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

/// One of a server's accepted connections, by the server's own numbering.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnSlot(pub u32);

impl ConnSlot {
    /// The operator's, on the server's own machine: always there.
    pub const OPERATOR: ConnSlot = ConnSlot(0);
}

/// One of the connections that a server has opened to a primary, counted from its start.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkNo(pub u32);

/// What reaches a server.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
#[repr(u8)] // A tag of its own is read faster than one in a niche.
pub enum Input {
    /// A request on an accepted connection.
    Request(ConnSlot, Request),
    /// An accepted connection is over.
    Closed(ConnSlot, Closing),
    /// The connection to the primary is made.
    LinkConnected(LinkNo),
    /// It could not be made.
    LinkFailed(LinkNo, ConnectFailure),
    /// Something came from the primary.
    LinkMessage(LinkNo, Message),
    /// It is over.
    LinkClosed(LinkNo),
    /// Something happened on the connections of the cluster bus with another node.
    Bus(NodeId, BusInput),
}

/// What a server wants done, all of it at the end of its turn.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)] // A tag of its own is read faster than one in a niche.
pub enum Effect {
    /// Send on an accepted connection.
    Send(ConnSlot, Message),
    /// Close an accepted connection, after what was sent.
    Close(ConnSlot),
    /// Open a connection to a primary.
    Dial(LinkNo, Addr),
    /// Send on it.
    LinkSend(LinkNo, Message),
    /// Close it.
    LinkClose(LinkNo),
    /// Open a connection on the cluster bus to another node.
    BusDial(NodeId),
    /// Send on a connection of the cluster bus.
    BusSend(NodeId, Way, BusMessage),
    /// Close it.
    BusClose(NodeId, Way),
    /// Note this down.
    Note(Note),
    /// The process ends here (`serverPanic`).
    Panic,
    /// The process ends in order, after what was sent (`exit`).
    Exit,
}

/// Chance, as far as a node of a cluster leaves something to it.
pub trait Chance {
    /// One of `n`, counted from zero, for what `topic` says; `calm` is the answer that makes the
    /// least trouble.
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
