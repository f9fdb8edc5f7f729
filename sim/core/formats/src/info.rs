//! Parsing of the replies to `INFO` and `CLUSTER INFO`.

use std::collections::BTreeMap;

use rebound_sim::valkey::{FailoverState, LinkState, ReplicationStatus, Role};

/// The `name:value` lines of a reply.
pub type InfoFields<'a> = BTreeMap<&'a str, &'a str>;

/// Splits a reply into its fields.
pub fn fields(text: &str) -> InfoFields<'_> {
    text.lines().filter_map(field).collect()
}

/// Splits one line into its name and its value.
pub fn field(line: &str) -> Option<(&str, &str)> {
    line.trim_end().split_once(':')
}

/// Returns the value of `key` in a field that is a list, such as `ip=10.0.0.1,port=6379`.
pub fn member<'a>(list: &'a str, key: &str) -> Option<&'a str> {
    (list.split(',')).find_map(|pair| pair.strip_prefix(key)?.strip_prefix('='))
}

/// Parses the value of `master_failover_state`. An unknown value counts as no failover.
pub fn failover_state(value: &str) -> FailoverState {
    let mut states = [FailoverState::WaitForSync, FailoverState::InProgress].into_iter();
    states
        .find(|state| state.name() == value)
        .unwrap_or_default()
}

/// Returns the replication state of a node, or `None` if the fields have no role. `is_replica`
/// overrides that role.
pub fn replication_status(fields: &InfoFields<'_>, is_replica: bool) -> Option<ReplicationStatus> {
    let field = |name: &str| fields.get(name).copied().unwrap_or_default();
    let (role, link) = if *fields.get("role")? == "master" && !is_replica {
        (Role::Primary, LinkState::None)
    } else if field("master_link_status") == "up" {
        (Role::Replica, LinkState::Up)
    } else if field("master_sync_in_progress") == "1" {
        (Role::Replica, LinkState::Sync)
    } else {
        (Role::Replica, LinkState::Down)
    };
    let failover = failover_state(field("master_failover_state"));
    Some(ReplicationStatus {
        role,
        failover,
        link,
    })
}
