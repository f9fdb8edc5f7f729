//! The syntax of a scenario file, for serde and the JSON Schema.
//!
//! [`super::resolve`] validates names and numbers. Unknown fields are errors everywhere, because a
//! misspelt fault would otherwise be ignored and the scenario would test nothing. The doc comments
//! become the schema's descriptions.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::action::ActionKind;
use super::check_config::ChecksConfig;
use super::check_id::CheckId;
use super::dns_format::DnsSection;
use super::dns_format::ProxyHealthCheck;
use super::exercise::CommandFamily;
use super::lifecycle::{AwaitedState, VacatedAddressMode};
use super::managed_service::ManagedService;
use super::percentage::{Chance, LossRate};
use super::plan::{ExpectedVerdict, TriggerMessage};
use super::programs::requests::RequestStage;
use super::string_or_object::{
    ClientPolicySpec, ClientStartWindow, ConfigOverrides, LatencySpec, NameList, PathEndHosts,
    VersionName,
};
use super::unknowns::ScenarioUnknown;
use rebound_client::Workload;
use rebound_engine::{Duration, Schedule, TieBreak};
use rebound_server::sentinel::{FailoverMode, Release};
use rebound_server::valkey::version_named;

/// A run that shows a symptom.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SavedRun {
    /// The seed, as a decimal string.
    pub seed: String,
    /// The symptom, as an audit names it, or `CHECK by CAUSE`.
    pub symptom: String,
    /// The limits of `rebound test`, which `check` applies too.
    #[serde(default)]
    pub limits: SavedLimits,
}

/// The limits with which a run was judged.
#[derive(Copy, Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SavedLimits {
    /// `--max-outage`.
    pub outage: Option<Duration>,
    /// `--max-failed-calls`.
    pub failed_calls: Option<u64>,
    /// `--max-lost-writes`.
    pub lost_writes: Option<u64>,
    /// `--max-errors`.
    pub errors: Option<u64>,
}

/// A scenario: servers, network, clients, faults and expected results.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a scenario, which is an object")]
#[schemars(title = "Rebound scenario")]
pub struct ScenarioFile {
    /// The location of this schema, for editors. Ignored.
    #[serde(rename = "$schema")]
    pub schema: Option<String>,
    /// The scenario's name, as in reports.
    pub name: String,
    /// The format: 2, or 1 for the defaults and the libraries' names of releases up to `905181a`.
    /// Default 2, unless the file has the form in which such a release saved it.
    #[schemars(range(min = 1, max = 2))]
    pub format: Option<u64>,
    /// A description for readers. Ignored.
    pub description: Option<String>,
    /// The origin, such as an issue, a report or a measurement. Ignored.
    pub source: Option<String>,
    /// The run for which an audit or a fault search saved the scenario. `check --keep` keeps it.
    pub reproduces: Option<SavedRun>,
    /// Makes `rebound conform` also run the scenario on real servers. A step that cannot run there
    /// is then an error. Default false.
    #[serde(default)]
    pub live: bool,
    /// The servers' version, with any remedies. Default `9.1`.
    pub version: Option<VersionName>,
    /// A proposal for what the servers do with commands around the hand-over of `FAILOVER`: a rule,
    /// or the name of one in `rules` or of a version. Default `none`.
    pub rule: Option<RuleSpec>,
    /// Rules by name, for `rule`, `--set rule=NAME` and `--vary rule=A,B`.
    #[serde(default)]
    pub rules: BTreeMap<String, RuleSpec>,
    /// The servers: 1 to 2,000. Optional with `cluster.shards`.
    pub nodes: Vec<NodeSection>,
    /// Allows more than one node without `replica_of`. Default false, since that is mostly a
    /// forgotten `replica_of`.
    #[serde(default)]
    pub allow_several_primaries: bool,
    /// Names that resolve to nodes and can be repointed, such as a DNS name, a Kubernetes Service
    /// or a load balancer. At most 2,000.
    #[serde(default)]
    pub names: Vec<DnsName>,
    /// The managed service that the servers imitate. `rebound test` takes its failovers and their
    /// times from it. `rebound init --platform` sets this.
    pub platform: Option<ManagedService>,
    /// DNS records, and the use of host names by real servers.
    pub dns: Option<DnsSection>,
    /// Makes the servers a cluster; `{}` is enough. Absent for standalone servers.
    pub cluster: Option<ClusterSection>,
    /// Configuration of all nodes, by the names of valkey.conf.
    pub config: Option<ConfigOverrides>,
    /// Further valkey.conf settings for all nodes when they are real (`--server`). The model
    /// ignores them, and is inconclusive if passwords, ACL users or renamed commands can matter.
    #[serde(default)]
    pub server_config: ServerConfig,
    /// The most time that a real server takes from one reading of its clock to the next, up to 1 ms.
    /// Time then passes within a command. The model ignores it.
    pub clock_step: Option<Duration>,
    /// Mistakes in the deployment that no run reproduces, such as a wrong address, each with its
    /// fix. Any entry makes the verdict inconclusive, also on real servers.
    #[serde(default)]
    pub known_problems: Vec<String>,
    /// The parts of the deployment that `init` did not understand. With any entry, a run is
    /// inconclusive unless a check flags it.
    #[serde(default)]
    pub unknowns: Vec<ScenarioUnknown>,
    /// The password that nodes with `requirepass` require from real clients in `rebound serve`.
    /// Default: they accept any.
    pub password: Option<String>,
    /// The network.
    #[serde(default)]
    pub network: NetworkSection,
    /// Groups of clients.
    #[serde(default)]
    pub clients: Vec<ClientGroupSection>,
    /// Sentinels that monitor a primary and its replicas. Absent for none.
    pub sentinel: Option<SentinelSection>,
    /// The steps of every run.
    #[serde(default)]
    pub timeline: Vec<StepSpec>,
    /// Lets a program ask for failovers at `REBOUND_CONTROL`, and ends the run when it exits.
    /// `rebound test --on-request` sets this.
    #[serde(default)]
    pub on_request: bool,
    /// Random faults. Each seed selects its own subset.
    #[serde(default)]
    pub faults: RandomFaultsSection,
    /// The times at which faults and load end.
    #[serde(default)]
    pub phases: RunPhasesSection,
    /// The limits at which a run is stopped as inconclusive.
    #[serde(default)]
    pub budget: RunBudgetSection,
    /// True if a program that starts its own servers runs on a machine that also stalls processes
    /// for seconds, or slows them throughout.
    #[serde(default)]
    pub slow_machine: bool,
    /// The order of events at the same nanosecond.
    #[serde(default)]
    pub tie_break: TieBreakSpec,
    /// Fixed random choices by name, such as `{"app/0 think 2": "5ms"}`. If present, the seed has
    /// no effect and every other choice takes its default, so `{}` is the run with only defaults.
    pub choices: Option<Schedule>,
    /// The checks. Most are on unless turned off.
    #[serde(default)]
    pub checks: ChecksConfig,
    /// The expected results of a sweep.
    #[serde(default)]
    pub expect: Vec<ExpectationSpec>,
}

