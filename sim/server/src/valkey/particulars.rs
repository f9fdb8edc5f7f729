//! The `INFO` fields that do not fit into a message. The driver stores them, and replies carry an
//! ID.

use super::address::NodeId;
use rebound_engine::{hashed, memory};

/// A set of nodes, as a bitmap. A scenario has at most 16 nodes.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeSet(u16);

impl NodeSet {
    /// Adds `node` to the set.
    pub fn insert(&mut self, node: NodeId) {
        self.0 |= 1_u16.checked_shl(node.0.into()).unwrap_or(0);
    }

    /// Returns the nodes in ascending order.
    pub fn iter(self) -> impl Iterator<Item = NodeId> {
        (0..16)
            .filter(move |place| self.0 >> place & 1 == 1)
            .map(NodeId)
    }
}

/// The `INFO` fields of a node that rarely change.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Particulars {
    /// `run_id`, which identifies the process. Real ones are 40 random hex digits.
    pub run_id: u32,
    /// `slave_priority`
    pub priority: u32,
    /// `slave0`, `slave1`, …: the connected replicas, by their announced addresses.
    pub replicas: NodeSet,
}

/// An index into the [`InfoFieldsLog`]. The default is a placeholder for replies that no modelled
/// server sent.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ParticularsId(u16);

hashed!(struct ParticularsId(number));

/// The interned [`InfoFields`] of a run. Equal values have the same ID.
#[derive(Debug, Default)]
pub struct ParticularsLog {
    kept: Vec<Particulars>,
}

impl ParticularsLog {
    /// Removes all entries.
    pub fn clear(&mut self) {
        self.kept.clear();
    }

    /// Interns `fields`.
    pub fn keep(&mut self, said: Particulars) -> ParticularsId {
        let known = self.kept.iter().rposition(|kept| *kept == said);
        let index = known.unwrap_or_else(|| {
            self.kept.push(said);
            self.kept.len() - 1
        });
        ParticularsId(u16::try_from(index).expect("nodes change less often within an hour"))
    }

    /// Returns the fields stored under `id`.
    ///
    /// # Panics
    /// Panics if `id` is not from this run.
    pub fn get(&self, id: ParticularsId) -> Particulars {
        self.kept[usize::from(id.0)]
    }

    /// Returns the memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        memory::of_list::<Particulars>(self.kept.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_said_again_has_the_same_number() {
        let mut replicas = NodeSet::default();
        replicas.insert(NodeId(15));
        replicas.insert(NodeId(0));
        assert!(replicas.iter().eq([NodeId(0), NodeId(15)]));
        let said = |run_id| Particulars {
            run_id,
            priority: 100,
            replicas,
        };
        let mut log = ParticularsLog::default();
        let (first, second) = (log.keep(said(1)), log.keep(said(2)));
        assert_ne!(first, second);
        assert_eq!(log.keep(said(1)), first);
        assert_eq!(log.get(second), said(2));
    }
}
