//! The plan: a validated scenario with every name resolved, which is the simulator's input.

use super::account_secrets::AccountSecret;
use super::action::Action;
use super::check_config::ChecksConfig;
use super::check_id::CheckId;
use super::dns::DnsPlan;
use super::dns_format::ProxyHealthCheck;
use super::external_clients::RecordedClients;
use super::format::ScenarioFile;
use super::former_defaults::FormerDefaults;
use super::lifecycle::StepWait;
use super::managed_service::ManagedService;
use super::overrides::ScenarioOverride;
use super::programs::ProgramPlan;
use super::programs::requests::{RequestNames, RequestTrigger};
use super::real::RealServerPlan;
use super::string_or_object::ClientPolicySpec;
use super::zones::{ZoneId, ZoneLayout};
use rebound_client::{ClientId, Policy, Workload};
use rebound_engine::{Duration, Probability, ReplayFallback, RunLimits, Schedule, TieBreak, Time};
use rebound_net::{Direction, HostId, LatencyLossProfile, TcpTimers};
use rebound_server::sentinel::{InstanceId, SentinelConfig, SentinelEvent, SentinelId};
use rebound_server::valkey::{
    Addr, AddressBook, Behaviour, Command, CommandKind, Config, FailoverState, HashSlot, NodeId,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A validated scenario with every name resolved.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The scenario's name.
    pub name: String,
    /// The path of the file, for replay commands, or the name if there is no file.
    pub path: String,
    /// The overrides that were applied to the file.
    pub overrides: Vec<ScenarioOverride>,
    /// Hash of the scenario file's contents and of the overrides.
    pub hash: u128,
    /// Hash of the scenario file's contents alone.
    pub file_hash: u128,
    /// The values in `document` that are defaults of format 1.
    pub(super) former_defaults: FormerDefaults,
    /// The scenario as its author stated it, with the overrides applied.
    pub document: Arc<ScenarioFile>,
    /// The same as JSON, which keeps the spelling of values and omits the defaults. It is only for
    /// copying, changing and saving the scenario.
    pub written: Arc<Value>,
    /// The version of nodes that name none of their own.
    pub version: &'static Behaviour,
    /// The servers. Node `n` is host `n`.
    pub nodes: Vec<NodePlan>,
    /// The primary, if any, of each node with `restarts_as`.
    pub restart_roles: BTreeMap<NodeId, Option<NodeId>>,
    /// The nodes that restart without any of their files.
    pub(super) nodes_without_volume: BTreeSet<NodeId>,
    /// The managed service that the servers imitate.
    pub platform: Option<ManagedService>,
    /// Every address that can occur: those of the nodes, then those of [`Plan::names`].
    pub addresses: AddressBook,
    /// The nodes that each DNS name resolves to at the start.
    pub names: Vec<Vec<NodeId>>,
    /// The health checks of proxies, each after its index in [`Plan::names`].
    pub proxies: Vec<(usize, ProxyHealthCheck)>,
    /// The index in [`Plan::names`] of the first name that has `on_localhost`.
    pub localhost_name: Option<usize>,
    /// The DNS records.
    pub dns: DnsPlan,
    /// The network.
    pub network: NetworkPlan,
    /// The availability zones.
    pub zones: ZoneLayout,
    /// The cluster, or `None` for standalone servers.
    pub cluster: Option<ClusterPlan>,
    /// The client groups. Clients are numbered across all groups.
    pub groups: Vec<ClientGroup>,
    /// The programs that the command line has added.
    pub(super) programs: Option<ProgramPlan>,
    /// The value of `on_request`: the program asks for its failovers at the control address.
    pub is_on_request: bool,
    /// The recording, if the groups are external clients.
    pub visit: Option<Arc<dyn RecordedClients>>,
    /// The password that nodes with `requirepass` require from external clients. With `None` they
    /// accept any.
    pub password: Option<String>,
    /// The `password` of the scenario's file. The plan has only a reference to its variable.
    pub(super) client_secret: Option<AccountSecret>,
    /// The Sentinels, if there are any.
    pub sentinel: Option<SentinelPlan>,
    /// The addresses to which restarts move Sentinels.
    pub(super) sentinel_addresses: Vec<(Addr, SentinelId)>,
    /// The lines of the stated rule. Empty without one.
    pub rule_lines: Vec<super::RuleLine>,
    /// The steps of every run, in the file's order.
    pub timeline: Vec<TimelineStep>,
    /// The indices that [`Plan::with_steps`] has removed from the timeline, in that order.
    pub(super) removed_steps: Vec<usize>,
    /// The requests that [`Trigger::Request`] refers to. The first gives the
    /// [`request_names`](Plan::request_names).
    pub awaited_requests: Vec<RequestTrigger>,
    /// The values that the timeline has for names such as `request/node`.
    pub request_names: RequestNames,
    /// The random faults.
    pub faults: RandomFaultsPlan,
    /// Phases and budgets.
    pub limits: RunLimits,
    /// The order of simultaneous events.
    pub tie_break: TieBreak,
    /// Fixed random choices, or `None` if the seed decides.
    pub choices: Option<Arc<Schedule>>,
    /// The fallback for choices that [`Plan::choices`] does not name.
    pub unnamed: ReplayFallback,
    /// The checks.
    pub checks: ChecksConfig,
    /// The expected results of a sweep, by version.
    pub expect: Vec<Expectation>,
    /// The settings and trigger conditions that only real servers use.
    pub real: RealServerPlan,
    /// The options that a job sets, and no scenario file.
    pub execution: ExecutionOptions,
}