impl ScenarioFile {
    /// Returns the servers' version as the scenario names it.
    pub fn version_name(&self) -> Option<&str> {
        self.version.as_ref().map(VersionName::as_str)
    }

    /// Returns the Sentinels' version as the scenario names it.
    pub fn sentinel_version_name(&self) -> Option<&str> {
        Some(&self.sentinel.as_ref()?.version.as_ref()?.name)
    }
}

/// A mapping from cases to actions, such as `{"hand-over writes": "hold 200ms then error TRYAGAIN"}`,
/// or the same as one line with semicolons. A case is `hand-over`, `after` or `target`, then
/// optionally `reads` or `writes`, then optionally `capable` or `plain`. An action is `redirect`,
/// `serve`, `error CODE`, `forward`, `hold` or `hold DURATION then ACTION`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct RuleSpec(#[schemars(schema_with = "rule_schema")] pub serde_json::Value);

fn rule_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({"type": ["string", "object"], "additionalProperties": {"type": "string"}})
}

/// The settings of a cluster.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    default,
    expecting = "the cluster, which is an object"
)]
pub struct ClusterSection {
    /// Generates this many shards. `shard-7-0` is the primary of shard 7, and `shard-7-1` its first
    /// replica. An entry of `nodes` with such a name adds its fields to that node.
    pub shards: Option<u32>,
    /// With `shards`: the number of replicas of each primary. Default 1.
    pub replicas: Option<u32>,
    /// With `shards`: the zones over which the nodes are spread, with replicas in other zones than
    /// their primary. A list of names, or a number for the names `a`, `b`, `c` and so on.
    #[schemars(schema_with = "zones_schema")]
    pub zones: Option<serde_json::Value>,
    /// The number of consecutive keys that share a hash tag, and so a slot: with 10, keys 0 to 9
    /// are `{0}:0` to `{0}:9`. An `MGET` or a transaction may use at most this many. Default 1.
    pub keys_per_tag: Option<u32>,
    /// Allows slots that no node owns at the start. Default false.
    pub uncovered: bool,
    /// Sets `cluster-announce-ip` of a real node that restarts at a new address. Default false.
    pub announce_ip: bool,
}

fn zones_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({"type": ["integer", "array", "null"], "items": {"type": "string"}})
}

