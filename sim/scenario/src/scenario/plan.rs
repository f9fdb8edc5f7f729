//! The plan: a scenario with every name resolved and every number checked. What a world is
//! built from; nothing downstream of it can be wrong.

use super::cluster_plan::ClusterPlan;
use super::real::RealPlan;
use crate::guests::Visit;
use crate::results::{CheckConfig, CheckId};
use rebound_client::{ClientId, Policy, Workload};
use rebound_engine::{Duration, Limits, Odds, Schedule, TieBreak, Time, Unnamed};
use rebound_net::{Direction, HostId, PathProfile, TcpTimers};
use rebound_server::sentinel::{
    Note as SentinelNote, Party, SentinelCommand, SentinelConfig, SentinelId,
};
use rebound_server::valkey::{
    Addr, AddressBook, Behaviour, Command, CommandKind, Config, FailoverState, NodeId,
};
use serde_json::{Map, Value};
use std::sync::Arc;

/// A scenario, resolved.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The scenario's name.
    pub name: String,
    /// The path that the file was read from, for replay lines; the name where there is none.
    pub path: String,
    /// Hash of the scenario file's contents.
    pub hash: u128,
    /// The scenario as it is written.
    pub written: Arc<Value>,
    /// Whether it is also driven on real servers.
    pub live: bool,
    /// What nodes follow unless they name another behaviour.
    pub behaviour: &'static Behaviour,
    /// The servers. Node `n` is host `n`.
    pub nodes: Vec<NodePlan>,
    /// Every address that can occur. Names follow the nodes, in their order.
    pub addresses: AddressBook,
    /// Where each name leads at the start.
    pub names: Vec<Vec<NodeId>>,
    /// The network.
    pub network: NetworkPlan,
    /// Cluster mode: none for standalone servers.
    pub cluster: Option<ClusterPlan>,
    /// The client groups. Clients are numbered through all groups.
    pub groups: Vec<ClientGroup>,
    /// What real clients did, if they are the groups.
    pub visit: Option<Arc<dyn Visit>>,
    /// What real clients must say to nodes with `requirepass`; without it, anything will do.
    pub password: Option<String>,
    /// The Sentinels, if there are any.
    pub sentinel: Option<SentinelPlan>,
    /// What surely happens, in the file's order.
    pub timeline: Vec<TimelineItem>,
    /// What may happen.
    pub faults: Faults,
    /// Phases and budgets.
    pub limits: Limits,
    /// Ties at equal times.
    pub tie_break: TieBreak,
    /// What chance decides in every run; none if the seed says it.
    pub choices: Option<Arc<Schedule>>,
    /// Who decides what those do not name.
    pub unnamed: Unnamed,
    /// The checks.
    pub checks: CheckConfig,
    /// What a sweep is expected to find, per behaviour.
    pub expect: Vec<Expectation>,
    /// The settings and trigger conditions that only real servers use.
    pub real: RealPlan,
}

/// A server.
#[derive(Clone, Debug)]
pub struct NodePlan {
    /// Its name; also the host that it announces unless configured otherwise.
    pub name: String,
    /// Whose replica it is at the start.
    pub replica_of: Option<NodeId>,
    /// The behaviour it follows whatever the run's is.
    pub behaviour: Option<&'static Behaviour>,
    /// Its configuration.
    pub config: Config,
}

/// What all Sentinels' hosts are called. Each is called after its place, such as `sentinel/0`.
pub const SENTINEL: &str = "sentinel";

/// The Sentinels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentinelPlan {
    /// How many.
    pub count: u8,
    /// The configuration of each.
    pub config: SentinelConfig,
    /// The primary that they watch at first.
    pub primary: NodeId,
    /// Whether they begin without knowing each other or the primary's replicas.
    pub new: bool,
}

/// The network's parameters.
#[derive(Clone, Debug)]
pub struct NetworkPlan {
    /// The kernel's timers.
    pub tcp: TcpTimers,
    /// Profiles that paths refer to.
    pub profiles: Vec<PathProfile>,
    /// Profiles of paths, later entries overruling earlier ones.
    pub paths: Vec<PathPlan>,
}

