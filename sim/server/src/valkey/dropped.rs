//! A log of the writes that a server has dropped, used to explain lost writes.

use super::address::Addr;
use super::data::Data;
use super::message::WriteId;
use rebound_engine::{Time, memory};

/// The reason why a server dropped writes.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum Replaced {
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
pub struct Dropped {
    /// The time of the replacement.
    pub at: Time,
    /// The cause of the replacement.
    pub how: Replaced,
    /// The replication offset before the replacement.
    pub before: u64,
    /// The replication offset after the replacement.
    pub after: u64,
    /// One bit per write of the run.
    writes: Vec<u64>,
}

impl Dropped {
    /// Returns the writes that `old` has and `new` lacks, if any. Each is paired with its
    /// replication offset.
    pub fn between(
        at: Time,
        how: Replaced,
        old: (u64, &Data),
        new: (u64, &Data),
    ) -> Option<Dropped> {
        let mut dropped = DroppedWrites::default();
        dropped.note((at, how), old, new);
        dropped.0.pop()
    }

    /// Returns whether `write` is among the dropped writes.
    pub fn has(&self, write: WriteId) -> bool {
        let word = self.writes.get((write.0 / 64) as usize);
        word.is_some_and(|word| word & (1 << (write.0 % 64)) != 0)
    }
}

/// All writes that a server has dropped in a run.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct DroppedWrites(Vec<Dropped>);

impl DroppedWrites {
    /// Records the writes that `old` has and `new` lacks. Each is paired with its replication
    /// offset.
    pub(super) fn note(
        &mut self,
        (at, how): (Time, Replaced),
        (before, old): (u64, &Data),
        (after, new): (u64, &Data),
    ) {
        self.add((at, how), (before, after), old.without(new));
    }

    /// Records a bitmap of dropped writes, unless it is empty.
    pub(super) fn add(
        &mut self,
        (at, how): (Time, Replaced),
        (before, after): (u64, u64),
        writes: Vec<u64>,
    ) {
        if writes.iter().any(|word| *word != 0) {
            self.0.push(Dropped {
                at,
                how,
                before,
                after,
                writes,
            });
        }
    }

    pub(super) fn all(&self) -> &[Dropped] {
        &self.0
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    /// Returns the memory in use, in bytes.
    pub(super) fn memory(&self) -> u64 {
        let writes = self.0.iter().map(|dropped| dropped.writes.len()).sum();
        memory::of_list::<Dropped>(self.0.len()) + memory::of_list::<u64>(writes)
    }
}