/// The options with which a job executes real servers and programs.
#[derive(Clone, Debug, Default)]
pub struct ExecutionOptions {
    /// True if the logs of real servers are not kept, because the run is only an internal attempt.
    pub discards_server_logs: bool,
    /// The time until which real servers record when each changed line of a patch runs.
    pub times_lines_until: Option<Time>,
    /// Changes the random bytes, the addresses and the clock of real servers, and no choice of the
    /// scheduler.
    pub entropy_salt: u64,
    /// True if the machine of a program that starts its own servers keeps a journal.
    pub keeps_journal: bool,
}

/// A server.
#[derive(Clone, Debug)]
pub struct NodePlan {
    /// Its name; also the host that it announces unless configured otherwise.
    pub name: String,
    /// The node that it replicates at the start.
    pub replica_of: Option<NodeId>,
    /// Its own version, which overrides the run's.
    pub version: Option<&'static Behaviour>,
    /// Its configuration.
    pub config: Config,
}

/// The initial layout of a cluster.
#[derive(Clone, Debug)]
pub struct ClusterPlan {
    /// The slots of each node at the start, as inclusive ranges.
    pub slots: Vec<Vec<(HashSlot, HashSlot)>>,
    /// For each node, `true` if it starts as a cluster of its own, without peers or slots.
    pub alone: Vec<bool>,
    /// `true` if the nodes know each other from `nodes.conf`, as after a restart, rather than from
    /// a recent `CLUSTER MEET`.
    pub loaded: bool,
    /// The number of consecutive keys that share a hash tag, and so a slot.
    pub keys_per_tag: u32,
}

impl ClusterPlan {
    /// Returns `true` if `node` starts as a cluster of its own.
    pub fn is_alone(&self, node: NodeId) -> bool {
        self.alone[usize::from(node.0)]
    }

    /// Returns the node that owns `slot` at the start.
    pub fn initial_owner(&self, slot: HashSlot) -> Option<NodeId> {
        let has = |(first, last): &(HashSlot, HashSlot)| (*first..=*last).contains(&slot);
        let owner = self.slots.iter().position(|own| own.iter().any(has))?;
        Some(NodeId(owner as u16))
    }

    /// Returns `true` if the two nodes know each other at the start.
    pub fn are_acquainted(&self, one: NodeId, other: NodeId) -> bool {
        one == other || !self.is_alone(one) && !self.is_alone(other)
    }
}

