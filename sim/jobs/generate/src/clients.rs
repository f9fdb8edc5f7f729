//! Generates the client groups and workloads of a random scenario.

use rebound_sim::client::presets_of_random_scenarios;
use serde_json::{Map, Value, json};

use crate::ScenarioBackend;
use crate::draw::Draw;
use crate::servers::GeneratedDeployment;
use crate::topology::Topology;

/// Returns one to three groups of one to four clients.
pub(crate) fn random_groups(servers: &GeneratedDeployment, draw: &mut Draw) -> Value {
    let groups = (0..draw.between(1, 3)).map(|index| random_group(index, servers, draw));
    groups.collect()
}

fn random_group(index: u64, servers: &GeneratedDeployment, draw: &mut Draw) -> Value {
    let in_cluster = servers.kind == Topology::Cluster;
    let fitting = presets_of_random_scenarios().iter().filter(|preset| {
        let policy = preset.policy();
        let is_watched = servers.kind == Topology::Sentinel;
        policy.cluster.is_some() == in_cluster && (policy.sentinel.is_none() || is_watched)
    });
    let names: Vec<&str> = fitting.map(|preset| preset.name).collect();
    let mut group = json!({});
    group["name"] = json!(format!("g{index}"));
    group["count"] = json!(draw.between(1, 4));
    group["library"] = json!(draw.one_of(&names));
    if draw.once_in(2) {
        group["start"] = json!(servers.random_node(draw));
    }
    if draw.once_in(5) {
        group["readonly"] = json!(draw.once_in(2));
    }
    if draw.once_in(3) {
        let from = draw.between(0, 300);
        let to = from + draw.between(0, 250);
        group["arrive"] = json!({"from": format!("{from}ms"), "to": format!("{to}ms")});
    }
    group["workload"] = random_workload(servers, draw);
    group
}

/// Returns a client group's workload: its commands, its pace, its keys and its limits.
fn random_workload(servers: &GeneratedDeployment, draw: &mut Draw) -> Value {
    let mut workload = json!({});
    let mut mix = Map::new();
    for _ in 0..draw.between(1, 4) {
        let command = random_command(draw);
        mix.insert(command.to_owned(), json!(draw.between(1, 4)));
    }

    // Commands that need a connection of their own are not pipelined.
    let unpipelined = ["multi", "blpop", "subscribe"];
    let pipelined =
        draw.once_in(4) && !unpipelined.iter().any(|command| mix.contains_key(*command));
    let pipeline = if pipelined { draw.between(2, 4) } else { 1 };

    // A command costs a real server far more than the model, and a higher rate shows nothing new.
    let (every, think) = match servers.backend {
        ScenarioBackend::Hosted => ((50, 250), (50, 250)),
        ScenarioBackend::Model | ScenarioBackend::RealServers => ((5, 60), (2, 60)),
    };
    workload["pace"] = if draw.once_in(4) {
        let max_open = pipeline * draw.between(1, 3);
        json!({"open": {"every": draw.duration_text(every.0, every.1), "max_open": max_open}})
    } else {
        json!({"closed": {"workers": draw.between(1, 3), "think": draw.duration_text(think.0, think.1)}})
    };
    workload["mix"] = Value::Object(mix);

    let tags = draw.between(1, 12);
    workload["keys"] = json!(tags * servers.keys_per_tag);
    // In a cluster the keys of one command share a slot.
    let at_once = match servers.kind {
        Topology::Cluster => servers.keys_per_tag,
        Topology::Standalone | Topology::Sentinel => tags * servers.keys_per_tag,
    };
    workload["mget_keys"] = json!(draw.between(1, at_once.min(5)));
    workload["transaction_size"] = json!(draw.between(1, at_once.min(4)));

    if draw.once_in(4) {
        workload["own_keys"] = json!(true);
    }
    if draw.once_in(2) {
        workload["blpop_timeout"] = json!(draw.duration_text(20, 900));
    }
    workload["pipeline"] = json!(pipeline);
    if draw.once_in(5) {
        workload["connections"] = json!(draw.between(2, 3));
    }
    if draw.once_in(5) {
        workload["commands"] = json!(draw.between(1, 40));
    }
    workload
}

fn random_command(draw: &mut Draw) -> &'static str {
    let known = [
        "get",
        "set",
        "incr",
        "del",
        "mget",
        "multi",
        "blpop",
        "lpush",
        "ping",
        "eval",
        "eval_set",
        "publish",
        "subscribe",
    ];
    draw.one_of(&known)
}
