//! The state of a deployment at one instant, as its trace shows it. The model and real servers give
//! the same events.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::{NodePlan, Plan};
use rebound_sim::trace::{Event, FaultKind, Record};
use rebound_sim::valkey::{
    Addr, AddressBook, ClusterEvent, ClusterHealth, FailoverState, Gate, LinkState, NodeId,
    ProcessEvent, Role, ServerEvent,
};

use super::cluster::ElectionState;
use super::recording::closed_gate;
use super::sentinel::SentinelState;

/// The state of a node's process.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum ProcessState {
    Running,
    /// It has been started, and has not reported its role yet.
    #[default]
    Starting,
    Loading,
    Dead,
    /// Its machine is down, so its peers get no answer at all.
    HostDown,
}

/// The state of one node.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeState {
    pub(super) process: ProcessState,
    /// Its primary when it last ran, or `None` if it was one.
    pub(super) primary: Option<Addr>,
    pub(super) link: LinkState,
    /// The last time at which its link stopped being up, unless it has restarted since.
    pub(super) link_lost_at: Option<Time>,
    /// The last time at which it became a primary.
    pub(super) promoted_at: Time,
    pub(super) failover: FailoverState,
    /// The replica to which it hands over, by `FAILOVER` or `CLUSTER FAILOVER`.
    pub(super) successor: Option<Addr>,
    pub(super) is_shutting_down: bool,
    /// The gate that has stopped the last write.
    pub(super) write_gate: Option<Gate>,
    /// The address at which it listens, if it has left its first one.
    moved_to: Option<Addr>,
    /// The node that its shard was formed with. A deployment without a cluster is one shard.
    pub(super) shard: usize,
    /// In a cluster: true if it claims no slots.
    pub(super) is_empty: bool,
    pub(super) health: ClusterHealth,
    /// The nodes that it has marked `FAIL`.
    pub(super) failed_nodes: BTreeSet<NodeId>,
    pub(super) forgotten: BTreeSet<NodeId>,
    pub(super) election: ElectionState,
}

/// The state of all nodes, Sentinels and paths.
pub(super) struct DeploymentState<'a> {
    pub(super) plan: &'a Plan,
    nodes: Vec<NodeState>,
    pub(super) sentinels: Vec<SentinelState>,
    /// The number of active faults by path and kind. A fault of a node has the same host twice.
    faults: BTreeMap<(HostId, HostId, FaultKind), u32>,
    /// By path: the last time at which a fault that held up its packets has ended.
    healed_at: BTreeMap<(HostId, HostId), Time>,
    /// The node to which each host name has last been pointed.
    names: BTreeMap<Addr, NodeId>,
}

