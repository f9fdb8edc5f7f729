//! The deployments of the benchmark, and the failovers of the catalogue that each goes through.

use std::sync::Arc;

use rebound_engine::Duration;
use rebound_scenario::scenario::steps::{self, StepSpec};
use rebound_scenario::scenario::{Plan, ScenarioError, parse};
use rebound_server::valkey::Behaviour;
use serde_json::Value;

use crate::catalogue::FailoverKind::{self, *};
use crate::measure::Trial;
use crate::site::{DEMOTION_TIME, FailoverSite, failover_time, first_successor};

/// The client's pause between two writes.
pub(super) const THINK_TIME: Duration = Duration::millis(50);

/// The time for which a client waits after the servers should have recovered. It allows for several
/// failed elections.
const PATIENCE: Duration = Duration::secs(70);

const PAIR: &str = "
nodes: [{name: old}, {name: new, replica_of: old}]
config: {persistence: everything}";

const SENTINEL: &str = "
nodes: [{name: old}, {name: new, replica_of: old}]
sentinel: {down_after: 2s, failover_timeout: 10s}";

/// Two Sentinels split their votes unless something takes their timers apart.
const SENTINELS_IN_STEP: &str = "
nodes: [{name: old}, {name: new, replica_of: old}]
sentinel: {count: 2, quorum: 2, down_after: 2s, failover_timeout: 10s}
timeline:
  - {at: 500ms, do: {crash: {node: sentinel/0, restart_after: 500ms}}}
  - {at: 500ms, do: {crash: {node: sentinel/1, restart_after: 500ms}}}";

/// The delays of an election can scale with the node timeout, so one case keeps its default.
const DEFAULT_CLUSTER: &str = "
cluster: {shards: 3}";

const CLUSTER: &str = "
cluster: {shards: 3}
config: {cluster-node-timeout: 2s}";

const UNEQUAL_REPLICAS: &str = "
cluster: {shards: 3, replicas: 0}
config: {cluster-node-timeout: 2s}
nodes:
  - {name: far-behind, replica_of: shard-0-0}
  - {name: behind, replica_of: shard-0-0}
  - {name: current, replica_of: shard-0-0}
timeline:
  - {at: 2800ms, do: {cut: {from: far-behind, to: shard-0-0, lasts: 1500ms}}}
  - {at: 3400ms, do: {cut: {from: behind, to: shard-0-0, lasts: 900ms}}}";

/// Candidates collide if they stand at the same instant. That happens when the last voter that the
/// quorum needs is briefly stalled, and then confirms all failures at once.
const STALLED_VOTER: &str = "
cluster: {shards: 7, replicas: 0}
config: {cluster-node-timeout: 2s}
network: {latency: {uniform: {low: 1ms, high: 3ms}}}
timeline: [{at: 5900ms, do: {pause: {node: shard-6-0, lasts: 1400ms}}}]";

const LARGE_CLUSTER: &str = "
cluster: {shards: 15, replicas: 0}
config: {cluster-node-timeout: 3s}
network: {latency: {uniform: {low: 1ms, high: 3ms}}}";

/// A deployment and a failover.
pub struct BenchmarkCase {
    pub name: &'static str,
    /// The recovery, as a clause that "sooner" or "later" can follow.
    pub event: &'static str,
    /// Fields of a scenario. If they have a timeline, the failover begins at 4 s of it.
    deployment: &'static str,
    failover: FailoverKind,
    /// The number of primaries that crash together.
    victims: usize,
}

const fn case(
    name: &'static str,
    deployment: &'static str,
    failover: FailoverKind,
    event: &'static str,
) -> BenchmarkCase {
    BenchmarkCase {
        name,
        event,
        deployment,
        failover,
        victims: 1,
    }
}

/// The cases, in the order of their rows.
#[rustfmt::skip]
pub static BENCHMARK_CASES: [BenchmarkCase; 16] = [
    case("standalone/planned", PAIR, Planned, "After FAILOVER, writes resume"),
    case("standalone/slow-hand-over", PAIR, SlowHandOver, "After a stalled FAILOVER, writes resume"),
    case("standalone/restart", PAIR, Restart, "A restarted primary serves again"),
    case("sentinel/planned", SENTINEL, Planned, "After SENTINEL FAILOVER, writes resume"),
    case("sentinel/crash", SENTINEL, Crash, "Sentinel replaces a crashed primary"),
    case("sentinel/silent-host", SENTINEL, SilentHostAndSentinel, "Sentinel replaces a silent primary"),
    case("sentinel/split-brain", SENTINEL, SplitBrain, "After a split brain, writes resume"),
    case("sentinel/same-start", SENTINELS_IN_STEP, Crash, "Sentinels that started together replace a primary"),
    case("cluster/planned", CLUSTER, Planned, "After CLUSTER FAILOVER, writes resume"),
    case("cluster/crash", DEFAULT_CLUSTER, Crash, "A crashed primary is replaced"),
    case("cluster/silent-host", CLUSTER, SilentHost, "A silent primary is replaced"),
    case("cluster/frozen-primary", CLUSTER, FrozenPrimary, "A frozen primary is replaced"),
    case("cluster/split-brain", CLUSTER, SplitBrain, "After a split brain, writes resume"),
    case("cluster/unequal-replicas", UNEQUAL_REPLICAS, Crash, "A primary with lagging replicas is replaced"),
    BenchmarkCase { victims: 3, ..case("cluster/several-primaries", STALLED_VOTER, Crash, "Three primaries that crash together are replaced") },
    BenchmarkCase { victims: 7, ..case("cluster/large", LARGE_CLUSTER, Crash, "Seven primaries that crash together are replaced") },
];

