//! Migration of the checkpoints of `69a27bf`, whose keys name a hazard by its heading.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer};

/// The headings as that release wrote them, each with its hazard's identifier.
const RELEASED_HEADINGS: &[(&str, &str)] = &[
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

/// Reads a map by symptom, and gives it the current keys.
pub(super) fn deserialize<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<BTreeMap<String, T>, D::Error> {
    let stored = BTreeMap::<String, T>::deserialize(deserializer)?;
    Ok(stored
        .into_iter()
        .map(|(key, value)| (migrate(key), value))
        .collect())
}

fn migrate(key: String) -> String {
    let replace = |(heading, id): &(&str, &str)| Some(key.strip_suffix(heading)?.to_owned() + id);
    RELEASED_HEADINGS.iter().find_map(replace).unwrap_or(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::hazards::KNOWN_HAZARDS;

    #[test]
    fn each_released_heading_leads_to_exactly_one_hazard() {
        for (heading, id) in RELEASED_HEADINGS {
            let hazards = KNOWN_HAZARDS.iter().filter(|hazard| hazard.id == *id);
            assert_eq!(hazards.count(), 1, "{heading}");
        }
    }
}
