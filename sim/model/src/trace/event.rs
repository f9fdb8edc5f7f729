//! What is traced.

use rebound_client::{self as client, ClientId};
use rebound_engine::{Time, hashed};
use rebound_net::HostId;
use rebound_server::sentinel::{self, SentinelId};
use rebound_server::valkey::{self, Message, NodeId};
use strum::VariantArray;

/// Something that happened, and when.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// When.
    pub at: Time,
    /// What.
    pub event: Event,
}

/// A sink may keep millions of them.
const _: () = assert!(size_of::<Event>() <= 64);

/// A fault, or its end.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, VariantArray)]
#[repr(u8)]
#[allow(missing_docs)] // explained where they are made, in `net` and in the scenario format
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
    /// Which end of a process a `Crash` is, if it ended in order.
    Shutdown,
}

impl FaultKind {
    const ALL: &[FaultKind] = FaultKind::VARIANTS;
}

hashed!(list FaultKind);

/// One thing that happened, by who says so.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Something happened in the network.
    Net(rebound_net::Note<Message>),
    /// A server did something.
    Node(NodeId, valkey::Note),
    /// A client did something.
    Client(ClientId, client::Note),
    /// A Sentinel sees or decides something.
    Sentinel {
        /// Which.
        by: SentinelId,
        /// What.
        what: sentinel::Note,
        /// About whom.
        about: sentinel::Party,
        /// Its `current_epoch`.
        epoch: u32,
    },
    /// A fault begins or ends.
    Fault {
        /// What.
        kind: FaultKind,
        /// Which fault it is or, for an end, which one ends. Not in the trace's hash.
        of: FaultKind,
        /// Where from.
        from: HostId,
        /// Where to, the same host for faults of a node.
        to: HostId,
    },
}

hashed!(enum Event {
    Net(note),
    Node(node, note),
    Client(client, note),
    Sentinel { by, what, about, epoch },
    Fault { kind, from, to; not of = FaultKind::Cut },
});
