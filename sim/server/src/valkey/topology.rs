//! Replies to `CLUSTER SLOTS`. They do not fit into a message, so the driver stores them by ID.

use super::address::Addr;
use super::hash_slot::HashSlot;
use super::message::TopologyId;
use rebound_engine::memory;

/// A range of slots and the nodes that serve it, in a `CLUSTER SLOTS` reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopologyRange {
    /// The first slot.
    pub first: HashSlot,
    /// The last slot, inclusive.
    pub last: HashSlot,
    /// The slots' owner.
    pub primary: Addr,
    /// The owner's replicas that are not marked `FAIL`, in reply order.
    pub replicas: Vec<Addr>,
}

/// The interned `CLUSTER SLOTS` replies of a run. Equal replies have the same [`TopologyId`].
#[derive(Debug, Default)]
pub struct Topologies {
    kept: Vec<Vec<TopologyRange>>,
}

impl Topologies {
    /// Removes all replies.
    pub fn clear(&mut self) {
        self.kept.clear();
    }

    /// Interns a reply whose ranges are in slot order.
    pub fn keep(&mut self, ranges: Vec<TopologyRange>) -> TopologyId {
        // Clients refresh after a change, so the newest entry is the likeliest match.
        let known = self.kept.iter().rposition(|kept| *kept == ranges);
        let index = known.unwrap_or_else(|| {
            self.kept.push(ranges);
            self.kept.len() - 1
        });
        TopologyId(index as u32)
    }

    /// Returns the memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        let ranges = self.kept.iter().map(|kept| kept.len());
        ranges.map(memory::of_list::<TopologyRange>).sum()
    }

    /// Returns the ranges of a reply in slot order. Unserved slots are omitted.
    ///
    /// # Panics
    /// Panics if `id` is not from this run.
    pub fn get(&self, id: TopologyId) -> &[TopologyRange] {
        &self.kept[id.0 as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(primary: u16) -> TopologyRange {
        TopologyRange {
            first: HashSlot(0),
            last: HashSlot(99),
            primary: Addr(primary),
            replicas: vec![Addr(7)],
        }
    }

    #[test]
    fn equal_answers_have_one_number() {
        let mut topologies = Topologies::default();
        let first = topologies.keep(vec![range(1)]);
        let second = topologies.keep(vec![range(2)]);
        assert_ne!(first, second);
        assert_eq!(topologies.keep(vec![range(1)]), first);
        assert_eq!(topologies.get(second), [range(2)]);
    }
}
