//! The commands with which an operator moves a primary's role or its data on purpose.

/// The reference to the steps that replace servers without volumes, by a backup and its restoration.
pub const MOVE_TO_VOLUMES: &str =
    "To keep the data, follow \"Move the data to volumes\" in docs/operators/procedures.md.";

/// The pause must last until the old primary is stopped, disconnected or a replica.
pub(crate) const PAUSE: &str = "CLIENT PAUSE 25000 WRITE";
pub(crate) const DISCONNECT: &str = "CLIENT KILL TYPE normal";
pub(crate) const REWRITE: &str = "CONFIG REWRITE";
pub(crate) const DEMOTE: &str = "REPLICAOF <new-primary-ip> <new-primary-port>";

/// The commands that follow `REPLICAOF` on a paused primary.
pub(crate) const AFTER_DEMOTION: [&str; 3] = [DISCONNECT, "CLIENT UNPAUSE", REWRITE];

/// The option that limits the pause of `FAILOVER`. It also holds back the replication PINGs that can
/// keep the replica from catching up (`replicationCron`, 9.1, replication.c).
pub(crate) const FAILOVER_TIMEOUT: &str = "TIMEOUT 5000";

/// The time that clients get to learn of a new primary. Lettuce waits for five seconds.
pub(crate) const REDISCOVERY_SECONDS: u64 = 7;

/// The ACL rules that a Sentinel needs on the nodes, beyond those of a classic failover.
pub const COORDINATION_PERMISSIONS: &str = "+failover +client|pause +client|unpause";
