//! Tracks the current primaries of each shard, for the checks that need them.

use super::shards::{Shard, ShardMembership};
use crate::trace::{Event, FaultKind};
use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{ClusterEvent, ClusterHealth, NodeId, Role, ServerEvent};

/// A node's role, or the fact that it is down.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum NodeRoleOrDown {
    /// A primary that is up.
    Primary,
    /// A replica that is up.
    Replica,
    /// Its process is dead, or its host is down.
    Gone,
}

impl NodeRoleOrDown {
    /// Returns the node whose status `event` reports, and that status.
    pub(super) fn from_event(event: &Event) -> Option<(NodeId, NodeRoleOrDown)> {
        match *event {
            Event::Node(node, ServerEvent::Role { role, .. }) => match role {
                Role::Primary => Some((node, NodeRoleOrDown::Primary)),
                Role::Replica => Some((node, NodeRoleOrDown::Replica)),
            },
            Event::Fault {
                kind: FaultKind::Crash | FaultKind::HostDown,
                from,
                ..
            } => Some((NodeId(from.0 as u16), NodeRoleOrDown::Gone)),
            Event::Fault { .. }
            | Event::Net(_)
            | Event::Node(
                _,
                ServerEvent::Gate { .. }
                | ServerEvent::Released { .. }
                | ServerEvent::Failover { .. }
                | ServerEvent::Operator { .. }
                | ServerEvent::Cluster(_)
                | ServerEvent::Process(_)
                | ServerEvent::Repeated { .. }
                | ServerEvent::Published { .. }
                | ServerEvent::Resync { .. },
            )
            | Event::Sentinel { .. }
            | Event::Client(..) => None,
        }
    }
}

/// The tracked state of one node.
#[derive(Copy, Clone, Debug)]
struct TrackedNode {
    status: NodeRoleOrDown,
    /// In a cluster: it considers the cluster down, so it serves no commands.
    considers_cluster_down: bool,
    /// In a cluster: it has paused writes for a manual failover.
    paused: bool,
    /// In a cluster: it has taken its role without slots and has got none, so it redirects every write.
    is_empty: bool,
}

impl TrackedNode {
    const NOTHING: TrackedNode = TrackedNode {
        status: NodeRoleOrDown::Gone,
        considers_cluster_down: false,
        paused: false,
        is_empty: false,
    };

    fn serves(self) -> bool {
        self.status == NodeRoleOrDown::Primary && !self.considers_cluster_down
    }

    fn accepts_writes(self) -> bool {
        self.serves() && !self.paused && !self.is_empty
    }
}

/// Returns whether `node` gains slots: by failover, or by a migration for which it bumps its epoch.
fn takes_slots(node: NodeId, what: ClusterEvent) -> bool {
    matches!(what, ClusterEvent::SlotsMoved { to, .. } if to == node)
        || matches!(what, ClusterEvent::EpochTaken { claim: Some(claim), .. } if claim.slots > 0)
}

/// Returns the node whose slots `event` reports, and whether it has none.
///
/// A replaced primary loses its slots just before it becomes a replica, and that demotion is what
/// ends its part. Only the report of a role therefore makes a node empty.
fn reported_emptiness(event: &Event) -> Option<(NodeId, bool)> {
    if let Event::Node(node, ServerEvent::Role { claim, .. }) = *event {
        return Some((node, claim?.slots == 0));
    }

    let Event::Node(
        node,
        ServerEvent::Operator { claim, .. }
        | ServerEvent::Cluster(
            ClusterEvent::SlotsMoved { claim, .. } | ClusterEvent::EpochTaken { claim, .. },
        ),
    ) = *event
    else {
        return None;
    };
    (claim?.slots > 0).then_some((node, false))
}

/// Tracks the primaries of each shard from trace events.
pub struct PrimaryTracker {
    nodes: Vec<TrackedNode>,
    shards: ShardMembership,
    /// Indexed by shard. A shard without slots needs no primary.
    has_slots: Vec<bool>,

    serving_nodes: Vec<NodeId>,
    /// The nodes of `changed_shard` that accept writes.
    writable_nodes: Vec<NodeId>,
    /// The shard whose primaries the last event changed.
    changed_shard: Option<Shard>,
}

impl PrimaryTracker {
    /// Creates a tracker for the start of a run of `plan`.
    pub fn new(plan: &Plan) -> PrimaryTracker {
        let alone = |node| plan.cluster.as_ref().is_some_and(|all| all.is_alone(node));
        let nodes = (0..plan.nodes.len() as u16).map(NodeId);

        PrimaryTracker {
            nodes: vec![TrackedNode::NOTHING; plan.nodes.len()],
            shards: ShardMembership::new(plan),
            has_slots: nodes.map(|node| !alone(node)).collect(),
            serving_nodes: Vec::new(),
            writable_nodes: Vec::new(),
            changed_shard: None,
        }
    }

    /// Processes a role, cluster or fault event.
    pub fn observe(&mut self, now: Time, event: &Event) {
        self.changed_shard = self.apply_event(now, event);
        if let Some(shard) = self.changed_shard {
            let nodes = &self.nodes;
            let shards = &self.shards;
            let accepts = |node: &NodeId| {
                shards.shard_of(*node) == shard && nodes[usize::from(node.0)].accepts_writes()
            };
            self.writable_nodes.clear();
            self.writable_nodes
                .extend(self.serving_nodes.iter().copied().filter(accepts));
        }
    }

