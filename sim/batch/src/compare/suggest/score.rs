//! The score by which `compare --suggest` ranks changes: weighted reductions of metrics.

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

/// The lowest score that is worth a change: a tenth off a metric of weight one.
pub(super) const MIN_GAIN: i128 = 100;

/// Returns the weighted sum of the metrics' relative reductions, in thousandths. `totals` returns a
/// metric's sums over `runs` runs before and after the change, or `None` to ignore it.
///
/// A reduction is relative to the greater sum, but at least to one event or one second per run, so
/// that a change from 1 ms to 2 ms counts for little.
pub(super) fn score(runs: usize, totals: impl Fn(Metric) -> Option<(i128, i128)>) -> i128 {
    let term = |(metric, weight): (Metric, i128)| {
        let (before, after) = totals(metric)?;
        let floor = match metric.unit() {
            MetricUnit::Runs | MetricUnit::Count => 1,
            MetricUnit::Nanos => i128::from(Duration::secs(1).as_nanos()),
        };
        let scale = before.max(after).max(floor * runs.max(1) as i128);
        Some(weight * 1_000 * (before - after) / scale)
    };
    WEIGHTS.into_iter().filter_map(term).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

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