/// A server.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a node, which is an object")]
pub struct NodeSection {
    /// Its name, which is also the address that it announces: a host name or an IP address, with an
    /// optional port, such as `10.0.0.1:6379` or `[::1]:6379`.
    pub name: String,
    /// The node that it replicates at the start. Absent for a primary.
    pub replica_of: Option<String>,
    /// The role with which it always restarts, as if an argument or a read-only file gave it.
    /// Default: the role that `CONFIG REWRITE` has saved, or else its first one.
    pub restarts_as: Option<RestartRole>,
    /// In a cluster, a primary's initial slots and ranges, such as `["0-5460", "7000"]`. If no node
    /// has this field, the slots are divided evenly.
    pub slots: Option<Vec<String>>,
    /// Its port. Default 6379.
    pub port: Option<u16>,
    /// In a cluster, the entry of `names` that it announces to clients
    /// (`cluster-announce-hostname`). Default: its own name.
    pub hostname: Option<String>,
    /// Its version, if it differs from that of the other nodes.
    pub version: Option<VersionName>,
    /// Its configuration; overrides the scenario's field by field.
    pub config: Option<ConfigOverrides>,
    /// Further valkey.conf settings for this node when it is real. They follow the scenario's.
    #[serde(default)]
    pub server_config: ServerConfig,
    /// In a cluster, starts the node as a cluster of its own, without slots or peers, until a
    /// `CLUSTER MEET`. Default false.
    #[serde(default)]
    pub alone: bool,
    /// Its availability zone. Faults and paths refer to zone `a` as `zone/a`. Default: none.
    #[serde(default)]
    pub zone: Option<String>,
    /// The machine or pod that it shares with other processes, which lose power together. Faults and
    /// paths refer to machine `a` as `machine/a`. Default: one of its own.
    #[serde(default)]
    pub machine: Option<String>,
}

/// A role that a node has after each restart.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RestartRole {
    /// A primary.
    Primary,
    /// A replica of the node with this name.
    ReplicaOf(String),
}

/// A name that resolves to nodes.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a name, which is an object")]
pub struct DnsName {
    /// The name. Clients can start there, and nodes can replicate from it, at port 6379.
    pub name: String,
    /// The node that it resolves to, or a list that new connections use in turn.
    pub leads_to: NameList,
    /// Makes it a proxy, such as HAProxy, that uses only the nodes which pass this check.
    pub health_check: Option<ProxyHealthCheck>,
    /// Makes a program's `localhost:6379` lead to this name, instead of the first node.
    #[serde(default)]
    pub on_localhost: bool,
}

/// The network.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    default,
    expecting = "the network, which is an object"
)]
pub struct NetworkSection {
    /// One-way delay of a segment on every path. Default: log-normal, median 120us, p99 400us
    /// (round trips of 0.2 to 0.5 ms, as within an availability zone).
    pub latency: Option<LatencySpec>,
    /// Segments lost on every path, at most 50%. Default 0.
    pub loss: Option<LossRate>,
    /// Paths with other settings. Later entries override earlier ones.
    pub paths: Vec<NetworkPathSpec>,
    /// The kernel's TCP timers. Defaults are Linux's.
    pub tcp: TcpTimersSection,
}

/// The connections that some hosts open to others, in both directions.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a path, which is an object")]
pub struct NetworkPathSpec {
    /// The hosts that connect: `all`, `nodes`, `clients`, `sentinel`, a node, a group,
    /// `zone/ZONE` or `outside/ZONE`. A cluster also has `bus`, and `NODE@bus` for a node's end of
    /// the cluster bus.
    pub from: PathEndHosts,
    /// The hosts that accept: `all`, `nodes`, a node, `zone/ZONE` or `outside/ZONE`. A cluster also
    /// has `bus` and `NODE@bus`.
    pub to: PathEndHosts,
    /// One-way delay from `from` to `to`. Default: the network's.
    pub latency: Option<LatencySpec>,
    /// Segments lost, at most 50%. Default: the network's.
    pub loss: Option<LossRate>,
    /// The opposite direction, if it differs.
    pub backward: Option<ReversePathSpec>,
}

/// The opposite direction of a path.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    default,
    expecting = "the backward direction, which is an object"
)]
pub struct ReversePathSpec {
    /// One-way delay. Default: the path's.
    pub latency: Option<LatencySpec>,
    /// Segments lost, at most 50%. Default: the path's.
    pub loss: Option<LossRate>,
}

