//! The state of a deployment at one instant, as its trace shows it. The model and real servers give
//! the same events.
//!
//! Views, explanations, audits, the fault search and the comparison with real servers all read
//! `DeploymentState`. The checks run for every event of every seed, so they keep smaller states.

mod client;
mod cluster;
pub(crate) mod denials;
mod elections;
mod health;
pub(crate) mod impositions;
pub(crate) mod leftover_pauses;
mod node;
mod pauses;
mod reconfiguration;
pub mod recording;
pub(crate) mod refusals;
pub(crate) mod retransmissions;
mod sentinel;
pub mod service;
pub mod setslot_waits;
mod slot_moves;
pub(crate) mod stalls;
pub(crate) mod traffic;
mod update;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use rebound_engine::{CompactSort, Time};
use rebound_net::HostId;
use rebound_scenario::scenario::Plan;
use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::{Addr, Behaviour, HashSlot, NodeId};

pub(crate) use self::client::ClientKnowledge;
pub use self::cluster::{ElectionState, FailureFlag, TrackedClusterState};
pub(crate) use self::node::ProcessState;
pub use self::node::{ReplicationRoleState, TrackedNodeState};
pub(crate) use self::reconfiguration::ReplicaOfSender;
pub use self::reconfiguration::{NodeHistory, RoleLogEntry, RoleTransition};
pub use self::sentinel::SentinelState;
pub(crate) use self::sentinel::{FailoverAttempt, SentinelStall};
pub use self::slot_moves::SlotAssignment;
use self::slot_moves::SlotMove;
use crate::events::FaultKind;

/// The nodes to which a host name leads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NameTarget {
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) since: Time,
}

/// An active fault on the path between two hosts.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct TrackedPathFault {
    pub kind: FaultKind,
    pub to: HostId,
    pub since: Time,
}

/// The state of all nodes, Sentinels and paths, and the knowledge of the clients.
#[derive(Clone, Debug)]
pub struct DeploymentState {
    pub plan: Arc<Plan>,
    nodes: Vec<TrackedNodeState>,
    pub sentinels: Vec<SentinelState>,
    pub(crate) clients: BTreeMap<HostId, ClientKnowledge>,
    /// The active faults of paths by the host that connects, oldest first.
    paths: BTreeMap<HostId, VecDeque<TrackedPathFault>>,
    /// By path: the last time at which a fault that held up its packets has ended.
    healed_at: BTreeMap<(HostId, HostId), Time>,
    /// The last target of each host name.
    names: BTreeMap<Addr, NameTarget>,
    /// The proxies without a healthy backend. Their entries in `names` lead nowhere.
    pub(crate) refusing_proxies: BTreeSet<Addr>,
    /// The last event that can give a client's next attempt another outcome, apart from a new primary.
    pub(crate) routing_changed_at: Time,
    /// By host: the last error with which its process has refused a Sentinel.
    pub(crate) sentinel_refusals: BTreeMap<HostId, String>,
    /// True once a command has begun to move slots between shards.
    pub(crate) moves_slots: bool,
    /// The slots that `CLUSTER SETSLOT` has opened or reassigned.
    pub(crate) set_slots: BTreeSet<HashSlot>,
    /// By slot, in order of time.
    slot_assignments: BTreeMap<HashSlot, Vec<SlotAssignment>>,
    /// In order of time.
    slot_moves: Vec<SlotMove>,
    /// The nodes whose printed state the latest record may have changed.
    pub changed: Vec<NodeId>,
}

impl DeploymentState {
    /// Returns the state before the first record of a run.
    pub fn new(plan: &Arc<Plan>, version: &'static Behaviour) -> DeploymentState {
        let nodes = (0..).map(NodeId).zip(&plan.nodes).map(|(id, node)| {
            let primary = plan.names().first_primary(id);
            let shard = plan.shard_of(id);
            TrackedNodeState::at_start(primary, shard, node.version.unwrap_or(version))
        });

        // The addresses of names follow those of the nodes.
        let mut names = BTreeMap::<Addr, NameTarget>::new();
        for (name, nodes) in (plan.nodes.len() as u16..).map(Addr).zip(&plan.names) {
            names.entry(name).or_default().nodes = nodes.to_vec();
        }

        DeploymentState {
            plan: Arc::clone(plan),
            nodes: nodes.collect(),
            sentinels: SentinelState::all_of(plan),
            clients: BTreeMap::new(),
            paths: BTreeMap::new(),
            healed_at: BTreeMap::new(),
            names,
            refusing_proxies: BTreeSet::new(),
            routing_changed_at: Time::ZERO,
            sentinel_refusals: BTreeMap::new(),
            moves_slots: false,
            set_slots: BTreeSet::new(),
            slot_assignments: BTreeMap::new(),
            slot_moves: Vec::new(),
            changed: Vec::new(),
        }
    }

