//! The differences between two builds in one case, and the need for further seeds.

use std::cmp::Reverse;

use rebound_engine::Duration;
use schemars::JsonSchema;
use serde::Serialize;
use strum::VariantArray;

use super::cases::THINK_TIME;
use super::sample::{BenchmarkRun, BenchmarkSample};
use super::sign_test::{evidence, median_interval};
use BenchmarkMeasure::{Bounces, LongDelay, LostWrites, NoRecovery, Outage};

/// The probability with which a whole benchmark may show a difference where there is none.
const ERROR_RATE: f64 = 0.05;

/// Outages that are this close are equal. A few more system calls already move one by microseconds.
const NEGLIGIBLE: Duration = Duration::millis(5);

/// A difference that a failed election causes, and the random delays of a successful one do not.
pub const LONG_DELAY: Duration = Duration::secs(2);

/// Returns the evidence that a difference needs in a benchmark with this many rows (Bonferroni).
pub fn required_evidence(rows: usize) -> f64 {
    (rows * BenchmarkMeasure::VARIANTS.len()) as f64 / ERROR_RATE
}

/// A way in which a run can be worse than another.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, VariantArray)]
#[serde(rename_all = "kebab-case")]
pub enum BenchmarkMeasure {
    /// It did not recover.
    NoRecovery,
    /// Both recovered, and its outage was longer.
    Outage,
    /// Its outage was over 2 s longer. This finds a change of the tail that the median hides.
    LongDelay,
    /// It lost more writes.
    LostWrites,
    /// It had more bounces.
    Bounces,
}

impl BenchmarkMeasure {
    /// Returns by how much the second run is worse, or `None` if the runs do not show that.
    fn change(self, [old, new]: [BenchmarkSample; 2]) -> Option<i64> {
        let minus = |new: u64, old: u64| new as i64 - old as i64;
        let delay = minus(new.outage_ns, old.outage_ns);
        let beyond = |least: Duration| {
            if delay.unsigned_abs() > least.0 {
                delay
            } else {
                0
            }
        };
        match self {
            NoRecovery => Some(i64::from(old.recovered) - i64::from(new.recovered)),
            Outage => (old.recovered && new.recovered).then(|| beyond(NEGLIGIBLE)),
            // A lower bound suffices for the longer outage, but not for the shorter one.
            LongDelay => (if delay > 0 { old } else { new })
                .recovered
                .then(|| beyond(LONG_DELAY)),
            LostWrites => Some(minus(new.lost_writes?, old.lost_writes?)),
            Bounces => Some(minus(new.bounces, old.bounces)),
        }
    }

    /// Returns whether the `changes` could come from a mere shift of a periodic timer.
    ///
    /// A build that starts 30 ms later loses 30 ms in most seeds, and gains a whole period in the
    /// rest. Such changes sum to zero, with a variance of at most the period times the sum of their
    /// sizes. Twice the interquartile range of the figure estimates that period.
    fn may_be_phase_shift(self, changes: &[i64], pairs: &[[BenchmarkSample; 2]]) -> bool {
        let figure = |sample: BenchmarkSample| match self {
            Outage => Some(sample.outage_ns),
            LostWrites => sample.lost_writes,
            Bounces => Some(sample.bounces),
            NoRecovery | LongDelay => None,
        };
        let [old, new] = [0, 1].map(|build| {
            let mut all = Vec::from_iter(pairs.iter().filter_map(|it| figure(it[build])));
            all.sort_unstable();
            Some(2 * (percentile(&all, 75)? - percentile(&all, 25)?))
        });
        let changes = changes.iter().map(|it| *it as f64);
        let (net, gross): (f64, f64) = (changes.clone().sum(), changes.map(f64::abs).sum());
        old.min(new)
            .is_some_and(|period| net.abs() < 2.0 * (gross * period as f64).sqrt())
    }

