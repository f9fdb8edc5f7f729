//! Checks that the replies describe one deployment, by their roles and replication IDs.

use itertools::Itertools;
use rebound_formats::info::member;

use super::ImportedNode;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::files::InfoOutput;
use crate::notes::ImportNotes;

/// The values of `INFO` with which a server may refuse writes, or a Sentinel starts no failover.
const FAULTS: [(&str, &str); 9] = [
    ("paused_actions", "write"),
    ("paused_actions", "all"),
    ("loading", "1"),
    ("async_loading", "1"),
    ("master_failover_state", "waiting-for-sync"),
    ("master_failover_state", "failover-in-progress"),
    ("aof_last_write_status", "err"),
    ("rdb_last_bgsave_status", "err"),
    ("sentinel_tilt", "1"),
];
/// The default of `min-replicas-max-lag`, in seconds. A healthy replica acknowledges every second.
const MAX_LAG: u64 = 10;

/// Returns the limits at which a process refuses writes or connections. A drill starts with almost
/// no data and only its own clients, so it would not reach them.
fn exhausted_limits(info: &InfoOutput) -> Vec<&'static str> {
    let number = |name: &str| info.number(name).unwrap_or(0);
    let limit = |name: &str| info.number(name).filter(|limit| *limit > 0);

    // The usage of a full server varies around the limit with its clients' buffers, so 99% is full.
    let memory = number("used_memory").saturating_sub(number("mem_not_counted_for_evict"));
    // A `volatile-*` policy evicts only keys with a TTL, and acts like `noeviction` without any.
    let policy = info.get("maxmemory_policy").unwrap_or_default();
    let mut expiring = info
        .list("db")
        .filter_map(|database| member(database, "expires"));
    let can_evict = policy.starts_with("allkeys-")
        || (policy.starts_with("volatile-") && expiring.any(|count| count != "0"));
    let is_full = limit("maxmemory").is_some_and(|limit| memory >= limit - limit / 100);
    let lacks_memory = is_full && !can_evict;

    // Replicas and the cluster bus count towards `maxclients`, but not as `connected_clients`.
    let counts = [
        "connected_clients",
        "connected_slaves",
        "cluster_connections",
    ]
    .map(number);
    let connections = counts.into_iter().fold(0, u64::saturating_add);
    let lacks_slots = limit("maxclients").is_some_and(|limit| connections >= limit);

    let limits = [
        lacks_memory.then_some("maxmemory"),
        lacks_slots.then_some("maxclients"),
    ];
    limits.into_iter().flatten().collect()
}

/// Returns each field of `info` that shows a fault, with its value. Of a Sentinel's primaries, only
/// `service` counts.
fn shown_faults<'i>(info: &'i InfoOutput, service: &str) -> Vec<(&'static str, &'i str)> {
    let mut faults = FAULTS.to_vec();
    faults.retain(|(field, value)| info.get(field) == Some(*value));

    // Only a server that is shutting down, and has paused writes for that, has this field.
    let shutdown = "shutdown_in_milliseconds";
    if let Some(remaining) = info.get(shutdown) {
        faults.push((shutdown, remaining));
    }

    for replica in info.list("slave") {
        if let Some(state) = member(replica, "state")
            && state != "online"
        {
            faults.push(("state", state));
        }
        if let Some(lag) = member(replica, "lag")
            && lag.parse::<u64>().is_ok_and(|seconds| seconds > MAX_LAG)
        {
            faults.push(("lag", lag));
        }
    }

    for primary in info.list("master") {
        if member(primary, "name") == Some(service)
            && let Some(status) = member(primary, "status")
            && status != "ok"
        {
            faults.push(("status", status));
        }
    }
    faults
}

/// Notes an unknown for each fault that `INFO` shows, because a drill starts with healthy processes.
pub(crate) fn check_health(deployment: &ImportedDeployment, notes: &mut ImportNotes) {
    for info in deployment
        .server_infos
        .iter()
        .chain(&deployment.sentinel_infos)
    {
        for limit in exhausted_limits(info) {
            if !notes.is_ignored(limit) {
                notes.unknown(format!(
                    "The INFO of {} shows that it has reached {limit}, but a drill starts below \
                     that limit. Raise it and ask again, or pass --ignore {limit}.",
                    info.server().unwrap_or("a process")
                ));
            }
        }

        for (field, value) in shown_faults(info, &deployment.service.name) {
            if !notes.is_ignored(field) {
                notes.unknown(format!(
                    "The INFO of {} shows {field} {value}, but a drill starts healthy and in sync. \
                     Ask again once that has ended, or pass --ignore {field}.",
                    info.server().unwrap_or("a process")
                ));
            }
        }
    }
}

