//! Writes that a server had and has no more: what became of the ones that were lost.

use super::address::Addr;
use super::data::Data;
use super::message::WriteId;
use rebound_engine::{Time, memory};

/// Why a server has other data than before.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum Replaced {
    /// It has loaded its primary's snapshot.
    BySnapshot {
        /// The primary.
        of: Addr,
    },
    /// Its process was started again, with what its disk had.
    ByRestart,
    /// It has deleted the keys of slots that another shard has taken.
    WithSlots,
}

/// The writes that a server had, and had no more after its data were replaced.
#[derive(Clone, Debug, Hash)]
pub struct Dropped {
    /// When.
    pub at: Time,
    /// How.
    pub how: Replaced,
    /// The length of its history until then, in bytes.
    pub before: u64,
    /// The length of its history from then on, in bytes.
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

    /// Whether a write was among them.
    pub fn has(&self, write: WriteId) -> bool {
        let word = self.writes.get((write.0 / 64) as usize);
        word.is_some_and(|word| word & (1 << (write.0 % 64)) != 0)
    }
}

/// All that a server has dropped in a run.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct DroppedWrites(Vec<Dropped>);

impl DroppedWrites {
    /// Data are about to be replaced by others.
    pub(super) fn note(
        &mut self,
        (at, how): (Time, Replaced),
        (before, old): (u64, &Data),
        (after, new): (u64, &Data),
    ) {
        self.add((at, how), (before, after), old.without(new));
    }

    /// These writes are gone.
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

    /// Bytes that they take.
    pub(super) fn memory(&self) -> u64 {
        let writes = self.0.iter().map(|dropped| dropped.writes.len()).sum();
        memory::of_list::<Dropped>(self.0.len()) + memory::of_list::<u64>(writes)
    }
}