/// Which paths have which profile.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PathPlan {
    /// Who opens the connection.
    pub from: Selector,
    /// Who accepts it (clients never do).
    pub to: Selector,
    /// Profile of the forward direction, by place in [`NetworkPlan::profiles`].
    pub forward: usize,
    /// Profile of the backward direction.
    pub backward: usize,
}

/// Some hosts.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Selector {
    /// All of them.
    All,
    /// All servers, with their ends of the cluster bus.
    Nodes,
    /// One server, with its end of the cluster bus.
    Node(NodeId),
    /// All ends of the cluster bus.
    Bus,
    /// One server's end of the cluster bus.
    BusOf(NodeId),
    /// All clients.
    Clients,
    /// The clients of a group, by its place in [`Plan::groups`].
    Group(usize),
    /// All Sentinels.
    Sentinels,
    /// One Sentinel.
    Sentinel(SentinelId),
}

/// A group of identical clients.
#[derive(Clone, Debug)]
pub struct ClientGroup {
    /// The group's name.
    pub name: String,
    /// How many.
    pub count: u32,
    /// Where they start: client `i` of the group at `start[i % start.len()]`.
    pub start: Vec<Addr>,
    /// When they begin: uniformly between these two.
    pub arrive: (Time, Time),
    /// The library.
    pub policy: Policy,
    /// The application.
    pub workload: Workload,
}

/// Something that surely happens.
#[derive(Clone, Debug)]
pub struct TimelineItem {
    /// When.
    pub occasion: Occasion,
    /// How long after the occasion.
    pub after: Duration,
    /// What.
    pub action: Action,
    /// Whether the run can be clean if the step does not take effect.
    pub may_fail: bool,
}

/// When something happens.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Occasion {
    /// At a time.
    At(Time),
    /// The first time that something is the case (counted from `not_before`).
    When {
        /// What.
        trigger: Trigger,
        /// Not before this time.
        not_before: Time,
    },
}

/// Something that can be waited for.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// A node's failover state becomes this.
    FailoverState(NodeId, FailoverState),
    /// A node becomes a primary.
    Promoted(NodeId),
    /// A node becomes a replica.
    Demoted(NodeId),
    /// A node is about to send this message; the action takes place before it is on the wire,
    /// so a cut or a reset hits it.
    Sends(NodeId, TriggerMessage),
    /// A node has taken this message in, before it answers.
    Receives(NodeId, TriggerMessage),
    /// A Sentinel, or any of them, tells of this.
    Says(Option<SentinelId>, SentinelNote),
    /// A real server meets the condition at this index of [`RealPlan::conditions`].
    Real(u16),
}

/// A message of the hand-over that can be waited for.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum TriggerMessage {
    /// `PING` of the handshake.
    HandshakePing,
    /// `PSYNC … FAILOVER`.
    PsyncFailover,
    /// The answer to `PSYNC … FAILOVER`.
    PsyncFailoverReply,
}

/// Some paths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Paths {
    /// Who opens the connections, and who accepts them.
    pub ends: Vec<(Selector, Selector)>,
    /// Whether connections opened in the opposite direction are also affected.
    pub both_ways: bool,
}

/// What is wrong with a path.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PathFault {
    /// Everything is lost in this direction, or in both; retransmissions go on.
    Cut(Option<Direction>),
    /// Everything is held in this direction, or in both, and then released in order, at once.
    Clog(Option<Direction>),
    /// Everything takes this much longer, one way.
    Spike(Duration),
    /// Segments are lost with these odds.
    Loss(Odds),
}

