//! What holds of every server between its turns, in release builds too. A broken one is a defect
//! of the model, and ends the program instead of making up findings.

use super::Server;
use super::handshake::ReplState;
use crate::valkey::message::FailoverState;
use crate::valkey::replication::ReplId;
use rebound_engine::Time;

/// What a turn may not run back from: the offset, within a replication history.
#[derive(Copy, Clone)]
pub(super) struct History {
    replid: ReplId,
    offset: u64,
}

impl Server {
    #[inline]
    pub(super) fn history(&self) -> History {
        History {
            replid: self.replid,
            offset: self.offset,
        }
    }

    /// The state at the end of a turn that began with `before`.
    ///
    /// # Panics
    /// If something that always holds does not.
    #[inline(always)]
    pub(super) fn assert_invariants(&self, before: History, now: Time) {
        // A snapshot can be older than what it replaces, under the same id: that of a replica that is
        // behind, whose replica the node is now.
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

    /// What holds of a primary.
    #[inline]
    fn assert_primary(&self) {
        // With demote-when-connected, a primary shakes hands with the target of its failover.
        let hands_over = self.failover.state != FailoverState::NoFailover;
        assert!(
            hands_over || self.link.repl_state == ReplState::None,
            "a primary has a link to a primary: {:?}",
            self.link.repl_state
        );
        assert!(
            self.cached.is_none()
                && (self.loading.is_none() || self.loads_from_disk())
                && self.held_stream.is_empty(),
            "a primary has something left of a primary of its own"
        );
    }
}