/// The name of the set of all Sentinels, and the prefix of each one's name, as in `sentinel/0`.
pub const SENTINEL: &str = "sentinel";

/// The Sentinels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentinelPlan {
    /// The number of Sentinels.
    pub count: u8,
    /// The configuration that they share. See [`Plan::sentinel_plan`].
    pub config: SentinelConfig,
    /// `true` if the servers' version replaces the release in `config`. See [`Plan::sentinel_release`].
    pub has_servers_version: bool,
    /// The primary that they monitor at the start.
    pub primary: NodeId,
    /// `true` if they start without knowing each other or the primary's replicas.
    pub new: bool,
}

/// The network's parameters.
#[derive(Clone, Debug)]
pub struct NetworkPlan {
    /// The kernel's timers.
    pub tcp: TcpTimers,
    /// Profiles that paths refer to.
    pub profiles: Vec<LatencyLossProfile>,
    /// The profiles of paths. Later entries override earlier ones.
    pub paths: Vec<NetworkPathPlan>,
}

/// The latency and loss profiles of a set of paths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkPathPlan {
    /// The hosts that connect.
    pub from: HostSelector,
    /// The hosts that accept. Clients never do.
    pub to: HostSelector,
    /// The forward direction's index in [`NetworkPlan::profiles`].
    pub forward: usize,
    /// The backward direction's index.
    pub backward: usize,
}

/// A set of hosts.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HostSelector {
    /// All hosts.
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
    /// The clients of the group at this index of [`Plan::groups`].
    Group(usize),
    /// All Sentinels.
    Sentinels,
    /// One Sentinel.
    Sentinel(SentinelId),
    /// The servers and clients of a zone.
    Zone(ZoneId),
    /// All hosts except those of a zone.
    OutsideZone(ZoneId),
}

/// A group of identical clients.
#[derive(Clone, Debug)]
pub struct ClientGroup {
    /// The group's name.
    pub name: String,
    /// The ID of its first client, which is the number of clients in the groups before it.
    pub first_client: u32,
    /// The number of clients.
    pub count: u32,
    /// The seed addresses: client `i` of the group connects to `start[i % start.len()]` first.
    pub start: Vec<Addr>,
    /// The interval from which each client's start time is drawn uniformly.
    pub arrive: (Time, Time),
    /// The library.
    pub policy: Policy,
    /// The application.
    pub workload: Workload,
}

impl ClientGroup {
    /// Returns the ID that follows those of its clients.
    pub(super) fn end(&self) -> u32 {
        self.first_client + self.count
    }
}

/// Gives the clients consecutive IDs. Call this after a change to the groups' order or sizes.
pub(super) fn number_clients(groups: &mut [ClientGroup]) {
    let mut next_client = 0;
    for group in groups {
        group.first_client = next_client;
        next_client = group.end();
    }
}

/// A step of the timeline.
#[derive(Clone, Debug)]
pub struct TimelineStep {
    /// The time or trigger.
    pub occasion: StepTiming,
    /// The delay between the time or trigger and the action.
    pub after: Duration,
    /// The action.
    pub action: Action,
    /// `true` if the run can be clean even if the step does not take effect.
    pub may_fail: bool,
    /// The options of the action, if it is a `reset`. A random fault cannot have them.
    pub reset: ResetOptions,
}

impl TimelineStep {
    /// Returns the event that the step waits for, if any.
    pub(crate) fn trigger(&self) -> Option<Trigger> {
        match self.occasion {
            StepTiming::When { trigger, .. } => Some(trigger),
            StepTiming::At(_) | StepTiming::Then(_) => None,
        }
    }
}

/// The way in which a timeline step resets connections.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct ResetOptions {
    /// True if each connection ends with a FIN.
    pub is_orderly: bool,
    /// True if only the connection of the awaited request ends.
    pub is_only_of_request: bool,
}

