//! The input events, output actions and context of the server state machine. A server does no I/O,
//! reads no clock and owns no random generator.

use std::collections::BTreeMap;

use super::{BusDirection, BusLinkEvent, BusPacketStore, ExternalCommandHandler, RdbSnapshotStore};
use crate::valkey::{
    Addr, AddressBook, Behaviour, BusMessage, ClusterSlotsReplies, Config, InjectedDefect, Message,
    MgetValueTable, NodeId, Request, ServerEvent, StableInfoFieldsInterner,
};
use rebound_engine::{DefaultChoice, Time};
use rebound_net::{CloseReason, ConnectFailure};

/// The server's index of an accepted connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnSlot(pub u32);

impl ConnSlot {
    /// The operator's connection. It is local to the server's host and always open.
    pub const OPERATOR: ConnSlot = ConnSlot(0);
}

/// The sequence number of an outgoing connection to a primary or a migration target.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PrimaryLinkId(pub u32);

/// An input to a server.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
#[repr(u8)] // A tag of its own is read faster than one in a niche.
pub enum Input {
    /// A request on an accepted connection.
    Request(ConnSlot, Request),
    /// An accepted connection closed.
    Closed(ConnSlot, CloseReason),
    /// An outgoing connection was established.
    LinkConnected(PrimaryLinkId),
    /// An outgoing connection could not be established.
    LinkFailed(PrimaryLinkId, ConnectFailure),
    /// A message on an outgoing connection.
    LinkMessage(PrimaryLinkId, Message),
    /// An outgoing connection closed.
    LinkClosed(PrimaryLinkId),
    /// An event on the cluster bus connections with another node.
    Bus(NodeId, BusLinkEvent),
    /// The process receives `SIGTERM`.
    Terminate,
}

/// The source of an input, which `epoll` reports as a whole.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum InputSocket {
    Client(ConnSlot),
    Link(PrimaryLinkId),
    Bus { peer: NodeId, is_inbound: bool },
    Signal,
}

impl Input {
    fn socket(&self) -> InputSocket {
        match *self {
            Input::Request(slot, _) | Input::Closed(slot, _) => InputSocket::Client(slot),
            Input::LinkConnected(link)
            | Input::LinkFailed(link, _)
            | Input::LinkMessage(link, _)
            | Input::LinkClosed(link) => InputSocket::Link(link),
            Input::Bus(peer, event) => {
                let is_inbound = matches!(
                    event,
                    BusLinkEvent::Closed(BusDirection::In)
                        | BusLinkEvent::Message(BusDirection::In, _)
                );
                InputSocket::Bus { peer, is_inbound }
            }
            Input::Terminate => InputSocket::Signal,
        }
    }
}

/// Puts each socket's inputs together, in the order in which the sockets became readable.
///
/// A client's FIN comes last: `readQueryFromClient` (8.0.1, networking.c) sees it only after the
/// client's data, and leaves the client to `beforeSleep` to free. A reset keeps its place, because
/// it makes `getpeername` fail at once, so `findReplica` no longer finds that replica.
pub(super) fn group_by_socket(inputs: &mut [Input]) {
    let mut ranks = BTreeMap::new();
    for (rank, input) in inputs.iter().enumerate() {
        ranks.entry(input.socket()).or_insert(rank);
    }
    inputs.sort_by_cached_key(|input| {
        let is_fin = matches!(input, Input::Closed(_, CloseReason::Fin));
        (is_fin, ranks[&input.socket()])
    });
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
    Dial(PrimaryLinkId, Addr),
    /// Send on an outgoing connection.
    LinkSend(PrimaryLinkId, Message),
    /// Close an outgoing connection.
    LinkClose(PrimaryLinkId),
    /// Open a connection on the cluster bus to another node.
    BusDial(NodeId),
    /// Send on a connection of the cluster bus.
    BusSend(NodeId, BusDirection, BusMessage),
    /// Close a connection of the cluster bus.
    BusClose(NodeId, BusDirection),
    /// Record a trace event.
    Note(ServerEvent),
    /// The process crashes (`serverPanic`).
    Panic,
    /// The process exits cleanly, after its pending output (`exit`).
    Exit,
}

