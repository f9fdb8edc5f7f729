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

/// The reason why a node did not serve a request, and redirected it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RedirectReason {
    /// The request was a read at a replica, and its connection lacked `READONLY`.
    LacksReadonly {
        /// The time at which the connection sent `READWRITE`, if it did.
        revoked_at: Option<Time>,
        /// The time of its next `READONLY`.
        granted_at: Option<Time>,
    },
    /// The client went by a map that was right when it arrived, at this time.
    OldMap(Time),
    /// The client's map had the right owner, and the client chose another node.
    IgnoredMap {
        received_at: Time,
        /// True if an `ASK` for another slot had just named that node.
        follows_ask: bool,
    },
    /// The client went by a map that was already wrong when it arrived. It answered this command, and
    /// listed this former owner, or none.
    WrongMap(CommandKind, Option<NodeId>),
    /// The redirect itself named a primary that had been replaced.
    WrongTarget,
}

/// A redirect whose reason the state on the wire shows.
#[derive(Clone, Debug)]
pub struct ExplainedRedirect {
    pub client: ClientId,
    /// The pattern of the request.
    pub request: String,
    pub from: NodeId,
    pub to: NodeId,
    pub reason: RedirectReason,
    /// True if the command ended with it, or had been redirected before.
    pub is_harmful: bool,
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
    /// The code of the first error that such a request got.
    pub error_code: Option<String>,
}
