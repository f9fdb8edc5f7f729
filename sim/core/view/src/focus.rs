//! Selects the shards of a large cluster that replays, diagrams and timelines show in detail.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::format;
use crate::large_cluster::is_large_cluster;
use crate::run::RunState;
use rebound_engine::CompactSort;
use rebound_sim::results::RunReport;
use rebound_sim::scenario::{ActionTarget, HostSelector, Plan};
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::valkey::{ClusterEvent, NodeId, Role, ServerEvent};

/// The most nodes in focus: three shards with two replicas each.
const MAX_NODES: usize = 9;

/// The nodes of a large cluster that a view shows individually. It summarizes the others.
///
/// As a [`Sink`], it adds each shard at its first fault, operator command or change of role, for as
/// long as there is room. After a run, [`rank`](Self::rank) gives the room to the most relevant ones.
#[derive(Clone, Debug)]
pub struct ClusterFocus {
    plan: Arc<Plan>,
    /// In the order in which they were added.
    nodes: Vec<NodeId>,
    max_nodes: usize,
    /// The nodes that path faults name. Such a fault also touches every node at its other end.
    fault_targets: BTreeSet<NodeId>,
    roles: Vec<Role>,
    /// A node of each of the first shards with an election, a migration or a change of role.
    changed_shards: Vec<NodeId>,
    /// A node of each of the first shards with a fault or an operator command.
    disturbed_shards: Vec<NodeId>,
}

impl ClusterFocus {
    /// Returns an empty focus, or `None` unless `plan` has a cluster of more than 16 nodes.
    pub fn new(plan: &Arc<Plan>) -> Option<ClusterFocus> {
        let role = |is_replica| {
            if is_replica {
                Role::Replica
            } else {
                Role::Primary
            }
        };
        is_large_cluster(plan).then(|| ClusterFocus {
            plan: Arc::clone(plan),
            nodes: Vec::new(),
            max_nodes: MAX_NODES,
            fault_targets: fault_targets(plan),
            roles: (plan.nodes.iter())
                .map(|node| role(node.replica_of.is_some()))
                .collect(),
            changed_shards: Vec::new(),
            disturbed_shards: Vec::new(),
        })
    }

    /// Returns the focus for a view that has not seen the run: exactly the `selected` nodes, or
    /// else `ranked`, or else an empty one.
    pub(crate) fn for_view(
        plan: &Arc<Plan>,
        selected: Option<&[NodeId]>,
        ranked: Option<&ClusterFocus>,
    ) -> Option<ClusterFocus> {
        let mut focus = ClusterFocus::new(plan)?;
        if let Some(selected) = selected {
            let distinct: BTreeSet<NodeId> = selected.iter().copied().collect();
            (focus.nodes, focus.max_nodes) = (distinct.into_iter().collect(), 0);
        } else if let Some(ranked) = ranked {
            (focus.nodes, focus.max_nodes) = (ranked.nodes.clone(), ranked.max_nodes);
        }
        Some(focus)
    }

    /// Chooses the shards again: that of the main finding, those whose roles changed, those with a
    /// fault or a command, and those of other findings.
    pub fn rank(&mut self, report: &RunReport) {
        let findings = report.worst_first().into_iter();
        let mut found = findings.filter_map(|finding| finding.data.as_ref()?.node);
        let main = found.next();
        let observed = [&self.changed_shards[..], &self.disturbed_shards].concat();
        self.nodes.clear();
        for node in main.into_iter().chain(observed).chain(found) {
            self.add_shard(node);
        }
    }

    /// Keeps only the first shards that have at most `max_nodes` nodes together. Nodes that the user
    /// selected stay.
    pub fn narrow(&mut self, max_nodes: usize) {
        if max_nodes < self.max_nodes {
            self.max_nodes = max_nodes;
            for node in std::mem::take(&mut self.nodes) {
                self.add_shard(node);
            }
        }
    }

    /// Returns the nodes in focus, shard by shard.
    pub fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    /// Returns whether `node` is in focus.
    pub fn contains(&self, node: NodeId) -> bool {
        self.nodes.contains(&node)
    }

