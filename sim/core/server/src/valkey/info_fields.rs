//! Storage for the `INFO` fields that are too large for a fixed-size simulated message. The driver
//! stores them, and replies carry an ID.

use crate::valkey::NodeId;
use rebound_engine::{hashed, memory};

/// A set of nodes, as a bitmap. It holds the IDs below 2,048, which no scenario exceeds.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeSet([u64; 32]);

impl NodeSet {
    /// Adds `node` to the set.
    pub(crate) fn insert(&mut self, node: NodeId) {
        if let Some(word) = self.0.get_mut(usize::from(node.0 / 64)) {
            *word |= 1 << (node.0 % 64);
        }
    }

    /// Returns the nodes in ascending order.
    pub fn iter(self) -> impl Iterator<Item = NodeId> {
        let words = (0_u16..).step_by(64).zip(self.0);
        words.flat_map(|(first, mut word)| {
            std::iter::from_fn(move || {
                let bit = (word != 0).then(|| word.trailing_zeros() as u16)?;
                word &= word - 1;
                Some(NodeId(first + bit))
            })
        })
    }
}

/// The `INFO` fields of a node that rarely change.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct StableInfoFields {
    /// `run_id`, which identifies the process. Real ones are 40 random hex digits.
    pub run_id: u32,
    /// `slave_priority`
    pub priority: u32,
    /// `slave0`, `slave1`, …: the connected replicas, by their announced addresses.
    pub replicas: NodeSet,
}

/// An index into the [`StableInfoFieldsInterner`]. The default is a placeholder for replies that no modelled
/// server sent.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct StableInfoFieldsId(u16);

hashed!(struct StableInfoFieldsId(number));

/// The interned [`StableInfoFields`] of a run. Equal values have the same ID.
#[derive(Debug, Default)]
pub struct StableInfoFieldsInterner {
    entries: Vec<StableInfoFields>,
}

impl StableInfoFieldsInterner {
    /// Removes all entries.
    pub(crate) fn clear(&mut self) {
        self.entries.clear();
    }

    /// Interns `fields`.
    pub(crate) fn intern(&mut self, fields: StableInfoFields) -> StableInfoFieldsId {
        let known = self.entries.iter().rposition(|known| *known == fields);
        let index = known.unwrap_or_else(|| {
            self.entries.push(fields);
            self.entries.len() - 1
        });
        StableInfoFieldsId(u16::try_from(index).expect("nodes change less often within an hour"))
    }

    /// Returns the fields stored under `id`.
    ///
    /// # Panics
    /// Panics if `id` is not from this run.
    pub fn get(&self, id: StableInfoFieldsId) -> StableInfoFields {
        self.entries[usize::from(id.0)]
    }

    /// Returns the memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        memory::of_list::<StableInfoFields>(self.entries.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_fields_have_the_same_id() {
        let mut replicas = NodeSet::default();
        replicas.insert(NodeId(1_999));
        replicas.insert(NodeId(0));
        assert!(replicas.iter().eq([NodeId(0), NodeId(1_999)]));
        let fields = |run_id| StableInfoFields {
            run_id,
            priority: 100,
            replicas,
        };
        let mut log = StableInfoFieldsInterner::default();
        let (first, second) = (log.intern(fields(1)), log.intern(fields(2)));
        assert_ne!(first, second);
        assert_eq!(log.intern(fields(1)), first);
        assert_eq!(log.get(second), fields(2));
    }
}
