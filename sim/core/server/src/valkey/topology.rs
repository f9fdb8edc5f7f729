//! Storage by ID for `CLUSTER SLOTS` replies, which do not fit into a fixed-size simulated message.

use crate::valkey::{Addr, ClusterSlotsReplyId, HashSlot};
use rebound_engine::memory;

/// A range of slots and the nodes that serve it, in a `CLUSTER SLOTS` reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterSlotsEntry {
    /// The first slot.
    pub first: HashSlot,
    /// The last slot, inclusive.
    pub last: HashSlot,
    /// The slots' owner.
    pub primary: Addr,
    /// The owner's replicas that are not marked `FAIL`, in reply order.
    pub replicas: Vec<Addr>,
}

/// The interned `CLUSTER SLOTS` replies of a run. Equal replies have the same [`ClusterSlotsReplyId`].
#[derive(Debug, Default)]
pub struct ClusterSlotsReplies {
    replies: Vec<Vec<ClusterSlotsEntry>>,
}

impl ClusterSlotsReplies {
    /// Removes all replies.
    pub(crate) fn clear(&mut self) {
        self.replies.clear();
    }

    /// Interns a reply whose ranges are in slot order.
    pub fn intern(&mut self, ranges: Vec<ClusterSlotsEntry>) -> ClusterSlotsReplyId {
        // Clients refresh after a change, so the newest entry is the likeliest match.
        let known = self.replies.iter().rposition(|known| *known == ranges);
        let index = known.unwrap_or_else(|| {
            self.replies.push(ranges);
            self.replies.len() - 1
        });
        ClusterSlotsReplyId(index as u32)
    }

    /// Returns the memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        let ranges = self.replies.iter().map(Vec::len);
        ranges.map(memory::of_list::<ClusterSlotsEntry>).sum()
    }

    /// Returns the ranges of a reply in slot order. Unserved slots are omitted.
    ///
    /// # Panics
    /// Panics if `id` is not from this run.
    pub fn get(&self, id: ClusterSlotsReplyId) -> &[ClusterSlotsEntry] {
        &self.replies[id.0 as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(primary: u16) -> ClusterSlotsEntry {
        ClusterSlotsEntry {
            first: HashSlot(0),
            last: HashSlot(99),
            primary: Addr(primary),
            replicas: vec![Addr(7)],
        }
    }

    #[test]
    fn equal_replies_have_the_same_id() {
        let mut topologies = ClusterSlotsReplies::default();
        let first = topologies.intern(vec![range(1)]);
        let second = topologies.intern(vec![range(2)]);
        assert_ne!(first, second);
        assert_eq!(topologies.intern(vec![range(1)]), first);
        assert_eq!(topologies.get(second), [range(2)]);
    }
}