/// The kernel's TCP timers; defaults are Linux's.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    default,
    expecting = "TCP's timers, which are an object"
)]
pub struct TcpTimersSection {
    /// Minimum retransmission timeout (`tcp_rto_min_us`). Default 200ms.
    pub rto_min: Option<Duration>,
    /// Timeout of the first SYN (`TCP_TIMEOUT_INIT`). Default 1s.
    pub syn_timeout: Option<Duration>,
    /// SYN retransmissions before a connect fails (`tcp_syn_retries`), in addition to the linear
    /// ones. Default 6, at most 30.
    pub syn_retries: Option<u32>,
    /// SYN timeouts before they begin to double (`tcp_syn_linear_timeouts`). Default 4, at
    /// most 30.
    pub syn_linear_timeouts: Option<u32>,
    /// The time for which unacknowledged data is retransmitted before the connection is aborted
    /// (`tcp_retries2`). Default 924.6s.
    pub retries_limit: Option<Duration>,
    /// The maximum size of a network packet, 576 to 65,536 bytes. Default 1500. If a whole cluster
    /// bus message fits (jumbo frames, loopback), the second of two consecutive messages is delayed
    /// by up to 40 ms.
    pub mtu: Option<u32>,
}

/// A group of identical clients.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    expecting = "a group of clients, which is an object"
)]
pub struct ClientGroupSection {
    /// The group's name.
    pub name: String,
    /// The number of clients. Default 1; at most 100,000 in all groups.
    pub count: Option<u32>,
    /// Their availability zone, for paths and network faults. Default: none.
    pub zone: Option<String>,
    /// The node or name that they connect to first, or a list that is used in turn. Default: the
    /// first primary. Sentinel-aware clients may name a Sentinel, such as `sentinel/1`, and
    /// otherwise ask `sentinel/0` first.
    pub start: Option<NameList>,
    /// The start time, or an interval from which it is drawn uniformly. Default: 0 to 100ms.
    pub arrive: Option<ClientStartWindow>,
    /// The client library: its name, or an object with `preset` and overrides. Default
    /// `valkey-go-sentinel`, `valkey-go-cluster`, or otherwise `valkey-go-redirect`.
    pub library: Option<ClientPolicySpec>,
    /// Sends READONLY on each connection. Default: the library's setting.
    pub readonly: Option<bool>,
    /// The commands that the applications issue.
    #[serde(default)]
    pub workload: Workload,
}

/// Sentinels, each on a host of its own: `sentinel/0`, `sentinel/1` and so on. They monitor the
/// primary from the start, and one of them fails it over when a quorum considers it down or when
/// the timeline requests it.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "the Sentinels, which are an object")]
pub struct SentinelSection {
    /// The number of Sentinels. Default 3.
    pub count: Option<u32>,
    /// The number of Sentinels that must consider the primary down. The leader of a failover always
    /// needs the votes of a majority as well. Default: a majority.
    pub quorum: Option<u32>,
    /// The name under which they monitor the primary. Default `mymaster`.
    pub service: Option<String>,
    /// The monitored primary. Default: the first primary.
    pub primary: Option<String>,
    /// Starts the Sentinels without prior state: they discover the replicas with the first `INFO`,
    /// and each other after two seconds. Default false.
    #[serde(default)]
    pub new: bool,
    /// Their release. Default: that of the oldest server.
    #[schemars(with = "Option<VersionName>")]
    pub version: Option<SentinelVersion>,
    /// `down-after-milliseconds`: the silence after which a node is considered down. Default 30s.
    pub down_after: Option<Duration>,
    /// `failover-timeout`. Default 180s.
    pub failover_timeout: Option<Duration>,
    /// `parallel-syncs`: the number of replicas that are reconfigured at a time. Default 1.
    pub parallel_syncs: Option<u32>,
    /// `master-reboot-down-after-period`: the time for which a restarted primary may answer
    /// `-LOADING` before it is considered down. Default: unlimited.
    pub reboot_down_after: Option<Duration>,
    /// The time that a Sentinel takes to write its configuration file, which it does first after
    /// every change. Default: log-normal, median 2ms, p99 20ms.
    pub config_write: Option<LatencySpec>,
    /// Further sentinel.conf settings for real Sentinels, such as
    /// `{"sentinel resolve-hostnames": "no"}`.
    #[serde(default)]
    pub server_config: ServerConfig,
    /// Whether a Sentinel keeps its file, and so its ID, when it restarts. Default: only at the same
    /// address. Losing the file needs real servers.
    pub volume: Option<bool>,
    /// The settings of `sentinel/0`, `sentinel/1` and so on, where they differ from the above.
    #[serde(default)]
    pub instances: Vec<SentinelInstanceSection>,
}

/// The version of Sentinels.
#[derive(Clone, Debug)]
pub struct SentinelVersion {
    /// The name in the scenario.
    pub name: String,
    pub release: Release,
}

impl<'de> Deserialize<'de> for SentinelVersion {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let name = String::deserialize(from)?;
        let release = version_named(&name)
            .map_err(serde::de::Error::custom)?
            .sentinel;
        Ok(SentinelVersion { name, release })
    }
}