/// Returns a writer that retries promptly and never gives up, so that its outage is the servers'.
fn client(servers: &Plan) -> String {
    const RETRY: &str =
        "{attempts: 10000, backoff: {base: 50ms, factor: 1, low: 50ms, high: 50ms}}";
    let rediscover = format!("on_readonly: {{rediscover: {RETRY}}}");
    let discovery = if servers.cluster.is_some() {
        format!("preset: warm-cluster, cluster: {{on_clusterdown: {{retry: {RETRY}}}}}")
    } else if servers.sentinel.is_some() {
        format!("preset: sentinel-aware, {rediscover}, on_disconnect: {{rediscover: {RETRY}}}")
    } else {
        format!("preset: warm, {rediscover}")
    };
    format!(
        "clients:
  - name: app
    workload: {{mix: {{set: 1}}, pace: {{closed: {{workers: 1, think: {THINK_TIME}}}}}}}
    library: {{{discovery}, on_transient: {{retry: {RETRY}}}, command_timeout: 200ms, dial_timeout: 100ms, timeout_resends: 10000}}"
    )
}

impl BenchmarkCase {
    /// Returns its servers and its client.
    pub fn deployment(&self) -> Plan {
        let name = self.name.replace('/', "-");
        let mut servers = format!("name: {name}\nversion: \"9.1\"{}\n", self.deployment);
        // The cost of a cluster grows with the square of its size, so only the victims get replicas.
        if self.victims > 1 {
            servers += "nodes:\n";
            servers.extend(
                (0..self.victims)
                    .map(|it| format!("  - {{name: replica-{it}, replica_of: shard-{it}-0}}\n")),
            );
        }
        let load = |text: &str| {
            parse(text, &format!("{name}.yaml")).expect("a built-in deployment is valid")
        };
        load(&format!("{servers}{}", client(&load(&servers))))
    }

    /// Returns a trial for each build. They share one scenario, which commands will find at `path`.
    ///
    /// # Errors
    /// If the user's changes to the `deployment` make the scenario too long.
    pub fn trials(
        &self,
        deployment: &Plan,
        builds: &[&'static Behaviour],
        path: &str,
    ) -> Result<Vec<Trial>, ScenarioError> {
        let replica = first_successor(deployment);
        let primaries = deployment.nodes.iter().filter(|it| it.replica_of.is_none());
        let victims = Vec::from_iter(primaries.take(self.victims).map(|it| &*it.name));
        let sites = builds.iter().map(|build| FailoverSite {
            primary: victims[0],
            companions: victims[1..].to_vec(),
            replica: replica.map(|id| (id, &*deployment.nodes[id.0 as usize].name)),
            ..FailoverSite::of_request(deployment, build, self.failover, replica)
        });
        // All builds must get the same commands, so the least capable one chooses them.
        let site = sites
            .min_by_key(FailoverSite::coordinates)
            .expect("a benchmark has builds");
        let script = site
            .script(self.failover)
            .expect("the failover fits its deployment");

        let mut timeline = steps::read(deployment);
        let start = Duration::secs(if timeline.is_empty() { 2 } else { 4 });
        timeline.extend(script.timeline(&StepSpec {
            at: Some(start),
            ..StepSpec::default()
        }));
        // An open command keeps the run going until the servers recover, so the load can end early.
        // Only a primary that returns needs more: its writes are lost when it is demoted.
        let fault = script.intent.arbitrary_length;
        let faults_until = start + fault.unwrap_or(Duration::secs(4));
        let demotion = fault
            .and(deployment.sentinel.as_ref())
            .map(|_| DEMOTION_TIME);
        let mut scenario = Value::clone(&deployment.written);
        scenario["timeline"] = steps::write(&timeline);
        scenario["description"] = match self.victims {
            1 => script.description.into(),
            all => format!("{} So do {} other primaries.", script.description, all - 1).into(),
        };
        for (phase, time) in [
            ("faults_until", faults_until),
            (
                "load_until",
                faults_until + demotion.unwrap_or_default() + Duration::secs(1),
            ),
            (
                "settle_within",
                failover_time(deployment).unwrap_or_default() + PATIENCE,
            ),
        ] {
            scenario["phases"][phase] = time.to_string().into();
        }
        let (plan, intent) = (Arc::new(parse(&scenario.to_string(), path)?), script.intent);
        Ok(Vec::from_iter(builds.iter().map(|&behaviour| Trial {
            plan: Arc::clone(&plan),
            behaviour,
            intent,
        })))
    }
}
