//! Invariants that hold between the iterations of a server's event loop.
//!
//! They are checked in release builds too. A violation is a bug in the model, so it panics rather
//! than producing a false finding.

use super::Server;
use super::primary_link::ReplState;
use crate::valkey::{FailoverState, ReplId};
use rebound_engine::Time;

/// A replication ID and offset. A turn must not decrease the offset under the same ID.
#[derive(Copy, Clone)]
pub(super) struct ReplPosition {
    replid: ReplId,
    offset: u64,
}

impl Server {
    #[inline]
    pub(super) fn stream_position(&self) -> ReplPosition {
        ReplPosition {
            replid: self.replid,
            offset: self.offset,
        }
    }

    /// Checks the invariants at the end of a turn that started at `before`.
    #[inline]
    pub(super) fn assert_invariants(&self, before: ReplPosition, now: Time) {
        // A full resync can lower the offset under the same ID, if the snapshot comes from a
        // replica that lags behind this node.
        if self.replid == before.replid && !self.backlog.starts_at(self.offset) {
            assert!(
                self.offset >= before.offset,
                "the offset ran back from {} to {} within a replication history",
                before.offset,
                self.offset
            );
        }
        assert!(
            self.replid2.is_none() || self.second_replid_offset <= self.offset + 1,
            "the second replication id is valid beyond what there is"
        );

        assert!(self.next_cron > now, "the next cron is in the past");
        assert!(
            self.free.len() <= self.clients.len(),
            "more places of clients are free than there are"
        );

        if self.primary.is_none() {
            self.assert_primary();
        }
        match self.failover.state {
            FailoverState::NoFailover => {}
            FailoverState::WaitForSync => {
                assert!(self.primary.is_none(), "a replica waits for its replicas");
            }
            FailoverState::InProgress => {
                assert!(self.primary.is_some(), "a primary asks to be replaced");
            }
        }
        assert!(
            self.promoted_from.is_none() || self.primary.is_none(),
            "a replica remembers its promotion"
        );
    }

    #[inline]
    fn assert_primary(&self) {
        // With demote-when-connected, a primary does the handshake with the target of its failover.
        let hands_over = self.failover.state != FailoverState::NoFailover;
        assert!(
            hands_over || self.link.repl_state == ReplState::None,
            "a primary has a link to a primary: {:?}",
            self.link.repl_state
        );
        assert!(
            self.cached_primary.is_none()
                && (self.loading.is_none() || self.loads_from_disk())
                && self.held_stream.is_empty(),
            "a primary has something left of a primary of its own"
        );
    }
}
