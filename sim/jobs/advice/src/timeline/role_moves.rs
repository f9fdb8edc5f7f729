//! The moves of a primary's role that an operator's commands make without Sentinel's help.

use std::collections::BTreeMap;

use rebound_engine::{CompactSort, Time};
use rebound_sim::scenario::{Action, Plan};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{Addr, Command, NodeId};

use super::script::{OperatorCommand, operator_commands, timed_actions};

/// One `FAILOVER`, or the `REPLICAOF` commands that demote a primary and promote one of its replicas.
pub(super) struct RoleMove<'a> {
    pub old: NodeId,
    /// The new primary. For a `FAILOVER` without `TO`, each replica that it may choose.
    pub successors: Vec<NodeId>,
    /// The earlier of its commands.
    pub first: OperatorCommand<'a>,
    /// The other half of a swap with `REPLICAOF`.
    pub second: Option<OperatorCommand<'a>>,
    /// True if an earlier move concerned the same nodes.
    pub is_repeated: bool,
}

impl<'a> RoleMove<'a> {
    /// Returns the moves of a timeline, in the order of their times.
    pub fn all(plan: &'a Plan) -> Vec<RoleMove<'a>> {
        let mut pending = operator_commands(plan);
        pending.compact_sort_by_key(|command| command.at);

        // The current primary of each initial one that a move has replaced.
        let mut primaries = BTreeMap::new();
        let mut moves = Vec::new();
        while !pending.is_empty() {
            let first = pending.remove(0);
            let root = plan.root_of(first.node);
            let primary = primaries.get(&root).copied().unwrap_or(root);

            let (old, mut successors, second) = if let Command::Failover { to, .. } = first.command
            {
                let named = to.and_then(|address| target_node(plan, first, address));
                let successors = named.map_or_else(|| peers(plan, first.node), |node| vec![node]);
                (first.node, successors, None)
            } else if is_promotion(first) && first.node != primary {
                let demotion = pending.iter().position(|other| {
                    other.node == primary && new_primary(plan, *other) == Some(first.node)
                });
                (primary, vec![first.node], demotion)
            } else if let Some(successor) = new_primary(plan, first)
                && first.node == primary
            {
                let promotion = pending
                    .iter()
                    .position(|other| other.node == successor && is_promotion(*other));
                (primary, vec![successor], promotion)
            } else {
                continue;
            };

            successors.retain(|node| peers(plan, old).contains(node));
            if let Some(&successor) = successors.first() {
                moves.push(RoleMove {
                    old,
                    successors,
                    first,
                    second: second.map(|index| pending.remove(index)),
                    is_repeated: primaries.insert(root, successor).is_some(),
                });
            }
        }
        moves
    }

    pub(crate) fn is_failover(&self) -> bool {
        matches!(self.first.command, Command::Failover { .. })
    }

    pub fn commands(&self) -> impl Iterator<Item = OperatorCommand<'a>> {
        [self.first].into_iter().chain(self.second)
    }

    /// Returns whether the old primary could hand its role over. A hand-over cannot replace the
    /// promotion that answers a failure, and half a swap after any failure may be such an answer.
    pub(crate) fn is_planned(&self, plan: &Plan) -> bool {
        let is_half_swap = !self.is_failover() && self.second.is_none();
        let now = self.first.at;

        let mut is_down = false;
        let mut has_failure = false;
        for (at, action) in timed_actions(plan) {
            if at > now {
                break;
            }
            if stops(action, self.old) {
                is_down = action.duration().is_none_or(|length| at + length > now);
                has_failure = true;
            } else if started_node(action) == Some(self.old) {
                is_down = false;
            } else if matches!(action, Action::Paths(..)) {
                has_failure |= action.duration().is_none_or(|length| at + length > now);
            }
        }
        !(is_down || (is_half_swap && has_failure))
    }
}

fn is_promotion(operator: OperatorCommand<'_>) -> bool {
    matches!(operator.command, Command::ReplicaOf(None))
}

/// Returns the other nodes that have the same initial primary as `node`.
pub(super) fn peers(plan: &Plan, node: NodeId) -> Vec<NodeId> {
    let nodes = (0..plan.nodes.len() as u16).map(NodeId);
    nodes
        .filter(|other| *other != node && plan.root_of(*other) == plan.root_of(node))
        .collect()
}

/// Returns the node that a `REPLICAOF` makes its own node follow.
pub(super) fn new_primary(plan: &Plan, operator: OperatorCommand<'_>) -> Option<NodeId> {
    let Command::ReplicaOf(Some(address)) = operator.command else {
        return None;
    };
    target_node(plan, operator, *address)
}

/// Returns the index of an address in [`Plan::names`]. The names follow the nodes in the address book.
pub(super) fn name_index(plan: &Plan, address: Addr) -> Option<usize> {
    let index = usize::from(address.0).checked_sub(plan.nodes.len())?;
    (index < plan.names.len()).then_some(index)
}

/// Returns the one node that the operator means by `address`. A name that still leads to the
/// command's own node means the node to which a later step points it.
fn target_node(plan: &Plan, operator: OperatorCommand<'_>, address: Addr) -> Option<NodeId> {
    let Some(name) = name_index(plan, address) else {
        return plan.addresses.node(address);
    };

    let mut nodes = &plan.names[name];
    for (at, action) in timed_actions(plan) {
        if let Action::Point(pointed, new) = action
            && *pointed == name
            && (at <= operator.at || *nodes == [operator.node])
        {
            nodes = new;
        }
    }
    match nodes[..] {
        [node] if node != operator.node => Some(node),
        _ => None,
    }
}

/// Returns whether an action ends or freezes the process of `node`.
pub(super) fn stops(action: &Action, node: NodeId) -> bool {
    use Action::{Crash, HostDown, Operator, Pause, Terminate};
    if let Operator(own, commands) = action {
        let mut commands = commands.iter();
        return *own == node && commands.any(|command| matches!(command, Command::Shutdown { .. }));
    }
    matches!(
        action,
        Crash(own, _) | HostDown(own, _) | Pause(own, _) | Terminate(InstanceId::Node(own), _)
            if *own == node
    )
}

/// Returns the node whose process an action starts, at once or after its failure.
fn started_node(action: &Action) -> Option<NodeId> {
    use Action::{Crash, HostDown, Restart, RestartWith};
    if let Crash(node, Some(_))
    | HostDown(node, _)
    | Restart(node)
    | RestartWith(InstanceId::Node(node), _) = action
    {
        return Some(*node);
    }
    None
}

/// Returns the times at which `node` may restart: those of steps, and the latest of each random fault.
pub(super) fn restart_times(plan: &Plan, node: NodeId) -> Vec<Time> {
    let mut times = Vec::new();
    for (at, action) in timed_actions(plan) {
        if started_node(action) == Some(node) {
            times.push(at);
        }
    }

    for fault in &plan.faults.specs {
        for action in fault.action.parts() {
            // A random crash draws its duration, so its action need not have one.
            let crashes = matches!(action, Action::Crash(own, _) if *own == node);
            if crashes || started_node(action) == Some(node) {
                times.push(fault.between.1);
            }
        }
    }
    times
}