    /// Returns the time without service that is as bad as one unit, by which differences are ranked.
    fn weight(self) -> Duration {
        match self {
            NoRecovery => Duration::secs(3600),
            Outage | LongDelay => Duration(1),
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
    /// The median change in the seeds that differ, in nanoseconds for a time. More is worse.
    pub change: i64,
}

impl BuildDifference {
    fn new(measure: BenchmarkMeasure, sorted: &[i64]) -> Option<BuildDifference> {
        let changes = Vec::from_iter(sorted.iter().copied().filter(|it| *it != 0));
        let better = changes.partition_point(|it| *it < 0);
        let (change, worse) = (percentile(&changes, 50)?, changes.len() - better);
        Some(BuildDifference {
            measure,
            better,
            worse,
            seeds: sorted.len(),
            change,
        })
    }

    pub fn is_worse(&self) -> bool {
        self.change > 0
    }

    /// Returns its effect on an average failover, in nanoseconds without service.
    pub fn size(&self) -> u64 {
        let net = self.better.abs_diff(self.worse) as u64;
        self.change.unsigned_abs() * self.measure.weight().0 / self.seeds as u64 * net
    }
}

/// Returns the value of the nearest rank.
fn percentile<T: Copy>(sorted: &[T], percent: usize) -> Option<T> {
    sorted
        .get((sorted.len() * percent).div_ceil(100).checked_sub(1)?)
        .copied()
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
    fn new(mut samples: Vec<BenchmarkSample>) -> Option<BuildSummary> {
        samples.sort_by_key(|it| (!it.recovered, it.outage_ns));
        let outage =
            |percent| percentile(&samples, percent).map(|it| it.recovered.then_some(it.outage_ns));
        let losses = || samples.iter().map(|it| it.lost_writes);
        Some(BuildSummary {
            median_ns: outage(50)?,
            p95_ns: outage(95)?,
            never_recovered: samples.iter().filter(|it| !it.recovered).count(),
            lost_writes: Some(losses().flatten().sum())
                .filter(|sum| *sum > 0 || losses().all(|it| it.is_some())),
            bounces: samples.iter().map(|it| it.bounces).sum(),
        })
    }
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
    /// The runs of both builds, for each seed from the first.
    pub runs: Vec<[BenchmarkRun; 2]>,
    /// The strongest evidence that does not yet suffice, if any such figure differs at all.
    #[serde(skip)]
    open_evidence: Option<f64>,
}

impl CaseComparison {
    pub fn new(runs: Vec<[BenchmarkRun; 2]>, required: f64) -> CaseComparison {
        let pairs = Vec::from_iter(
            runs.iter()
                .filter_map(|[old, new]| Some([old.sample()?, new.sample()?])),
        );
        let changes = |measure: BenchmarkMeasure| {
            let mut all = Vec::from_iter(pairs.iter().filter_map(|pair| measure.change(*pair)));
            all.sort_unstable();
            all
        };
        let strength = |it: &BuildDifference| evidence(it.better, it.worse);
        let all = BenchmarkMeasure::VARIANTS
            .iter()
            .filter_map(|it| BuildDifference::new(*it, &changes(*it)));
        let (mut differences, open): (Vec<_>, Vec<_>) = all.partition(|it| {
            strength(it) >= required && !it.measure.may_be_phase_shift(&changes(it.measure), &pairs)
        });
        differences.sort_by_key(|it| Reverse(it.size()));
        // A shift of most outages, or a failure to recover, is a long delay too.
        let causes = Vec::from_iter(
            differences
                .iter()
                .copied()
                .filter(|it| matches!(it.measure, NoRecovery | Outage)),
        );
        differences.retain(|it| {
            let explains = |cause: &BuildDifference| {
                cause.is_worse() == it.is_worse() && cause.size() >= it.size() / 2
            };
            it.measure != LongDelay || !causes.iter().any(explains)
        });
        let [old, new] =
            [0, 1].map(|build| BuildSummary::new(pairs.iter().map(|it| it[build]).collect()));
        // Harm of a new kind is too serious for "no difference", even in one run. Long delays also
        // occur by chance, so they need the evidence of a single, uncorrected test.
        let is_new_harm = |it: &BuildDifference| match it.measure {
            NoRecovery => it.better == 0,
            LostWrites => old.iter().any(|old| old.lost_writes == Some(0)),
            Bounces => old.iter().any(|old| old.bounces == 0),
            LongDelay => it.is_worse() && strength(it) >= 1.0 / ERROR_RATE,
            Outage => false,
        };
        let is_worse = differences.iter().any(BuildDifference::is_worse);
        CaseComparison {
            suspicion: open.iter().copied().find(|it| !is_worse && is_new_harm(it)),
            measured_seeds: pairs.len(),
            builds: old.zip(new).map(Into::into),
            differences,
            outage_change_ns: median_interval(&changes(Outage), required),
            open_evidence: open
                .iter()
                .map(|it| strength(it).min(required))
                .reduce(f64::max),
            runs,
        }
    }

    /// Returns the size beyond which a change of the median outage would have shown.
    pub fn resolution_ns(&self) -> Option<u64> {
        Some(
            self.outage_change_ns?
                .map(i64::unsigned_abs)
                .into_iter()
                .fold(NEGLIGIBLE.0, u64::max),
        )
    }

    /// Returns false if a run was not measured, or if neither build ever completed the failover.
    pub fn is_measured(&self) -> bool {
        self.measured_seeds == self.runs.len()
            && self
                .builds
                .iter()
                .flatten()
                .any(|it| it.never_recovered < self.measured_seeds)
    }

    pub fn is_equal_so_far(&self) -> bool {
        self.differences.is_empty() && self.open_evidence.is_none()
    }

    pub fn is_conclusive(&self) -> bool {
        self.is_measured() && self.suspicion.is_none()
    }

    /// Returns its relative claim to further seeds. Evidence that grows gets the most, and a case
    /// that has an answer gets a few, because a rare event may still change that.
    pub fn openness(&self) -> f64 {
        let lacks_interval = self.outage_change_ns.is_none() && self.is_measured();
        match self.open_evidence {
            Some(evidence) => 1.0 + 2.0 * evidence.log2().max(0.0),
            None if lacks_interval => 0.5,
            None => 0.1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each entry has a number of seeds, and both outages in milliseconds. A negative one never ended.
    fn compare(seeds: &[(usize, i64, i64)]) -> CaseComparison {
        let run = |millis: i64| {
            BenchmarkRun::Measured(BenchmarkSample {
                outage_ns: millis.unsigned_abs() * 1_000_000,
                recovered: millis >= 0,
                lost_writes: None,
                bounces: 0,
            })
        };
        let runs = seeds
            .iter()
            .flat_map(|&(count, old, new)| vec![[run(old), run(new)]; count]);
        CaseComparison::new(runs.collect(), required_evidence(16))
    }

    #[test]
    fn only_a_consistent_difference_is_reported_and_the_largest_comes_first() {
        for (seeds, expected) in [
            (&[(14, 3000, 2060)][..], &[(Outage, false)][..]),
            (&[(13, 3000, 2060)], &[]),
            (&[(50, 3000, 3004)], &[]),
            (&[(30, 3000, 4000), (20, 4000, 3000)], &[]),
            (&[(14, 3000, 9000)], &[(Outage, true)]),
            (
                &[(14, 3000, -70000), (20, 3000, 3000)],
                &[(NoRecovery, true)],
            ),
            // A failover that never happened has not become faster.
            (&[(14, 3000, -1)], &[(NoRecovery, true)]),
            (
                &[(14, 16000, 4000), (70, 3500, 4000)],
                &[(LongDelay, false), (Outage, true)],
            ),
        ] {
            let found = compare(seeds)
                .differences
                .into_iter()
                .map(|it| (it.measure, it.is_worse()));
            assert_eq!(Vec::from_iter(found), expected, "{seeds:?}");
        }
    }

    #[test]
    fn a_shifted_timer_is_no_difference_but_the_same_delay_in_every_phase_is() {
        let differences = |seeds: i64, period: i64| {
            let waits = (0..seeds).map(|seed| seed * 379 % 1000);
            compare(&Vec::from_iter(waits.map(|it| (1, it, (it + 30) % period))))
                .differences
                .len()
        };
        assert_eq!([20, 60, 200].map(|seeds| differences(seeds, 1000)), [0; 3]);
        assert_eq!(differences(200, i64::MAX), 1);
    }

    #[test]
    fn a_figure_that_was_not_observed_is_unknown() {
        let stuck = compare(&[(20, -70000, -70000)]);
        let [old, _] = stuck.builds.clone().unwrap();
        assert_eq!(
            [old.median_ns, old.lost_writes, stuck.resolution_ns()],
            [None; 3]
        );
        assert!(!stuck.is_conclusive() && !compare(&[]).is_conclusive());
        assert_eq!(
            compare(&[(7, 3000, 3100), (7, 3000, 2700)]).resolution_ns(),
            Some(300_000_000)
        );
    }

    #[test]
    fn new_harm_that_is_not_yet_significant_is_inconclusive() {
        assert!(!compare(&[(30, 100, 100), (1, 100, -70000)]).is_conclusive());
        assert!(!compare(&[(22, 100, 100), (8, 100, 9000)]).is_conclusive());
        assert!(compare(&[(30, 100, 100), (1, -70000, 100)]).is_conclusive());
    }

    #[test]
    fn seeds_go_where_the_evidence_grows() {
        let cases = [
            &[(14, 100, 900)][..],
            &[(5, 100, 100)],
            &[(3, 100, 900), (3, 900, 100)],
            &[(6, 100, 900)],
        ];
        assert!(
            cases
                .map(|it| compare(it).openness())
                .is_sorted_by(|one, next| one < next)
        );
    }
}
