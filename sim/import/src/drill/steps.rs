//! Builds the steps of each failover drill of `rebound init`, such as a crash or an upgrade.

use rebound_engine::{CompactSort, Duration};
use rebound_sim::scenario::{NodePlan, Plan};
use rebound_sim::valkey::{AddressBook, NodeId};
use serde_json::{Value, json};

use crate::drill::servers::ZONES;
use crate::options::FailoverDrill;
use crate::process::{ContainerFacts, RestartPolicy};

/// The second at which a drill starts. Clients, replicas and Sentinels have connected by then.
pub const START: u64 = 10;
/// The seconds for which a fault continues after the primary could have been replaced.
const OVERRUN: u64 = 15;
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
) -> Result<DrillTimeline, String> {
    let mut timeline = drill_steps(drill, plan, parameters)?;
    let down = running_sentinels(plan, parameters)..plan.sentinels().count();
    let lose =
        |index| json!({"at": "1s", "do": {"host_down": {"node": format!("sentinel/{index}")}}});
    timeline.steps.splice(..0, down.map(lose));
    Ok(timeline)
}

fn running_sentinels(plan: &Plan, parameters: &DrillParameters) -> usize {
    plan.sentinels()
        .count()
        .saturating_sub(parameters.sentinels_down)
}

fn drill_steps(
    drill: FailoverDrill,
    plan: &Plan,
    parameters: &DrillParameters,
) -> Result<DrillTimeline, String> {
    let (primary, replica) = failover_pair(plan);
    let (node, name) = (&plan.nodes[usize::from(primary.0)], plan.node_name(primary));
    let lasts = detection_seconds(plan) + OVERRUN;
    let span = format!("{lasts}s");
    let (what, action) = match drill {
        FailoverDrill::PlannedFailover => {
            let replica =
                replica.ok_or("planned-failover needs a replica: choose another --drill")?;
            return Ok(planned_failover(plan, primary, replica));
        }
        FailoverDrill::RollingRestart | FailoverDrill::RollingUpgrade => {
            return Ok(rolling_restart(plan, parameters));
        }
        FailoverDrill::AllPodsRestart => return Ok(all_pods_restart(plan, parameters)),
        FailoverDrill::ZoneLoss if replica.is_none() && plan.cluster.is_none() => {
            return Err("zone-loss needs a second node: choose another --drill".to_owned());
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
            return Err("partition needs a second node: choose another --drill".to_owned());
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
    })
}

