//! The figures of one build over the seeds of one case.

use schemars::JsonSchema;
use serde::Serialize;

use super::sample::BenchmarkSample;

/// Returns the value of the nearest rank.
pub(super) fn percentile<T: Copy>(sorted: &[T], percent: usize) -> Option<T> {
    let rank = (sorted.len() * percent).div_ceil(100);
    sorted.get(rank.checked_sub(1)?).copied()
}

/// Returns a median that only changes its sign if all values do.
pub(super) fn median(sorted: &[i64]) -> Option<i64> {
    Some(percentile(sorted, 50)?.midpoint(sorted[sorted.len() / 2]))
}

/// The figures of one build in one case.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct BuildSummary {
    /// The median outage. Null if that run did not recover.
    pub median_ns: Option<u64>,
    /// The 95th percentile, likewise. It is the longest outage of fewer than 20 runs.
    pub p95_ns: Option<u64>,
    /// The number of runs that did not recover.
    pub never_recovered: usize,
    /// The lost writes of all runs. Null if none is known, and a run could not be judged for that.
    pub lost_writes: Option<u64>,
    /// The bounces of all runs.
    pub bounces: u64,
}

impl BuildSummary {
    pub(super) fn new(mut samples: Vec<BenchmarkSample>) -> Option<BuildSummary> {
        samples.sort_by_key(|sample| (!sample.recovered, sample.outage_ns));
        let outage = |sample: BenchmarkSample| sample.recovered.then_some(sample.outage_ns);

        let lost_writes: u64 = samples.iter().filter_map(|sample| sample.lost_writes).sum();
        let is_loss_known =
            lost_writes > 0 || samples.iter().all(|sample| sample.lost_writes.is_some());

        Some(BuildSummary {
            median_ns: outage(percentile(&samples, 50)?),
            p95_ns: outage(percentile(&samples, 95)?),
            never_recovered: samples.iter().filter(|sample| !sample.recovered).count(),
            lost_writes: is_loss_known.then_some(lost_writes),
            bounces: samples.iter().map(|sample| sample.bounces).sum(),
        })
    }
}
