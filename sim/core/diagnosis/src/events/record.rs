//! The types of trace events.

use rebound_client::{self as client, ClientId};
use rebound_engine::{Time, hashed};
use rebound_net::HostId;
use rebound_server::sentinel::{self, SentinelId};
use rebound_server::valkey::{self, Message, NodeId};
use strum::VariantArray;

/// A trace event with its time.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The virtual time of the event.
    pub at: Time,
    /// The event.
    pub event: Event,
}

/// A sink may keep millions of events, so each must fit in a cache line.
const _: () = assert!(size_of::<Event>() <= 64);

/// The kind of a fault, or of its end.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, VariantArray)]
#[repr(u8)]
pub enum FaultKind {
    Cut,
    Clog,
    Spike,
    Loss,
    Reset,
    Refuse,
    Pause,
    Slow,
    Crash,
    Restart,
    HostDown,
    HostUp,
    Healed,
    /// An orderly exit. It appears only in the `of` field of a `Crash`.
    Shutdown,
}

impl FaultKind {
    const ALL: &[FaultKind] = FaultKind::VARIANTS;
}

hashed!(list FaultKind);

/// A trace event, by its source.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// An event of the network.
    Net(rebound_net::TcpEvent<Message>),
    /// An event of a server.
    Node(NodeId, valkey::ServerEvent),
    /// An event of a client.
    Client(ClientId, client::ClientEvent),
    /// An event of a Sentinel.
    Sentinel {
        /// The Sentinel that reports it.
        by: SentinelId,
        /// The kind of event.
        what: sentinel::SentinelEvent,
        /// The node or Sentinel that it concerns.
        about: sentinel::InstanceId,
        /// The reporting Sentinel's `current_epoch`.
        epoch: u32,
    },
    /// A fault begins or ends.
    Fault {
        /// The kind of fault, or of its end.
        kind: FaultKind,
        /// The fault itself or, for an end, the fault that ends. It is not part of the trace hash.
        of: FaultKind,
        /// The host that opens the path's connections.
        from: HostId,
        /// The host that accepts them. For a fault of a node, it equals `from`.
        to: HostId,
    },
}

hashed!(enum Event {
    Net(event),
    Node(node, event),
    Client(client, event),
    Sentinel { by, what, about, epoch },
    Fault { kind, from, to; not of = FaultKind::Cut },
});
