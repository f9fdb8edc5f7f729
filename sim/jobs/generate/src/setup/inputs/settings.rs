//! The choice of a setting's value, of the nodes that get it, and of the time.

use rebound_sim::real::catalog::ProbedSetting;
use serde_json::json;

use super::DrawableInput;
use crate::draw::Draw;
use crate::setup::DEPLOYMENT_KINDS;
use crate::setup::script::SetupScript;

/// The settings that can stop a deployment from working, or turn a check off. They are drawn rarely,
/// and hold only for a part of the run.
const DISRUPTIVE: [&str; 14] = [
    "cluster-link-sendbuf-limit",
    "cluster-manual-failover-timeout",
    "cluster-node-timeout",
    "cluster-preferred-endpoint-type",
    "cluster-replica-no-failover",
    "hz",
    "import-mode",
    "loglevel",
    "min-replicas-to-write",
    "repl-timeout",
    "replica-announced",
    "replica-ignore-maxmemory",
    "replica-read-only",
    "timeout",
];

/// The settings whose small values would lock out Rebound's own connections or its workload. The
/// module `eviction` sets the memory limits.
const NEVER_DRAWN: [&str; 4] = ["databases", "maxclients", "maxmemory", "maxmemory-clients"];

/// Returns whether a learned `CONFIG SET` of this setting could stop the deployment for good.
pub(super) fn is_unsafe_to_replay(name: &str) -> bool {
    DISRUPTIVE
        .iter()
        .chain(&NEVER_DRAWN)
        .any(|own| own.eq_ignore_ascii_case(&name.replace("slave", "replica")))
}

/// Returns `true` for one random setup in each block of `once_in` setups of one kind. Independent
/// draws would leave some settings out of a short audit.
fn has_turn(name: &str, number: u64, once_in: u64) -> bool {
    let kinds = DEPLOYMENT_KINDS.len() as u64;
    let position = number / kinds % once_in;
    let first_of_block = number - position * kinds;
    Draw::of(first_of_block, &format!("turn of {name}")).between(0, once_in - 1) == position
}

/// Decides whether setup `number` has `setting`, and adds it to the configuration or the timeline.
pub(super) fn maybe_add(
    script: &mut SetupScript<'_>,
    setting: &DrawableInput<ProbedSetting>,
    number: u64,
) {
    let name = setting.name.as_str();
    let definition = &setting.definition;
    let is_disruptive = DISRUPTIVE.contains(&name);
    let is_number = definition.default.parse::<i64>().is_ok();
    // A switch selects other code, whereas a number mostly moves a threshold.
    let once_in = match (setting.is_new, is_disruptive, is_number) {
        (true, ..) => 2,
        (false, false, false) => 4,
        (false, false, true) => 12,
        (false, true, _) => 40,
    };
    let is_idle = name.starts_with("cluster-") && !script.is_cluster();
    if !has_turn(name, number, once_in) || is_idle || NEVER_DRAWN.contains(&name) {
        return;
    }

    let value = script.draw.entry(&definition.values);
    let change = |value: &str| json!(["CONFIG", "SET", name, value]);
    let configured = script.setting(name);
    if setting.is_new {
        // The baseline lacks this value and would not start with it, so it is sent at run time.
        script.builds_may_differ = true;
        script.rewind();
        // The rewrite makes the value survive restarts.
        script.send_to_all(&json!([change(value), "CONFIG REWRITE"]));
    } else if is_disruptive && definition.is_mutable {
        // A disruptive value applies only for a moment, and is then restored.
        let nodes = if script.draw.once_in(2) {
            script.node_names()
        } else {
            vec![script.random_node()]
        };
        let restored = configured
            .as_deref()
            .map_or(definition.default.clone(), |text| {
                in_server_units(name, text)
            });
        script.jump_to_random_time();
        for value in [value, &restored] {
            for node in &nodes {
                script.send(node, json!([change(value)]));
            }
            script.wait(100, 900);
        }
    } else if definition.is_mutable && script.draw.once_in(10) {
        let node = script.random_node();
        script.jump_to_random_time();
        script.send(&node, json!([change(value)]));
    } else if configured.is_none() && script.draw.once_in(3) {
        script.set_on_some_nodes(name, value);
    } else if configured.is_none() {
        script.set_unmodelled(name, value);
    }
}

/// Converts a duration in a scenario's `config` to the number that `CONFIG SET` takes.
fn in_server_units(name: &str, value: &str) -> String {
    let nanos_per_unit = if name.starts_with("cluster-") {
        1_000_000
    } else {
        1_000_000_000
    };
    rebound_engine::Duration::parse(value).map_or(value.to_owned(), |span| {
        (span.as_nanos() / nanos_per_unit).to_string()
    })
}
