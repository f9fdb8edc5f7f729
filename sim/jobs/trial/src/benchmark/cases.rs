//! The deployments of the benchmark, and the failovers of the catalogue that each goes through.

use std::sync::Arc;

use rebound_client::WorkloadPace;
use rebound_engine::Duration;
use rebound_scenario::scenario::draft::{RunPhase, ScenarioDraft};
use rebound_scenario::scenario::steps::{self, StepSpec};
use rebound_scenario::scenario::{ActionKind, Plan, ScenarioError, parse};
use rebound_server::valkey::Behaviour;

use crate::catalogue::FailoverKind::{self, *};
use crate::catalogue::{FailoverIntent, FailoverScript};
use crate::measure::Trial;
use crate::site::{DEMOTION_TIME, FailoverSite, failover_time, first_successor};

/// The client's pause between two writes.
pub(super) const THINK_TIME: Duration = Duration::millis(50);

/// The client's pause before it dials a node again.
const REDIAL_TIME: Duration = Duration::millis(100);

const COMMAND_TIMEOUT: Duration = Duration::millis(200);

/// The time for which a client waits after the servers should have recovered. It allows for several
/// failed elections.
const PATIENCE: Duration = Duration::secs(70);

/// The time within which a planned failover proceeds. It awaits an ACK, which comes once a second.
const STEP_TIME: Duration = Duration::millis(1500);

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
  - {at: 800ms, do: {cut: {from: far-behind, to: shard-0-0, lasts: 1500ms}}}
  - {at: 1400ms, do: {cut: {from: behind, to: shard-0-0, lasts: 900ms}}}";

/// Candidates collide if they stand at the same instant. That happens when the last voter that the
/// quorum needs is briefly stalled, and then confirms all failures at once.
const STALLED_VOTER: &str = "
cluster: {shards: 7, replicas: 0}
config: {cluster-node-timeout: 2s}
network: {latency: {uniform: {low: 1ms, high: 3ms}}}
timeline: [{at: 2900ms, do: {pause: {node: shard-6-0, lasts: 1400ms}}}]";

const LARGE_CLUSTER: &str = "
cluster: {shards: 15, replicas: 0}
config: {cluster-node-timeout: 3s}
network: {latency: {uniform: {low: 1ms, high: 3ms}}}";

const FAILBACK: &str = "
description: CLUSTER FAILOVER replaces a primary, which takes its role back 200 ms later.
cluster: {shards: 3}
config: {cluster-node-timeout: 2s}
timeline:
  - {at: 1s, do: {command: {node: shard-0-1, run: [CLUSTER FAILOVER]}}}
  - {at: 1200ms, do: {command: {node: shard-0-0, run: [CLUSTER FAILOVER]}}}";

const STALE_EPOCH: &str = "
description: A primary raises its epoch, and loses its host before its replica hears of that.
cluster: {shards: 3}
config: {cluster-node-timeout: 2s}
timeline:
  - {at: 1s, do: {cut: {from: shard-0-0@bus, to: shard-0-1@bus, both_ways: true, lasts: 1300ms}}}
  - {at: 1100ms, do: {command: {node: shard-0-0, run: [CLUSTER BUMPEPOCH]}}}
  - {at: 2250ms, do: {host_down: {node: shard-0-0}}}";

const FORCED: &str = "
description: A primary crashes, and its replica gets CLUSTER FAILOVER FORCE 500 ms later.
cluster: {shards: 3}
config: {cluster-node-timeout: 2s}
timeline:
  - {at: 1s, do: {crash: {node: shard-0-0}}}
  - {at: 1500ms, do: {command: {node: shard-0-1, run: [CLUSTER FAILOVER FORCE]}}}";

/// Each consumer waits at a random shard, so it takes several to have one at the failover.
const BLOCKED_READERS: &str = "
  - {name: consumer, count: 12, library: warm-cluster, workload: {mix: {blpop: 1}, blpop_timeout: 2s}}";

/// A built-in deployment and its failover.
pub struct BenchmarkCase {
    pub name: &'static str,
    /// The recovery, as a clause that "sooner" or "later" can follow.
    event: &'static str,
    /// Fields of a scenario.
    deployment: &'static str,
    /// [`Drill`] if the deployment's timeline is the whole failover.
    failover: FailoverKind,
    /// The time of the failover. The seed draws the phase that each timer has at time zero.
    start: Duration,
    /// The number of primaries that crash together.
    victims: usize,
    /// Further entries of `clients`.
    readers: &'static str,
    may_never_recover: bool,
}