/// What happens.
#[derive(Clone, Debug)]
pub enum Action {
    /// The operator runs commands on a node's own machine, one after the other.
    Operator(NodeId, Vec<Command>),
    /// A name, by its place in [`Plan::names`], leads to other nodes.
    Point(usize, Vec<NodeId>),
    /// Something is done to a Sentinel.
    Sentinel(WhichSentinel, SentinelAction),
    /// Something is wrong with some paths, for a while.
    Paths(Paths, PathFault, Duration),
    /// Open connections on some paths are reset; data in flight is lost.
    Reset(Paths),
    /// A process is stopped (SIGSTOP) for a while; its kernel goes on.
    Pause(NodeId, Duration),
    /// Nobody can connect to a process for a while; connections that are open stay.
    Refuse(NodeId, Duration),
    /// A process is slower by `factor` for a while.
    Slow(NodeId, u32, Duration),
    /// A process dies (its kernel resets its connections), and is started again after a while
    /// if a time is given.
    Crash(NodeId, Option<Duration>),
    /// A machine goes silent, and comes back after a while with its process restarted.
    HostDown(NodeId, Duration),
    /// A dead process is started.
    Restart(NodeId),
    /// The wall clock of a real server's machine jumps by this many nanoseconds.
    JumpClock(Party, i64),
}

impl Action {
    /// What the operator runs on a node's own machine; nothing if something else happens.
    pub fn commands(&self) -> &[Command] {
        match self {
            Action::Operator(_, commands) => commands,
            Action::Point(..)
            | Action::Sentinel(..)
            | Action::Paths(..)
            | Action::Reset(_)
            | Action::Pause(..)
            | Action::Refuse(..)
            | Action::Slow(..)
            | Action::Crash(..)
            | Action::HostDown(..)
            | Action::JumpClock(..)
            | Action::Restart(_) => &[],
        }
    }
}

/// To which Sentinel something happens.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum WhichSentinel {
    /// To this one.
    This(SentinelId),
    /// To the one that was elected last; to none if none was.
    Leader,
}

/// What happens to a Sentinel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SentinelAction {
    /// An operator runs commands on its own machine, one after the other.
    Commands(Vec<SentinelCommand>),
    /// The process is stopped (SIGSTOP) for a while; its kernel goes on.
    Pause(Duration),
    /// The process dies, and is started again after a while if a time is given.
    Crash(Option<Duration>),
    /// Its machine goes silent, and comes back after a while with the process restarted.
    HostDown(Duration),
    /// The dead process is started.
    Restart,
}

/// Faults that each seed draws its own subset of.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    /// How many may happen in one run at most.
    pub budget: u32,
    /// Each is drawn once per run.
    pub specs: Vec<FaultSpec>,
}

/// A fault that may happen.
#[derive(Clone, Debug)]
pub struct FaultSpec {
    /// The odds that a run has it.
    pub odds: Odds,
    /// It begins uniformly between these two.
    pub between: (Time, Time),
    /// Its length is drawn uniformly between these two and replaces that of the action.
    pub lasts: (Duration, Duration),
    /// What.
    pub action: Action,
}

/// What a sweep over a scenario is expected to find.
#[derive(Clone, Debug)]
pub struct Expectation {
    /// The behaviours it applies to.
    pub behaviours: Vec<&'static Behaviour>,
    /// What verdict.
    pub verdict: ExpectedVerdict,
    /// Checks that must have a finding in every flagged run.
    pub findings: Vec<CheckId>,
    /// Checks that may not have a finding in any run.
    pub never: Vec<CheckId>,
    /// The longest chain of redirects that is allowed in any run.
    pub max_chain: Option<u32>,
    /// The longest chain of redirects that some run must reach.
    pub min_max_chain: Option<u32>,
}

/// A verdict that a sweep is expected to give.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ExpectedVerdict {
    /// Every run is clean.
    Clean,
    /// Every run is flagged.
    Flagged,
    /// At least this many of a thousand runs are flagged, and at most that many.
    Share {
        /// At least.
        least: u32,
        /// At most.
        most: u32,
    },
}

impl Plan {
    /// The scenario as it is written, without what no run needs and what it no longer is once
    /// something of it is changed.
    pub fn written_for_runs(&self) -> Map<String, Value> {
        let mut fields = self.written.as_object().cloned().unwrap_or_default();
        for field in ["$schema", "description", "source", "expect", "live"] {
            fields.remove(field);
        }
        fields
    }

    /// How many clients there are.
    pub fn clients(&self) -> u32 {
        self.groups.iter().map(|group| group.count).sum()
    }

