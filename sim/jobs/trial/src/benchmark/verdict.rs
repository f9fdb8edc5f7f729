//! The verdict of a case, its check against `--max-regression`, and its need for further seeds.

use rebound_diagnosis::harm_change::HarmChange;
use rebound_engine::Duration;
use rebound_scenario::results::Harm;
use schemars::JsonSchema;
use serde::Serialize;

use super::comparison::{CaseComparison, WEAK_EVIDENCE};
use super::difference::BenchmarkMeasure::{LongDelay, Outage, Pause};
use super::difference::{BuildDifference, NEGLIGIBLE};
use super::sign_test::evidence;

/// This many seeds show an event of one run in twenty, and so the tail, with a probability of 95%.
const TAIL_SEEDS: usize = 60;

/// A change of the outage is not worth further seeds once it is known to be below this share.
const MINOR_PERCENT: i64 = 5;

/// The second build of a case, compared with the first.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum CaseVerdict {
    /// It has a confirmed gain, and nothing points the other way.
    Better,
    /// It has a confirmed loss, and nothing points the other way.
    Worse,
    /// It has a confirmed difference, but another figure or the tail points the other way.
    Mixed,
    /// No difference was found, and the change of the mean outage has a bound.
    Unchanged,
    /// No run of either build recovered, as on some released servers.
    NeitherRecovers,
    /// There are too few seeds for a bound, or to confirm a likely change.
    Open,
    /// A run was not measured, or new harm may be chance.
    Inconclusive,
}

/// The effect of a case on the exit code.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RegressionCheck {
    /// Exit code 0.
    Passed,
    /// Exit code 3.
    Undecided,
    /// Exit code 1.
    Failed,
}

impl CaseComparison {
    pub fn verdict(&self) -> CaseVerdict {
        // A loss is any confirmed difference for the worse, not only lost writes.
        let has_loss = self.differences.iter().any(BuildDifference::is_worse);
        // New harm, of a kind that the first build does not do, fails a limit with less evidence
        // than a difference needs.
        if !has_loss && self.check() == RegressionCheck::Failed {
            return if self.differences.is_empty() {
                CaseVerdict::Worse
            } else {
                CaseVerdict::Mixed
            };
        }
        if !has_loss && (!self.is_measured() || self.suspicion.is_some()) {
            return CaseVerdict::Inconclusive;
        }

        if self.differences.is_empty() {
            return match self.resolution_ns() {
                Some(_) if self.has_open_change() => CaseVerdict::Open,
                Some(_) => CaseVerdict::Unchanged,
                None if self.has_any_recovery() => CaseVerdict::Open,
                None => CaseVerdict::NeitherRecovers,
            };
        }

        // A longer tail needs no proof to withhold "better". Nor does a mean that contradicts the
        // count of long delays.
        let mut changes: Vec<i64> = self
            .differences
            .iter()
            .map(|difference| difference.change)
            .collect();
        changes.extend(self.likely_change.map(|difference| difference.change));
        changes.extend(self.tail.map(|tail| tail.change_ns()));
        if self
            .differences
            .iter()
            .any(|difference| difference.measure == LongDelay)
        {
            changes.extend(self.mean_outage.map(|mean| mean.change_ns));
        }

        if changes.iter().all(|change| *change < 0) {
            CaseVerdict::Better
        } else if changes.iter().all(|change| *change > 0) {
            CaseVerdict::Worse
        } else {
            CaseVerdict::Mixed
        }
    }

    /// Returns whether the mean or the tail has moved, in a direction that further seeds may confirm.
    pub fn has_open_change(&self) -> bool {
        self.likely_change.is_some() || self.tail.is_some() || self.may_be_slower()
    }

    /// Returns whether a slowdown is likely, or the mean outage has clearly grown in these seeds.
    pub fn may_be_slower(&self) -> bool {
        let change = self.mean_outage.and_then(|mean| {
            let [old, new] = mean.means_ns.map(i64::unsigned_abs);
            HarmChange::of_figures(Harm::LongOutage, old, new)
        });
        change.is_some_and(|change| change.is_regression())
            || self.likely_change.is_some_and(|likely| likely.is_worse())
    }

