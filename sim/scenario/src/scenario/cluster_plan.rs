//! What a plan says of a cluster.

use rebound_server::valkey::{HashSlot, NodeId};

/// What servers of a cluster have in common.
#[derive(Clone, Debug)]
pub struct ClusterPlan {
    /// Slots at the start, for each node in order: first and last of each range.
    pub slots: Vec<Vec<(HashSlot, HashSlot)>>,
    /// Which nodes begin as clusters of their own, that know nobody and have no slots.
    pub alone: Vec<bool>,
    /// Whether the nodes know of each other from `nodes.conf`, as after a restart, and were not just
    /// brought together.
    pub loaded: bool,
    /// How many neighbouring keys share a hash tag, and so a slot.
    pub keys_per_tag: u32,
}

impl ClusterPlan {
    /// Whether a node begins as a cluster of its own.
    pub fn is_alone(&self, node: NodeId) -> bool {
        self.alone[usize::from(node.0)]
    }

    /// Whether two nodes know each other at the start.
    pub fn are_acquainted(&self, one: NodeId, other: NodeId) -> bool {
        one == other || !self.is_alone(one) && !self.is_alone(other)
    }
}
