//! The commands of the operator that bear on an exchange.

use rebound_engine::Duration;
use rebound_scenario::scenario::wire_log::{OperatorRequest, WireEntry, WireLog};

use super::episode::QUIET_TIME;

const MAX_REQUESTS: usize = 3;

/// A command that comes this soon after the last entry may be the one that the client has missed.
const FOLLOW_UP: Duration = Duration::secs(1);

/// The commands that change a role or the owner of a slot, or that hold up or disconnect clients.
const DISRUPTIVE_COMMANDS: [&str; 16] = [
    "CLIENT KILL",
    "CLIENT PAUSE",
    "CLIENT UNPAUSE",
    "CLUSTER ADDSLOTS",
    "CLUSTER DELSLOTS",
    "CLUSTER FAILOVER",
    "CLUSTER FORGET",
    "CLUSTER MIGRATESLOTS",
    "CLUSTER REPLICATE",
    "CLUSTER RESET",
    "CLUSTER SETSLOT",
    "FAILOVER",
    "REPLICAOF",
    "SENTINEL FAILOVER",
    "SHUTDOWN",
    "SLAVEOF",
];

/// Returns the slots that the redirects among `entries` name.
fn redirected_slots(entries: &[WireEntry]) -> Vec<&str> {
    let requests = entries.iter().flat_map(WireEntry::requests);
    let slots = requests.filter_map(|request| {
        let error = request.error()?;
        let rest = error
            .strip_prefix("-MOVED ")
            .or(error.strip_prefix("-ASK "))?;
        rest.split(' ').next()
    });
    slots.collect()
}

fn is_disruptive(request: &str, slots: &[&str]) -> bool {
    let request = request.to_ascii_uppercase();
    if let Some(arguments) = request.strip_prefix("CLUSTER SETSLOT") {
        let slot = arguments.split_whitespace().next();
        return slot.is_some_and(|slot| slots.contains(&slot));
    }
    DISRUPTIVE_COMMANDS
        .iter()
        .any(|name| request.starts_with(name))
}

/// Returns the last disruptive commands to the servers of `entries` around their time, in order.
pub(super) fn select(log: &WireLog, entries: &[WireEntry]) -> Vec<OperatorRequest> {
    let Some(first) = entries.first() else {
        return Vec::new();
    };
    let last_ns = entries.iter().map(|entry| entry.last_at_ns).max();
    let since_ns = first.at_ns.saturating_sub(QUIET_TIME.0);
    let until_ns = last_ns.unwrap_or(first.at_ns).saturating_add(FOLLOW_UP.0);
    let slots = redirected_slots(entries);

    let bears_on_entries = |request: &&OperatorRequest| {
        (since_ns..=until_ns).contains(&request.at_ns)
            && entries.iter().any(|entry| entry.server == request.server)
            && is_disruptive(&request.request, &slots)
    };
    let requests = log.operator_requests.iter().filter(bears_on_entries);
    let mut requests: Vec<OperatorRequest> = requests.cloned().collect();
    requests.sort_by_key(|request| request.at_ns);
    requests.split_off(requests.len().saturating_sub(MAX_REQUESTS))
}
