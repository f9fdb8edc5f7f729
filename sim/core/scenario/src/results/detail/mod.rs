//! The distributions that `sweep --detail` collects: redirect chains, bounces, redirects by seed
//! and time, and metrics of runs with and without findings.
//!
//! Memory is bounded, and merging is commutative and associative.

mod bins;
mod buckets;
mod flagged_vs_clean;
mod heat;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use bins::TimeBins;
pub use buckets::{HistogramBucket, LogScaleHistogram};
pub use flagged_vs_clean::{FlaggedCleanContrast, MetricHistogramsByVerdict};
pub use heat::{HeatMapRow, RedirectHeatMap, RedirectHeatMapTally, RunBins};

/// The distributions of a set of runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SweepDetailTally {
    /// Completed commands by their number of redirects.
    pub chains: LogScaleHistogram,
    /// Completed commands by their number of bounces.
    pub bounces: LogScaleHistogram,
    /// Redirects by seed and time.
    pub redirects: RedirectHeatMapTally,
    /// The figures of flagged and of clean runs.
    pub apart: MetricHistogramsByVerdict,
}

impl SweepDetailTally {
    /// Adds the runs of `other`.
    pub fn merge(&mut self, other: SweepDetailTally) {
        self.chains.merge(&other.chains);
        self.bounces.merge(&other.bounces);
        self.redirects.merge(other.redirects);
        self.apart.merge(other.apart);
    }

    /// Builds the report. The argument holds the read and write outages of all clients.
    pub(super) fn report(&self, [reads, writes]: [LogScaleHistogram; 2]) -> SweepDetailReport {
        SweepDetailReport {
            chains: self.chains.report(),
            bounces: self.bounces.report(),
            read_outages_ns: reads.report(),
            write_outages_ns: writes.report(),
            redirects: self.redirects.report(),
            apart: self.apart.report(),
        }
    }
}

/// The part of a sweep's report that `--detail` adds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SweepDetailReport {
    /// Completed commands by their number of redirects.
    pub chains: Vec<HistogramBucket>,
    /// Completed commands by their number of bounces.
    pub bounces: Vec<HistogramBucket>,
    /// Clients of all runs by their longest read outage, in nanoseconds. A client without an outage
    /// counts as zero.
    pub read_outages_ns: Vec<HistogramBucket>,
    /// Clients of all runs by their longest write outage, in nanoseconds.
    pub write_outages_ns: Vec<HistogramBucket>,
    /// Redirects by seed and time.
    pub redirects: RedirectHeatMap,
    /// Each figure in flagged and in clean runs. Empty unless there are runs of both verdicts.
    #[serde(default)]
    pub apart: Vec<FlaggedCleanContrast>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use rebound_engine::Time;

    type Run = (u64, Vec<u64>);

    fn detail<'a>(runs: impl IntoIterator<Item = &'a Run>) -> SweepDetailTally {
        let mut detail = SweepDetailTally::default();
        for (seed, times) in runs {
            let mut bins = RunBins::default();
            for time in times {
                bins.add(Time(*time), 1);
                detail.chains.add(*time % 9_000);
                detail.bounces.add(*time);
            }
            detail.redirects.add(*seed, &bins);
        }
        detail
    }

    fn some_runs() -> impl Strategy<Value = Vec<Run>> {
        let seed = prop_oneof![0u64..300, any::<u64>()];
        let times = prop::collection::vec(0u64..1 << 36, 0..6);
        prop::collection::btree_map(seed, times, 0..80).prop_map(|runs| runs.into_iter().collect())
    }

    proptest! {
        #[test]
        fn merging_is_commutative_and_associative(
            runs in some_runs(), keys in prop::collection::vec(0usize..4, 80), turn in 0usize..4
        ) {
            let whole = detail(&runs);
            let part = |k| detail(runs.iter().zip(&keys).filter(|(_, key)| **key == k).map(|(r, _)| r));
            let mut parts: Vec<_> = (0..4).map(part).collect();
            parts.rotate_left(turn);
            let mut left = SweepDetailTally::default();
            for part in parts.clone() {
                left.merge(part);
            }
            prop_assert_eq!(&left, &whole);
            let right = parts.into_iter().rev().fold(SweepDetailTally::default(), |sum, mut part| {
                part.merge(sum);
                part
            });
            prop_assert_eq!(&right, &whole);
            let text = serde_json::to_string(&whole).expect("serializable");
            prop_assert_eq!(serde_json::from_str::<SweepDetailTally>(&text).expect("readable"), whole);
        }
    }

    #[test]
    fn memory_stays_bounded() {
        let runs: Vec<Run> = (0..4_096).map(|n| (n, vec![n << 24, n << 23])).collect();
        let report = detail(&runs).report(Default::default()).redirects;
        assert_eq!((report.rows.len(), report.seeds_per_row), (64, 64));
        assert!(
            report
                .rows
                .iter()
                .all(|row| row.redirects.len() <= 64 && row.runs == 64)
        );
        let found: u64 = report.rows.iter().flat_map(|row| &row.redirects).sum();
        assert_eq!(found, 2 * 4_096);
    }
}
