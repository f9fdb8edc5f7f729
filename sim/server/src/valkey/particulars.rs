//! What `INFO` says of a node beside its role and offset: too much for a message, so the driver keeps
//! it, by number.

use super::address::NodeId;
use rebound_engine::{hashed, memory};

/// Nodes, by their places in the scenario. There are 16 at most.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeSet(u16);

impl NodeSet {
    /// Adds one.
    pub fn insert(&mut self, node: NodeId) {
        self.0 |= 1_u16.checked_shl(node.0.into()).unwrap_or(0);
    }

    /// Each of them, in their order.
    pub fn iter(self) -> impl Iterator<Item = NodeId> {
        (0..16)
            .filter(move |place| self.0 >> place & 1 == 1)
            .map(NodeId)
    }
}

/// What a node says of itself that seldom changes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Particulars {
    /// `run_id`: which process answers. Real ones are 40 random digits.
    pub run_id: u32,
    /// `slave_priority`
    pub priority: u32,
    /// `slave0`, `slave1` …: who replicates it, as those nodes have announced themselves.
    pub replicas: NodeSet,
}

/// The number of what a node has said. The default stands where no server of the model answered.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ParticularsId(u16);

hashed!(struct ParticularsId(number));

/// Everything of that kind that nodes have said in a run. What is said again has the same number.
#[derive(Debug, Default)]
pub struct ParticularsLog {
    kept: Vec<Particulars>,
}

impl ParticularsLog {
    /// Forgets all of it.
    pub fn clear(&mut self) {
        self.kept.clear();
    }

    /// Keeps what a node says.
    pub fn keep(&mut self, said: Particulars) -> ParticularsId {
        let known = self.kept.iter().rposition(|kept| *kept == said);
        let index = known.unwrap_or_else(|| {
            self.kept.push(said);
            self.kept.len() - 1
        });
        ParticularsId(u16::try_from(index).expect("nodes change less often within an hour"))
    }

    /// What was said under a number.
    ///
    /// # Panics
    /// If nobody has said it in this run.
    pub fn get(&self, id: ParticularsId) -> Particulars {
        self.kept[usize::from(id.0)]
    }

    /// Bytes that it takes.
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
