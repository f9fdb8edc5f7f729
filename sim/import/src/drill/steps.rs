//! Builds the steps of each failover drill of `rebound init`, such as a crash or an upgrade.

use rebound_engine::Duration;
use rebound_sim::scenario::{NodePlan, Plan};
use rebound_sim::valkey::{AddressBook, NodeId};
use serde_json::{Value, json};

use super::error::DrillError;
use crate::drill::rollout::{all_pods_restart, rolling_restart};
use crate::drill::servers::ZONES;
use crate::options::{FailoverDrill, RolloutPace};
use crate::process::{ContainerFacts, RestartPolicy};

/// The second at which a drill starts. Clients, replicas and Sentinels have connected by then.
pub const START: u64 = 10;
/// The seconds for which a fault continues after the primary could have been replaced.
pub const OVERRUN: u64 = 15;
/// The seconds within which Sentinel demotes a returning primary: one `INFO` period and four hello
/// periods (`sentinelRefreshInstanceInfo`, 8.0.1, sentinel.c).
const DEMOTION: u64 = 18;
/// The name through which the clients of standalone servers reach the primary.
pub const SERVICE: &str = "primary-service";

/// The facts about a drill that its plan lacks.
pub struct DrillParameters {
    /// The version that an upgrade installs.
    pub upgrade_to: Option<String>,
    /// The seconds from SIGTERM until SIGKILL for each node.
    pub grace_periods: Vec<u64>,
    /// The number of Sentinels that are down, but that their peers still count.
    pub sentinels_down: usize,
    pub has_one_host: bool,
    pub pace: Option<RolloutPace>,
    /// The container of each process that has one.
    pub containers: Vec<(String, ContainerFacts)>,
    /// Each node with a Sentinel that is replaced together with it.
    pub sidecar_sentinels: Vec<(String, String)>,
}

/// The timeline of a drill.
pub struct DrillTimeline {
    /// A sentence for the scenario's reader.
    pub description: String,
    pub steps: Vec<Value>,
    /// The second by which the last step has ended.
    pub ends_at: u64,
    /// The seconds that servers and clients then need to recover.
    pub recovery: u64,
    /// Whether the steps move [`SERVICE`], at which the clients must start.
    pub moves_service: bool,
    /// Whether the fault ends at `ends_at` only because the drill says so.
    pub is_self_repaired: bool,
}

/// Returns the whole seconds that cover `span`.
pub fn seconds(span: Duration) -> u64 {
    span.as_nanos().div_ceil(1_000_000_000)
}

/// Returns the steps of `drill` for the servers of `plan`.
pub fn timeline(
    drill: FailoverDrill,
    plan: &Plan,
    parameters: &DrillParameters,
) -> Result<DrillTimeline, DrillError> {
    let mut timeline = drill_steps(drill, plan, parameters)?;
    let down = running_sentinels(plan, parameters)..plan.sentinels().count();
    let lose =
        |index| json!({"at": "1s", "do": {"host_down": {"node": format!("sentinel/{index}")}}});
    timeline.steps.splice(..0, down.map(lose));
    Ok(timeline)
}

pub fn running_sentinels(plan: &Plan, parameters: &DrillParameters) -> usize {
    plan.sentinels()
        .count()
        .saturating_sub(parameters.sentinels_down)
}

