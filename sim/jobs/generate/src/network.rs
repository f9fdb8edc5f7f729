//! Generates the network settings of a random scenario.

use rebound_sim::scenario::LossRate;
use serde_json::{Value, json};

use crate::ScenarioBackend;
use crate::draw::Draw;
use crate::servers::GeneratedDeployment;
use crate::topology::Topology;

/// Returns latencies and loss rates, for half of all scenarios.
pub(crate) fn random_network(servers: &GeneratedDeployment, draw: &mut Draw) -> Option<Value> {
    if draw.once_in(2) {
        return None;
    }
    let mut network = json!({});
    let is_simulated = servers.backend != ScenarioBackend::RealServers;
    if draw.once_in(2) {
        network["latency"] = random_latency(servers.backend, draw);
    }
    if is_simulated && draw.once_in(3) {
        network["loss"] = json!(draw.entry(&["0.01%", "0.5%", "6%"]));
    }
    let paths = (0..draw.between(0, 2)).map(|_| path(servers, draw));
    network["paths"] = paths.collect();
    if is_simulated && draw.once_in(4) {
        network["tcp"] = json!({
            "rto_min": draw.duration_text(1, 400),
            "syn_timeout": draw.duration_text(100, 1_500),
            "syn_retries": draw.between(0, 3),
            "syn_linear_timeouts": draw.between(0, 3),
            "retries_limit": draw.duration_text(500, 9_000),
            "mtu": draw.entry(&[1_500, 9_001]),
        });
    }
    Some(network)
}

/// Puts the clients 5 ms away from the servers. On a faster network, a redirect loop of a few
/// seconds would cost real servers as much as dozens of other scenarios.
pub(crate) fn slow_down_clients(scenario: &mut Value) {
    let paths = &mut scenario["network"]["paths"];
    let mut all = paths.as_array().cloned().unwrap_or_default();
    all.push(json!({"from": "clients", "to": "nodes", "latency": "5ms"}));
    *paths = Value::Array(all);
}

/// Returns a latency. Constant ones make events coincide, and distributions reorder them.
fn random_latency(backend: ScenarioBackend, draw: &mut Draw) -> Value {
    let low = draw.between(1, 3_000);
    let high = low + draw.between(0, 9_000);
    match draw.between(0, 3) {
        _ if backend == ScenarioBackend::RealServers => {
            json!(draw.one_of(&["500us", "2ms", "10ms", "40ms"]))
        }
        0 => json!(draw.one_of(&["0", "100us", "1ms", "40ms"])),
        1 => json!({"uniform": {"low": format!("{low}us"), "high": format!("{high}us")}}),
        2 => json!({"log_normal": {"median": format!("{low}us"), "p99": format!("{high}us")}}),
        _ => json!({"empirical": [
            {"ppm": 500_000, "is": format!("{low}us")},
            {"ppm": 990_000, "is": format!("{high}us")},
        ]}),
    }
}

fn path(servers: &GeneratedDeployment, draw: &mut Draw) -> Value {
    let (from, to) = random_path_ends(servers, draw);
    let mut path =
        json!({"from": from, "to": to, "latency": random_latency(servers.backend, draw)});
    if draw.once_in(3) {
        let latency = random_latency(servers.backend, draw);
        path["backward"] = match servers.backend {
            ScenarioBackend::Model | ScenarioBackend::Hosted => {
                json!({"latency": latency, "loss": LossRate::from_ppm(draw.between(0, 9_000))})
            }
            ScenarioBackend::RealServers => json!({"latency": latency}),
        };
    }
    path
}

/// Returns two host selectors that have paths between them.
pub(crate) fn random_path_ends(servers: &GeneratedDeployment, draw: &mut Draw) -> (String, String) {
    let from = match draw.between(0, 7) {
        0 => "all",
        1 => "nodes",
        2 => "clients",
        3 if servers.kind == Topology::Sentinel => draw.one_of(&["sentinel", "sentinel/0"]),
        _ => servers.random_node(draw),
    };
    let to = match draw.between(0, 4) {
        0 => "nodes",
        1 => "all",
        _ => servers.random_node(draw),
    };
    if from == to && servers.nodes.iter().any(|node| node.name == from) {
        // There is no path from a node to itself.
        return ("clients".to_owned(), to.to_owned());
    }
    if servers.kind == Topology::Cluster && draw.once_in(3) {
        return ("bus".to_owned(), "bus".to_owned());
    }
    (from.to_owned(), to.to_owned())
}
