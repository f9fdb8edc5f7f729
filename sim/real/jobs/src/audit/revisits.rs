//! Lets some seeds return to the setup of an earlier one that has reached a rare line of the patch.
//!
//! The choice depends only on the seed: the first run of an earlier seed is repeated if this process
//! has not seen it. Shards and threads therefore still give the same report.

use std::collections::BTreeMap;
use std::sync::Mutex;

use rebound_generate::Draw;
use rebound_pool::pool::lock;

use super::patch_survey::PatchReach;

/// One seed in this many returns to an earlier setup, if there is such a setup.
const REVISIT_ONCE_IN: u64 = 3;

/// A seed looks back to the start of its block, which bounds the runs that a shard must repeat.
const BLOCK: u64 = 96;

/// The reach of each seed's first run, as far as it is known.
#[derive(Default)]
pub(super) struct SetupRevisits(Mutex<BTreeMap<u64, PatchReach>>);

fn may_revisit(seed: u64) -> bool {
    Draw::of(seed, "revisit").once_in(REVISIT_ONCE_IN)
}

impl SetupRevisits {
    pub(super) fn record(&self, seed: u64, reach: PatchReach) {
        lock(&self.0).insert(seed, reach);
    }

    /// Returns the seed to whose setup `seed` returns. `measure` executes the first run of a seed,
    /// and returns `None` if the audit is stopping.
    pub(super) fn choose(
        &self,
        seed: u64,
        measure: impl Fn(u64) -> Option<PatchReach>,
    ) -> Option<u64> {
        if !may_revisit(seed) {
            return None;
        }

        let mut candidates = Vec::new();
        for earlier in (seed - seed % BLOCK..seed).filter(|earlier| !may_revisit(*earlier)) {
            let known = lock(&self.0).get(&earlier).copied();
            let reach = known.or_else(|| measure(earlier))?;
            self.record(earlier, reach);
            if reach == PatchReach::Rare {
                candidates.push(earlier);
            }
        }
        (!candidates.is_empty()).then(|| *Draw::of(seed, "revisited").entry(&candidates))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_seeds_return_to_a_rare_setup_whether_or_not_they_have_seen_it() {
        let rare = (10..).find(|seed| !may_revisit(*seed)).unwrap();
        let measure = |seed| {
            if seed == rare {
                Some(PatchReach::Rare)
            } else {
                Some(PatchReach::Usual)
            }
        };

        let shared = SetupRevisits::default();
        let mut revisits = 0;
        for seed in 0..2 * BLOCK {
            let chosen = shared.choose(seed, measure);
            assert_eq!(chosen, SetupRevisits::default().choose(seed, measure));
            assert!(chosen.is_none_or(|earlier| earlier == rare && (rare..BLOCK).contains(&seed)));
            revisits += u64::from(chosen.is_some());
        }
        assert!((15..45).contains(&revisits), "{revisits}");
    }
}