    /// Applies an event, and returns the shard whose primaries it changes.
    fn apply_event(&mut self, now: Time, event: &Event) -> Option<Shard> {
        if let Some((node, left)) = self.shards.apply_shard_joined(now, event) {
            // The node joins another shard as a replica, or forms one. Its role event follows.
            let joined = self.shards.shard_of(node);
            self.has_slots[joined] &= self.shards.has_other_member(node);
            let status = &mut self.nodes[usize::from(node.0)].status;
            // A primary can leave its shard only if that has no slots.
            self.has_slots[left] &= *status != NodeRoleOrDown::Primary;
            *status = NodeRoleOrDown::Replica;
            self.update_serving();
            return Some(left);
        }

        let emptiness = reported_emptiness(event);
        let (node, mut after) = if let Some((node, status)) = NodeRoleOrDown::from_event(event) {
            // A node that is gone keeps none of its state.
            let before = match status {
                NodeRoleOrDown::Primary | NodeRoleOrDown::Replica => {
                    self.nodes[usize::from(node.0)]
                }
                NodeRoleOrDown::Gone => TrackedNode::NOTHING,
            };
            (node, TrackedNode { status, ..before })
        } else if let Event::Node(node, ServerEvent::Cluster(what)) = *event {
            if takes_slots(node, what) {
                self.has_slots[self.shards.shard_of(node)] = true;
            }
            (node, self.in_cluster(node, what))
        } else {
            let (node, _) = emptiness?;
            (node, self.nodes[usize::from(node.0)])
        };
        if let Some((_, is_empty)) = emptiness {
            after.is_empty = is_empty;
        }

        let before = std::mem::replace(&mut self.nodes[usize::from(node.0)], after);
        if before.serves() == after.serves() && before.accepts_writes() == after.accepts_writes() {
            return None;
        }
        self.update_serving();
        Some(self.shards.shard_of(node))
    }

    fn update_serving(&mut self) {
        let nodes = (0..self.nodes.len() as u16).map(NodeId);
        self.serving_nodes.clear();
        self.serving_nodes
            .extend(nodes.filter(|node| self.nodes[usize::from(node.0)].serves()));
    }

    /// Returns the state of `node` after a cluster event.
    #[cold]
    fn in_cluster(&self, node: NodeId, what: ClusterEvent) -> TrackedNode {
        let before = self.nodes[usize::from(node.0)];
        match what {
            ClusterEvent::State { state } => TrackedNode {
                considers_cluster_down: state != ClusterHealth::Ok,
                ..before
            },
            ClusterEvent::ManualFailoverStarted { replica } if replica != node => TrackedNode {
                paused: true,
                ..before
            },
            ClusterEvent::ManualFailoverEnded { .. } => TrackedNode {
                paused: false,
                ..before
            },
            ClusterEvent::ManualFailoverStarted { .. }
            | ClusterEvent::PossiblyFailing { .. }
            | ClusterEvent::Failed { .. }
            | ClusterEvent::Reachable { .. }
            | ClusterEvent::ElectionPlanned { .. }
            | ClusterEvent::ElectionMoved { .. }
            | ClusterEvent::ElectionReset { .. }
            | ClusterEvent::CannotFailOver { .. }
            | ClusterEvent::ElectionStarted { .. }
            | ClusterEvent::ElectionWon { .. }
            | ClusterEvent::Voted { .. }
            | ClusterEvent::VoteRefused { .. }
            | ClusterEvent::EpochTaken { .. }
            | ClusterEvent::ShardJoined { .. }
            | ClusterEvent::NodeMet { .. }
            | ClusterEvent::NodeForgotten { .. }
            | ClusterEvent::SlotsMoved { .. }
            | ClusterEvent::SlotMigration { .. } => before,
        }
    }

    /// Returns the shard whose primaries the last event changed, if any, and its nodes that accept
    /// writes, in node order.
    pub fn changed(&self) -> Option<(Shard, &[NodeId])> {
        Some((self.changed_shard?, &self.writable_nodes))
    }

    /// Returns whether `shard` has slots and no serving primary.
    pub(super) fn lacks_primary(&self, shard: Shard) -> bool {
        let its = |node: &NodeId| self.shards.shard_of(*node) == shard;
        self.has_slots[shard] && !self.serving_nodes.iter().any(its)
    }

    /// Returns the serving primaries of `node`'s shard, in node order.
    pub(super) fn in_shard_of(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        let shard = self.shards.shard_of(node);
        let its = move |node: &NodeId| self.shards.shard_of(*node) == shard;
        self.serving_nodes.iter().copied().filter(its)
    }

    /// Returns all serving primaries, in node order.
    pub(super) fn serving(&self) -> &[NodeId] {
        &self.serving_nodes
    }

    pub(super) fn shards(&self) -> &ShardMembership {
        &self.shards
    }

    pub(super) fn status_of(&self, node: NodeId) -> NodeRoleOrDown {
        self.nodes[usize::from(node.0)].status
    }
}
