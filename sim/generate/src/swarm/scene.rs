//! A stretch of a run in which something can be added, and who plays which part in it.

use rebound_engine::Time;
use rebound_sim::scenario::{Occasion, Plan};
use rebound_sim::valkey::NodeId;

use crate::draw::Draw;

/// A stretch of a run in which no server changes its part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scene {
    /// When it begins.
    pub from: Time,
    /// When the next one does.
    pub until: Time,
    /// How a timeline can wait for it.
    pub occasion: Occasion,
    /// Whom each node replicates; none for a primary.
    pub primaries: Vec<Option<NodeId>>,
    /// The nodes that it is about, as far as there are any. In a failover: the old primary, and the new.
    pub about: [Option<NodeId>; 2],
}

/// Which node of a scene is hit.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    /// The first that it is about. Paths lead from there to the second.
    First,
    /// The second. Paths lead to the first.
    Second,
}

impl Side {
    /// Both.
    pub const BOTH: [Side; 2] = [Side::First, Side::Second];
}

impl Scene {
    /// What is known without a run: the nodes as they start, for as long as there is load.
    pub fn opening(plan: &Plan) -> Scene {
        Scene {
            from: Time::ZERO,
            until: plan.limits.load_until,
            occasion: Occasion::At(Time::ZERO),
            primaries: plan.nodes.iter().map(|node| node.replica_of).collect(),
            about: [None; 2],
        }
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.primaries.len() as u16).map(NodeId)
    }

    pub(super) fn primary_of(&self, node: NodeId) -> Option<NodeId> {
        self.primaries[usize::from(node.0)]
    }

    /// The node that this one replicates, unless that is a replica itself.
    pub(super) fn above(&self, node: NodeId) -> Option<NodeId> {
        let primary = self.primary_of(node);
        primary.filter(|primary| self.primary_of(*primary).is_none())
    }

    /// The node that is hit, and its counterpart: the same only if there is no other.
    pub(super) fn pair(&self, side: Side, draw: &mut Draw) -> (NodeId, NodeId) {
        // Bystanders matter too, now and then.
        let [first, second] = self.about.map(|node| node.filter(|_| !draw.once_in(8)));
        let first = first.unwrap_or_else(|| self.any(|_| true, draw).unwrap_or(NodeId(0)));
        let linked =
            |node| self.primary_of(node) == Some(first) || self.primary_of(first) == Some(node);
        let stranger = draw.once_in(4);
        let second = (second.filter(|node| *node != first))
            .or_else(|| self.any(|node| node != first && !stranger && linked(node), draw))
            .or_else(|| self.any(|node| node != first, draw))
            .unwrap_or(first);
        match side {
            Side::First => (first, second),
            Side::Second => (second, first),
        }
    }

    /// A primary and one of its replicas, `near` a node if possible.
    pub(super) fn shard(&self, near: NodeId, draw: &mut Draw) -> Option<(NodeId, NodeId)> {
        let is_near = |node| {
            self.above(node)
                .is_some_and(|primary| [node, primary].contains(&near))
        };
        let replica = self.any(is_near, draw);
        let replica = replica.or_else(|| self.any(|node| self.above(node).is_some(), draw))?;
        Some((self.above(replica)?, replica))
    }

    /// One of the nodes that fit.
    pub(super) fn any(&self, fits: impl Fn(NodeId) -> bool, draw: &mut Draw) -> Option<NodeId> {
        let nodes: Vec<NodeId> = self.nodes().filter(|node| fits(*node)).collect();
        (!nodes.is_empty()).then(|| *draw.entry(&nodes))
    }
}
