//! The sequential test that decides how many runs of real servers a comparison needs.
//!
//! The test has stages of fixed sizes, and each stage gets an equal part of the level. It stops at
//! the first stage with a difference, or without a reason to continue. Stopping without a
//! difference cannot cause a false one, so the level holds whatever the reason is.

use std::iter::successors;

use super::comparison::DistributionComparison;
use super::metric::ComparedRunMetrics;

/// The bound on the probability that a correct model differs in a comparison.
const LEVEL: f64 = 0.005;
/// An uncorrected p-value up to this asks for more runs. One real value outside the range of 25
/// times as many model runs reaches it.
const SUSPICIOUS: f64 = 0.04;
/// The threshold after the screen has found one outlier. Reaching it takes a second one.
const SUSPICIOUS_AFTER_SCREEN: f64 = 0.002;
/// With fewer real runs, nothing is significant among a few hundred rows.
const MIN_REAL_RUNS: usize = 4;
/// The number of real runs doubles up to this.
const MAX_REAL_RUNS: usize = 32;
/// Model runs for each real run, up to the following bound.
const MODEL_RUNS_PER_REAL: usize = 25;
const MAX_MODEL_RUNS: usize = 400;
/// The screen compares one real run with this many of the model, until the real one is typical.
const SCREEN_MODEL_RUNS: [usize; 5] = [3, 6, 12, 25, 50];

/// The runs of one side, in the order of their seeds.
pub trait RunMetricsSource {
    /// The reason why a run has no result.
    type Error;

    /// Returns the first `count` runs, or all if there are fewer seeds. It executes each run once.
    ///
    /// # Errors
    /// If a run fails.
    fn first(&mut self, count: usize) -> Result<&[ComparedRunMetrics], Self::Error>;
}

/// A group-sequential test of the model against real servers.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct GroupSequentialTest {
    /// `true` if the test stops after one real run that lies within the model's range.
    screens: bool,
    min_runs: usize,
    max_runs: usize,
}

impl GroupSequentialTest {
    /// The number of seeds that the first stage needs to find a difference.
    pub const MIN_SEEDS: u64 = (MIN_REAL_RUNS * MODEL_RUNS_PER_REAL) as u64;

    /// Returns a test with at least `real_runs` real runs.
    pub fn at_least(real_runs: usize) -> GroupSequentialTest {
        let least = real_runs.max(MIN_REAL_RUNS);
        GroupSequentialTest {
            screens: false,
            min_runs: least,
            max_runs: least.max(MAX_REAL_RUNS),
        }
    }

    /// Returns a test for many scenarios, which continues after the first real run only if that is
    /// unusual in the model. It misses more of the differences that only some seeds show.
    pub fn screening() -> GroupSequentialTest {
        GroupSequentialTest {
            screens: true,
            ..GroupSequentialTest::at_least(MIN_REAL_RUNS)
        }
    }

    /// Returns this test without the stages that have more than `real_runs` real runs.
    #[must_use]
    pub fn at_most(self, real_runs: usize) -> GroupSequentialTest {
        GroupSequentialTest {
            max_runs: real_runs.clamp(self.min_runs, self.max_runs),
            ..self
        }
    }

    /// Compares the two sides, and returns the last stage.
    ///
    /// # Errors
    /// If a run fails.
    pub fn run<S: RunMetricsSource>(
        self,
        real: &mut S,
        model: &mut S,
    ) -> Result<DistributionComparison, S::Error> {
        let mut stage = |runs: usize, model_runs: usize, stage_level: f64| {
            let real = real.first(runs)?;
            let model = model.first(model_runs)?;
            Ok(DistributionComparison::of(real, model, LEVEL, stage_level))
        };

        // The screen compares one real run with ever more model runs, and may end the test at once.
        if self.screens {
            let mut sizes = SCREEN_MODEL_RUNS.into_iter().peekable();
            while let Some(model_runs) = sizes.next() {
                // At level zero the screen reports no difference, so it uses up none of `LEVEL`.
                let screened = stage(1, model_runs, 0.0)?;
                let is_last = sizes.peek().is_none();
                if screened.is_typical || (is_last && screened.uncorrected > SUSPICIOUS) {
                    return Ok(screened);
                }
            }
        }

        // Each stage doubles the number of real runs, up to the maximum.
        let next = |runs: &usize| (*runs < self.max_runs).then(|| (2 * runs).min(self.max_runs));
        let stage_level = LEVEL / successors(Some(self.min_runs), next).count() as f64;
        let mut runs = self.min_runs;
        loop {
            let model_runs = (runs * MODEL_RUNS_PER_REAL).min(MAX_MODEL_RUNS);
            let compared = stage(runs, model_runs.max(runs), stage_level)?;
            let is_open = if self.screens {
                compared.uncorrected <= SUSPICIOUS_AFTER_SCREEN
            } else {
                compared.uncorrected <= SUSPICIOUS || compared.lacks_common_event
            };
            match next(&runs) {
                Some(more) if is_open && !compared.differs() => runs = more,
                Some(_) | None => return Ok(compared),
            }
        }
    }
}
