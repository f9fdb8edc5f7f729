//! The random settings and latencies of a setup.

use serde_json::{Value, json};

use super::ValkeyRelease;
use crate::draw::Draw;

/// Settings of which a setup has all or none.
struct SettingGroup {
    /// One setup in this many has the group.
    once_in: u64,
    since: ValkeyRelease,
    /// The scenario's field that takes them: `config`, or `server_config` if the model lacks them.
    field: &'static str,
    settings: &'static [(&'static str, &'static str)],
}

const fn modelled_group(once_in: u64, settings: &'static [(&str, &str)]) -> SettingGroup {
    SettingGroup {
        once_in,
        since: (0, 0),
        field: "config",
        settings,
    }
}

const fn real_only_group(once_in: u64, settings: &'static [(&str, &str)]) -> SettingGroup {
    SettingGroup {
        field: "server_config",
        ..modelled_group(once_in, settings)
    }
}

/// A later group overrides an earlier one.
const GROUPS: &[SettingGroup] = &[
    modelled_group(1, &[("repl-diskless-sync-delay", "0s")]),
    modelled_group(8, &[("repl-diskless-sync-delay", "1s")]),
    modelled_group(3, &[("repl-diskless-sync", "no")]),
    modelled_group(4, &[("repl-diskless-load", "swapdb")]),
    modelled_group(8, &[("repl-diskless-load", "on-empty-db")]),
    SettingGroup {
        since: (8, 0),
        ..modelled_group(3, &[("dual-channel-replication-enabled", "yes")])
    },
    modelled_group(3, &[("repl-backlog-size", "16kb")]),
    modelled_group(
        3,
        &[("repl-timeout", "3s"), ("repl-ping-replica-period", "1")],
    ),
    modelled_group(8, &[("client-output-buffer-limit", "replica 64kb 0 0")]),
    modelled_group(
        10,
        &[
            ("min-replicas-to-write", "1"),
            ("min-replicas-max-lag", "2s"),
        ],
    ),
    modelled_group(8, &[("requirepass", "yes"), ("primaryauth", "yes")]),
    modelled_group(6, &[("save", "1 20")]),
    real_only_group(3, &[("aof-use-rdb-preamble", "no")]),
    real_only_group(
        3,
        &[
            ("auto-aof-rewrite-min-size", "16kb"),
            ("auto-aof-rewrite-percentage", "200"),
        ],
    ),
    // With these limits, a few elements reach the general encodings.
    real_only_group(
        2,
        &[
            ("hash-max-ziplist-entries", "2"),
            ("zset-max-ziplist-entries", "2"),
            ("set-max-intset-entries", "2"),
            ("list-max-ziplist-size", "2"),
            ("stream-node-max-entries", "2"),
        ],
    ),
    real_only_group(
        4,
        &[
            ("lazyfree-lazy-expire", "no"),
            ("lazyfree-lazy-user-del", "no"),
            ("replica-lazy-flush", "no"),
        ],
    ),
];

/// Adds settings for replication, persistence, encodings and the speed of commands.
pub(super) fn add(scenario: &mut Value, release: ValkeyRelease, draw: &mut Draw) {
    for group in GROUPS {
        // The draw comes first, so that a setup differs between releases only where it must.
        if draw.once_in(group.once_in) && release >= group.since {
            for (name, value) in group.settings {
                scenario[group.field][*name] = json!(value);
            }
        }
    }
    let config = &mut scenario["config"];
    match draw.between(0, 5) {
        0 | 1 => config["persistence"] = json!("everything"),
        2 => config["appendonly"] = json!(true),
        3 => config["persistence"] = json!("none"),
        _ => {}
    }
    if draw.once_in(4) {
        for node in scenario["nodes"].as_array_mut().into_iter().flatten() {
            if draw.once_in(2) {
                node["config"]["persistence"] = json!(draw.one_of(&["everything", "none"]));
            }
        }
    }
    if draw.once_in(5) {
        scenario["clock_step"] = json!(draw.one_of(&["10us", "50us", "200us"]));
    }
}

/// Removes a node's `persistence: everything` if all nodes have `appendonly`, because a scenario
/// cannot have both. A script may turn `appendonly` on, so this runs last.
pub(super) fn reconcile_persistence(scenario: &mut Value) {
    if scenario["config"]["appendonly"] != true {
        return;
    }
    for node in scenario["nodes"].as_array_mut().into_iter().flatten() {
        if let Some(config) = node.get_mut("config").and_then(Value::as_object_mut) {
            config.retain(|name, value| name != "persistence" || value != "everything");
        }
    }
}

/// Gives most replicas a slow replication link, each with its own latency, so that their offsets
/// differ from their primary's and from each other's.
pub(super) fn delay_replicas(scenario: &mut Value, draw: &mut Draw) {
    let nodes = scenario["nodes"].as_array().into_iter().flatten();
    let mut paths = Vec::new();
    for node in nodes.filter(|node| node.get("replica_of").is_some()) {
        let latency = draw.duration_text(2, 90);
        if !draw.once_in(3) {
            paths.push(json!({"from": node["name"], "to": node["replica_of"], "latency": latency}));
        }
    }
    if scenario.get("cluster").is_some() {
        // A node's name includes its bus port, and the bus must be able to overtake the stream.
        paths.push(json!({"from": "bus", "to": "bus", "latency": "200us"}));
    }
    scenario["network"] = json!({"paths": paths});
}
