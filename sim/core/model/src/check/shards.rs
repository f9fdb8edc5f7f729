//! Shard membership over time. It starts as in the scenario, and changes when a node joins a shard.

use crate::trace::Event;
use rebound_engine::{Time, memory};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{ClusterEvent, NodeId, ServerEvent};

/// A shard's number: the index of its first primary, or of an initial replica if it has formed during
/// the run. All standalone servers form one shard.
pub type Shard = usize;

/// A node's move to another shard.
#[derive(Copy, Clone, Debug)]
struct NodeShardChange {
    at: Time,
    node: NodeId,
    shard: Shard,
}

/// The current and past shards of all nodes.
pub(super) struct ShardMembership {
    initial_shards: Vec<Shard>,
    now: Vec<Shard>,
    shard_changes: Vec<NodeShardChange>,
}

impl ShardMembership {
    pub(super) fn new(plan: &Plan) -> ShardMembership {
        let nodes = (0..plan.nodes.len() as u16).map(NodeId);
        let first: Vec<Shard> = nodes.map(|node| plan.shard_of(node)).collect();
        ShardMembership {
            now: first.clone(),
            initial_shards: first,
            shard_changes: Vec::new(),
        }
    }

    /// Applies a `ShardJoined` event, and returns the node and the shard that it left.
    pub(super) fn apply_shard_joined(
        &mut self,
        at: Time,
        event: &Event,
    ) -> Option<(NodeId, Shard)> {
        let Event::Node(node, ServerEvent::Cluster(ClusterEvent::ShardJoined { formed_by })) =
            *event
        else {
            return None;
        };
        let shard = usize::from(formed_by.0);
        self.shard_changes.push(NodeShardChange { at, node, shard });
        let left = std::mem::replace(&mut self.now[usize::from(node.0)], shard);
        Some((node, left))
    }

    /// Returns the current shard of `node`.
    pub(super) fn shard_of(&self, node: NodeId) -> Shard {
        self.now[usize::from(node.0)]
    }

    /// Returns whether the current shard of `node` has another member.
    pub(super) fn has_other_member(&self, node: NodeId) -> bool {
        let own = self.shard_of(node);
        self.now.iter().filter(|shard| **shard == own).count() > 1
    }

    /// Returns the shard of `node` just before `at`.
    pub(super) fn shard_before(&self, at: Time, node: NodeId) -> Shard {
        let mut joined = self.shard_changes.iter().rev();
        let last = joined.find(|joined| joined.node == node && joined.at < at);
        last.map_or(self.initial_shards[usize::from(node.0)], |joined| {
            joined.shard
        })
    }

    /// Returns the nodes of `shard` just before `at`.
    pub(super) fn nodes_before(&self, at: Time, shard: Shard) -> impl Iterator<Item = NodeId> {
        let nodes = (0..self.now.len() as u16).map(NodeId);
        nodes.filter(move |node| self.shard_before(at, *node) == shard)
    }

    pub(super) fn memory(&self) -> u64 {
        memory::of_list::<NodeShardChange>(self.shard_changes.len())
    }
}