/// The time or trigger of a timeline step.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum StepTiming {
    /// At a time.
    At(Time),
    /// The first time that a trigger fires.
    When {
        /// The trigger.
        trigger: Trigger,
        /// The trigger is ignored before this time.
        not_before: Time,
    },
    /// After the previous step, and once a state holds.
    Then(Option<StepWait>),
}

/// An event that a timeline step can wait for.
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
    /// A node has received this message and has not yet answered.
    Receives(NodeId, TriggerMessage),
    /// This Sentinel, or any for `None`, logs this event.
    Says(Option<SentinelId>, SentinelEvent),
    /// A real server meets the condition at this index of [`RealServerPlan::conditions`].
    Real(u16),
    /// A program sends the request at this index of [`Plan::awaited_requests`].
    Request(u16),
}

/// A message of the hand-over.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TriggerMessage {
    /// `PING` of the handshake.
    HandshakePing,
    /// `PSYNC … FAILOVER`.
    PsyncFailover,
    /// The answer to `PSYNC … FAILOVER`.
    PsyncFailoverReply,
}

/// A set of network paths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Paths {
    /// Pairs of the hosts that connect and the hosts that accept.
    pub ends: Vec<(HostSelector, HostSelector)>,
    /// `true` if connections opened in the opposite direction are included.
    pub both_ways: bool,
}

/// A fault of a network path.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PathFault {
    /// Every segment is lost in this direction, or in both. Retransmissions continue.
    Cut(Option<Direction>),
    /// Everything is held in this direction, or in both, and then released in order, at once.
    Clog(Option<Direction>),
    /// Every segment has this additional one-way delay.
    Spike(Duration),
    /// Segments are lost with this probability.
    Loss(Probability),
}

/// The random faults, of which each seed selects a subset.
#[derive(Clone, Debug, Default)]
pub struct RandomFaultsPlan {
    /// The maximum number of faults in one run.
    pub budget: u32,
    /// Each is drawn once per run.
    pub specs: Vec<RandomFaultPlan>,
}

/// A random fault.
#[derive(Clone, Debug)]
pub struct RandomFaultPlan {
    /// The probability that a run has it.
    pub odds: Probability,
    /// The interval from which its start is drawn uniformly.
    pub between: (Time, Time),
    /// The interval from which its duration is drawn uniformly. That replaces the action's
    /// duration.
    pub lasts: (Duration, Duration),
    /// The action.
    pub action: Action,
}

/// The expected result of a sweep.
#[derive(Clone, Debug)]
pub struct Expectation {
    /// The versions it applies to.
    pub versions: Vec<&'static Behaviour>,
    /// The expected verdict.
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

/// The expected share of flagged runs.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ExpectedVerdict {
    /// No run is flagged.
    Clean,
    /// Every run is flagged.
    Flagged,
    /// The share of flagged runs is within a range.
    Share {
        /// The minimum, out of a thousand.
        #[serde(rename = "least_per_mille")]
        least: u32,
        /// The maximum, out of a thousand.
        #[serde(rename = "most_per_mille")]
        most: u32,
    },
}

impl Plan {
    /// Returns the scenario's JSON fields without those that runs ignore and that would be wrong in
    /// a modified copy, such as `description` and `expect`.
    pub fn runnable_fields(&self) -> Map<String, Value> {
        let mut fields = self.written.as_object().cloned().unwrap_or_default();
        for field in [
            "$schema",
            "format",
            "description",
            "source",
            "reproduces",
            "expect",
            "live",
        ] {
            fields.remove(field);
        }
        fields
    }

    /// Returns the plan with only the timeline steps whose index `keeps` accepts. Its phases stay.
    #[must_use]
    pub fn with_steps(&self, keeps: impl Fn(usize) -> bool) -> Plan {
        let mut plan = self.clone();
        for index in (0..self.timeline.len())
            .rev()
            .filter(|index| !keeps(*index))
        {
            if let Some(StepTiming::Then(_)) =
                plan.timeline.get(index + 1).map(|next| next.occasion)
            {
                // The next step keeps its place in the sequence.
                plan.timeline[index].action = Action::Wait;
            } else {
                plan.timeline.remove(index);
                plan.removed_steps.push(index);
            }
        }
        plan
    }

