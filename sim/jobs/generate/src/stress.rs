//! Rare conditions, such as simultaneous resyncs, added to random scenarios for real servers.

use rebound_sim::valkey::{Behaviour, HASH_SLOTS, Parameter};
use serde_json::{Value, json};

use crate::draw::Draw;

/// An edit of a scenario. It returns `false`, and changes nothing, if it does not apply.
type StressCondition = fn(&mut Value, &mut Draw) -> bool;

/// The stresses by name. Each has its own random stream, and is named in the `description`.
pub(crate) const STRESSES: [(&str, StressCondition); 7] = [
    ("slow snapshots", slow_snapshots),
    ("simultaneous resyncs", simultaneous_resyncs),
    ("required replicas", required_replicas),
    ("a shard without slots", shard_without_slots),
    ("mixed versions", mixed_versions),
    ("repeated outages", repeated_outages),
    ("a quiet period", quiet_period),
];

/// The releases that single nodes run.
const RELEASES: [&str; 5] = ["7.0.15", "8.0.1", "8.1.1", "9.0.3", "9.1.0"];

/// Adds each stress to one scenario in five.
pub(crate) fn add(scenario: &mut Value, seed: u64) {
    let mut added = Vec::new();
    for (name, edit) in STRESSES {
        let draw = &mut Draw::of(seed, name);
        if draw.once_in(5) && edit(scenario, draw) {
            added.push(name);
        }
    }
    // A real server cannot be made to load slowly from its socket.
    if sets_parameter(scenario, Parameter::ReplDisklessLoad) {
        scenario["config"]["snapshot-load"] = json!("0ms");
    }
    if !added.is_empty() {
        scenario["description"] = json!(format!("With {}.", added.join(", ")));
    }
}

/// Returns whether `parameter` is set for all nodes, for one node, or by a `CONFIG SET` step.
fn sets_parameter(scenario: &Value, parameter: Parameter) -> bool {
    let name = parameter.name();
    let configures = |owner: &Value| owner["config"].get(name).is_some();
    let is_config_set = |command: &str| command.split(' ').take(3).eq(["CONFIG", "SET", name]);
    let mut nodes = scenario["nodes"].as_array().into_iter().flatten();
    let steps = scenario["timeline"].as_array().into_iter().flatten();
    let commands = steps.filter_map(|step| step["do"]["command"]["run"].as_array());
    configures(scenario)
        || nodes.any(configures)
        || (commands.flatten().filter_map(Value::as_str)).any(is_config_set)
}

/// Returns the names of the replicas, or of the primaries.
fn node_names(scenario: &Value, replicas: bool) -> Vec<Value> {
    let all = scenario["nodes"].as_array().into_iter().flatten();
    let chosen = all.filter(|node| node.get("replica_of").is_some() == replicas);
    chosen.map(|node| node["name"].clone()).collect()
}

/// Returns a duration that the generator has written, in milliseconds.
fn parse_millis(duration: &Value) -> u64 {
    let digits = duration.as_str().and_then(|text| text.strip_suffix("ms"));
    digits.and_then(|digits| digits.parse().ok()).unwrap_or(0)
}

/// Lengthens the run by `by` milliseconds, and returns the time at which the addition starts.
fn lengthen_run(scenario: &mut Value, by: u64) -> u64 {
    let phases = &mut scenario["phases"];
    let start = parse_millis(&phases["faults_until"]);
    for phase in ["faults_until", "load_until"] {
        phases[phase] = json!(format!("{}ms", parse_millis(&phases[phase]) + by));
    }
    start
}

pub(crate) fn push_step(scenario: &mut Value, at: u64, action: Value) {
    let mut step = json!({"at": format!("{at}ms"), "may_fail": true});
    step["do"] = action;
    if let Some(timeline) = scenario["timeline"].as_array_mut() {
        timeline.push(step);
    }
}

/// Restarts `nodes` without their data, so that they or their replicas need a full resync. The
/// restarts are far enough apart that one replica can arrive during another's snapshot.
fn restart_empty(scenario: &mut Value, nodes: &[Value], draw: &mut Draw) {
    scenario["config"]["persistence"] = json!("none");
    let start = lengthen_run(scenario, 6_000);
    for node in nodes {
        let crash = json!({"crash": {"node": node, "restart_after": draw.duration_text(1, 1_000)}});
        push_step(scenario, start + draw.millis(0, 1_500), crash);
    }
}