/// The settings of one Sentinel. Each defaults to that of all Sentinels.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    default,
    expecting = "a Sentinel, which is an object"
)]
pub struct SentinelInstanceSection {
    /// The number of Sentinels that must consider the primary down before this one acts.
    pub quorum: Option<u32>,
    /// `down-after-milliseconds`.
    pub down_after: Option<Duration>,
    /// `failover-timeout`.
    pub failover_timeout: Option<Duration>,
    /// `parallel-syncs`.
    pub parallel_syncs: Option<u32>,
    /// `master-reboot-down-after-period`.
    pub reboot_down_after: Option<Duration>,
    /// Further sentinel.conf settings for this Sentinel when it is real. They follow the shared ones.
    pub server_config: ServerConfig,
    /// Whether it keeps its file, and so its ID, when it restarts.
    pub volume: Option<bool>,
    /// Its availability zone. Default: none.
    pub zone: Option<String>,
    /// The machine or pod that it shares with other processes. Default: one of its own.
    pub machine: Option<String>,
}

/// A timeline step: `do` an action `at` a time, `when` a trigger fires, or `then`, after the
/// previous step.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a timeline step, which is an object")]
pub struct StepSpec {
    /// The time, counted from the run's start.
    pub at: Option<Duration>,
    /// The trigger.
    pub when: Option<TriggerSpec>,
    /// Runs the step once the previous one has run. Default false.
    #[serde(default)]
    pub then: bool,
    /// With `then`: a state to wait for.
    pub wait_for: Option<WaitSpec>,
    /// With `when`: earlier occurrences do not count. Default 0.
    pub not_before: Option<Duration>,
    /// The delay after the time, the trigger or the previous step. Default 0.
    pub after: Option<Duration>,
    /// Allows the step not to take effect. Default false: a run in which the step is rejected or
    /// never triggers is inconclusive.
    #[serde(default)]
    pub may_fail: bool,
    /// The action. A step with `then` or `may_fail` needs none.
    #[serde(rename = "do")]
    pub action: Option<ActionSpec>,
}

/// A state that a step waits for.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    expecting = "a state to wait for, which is an object"
)]
pub struct WaitSpec {
    /// The node or Sentinel. Not allowed with `cluster-healthy` or `accepted`.
    pub node: Option<String>,
    /// The state.
    pub is: AwaitedState,
    /// The longest wait. Default: until the run ends.
    pub within: Option<Duration>,
}

/// A trigger: a node or a Sentinel, and exactly one of the other fields.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a trigger, which is an object")]
pub struct TriggerSpec {
    /// The node. With `says` a Sentinel, or `sentinel` for any of them. Only `request` can do without.
    #[serde(default)]
    pub node: String,
    /// A program sends this command, such as `RPUSH orders` or `SET user:*`.
    pub request: Option<String>,
    /// The stage of that request. Default: `before-execution`.
    pub stage: Option<RequestStage>,
    /// Its `master_failover_state` becomes this.
    pub failover_state: Option<FailoverStateName>,
    /// It takes on this role.
    pub becomes: Option<RoleName>,
    /// It is about to send this; the action comes first, so a cut or a reset affects the message.
    pub sends: Option<TriggerMessage>,
    /// It has received this and has not yet answered.
    pub receives: Option<TriggerMessage>,
    /// The Sentinel's log has this event, such as `+switch-master`.
    pub says: Option<String>,
    /// It has logged a line that contains this text. Needs real servers.
    pub logs: Option<String>,
    /// It is about to write a file whose name contains this text, such as `nodes.conf`. Needs real
    /// servers.
    pub writes: Option<String>,
    /// It has just written such a file. Needs real servers.
    pub wrote: Option<String>,
}

/// A failover state, as `INFO` names it.
#[derive(Copy, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FailoverStateName {
    /// None.
    NoFailover,
    /// The old primary waits until the target has caught up.
    WaitingForSync,
    /// The old primary is a replica and hands over.
    FailoverInProgress,
}

/// A role.
#[derive(Copy, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RoleName {
    /// A primary.
    Primary,
    /// A replica.
    Replica,
}