/// Notes an unknown if the drill could promote a replica that Sentinel would not. A reply is matched
/// to its node by address, which fails with a tunnel, a manifest or no prompt.
pub(crate) fn check_priorities(
    nodes: &[ImportedNode],
    inputs: &ImportedDeployment,
    notes: &mut ImportNotes,
) {
    const NAME: &str = "replica-priority";
    let is_zero = |settings: &ImportedSettings| {
        let priority = settings.config.get(NAME);
        priority.is_some_and(|value| *value == 0 || *value == "0")
    };

    // Count the replicas with priority 0 in their own `INFO`, in Sentinel's list, and in the drill.
    let linked = inputs.server_infos.iter().filter(|info| !is_unlinked(info));
    let in_info = linked
        .filter(|info| info.get("slave_priority") == Some("0"))
        .count();
    let listed = inputs.service.replica_settings.iter();
    let listed = listed
        .filter(|(_, settings)| is_zero(settings))
        .map(|(name, _)| name)
        .unique()
        .count();
    let applied = nodes.iter().filter(|node| is_zero(&node.settings)).count();

    if applied < in_info.max(listed) && !notes.is_ignored(NAME) {
        notes.unknown(format!(
            "A reply shows {NAME} 0, but the drill may promote that replica. Add the setting to \
             its file, or pass --ignore {NAME}."
        ));
    }
}

fn is_unlinked(info: &InfoOutput) -> bool {
    info.get("master_link_status") == Some("down")
}

/// Notes an unknown for each server whose own `INFO` contradicts its place among the `nodes`.
pub fn check(
    nodes: &[ImportedNode],
    infos: &[InfoOutput],
    is_cluster: bool,
    notes: &mut ImportNotes,
) {
    let mut report = |fact: String| {
        notes.unknown(format!(
            "The replies do not describe one settled deployment: {fact}. Check the announced \
             addresses and any tunnel, or ask again once replication works."
        ));
    };

    let info_of = |name: &str| infos.iter().find(|info| info.server() == Some(name));
    let history_of = |name: &str| info_of(name)?.get("master_replid");
    // A manifest has the roles from before any failover, so a reply may rightly contradict them.
    for node in nodes
        .iter()
        .filter(|node| is_cluster || node.settings.container.is_none())
    {
        let name = &node.name;
        let Some(info) = info_of(name) else {
            continue;
        };
        let has_other_history = |primary| {
            history_of(name)
                .zip(history_of(primary))
                .is_some_and(|(history, other)| history != other)
        };
        match (node.replica_of.as_deref(), info.get("role")) {
            (None, Some("slave")) => {
                report(format!("the primary {name} says that it is a replica"))
            }
            (Some(primary), role)
                if role == Some("master") || is_unlinked(info) || has_other_history(primary) =>
            {
                return report(format!("{name} does not replicate {primary}"));
            }
            _ => {}
        }
    }

    // Outside a cluster, all servers share one primary and its replication ID.
    let linked = infos
        .iter()
        .filter(|info| !is_cluster && !is_unlinked(info));
    let primaries = linked.clone().filter(|info| info.is_primary());
    let mut names = primaries.filter_map(InfoOutput::server).unique();
    if names.clone().count() > 1 {
        report(format!("{} are primaries", names.join(" and ")));
    } else if nodes[0].settings.container.is_some() && infos.iter().any(is_unlinked) {
        report("a replica has no link to its primary".to_owned());
    } else if !linked
        .filter_map(|info| info.get("master_replid"))
        .all_equal()
    {
        report("the servers have different replication IDs".to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::InputPlace;

    #[test]
    fn a_server_that_is_full_or_in_transition_is_not_healthy() {
        for (fields, is_healthy) in [
            ("loading:0 master_failover_state:no-failover", true),
            ("loading:1", false),
            ("paused_actions:none", true),
            ("paused_actions:write", false),
            ("shutdown_in_milliseconds:9000", false),
            ("maxmemory:1000", false),
            (
                "maxmemory:1000 maxmemory_policy:volatile-lru db0:keys=9,expires=0",
                false,
            ),
            (
                "maxmemory:1000 maxmemory_policy:volatile-lru db0:keys=9,expires=5",
                true,
            ),
            ("master_failover_state:waiting-for-sync", false),
            ("maxmemory:1000 maxmemory_policy:noeviction", false),
            ("maxmemory:1000 maxmemory_policy:allkeys-lru", true),
            ("maxmemory:0 maxmemory_policy:noeviction", true),
            (
                "maxmemory:900 maxmemory_policy:noeviction mem_not_counted_for_evict:200",
                true,
            ),
            ("maxclients:10 connected_clients:8", true),
            (
                "maxclients:10 connected_clients:8 connected_slaves:2",
                false,
            ),
        ] {
            let text = format!("used_memory:995 {fields}").replace(' ', "\n");
            let info = InfoOutput::parse(&InputPlace::default().with_lines(&text)).unwrap();
            let mut deployment = ImportedDeployment::default();
            deployment.server_infos.push(info);
            let mut notes = ImportNotes::default();
            check_health(&deployment, &mut notes);
            assert_eq!(notes.unknowns.is_empty(), is_healthy, "{fields}");
        }
    }
}
