//! The ways in which two runs of one seed can differ, and their counts over the seeds.

use itertools::Itertools;
use rebound_engine::Duration;
use schemars::JsonSchema;
use serde::Serialize;
use strum::VariantArray;

use super::cases::THINK_TIME;
use super::mean_test::mean;
use super::sample::{BenchmarkSample, SamplePair};
use super::sign_test::evidence;
use super::summary::median;
use BenchmarkMeasure::{Bounces, LongDelay, LostWrites, NoRecovery, Outage, Pause};

/// Times that are this close are equal. A few more system calls already move one by microseconds.
pub(super) const NEGLIGIBLE: Duration = Duration::millis(5);

/// Counts that are this close are equal. A split brain loses a write more if it lasts 50 ms longer.
const NEGLIGIBLE_PERCENT: i64 = 5;

/// A difference that a failed election causes, and the random delays of a successful one do not.
pub const LONG_DELAY: Duration = Duration::secs(2);

/// A way in which a run can be worse than another.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, VariantArray)]
#[serde(rename_all = "kebab-case")]
pub enum BenchmarkMeasure {
    /// It did not recover.
    NoRecovery,
    /// Both recovered, and its outage was longer.
    Outage,
    /// Its outage was over 2 s longer. This finds a change of the tail that the mean leaves open.
    LongDelay,
    /// Both recovered, and its primary held writes for longer during a hand-over.
    Pause,
    /// It lost more writes.
    LostWrites,
    /// It had more bounces.
    Bounces,
}

impl BenchmarkMeasure {
    /// Returns the figure of a run, unless it is unknown. More is worse.
    pub fn figure(self, sample: &BenchmarkSample) -> Option<i64> {
        let figure = match self {
            NoRecovery => u64::from(!sample.recovered),
            Outage | LongDelay => sample.outage_ns,
            Pause => sample.pause_ns,
            LostWrites => sample.lost_writes?,
            Bounces => sample.bounces,
        };
        Some(figure as i64)
    }

    /// Returns the figures of both builds, for the seeds in which they can be compared.
    pub(super) fn figures(self, pairs: &[SamplePair]) -> Vec<[i64; 2]> {
        let is_comparable = |[old, new]: &&SamplePair| match self {
            Outage | LongDelay | Pause => old.recovered && new.recovered,
            NoRecovery | LostWrites | Bounces => true,
        };
        let comparable = pairs.iter().filter(is_comparable);
        comparable
            .filter_map(|[old, new]| Some([self.figure(old)?, self.figure(new)?]))
            .collect()
    }

    /// Returns the change in each seed, in ascending order. A negligible one is zero.
    pub(super) fn changes(self, pairs: &[SamplePair]) -> Vec<i64> {
        let change = |[old, new]: [i64; 2]| {
            let negligible = match self {
                NoRecovery => 0,
                Outage | Pause => NEGLIGIBLE.0 as i64,
                LongDelay => LONG_DELAY.0 as i64,
                LostWrites | Bounces => old.max(new) * NEGLIGIBLE_PERCENT / 100,
            };
            if (new - old).abs() > negligible {
                new - old
            } else {
                0
            }
        };
        self.figures(pairs)
            .into_iter()
            .map(change)
            .sorted()
            .collect()
    }

    /// Returns the time without service that is as bad as one unit.
    fn weight(self) -> Duration {
        match self {
            NoRecovery => Duration::secs(3600),
            Outage | LongDelay | Pause => Duration(1),
            LostWrites => THINK_TIME,
            Bounces => Duration::millis(1),
        }
    }
}

/// A difference between two builds.
#[derive(Copy, Clone, Debug, Serialize, JsonSchema)]
pub struct BuildDifference {
    /// The figure that differs.
    pub measure: BenchmarkMeasure,
    /// The seeds in which the second build is better.
    pub better: usize,
    /// The seeds in which it is worse.
    pub worse: usize,
    /// The seeds in which the figure could be compared.
    pub seeds: usize,
    /// The mean change for `outage` and `pause`, and otherwise the median change in the seeds that differ. A
    /// time is in nanoseconds. More is worse.
    pub change: i64,
    /// The sum of the changes.
    #[serde(skip)]
    total: i64,
}

impl BuildDifference {
    /// Returns `None` if no seed differs.
    pub(super) fn new(measure: BenchmarkMeasure, pairs: &[SamplePair]) -> Option<BuildDifference> {
        let mut changes = measure.changes(pairs);
        let seeds = changes.len();
        changes.retain(|change| *change != 0);

        let mut change = median(&changes)?;
        if matches!(measure, Outage | Pause) {
            let exact = measure
                .figures(pairs)
                .into_iter()
                .map(|[old, new]| new - old);
            change = mean(&exact.collect_vec())?;
        }

        let better = changes.partition_point(|change| *change < 0);
        Some(BuildDifference {
            measure,
            better,
            worse: changes.len() - better,
            seeds,
            change,
            total: changes.iter().sum(),
        })
    }

    pub fn is_worse(&self) -> bool {
        self.change > 0
    }

    /// Returns the evidence of the sign test. Many small gains prove nothing if a few large losses
    /// outweigh them.
    pub(super) fn evidence(&self) -> f64 {
        if self.total.signum() == self.change.signum() {
            evidence(self.better, self.worse)
        } else {
            0.0
        }
    }

    /// Returns its effect on an average failover, in nanoseconds without service.
    pub fn size(&self) -> u64 {
        self.measure.weight().times(self.total.unsigned_abs()).0 / self.seeds as u64
    }
}