/// An action: an object with exactly one key.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum ActionSpec {
    /// The operator runs commands on a node's own machine, one after the other.
    Command {
        /// The node, or a Sentinel: `sentinel/0`, or `sentinel/leader` for the one that was elected last.
        node: String,
        /// The commands, such as `FAILOVER TO new 6379 TIMEOUT 10000`, or
        /// `SENTINEL FAILOVER mymaster`.
        run: Vec<String>,
    },
    /// Repoints a name. New connections use the new target, and open ones are unaffected.
    Point {
        /// The name.
        name: String,
        /// The node that it resolves to from now on, or a list of nodes.
        to: NameList,
    },
    /// Asks the first Sentinel to fail over the primary.
    Sentinel {
        /// The mode: `classic` (`SENTINEL FAILOVER`) or `coordinated` (with `COORDINATED`, since
        /// 9.0).
        failover: FailoverMode,
    },
    /// A network partition: no segment passes between hosts of different groups for a while.
    Partition {
        /// Two or more groups of hosts. A host that is in none of them reaches all.
        groups: Vec<PathEndHosts>,
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// Every segment on the paths is lost for a while. Retransmissions continue.
    Cut(PathOutageSpec),
    /// Everything on the paths is held for a while, then released in order, at once.
    Clog(PathOutageSpec),
    /// A latency spike on the paths.
    Spike {
        /// The hosts that connect.
        from: PathEndHosts,
        /// The hosts that accept.
        to: PathEndHosts,
        /// Also affects connections opened in the opposite direction. Default false.
        #[serde(default)]
        both_ways: bool,
        /// The additional one-way delay.
        extra: Duration,
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// More segments are lost on the paths for a while.
    Loss {
        /// The hosts that connect.
        from: PathEndHosts,
        /// The hosts that accept.
        to: PathEndHosts,
        /// Also affects connections opened in the opposite direction. Default false.
        #[serde(default)]
        both_ways: bool,
        /// The loss rate, at most 50%.
        loss: LossRate,
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// Open connections are reset; data in flight is lost.
    Reset {
        /// The hosts that connect.
        from: PathEndHosts,
        /// The hosts that accept.
        to: PathEndHosts,
        /// Also affects connections opened in the opposite direction. Default false.
        #[serde(default)]
        both_ways: bool,
        /// Ends each connection with a FIN instead, as a proxy does. Only for a step of the timeline.
        /// Default false.
        #[serde(default)]
        orderly: bool,
        /// Ends only the connection of the request that this step waits for. Default false.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        only_request: bool,
    },
    /// A process refuses new connections for a while. Open ones are unaffected.
    Refuse {
        /// The node, or `zone/ZONE` for all nodes of a zone.
        node: String,
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// A process is stopped (SIGSTOP) for a while. Its kernel keeps running.
    Pause {
        /// The node, or `zone/ZONE` for all nodes of a zone.
        node: String,
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// A process is slow for a while.
    Slow {
        /// The node, or `zone/ZONE` for all nodes of a zone.
        node: String,
        /// The factor: 2 to 1,000,000.
        factor: u32,
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// A process dies; its kernel closes its connections.
    Crash {
        /// The node, or `zone/ZONE` for all nodes of a zone.
        node: String,
        /// The delay until it restarts. Absent for never. Not allowed in a fault, which uses its
        /// `lasts`.
        restart_after: Option<Duration>,
    },
    /// A machine goes silent, and comes back with its process restarted.
    HostDown {
        /// The node or Sentinel, or `zone/ZONE` for all of a zone.
        node: String,
        /// The duration. Absent if the machine is lost for good. Not allowed in a fault, which has
        /// its own `lasts`.
        lasts: Option<Duration>,
    },
    /// A dead process is started. It accepts connections after `boot`.
    Restart {
        /// The node or Sentinel, or `zone/ZONE` for all nodes of a zone.
        node: String,
        /// The version that it runs from now on. Default: unchanged.
        version: Option<VersionName>,
        /// Its new host name or IP address. Default: unchanged.
        address: Option<String>,
        /// With `address`: the fate of connections to the old one. Default `silent`.
        old_address: Option<VacatedAddressMode>,
    },
    /// A process receives SIGTERM, and SIGKILL if it outlives the grace period.
    Terminate {
        /// The node or Sentinel, or `zone/ZONE` for all nodes of a zone.
        node: String,
        /// The grace period. Default 30s.
        grace: Option<Duration>,
    },
    /// A machine's wall clock jumps and stays at the new offset. Needs real servers.
    JumpClock {
        /// The node or Sentinel.
        node: String,
        /// The size of a jump forward.
        forward: Option<Duration>,
        /// The size of a jump back.
        back: Option<Duration>,
    },
    /// The operator sends commands that Rebound does not interpret. Needs real servers.
    Send {
        /// The node or Sentinel.
        node: String,
        /// The commands. The arguments `<ip:NAME>`, `<id:NAME>` and `<password:NAME>` stand for a
        /// node's IP address, cluster node ID and password.
        run: Vec<RawCommandSpec>,
        /// The number of the connection, up to 255. Each keeps its state between steps, and a blocked
        /// one holds up no other. The default, 0, is also that of `command`.
        #[serde(default)]
        connection: u8,
    },
    /// Seeded commands of every kind run on the primaries. Needs real servers.
    Exercise {
        /// The families of commands. The default, and an empty list, mean all of them.
        #[serde(default)]
        families: Vec<CommandFamily>,
        /// The mean time between two batches of commands at one primary. The default is 20 ms.
        every: Option<Duration>,
        /// The duration. By default the commands continue until `phases.load_until`.
        lasts: Option<Duration>,
    },
    /// A machine's disk is full for a while. Needs real servers.
    FillDisk {
        /// The node or Sentinel.
        node: String,
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// A machine's disk is slow for a while. Needs real servers.
    SlowDisk {
        /// The node or Sentinel.
        node: String,
        /// The time that each `fsync` takes: a minute at most.
        fsync: Duration,
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// The DNS resolver answers no query for a while. Needs real servers.
    DnsDown {
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// The DNS resolver is slow for a while. Needs real servers.
    SlowDns {
        /// The time that each answer takes.
        latency: Duration,
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// A name does not resolve for a while. Needs real servers.
    RemoveRecord {
        /// The name.
        name: String,
        /// The duration. Not allowed in a fault, which has its own `lasts`.
        lasts: Option<Duration>,
    },
    /// The operator moves slots with the commands of `valkey-cli --cluster reshard`.
    Reshard(ReshardSpec),
}

/// A resharding. It waits for each reply, and stops at an error.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReshardSpec {
    /// The primary that has the slots.
    pub from: String,
    /// The primary that gets them.
    pub to: String,
    /// The slots, such as `7000` or `0-2000`, in the order in which they move.
    pub slots: Vec<String>,
    /// The time from a reply to the next command, after the first check of the cluster. The default
    /// is 50 us.
    pub delay: Option<Duration>,
    /// How long each slot stays open after its keys have moved. By default, it closes at once.
    pub hold: Option<Duration>,
    /// If true, the step continues an interrupted resharding: it accepts open slots, and skips those
    /// that `to` has already.
    #[serde(default)]
    pub resume: bool,
}

impl ActionSpec {
    /// Returns the action without its fields.
    pub const fn kind(&self) -> ActionKind {
        match self {
            ActionSpec::Command { .. } => ActionKind::Command,
            ActionSpec::Point { .. } => ActionKind::Point,
            ActionSpec::Sentinel { .. } => ActionKind::Sentinel,
            ActionSpec::Partition { .. } => ActionKind::Partition,
            ActionSpec::Cut(_) => ActionKind::Cut,
            ActionSpec::Clog(_) => ActionKind::Clog,
            ActionSpec::Spike { .. } => ActionKind::Spike,
            ActionSpec::Loss { .. } => ActionKind::Loss,
            ActionSpec::Reset { .. } => ActionKind::Reset,
            ActionSpec::Refuse { .. } => ActionKind::Refuse,
            ActionSpec::Pause { .. } => ActionKind::Pause,
            ActionSpec::Slow { .. } => ActionKind::Slow,
            ActionSpec::Crash { .. } => ActionKind::Crash,
            ActionSpec::HostDown { .. } => ActionKind::HostDown,
            ActionSpec::Restart { .. } => ActionKind::Restart,
            ActionSpec::Terminate { .. } => ActionKind::Terminate,
            ActionSpec::JumpClock { .. } => ActionKind::JumpClock,
            ActionSpec::Send { .. } => ActionKind::Send,
            ActionSpec::Exercise { .. } => ActionKind::Exercise,
            ActionSpec::FillDisk { .. } => ActionKind::FillDisk,
            ActionSpec::SlowDisk { .. } => ActionKind::SlowDisk,
            ActionSpec::DnsDown { .. } => ActionKind::DnsDown,
            ActionSpec::SlowDns { .. } => ActionKind::SlowDns,
            ActionSpec::RemoveRecord { .. } => ActionKind::RemoveRecord,
            ActionSpec::Reshard(_) => ActionKind::Reshard,
        }
    }

    /// Returns the `node` field, if it may name a zone.
    pub(crate) fn node_or_zone_mut(&mut self) -> Option<&mut String> {
        match self {
            ActionSpec::Refuse { node, .. }
            | ActionSpec::Pause { node, .. }
            | ActionSpec::Slow { node, .. }
            | ActionSpec::Crash { node, .. }
            | ActionSpec::HostDown { node, .. }
            | ActionSpec::Restart { node, .. }
            | ActionSpec::Terminate { node, .. } => Some(node),
            ActionSpec::Command { .. }
            | ActionSpec::Point { .. }
            | ActionSpec::Sentinel { .. }
            | ActionSpec::Partition { .. }
            | ActionSpec::Cut(_)
            | ActionSpec::Clog(_)
            | ActionSpec::Spike { .. }
            | ActionSpec::Loss { .. }
            | ActionSpec::Reset { .. }
            | ActionSpec::JumpClock { .. }
            | ActionSpec::Send { .. }
            | ActionSpec::Exercise { .. }
            | ActionSpec::DnsDown { .. }
            | ActionSpec::SlowDns { .. }
            | ActionSpec::RemoveRecord { .. }
            | ActionSpec::Reshard(_)
            | ActionSpec::FillDisk { .. }
            | ActionSpec::SlowDisk { .. } => None,
        }
    }
}

/// A command for a real server.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a command as one string, or as a list of strings"
)]
pub enum RawCommandSpec {
    /// Arguments that are separated by spaces.
    Line(String),
    /// The arguments, which may contain spaces.
    Arguments(Vec<String>),
}

/// Settings of a real server, by name. A list repeats the setting on several lines.
pub type ServerConfig = serde_json::Map<String, serde_json::Value>;

/// Paths that are cut or clogged.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `from` and `to`")]
pub struct PathOutageSpec {
    /// The hosts that connect.
    pub from: PathEndHosts,
    /// The hosts that accept.
    pub to: PathEndHosts,
    /// Also affects connections opened in the opposite direction. Default false.
    #[serde(default)]
    pub both_ways: bool,
    /// One direction only. Default: both.
    pub direction: Option<PathDirection>,
    /// The duration. Not allowed in a fault, which has its own `lasts`.
    pub lasts: Option<Duration>,
}

/// A direction of a path.
#[derive(Copy, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PathDirection {
    /// From the host that opens connections to the one that accepts them.
    Forward,
    /// From the host that accepts connections to the one that opens them.
    Backward,
}

/// The random faults of a scenario.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    default,
    expecting = "the faults, which are an object"
)]
pub struct RandomFaultsSection {
    /// The maximum number of faults in one run. Default: all.
    pub budget: Option<u32>,
    /// The faults; each is drawn once per run.
    pub may: Vec<RandomFaultSpec>,
}

/// A random fault.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a fault, which is an object")]
pub struct RandomFaultSpec {
    /// The probability that a run has it. Default 100%.
    pub chance: Option<Chance>,
    /// The interval from which its start is drawn uniformly.
    pub between: (Duration, Duration),
    /// Its duration is drawn uniformly between these two. Everything heals at
    /// `phases.faults_until` at the latest.
    pub lasts: Option<(Duration, Duration)>,
    /// The action.
    #[serde(rename = "do")]
    pub action: ActionSpec,
}

/// The times at which faults and load end.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    default,
    expecting = "the phases, which are an object"
)]
pub struct RunPhasesSection {
    /// The time at which every fault heals. Default 5s, or later if a step needs it, but never after `load_until`.
    pub faults_until: Option<Duration>,
    /// The time at which clients stop issuing commands. By default, the load outlasts the
    /// detection of the last fault and the limit of every check.
    pub load_until: Option<Duration>,
    /// The time after `load_until` within which every command must complete. Default 30s.
    pub settle_within: Option<Duration>,
}

/// The limits at which a run is stopped as inconclusive.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    default,
    expecting = "the budget, which is an object"
)]
pub struct RunBudgetSection {
    /// Events. By default a run may take 50,000,000 more than its load explains.
    pub max_events: Option<u64>,
    /// Pending events, messages in flight and open connections at one time. Default 2,000,000, and
    /// more for a large load.
    pub max_backlog: Option<u64>,
    /// Bytes of memory, as Rebound counts them. Default 900,000,000, and more for a large cluster.
    pub max_memory: Option<u64>,
    /// Connection attempts of one real server to one other. Default: no limit.
    pub max_reconnects: Option<u32>,
}

