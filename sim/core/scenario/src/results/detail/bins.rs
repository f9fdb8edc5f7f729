//! A histogram over virtual time, in bounded memory.
//!
//! All bins have the same width, a power of two, which doubles whenever there would be too many
//! bins. The result therefore does not depend on the order or grouping of additions.

use serde::{Deserialize, Serialize};

use rebound_engine::Time;

/// The base-2 logarithm of the smallest width in nanoseconds: 1.05 ms.
const MIN_EXPONENT: u32 = 20;

/// Up to `MAX` sums over equal intervals of virtual time, starting at time zero.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "UnvalidatedTimeBins")]
pub struct TimeBins<const MAX: usize> {
    /// The base-2 logarithm of the width in nanoseconds.
    exponent: u32,
    /// The last one is never zero.
    sums: Vec<u64>,
}

/// The serialized form, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UnvalidatedTimeBins {
    exponent: u32,
    sums: Vec<u64>,
}

impl<const MAX: usize> TryFrom<UnvalidatedTimeBins> for TimeBins<MAX> {
    type Error = String;

    fn try_from(raw: UnvalidatedTimeBins) -> Result<Self, String> {
        if !(MIN_EXPONENT..u64::BITS).contains(&raw.exponent) || raw.sums.len() > MAX {
            return Err(format!(
                "{} bins of 2^{} ns: expected at most {MAX} of 2^{MIN_EXPONENT} or more",
                raw.sums.len(),
                raw.exponent
            ));
        }
        Ok(TimeBins {
            exponent: raw.exponent,
            sums: raw.sums,
        })
    }
}

impl<const MAX: usize> Default for TimeBins<MAX> {
    fn default() -> Self {
        TimeBins {
            exponent: MIN_EXPONENT,
            sums: Vec::new(),
        }
    }
}

impl<const MAX: usize> TimeBins<MAX> {
    /// Adds `count` to the bin that contains `at`.
    #[inline]
    pub fn add(&mut self, at: Time, count: u64) {
        if count > 0 {
            let index = self.index_for(at.nanos());
            self.sums[index] = self.sums[index].saturating_add(count);
        }
    }

    /// Adds to each bin its overlap with `from..until`, in nanoseconds.
    pub fn spread(&mut self, from: Time, until: Time) {
        if from >= until {
            return;
        }
        let last = self.index_for(until.nanos() - 1);
        let first = (from.nanos() >> self.exponent) as usize;
        for index in first..=last {
            let begins = (index as u64) << self.exponent;
            let ends = begins.saturating_add(self.width_ns());
            let within = until.nanos().min(ends) - from.nanos().max(begins);
            self.sums[index] = self.sums[index].saturating_add(within);
        }
    }

    /// Adds the sums of `other`.
    pub fn merge(&mut self, other: &TimeBins<MAX>) {
        self.coarsen(other.exponent);
        let narrower = self.exponent - other.exponent;
        for (index, sum) in other.sums.iter().enumerate() {
            let index = index >> narrower;
            if index >= self.sums.len() {
                self.sums.resize(index + 1, 0);
            }
            self.sums[index] = self.sums[index].saturating_add(*sum);
        }
    }

    /// Widens the bins to at least 2^`exponent` ns.
    pub fn coarsen(&mut self, exponent: u32) {
        while self.exponent < exponent {
            self.sums = self
                .sums
                .chunks(2)
                .map(|pair| pair.iter().fold(0, |sum, n| n.saturating_add(sum)))
                .collect();
            self.exponent += 1;
        }
    }

    /// Returns the base-2 logarithm of the width in nanoseconds.
    pub fn exponent(&self) -> u32 {
        self.exponent
    }

    /// Returns the width of a bin in nanoseconds.
    pub fn width_ns(&self) -> u64 {
        1 << self.exponent
    }

    /// Returns the sums from time zero on, without trailing zeros.
    pub fn sums(&self) -> &[u64] {
        &self.sums
    }

    /// Returns the index of the bin that contains `nanos`, adding or widening bins as needed.
    #[inline]
    fn index_for(&mut self, nanos: u64) -> usize {
        let mut index = nanos >> self.exponent;
        if index as usize >= self.sums.len() {
            while index >= MAX as u64 {
                self.coarsen(self.exponent + 1);
                index = nanos >> self.exponent;
            }
            self.sums
                .resize((index as usize + 1).max(self.sums.len()), 0);
        }
        index as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn of(times: impl IntoIterator<Item = u64>) -> TimeBins<8> {
        let mut bins = TimeBins::default();
        for time in times {
            bins.add(Time(time), 1);
        }
        bins
    }

    proptest! {
        #[test]
        fn merging_is_commutative_and_associative(
            times in prop::collection::vec(0u64..1 << 40, 0..40), cut in 0usize..40
        ) {
            let whole = of(times.iter().copied());
            prop_assert_eq!(&of(times.iter().rev().copied()), &whole);
            let (left, right) = times.split_at(cut.min(times.len()));
            let (left, right) = (of(left.iter().copied()), of(right.iter().copied()));
            let mut sum = left.clone();
            sum.merge(&right);
            prop_assert_eq!(&sum, &whole);
            let mut sum = right;
            sum.merge(&left);
            prop_assert_eq!(&sum, &whole);
            prop_assert_eq!(whole.sums().iter().sum::<u64>(), times.len() as u64);
            prop_assert!(whole.sums().len() <= 8);
        }

        #[test]
        fn spreading_an_interval_preserves_its_length(from in 0u64..1 << 30, long in 0u64..1 << 30) {
            let mut bins = TimeBins::<8>::default();
            bins.spread(Time(from), Time(from + long));
            prop_assert_eq!(bins.sums().iter().sum::<u64>(), long);
        }
    }

    #[test]
    fn bins_double_only_when_they_must() {
        assert_eq!(of([(8 << 20) - 1]).width_ns(), 1 << 20);
        let wider = of([0, 3 << 20, 8 << 20]);
        assert_eq!(wider.width_ns(), 2 << 20);
        assert_eq!(wider.sums(), [1, 1, 0, 0, 1]);
    }

    #[test]
    fn invalid_serialized_bins_are_rejected() {
        for text in [
            r#"{"exponent": 64, "sums": []}"#,
            r#"{"exponent": 20, "sums": [1,1,1,1,1,1,1,1,1]}"#,
        ] {
            assert!(serde_json::from_str::<TimeBins<8>>(text).is_err(), "{text}");
        }
    }
}
