//! The epoch that a proposed fix adds to redirects: a count of the primary changes a node knows of.

use derive_more::Display;
use rebound_engine::{HashedBytes, HashedDraw, TraceHashable};
use std::fmt;
use std::num::NonZeroU16;

/// The number that a redirect carries under
/// [`Remedy::EpochRedirect`](super::Remedy::EpochRedirect). Of two redirects, the one with the
/// higher epoch is more recent.
///
/// It has 16 bits to keep messages small, and saturates after 65,535 role changes. All redirects of
/// the node then have the same epoch, so clients back off before they follow a conflicting one.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Display)]
pub struct Epoch(NonZeroU16);

impl TraceHashable for Epoch {
    #[inline(always)]
    fn put(&self, bytes: &mut HashedBytes, at: usize) -> usize {
        self.number().put(bytes, at)
    }

    fn any(draw: HashedDraw<'_>) -> Epoch {
        Epoch(NonZeroU16::MIN.saturating_add(u16::any(draw)))
    }
}

impl Epoch {
    /// The epoch of a process that finds none on its disk.
    pub const FIRST: Epoch = Epoch(NonZeroU16::MIN);

    /// Returns the next epoch, saturating at the maximum.
    pub const fn next(self) -> Epoch {
        Epoch(self.0.saturating_add(1))
    }

    /// Returns the epoch as a non-zero number.
    pub const fn number(self) -> u16 {
        self.0.get()
    }
}

impl Default for Epoch {
    fn default() -> Epoch {
        Epoch::FIRST
    }
}

impl fmt::Debug for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn epochs_increase_and_saturate() {
        assert!(Epoch::FIRST.next() > Epoch::FIRST);
        let mut epoch = Epoch::FIRST;
        for _ in 0..70_000 {
            epoch = epoch.next();
        }
        assert_eq!(epoch.number(), u16::MAX);
        assert_eq!(size_of::<Option<Epoch>>(), 2, "it rides in messages");
    }
}
