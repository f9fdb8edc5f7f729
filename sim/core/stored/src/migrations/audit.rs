//! The audit checkpoints of release `69a27bf`, whose keys name a hazard by its heading.

use serde_json::Value;

/// The model version of that release.
pub(super) const MODEL_WITH_HEADINGS: &str = "11";

/// The headings as that release wrote them, each with its hazard's identifier.
pub const RELEASED_HEADINGS: &[(&str, &str)] = &[
    (
        "A reset replica gets its keys back from the AOF",
        "cluster-reset-keeps-aof",
    ),
    (
        "`COPY` of an expired hash can crash the primary",
        "copy-expired-hash",
    ),
    (
        "A chained replica writes to the wrong database",
        "dual-channel-chained-database",
    ),
    (
        "Reports about an old primary count against its successor",
        "sentinel-inherited-reports",
    ),
    (
        "A dual-channel resync leaves writes out of the AOF",
        "dual-channel-aof-gap",
    ),
    (
        "A primary sends its vote before it saves it",
        "cluster-vote-before-save",
    ),
    (
        "A replayed `CLUSTER SETSLOT` fails on the former primary",
        "cluster-setslot-replayed",
    ),
    (
        "One Sentinel can replace a healthy primary",
        "sentinel-stale-reports",
    ),
    (
        "One restarted primary can fail over a healthy primary",
        "cluster-restarted-primary-fails-peer",
    ),
    (
        "`CLUSTER SETSLOT` in a transaction crashes the primary",
        "cluster-setslot-in-transaction",
    ),
    (
        "A failed slot import crashes a paused primary",
        "cluster-import-ends-while-paused",
    ),
    (
        "Late packets send a third node into an endless loop",
        "cluster-replica-cycle",
    ),
    (
        "A split migration request corrupts the replication stream",
        "cluster-import-split-request",
    ),
    (
        "Failing over to a primary's first replica loses all keys",
        "cluster-failover-before-first-sync",
    ),
    (
        "A retried `CLUSTER FAILOVER` loses acknowledged writes",
        "cluster-retry-stale-offset",
    ),
    (
        "Two manual failovers in one shard lose acknowledged writes",
        "cluster-sibling-failovers",
    ),
];

/// Gives the symptoms in a checkpoint's `content` their current keys.
pub(super) fn replace_headings(content: &mut Value) {
    if let Some(Value::Object(symptoms)) = content.pointer_mut("/tally/symptoms") {
        let stored = std::mem::take(symptoms).into_iter();
        symptoms.extend(stored.map(|(key, tally)| (current_key(key), tally)));
    }
}

fn current_key(key: String) -> String {
    let replace = |(heading, id): &(&str, &str)| Some(key.strip_suffix(heading)?.to_owned() + id);
    RELEASED_HEADINGS.iter().find_map(replace).unwrap_or(key)
}
