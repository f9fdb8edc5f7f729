//! Detection of the moment at which a real server executes a `BLPOP` that then blocks.
//!
//! A blocked client is being served, whereas one that a pause has postponed has an outage. Neither
//! gets a reply, but only the first is in the server's table of timeouts.

use std::collections::BTreeSet;

use rebound_formats::info;
use rebound_sim::valkey::{Command, FailoverState, ReplicationStatus};

use super::client_connection::ServerSideClientConnection;

/// The blocked clients of a node that are not the scenario's.
#[derive(Copy, Clone, Debug)]
pub(crate) struct OtherBlockedClients {
    pub(crate) count: usize,
    pub(crate) with_timeout: usize,
}

/// Returns whether a node is known to pause writes. `INFO clients` says so only from 8.1.
pub(super) fn shows_pause(info: &str, replication: ReplicationStatus) -> bool {
    replication.failover != FailoverState::NoFailover
        || info::fields(info)
            .get("paused_actions")
            .is_some_and(|actions| !actions.starts_with("none"))
}

/// Returns how many of a node's `connections` its reply to `INFO clients` proves to be blocked.
pub(super) fn count_blocked_pops<'a>(
    info: &str,
    connections: impl Iterator<Item = &'a ServerSideClientConnection> + Clone,
    others: OtherBlockedClients,
) -> usize {
    let fields = info::fields(info);
    let count = |name: &str| {
        let value = fields.get(name).and_then(|value| value.parse().ok());
        value.unwrap_or(0_usize)
    };
    let known = connections.clone().filter(|connection| connection.blocked);
    // A pop that a pause has postponed then blocks without its timeout (`blockForKeys`, 8.1.1,
    // blocked.c:406). Only `blocked_clients` counts it, but that field includes postponed
    // clients during a pause.
    let is_unpaused = if let Some(actions) = fields.get("paused_actions") {
        actions.starts_with("none")
    } else {
        // Servers before 8.1 lack that field, but a postponed pop adds no blocking key.
        let keys = count("total_blocking_keys").saturating_sub(others.count);
        keys > count_popped_keys(known) && keys >= count_popped_keys(connections)
    };
    if is_unpaused {
        count("blocked_clients").saturating_sub(others.count)
    } else {
        count("clients_in_timeout_table").saturating_sub(others.with_timeout)
    }
}

/// Returns the number of distinct keys in the `BLPOP` commands that the connections wait in.
fn count_popped_keys<'a>(
    connections: impl Iterator<Item = &'a ServerSideClientConnection>,
) -> usize {
    let mut keys = BTreeSet::new();
    for pop in connections.filter_map(ServerSideClientConnection::waiting_pop) {
        if let Command::BlPop { key, .. } = pop.command {
            keys.insert(key);
        }
    }
    keys.len()
}