impl<'a> DeploymentState<'a> {
    pub(super) fn new(plan: &'a Plan) -> DeploymentState<'a> {
        let node = |(id, own): (NodeId, &NodePlan)| NodeState {
            primary: own.replica_of.map(AddressBook::of),
            shard: plan.shard_of(id),
            ..NodeState::default()
        };
        let first_name = plan.nodes.len() as u16;
        let names = (first_name..).map(Addr).zip(&plan.names);
        DeploymentState {
            plan,
            nodes: (0..).map(NodeId).zip(&plan.nodes).map(node).collect(),
            sentinels: SentinelState::all_of(plan),
            faults: BTreeMap::new(),
            healed_at: BTreeMap::new(),
            names: names
                .filter_map(|(name, nodes)| Some((name, *nodes.first()?)))
                .collect(),
        }
    }

    pub(super) fn node(&self, id: NodeId) -> &NodeState {
        &self.nodes[usize::from(id.0)]
    }

    pub(super) fn name(&self, id: NodeId) -> &'a str {
        self.plan.node_name(id)
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = (NodeId, &NodeState)> {
        (0..).map(NodeId).zip(&self.nodes)
    }

    pub(super) fn shard_members(&self, shard: usize) -> impl Iterator<Item = (NodeId, &NodeState)> {
        self.nodes().filter(move |(_, node)| node.shard == shard)
    }

    /// Returns the node that listens at an address, or to which a host name leads.
    pub(super) fn resolve(&self, address: Addr) -> Option<NodeId> {
        if let Some(node) = self.names.get(&address) {
            return Some(*node);
        }
        let node = self.plan.addresses.node(address)?;
        let moved_to = self.node(node).moved_to;
        let is_name = self.plan.dns().record_at(address).is_some();
        (is_name || moved_to.is_none_or(|to| to == address)).then_some(node)
    }

    /// Returns whether a fault of this kind affects a node.
    pub(super) fn has_fault(&self, node: NodeId, kind: FaultKind) -> bool {
        let host = self.plan.node_host(node);
        self.faults.contains_key(&(host, host, kind))
    }

    /// Returns whether a node's process handles its input.
    pub(super) fn is_running(&self, node: NodeId) -> bool {
        self.node(node).process == ProcessState::Running && !self.has_fault(node, FaultKind::Pause)
    }

    /// Returns whether one of these kinds of fault affects either direction between two hosts.
    pub(super) fn path_has(&self, one: HostId, other: HostId, kinds: &[FaultKind]) -> bool {
        let has = |from, to, kind| self.faults.contains_key(&(from, to, kind));
        (kinds.iter()).any(|kind| has(one, other, *kind) || has(other, one, *kind))
    }

    /// Returns whether no packets pass between two hosts.
    pub(super) fn is_cut(&self, one: HostId, other: HostId) -> bool {
        self.path_has(one, other, &[FaultKind::Cut, FaultKind::Clog])
    }

    /// Returns whether a fault has held up packets between `host` and `node` since `time`.
    pub(super) fn was_disrupted(&self, host: HostId, node: NodeId, time: Time) -> bool {
        let own = self.plan.node_host(node);
        let paths = [(host, own), (own, host), (own, own)];
        (paths.iter()).any(|path| self.healed_at.get(path).is_some_and(|at| *at >= time))
    }

    pub(super) fn apply(&mut self, record: &Record) {
        match record.event {
            Event::Node(id, event) => self.apply_server_event(record.at, id, event),
            Event::Sentinel {
                by, what, about, ..
            } => self.sentinels[usize::from(by.0)].apply(record.at, what, about),
            Event::Fault { kind, of, from, to } => self.apply_fault(record.at, kind, of, from, to),
            Event::Net(_) | Event::Client(..) => {}
        }
    }

    fn apply_fault(&mut self, at: Time, kind: FaultKind, of: FaultKind, from: HostId, to: HostId) {
        let process = match kind {
            FaultKind::Crash | FaultKind::Shutdown => ProcessState::Dead,
            FaultKind::HostDown => ProcessState::HostDown,
            FaultKind::Restart => ProcessState::Starting,
            FaultKind::HostUp => {
                self.healed_at.insert((from, to), at);
                ProcessState::Starting
            }
            FaultKind::Healed => {
                self.healed_at.insert((from, to), at);
                // A node's fault is traced as healed only when the last of its kind ends.
                let left = self.faults.remove(&(from, to, of)).filter(|_| from != to);
                if let Some(left @ 2..) = left {
                    self.faults.insert((from, to, of), left - 1);
                }
                return;
            }
            FaultKind::Reset => return,
            FaultKind::Cut
            | FaultKind::Clog
            | FaultKind::Spike
            | FaultKind::Loss
            | FaultKind::Refuse
            | FaultKind::Pause
            | FaultKind::Slow => return *self.faults.entry((from, to, kind)).or_default() += 1,
        };
        let Some(id) = self.plan.node_at(from) else {
            return;
        };
        let node = &mut self.nodes[usize::from(id.0)];
        // A machine that goes down kills its process.
        if (node.process, process) == (ProcessState::HostDown, ProcessState::Dead) {
            return;
        }
        *node = NodeState {
            process,
            primary: node.primary,
            promoted_at: node.promoted_at,
            moved_to: node.moved_to,
            shard: node.shard,
            is_empty: node.is_empty,
            forgotten: std::mem::take(&mut node.forgotten),
            ..NodeState::default()
        };
    }

    fn apply_server_event(&mut self, at: Time, id: NodeId, event: ServerEvent) {
        let node = &mut self.nodes[usize::from(id.0)];
        match event {
            ServerEvent::Role {
                role,
                primary,
                link,
                claim,
                ..
            } => {
                if role == Role::Primary && node.primary.is_some() {
                    node.promoted_at = at;
                }
                if node.primary != primary {
                    node.election = ElectionState::Idle;
                }
                if node.link == LinkState::Up && link != LinkState::Up {
                    node.link_lost_at = Some(at);
                }
                (node.process, node.primary, node.link) = (ProcessState::Running, primary, link);
                node.is_empty = claim.is_some_and(|claim| claim.slots == 0);
                node.write_gate = None;
            }
            ServerEvent::Failover { state, target, .. } => {
                node.failover = state;
                node.successor = target.filter(|_| state != FailoverState::NoFailover);
            }
            ServerEvent::Gate {
                command, verdict, ..
            } if ReadOrWrite::of(command) == ReadOrWrite::Write => {
                node.write_gate = closed_gate(verdict);
                if node.write_gate.is_none() {
                    node.is_shutting_down = false;
                }
            }
            ServerEvent::Released { .. } => node.write_gate = None,
            ServerEvent::Process(ProcessEvent::Loads { .. }) => {
                node.process = ProcessState::Loading
            }
            ServerEvent::Process(ProcessEvent::WaitsToShutDown { .. }) => {
                node.is_shutting_down = true;
            }
            ServerEvent::Process(ProcessEvent::Moves { to }) => {
                node.moved_to = Some(to);
                self.names.insert(to, id);
            }
            ServerEvent::Process(ProcessEvent::ReachedBy { name }) => {
                self.names.insert(name, id);
            }
            ServerEvent::Cluster(event) => self.apply_cluster_event(id, event),
            ServerEvent::Gate { .. }
            | ServerEvent::Process(_)
            | ServerEvent::Operator { .. }
            | ServerEvent::Repeated { .. }
            | ServerEvent::Published { .. }
            | ServerEvent::Resync { .. } => {}
        }
    }

    fn apply_cluster_event(&mut self, id: NodeId, event: ClusterEvent) {
        let node = &mut self.nodes[usize::from(id.0)];
        match event {
            ClusterEvent::Failed { peer } => drop(node.failed_nodes.insert(peer)),
            ClusterEvent::Reachable { peer } => {
                node.failed_nodes.remove(&peer);
                if node.primary == Some(AddressBook::of(peer)) {
                    node.election = ElectionState::Idle;
                }
            }
            ClusterEvent::NodeForgotten { peer } => drop(node.forgotten.insert(peer)),
            ClusterEvent::NodeMet { peer } => drop(node.forgotten.remove(&peer)),
            ClusterEvent::State { state } => node.health = state,
            ClusterEvent::ManualFailoverStarted { replica } if replica != id => {
                node.successor = Some(AddressBook::of(replica));
            }
            ClusterEvent::ManualFailoverEnded { .. } => node.successor = None,
            ClusterEvent::SlotsMoved { claim, .. } | ClusterEvent::EpochTaken { claim, .. } => {
                node.is_empty = claim.map_or(node.is_empty, |claim| claim.slots == 0);
            }
            ClusterEvent::ShardJoined { formed_by } => node.shard = self.plan.shard_of(formed_by),
            ClusterEvent::VoteRefused { to, why, .. } => {
                self.nodes[usize::from(to.0)]
                    .election
                    .record_refusal(id, why);
            }
            ClusterEvent::CannotFailOver { .. }
            | ClusterEvent::ElectionPlanned { .. }
            | ClusterEvent::ElectionStarted { .. }
            | ClusterEvent::ElectionWon { .. } => node.election.apply(event),
            ClusterEvent::PossiblyFailing { .. }
            | ClusterEvent::ElectionMoved { .. }
            | ClusterEvent::ElectionReset { .. }
            | ClusterEvent::Voted { .. }
            | ClusterEvent::ManualFailoverStarted { .. }
            | ClusterEvent::SlotMigration { .. } => {}
        }
    }

    /// Joins the names of nodes for a sentence, and counts those beyond the third.
    pub(super) fn list(&self, nodes: &[NodeId]) -> String {
        let names: Vec<&str> = nodes.iter().map(|node| self.name(*node)).collect();
        match &names[..] {
            [] => "no node".to_owned(),
            [only] => (*only).to_owned(),
            [first, second, rest @ ..] if rest.len() > 1 => {
                format!("{first}, {second} and {} other nodes", rest.len())
            }
            [others @ .., last] => format!("{} and {last}", others.join(", ")),
        }
    }
}
