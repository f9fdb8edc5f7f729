//! Generates the operator commands and faults of a random scenario.

use rebound_sim::scenario::ActionKind;
use rebound_sim::scenario::{Chance, LossRate};
use serde_json::{Value, json};

use crate::ScenarioBackend;
use crate::config;
use crate::draw::Draw;
use crate::network::random_path_ends;
use crate::servers::GeneratedDeployment;
use crate::times::FaultAndLoadDeadlines;
use crate::topology::Topology;

/// Returns a timeline: nearly always a command that starts a failover, and some items that disturb
/// it.
pub(crate) fn random_timeline(
    servers: &GeneratedDeployment,
    times: FaultAndLoadDeadlines,
    draw: &mut Draw,
) -> Value {
    let mut items = Vec::new();
    let mut failover_at = None;
    if !draw.once_in(8) {
        let at = draw.millis(times.faults_until / 10, times.faults_until * 6 / 10);
        let (node, first) = random_failover_command(servers, draw);
        let command = json!({"command": {"node": node, "run": [first]}});
        items.push(json!({"at": format!("{at}ms"), "do": command, "may_fail": true}));
        failover_at = Some(at);
    }
    for _ in 0..draw.between(0, 4) {
        items.push(random_item(servers, times, failover_at, draw));
    }
    Value::Array(items)
}

/// Returns the optional faults, for half of all scenarios.
pub(crate) fn random_faults(
    servers: &GeneratedDeployment,
    times: FaultAndLoadDeadlines,
    draw: &mut Draw,
) -> Option<Value> {
    if draw.once_in(2) {
        return None;
    }

    let may: Vec<Value> = (0..draw.between(1, 4))
        .map(|_| {
            let from = draw.between(0, times.faults_until - 2);
            let to = draw.between(from, times.faults_until - 1);
            let lasts = draw.between(1, 400);
            let action = random_fault(servers, draw);
            let mut may = json!({});
            may["chance"] = json!(Chance::from_ppm(draw.between(0, 1_000_000)));
            may["between"] = json!([format!("{from}ms"), format!("{to}ms")]);
            if duration_field(&action).is_some() {
                let longest = lasts + draw.between(0, 400);
                may["lasts"] = json!([format!("{lasts}ms"), format!("{longest}ms")]);
            }
            may["do"] = action;
            may
        })
        .collect();

    let mut faults = json!({"may": may});
    if draw.once_in(3) {
        faults["budget"] = json!(draw.between(0, 2));
    }
    Some(faults)
}

/// Returns an item with a time or a trigger. If a failover starts at `failover_at`, half of the
/// timed items fall within the second around it.
fn random_item(
    servers: &GeneratedDeployment,
    times: FaultAndLoadDeadlines,
    failover_at: Option<u64>,
    draw: &mut Draw,
) -> Value {
    let mut item = json!({});
    let mut action = match draw.between(0, 4) {
        0 | 1 => {
            let (node, run) = random_operator_commands(servers, draw);
            json!({"command": {"node": node, "run": run}})
        }
        2 if servers.kind == Topology::Sentinel => match draw.between(0, 4) {
            0 => json!({"pause": {"node": "sentinel/0"}}),
            1 => json!({"crash": {"node": "sentinel/0"}}),
            2 => json!({"command": {"node": "sentinel/0", "run": ["SENTINEL RESET *"]}}),
            _ => json!({"sentinel": {"failover": "classic"}}),
        },
        _ => random_fault(servers, draw),
    };

    let mut lasts = draw.between(1, 500);
    // Both `RealServers` and `Hosted` are real servers, in real and in virtual time respectively.
    let is_real_cluster =
        servers.backend == ScenarioBackend::RealServers && servers.kind == Topology::Cluster;
    if is_real_cluster || servers.backend == ScenarioBackend::Hosted {
        // Long enough to exceed the node timeout, so that other nodes consider it failed.
        lasts *= 8;
    }

    if draw.once_in(2) {
        // A timed item must end before the healing phase.
        let last_end = times.faults_until - 1;
        lasts = lasts.min(last_end / 2);
        let mut earliest = 0;
        let mut latest = last_end - lasts;
        if let Some(failover_at) = failover_at
            && draw.once_in(2)
        {
            earliest = failover_at.saturating_sub(400).min(latest);
            latest = latest.min(failover_at + 600);
        }
        item["at"] = json!(format!("{}ms", draw.millis(earliest, latest)));
    } else {
        item["when"] = random_trigger(servers, draw);
        if draw.once_in(3) {
            item["after"] = json!(draw.duration_text(0, times.faults_until / 3));
        }
        if draw.once_in(4) {
            item["not_before"] = json!(draw.duration_text(0, times.faults_until / 2));
        }
    }

    // A Sentinel that crashes stays down.
    if action["crash"]["node"] != "sentinel/0" {
        set_duration(&mut action, json!(format!("{lasts}ms")));
    }
    item["do"] = action;
    // Otherwise a step that does not take effect would make the run inconclusive.
    item["may_fail"] = json!(true);
    item
}

