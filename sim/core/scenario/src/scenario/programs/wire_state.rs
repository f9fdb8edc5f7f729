//! The state on the wire: the settings of a real client's connections, and the slot maps that its
//! process was given.

use rebound_client::ClientId;
use rebound_engine::Time;
use rebound_server::valkey::{Addr, CommandKind, NodeId};

/// A slot map that has reached a process, with its answer for one slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlotMapAnswer {
    pub received_at: Time,
    /// `CLUSTER SLOTS`, `CLUSTER SHARDS` or `CLUSTER NODES`.
    pub command: CommandKind,
    /// The primary that it lists for the slot.
    pub owner: Option<NodeId>,
    /// True if it lists no owner, or one that had already been replaced.
    pub is_wrong: bool,
    /// The nodes that it lists by IP address, which a client can dial without a lookup.
    pub ip_addresses: Vec<Addr>,
}

/// A setting that a new connection does not inherit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConnectionSetting {
    Database {
        before: u32,
        after: u32,
    },
    /// The login as this user.
    User(String),
    Resp3,
    /// `CLIENT CAPA redirect`.
    RedirectCapability,
    /// `READONLY`, which `READWRITE` also ends.
    Readonly {
        /// The reads that a replica redirected on the connection without it.
        redirects: u64,
        last_at: Time,
    },
}

/// A setting under which a kind of request ran before a reconnect, and not after it.
#[derive(Clone, Debug)]
pub struct LostSetting {
    pub client: ClientId,
    /// The pattern of the requests.
    pub request: String,
    pub setting: ConnectionSetting,
    /// The time of the first request without it.
    pub since: Time,
    /// The requests without it that a server executed.
    pub executed: u64,
    /// True if the requests wait for an element.
    pub is_blocking: bool,
    /// The code of the first error that such a request got.
    pub error_code: Option<String>,
}
