//! The input of one run of a fault search, and the removal of faults that it does not need.

use rebound_generate::swarm::FaultInjection;

/// The input of one run of a search.
#[derive(Clone, Debug)]
pub struct FaultSearchTrial {
    /// The injections.
    pub injections: Vec<FaultInjection>,
    /// The seed. A trial that returns to a corpus entry reuses that entry's seed.
    pub seed: u64,
    /// The index of the corpus entry to which the trial returns.
    pub entry: Option<usize>,
}

impl FaultSearchTrial {
    /// Removes injections while `is_same` holds, until no single one can be removed.
    pub(super) fn minimise(
        mut self,
        mut is_same: impl FnMut(&FaultSearchTrial) -> bool,
    ) -> FaultSearchTrial {
        let mut left = self.injections.len();
        while let Some(index) = left.checked_sub(1) {
            let mut fewer = self.clone();
            fewer.injections.remove(index);
            left = index;
            if is_same(&fewer) {
                // An injection that was needed together with the removed one may be unnecessary
                // without it.
                self = fewer;
                left = self.injections.len();
            }
        }
        self
    }
}