/// Returns a trigger.
fn random_trigger(servers: &GeneratedDeployment, draw: &mut Draw) -> Value {
    let node = servers.random_node(draw);
    let kinds = match servers.kind {
        // A cluster has no `FAILOVER` command, whose states and messages are the other triggers.
        Topology::Cluster => 0,
        Topology::Standalone | Topology::Sentinel => 3,
    };
    match draw.between(0, kinds) {
        0 => json!({"node": node, "becomes": draw.one_of(&["primary", "replica"])}),
        1 => {
            let states = ["no-failover", "waiting-for-sync", "failover-in-progress"];
            json!({"node": node, "failover_state": draw.one_of(&states)})
        }
        kind => {
            let messages = ["handshake-ping", "psync-failover", "psync-failover-reply"];
            let way = if kind == 2 { "sends" } else { "receives" };
            json!({"node": node, way: draw.one_of(&messages)})
        }
    }
}

/// Returns the name of the field that holds the duration of `action`, if it has one.
fn duration_field(action: &Value) -> Option<&'static str> {
    let kind = ActionKind::named(action.as_object()?.keys().next()?)?;
    kind.description().duration_field
}

/// Sets the duration of `action`, if it has one.
pub(crate) fn set_duration(action: &mut Value, lasts: Value) {
    if let Some(field) = duration_field(action)
        && let Some(action) = action.as_object_mut()
    {
        for fields in action.values_mut() {
            fields[field] = lasts.clone();
        }
    }
}

/// Returns the kinds of fault that the model can perform.
pub(crate) fn modelled_faults() -> impl Iterator<Item = ActionKind> {
    ActionKind::ALL.iter().copied().filter(|kind| {
        let description = kind.description();
        description.is_fault() && !description.needs_real_servers && *kind != ActionKind::Partition
    })
}

/// Returns a fault without its duration.
fn random_fault(servers: &GeneratedDeployment, draw: &mut Draw) -> Value {
    let node = servers.random_node(draw);
    let ends = random_path_ends(servers, draw);
    let is_supported = |kind: &ActionKind| match servers.backend {
        ScenarioBackend::Model | ScenarioBackend::Hosted => true,
        ScenarioBackend::RealServers => kind.description().real_time.is_ok(),
    };
    let kinds: Vec<ActionKind> = modelled_faults().filter(is_supported).collect();
    let mut fault = fault_of(draw.entry(&kinds).name(), node, ends, draw);
    if servers.backend == ScenarioBackend::Hosted && fault.get("slow").is_some() {
        // The turns of a real server and of the model differ by up to 100 µs.
        fault["slow"]["factor"] = json!(draw.between(2, 300));
    }
    fault
}

/// Returns a fault of this kind without its duration. It affects either `node` or the paths from
/// `from` to `to`.
pub(crate) fn fault_of(
    kind: &str,
    node: &str,
    (from, to): (String, String),
    draw: &mut Draw,
) -> Value {
    match kind {
        kind @ ("cut" | "clog") => {
            // Without a direction, both are affected.
            let direction = draw.one_of(&["forward", "backward"]);
            let mut action = json!({kind: {"from": from, "to": to}});
            if draw.once_in(2) {
                action[kind]["direction"] = json!(direction);
            }
            action
        }
        "spike" => json!({"spike": {"from": from, "to": to, "extra": draw.duration_text(1, 300)}}),
        "loss" => {
            let loss = LossRate::from_ppm(draw.between(0, 500_000));
            json!({"loss": {"from": from, "to": to, "loss": loss}})
        }
        "reset" => json!({"reset": {"from": from, "to": to}}),
        "slow" => json!({"slow": {"node": node, "factor": draw.between(2, 3_000)}}),
        kind => json!({kind: {"node": node}}),
    }
}

/// Returns a node and a command that starts a failover there.
fn random_failover_command(servers: &GeneratedDeployment, draw: &mut Draw) -> (String, String) {
    let target = servers.random_replica(draw).unwrap_or("nowhere").to_owned();
    match servers.kind {
        Topology::Cluster => {
            let how = draw.one_of(&["", " FORCE", " TAKEOVER"]);
            let node = servers
                .random_replica(draw)
                .unwrap_or(servers.first_primary());
            (node.to_owned(), format!("CLUSTER FAILOVER{how}"))
        }
        Topology::Standalone | Topology::Sentinel => {
            let timeout = draw.between(1, 3_000);
            let command = match draw.between(0, 6) {
                0 => "FAILOVER".to_owned(),
                1 => format!("FAILOVER TIMEOUT {timeout}"),
                2 => format!("FAILOVER TO {target} 6379"),
                3 | 4 => format!("FAILOVER TO {target} 6379 TIMEOUT {timeout}"),
                5 => format!("FAILOVER TO {target} 6379 FORCE TIMEOUT {timeout}"),
                _ => {
                    let node = servers
                        .random_replica(draw)
                        .unwrap_or(servers.first_primary());
                    return (node.to_owned(), "REPLICAOF NO ONE".to_owned());
                }
            };
            (servers.first_primary().to_owned(), command)
        }
    }
}

