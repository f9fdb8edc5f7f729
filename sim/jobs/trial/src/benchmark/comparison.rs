//! The differences between two builds in one case.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_engine::Duration;
use schemars::JsonSchema;
use serde::Serialize;
use strum::VariantArray;

use super::difference::BenchmarkMeasure::{
    self, Bounces, LongDelay, LostWrites, NoRecovery, Outage, Pause,
};
use super::difference::{BuildDifference, NEGLIGIBLE};
use super::mean_test::may_be_timer_shift;
use super::outage_change::{MeanChange, PhaseChange, TailChange, largest_part};
use super::sample::{BenchmarkRun, SamplePair};
use super::sign_test::median_interval;
use super::summary::BuildSummary;

/// The probability with which a whole benchmark may show a difference where there is none.
const ERROR_RATE: f64 = 0.05;

/// The evidence of a single test, without a correction for the others.
pub(super) const WEAK_EVIDENCE: f64 = 1.0 / ERROR_RATE;

/// The measures that every case has. Only a few have a pause, whose test adds at most a fifth to the
/// error rate.
const MEASURES_PER_ROW: usize = BenchmarkMeasure::VARIANTS.len() - 1;

/// Returns the evidence that a difference needs in a benchmark with this many rows (Bonferroni).
pub fn required_evidence(rows: usize) -> f64 {
    (rows * MEASURES_PER_ROW) as f64 / ERROR_RATE
}

/// The standard by which the runs of one case are compared.
#[derive(Copy, Clone, Debug)]
pub struct ComparisonCriteria {
    /// See [`required_evidence`].
    pub required: f64,
    /// The time between two attempts of the client.
    pub pace: Duration,
    /// True if released servers fail this case, so that two builds that fail it are merely equal.
    pub may_never_recover: bool,
    pub max_regression: Option<Duration>,
}

/// Two builds in one case.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct CaseComparison {
    /// The number of seeds that were measured on both builds. All figures come from those.
    pub measured_seeds: usize,
    /// The figures of the first and the second build. Null without such a seed.
    pub builds: Option<[BuildSummary; 2]>,
    /// The differences that chance does not explain, the largest first.
    pub differences: Vec<BuildDifference>,
    /// Harm that is new in the second build, in too few seeds to be significant.
    pub suspicion: Option<BuildDifference>,
    /// The confidence interval for the median change of the outage. Null if there are too few seeds.
    pub outage_change_ns: Option<[i64; 2]>,
    /// The mean outage. Null if the builds never both recovered.
    pub mean_outage: Option<MeanChange>,
    /// The mean pause of a hand-over, measured at the primary. Null if there was no such pause in a
    /// seed in which both builds recovered.
    pub mean_pause: Option<MeanChange>,
    /// The phases that occur. Their means add up to the mean outage.
    pub phases: Vec<PhaseChange>,
    /// The runs of both builds, for each seed from the first.
    pub runs: Vec<[BenchmarkRun; 2]>,
    #[serde(skip)]
    pub tail: Option<TailChange>,
    /// A change of the mean outage or pause that only a test without the correction for other rows
    /// confirms.
    #[serde(skip)]
    pub likely_change: Option<BuildDifference>,
    /// Each kind of harm that is new in the second build, whether it is significant or not.
    #[serde(skip)]
    pub(super) new_harm: Vec<BuildDifference>,
    /// The differences that chance may explain.
    #[serde(skip)]
    pub(super) unconfirmed: Vec<BuildDifference>,
    #[serde(skip)]
    pub criteria: ComparisonCriteria,
}

