//! Memory limits under which a node evicts keys or clients.

use serde_json::json;

use super::script::SetupScript;

/// Adds each kind of limit to one setup in ten.
pub(super) fn maybe_add(script: &mut SetupScript<'_>) {
    if script.draw.once_in(10) {
        let policies = [
            "allkeys-lru",
            "allkeys-lfu",
            "allkeys-random",
            "volatile-lru",
            "volatile-ttl",
            "noeviction",
        ];
        let policy = script.draw.one_of(&policies);
        script.set_unmodelled("maxmemory-policy", policy);
        tighten(script, "maxmemory", &["4mb", "2mb", "1mb"]);
    }
    if script.draw.once_in(10) && script.release >= (7, 0) {
        tighten(script, "maxmemory-clients", &["1mb", "256kb", "128kb"]);
    }
}

/// Lowers a limit step by step, and then lifts it. The memory that a node needs depends on the build,
/// so no single value would do.
fn tighten(script: &mut SetupScript<'_>, setting: &str, limits: &[&str]) {
    script.builds_may_differ = true;
    let node = script.draw.one_of(&["a", "a", "b"]);
    script.jump_to_random_time();
    for limit in limits.iter().chain(&["0"]) {
        script.send(node, json!([format!("CONFIG SET {setting} {limit}")]));
        script.wait(100, 330);
    }
}
