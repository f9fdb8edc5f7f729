//! Validation of an operator's commands.

use rebound_server::valkey::{Command, CommandKind, Shutdown};

/// Returns the index of a `MULTI` without `EXEC` or `DISCARD`. Later commands on the same
/// connection would only be queued.
pub(super) fn open_transaction(commands: &[Command]) -> Option<usize> {
    let mut open = None;
    for (index, command) in commands.iter().enumerate() {
        if *command == Command::Multi {
            open = open.or(Some(index));
        } else if matches!(command, Command::Exec | Command::Discard | Command::Reset) {
            open = None;
        }
    }
    open
}

/// Rejects a standalone command in a cluster and the reverse, since a scenario with one is
/// mistaken.
///
/// # Errors
/// A sentence that names the alternative.
pub(super) fn check_mode(command: Command, cluster: bool) -> Result<(), String> {
    if !cluster && matches!(command, Command::Shutdown(Shutdown { failover: true, .. })) {
        return Err(
            "SHUTDOWN FAILOVER needs a cluster: expected \"FAILOVER\" and then \"SHUTDOWN\""
                .to_owned(),
        );
    }

    let kind = command.kind();
    match (kind, cluster) {
        (CommandKind::Failover, true) => Err(
            "every node of a cluster refuses FAILOVER: expected \"CLUSTER FAILOVER\" at the replica"
                .to_owned(),
        ),
        (CommandKind::ReplicaOf, true) => Err(
            "every node of a cluster refuses REPLICAOF: expected \"CLUSTER FAILOVER TAKEOVER\" at the replica"
                .to_owned(),
        ),
        (CommandKind::Migrate, false) => Err(
            "the model has MIGRATE only in a cluster: expected \"cluster\": {} in the scenario, or \"send\""
                .to_owned(),
        ),
        (
            CommandKind::ClusterFailover
            | CommandKind::ClusterSetSlot
            | CommandKind::ClusterGetKeysInSlot
            | CommandKind::ClusterCountKeysInSlot
            | CommandKind::ClusterMigrateSlots
            | CommandKind::ClusterCancelSlotMigrations
            | CommandKind::ClusterBumpEpoch
            | CommandKind::ClusterMeet
            | CommandKind::ClusterForget
            | CommandKind::ClusterReplicate
            | CommandKind::ClusterSlots
            | CommandKind::ClusterNodes
            | CommandKind::ClusterShards,
            false,
        ) => Err(format!(
            "standalone servers refuse {}: expected \"cluster\": {{}} in the scenario",
            kind.name()
        )),
        (_, true | false) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_multi_needs_its_exec() {
        use Command::{Discard, Exec, Multi, Ping};
        assert_eq!(open_transaction(&[Multi, Ping, Exec]), None);
        assert_eq!(open_transaction(&[Multi, Discard, Ping]), None);
        assert_eq!(open_transaction(&[Exec, Ping]), None);
        assert_eq!(
            open_transaction(&[Multi, Exec, Multi, Multi, Ping]),
            Some(2)
        );
    }
}