impl CaseComparison {
    pub fn new(runs: Vec<[BenchmarkRun; 2]>, criteria: ComparisonCriteria) -> CaseComparison {
        let required = criteria.required;
        let pairs: Vec<SamplePair> = runs
            .iter()
            .filter_map(|[old, new]| Some([old.sample()?, new.sample()?]))
            .collect();
        let [old, new] =
            [0, 1].map(|build| BuildSummary::new(pairs.iter().map(|pair| pair[build]).collect()));

        let phases = PhaseChange::all(&pairs, required);
        let mean_outage = MeanChange::of_outage(&pairs, &phases, criteria.pace, required);
        let mean_pause = MeanChange::of_pause(&pairs, required);
        let tail = TailChange::new(&pairs);

        let is_confirmed = |difference: &BuildDifference| match difference.measure {
            Outage => mean_outage.is_some_and(|mean| mean.is_significant()),
            Pause => mean_pause.is_some_and(|mean| mean.is_significant()),
            NoRecovery | LongDelay => difference.evidence() >= required,
            LostWrites | Bounces => {
                // A periodic timer that merely runs later in one build can look like a steady
                // change, until a rare seed makes up for it.
                difference.evidence() >= required
                    && !may_be_timer_shift(&difference.measure.figures(&pairs))
            }
        };
        let all = BenchmarkMeasure::VARIANTS
            .iter()
            .filter_map(|measure| BuildDifference::new(*measure, &pairs))
            .collect_vec();
        let (mut differences, unconfirmed): (Vec<_>, Vec<_>) =
            all.iter().copied().partition(is_confirmed);
        drop_pause_within_outage(&mut differences);
        differences.sort_by_key(|difference| Reverse(difference.size()));

        // A shift of all outages also counts as a long delay. Without a change of the tail (the
        // 95th percentile), it is listed only as a change of the mean.
        if tail.is_none()
            && let Some(mean) = mean_outage.filter(MeanChange::is_significant)
        {
            differences.retain(|difference| {
                difference.measure != LongDelay || difference.is_worse() != (mean.change_ns > 0)
            });
        }

        // `WEAK_EVIDENCE` is the threshold of a single test, without the correction for other rows.
        let is_likely = |difference: &BuildDifference| {
            let mean = match difference.measure {
                Outage => MeanChange::of_outage(&pairs, &phases, criteria.pace, WEAK_EVIDENCE),
                Pause => MeanChange::of_pause(&pairs, WEAK_EVIDENCE),
                NoRecovery | LongDelay | LostWrites | Bounces => None,
            };
            mean.is_some_and(|mean| mean.is_significant())
        };
        let likely_change = unconfirmed.iter().copied().find(is_likely);

        let mut new_harm = all;
        new_harm.retain(|difference| is_new_harm(difference, &pairs, tail));

        CaseComparison {
            measured_seeds: pairs.len(),
            builds: old.zip(new).map(Into::into),
            differences,
            suspicion: new_harm.iter().copied().find(|harm| !is_confirmed(harm)),
            outage_change_ns: median_interval(&Outage.changes(&pairs), required),
            mean_outage,
            mean_pause,
            phases,
            runs,
            tail,
            likely_change,
            new_harm,
            unconfirmed,
            criteria,
        }
    }

    /// Returns the size beyond which a change of the mean outage or pause would have shown.
    pub fn resolution_ns(&self) -> Option<u64> {
        let of_outage = self.mean_outage?.resolution_ns()?;
        match self.mean_pause {
            Some(pause) => Some(of_outage.max(pause.resolution_ns()?)),
            None => Some(of_outage),
        }
    }

    /// Returns the phase that has changed most in the direction of `change`.
    pub fn main_phase(&self, change: i64) -> Option<&PhaseChange> {
        largest_part(&self.phases, change)
    }

    pub fn has_any_recovery(&self) -> bool {
        let mut builds = self.builds.iter().flatten();
        builds.any(|build| build.never_recovered < self.measured_seeds)
    }

    /// Returns false if a run was not measured, or if no run completed a failover that all should.
    pub fn is_measured(&self) -> bool {
        let is_complete = !self.runs.is_empty() && self.measured_seeds == self.runs.len();
        is_complete && (self.has_any_recovery() || self.criteria.may_never_recover)
    }

    pub fn is_equal_so_far(&self) -> bool {
        self.differences.is_empty() && self.unconfirmed.is_empty()
    }
}

/// Removes a change of the pause that the change of the outage already includes.
fn drop_pause_within_outage(differences: &mut Vec<BuildDifference>) {
    let mut all = differences.iter().copied();
    let Some(outage) = all.find(|difference| difference.measure == Outage) else {
        return;
    };
    differences.retain(|difference| {
        let is_included = difference.is_worse() == outage.is_worse()
            && difference.change.unsigned_abs() <= outage.change.unsigned_abs() + NEGLIGIBLE.0;
        difference.measure != Pause || !is_included
    });
}

/// Returns whether the second build does a kind of harm that the first does not.
///
/// That is too serious for "no difference", even in one run. A rare mishap of the first build does not
/// excuse a frequent one of the second, so more seeds cannot make such harm pass.
fn is_new_harm(
    difference: &BuildDifference,
    pairs: &[SamplePair],
    tail: Option<TailChange>,
) -> bool {
    let is_frequent = difference.evidence() >= WEAK_EVIDENCE;
    let is_new = match difference.measure {
        Outage | Pause => false,
        NoRecovery => difference.better == 0 || is_frequent,
        // Any build loses an election now and then.
        LongDelay => {
            tail.is_some_and(|tail| tail.change_ns() > 0 && (tail.outliers > 1 || is_frequent))
        }
        LostWrites | Bounces => {
            let figures = difference.measure.figures(pairs);
            let [old, new] =
                [0, 1].map(|build| figures.iter().filter(|pair| pair[build] > 0).count());
            old == 0 || (is_frequent && new >= 2 * old)
        }
    };
    is_new && difference.is_worse()
}