/// Returns a node and the commands that an operator runs there.
fn random_operator_commands(
    servers: &GeneratedDeployment,
    draw: &mut Draw,
) -> (String, Vec<String>) {
    if draw.once_in(4) {
        let (node, command) = random_failover_command(servers, draw);
        return (node, vec![command]);
    }
    let node = servers.random_node(draw).to_owned();
    let mut run: Vec<String> = (0..draw.between(1, 3))
        .map(|_| random_command(servers, draw))
        .collect();
    if draw.once_in(6) {
        run.insert(0, "MULTI".to_owned());
        run.push(draw.one_of(&["EXEC", "EXEC", "DISCARD"]).to_owned());
    }
    (node, run)
}

/// Returns a `CONFIG SET` that affects failovers, or writes during one.
fn config_set(draw: &mut Draw) -> String {
    let changed = match draw.between(0, 5) {
        0 => format!("min-replicas-to-write {}", draw.between(0, 2)),
        1 => format!("min-replicas-max-lag {}", draw.between(1, 3)),
        2 => format!("repl-timeout {}", draw.between(2, 6)),
        3 => format!("repl-ping-replica-period {}", draw.between(1, 3)),
        4 => {
            let yes_or_no = draw.one_of(&["yes", "no"]);
            format!("replica-serve-stale-data {yes_or_no}")
        }
        _ => format!("repl-backlog-size {}kb", draw.one_of(&["16", "64"])),
    };
    format!("CONFIG SET {changed}")
}

/// Returns a command about the topology that any node of this deployment accepts.
fn topology_command(servers: &GeneratedDeployment, node: &str, draw: &mut Draw) -> String {
    match servers.kind {
        Topology::Cluster => match draw.between(0, 5) {
            0 => "CLUSTER SLOTS".to_owned(),
            1 => format!("CLUSTER SETSLOT {} NODE {node}", draw.between(0, 16_383)),
            2 => format!("CLUSTER SETSLOT {} STABLE", draw.between(0, 16_383)),
            3 => format!("CLUSTER MEET {node} 6379"),
            4 => format!("CLUSTER FORGET {node}"),
            _ => format!("CLUSTER REPLICATE {node}"),
        },
        Topology::Standalone | Topology::Sentinel => match draw.between(0, 4) {
            0 => "FAILOVER ABORT".to_owned(),
            1 => "REPLICAOF NO ONE".to_owned(),
            2 | 3 => format!("REPLICAOF {node} 6379"),
            _ => "CONFIG REWRITE".to_owned(),
        },
    }
}

/// Returns an operator's command. About a third of them change the topology.
fn random_command(servers: &GeneratedDeployment, draw: &mut Draw) -> String {
    let ms = draw.between(1, 900);
    let key = draw.between(0, 9);
    let node = servers.random_node(draw);
    let topology_command = topology_command(servers, node, draw);

    match draw.between(0, 15) {
        0..5 => topology_command,
        15 if servers.backend == ScenarioBackend::Hosted => {
            config::random_config_set(servers.kind, draw)
        }
        15 => config_set(draw),
        5 => format!("CLIENT PAUSE {ms} WRITE"),
        6 => format!("CLIENT PAUSE {ms}"),
        7 => "CLIENT UNPAUSE".to_owned(),
        8 => {
            let kind = draw.one_of(&["normal", "pubsub", "replica"]);
            format!("CLIENT KILL TYPE {kind}")
        }
        9 => format!("SET {key} x"),
        10 => format!("LPUSH {key} x"),
        11 => format!("WAIT 1 {ms}"),
        12 => "FLUSHALL".to_owned(),
        13 => format!("PEXPIRE {key} {ms}"),
        _ => draw
            .one_of(&[
                "INFO",
                "ROLE",
                "GET 3",
                "PING",
                "DBSIZE",
                "KEYS *",
                "SCAN 0",
                "INCR 5",
                "RPUSH 3 x",
                "XADD 4 * f x",
                "PFCOUNT 4",
                "OBJECT ENCODING 3",
                "WATCH 3",
                "UNWATCH",
                "RESET",
                "READONLY",
                "CLIENT CAPA redirect",
            ])
            .to_owned(),
    }
}