    /// Returns the `library` field of the group at this index. Programs reorder the groups, so the
    /// index may not be the file's.
    pub fn library_of(&self, group: usize) -> Option<&ClientPolicySpec> {
        let mut entries = self.document.clients.iter();
        let entry = entries.find(|entry| entry.name == self.groups[group].name)?;
        entry.library.as_ref()
    }

    /// Returns the number of clients.
    pub fn clients(&self) -> u32 {
        self.groups.last().map_or(0, ClientGroup::end)
    }

    /// Returns the operator's commands in the timeline and in faults.
    pub fn operators_commands(&self) -> impl Iterator<Item = &Command> {
        self.actions().flat_map(Action::commands)
    }

    /// Returns `true` if the operator moves slots to another shard, or is a program, which may.
    pub fn moves_slots(&self) -> bool {
        let moves = [
            CommandKind::ClusterSetSlot,
            CommandKind::ClusterMigrateSlots,
        ];
        self.operators_commands()
            .any(|command| moves.contains(&command.kind()))
            || self.reshardings().next().is_some()
            || self.has_operator_program()
    }

    /// Returns a node's name. Sentinel's messages identify a node that has moved by the index of
    /// its new address, and the name of that is its host.
    pub fn node_name(&self, node: NodeId) -> &str {
        match self.nodes.get(usize::from(node.0)) {
            Some(own) => &own.name,
            None => &self.addresses.entry(AddressBook::of(node)).host,
        }
    }

    /// Returns a client's name: its group and its index there, such as `app/17`. The clients of a
    /// program that has several have their own names, such as `app/worker`.
    pub fn client_name(&self, client: ClientId) -> String {
        let (group, index) = self.group_of(client.0);
        let name = &self.groups[group].name;
        match self.named_clients(group).get(index as usize) {
            Some(own) => format!("{name}/{}", own.name),
            None => format!("{name}/{index}"),
        }
    }

    /// Returns the primary at the top of a node's initial replication chain, which may be the node
    /// itself.
    pub fn root_of(&self, node: NodeId) -> NodeId {
        let mut root = node;
        while let Some(primary) = self.nodes[usize::from(root.0)].replica_of {
            root = primary;
        }
        root
    }

    /// Returns a node's shard: in a cluster the index of its initial primary, and otherwise zero.
    pub fn shard_of(&self, node: NodeId) -> usize {
        match self.cluster {
            Some(_) => usize::from(self.root_of(node).0),
            None => 0,
        }
    }

    /// Returns the host of a node.
    pub fn node_host(&self, node: NodeId) -> HostId {
        HostId(u32::from(node.0))
    }

    /// Returns the Sentinels in order.
    pub fn sentinels(&self) -> impl Iterator<Item = SentinelId> + use<> {
        let count = self.sentinel.as_ref().map_or(0, |plan| plan.count);
        (0..count).map(SentinelId)
    }

    /// Returns the host of a Sentinel.
    pub fn sentinel_host(&self, sentinel: SentinelId) -> HostId {
        HostId(self.endpoint_count() + u32::from(sentinel.0))
    }

    /// Returns the Sentinel on a host.
    pub(crate) fn sentinel_at(&self, host: HostId) -> Option<SentinelId> {
        let index = host.0.checked_sub(self.endpoint_count())?;
        (host.0 < self.servers()).then_some(SentinelId(index as u8))
    }

    /// Returns a Sentinel's address. These follow the addresses of nodes and names.
    pub fn sentinel_address(&self, sentinel: SentinelId) -> Addr {
        let before = self.nodes.len() + self.names.len();
        Addr(before as u16 + u16::from(sentinel.0))
    }

