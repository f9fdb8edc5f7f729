//! A histogram of command latencies, with bounded size and a precision of 1%.

use hdrhistogram::Histogram;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The resolution, in nanoseconds.
const LOWEST: u64 = 1_000;

/// One day in nanoseconds, which is longer than any run.
const HIGHEST: u64 = 86_400_000_000_000;

/// Significant decimal digits.
const DIGITS: u8 = 2;

/// A histogram of latencies. It allocates on the first value and never grows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Vec<(u64, u64)>", into = "Vec<(u64, u64)>")]
pub struct LatencyHistogram {
    counts: Option<Box<Histogram<u64>>>,
    /// The exact maximum, in nanoseconds.
    longest: u64,
}

// Counts and times are integers; the histogram's type leaves `Eq` out.
impl Eq for LatencyHistogram {}

/// Command latencies in nanoseconds. Percentiles are accurate to within 1%.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LatencyReport {
    /// The number of commands.
    pub count: u64,
    /// The median.
    pub p50_ns: u64,
    /// The 99th percentile.
    pub p99_ns: u64,
    /// The 99.9th percentile.
    pub p999_ns: u64,
    /// The maximum.
    pub max_ns: u64,
}

impl LatencyHistogram {
    /// Counts a latency, in nanoseconds.
    #[inline]
    pub fn add(&mut self, nanos: u64) {
        self.longest = self.longest.max(nanos);
        self.counts_mut().saturating_record(nanos);
    }

    #[inline]
    fn counts_mut(&mut self) -> &mut Histogram<u64> {
        self.counts.get_or_insert_with(|| {
            let counts = Histogram::new_with_bounds(LOWEST, HIGHEST, DIGITS);
            Box::new(counts.expect("the bounds are in order"))
        })
    }

    /// Removes all values and keeps the allocation.
    pub(crate) fn clear(&mut self) {
        self.longest = 0;
        if let Some(counts) = &mut self.counts
            && !counts.is_empty()
        {
            counts.reset();
        }
    }

    /// Adds the values of `other`.
    pub fn merge(&mut self, other: &LatencyHistogram) {
        self.longest = self.longest.max(other.longest);
        if let Some(counts) = &other.counts
            && !counts.is_empty()
        {
            let added = self.counts_mut().add(&**counts);
            added.expect("all histograms have the same bounds");
        }
    }

    /// Returns the count, the percentiles and the maximum.
    pub fn report(&self) -> LatencyReport {
        let Some(counts) = &self.counts else {
            return LatencyReport::default();
        };
        let count = counts.len();
        // The quantiles are in thousandths.
        let [p50_ns, p99_ns, p999_ns] = [500, 990, 999].map(|part| {
            let rank = (u128::from(count) * part).div_ceil(1_000);
            // The library rounds up to a rank. Asking for half a rank less keeps floating-point
            // error from selecting the next one, for up to 2⁵⁰ commands.
            let quantile = (rank as f64 - 0.5) / count.max(1) as f64;
            counts.value_at_quantile(quantile).min(self.longest)
        });
        LatencyReport {
            count,
            p50_ns,
            p99_ns,
            p999_ns,
            max_ns: self.longest,
        }
    }
}

/// Serializes as pairs of value and count. The last pair holds the exact maximum, with count zero.
impl From<LatencyHistogram> for Vec<(u64, u64)> {
    fn from(latencies: LatencyHistogram) -> Vec<(u64, u64)> {
        let Some(counts) = latencies.counts.filter(|counts| !counts.is_empty()) else {
            return Vec::new();
        };
        let recorded = counts.iter_recorded();
        let pairs = recorded.map(|step| (step.value_iterated_to(), step.count_at_value()));
        pairs.chain([(latencies.longest, 0)]).collect()
    }
}

impl TryFrom<Vec<(u64, u64)>> for LatencyHistogram {
    type Error = String;

    fn try_from(pairs: Vec<(u64, u64)>) -> Result<LatencyHistogram, String> {
        let mut latencies = LatencyHistogram::default();
        if let Some((longest, counted)) = pairs.split_last() {
            latencies.longest = longest.0;
            for (value, count) in counted {
                let recorded = latencies.counts_mut().record_n(*value, *count);
                recorded.map_err(|_| format!("a latency of {value} ns: expected at most a day"))?;
            }
        }
        Ok(latencies)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn of(values: &[u64]) -> LatencyHistogram {
        let mut latencies = LatencyHistogram::default();
        values.iter().for_each(|value| latencies.add(*value));
        latencies
    }

    #[test]
    fn percentiles_are_nearest_ranks() {
        let values: Vec<u64> = (1..=1_000).map(|n| n * 1_000_000).collect();
        let report = of(&values).report();
        let near = |found: u64, expected: u64| found.abs_diff(expected) <= expected / 100;
        assert_eq!((report.count, report.max_ns), (1_000, 1_000_000_000));
        assert!(near(report.p50_ns, 500_000_000), "{report:?}");
        assert!(near(report.p99_ns, 990_000_000), "{report:?}");
        assert!(near(report.p999_ns, 999_000_000), "{report:?}");
        assert_eq!(
            LatencyHistogram::default().report(),
            LatencyReport::default()
        );
    }

    proptest! {
        /// The data are chosen so that a rank that is off by one changes the result.
        #[test]
        fn a_percentile_is_at_exactly_its_rank(count in prop_oneof![1_u64..3_000, 1_u64..1 << 50]) {
            let rank = (count * 990).div_ceil(1_000);
            let is_fast = |fast: u64| {
                let pairs = vec![(LOWEST, fast), (HIGHEST, count - fast), (HIGHEST, 0)];
                LatencyHistogram::try_from(pairs).expect("within a day").report().p99_ns < HIGHEST
            };
            prop_assert!(is_fast(rank) && !is_fast(rank - 1));
        }

        #[test]
        fn the_whole_is_the_sum_of_its_parts(
            one in prop::collection::vec(0u64..HIGHEST, 0..40),
            other in prop::collection::vec(0u64..10_000_000, 0..40),
        ) {
            let whole = of(&[one.clone(), other.clone()].concat());
            let mut sum = of(&one);
            sum.merge(&of(&other));
            prop_assert_eq!(&sum, &whole);
            let text = serde_json::to_string(&whole).expect("serializable");
            prop_assert_eq!(serde_json::from_str::<LatencyHistogram>(&text).expect("readable"), whole);
        }
    }
}
