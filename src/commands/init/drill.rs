//! Builds the steps of each failover drill of `rebound init`, such as a crash or an upgrade.

use rebound_engine::{CompactSort, Duration};
use rebound_sim::scenario::{NodePlan, Plan};
use rebound_sim::valkey::{AddressBook, NodeId};
use serde_json::{Value, json};

use super::options::FailoverDrill;

/// The second at which a drill starts. Clients, replicas and Sentinels have connected by then.
const START: u64 = 10;
/// The seconds for which a fault continues after the primary could have been replaced.
const OVERRUN: u64 = 15;
/// The seconds within which Sentinel demotes a returning primary: one `INFO` period and four hello
/// periods (`sentinelRefreshInstanceInfo`, 8.0.1, sentinel.c).
const DEMOTION: u64 = 18;
/// Kubernetes' default `terminationGracePeriodSeconds`.
const GRACE: &str = "30s";
/// The name through which the clients of standalone servers reach the primary.
pub const SERVICE: &str = "primary-service";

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

/// Returns the steps of `drill` for the servers of `plan`. An upgrade installs `upgrade_to`.
pub fn timeline(
    drill: FailoverDrill,
    plan: &Plan,
    upgrade_to: Option<&str>,
) -> Result<DrillTimeline, String> {
    let (primary, replica) = failover_pair(plan);
    let (node, name) = (&plan.nodes[usize::from(primary.0)], plan.node_name(primary));
    let lasts = detection_seconds(plan, node) + OVERRUN;
    let span = format!("{lasts}s");
    let (what, action) = match drill {
        FailoverDrill::PlannedFailover => {
            let replica =
                replica.ok_or("planned-failover needs a replica: choose another --drill")?;
            return Ok(planned_failover(plan, primary, replica));
        }
        FailoverDrill::RollingRestart | FailoverDrill::RollingUpgrade => {
            return Ok(rolling_restart(plan, upgrade_to));
        }
        FailoverDrill::PrimaryCrash => (
            "crashes, and restarts after",
            json!({"crash": {"node": name, "restart_after": span}}),
        ),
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
fn detection_seconds(plan: &Plan, node: &NodePlan) -> u64 {
    match (&plan.sentinel, &plan.cluster) {
        (Some(sentinels), _) => seconds(sentinels.config.down_after) + 5,
        // Failure reports spread within another half of the timeout.
        (None, Some(_)) => seconds(node.config.cluster_node_timeout) * 3 / 2 + 2,
        (None, None) => 0,
    }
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

/// Replaces each server like a StatefulSet: from the last replica to the first, then the primaries.
fn rolling_restart(plan: &Plan, upgrade_to: Option<&str>) -> DrillTimeline {
    let mut order: Vec<&NodePlan> = plan.nodes.iter().rev().collect();
    order.compact_sort_by_key(|node| node.replica_of.is_none());
    let (mut steps, mut ends_at) = (Vec::new(), START);
    for node in order {
        let name = &node.name;
        let terminate = json!({"terminate": {"node": name, "grace": GRACE}});
        steps.push(if steps.is_empty() {
            json!({"at": format!("{START}s"), "do": terminate})
        } else {
            json!({"then": true, "do": terminate})
        });
        let mut restart = json!({"node": name});
        if let Some(version) = upgrade_to {
            restart["behaviour"] = version.into();
        }
        let stopped = json!({"node": name, "is": "stopped"});
        steps.push(json!({"then": true, "wait_for": stopped, "do": {"restart": restart}}));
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
