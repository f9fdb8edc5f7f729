//! A log of the writes that a server has dropped, used to explain lost writes.

use crate::valkey::{Addr, Dataset, WriteId};
use rebound_engine::{Time, memory};

/// The reason why a server dropped writes.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum WriteLossCause {
    /// It loaded its primary's snapshot.
    BySnapshot {
        /// The primary's address.
        of: Addr,
    },
    /// It restarted and loaded the data on its disk.
    ByRestart,
    /// It deleted the keys of slots that another shard took over.
    WithSlots,
}

/// The writes that a server lost when its data were replaced.
#[derive(Clone, Debug, Hash)]
pub struct DroppedWrites {
    /// The time of the replacement.
    pub at: Time,
    /// The cause of the replacement.
    pub how: WriteLossCause,
    /// The replication offset before the replacement.
    pub before: u64,
    /// The replication offset after the replacement.
    pub after: u64,
    /// One bit per write of the run.
    writes: Vec<u64>,
}

impl DroppedWrites {
    /// Returns the writes that `old` has and `new` lacks, if any. Each is paired with its
    /// replication offset.
    pub fn between(
        at: Time,
        how: WriteLossCause,
        old: (u64, &Dataset),
        new: (u64, &Dataset),
    ) -> Option<DroppedWrites> {
        DroppedWrites::new(at, how, old.0, new.0, old.1.writes_missing_from(new.1))
    }

    /// Returns `None` if the bitmap `writes` is empty.
    pub(super) fn new(
        at: Time,
        how: WriteLossCause,
        before: u64,
        after: u64,
        writes: Vec<u64>,
    ) -> Option<DroppedWrites> {
        let any = writes.iter().any(|word| *word != 0);
        any.then_some(DroppedWrites {
            at,
            how,
            before,
            after,
            writes,
        })
    }

    /// Returns the memory that `log` uses, in bytes.
    pub(super) fn memory(log: &[DroppedWrites]) -> u64 {
        let words = log.iter().map(|dropped| dropped.writes.len()).sum();
        memory::of_list::<DroppedWrites>(log.len()) + memory::of_list::<u64>(words)
    }

    /// Returns whether `write` is among the dropped writes.
    pub fn has(&self, write: WriteId) -> bool {
        let word = self.writes.get((write.0 / 64) as usize);
        word.is_some_and(|word| word & (1 << (write.0 % 64)) != 0)
    }
}