fn slow_snapshots(scenario: &mut Value, draw: &mut Draw) -> bool {
    let replicas = node_names(scenario, true);
    if replicas.is_empty() {
        return false;
    }
    scenario["config"]["snapshot-save"] = json!(draw.duration_text(500, 4_000));
    scenario["config"]["snapshot-load"] = json!(draw.duration_text(0, 3_000));
    let config = &mut scenario["config"];
    if draw.once_in(3) {
        config["repl-diskless-sync"] = json!(false);
    }
    if draw.once_in(4) {
        config["repl-diskless-load"] = json!(draw.one_of(&["on-empty-db", "swapdb"]));
    }
    if draw.once_in(4) {
        config["repl-timeout"] = json!("2s");
        config["repl-ping-replica-period"] = json!(1);
    }
    let replica = draw.entry(&replicas).clone();
    restart_empty(scenario, &[replica], draw);
    true
}

fn simultaneous_resyncs(scenario: &mut Value, draw: &mut Draw) -> bool {
    let replicas = node_names(scenario, true);
    if replicas.len() < 2 {
        return false;
    }
    let mut restarted = node_names(scenario, draw.once_in(2));
    restarted.truncate(4);
    if draw.once_in(2) {
        scenario["config"]["snapshot-save"] = json!(draw.duration_text(500, 2_000));
    }
    if draw.once_in(4) {
        scenario["config"]["repl-diskless-sync-max-replicas"] = json!(2);
    }
    restart_empty(scenario, &restarted, draw);
    true
}

fn required_replicas(scenario: &mut Value, draw: &mut Draw) -> bool {
    let config = &mut scenario["config"];
    config["min-replicas-to-write"] = json!(draw.entry(&[1, 1, 2]));
    config["min-replicas-max-lag"] = json!(format!("{}s", draw.between(0, 3)));
    true
}

/// Splits the slots among all primaries but the last, and stops a primary for longer than the node
/// timeout.
fn shard_without_slots(scenario: &mut Value, draw: &mut Draw) -> bool {
    let owners = node_names(scenario, false).len() - 1;
    if scenario.get("cluster").is_none() || owners == 0 {
        return false;
    }
    let first_slot = |owner: usize| usize::from(HASH_SLOTS) * owner / owners;
    // The primaries of a cluster come first.
    for owner in 0..owners {
        let range = format!("{}-{}", first_slot(owner), first_slot(owner + 1) - 1);
        scenario["nodes"][owner]["slots"] = json!([range]);
    }
    let node = node_names(scenario, false).swap_remove(*draw.entry(&[0, owners]));
    let start = lengthen_run(scenario, 6_000);
    let pause = json!({"pause": {"node": node, "lasts": draw.duration_text(2_000, 5_900)}});
    push_step(scenario, start, pause);
    true
}

/// Gives one replica another release, as in a rolling upgrade.
fn mixed_versions(scenario: &mut Value, draw: &mut Draw) -> bool {
    let all = scenario["nodes"].as_array_mut().into_iter().flatten();
    let mut replicas: Vec<&mut Value> = all
        .filter(|node| node.get("replica_of").is_some())
        .collect();
    let version = Behaviour::of_server(draw.one_of(&RELEASES));
    let Some(version) = version else {
        return false;
    };
    let Some(last) = replicas.len().checked_sub(1) else {
        return false;
    };

    replicas[draw.between(0, last as u64) as usize]["version"] = json!(version.name);
    true
}

/// Gives one node the same outage several times, so that state left by one affects the next.
fn repeated_outages(scenario: &mut Value, draw: &mut Draw) -> bool {
    let all = [node_names(scenario, false), node_names(scenario, true)].concat();
    let node = draw.entry(&all);
    let lasts = draw.millis(300, 3_000);
    let times = draw.between(2, 4);
    let period = lasts + draw.millis(500, 3_000);
    let lasts = format!("{lasts}ms");
    let action = match draw.between(0, 2) {
        0 => json!({"pause": {"node": node, "lasts": lasts}}),
        1 => json!({"crash": {"node": node, "restart_after": lasts}}),
        _ => json!({"cut": {"from": "all", "to": node, "both_ways": true, "lasts": lasts}}),
    };

    let start = lengthen_run(scenario, times * period);
    for time in 0..times {
        push_step(scenario, start + time * period, action.clone());
    }
    true
}

/// Lets the clients finish early, and disturbs a primary after the links have long been idle.
fn quiet_period(scenario: &mut Value, draw: &mut Draw) -> bool {
    for group in scenario["clients"].as_array_mut().into_iter().flatten() {
        group["workload"]["commands"] = json!(draw.between(1, 40));
    }
    // Beyond the default `repl-timeout`. Gossip makes so long a run of a real cluster slow.
    let longest = if scenario.get("cluster").is_some() {
        20_000
    } else {
        70_000
    };
    let quiet = draw.millis(12_000, longest);
    let start = lengthen_run(scenario, quiet + 3_000) + quiet;
    let node = node_names(scenario, false).swap_remove(0);
    let pause = json!({"pause": {"node": node, "lasts": draw.duration_text(500, 2_900)}});
    push_step(scenario, start, pause);
    true
}
