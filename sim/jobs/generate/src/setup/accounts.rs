//! ACL users in place of the default user.

use serde_json::json;

use super::script::SetupScript;

/// Restricts the default user in one setup of four, and gives replicas and Sentinels their own.
pub(super) fn maybe_add(script: &mut SetupScript<'_>) {
    if !script.draw.once_in(4) || script.setting("requirepass").is_some() {
        return;
    }
    let default = script.draw.one_of(&[
        "default off -@all",
        "default on nopass ~public:* +@read +@connection",
    ]);
    // A slot migration sends its keys as commands of the replication user.
    let replication = if script.is_cluster() || script.draw.once_in(2) {
        "replication on >secret ~* &* +@all"
    } else {
        "replication on >secret +psync +sync +replconf +ping"
    };
    script.scenario["server_config"]["user"] =
        json!([default, replication, "watcher on >secret &* +@all"]);
    script.set_unmodelled("masteruser", "replication");
    script.set_unmodelled("masterauth", "secret");
    if script.has_sentinels() {
        script.scenario["sentinel"]["server_config"] = json!({
            "sentinel auth-user": "mymaster watcher",
            "sentinel auth-pass": "mymaster secret",
        });
    }
}
