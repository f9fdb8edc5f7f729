//! Compares the distribution of each metric between runs with and without findings.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::results::run::Verdict;

/// The significant bits of a stored value, enough for a precision of 1%.
const DIGITS: u32 = 8;

/// The figures of flagged and of clean runs, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetricHistogramsByVerdict(BTreeMap<String, ValueCountsByVerdict>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ValueCountsByVerdict {
    flagged: RunCountsByValue,
    clean: RunCountsByValue,
}

/// The number of runs with each value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct RunCountsByValue(BTreeMap<u64, u64>);

/// A comparison of one figure between flagged and clean runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FlaggedCleanContrast {
    /// The figure's name, as in `rebound compare`.
    pub figure: String,
    /// The median of flagged runs, to within 1%.
    pub flagged_p50: u64,
    /// The median of clean runs.
    pub clean_p50: u64,
    /// The number of pairs of a flagged and a clean run in which the flagged run has the higher
    /// value.
    pub more: u64,
    /// The number of such pairs in which the flagged run has the lower value.
    pub less: u64,
}

impl MetricHistogramsByVerdict {
    /// Adds a figure of one run. Inconclusive runs are ignored.
    pub fn add(&mut self, figure: &str, verdict: Verdict, value: u64) {
        if !self.0.contains_key(figure) {
            self.0
                .insert(figure.to_owned(), ValueCountsByVerdict::default());
        }
        let groups = self.0.get_mut(figure);
        let values = groups.and_then(|groups| match verdict {
            Verdict::Flagged => Some(&mut groups.flagged),
            Verdict::Clean => Some(&mut groups.clean),
            Verdict::Inconclusive => None,
        });
        if let Some(RunCountsByValue(counts)) = values {
            *counts.entry(keep_top_bits(value)).or_default() += 1;
        }
    }

    /// Adds the runs of `other`.
    pub fn merge(&mut self, other: MetricHistogramsByVerdict) {
        for (figure, ValueCountsByVerdict { flagged, clean }) in other.0 {
            let ours = self.0.entry(figure).or_default();
            ours.flagged.merge(flagged);
            ours.clean.merge(clean);
        }
    }

    /// Returns the comparisons, sorted by name. It is empty unless there are runs of both verdicts.
    pub fn report(&self) -> Vec<FlaggedCleanContrast> {
        let both = self.0.iter().filter_map(|(figure, groups)| {
            let ValueCountsByVerdict { flagged, clean } = groups;
            Some(FlaggedCleanContrast {
                figure: figure.clone(),
                flagged_p50: flagged.median()?,
                clean_p50: clean.median()?,
                more: flagged.count_pairs_above(clean),
                less: clean.count_pairs_above(flagged),
            })
        });
        both.collect()
    }
}

impl RunCountsByValue {
    fn merge(&mut self, other: RunCountsByValue) {
        for (value, count) in other.0 {
            *self.0.entry(value).or_default() += count;
        }
    }

    /// Returns the lower median.
    fn median(&self) -> Option<u64> {
        let half = self.0.values().sum::<u64>().div_ceil(2);
        let mut below = 0;
        let mut counts = self.0.iter();
        let median = counts.find(|(_, count)| {
            below += **count;
            below >= half
        });
        median.map(|(value, _)| *value)
    }

    /// Counts the pairs of a value in `self` and a smaller one in `others` (the Mann-Whitney U,
    /// without ties).
    fn count_pairs_above(&self, others: &RunCountsByValue) -> u64 {
        let mut theirs = others.0.iter().peekable();
        let mut below = 0_u64;
        let mut pairs = 0_u64;
        for (value, count) in &self.0 {
            while let Some((_, more)) = theirs.next_if(|(other, _)| *other < value) {
                below += more;
            }
            pairs = pairs.saturating_add(count.saturating_mul(below));
        }
        pairs
    }
}

/// Keeps the top [`DIGITS`] bits, which bounds the number of distinct values.
fn keep_top_bits(value: u64) -> u64 {
    let drop = (u64::BITS - value.leading_zeros()).saturating_sub(DIGITS);
    value >> drop << drop
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apart(flagged: &[u64], clean: &[u64]) -> MetricHistogramsByVerdict {
        let mut apart = MetricHistogramsByVerdict::default();
        for (verdict, values) in [(Verdict::Flagged, flagged), (Verdict::Clean, clean)] {
            for value in values {
                apart.add("x", verdict, *value);
            }
        }
        apart
    }

    #[test]
    fn pairs_are_counted_and_medians_found() {
        let [found] = &apart(&[5, 7, 9], &[5, 6, 1, 1]).report()[..] else {
            panic!("one figure");
        };
        assert_eq!((found.flagged_p50, found.clean_p50), (7, 1));
        // Of twelve pairs, two fives are equal and one is below six.
        assert_eq!((found.more, found.less), (10, 1));
        assert_eq!(apart(&[1, 2], &[]).report(), []);
    }

    #[test]
    fn merging_is_exact_and_rounding_is_within_one_percent() {
        let mut sum = apart(&[5], &[1 << 40]);
        sum.merge(apart(&[7, 1], &[3]));
        assert_eq!(sum, apart(&[1, 5, 7], &[3, 1 << 40]));
        for value in [0, 1, 127, 128, 1_000_003, u64::MAX] {
            assert!(value - keep_top_bits(value) <= value / 100, "{value}");
        }
    }
}
