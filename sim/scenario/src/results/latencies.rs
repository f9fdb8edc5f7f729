//! How long commands took: a histogram of bounded size, exact to one per cent.

use hdrhistogram::Histogram;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Below this many nanoseconds nothing is told apart.
const LOWEST: u64 = 1_000;

/// No run is longer than this: a day.
const HIGHEST: u64 = 86_400_000_000_000;

/// Decimal digits that are kept.
const DIGITS: u8 = 2;

/// How often each latency occurred. Takes no memory before the first, and the same for any number.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Vec<(u64, u64)>", into = "Vec<(u64, u64)>")]
pub struct Latencies {
    counts: Option<Box<Histogram<u64>>>,
    /// The longest, to the nanosecond.
    longest: u64,
}

// Counts and times are integers; the histogram's type leaves `Eq` out.
impl Eq for Latencies {}

/// How long commands took, in nanoseconds; percentiles are exact to one per cent.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LatencyReport {
    /// How many commands there were.
    pub count: u64,
    /// Half of them took no longer.
    pub p50_ns: u64,
    /// 99 % of them took no longer.
    pub p99_ns: u64,
    /// 99.9 % of them took no longer.
    pub p999_ns: u64,
    /// The longest.
    pub max_ns: u64,
}

impl Latencies {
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

    /// Forgets all of them but the memory.
    pub fn clear(&mut self) {
        self.longest = 0;
        if let Some(counts) = &mut self.counts
            && !counts.is_empty()
        {
            counts.reset();
        }
    }

    /// Adds what another has.
    pub fn merge(&mut self, other: &Latencies) {
        self.longest = self.longest.max(other.longest);
        if let Some(counts) = &other.counts
            && !counts.is_empty()
        {
            let added = self.counts_mut().add(&**counts);
            added.expect("all histograms have the same bounds");
        }
    }

    /// As reports have it.
    pub fn report(&self) -> LatencyReport {
        let Some(counts) = &self.counts else {
            return LatencyReport::default();
        };
        let count = counts.len();
        // Of a thousand equally many parts, how many lie below.
        let [p50_ns, p99_ns, p999_ns] = [500, 990, 999].map(|part| {
            let rank = (u128::from(count) * part).div_ceil(1_000);
            // The library rounds up to a rank. From half a rank below, rounding errors cannot lead to
            // another, up to 2⁵⁰ commands.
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

/// Values and how often each occurs; the last is the longest, which occurs no further time.
impl From<Latencies> for Vec<(u64, u64)> {
    fn from(latencies: Latencies) -> Vec<(u64, u64)> {
        let Some(counts) = latencies.counts.filter(|counts| !counts.is_empty()) else {
            return Vec::new();
        };
        let recorded = counts.iter_recorded();
        let pairs = recorded.map(|step| (step.value_iterated_to(), step.count_at_value()));
        pairs.chain([(latencies.longest, 0)]).collect()
    }
}

impl TryFrom<Vec<(u64, u64)>> for Latencies {
    type Error = String;

    fn try_from(pairs: Vec<(u64, u64)>) -> Result<Latencies, String> {
        let mut latencies = Latencies::default();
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

    fn of(values: &[u64]) -> Latencies {
        let mut latencies = Latencies::default();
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
        assert_eq!(Latencies::default().report(), LatencyReport::default());
    }

    proptest! {
        /// Where one rank more or less would give another answer, of any number of commands.
        #[test]
        fn a_percentile_is_at_exactly_its_rank(count in prop_oneof![1_u64..3_000, 1_u64..1 << 50]) {
            let rank = (count * 990).div_ceil(1_000);
            let is_fast = |fast: u64| {
                let pairs = vec![(LOWEST, fast), (HIGHEST, count - fast), (HIGHEST, 0)];
                Latencies::try_from(pairs).expect("within a day").report().p99_ns < HIGHEST
            };
            prop_assert!(is_fast(rank) && !is_fast(rank - 1));
        }

        /// However they are dealt out, the whole is the same, and so is what is saved and read.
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
            prop_assert_eq!(serde_json::from_str::<Latencies>(&text).expect("readable"), whole);
        }
    }
}
