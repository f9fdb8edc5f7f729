//! The order in which `compare --suggest` ranks changes: by the worst harm that they reduce, and then
//! by a weighted score.

use rebound_engine::Duration;

use crate::compare::metrics::{Metric, MetricUnit};

/// The metrics that an operator wants to lower, each with its weight in the score.
const WEIGHTS: [(Metric, i128); 8] = [
    (Metric::LostWrites, 8),
    (Metric::Failed, 3),
    (Metric::WriteOutage, 2),
    (Metric::DuplicateWrites, 2),
    (Metric::ReadOutage, 1),
    (Metric::Unfinished, 1),
    (Metric::Bounces, 1),
    (Metric::FullResyncs, 1),
];

/// The harms to an application, the worst first.
const HARMS: [Metric; 7] = [
    Metric::LostWrites,
    Metric::DuplicateWrites,
    Metric::Unfinished,
    Metric::WriteOutage,
    Metric::ReadOutage,
    Metric::Failed,
    Metric::Bounces,
];

/// The score by which two changes together must beat each of them: half off a metric of weight one.
pub(super) const MIN_GAIN: i128 = 500;

/// Returns the weighted sum of the metrics' relative reductions, in thousandths. `totals` returns a
/// metric's sums over `runs` runs before and after the change, or `None` to ignore it.
///
/// A reduction is relative to the greater sum, but at least to one event or one second per run, so
/// that a change from 1 ms to 2 ms counts for little.
pub(super) fn score(runs: usize, totals: impl Fn(Metric) -> Option<(i128, i128)>) -> i128 {
    let term = |(metric, weight)| Some(weight * relative_reduction(metric, runs, totals(metric)?));
    WEIGHTS.into_iter().filter_map(term).sum()
}

fn relative_reduction(metric: Metric, runs: usize, (before, after): (i128, i128)) -> i128 {
    let floor = match metric.unit() {
        MetricUnit::Runs | MetricUnit::Count => 1,
        MetricUnit::Nanos => i128::from(Duration::secs(1).as_nanos()),
    };
    1_000 * (before - after) / before.max(after).max(floor * runs.max(1) as i128)
}

/// The reduction of each of [`HARMS`] in whole tenths. It sorts changes by the worst harm in which
/// they differ, so a change that loses no writes comes before any that loses some.
pub(super) type HarmReductions = [i128; HARMS.len()];

/// Returns whether the worst harm that a change affects is reduced.
pub(super) fn is_improvement(reductions: HarmReductions) -> bool {
    reductions > HarmReductions::default()
}

/// Returns the reductions of the harms. The arguments are those of [`score`].
pub(super) fn harm_reductions(
    runs: usize,
    totals: impl Fn(Metric) -> Option<(i128, i128)>,
) -> HarmReductions {
    HARMS.map(|metric| {
        totals(metric).map_or(0, |totals| relative_reduction(metric, runs, totals) / 100)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn losing_no_write_comes_before_any_shorter_outage() {
        let reductions = |lost: i128, outage: i128| {
            harm_reductions(1, |metric| {
                let lost = (metric == Metric::LostWrites).then_some((17_000, lost));
                lost.or((metric == Metric::WriteOutage).then_some((30_000_000_000, outage)))
            })
        };
        assert!(reductions(0, 40_000_000_000) > reductions(974, 0));
        assert!(reductions(0, 0) > reductions(0, 40_000_000_000));
    }

    #[test]
    fn saving_writes_outweighs_a_longer_outage() {
        let seconds = |n: i128| n * 1_000_000_000;
        let paused = score(1, |metric| {
            let lost = (metric == Metric::LostWrites).then_some((36, 0));
            lost.or((metric == Metric::WriteOutage).then_some((seconds(10), seconds(20))))
        });
        assert_eq!(paused, 8_000 - 1_000);
        let tiny = |metric| (metric == Metric::WriteOutage).then_some((2_000_000, 1_000_000));
        assert!(score(1, tiny) < MIN_GAIN);
    }
}