    /// Returns the Sentinel that listens at an address, from the start or after a restart.
    #[inline]
    pub fn sentinel_listening(&self, address: Addr) -> Option<SentinelId> {
        let count = self.sentinel.as_ref()?.count;
        let index = address
            .0
            .checked_sub(self.sentinel_address(SentinelId(0)).0)?;
        if index < u16::from(count) {
            return Some(SentinelId(index as u8));
        }
        let mut later = self.sentinel_addresses.iter();
        later
            .find(|(own, _)| *own == address)
            .map(|(_, sentinel)| *sentinel)
    }

    /// Returns the number of hosts.
    pub fn hosts(&self) -> u32 {
        self.servers() + self.clients()
    }

    /// Returns each pair of connecting host and accepting host in `paths` once.
    pub fn pairs(&self, paths: &Paths) -> Vec<(HostId, HostId)> {
        let mut ends = paths.ends.clone();
        if paths.both_ways {
            ends.extend(paths.ends.iter().map(|(from, to)| (*to, *from)));
        }

        // Each selector is evaluated once per host, since a large cluster has millions of pairs.
        let ends: Vec<(HostSelector, Vec<HostId>)> = ends
            .into_iter()
            .map(|(from, to)| {
                let servers = (0..self.servers()).map(HostId);
                (
                    from,
                    servers.filter(|host| self.selects(to, *host)).collect(),
                )
            })
            .collect();

        let mut pairs = Vec::new();
        let mut servers = Vec::<HostId>::new();
        for host in (0..self.hosts()).map(HostId) {
            let matching = ends.iter().filter(|(from, _)| self.selects(*from, host));
            servers.extend(
                matching
                    .flat_map(|(_, to)| to)
                    .copied()
                    .filter(|to| *to != host),
            );
            servers.sort_unstable();
            servers.dedup();
            pairs.extend(servers.drain(..).map(|server| (host, server)));
        }

        // Programs can also connect to each other.
        for from in self.program_hosts() {
            let peers = self
                .program_hosts()
                .filter(|to| *to != from && self.joins(paths, from, *to));
            pairs.extend(peers.map(|to| (from, to)));
        }
        pairs
    }

    /// Returns `true` if `paths` includes the connections from `host` to `server`.
    pub fn joins(&self, paths: &Paths, host: HostId, server: HostId) -> bool {
        let named = |host, server| {
            let mut ends = paths.ends.iter();
            ends.any(|(from, to)| self.selects(*from, host) && self.selects(*to, server))
        };
        named(host, server) || paths.both_ways && named(server, host)
    }

    /// Returns the nodes that have an end of the cluster bus: all of them or none.
    pub fn buses(&self) -> impl Iterator<Item = NodeId> {
        (0..self.bus_count()).map(NodeId)
    }

    fn bus_count(&self) -> u16 {
        match self.cluster {
            Some(_) => self.nodes.len() as u16,
            None => 0,
        }
    }

    /// Returns the number of hosts that accept connections. Host IDs run through the nodes, their
    /// ends of the cluster bus, the Sentinels, and then the clients.
    pub fn servers(&self) -> u32 {
        let sentinels = self.sentinel.as_ref().map_or(0, |plan| plan.count);
        self.endpoint_count() + u32::from(sentinels)
    }

    /// Returns a `maxclients` that suffices for the modelled clients and the servers. It is twice their
    /// connections, because a client that moves can still have its old ones.
    pub fn sufficient_maxclients(&self) -> u64 {
        let groups = self.groups.iter();
        let of_clients: u64 = groups
            .map(|group| u64::from(group.count) * u64::from(group.workload.connections))
            .sum();
        2 * (of_clients + u64::from(self.servers()))
    }

    /// Returns the number of nodes plus their ends of the cluster bus.
    fn endpoint_count(&self) -> u32 {
        self.nodes.len() as u32 + u32::from(self.bus_count())
    }

    /// Returns the host that stands for a node's end of the cluster bus.
    pub fn bus_host(&self, node: NodeId) -> HostId {
        HostId(self.nodes.len() as u32 + u32::from(node.0))
    }

