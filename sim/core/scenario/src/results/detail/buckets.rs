//! A logarithmic histogram with two buckets per power of two, so that a bucket's upper bound is at
//! most 1.5 times its lower bound.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Two buckets for each bit of a `u64`.
const MAX: usize = 128;

/// Counts of values by magnitude. Zero and one have buckets of their own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<u64>", into = "Vec<u64>")]
pub struct LogScaleHistogram {
    /// The last one is never zero.
    counts: Vec<u64>,
}

impl From<LogScaleHistogram> for Vec<u64> {
    fn from(buckets: LogScaleHistogram) -> Vec<u64> {
        buckets.counts
    }
}

impl TryFrom<Vec<u64>> for LogScaleHistogram {
    type Error = String;

    fn try_from(counts: Vec<u64>) -> Result<LogScaleHistogram, String> {
        if counts.len() > MAX {
            return Err(format!("{} buckets: expected at most {MAX}", counts.len()));
        }
        Ok(LogScaleHistogram { counts })
    }
}

/// The number of values in the range `from..to`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HistogramBucket {
    /// The lower bound, inclusive.
    pub from: u64,
    /// The upper bound, exclusive.
    pub to: u64,
    /// The number of values.
    pub count: u64,
}

impl LogScaleHistogram {
    /// Counts a value.
    #[inline]
    pub fn add(&mut self, value: u64) {
        let index = bucket_of(value);
        if index >= self.counts.len() {
            self.counts.resize(index + 1, 0);
        }
        self.counts[index] += 1;
    }

    /// Adds the counts of `other`.
    pub fn merge(&mut self, other: &LogScaleHistogram) {
        if self.counts.len() < other.counts.len() {
            self.counts.resize(other.counts.len(), 0);
        }
        for (sum, more) in self.counts.iter_mut().zip(&other.counts) {
            *sum = sum.saturating_add(*more);
        }
    }

    /// Returns the number of values above zero.
    pub(crate) fn above_zero(&self) -> u64 {
        self.counts.iter().skip(1).sum()
    }

    /// Returns the non-empty buckets in ascending order.
    pub fn report(&self) -> Vec<HistogramBucket> {
        let used = self.counts.iter().enumerate().filter(|(_, n)| **n > 0);
        used.map(|(index, count)| HistogramBucket {
            from: lower_bound(index),
            to: lower_bound(index + 1),
            count: *count,
        })
        .collect()
    }
}

#[inline]
fn bucket_of(value: u64) -> usize {
    if value < 2 {
        return value as usize;
    }
    let exponent = value.ilog2();
    let upper_half = (value >> (exponent - 1)) & 1;
    (2 * exponent) as usize + upper_half as usize
}

/// Returns the lower bound of a bucket.
fn lower_bound(index: usize) -> u64 {
    match index {
        0 | 1 => index as u64,
        MAX.. => u64::MAX,
        _ => (2 + (index as u64 & 1)) << (index / 2 - 1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_is_in_its_bucket() {
        let spots = (0..63).flat_map(|e| [1_u64 << e, (1 << e) + 1, (3 << e) >> 1, (1 << e) - 1]);
        for value in spots.chain([u64::MAX - 1]) {
            let index = bucket_of(value);
            assert!(index < MAX, "{value}");
            assert!(lower_bound(index) <= value, "{value}");
            assert!(value < lower_bound(index + 1), "{value}");
        }
        assert!((0..MAX).all(|index| lower_bound(index) < lower_bound(index + 1)));
    }

    #[test]
    fn counts_add_up() {
        let mut buckets = LogScaleHistogram::default();
        let mut others = LogScaleHistogram::default();
        for value in [0, 0, 1, 5] {
            buckets.add(value);
        }
        for value in [5, 4_000] {
            others.add(value);
        }
        buckets.merge(&others);
        let counted: Vec<_> = buckets
            .report()
            .iter()
            .map(|b| (b.from, b.to, b.count))
            .collect();
        assert_eq!(
            counted,
            [(0, 1, 2), (1, 2, 1), (4, 6, 2), (3_072, 4_096, 1)]
        );
    }
}