    pub fn node(&self, id: NodeId) -> &TrackedNodeState {
        &self.nodes[usize::from(id.0)]
    }

    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, &TrackedNodeState)> {
        (0..).map(NodeId).zip(&self.nodes)
    }

    pub(crate) fn shard_members(
        &self,
        shard: usize,
    ) -> impl Iterator<Item = (NodeId, &TrackedNodeState)> {
        self.nodes().filter(move |(_, node)| node.shard == shard)
    }

    /// Returns the node that listens at an address, or to which a host name leads.
    pub fn resolve(&self, address: Addr) -> Option<NodeId> {
        if let Some(target) = self.name_target(address) {
            return target.nodes.first().copied();
        }
        let node = self.plan.addresses.node(address)?;
        let moved_to = self.node(node).moved_to;
        let is_name = self.plan.dns.record_at(address).is_some();
        (is_name || moved_to.is_none_or(|to| to == address)).then_some(node)
    }

    pub(crate) fn name_target(&self, name: Addr) -> Option<&NameTarget> {
        self.names.get(&name)
    }

    /// Returns whether a request that `host` sent to `node` at `time` gets no answer for now.
    pub(crate) fn is_silent(&self, host: HostId, node: NodeId, time: Time) -> bool {
        self.node(node).process() == ProcessState::HostDown
            || self.node(node).has_fault(FaultKind::Pause)
            || self.node(node).migrate_target.is_some()
            || self.is_cut(host, self.plan.node_host(node))
            || self.was_disrupted(host, node, time)
    }

    /// Returns whether a fault delays the answers of `node` to `host`.
    pub(crate) fn is_slow(&self, host: HostId, node: NodeId) -> bool {
        self.node(node).has_fault(FaultKind::Slow)
            || self.path_has(host, self.plan.node_host(node), &[FaultKind::Spike])
    }

    /// Returns whether a node's process handles its input.
    pub(crate) fn is_running(&self, node: NodeId) -> bool {
        self.node(node).process() == ProcessState::Running
            && !self.node(node).has_fault(FaultKind::Pause)
            && self.node(node).migrate_target.is_none()
    }

    /// Returns whether no packets pass between two hosts.
    pub(crate) fn is_cut(&self, first: HostId, second: HostId) -> bool {
        self.path_has(first, second, &[FaultKind::Cut, FaultKind::Clog])
    }

    /// Returns whether a fault has held up packets between `host` and `node` since `time`.
    pub(crate) fn was_disrupted(&self, host: HostId, node: NodeId, time: Time) -> bool {
        let node_host = self.plan.node_host(node);
        let paths = [(host, node_host), (node_host, host), (node_host, node_host)];
        (paths.iter()).any(|path| self.healed_at.get(path).is_some_and(|at| *at >= time))
    }

    /// Returns whether the scenario's network or a fault drops some packets between the two.
    pub(crate) fn is_lossy(&self, host: HostId, node: NodeId) -> bool {
        let to = self.plan.node_host(node);
        self.path_has(host, to, &[FaultKind::Loss])
            || (self.plan.path_profiles(host, to).iter()).any(|profile| profile.loss.raw() > 0)
    }

    /// Returns the active faults of the connections that `host` opens, oldest first.
    pub fn path_faults(&self, host: HostId) -> impl Iterator<Item = &TrackedPathFault> {
        self.paths.get(&host).into_iter().flatten()
    }

    /// Returns whether one of these kinds of fault affects either direction between two hosts.
    fn path_has(&self, first: HostId, second: HostId, kinds: &[FaultKind]) -> bool {
        let has = |from, to| {
            self.path_faults(from)
                .any(|fault| fault.to == to && kinds.contains(&fault.kind))
        };
        has(first, second) || has(second, first)
    }

    /// Returns the nodes that were primaries of a shard when they last ran, the newest first.
    pub(crate) fn primaries(&self, shard: usize) -> Vec<NodeId> {
        let mut primaries: Vec<NodeId> = self
            .shard_members(shard)
            .filter(|(_, node)| node.is.primary.is_none())
            .map(|(id, _)| id)
            .collect();
        primaries.compact_sort_by_key(|id| std::cmp::Reverse(self.node(*id).promoted_at));
        primaries
    }

    pub(crate) fn running_sentinels(&self) -> impl Iterator<Item = (SentinelId, &SentinelState)> {
        (self.plan.sentinels().zip(&self.sentinels)).filter(|(_, sentinel)| sentinel.is_running)
    }
}
