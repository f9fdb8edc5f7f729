//! Circumstances that any script can meet: a missing replica, a retried command and a further failover.

use serde_json::Value;

use super::script::SetupScript;

/// Adds each circumstance to some setups.
pub(super) fn maybe_add(script: &mut SetupScript<'_>) {
    if script.draw.once_in(3) {
        stop_replica(script);
    } else if script.is_cluster() && script.draw.once_in(2) {
        remove_unused_replica(script, "a3");
    }
    if script.draw.once_in(4) {
        repeat_command(script);
    }
    if script.is_cluster() && script.draw.once_in(3) {
        fail_second_shard(script);
    }
}

/// Stops a replica for most of the script, but not the one that most scripts promote.
fn stop_replica(script: &mut SetupScript<'_>) {
    let replica = if script.is_cluster() {
        script.draw.one_of(&["a3", "a3", "b2"])
    } else {
        "c"
    };
    script.rewind();
    script.wait(100, 600);
    script.kill(replica, 4_000, 5_300);
}

/// Removes a replica that no step names, so that its sibling has no replica after a failover.
fn remove_unused_replica(script: &mut SetupScript<'_>, name: &str) {
    if script.scenario["timeline"].to_string().contains(name) {
        return;
    }
    for (pointer, field) in [("/nodes", "name"), ("/network/paths", "from")] {
        if let Some(Value::Array(entries)) = script.scenario.pointer_mut(pointer) {
            entries.retain(|entry| entry[field] != name);
        }
    }
}

/// Stops the primary `b` until it has been replaced. Most scripts have no election, which is where
/// a replica's wrong state shows.
fn fail_second_shard(script: &mut SetupScript<'_>) {
    script.rewind();
    script.wait(2_000, 3_300);
    script.kill("b", 3_400, 3_600);
}

fn repeat_command(script: &mut SetupScript<'_>) {
    let steps: Vec<_> = script
        .timed_actions()
        .into_iter()
        .filter(|(_, action)| action.get("command").is_some())
        .map(|(at, action)| (at, action.clone()))
        .collect();
    if !steps.is_empty() {
        let (at, action) = script.draw.entry(&steps);
        let later = at + script.draw.between(1, 1_500);
        script.jump_to(later);
        script.add_action(action.clone());
    }
}