fn drill_steps(
    drill: FailoverDrill,
    plan: &Plan,
    parameters: &DrillParameters,
) -> Result<DrillTimeline, DrillError> {
    let (primary, replica) = failover_pair(plan);
    let (node, name) = (&plan.nodes[usize::from(primary.0)], plan.node_name(primary));
    let lasts = detection_seconds(plan) + OVERRUN;
    let span = format!("{lasts}s");
    let (what, action) = match drill {
        FailoverDrill::PlannedFailover => {
            let replica = replica.ok_or(DrillError::DoesNotFit(drill, "needs a replica"))?;
            return Ok(planned_failover(plan, primary, replica));
        }
        FailoverDrill::RollingRestart | FailoverDrill::RollingUpgrade => {
            return Ok(rolling_restart(plan, parameters));
        }
        FailoverDrill::AllPodsRestart => return Ok(all_pods_restart(plan, parameters)),
        FailoverDrill::HostLoss if parameters.has_one_host => (
            "and all other processes lose their host, which stays silent for",
            json!({"host_down": {"node": "zone/host", "lasts": span}}),
        ),
        FailoverDrill::ZoneLoss if replica.is_none() && plan.cluster.is_none() => {
            return Err(DrillError::DoesNotFit(drill, "needs a second node"));
        }
        FailoverDrill::ZoneLoss => {
            let zone = plan.written["nodes"][usize::from(primary.0)]["zone"]
                .as_str()
                .unwrap_or(ZONES[0]);
            (
                "loses its whole zone, which stays silent for",
                json!({"host_down": {"node": format!("zone/{zone}"), "lasts": span}}),
            )
        }
        FailoverDrill::PrimaryCrash | FailoverDrill::QuickRestart => {
            return crash(drill, plan, node, parameters);
        }
        FailoverDrill::HostLoss => (
            "loses its host, which stays silent for",
            json!({"host_down": {"node": name, "lasts": span}}),
        ),
        FailoverDrill::Partition if plan.nodes.len() == 1 && plan.sentinel.is_none() => {
            return Err(DrillError::DoesNotFit(drill, "needs a second node"));
        }
        FailoverDrill::Partition => {
            let others =
                (plan.sentinel.as_ref()).map_or(json!("nodes"), |_| json!(["nodes", "sentinel"]));
            (
                "is cut off from everything but its clients for",
                json!({"cut": {"from": name, "to": others, "both_ways": true, "lasts": span}}),
            )
        }
    };
    Ok(DrillTimeline {
        description: format!("The primary {name} {what} {lasts} s."),
        steps: vec![json!({"at": format!("{START}s"), "do": action})],
        ends_at: START + lasts,
        recovery: startup_seconds(node) + recovery_seconds(plan, node),
        moves_service: false,
        is_self_repaired: true,
    })
}

/// Kills `node`, and the processes that end with its container.
fn crash(
    drill: FailoverDrill,
    plan: &Plan,
    node: &NodePlan,
    parameters: &DrillParameters,
) -> Result<DrillTimeline, DrillError> {
    let (name, window) = (&node.name, detection_seconds(plan) + OVERRUN);
    let own = parameters
        .containers
        .iter()
        .find(|(process, _)| process == name)
        .map(|(_, facts)| facts);
    let is_quick = drill == FailoverDrill::QuickRestart;
    let delay = match own.map(|facts| facts.restart).unwrap_or_default() {
        RestartPolicy::Never | RestartPolicy::AfterSeconds(2..) if is_quick => {
            return Err(DrillError::DoesNotFit(
                FailoverDrill::QuickRestart,
                "contradicts the restart policy",
            ));
        }
        RestartPolicy::Never => None,
        RestartPolicy::AfterSeconds(delay) => Some(delay.max(1)),
        RestartPolicy::Unstated => Some(if is_quick { 1 } else { window }),
    };
    let ends_too = |other: &ContainerFacts| {
        own.is_some_and(|own| {
            !own.is_background
                && other.is_background
                && (&own.host, &own.container) == (&other.host, &other.container)
        })
    };
    let companions = parameters
        .containers
        .iter()
        .filter(|(_, other)| ends_too(other))
        .map(|(process, _)| process);
    let step = |process: &String| {
        let mut action = json!({"node": process});
        if let Some(delay) = delay {
            action["restart_after"] = format!("{delay}s").into();
        }
        json!({"at": format!("{START}s"), "do": {"crash": action}})
    };
    let outcome = delay.map_or("its restart policy leaves it stopped".to_owned(), |delay| {
        format!("restarts after {delay} s")
    });
    Ok(DrillTimeline {
        description: format!("The primary {name} crashes, and {outcome}."),
        steps: [name].into_iter().chain(companions).map(step).collect(),
        ends_at: START + window.max(delay.unwrap_or(0)),
        recovery: startup_seconds(node) + recovery_seconds(plan, node),
        moves_service: false,
        is_self_repaired: !is_quick
            && own.is_none_or(|facts| facts.restart == RestartPolicy::Unstated),
    })
}