/// Kills `node`, and the processes that end with its container.
fn crash(
    drill: FailoverDrill,
    plan: &Plan,
    node: &NodePlan,
    parameters: &DrillParameters,
) -> Result<DrillTimeline, String> {
    let (name, window) = (&node.name, detection_seconds(plan) + OVERRUN);
    let own = parameters
        .containers
        .iter()
        .find(|(process, _)| process == name)
        .map(|(_, facts)| facts);
    let is_quick = drill == FailoverDrill::QuickRestart;
    let delay = match own.map(|facts| facts.restart).unwrap_or_default() {
        RestartPolicy::Never | RestartPolicy::AfterSeconds(2..) if is_quick => {
            return Err(
                "quick-restart contradicts the restart policy: choose another --drill".to_owned(),
            );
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
fn detection_seconds(plan: &Plan) -> u64 {
    let sentinels = plan.sentinels().filter_map(|id| plan.sentinel_plan(id));
    let by_sentinels = sentinels.map(|it| seconds(it.config.down_after) + 5);
    let members = plan.nodes.iter().filter(|_| plan.cluster.is_some());
    // Failure reports spread within another half of the timeout.
    let by_cluster = members.map(|it| seconds(it.config.cluster_node_timeout) * 3 / 2 + 2);
    by_sentinels.chain(by_cluster).max().unwrap_or(0)
}

/// Returns the seconds from a restart until the node has loaded its data.
fn startup_seconds(node: &NodePlan) -> u64 {
    seconds(node.config.boot + node.config.dataset_load)
}

/// Returns the seconds for a full resync, including two runs of `replicationCron`.
fn resync_seconds(node: &NodePlan) -> u64 {
    let config = &node.config;
    seconds(config.repl_diskless_sync_delay + config.snapshot_save + config.snapshot_load) + 2
}

/// Returns the seconds in which a former primary becomes a replica, with some to spare for clients.
fn recovery_seconds(plan: &Plan, node: &NodePlan) -> u64 {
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
        (description, vec![run(old, &command), point])
    };
    DrillTimeline {
        description,
        steps,
        ends_at: START + 7,
        recovery: recovery_seconds(plan, &plan.nodes[usize::from(primary.0)]),
        moves_service: is_standalone,
    }
}

/// Stops all servers and Sentinels at once, and starts them when the last one has exited.
fn all_pods_restart(plan: &Plan, parameters: &DrillParameters) -> DrillTimeline {
    let sentinels =
        (0..running_sentinels(plan, parameters)).map(|index| format!("sentinel/{index}"));
    let names: Vec<String> = plan
        .nodes
        .iter()
        .map(|it| it.name.clone())
        .chain(sentinels)
        .collect();
    let graces = &parameters.grace_periods;
    let mut steps = Vec::new();
    for (name, grace) in names.iter().zip(graces.iter().cycle()) {
        steps.push(json!({"at": format!("{START}s"), "do": terminate(name, *grace)}));
    }
    steps.extend(
        names
            .iter()
            .map(|name| json!({"then": true, "wait_for": {"node": name, "is": "stopped"}})),
    );
    steps.extend(
        names
            .iter()
            .map(|name| json!({"then": true, "do": {"restart": {"node": name}}})),
    );
    let primary = &plan.nodes[0];
    let shutdown = seconds(primary.config.shutdown_timeout + primary.config.snapshot_save);
    DrillTimeline {
        description: "All processes get SIGTERM at once, and restart together.".to_owned(),
        steps,
        ends_at: START + shutdown + startup_seconds(primary) + 2,
        recovery: detection_seconds(plan) + recovery_seconds(plan, primary),
        moves_service: false,
    }
}

fn terminate(name: &str, grace: u64) -> Value {
    // A scenario's durations are positive, and at most an hour.
    let grace = if grace == 0 {
        "1ms".to_owned()
    } else {
        format!("{}s", grace.min(3_600))
    };
    json!({"terminate": {"node": name, "grace": grace}})
}

/// Replaces each server like a StatefulSet: from the last replica to the first, then the primaries.
fn rolling_restart(plan: &Plan, parameters: &DrillParameters) -> DrillTimeline {
    let upgrade_to = parameters.upgrade_to.as_deref();
    let mut order: Vec<_> = plan
        .nodes
        .iter()
        .zip(&parameters.grace_periods)
        .rev()
        .collect();
    order.compact_sort_by_key(|(node, _)| node.replica_of.is_none());
    let (mut steps, mut ends_at) = (Vec::new(), START);
    for (node, grace) in order {
        let name = &node.name;
        let sidecars = parameters
            .sidecar_sentinels
            .iter()
            .filter(|(node, _)| node == name)
            .map(|(_, sentinel)| sentinel);
        let stop_sidecars = sidecars
            .clone()
            .map(|sentinel| json!({"then": true, "do": terminate(sentinel, *grace)}));
        let terminate = terminate(name, *grace);
        steps.push(if steps.is_empty() {
            json!({"at": format!("{START}s"), "do": terminate})
        } else {
            json!({"then": true, "do": terminate})
        });
        steps.extend(stop_sidecars);
        steps.extend(sidecars.clone().map(
            |sentinel| json!({"then": true, "wait_for": {"node": sentinel, "is": "stopped"}}),
        ));
        let mut restart = json!({"node": name});
        if let Some(version) = upgrade_to {
            restart["behaviour"] = version.into();
        }
        let stopped = json!({"node": name, "is": "stopped"});
        steps.push(json!({"then": true, "wait_for": stopped, "do": {"restart": restart}}));
        steps.extend(
            sidecars.map(|sentinel| json!({"then": true, "do": {"restart": {"node": sentinel}}})),
        );
        let state = node.replica_of.map_or("ready", |_| "in-sync");
        steps.push(json!({"then": true, "wait_for": {"node": name, "is": state}}));
        if plan.cluster.is_some() && node.replica_of.is_none() {
            steps.push(json!({"then": true, "wait_for": {"is": "cluster-healthy"}}));
        }
        ends_at += startup_seconds(node) + resync_seconds(node) + 2;
    }
    let primary = &plan.nodes[0];
    let what = upgrade_to.map_or("restarted".to_owned(), |it| format!("upgraded to {it}"));
    DrillTimeline {
        description: format!(
            "The servers are {what} one at a time, replicas first. Each gets SIGTERM, and the next \
             waits until it is back."
        ),
        steps,
        // A primary may wait for its replicas before it exits, or hand over first.
        ends_at: ends_at + seconds(primary.config.shutdown_timeout) + OVERRUN,
        recovery: recovery_seconds(plan, primary),
        moves_service: false,
    }
}
