//! Intervals of a run in which no server changes role, and the nodes that faults target in them.

use rebound_engine::Time;
use rebound_sim::scenario::{Plan, StepTiming};
use rebound_sim::valkey::NodeId;

use crate::draw::Draw;

/// An interval of a run in which no server changes its role or failover state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StableRoleInterval {
    /// The start.
    pub from: Time,
    /// The end, where the next scene starts.
    pub until: Time,
    /// The time or trigger by which a timeline can wait for the start.
    pub occasion: StepTiming,
    /// The primary of each node, or `None` for a primary.
    pub primaries: Vec<Option<NodeId>>,
    /// The nodes involved, if any. In a failover, these are the old primary and the new one.
    pub about: [Option<NodeId>; 2],
}

/// The node of a scene that an injection targets.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultTargetSelector {
    /// The first node involved. Network faults affect the path from it to the second.
    First,
    /// The second node involved. Network faults affect the path from it to the first.
    Second,
}

impl FaultTargetSelector {
    /// Both sides.
    pub const BOTH: [FaultTargetSelector; 2] =
        [FaultTargetSelector::First, FaultTargetSelector::Second];
}

impl StableRoleInterval {
    /// Returns the scene that is known without a run: the initial roles, until the load ends.
    pub fn opening(plan: &Plan) -> StableRoleInterval {
        StableRoleInterval {
            from: Time::ZERO,
            until: plan.limits.load_until,
            occasion: StepTiming::At(Time::ZERO),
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

    /// Returns the primary of `node`, unless that is itself a replica.
    pub(super) fn root_primary(&self, node: NodeId) -> Option<NodeId> {
        let primary = self.primary_of(node);
        primary.filter(|primary| self.primary_of(*primary).is_none())
    }

    /// Returns the target node and its counterpart. They are equal only if there is a single node.
    /// They are usually the nodes in `about`: in a failover, the old primary and the new one.
    pub(super) fn pick_target_and_peer(
        &self,
        side: FaultTargetSelector,
        draw: &mut Draw,
    ) -> (NodeId, NodeId) {
        // Uninvolved nodes are targeted occasionally, too.
        let [first, second] = self.about.map(|node| {
            if node.is_some() && draw.once_in(8) {
                None
            } else {
                node
            }
        });
        let first = first.unwrap_or_else(|| self.pick_node(|_| true, draw).unwrap_or(NodeId(0)));

        // A missing counterpart is usually the primary or a replica of the first node.
        let linked =
            |node| self.primary_of(node) == Some(first) || self.primary_of(first) == Some(node);
        let ignores_links = draw.once_in(4);
        let second = (second.filter(|node| *node != first))
            .or_else(|| {
                self.pick_node(|node| node != first && !ignores_links && linked(node), draw)
            })
            .or_else(|| self.pick_node(|node| node != first, draw))
            .unwrap_or(first);

        match side {
            FaultTargetSelector::First => (first, second),
            FaultTargetSelector::Second => (second, first),
        }
    }

    /// Returns a primary and one of its replicas, including `near` if possible.
    pub(super) fn pick_primary_and_replica(
        &self,
        near: NodeId,
        draw: &mut Draw,
    ) -> Option<(NodeId, NodeId)> {
        let is_near = |node| {
            self.root_primary(node)
                .is_some_and(|primary| [node, primary].contains(&near))
        };
        let replica = self.pick_node(is_near, draw);
        let replica =
            replica.or_else(|| self.pick_node(|node| self.root_primary(node).is_some(), draw))?;
        Some((self.root_primary(replica)?, replica))
    }

    /// Returns a random node that `fits`.
    pub(super) fn pick_node(
        &self,
        fits: impl Fn(NodeId) -> bool,
        draw: &mut Draw,
    ) -> Option<NodeId> {
        let nodes: Vec<NodeId> = self.nodes().filter(|node| fits(*node)).collect();
        (!nodes.is_empty()).then(|| *draw.entry(&nodes))
    }
}