/// The source of a server's random choices.
pub trait RandomSource {
    /// Returns a number in `0..n`. `topic` names the choice in schedules, and `default` selects its
    /// default value.
    fn below(&mut self, topic: &'static str, n: u64, default: DefaultChoice) -> u64;
}

/// The environment in which a server runs one turn of its event loop.
pub struct EventLoopTurn<'a> {
    /// The current virtual time.
    pub now: Time,
    /// The time at which applications cancel blocking pops without a timeout, as `CLIENT UNBLOCK`
    /// would. This is the end of the workload, or [`Time::NEVER`].
    pub pops_until: Time,
    /// The node's configuration, which `CONFIG SET` can change.
    pub config: &'a mut Config,
    /// The rules that the node follows.
    pub version: &'static Behaviour,
    /// The addresses of all nodes.
    pub addresses: &'a AddressBook,
    /// Snapshots in transit.
    pub snapshots: &'a mut RdbSnapshotStore,
    /// The values of `MGET` replies.
    pub elements: &'a mut MgetValueTable,
    /// Packets of the cluster bus in transit.
    pub packets: &'a mut BusPacketStore,
    /// The replies to `CLUSTER SLOTS`.
    pub topologies: &'a mut ClusterSlotsReplies,
    /// The fields of `INFO` replies.
    pub particulars: &'a mut StableInfoFieldsInterner,
    /// The randomness for cluster pings, gossip and election delays, and for the `run_id` of a
    /// standalone server.
    pub chance: &'a mut dyn RandomSource,
    /// The implementation of real clients' commands, if the run has such clients.
    pub module: Option<&'a mut dyn ExternalCommandHandler>,
    /// The output buffer for effects, in order.
    pub effects: &'a mut Vec<Effect>,
}

impl EventLoopTurn<'_> {
    /// Returns the address that clients are given for a cluster node.
    pub(super) fn client_endpoint(&self, node: NodeId) -> Addr {
        if self.version.redis.cluster_hostnames {
            self.addresses.endpoint(node)
        } else {
            self.addresses.current(node)
        }
    }

    /// Returns `repl-backlog-size`, or the version's default.
    #[inline]
    pub(super) fn backlog_size(&self) -> u64 {
        match self.config.repl_backlog_size {
            0 => self.version.base.default_backlog_size(),
            size => size,
        }
    }

    /// Returns `repl-diskless-sync`, or the version's default.
    pub(super) fn diskless_sync(&self) -> bool {
        (self.config.repl_diskless_sync).unwrap_or(self.version.redis.diskless_sync)
    }

    /// Returns whether the node runs with `defect`.
    #[inline]
    pub(super) fn has_defect(&self, defect: InjectedDefect) -> bool {
        self.version.defect == Some(defect)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fin_is_handled_after_the_input_of_other_sockets() {
        let fin = Input::Closed(ConnSlot(1), CloseReason::Fin);
        let reset = Input::Closed(ConnSlot(2), CloseReason::Reset);
        let other = Input::LinkConnected(PrimaryLinkId(1));
        let mut inputs = [fin, reset, other];
        group_by_socket(&mut inputs);
        assert_eq!(inputs, [reset, other, fin]);
    }

    #[test]
    fn inputs_are_grouped_by_the_first_arrival_on_their_socket() {
        let (one, other) = (PrimaryLinkId(2), PrimaryLinkId(1));
        let (opens, closes) = (Input::LinkConnected, Input::LinkClosed);
        let mut inputs = [opens(one), opens(other), closes(other), closes(one)];
        group_by_socket(&mut inputs);
        assert_eq!(
            inputs,
            [opens(one), closes(one), opens(other), closes(other)]
        );
    }
}