/// A built-in case or a user's scenario, ready to run.
pub struct PreparedCase {
    /// The value of `--failover` that selects it.
    pub name: String,
    /// The recovery, as a clause that "sooner" or "later" can follow.
    pub event: &'static str,
    /// One for each build. They share a scenario.
    pub trials: Vec<Trial>,
    /// The time between two attempts of the client.
    pub pace: Duration,
    /// True if released servers fail it.
    pub may_never_recover: bool,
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
        start: Duration::secs(1),
        victims: 1,
        readers: "",
        may_never_recover: false,
    }
}

/// The cases, in the order of their rows.
#[rustfmt::skip]
pub static BENCHMARK_CASES: [BenchmarkCase; 20] = [
    case("standalone/planned", PAIR, Planned, "After FAILOVER, writes resume"),
    case("standalone/slow-hand-over", PAIR, SlowHandOver, "After a stalled FAILOVER, writes resume"),
    case("standalone/restart", PAIR, Restart, "A restarted primary serves again"),
    case("sentinel/planned", SENTINEL, Planned, "After SENTINEL FAILOVER, writes resume"),
    case("sentinel/crash", SENTINEL, Crash, "Sentinel replaces a crashed primary"),
    case("sentinel/silent-host", SENTINEL, SilentHostAndSentinel, "Sentinel replaces a silent primary"),
    case("sentinel/split-brain", SENTINEL, SplitBrain, "After a split brain, writes resume"),
    BenchmarkCase { start: Duration::secs(4), ..case("sentinel/same-start", SENTINELS_IN_STEP, Crash, "Sentinels that started together replace a primary") },
    case("cluster/planned", CLUSTER, Planned, "After CLUSTER FAILOVER, writes resume"),
    BenchmarkCase { readers: BLOCKED_READERS, ..case("cluster/blocked-reader", CLUSTER, Planned, "After CLUSTER FAILOVER, blocked readers resume") },
    BenchmarkCase { may_never_recover: true, ..case("cluster/failback", FAILBACK, Drill, "After a failback, writes resume") },
    case("cluster/forced", FORCED, Drill, "After CLUSTER FAILOVER FORCE, writes resume"),
    case("cluster/crash", DEFAULT_CLUSTER, Crash, "A crashed primary is replaced"),
    case("cluster/silent-host", CLUSTER, SilentHost, "A silent primary is replaced"),
    case("cluster/frozen-primary", CLUSTER, FrozenPrimary, "A frozen primary is replaced"),
    case("cluster/split-brain", CLUSTER, SplitBrain, "After a split brain, writes resume"),
    BenchmarkCase { start: Duration::secs(2), ..case("cluster/unequal-replicas", UNEQUAL_REPLICAS, Crash, "A primary with lagging replicas is replaced") },
    BenchmarkCase { may_never_recover: true, ..case("cluster/stale-epoch", STALE_EPOCH, Drill, "A replica with a stale epoch takes over") },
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
    library: {{{discovery}, on_transient: {{retry: {RETRY}}}, command_timeout: {COMMAND_TIMEOUT}, dial_timeout: {REDIAL_TIME}, timeout_resends: 10000}}"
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
            for shard in 0..self.victims {
                servers += &format!("  - {{name: replica-{shard}, replica_of: shard-{shard}-0}}\n");
            }
        }

        let path = format!("{name}.yaml");
        let load = |text: &str| parse(text, &path).expect("a built-in deployment is valid");
        let clients = client(&load(&servers));
        let plan = load(&format!("{servers}{clients}{}", self.readers));

        // By default, real servers idle for 5 s of every warm-up before the first resync.
        let mut scenario = ScenarioDraft::of(&plan);
        scenario.set_setting("repl-diskless-sync-delay", Duration::ZERO);
        scenario
            .validate(&path)
            .expect("a built-in deployment is valid")
    }

    /// Adds the failover to `deployment`. Commands will find the resulting scenario at `path`.
    ///
    /// # Errors
    /// If the user's changes to the `deployment` make the scenario too long.
    pub fn prepare(
        &self,
        deployment: &Plan,
        builds: &[&'static Behaviour],
        path: &str,
    ) -> Result<PreparedCase, ScenarioError> {
        let mut scenario = ScenarioDraft::of(deployment);
        let mut timeline = steps::read(deployment);
        let mut intent = FailoverIntent {
            moves_primary: true,
            ..FailoverIntent::default()
        };

        // `Drill` stands for the deployment's own timeline, which needs no further steps.
        if self.failover != Drill {
            let script = self.script(deployment, builds);
            timeline.extend(script.timeline(&StepSpec {
                at: Some(self.start),
                ..StepSpec::default()
            }));
            intent = script.intent;
            let description = match self.victims {
                1 => script.description,
                all => format!("{} So do {} other primaries.", script.description, all - 1),
            };
            scenario.set_description(&description);
        }
        scenario.set_timeline(&timeline);

        // An open command keeps the run going until the servers recover, so the load can end early.
        // Only a primary that returns needs more: its writes are lost when it is demoted.
        let faults_until = timeline
            .iter()
            .map(|step| self.end_of(step))
            .fold(self.start + STEP_TIME, Duration::max);
        let mut load_until = faults_until + Duration::secs(1);
        if intent.arbitrary_length.is_some() && deployment.sentinel.is_some() {
            load_until += DEMOTION_TIME;
        }
        let settle_within = failover_time(deployment).unwrap_or_default() + PATIENCE;
        scenario.set_decimal_phase(RunPhase::FaultsUntil, faults_until);
        scenario.set_decimal_phase(RunPhase::LoadUntil, load_until);
        scenario.set_decimal_phase(RunPhase::SettleWithin, settle_within);
        scenario.spell_out();

        let plan = Arc::new(scenario.validate(path)?);
        Ok(PreparedCase {
            name: self.name.to_owned(),
            event: self.event,
            trials: trials(&plan, builds, intent),
            pace: retry_interval(&plan),
            may_never_recover: self.may_never_recover,
        })
    }

    /// Returns the time by which a step and its fault are over.
    fn end_of(&self, step: &StepSpec) -> Duration {
        let length = step
            .action
            .clone()
            .and_then(|mut action| action.length_mut().copied());
        step.at.unwrap_or(self.start + STEP_TIME) + length.unwrap_or_default()
    }

    fn script(&self, deployment: &Plan, builds: &[&'static Behaviour]) -> FailoverScript {
        let replica = first_successor(deployment);
        let primaries = deployment
            .nodes
            .iter()
            .filter(|node| node.replica_of.is_none());
        let victims: Vec<&str> = primaries
            .take(self.victims)
            .map(|node| &*node.name)
            .collect();
        let sites = builds.iter().map(|build| FailoverSite {
            primary: victims[0],
            companions: victims[1..].to_vec(),
            replica: replica.map(|id| (id, deployment.node_name(id))),
            ..FailoverSite::of_request(deployment, build, self.failover, replica)
        });

        // All builds must get the same commands, so the least capable one chooses them.
        let site = sites
            .min_by_key(FailoverSite::coordinates)
            .expect("a benchmark has builds");
        site.script(self.failover)
            .expect("the failover fits its deployment")
    }
}

impl PreparedCase {
    /// Returns the case that runs a user's scenario as it is.
    pub fn of_scenario(
        name: &str,
        plan: &Arc<Plan>,
        builds: &[&'static Behaviour],
    ) -> PreparedCase {
        let paces = plan.groups.iter().map(|group| match group.workload.pace {
            WorkloadPace::Closed { think, .. } => think,
            WorkloadPace::Open { every, .. } => every,
        });

        PreparedCase {
            name: name.to_owned(),
            event: "Service resumes",
            trials: trials(plan, builds, FailoverIntent::default()),
            pace: paces.min().unwrap_or_default().max(THINK_TIME),
            may_never_recover: false,
        }
    }
}

fn trials(plan: &Arc<Plan>, builds: &[&'static Behaviour], intent: FailoverIntent) -> Vec<Trial> {
    builds
        .iter()
        .map(|&version| Trial {
            plan: Arc::clone(plan),
            version,
            intent,
        })
        .collect()
}

/// Returns the longest time between two attempts of the built-in client.
fn retry_interval(plan: &Plan) -> Duration {
    let has_any = |kinds: [ActionKind; 2]| {
        plan.timeline
            .iter()
            .any(|step| kinds.contains(&step.action.kind()))
    };
    if has_any([ActionKind::HostDown, ActionKind::Pause]) {
        COMMAND_TIMEOUT
    } else if has_any([ActionKind::Crash, ActionKind::Terminate]) {
        REDIAL_TIME
    } else {
        THINK_TIME
    }
}
