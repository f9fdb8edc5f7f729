//! The facts of a run that, unlike an [`Event`](super::Event), are no part of the trace hash.

use rebound_engine::{Duration, Time};
use rebound_net::{HostId, PacketLoss};
use rebound_scenario::scenario::DiskFault;
use rebound_scenario::scenario::intervention::Intervention;
use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::{Addr, HashSlot, Message, NodeId, Reply};

/// A fact about one host. The code that first meets the fact parses it, and nothing else does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Annotation {
    /// A client has looked up a name of the scenario, and has had this answer or none.
    Lookup(Addr, Option<DnsAnswer>),
    /// A lookup of this name has had another outcome than the host's previous one.
    LookupChanged(String, Option<DnsAnswer>),
    /// A fault of the host's disk begins.
    DiskFaultBegins(DiskFault),
    /// Such a fault ends.
    DiskFaultEnds(DiskFault),
    /// The process has answered a Sentinel with this error.
    RefusedSentinel(SentinelId, String),
    /// A Sentinel has logged `+monitor`, at its start or for `SENTINEL MONITOR`.
    Monitors(NodeId),
    /// A server has logged that it waits for its replicas before it shuts down.
    WaitsToShutDown,
    /// An operator, a program or a fault has acted on the process.
    Intervention(Intervention),
    /// Until this time, a delay or packet loss is severe enough to keep that host from serving this
    /// one. A node that is itself that slow names its own host.
    Degraded(HostId, Time),
    /// A real cluster node has flagged this peer, whose reply it has awaited since this time.
    UnansweredPing(NodeId, Time),
    /// The network loses a packet of this host. Only a sink that wants records receives this.
    PacketLost(PacketLoss<Message>),
    /// This replica has acknowledged every write, but `FAILOVER` keeps waiting for it, because the
    /// primary has replicated a PING since.
    OutdatedAck(NodeId),
    /// The node has closed a new connection of this host, because it had reached `maxclients`.
    RefusedConnection(HostId),
    /// The operator or a resharding has sent the node `CLUSTER SETSLOT` for this slot.
    SetSlotSent(HashSlot),
    /// The node has not answered the `MIGRATE` of a resharding in the usual time. It does nothing
    /// else while it waits for the target.
    MigrateBlocks {
        /// The node that is to get the keys.
        target: NodeId,
        /// The time at which the command was sent.
        since: Time,
    },
    /// That `MIGRATE` has ended.
    MigrateEnds,
    /// A proxy has marked this node up or down.
    ProxyRerouted {
        /// The address of the proxy's name.
        proxy: Addr,
        /// `false` if all its nodes are now down, so that it refuses connections.
        has_backend: bool,
    },
    /// The server's own text, with its dash, of an error or a redirect that the trace is about to have.
    ErrorText(Reply, String),
    /// A process has logged a failure.
    Complaint {
        /// The line, to be quoted.
        line: String,
        /// `true` if the line also says why, as with `NOAUTH`.
        gives_reason: bool,
    },
}

/// The resolver's reply to one query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DnsAnswer {
    /// Empty if the name does not exist.
    pub addresses: Vec<Addr>,
    /// The time until the answer leaves the resolver's cache.
    pub ttl: Duration,
    /// The time until the answer arrives.
    pub latency: Duration,
}