    /// All that operators run in the timeline and in faults.
    pub fn operators_commands(&self) -> impl Iterator<Item = &Command> {
        let timeline = self.timeline.iter().map(|item| &item.action);
        let faults = self.faults.specs.iter().map(|fault| &fault.action);
        timeline.chain(faults).flat_map(Action::commands)
    }

    /// Whether an operator gives slots to another shard.
    pub fn moves_slots(&self) -> bool {
        let moves = [
            CommandKind::ClusterSetSlot,
            CommandKind::ClusterMigrateSlots,
        ];
        self.operators_commands()
            .any(|command| moves.contains(&command.kind()))
    }

    /// A node's name.
    pub fn node_name(&self, node: NodeId) -> &str {
        &self.nodes[usize::from(node.0)].name
    }

    /// A client's name: its group's and its place there, from zero, such as `app/17`.
    pub fn client_name(&self, client: ClientId) -> String {
        let (group, index) = self.group_of(client.0);
        format!("{}/{index}", self.groups[group].name)
    }

    /// The primary that a node follows at the start, at once or through others; itself if it is
    /// one.
    pub fn root_of(&self, node: NodeId) -> NodeId {
        let mut root = node;
        while let Some(primary) = self.nodes[usize::from(root.0)].replica_of {
            root = primary;
        }
        root
    }

    /// The shard of a node: in a cluster, that of the primary that it follows at the start; all
    /// standalone servers are one.
    pub fn shard_of(&self, node: NodeId) -> usize {
        match self.cluster {
            Some(_) => usize::from(self.root_of(node).0),
            None => 0,
        }
    }

    /// The host of a node.
    pub fn node_host(&self, node: NodeId) -> HostId {
        HostId(u32::from(node.0))
    }

    /// The Sentinels, in order.
    pub fn sentinels(&self) -> impl Iterator<Item = SentinelId> + use<> {
        let count = self.sentinel.as_ref().map_or(0, |plan| plan.count);
        (0..count).map(SentinelId)
    }

    /// The host of a Sentinel.
    pub fn sentinel_host(&self, sentinel: SentinelId) -> HostId {
        HostId(self.ends() + u32::from(sentinel.0))
    }

    /// The Sentinel at a host.
    pub(crate) fn sentinel_at(&self, host: HostId) -> Option<SentinelId> {
        self.sentinels()
            .find(|sentinel| self.sentinel_host(*sentinel) == host)
    }

    /// Where a Sentinel listens: its address follows those of nodes and names.
    pub fn sentinel_address(&self, sentinel: SentinelId) -> Addr {
        let before = self.nodes.len() + self.names.len();
        Addr(before as u16 + u16::from(sentinel.0))
    }

    /// The Sentinel that listens at an address.
    #[inline]
    pub fn sentinel_listening(&self, address: Addr) -> Option<SentinelId> {
        let count = self.sentinel.as_ref()?.count;
        let place = address
            .0
            .checked_sub(self.sentinel_address(SentinelId(0)).0)?;
        (place < u16::from(count)).then_some(SentinelId(place as u8))
    }

    /// How many hosts there are.
    pub fn hosts(&self) -> u32 {
        self.servers() + self.clients()
    }

    /// Who opens the connections of some paths and who accepts them, each pair once.
    pub fn pairs(&self, paths: &Paths) -> Vec<(HostId, HostId)> {
        let mut pairs = Vec::new();
        for host in (0..self.hosts()).map(HostId) {
            for server in (0..self.servers()).map(HostId).filter(|to| *to != host) {
                if self.joins(paths, host, server) {
                    pairs.push((host, server));
                }
            }
        }
        pairs
    }

    /// Whether the connections that a host opens to a server are among these.
    pub fn joins(&self, paths: &Paths, host: HostId, server: HostId) -> bool {
        let named = |host, server| {
            let mut ends = paths.ends.iter();
            ends.any(|(from, to)| self.selects(*from, host) && self.selects(*to, server))
        };
        named(host, server) || paths.both_ways && named(server, host)
    }

