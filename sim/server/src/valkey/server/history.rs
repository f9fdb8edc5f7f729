//! What becomes of a node's own history when it follows another. Only Redis 6.2 lets go of it at
//! once; since 7.0 the node keeps it until it has loaded the other's data (PR 9323).

use super::{Server, Turn};

impl Server {
    /// `replicationSetMaster` (6.2.14, replication.c:2617): the node's replicas are disconnected, so
    /// that they synchronize with it again. In a failover its target is one of them.
    pub(super) fn leave_replicas(&mut self, turn: &Turn<'_>) {
        if !turn.behaviour.redis.history_is_kept {
            self.disconnect_replicas();
        }
    }

    /// A full resynchronization is announced: `slaveTryPartialResynchronization` and
    /// `syncWithMaster` (6.2.14, replication.c) discard the cached primary and the backlog, so that
    /// a transfer that breaks off has to begin anew.
    pub(super) fn forget_history(&mut self, turn: &Turn<'_>) {
        if !turn.behaviour.redis.history_is_kept {
            self.cached = None;
            self.disconnect_replicas();
            self.backlog.forget();
        }
    }
}