/// The order of events at the same nanosecond.
#[derive(Copy, Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TieBreakSpec {
    /// The order in which they were scheduled.
    #[default]
    Fifo,
    /// A random order, so that a sweep explores races.
    Seeded,
}

impl From<TieBreakSpec> for TieBreak {
    fn from(spec: TieBreakSpec) -> TieBreak {
        match spec {
            TieBreakSpec::Fifo => TieBreak::Fifo,
            TieBreakSpec::Seeded => TieBreak::Seeded,
        }
    }
}

/// The expected result of a sweep.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an expectation, which is an object")]
pub struct ExpectationSpec {
    /// The versions it applies to. Default: the scenario's.
    pub versions: Option<Vec<VersionName>>,
    /// The real servers it applies to, in place of all other expectations: a product such as
    /// `valkey`, a version such as `redis-7.0`, or a range such as `valkey-9.0 to 9.1.2`.
    pub servers: Option<Vec<String>>,
    /// Why these `servers` have an expectation of their own.
    pub reason: Option<String>,
    /// Leaves the scenario out on these `servers`, because it needs something that they lack.
    #[serde(default)]
    pub skip: bool,
    /// The expected share of flagged runs. Required unless `skip` is set.
    pub verdict: Option<ExpectedVerdict>,
    /// Checks that have a finding in every flagged run.
    #[serde(default)]
    pub findings: Vec<CheckId>,
    /// Checks that have no finding in any run.
    #[serde(default)]
    pub never: Vec<CheckId>,
    /// The longest chain of redirects that is allowed in any run.
    pub max_chain: Option<u32>,
    /// The longest chain of redirects that some run must reach.
    pub min_max_chain: Option<u32>,
}