    /// The nodes that have an end of the cluster bus: all of them or none.
    pub fn buses(&self) -> impl Iterator<Item = NodeId> {
        let nodes = match self.cluster {
            Some(_) => self.nodes.len() as u16,
            None => 0,
        };
        (0..nodes).map(NodeId)
    }

    /// How many hosts accept connections: the nodes come first, then their ends of the cluster
    /// bus, then the Sentinels. The clients are behind them.
    pub fn servers(&self) -> u32 {
        self.ends() + self.sentinels().count() as u32
    }

    /// How many hosts are nodes' or their ends of the cluster bus.
    fn ends(&self) -> u32 {
        (self.nodes.len() + self.buses().count()) as u32
    }

    /// The host that stands for a node's end of the cluster bus.
    pub fn bus_host(&self, node: NodeId) -> HostId {
        HostId(self.nodes.len() as u32 + u32::from(node.0))
    }

    /// The host of a client.
    pub fn client_host(&self, client: ClientId) -> HostId {
        HostId(self.servers() + client.0)
    }

    /// The client at a host.
    pub fn client_at(&self, host: HostId) -> Option<ClientId> {
        let client = host.0.checked_sub(self.servers())?;
        (client < self.clients()).then_some(ClientId(client))
    }

    /// The node at a host, or whose end of the cluster bus it is.
    pub fn node_at(&self, host: HostId) -> Option<NodeId> {
        let nodes = self.nodes.len() as u32;
        (host.0 < self.ends()).then(|| NodeId((host.0 % nodes) as u16))
    }

    /// Which of `names` an address is, if it is one.
    pub fn led_at(&self, addr: Addr) -> Option<usize> {
        let place = usize::from(addr.0).checked_sub(self.nodes.len())?;
        (place < self.names.len()).then_some(place)
    }

    /// The group of a client and its place in it.
    pub fn group_of(&self, client: u32) -> (usize, u32) {
        let mut rest = client;
        for (index, group) in self.groups.iter().enumerate() {
            if rest < group.count {
                return (index, rest);
            }
            rest -= group.count;
        }
        unreachable!("client {client} is in no group")
    }

    /// The longest that a segment takes from a group's clients to a node and back again, if
    /// nothing is wrong with the way.
    pub fn longest_round_trip(&self, group: usize) -> Duration {
        let before = self.groups[..group].iter().map(|group| group.count);
        let client = self.client_host(ClientId(before.sum()));
        let nodes = (0..self.nodes.len() as u16).map(|node| self.node_host(NodeId(node)));
        let there_and_back = nodes.map(|node| {
            let paths = self.network.paths.iter().rev();
            let mut ways = paths
                .filter(|path| self.selects(path.from, client) && self.selects(path.to, node))
                .map(|path| [path.forward, path.backward]);
            let longest = |profile: usize| self.network.profiles[profile].latency.longest();
            let [forward, backward] = ways.next().unwrap_or_default().map(longest);
            forward + backward
        });
        there_and_back.max().unwrap_or_default()
    }

    /// The address at which a client starts.
    pub fn start_of(&self, client: ClientId) -> Addr {
        let (group, index) = self.group_of(client.0);
        let start = &self.groups[group].start;
        start[index as usize % start.len()]
    }

    /// Whether a selector means this host.
    pub fn selects(&self, selector: Selector, host: HostId) -> bool {
        match selector {
            Selector::All => true,
            Selector::Nodes => self.node_at(host).is_some(),
            Selector::Node(node) => self.node_at(host) == Some(node),
            Selector::Bus => self
                .node_at(host)
                .is_some_and(|node| host != self.node_host(node)),
            Selector::BusOf(node) => host == self.bus_host(node),
            Selector::Clients => self.client_at(host).is_some(),
            Selector::Group(group) => self
                .client_at(host)
                .is_some_and(|client| self.group_of(client.0).0 == group),
            Selector::Sentinels => self.sentinel_at(host).is_some(),
            Selector::Sentinel(sentinel) => self.sentinel_host(sentinel) == host,
        }
    }
}
