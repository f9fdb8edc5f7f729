//! Scripts for every kind of deployment, which interrupt a recovery.

use serde_json::json;

use super::script::SetupScript;

/// Returns a direct replica of the primary `a`.
fn replica(script: &SetupScript<'_>) -> &'static str {
    if script.is_cluster() { "a2" } else { "b" }
}

/// A replica restarts without its data, and its full resync fails while the snapshot is under way.
pub(super) fn add_failing_transfer(script: &mut SetupScript<'_>) {
    let replica = replica(script);
    script.set("repl-diskless-sync-delay", json!("0s"));
    script.set("snapshot-save", json!("1s"));
    script.set("snapshot-load", json!("300ms"));
    script.set_persistence_of(replica, "none");
    script.add_action(json!({"crash": {"node": replica, "restart_after": "10ms"}}));
    for _ in 0..2 {
        script.wait(400, 1_600);
        interrupt_transfer(script, "a", replica);
    }
}

/// Adds a fault that ends a transfer of data from `source` to `target`.
pub(super) fn interrupt_transfer(script: &mut SetupScript<'_>, source: &str, target: &str) {
    let either = script.draw.one_of(&[source, target]);
    match script.draw.between(0, 4) {
        0 | 1 => {
            script.add_action(json!({"reset": {"from": target, "to": source, "both_ways": true}}))
        }
        2 => script.kill(either, 10, 300),
        3 => script.add_action(json!({"fill_disk": {"node": either, "lasts": "1s"}})),
        _ => {
            script.add_action(json!({"terminate": {"node": either, "grace": "1s"}}));
            script.restart_once_stopped(either);
        }
    }
}

/// One node stops again and again, so each start loads the files that the last one has left.
pub(super) fn add_repeated_restarts(script: &mut SetupScript<'_>) {
    let node = script.draw.one_of(&["a", replica(script)]);
    if !script.draw.once_in(3) {
        script.reset_setting("persistence");
        script.set("appendonly", json!(true));
    }
    for _ in 0..6 {
        if script.draw.once_in(4) {
            let command = script
                .draw
                .one_of(&["BGSAVE", "BGREWRITEAOF", "CONFIG REWRITE"]);
            script.send(node, json!([command]));
            script.wait(1, 40);
        }
        if script.draw.once_in(4) {
            script.add_action(json!({"terminate": {"node": node, "grace": "200ms"}}));
            script.restart_once_stopped(node);
        } else {
            script.kill(node, 10, 50);
        }
        script.wait(300, 800);
    }
}
