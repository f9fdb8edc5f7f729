//! Circumstances that any script can meet: a replica that is down, and an operator who retries.

use super::script::SetupScript;

/// Adds a missing replica to one setup in three, and a repeated command to one in four.
pub(super) fn maybe_add(script: &mut SetupScript<'_>) {
    if script.draw.once_in(3) {
        stop_replica(script);
    }
    if script.draw.once_in(4) {
        repeat_command(script);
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