/// Returns the first primary with a replica, and the replica that is preferred for promotion.
fn failover_pair(plan: &Plan) -> (NodeId, Option<NodeId>) {
    let pairs = (0..).map(NodeId).zip(&plan.nodes).filter_map(|(id, node)| {
        let priority = node.config.replica_priority;
        Some(((node.replica_of?.0, priority == 0, priority), id))
    });
    match pairs.min_by_key(|(rank, _)| *rank) {
        Some(((primary, ..), replica)) => (NodeId(primary), Some(replica)),
        None => (NodeId(0), None),
    }
}

/// Returns the seconds within which a failed primary is replaced, or zero if it never is.
pub fn detection_seconds(plan: &Plan) -> u64 {
    let sentinels = plan.sentinels().filter_map(|id| plan.sentinel_plan(id));
    let by_sentinels = sentinels.map(|it| seconds(it.config.down_after) + 5);
    let members = plan.nodes.iter().filter(|_| plan.cluster.is_some());
    // Failure reports spread within another half of the timeout.
    let by_cluster = members.map(|it| seconds(it.config.cluster_node_timeout) * 3 / 2 + 2);
    by_sentinels.chain(by_cluster).max().unwrap_or(0)
}

/// Returns the seconds from a restart until the node has loaded its data.
pub fn startup_seconds(node: &NodePlan) -> u64 {
    seconds(node.config.boot + node.config.dataset_load)
}

/// Returns the seconds for a full resync, including two runs of `replicationCron`.
pub fn resync_seconds(node: &NodePlan) -> u64 {
    let config = &node.config;
    seconds(config.repl_diskless_sync_delay + config.snapshot_save + config.snapshot_load) + 2
}

/// Returns the seconds in which a former primary becomes a replica, with some to spare for clients.
pub fn recovery_seconds(plan: &Plan, node: &NodePlan) -> u64 {
    plan.sentinel.as_ref().map_or(0, |_| DEMOTION) + resync_seconds(node) + 5
}

fn planned_failover(plan: &Plan, primary: NodeId, replica: NodeId) -> DrillTimeline {
    let (old, new) = (plan.node_name(primary), plan.node_name(replica));
    let first = |action: Value| json!({"at": format!("{START}s"), "do": action});
    let run = |node, command: &str| first(json!({"command": {"node": node, "run": [command]}}));
    let is_standalone = plan.sentinel.is_none() && plan.cluster.is_none();
    let (description, steps) = if plan.sentinel.is_some() {
        let step = first(json!({"sentinel": {"failover": "classic"}}));
        (
            format!("SENTINEL FAILOVER replaces the primary {old}."),
            vec![step],
        )
    } else if plan.cluster.is_some() {
        let step = run(new, "CLUSTER FAILOVER");
        (
            format!("CLUSTER FAILOVER replaces the primary {old} with {new}."),
            vec![step],
        )
    } else {
        let address = plan.addresses.entry(AddressBook::of(replica));
        let command = format!("FAILOVER TO {} {} TIMEOUT 5000", address.host, address.port);
        let point = json!({
            "when": {"node": new, "becomes": "primary"},
            "after": "1s",
            "do": {"point": {"name": SERVICE, "to": new}},
        });
        let description = format!(
            "FAILOVER replaces the primary {old} with {new}. The name that the clients use follows \
             a second later."
        );
        if plan.names.is_empty() {
            (description, vec![run(old, &command), point])
        } else {
            (
                format!("FAILOVER replaces the primary {old} with {new}."),
                vec![run(old, &command)],
            )
        }
    };
    DrillTimeline {
        description,
        steps,
        ends_at: START + 7,
        recovery: recovery_seconds(plan, &plan.nodes[usize::from(primary.0)]),
        moves_service: is_standalone && plan.names.is_empty(),
        is_self_repaired: false,
    }
}