    /// Names the nodes outside the focus: `147 other nodes`.
    pub fn name_others(&self) -> String {
        let others = (self.plan.nodes.len() - self.nodes.len()) as u64;
        format::count(
            others,
            if self.nodes.is_empty() {
                "node"
            } else {
                "other node"
            },
        )
    }

    /// Describes the nodes outside the focus: `49 primaries, 96 replicas, 2 down`.
    pub fn describe_others(&self, run: &RunState) -> String {
        let mut primaries = 0;
        let mut replicas = 0;
        let mut down = 0;
        for (_, node) in run.nodes().filter(|(id, _)| !self.contains(*id)) {
            match node.is.role {
                _ if !node.up => down += 1,
                Role::Primary => primaries += 1,
                Role::Replica => replicas += 1,
            }
        }

        let noun = if primaries == 1 {
            "primary"
        } else {
            "primaries"
        };
        format!(
            "{} {noun}, {}, {} down",
            format::grouped(primaries),
            format::count(replicas, "replica"),
            format::grouped(down)
        )
    }

    /// Returns whether a node outside the focus is down.
    pub(crate) fn is_other_down(&self, run: &RunState) -> bool {
        (run.nodes()).any(|(id, node)| !node.up && !self.contains(id))
    }

    /// Adds the initial shard of `node` if it fits. The first shard is cut to fit.
    fn add_shard(&mut self, node: NodeId) {
        let plan = &self.plan;
        let room = self.max_nodes.saturating_sub(self.nodes.len());
        if room == 0 || self.contains(node) || usize::from(node.0) >= plan.nodes.len() {
            return;
        }

        let root = plan.root_of(node);
        let is_missing = |other: &NodeId| plan.root_of(*other) == root && !self.contains(*other);
        let mut shard: Vec<NodeId> = (0..plan.nodes.len() as u16)
            .map(NodeId)
            .filter(is_missing)
            .collect();

        if shard.len() > room {
            if !self.nodes.is_empty() {
                return;
            }
            // The node itself gets room first, and then its primary.
            shard.compact_sort_by_key(|other| (*other != node, *other != root));
            shard.truncate(room);
        }
        self.nodes.extend(shard);
    }

    /// Notes that the shard of `node` is involved in the run.
    fn involve(&mut self, node: NodeId, has_changed: bool) {
        let plan = &self.plan;
        let list = if has_changed {
            &mut self.changed_shards
        } else {
            &mut self.disturbed_shards
        };
        let is_new = |list: &[NodeId]| {
            (list.iter()).all(|other| plan.shard_of(*other) != plan.shard_of(node))
        };
        if list.len() < MAX_NODES && is_new(list) {
            list.push(node);
            self.add_shard(node);
        }
    }
}

impl Sink for ClusterFocus {
    fn record(&mut self, record: &Record) {
        if let Event::Fault { from, to, .. } = record.event {
            for host in [from, to] {
                if let Some(node) = self.plan.node_at(host)
                    && (from == to || self.fault_targets.contains(&node))
                {
                    self.involve(node, false);
                }
            }
        }
        let Event::Node(node, event) = record.event else {
            return;
        };
        if let ServerEvent::Role { role, .. } = event {
            if std::mem::replace(&mut self.roles[usize::from(node.0)], role) != role {
                self.involve(node, true);
            }
        } else if let ServerEvent::Cluster(
            ClusterEvent::ElectionPlanned { .. }
            | ClusterEvent::ManualFailoverStarted { .. }
            | ClusterEvent::SlotMigration { .. },
        ) = event
        {
            self.involve(node, true);
        } else if let ServerEvent::Operator { .. } | ServerEvent::Process(_) = event {
            self.involve(node, false);
        }
    }
}

fn fault_targets(plan: &Plan) -> BTreeSet<NodeId> {
    let timeline_actions = plan.timeline.iter().map(|step| &step.action);
    let mut targets = BTreeSet::new();
    for action in timeline_actions.chain(plan.faults.specs.iter().map(|spec| &spec.action)) {
        if let ActionTarget::Paths(paths) = action.target() {
            for end in paths.ends.iter().flat_map(|(from, to)| [from, to]) {
                if let HostSelector::Node(node) | HostSelector::BusOf(node) = end {
                    targets.insert(*node);
                }
            }
        }
    }
    targets
}
