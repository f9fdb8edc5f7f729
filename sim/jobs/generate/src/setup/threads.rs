//! I/O threads, and the large data of the deployments that use them.

use serde_json::json;

use super::script::SetupScript;

/// Adds I/O threads to one setup in three. Rebound cannot schedule those of releases before 9.1.
pub(super) fn maybe_add(script: &mut SetupScript<'_>, script_name: &str) {
    if script.release < (9, 1) || !script.draw.once_in(3) {
        return;
    }
    let count = script.draw.one_of(&["2", "3"]);
    script.set_unmodelled("io-threads", count);
    // A transfer of large data takes many writes, between which the threads can act.
    let transfers_data = ["migration", "sync", "transfer"]
        .iter()
        .any(|word| script_name.contains(word));
    if transfers_data || script.draw.once_in(3) {
        // One such value would exceed a small output buffer.
        script.reset_setting("client-output-buffer-limit");
        script.set("value-size", json!("100kb"));
        script.set("snapshot-save", json!("2s"));
    }
}
