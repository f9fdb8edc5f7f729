//! The requests of a `reshard` step, and the parts of their replies that it reads. Modelled and
//! real servers answer in the same terms.

use rebound_server::valkey::{CommandKind, HashSlot, NodeId, SetSlot, SlotRange};

/// The number of keys in one `MIGRATE` (`CLUSTER_MANAGER_MIGRATE_PIPELINE`, 8.0.1, valkey-cli.c:87).
pub const KEYS_PER_MIGRATE: u16 = 10;

/// The timeout of `MIGRATE` (`CLUSTER_MANAGER_MIGRATE_TIMEOUT`, 8.0.1, valkey-cli.c:86).
pub const MIGRATE_TIMEOUT_MS: u32 = 60_000;

/// The index of a resharding among those that a run has started. Each has its own connections.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReshardingId(pub u16);

/// A command of `valkey-cli --cluster reshard`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ReshardRequest {
    /// `INFO`
    Info,
    /// `CLUSTER NODES`
    Nodes,
    /// `CLUSTER SETSLOT`
    SetSlot(HashSlot, SetSlot),
    /// `CONFIG GET cluster-databases`
    Databases,
    /// `SELECT`
    Select(u32),
    /// `CLUSTER GETKEYSINSLOT`
    ListKeys(HashSlot),
    /// `MIGRATE` of the keys that were listed last, to this database of a node.
    Migrate(NodeId, u32),
    /// `CLUSTER SLOTS`
    Slots,
}

impl ReshardRequest {
    /// Returns the command without its arguments.
    pub const fn kind(self) -> CommandKind {
        match self {
            ReshardRequest::Info => CommandKind::Info,
            ReshardRequest::Nodes => CommandKind::ClusterNodes,
            ReshardRequest::SetSlot(..) => CommandKind::ClusterSetSlot,
            ReshardRequest::Databases => CommandKind::ConfigGet,
            ReshardRequest::Select(_) => CommandKind::Select,
            ReshardRequest::ListKeys(_) => CommandKind::ClusterGetKeysInSlot,
            ReshardRequest::Migrate(..) => CommandKind::Migrate,
            ReshardRequest::Slots => CommandKind::ClusterSlots,
        }
    }
}

/// The reply to a [`ReshardRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReshardReply {
    /// A success whose contents do not matter.
    Ok,
    /// The reply to `CLUSTER NODES`.
    Nodes(ClusterNodesView),
    /// The number of databases, or of listed keys.
    Count(u32),
    /// The slots that have an owner.
    ServedSlots(Vec<SlotRange>),
    /// An error or a redirect, without its `-`.
    Error(String),
    /// The connection has ended, or could not be opened.
    Closed,
}

/// A cluster as one node describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterNodesView {
    /// The nodes, in the order of the reply.
    pub members: Vec<ClusterNodesEntry>,
    /// The slots that the node itself is migrating or importing.
    pub open_slots: Vec<HashSlot>,
}

/// One node in a [`ClusterNodesView`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterNodesEntry {
    /// The node described.
    pub node: NodeId,
    /// `true` if it is flagged as a replica.
    pub is_replica: bool,
    /// `true` if it is flagged `fail` or `noaddr`.
    pub is_failed: bool,
    /// Its slots, as maximal ranges in order.
    pub slots: Vec<SlotRange>,
}