    /// Judges the second build by its confirmed losses. `--max-regression` tolerates only a slowdown.
    pub fn check(&self) -> RegressionCheck {
        let limit = self.criteria.max_regression.unwrap_or(Duration::ZERO);

        let exceeds_limit = |difference: &BuildDifference| {
            let size = match self.tail {
                Some(tail) if difference.measure == LongDelay => tail.change_ns(),
                Some(_) | None => difference.size() as i64,
            };
            let is_slowdown = matches!(difference.measure, Outage | Pause | LongDelay);
            difference.is_worse() && (!is_slowdown || i128::from(size) > i128::from(limit.0))
        };
        let harms = self
            .new_harm
            .iter()
            .filter(|harm| harm.measure != LongDelay || exceeds_limit(harm));

        // Chance does not give a healthy build a new kind of harm in every seed, or in many. It does
        // give it a few long delays, which therefore need a limit to exceed.
        let is_proven = |harm: &BuildDifference| {
            let is_frequent = harm.worse == harm.seeds || harm.evidence() >= WEAK_EVIDENCE;
            is_frequent && (harm.measure != LongDelay || self.criteria.max_regression.is_some())
        };
        if self.differences.iter().any(exceeds_limit) || harms.clone().any(is_proven) {
            return RegressionCheck::Failed;
        }

        // With a limit, a pass claims that each change is within it, as far as it can be measured.
        let is_outage_bounded =
            (self.mean_outage).is_some_and(|mean| mean.is_within(limit.max(self.criteria.pace)));
        let is_pause_bounded =
            (self.mean_pause).is_none_or(|mean| mean.is_within(limit.max(NEGLIGIBLE)));
        // Without one, it claims that some test could have shown a slowdown, and that none is in sight.
        let has_enough_seeds = self.resolution_ns().is_some()
            || evidence(self.measured_seeds, 0) >= self.criteria.required;
        let is_bounded = match self.criteria.max_regression {
            Some(_) => is_outage_bounded && is_pause_bounded,
            None => has_enough_seeds && !self.may_be_slower(),
        };
        // Nothing is slower than a baseline that never recovers.
        let lacks_baseline = self
            .builds
            .as_ref()
            .is_some_and(|[old, _]| old.never_recovered == self.measured_seeds);

        if self.is_measured() && harms.count() == 0 && (is_bounded || lacks_baseline) {
            RegressionCheck::Passed
        } else {
            RegressionCheck::Undecided
        }
    }

    /// Returns whether the verdict or the exit code waits for further seeds.
    pub fn lacks_seeds(&self) -> bool {
        let has_limit = self.criteria.max_regression.is_some();
        let blocks_job =
            has_limit && self.is_measured() && self.check() == RegressionCheck::Undecided;
        let is_tail_open = self.tail.is_some()
            && self
                .unconfirmed
                .iter()
                .any(|difference| difference.measure == LongDelay);

        blocks_job
            || is_tail_open
            || self.suspicion.is_some()
            || self.verdict() == CaseVerdict::Open
    }

    /// Returns its relative claim to further seeds, which is zero if they would change nothing.
    pub fn openness(&self) -> f64 {
        // A seed that was not measured keeps the case inconclusive, whatever follows.
        if self.measured_seeds < self.runs.len() {
            return 0.0;
        }

        if self.verdict() == CaseVerdict::Open {
            16.0
        } else if self.lacks_seeds() {
            8.0
        } else if self.may_hide_difference() {
            2.0
        } else if self.runs.len() < TAIL_SEEDS {
            0.5
        } else {
            0.0
        }
    }

    /// Returns whether a difference that matters is neither confirmed nor ruled out.
    fn may_hide_difference(&self) -> bool {
        let baseline = self.mean_outage.map_or(0, |mean| mean.means_ns[0]);
        let minor = self
            .criteria
            .pace
            .0
            .max((baseline * MINOR_PERCENT / 100) as u64);

        self.unconfirmed.iter().any(|difference| {
            if matches!(difference.measure, Outage | Pause) {
                self.resolution_ns() > Some(minor)
            } else {
                self.differences.is_empty() && difference.evidence() > 2.0
            }
        })
    }
}
