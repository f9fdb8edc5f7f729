//! What becomes of a node's own history when it follows another. Only Redis 6.2 lets go of it at
//! once; since 7.0 the node keeps it until it has loaded the other's data (PR 9323).

use super::{Server, Turn};

impl Server {
    /// 6.2 disconnects the node's replicas when it gets a primary, so that they resync
    /// (`replicationSetMaster`, 6.2.14, replication.c:2617). In a failover that includes the
    /// target. Since 7.0 they stay until the new data are loaded (PR 9323).
    pub(super) fn leave_replicas(&mut self, turn: &Turn<'_>) {
        if !turn.behaviour.redis.history_is_kept {
            self.disconnect_replicas();
        }
    }

    /// 6.2 discards the cached primary and the backlog when a full resync is announced
    /// (`slaveTryPartialResynchronization` and `syncWithMaster`, 6.2.14, replication.c). After an
    /// interrupted transfer it therefore needs another full resync.
    pub(super) fn forget_history(&mut self, turn: &Turn<'_>) {
        if !turn.behaviour.redis.history_is_kept {
            self.cached = None;
            self.disconnect_replicas();
            self.backlog.forget();
        }
    }
}