    /// Returns the host of a client.
    pub fn client_host(&self, client: ClientId) -> HostId {
        HostId(self.servers() + client.0)
    }

    /// Returns the client on a host.
    pub fn client_at(&self, host: HostId) -> Option<ClientId> {
        let client = host.0.checked_sub(self.servers())?;
        (client < self.clients()).then_some(ClientId(client))
    }

    /// Returns the node that owns a host, which may be its end of the cluster bus.
    pub fn node_at(&self, host: HostId) -> Option<NodeId> {
        let nodes = self.nodes.len() as u32;
        (host.0 < self.endpoint_count()).then(|| NodeId((host.0 % nodes) as u16))
    }

    /// Returns the index in [`Plan::names`] of the name with this address.
    pub fn dns_name_at(&self, addr: Addr) -> Option<usize> {
        let index = usize::from(addr.0).checked_sub(self.nodes.len())?;
        (index < self.names.len()).then_some(index)
    }

    /// Returns the index of a client's group, and the client's index within it.
    pub fn group_of(&self, client: u32) -> (usize, u32) {
        let index = self.groups.partition_point(|group| group.end() <= client);
        (index, client - self.groups[index].first_client)
    }

    /// Returns the forward and the backward profile of the connections from one host to another.
    pub fn path_profiles(&self, from: HostId, to: HostId) -> [&LatencyLossProfile; 2] {
        (self.network.paths.iter())
            .rfind(|path| self.selects(path.from, from) && self.selects(path.to, to))
            .map_or([0; 2], |path| [path.forward, path.backward])
            .map(|index| &self.network.profiles[index])
    }

    /// Returns the longest round trip from a group's clients to any node, without faults.
    pub fn longest_round_trip(&self, group: usize) -> Duration {
        let before = self.groups[..group].iter().map(|group| group.count);
        let client = self.client_host(ClientId(before.sum()));
        let nodes = (0..self.nodes.len() as u16).map(|node| self.node_host(NodeId(node)));
        let round_trips = nodes.map(|node| {
            let [forward, backward] = self.path_profiles(client, node);
            forward.latency.longest() + backward.latency.longest()
        });
        round_trips.max().unwrap_or_default()
    }

    /// Returns the address that a client connects to first.
    pub fn start_of(&self, client: ClientId) -> Addr {
        let (group, index) = self.group_of(client.0);
        let start = &self.groups[group].start;
        start[index as usize % start.len()]
    }

    /// Returns `true` if `selector` includes `host`.
    pub fn selects(&self, selector: HostSelector, host: HostId) -> bool {
        match selector {
            HostSelector::All => true,
            HostSelector::Nodes => self.node_at(host).is_some(),
            HostSelector::Node(node) => self.node_at(host) == Some(node),
            HostSelector::Bus => self
                .node_at(host)
                .is_some_and(|node| host != self.node_host(node)),
            HostSelector::BusOf(node) => host == self.bus_host(node),
            HostSelector::Clients => self.client_at(host).is_some(),
            HostSelector::Group(group) => self
                .client_at(host)
                .is_some_and(|client| self.group_of(client.0).0 == group),
            HostSelector::Sentinels => self.sentinel_at(host).is_some(),
            HostSelector::Sentinel(sentinel) => self.sentinel_host(sentinel) == host,
            HostSelector::Zone(zone) => self.is_in_zone(host, zone),
            HostSelector::OutsideZone(zone) => !self.is_in_zone(host, zone),
        }
    }

    fn is_in_zone(&self, host: HostId, zone: ZoneId) -> bool {
        let sentinel = self.sentinel_at(host).map(InstanceId::Sentinel);
        match sentinel.or_else(|| self.node_at(host).map(InstanceId::Node)) {
            Some(process) => self.zones.contains(zone, process),
            None => self
                .client_at(host)
                .is_some_and(|client| self.zones.of_group(self.group_of(client.0).0) == Some(zone)),
        }
    }
}
