//! The state of a deployment at one instant, as its trace shows it. The model and real servers give
//! the same events.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::{HostRole, NodePlan, Plan};
use rebound_sim::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_sim::trace::{Annotation, Event, FaultKind, Record};
use rebound_sim::valkey::{
    Addr, AddressBook, ClusterEvent, ClusterHealth, CommandKind, FailoverState, Gate, LinkState,
    NodeId, ProcessEvent, Reply, Role, ServerEvent,
};

use super::cluster::ElectionState;
use super::reconfiguration::ReplicaOfSender;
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
    /// Its current process has reported a role.
    has_role: bool,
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
    pub(super) moved_to: Option<Addr>,
    /// The time at which its process stopped being a primary.
    pub(super) demoted_at: Option<Time>,
    /// The last change of its process, its role or its primary.
    pub(super) reconfigured_at: Time,
    pub(super) reconfigured_by: Option<ReplicaOfSender>,
    /// It has restarted, and still has the role and the primary with which it did.
    pub(super) is_as_restarted: bool,
    /// The last `REPLICAOF` that it was sent, until that takes effect.
    pub(super) last_order: Option<(Time, ReplicaOfSender)>,
    /// The number of links that its primary has closed for their output buffer.
    pub(super) buffer_overflows: u64,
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

/// The nodes to which a host name leads.
#[derive(Clone, Debug, Default)]
pub(super) struct NameTarget {
    pub(super) nodes: Vec<NodeId>,
    pub(super) since: Time,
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
    /// The last target of each host name.
    names: BTreeMap<Addr, NameTarget>,
    /// The last event that can give a client's next attempt another outcome, apart from a new primary.
    pub(super) routing_changed_at: Time,
    /// By host: the last error with which its process has refused a Sentinel.
    pub(super) sentinel_refusals: BTreeMap<HostId, String>,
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
                .map(|(name, nodes)| {
                    (
                        name,
                        NameTarget {
                            nodes: nodes.to_vec(),
                            since: Time::ZERO,
                        },
                    )
                })
                .collect(),
            routing_changed_at: Time::ZERO,
            sentinel_refusals: BTreeMap::new(),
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
        if let Some(target) = self.name_target(address) {
            return target.nodes.first().copied();
        }
        let node = self.plan.addresses.node(address)?;
        let moved_to = self.node(node).moved_to;
        let is_name = self.plan.dns().record_at(address).is_some();
        (is_name || moved_to.is_none_or(|to| to == address)).then_some(node)
    }

    pub(super) fn name_target(&self, name: Addr) -> Option<&NameTarget> {
        self.names.get(&name)
    }

    /// A name with several targets has an event for each.
    fn point_name(&mut self, at: Time, name: Addr, node: NodeId) {
        let target = self.names.entry(name).or_default();
        if target.since < at || at == Time::ZERO {
            *target = NameTarget {
                nodes: Vec::new(),
                since: at,
            };
        }
        target.nodes.push(node);
        self.routing_changed_at = at;
    }

    /// Returns whether a request that `host` sent to `node` at `time` gets no answer for now.
    pub(super) fn is_silent(&self, host: HostId, node: NodeId, time: Time) -> bool {
        self.node(node).process == ProcessState::HostDown
            || self.has_fault(node, FaultKind::Pause)
            || self.is_cut(host, self.plan.node_host(node))
            || self.was_disrupted(host, node, time)
    }

    /// Returns whether a fault delays the answers of `node` to `host`.
    pub(super) fn is_slow(&self, host: HostId, node: NodeId) -> bool {
        self.has_fault(node, FaultKind::Slow)
            || self.path_has(
                host,
                self.plan.node_host(node),
                &[FaultKind::Spike, FaultKind::Loss],
            )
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

    /// Applies the events and the facts up to `now` in order, and removes them from their lists.
    /// Returns whether there were any.
    pub(super) fn advance(
        &mut self,
        now: Time,
        events: &mut &[Record],
        facts: &mut &[(Time, HostId, Annotation)],
    ) -> bool {
        let before = events.len() + facts.len();
        loop {
            let event = events.first().filter(|record| record.at <= now);
            let limit = event.map_or(now, |record| record.at);
            if let Some((at, host, fact)) = facts.first().filter(|(at, ..)| *at <= limit) {
                self.annotate(*at, *host, fact);
                *facts = &facts[1..];
            } else if let Some(record) = event {
                self.apply(record);
                *events = &events[1..];
            } else {
                return events.len() + facts.len() < before;
            }
        }
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        match (self.plan.names().role(host), annotation) {
            // NOAUTH follows a failed login, whose own error says more.
            (_, Annotation::RefusedSentinel(_, error))
                if !error.starts_with("NOAUTH") || !self.sentinel_refusals.contains_key(&host) =>
            {
                self.sentinel_refusals.insert(host, error.clone());
            }
            (HostRole::Sentinel(by), Annotation::Monitors(node)) => {
                self.apply_sentinel_event(at, by, SentinelEvent::Monitor, InstanceId::Node(*node));
            }
            (HostRole::Sentinel(by), Annotation::LookupChanged(_, None)) => {
                self.sentinels[usize::from(by.0)].record_unanswered_lookup();
            }
            (HostRole::Node(node), Annotation::WaitsToShutDown) => {
                self.nodes[usize::from(node.0)].is_shutting_down = true;
            }
            _ => {}
        }
    }

    fn apply(&mut self, record: &Record) {
        match record.event {
            Event::Node(id, event) => self.apply_server_event(record.at, id, event),
            Event::Sentinel {
                by, what, about, ..
            } => self.apply_sentinel_event(record.at, by, what, about),
            Event::Fault { kind, of, from, to } => self.apply_fault(record.at, kind, of, from, to),
            Event::Net(_) | Event::Client(..) => {}
        }
    }

    fn apply_sentinel_event(
        &mut self,
        at: Time,
        by: SentinelId,
        what: SentinelEvent,
        about: InstanceId,
    ) {
        let sentinel = &mut self.sentinels[usize::from(by.0)];
        sentinel.apply(at, what, about);
        if let InstanceId::Node(node) = about
            && let Some(sender) =
                ReplicaOfSender::of_event(by, what, sentinel.monitored == Some(node))
        {
            self.nodes[usize::from(node.0)].record_order(at, sender);
        }
        if what == SentinelEvent::SwitchPrimary {
            self.routing_changed_at = at;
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
                self.routing_changed_at = at;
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
        // The refusals of a dead primary explain why the Sentinels know no replica.
        if process == ProcessState::Starting {
            self.sentinel_refusals.remove(&from);
        }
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
            reconfigured_at: at,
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
                if !std::mem::replace(&mut node.has_role, true) {
                    (node.reconfigured_at, node.is_as_restarted) = (at, at > Time::ZERO);
                } else if node.primary != primary {
                    node.record_reconfiguration(at);
                    if node.primary.is_none() {
                        node.demoted_at = Some(at);
                    }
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
                self.point_name(at, to, id);
            }
            ServerEvent::Process(ProcessEvent::ReachedBy { name }) => {
                self.point_name(at, name, id);
            }
            ServerEvent::Process(ProcessEvent::OutputBufferFull { peer, .. }) => {
                if let Some(replica) = self.plan.node_at(peer) {
                    self.nodes[usize::from(replica.0)].buffer_overflows += 1;
                }
            }
            ServerEvent::Operator {
                command: CommandKind::ReplicaOf,
                reply: Reply::Ok,
                ..
            } => node.record_order(at, ReplicaOfSender::Operator),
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
