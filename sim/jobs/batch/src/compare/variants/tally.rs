//! Accumulates the metrics of one scenario variant's runs, and computes their statistics.

use std::collections::BTreeMap;

use rebound_engine::CompactSort;
use rebound_pool::sinks::metrics::{Metric, MetricUnit, RunMetrics};
use rebound_sim::results::{CheckId, RunReport};

use super::ScenarioVariant;
use super::report::{
    ExecutedTimelineStep, VariantMetricStats, VariantMetricVerdict, VariantSummary,
};
use crate::checkpoint::CheckpointScenarioRef;
use crate::compare::intervals::means_with_intervals;
use crate::compare::report::{MeanDifference, ScenarioComparison};
use crate::compare::table::{ComparisonTallies, to_signed};
use rebound_trial::chance::PairedVerdicts;
use rebound_trial::paired::is_conclusive;

/// With fewer seeds, no difference is significant.
pub(in crate::compare) const MIN_SEEDS: u64 = 5;

/// The metrics that are zero in a run without a certain harm. Each run thus has a verdict on it.
const HARM_COUNTS: [Metric; 8] = [
    Metric::FlaggedClients,
    Metric::Bounces,
    Metric::Failed,
    Metric::LostWrites,
    Metric::WritesAtRisk,
    Metric::TwoPrimaries,
    Metric::StaleReads,
    Metric::DuplicateWrites,
];

/// The runs of one variant.
pub(in crate::compare) struct VariantTally<'a> {
    variant: &'a ScenarioVariant,
    comparison: ComparisonTallies,
    /// For each metric, the values in the order of seeds.
    values: Vec<Vec<i64>>,
    /// For each seed, whether its run was [conclusive](is_conclusive).
    conclusive: Vec<bool>,
    /// The sum of the times at which each step ran, and the number of those runs.
    step_times: BTreeMap<usize, (u128, u64)>,
    /// True if a run has lost a write, or has shown that it lost none.
    counts_lost_writes: bool,
}

impl<'a> VariantTally<'a> {
    pub fn new(variant: &'a ScenarioVariant) -> VariantTally<'a> {
        VariantTally {
            variant,
            comparison: ComparisonTallies::new(1),
            values: vec![Vec::new(); Metric::ALL.len()],
            conclusive: Vec::new(),
            step_times: BTreeMap::new(),
            counts_lost_writes: false,
        }
    }

    /// Adds a run. Seeds must be added in ascending order.
    pub fn add(&mut self, seed: u64, run: &(RunReport, RunMetrics)) {
        self.comparison.add(seed, std::slice::from_ref(run));
        let (report, metrics) = run;
        for (values, metric) in self.values.iter_mut().zip(Metric::ALL) {
            values.push(to_signed(metrics.value(metric)));
        }
        self.conclusive.push(is_conclusive(report));
        for (step, at) in &metrics.steps {
            let (sum, runs) = self.step_times.entry(*step).or_default();
            *sum += u128::from(at.nanos());
            *runs += 1;
        }
        let judged = metrics
            .traced
            .record
            .judged_extent(CheckId::LostWrite, report);
        self.counts_lost_writes |= judged.known(report.writes.lost).is_some();
    }

    fn has_metric(&self, metric: Metric) -> bool {
        let is_loss = matches!(metric, Metric::LostWrites | Metric::LostWriteRuns);
        (self.counts_lost_writes || !is_loss) && !self.comparison.is_endless(metric)
    }

    /// Returns the report. `baseline` must have the same seeds, and is compared with `variants`
    /// variants in all.
    pub fn report(
        &self,
        baseline: Option<&VariantTally<'_>>,
        variants: usize,
    ) -> (ScenarioComparison, VariantSummary) {
        let plan = &self.variant.plan;
        let reference = CheckpointScenarioRef {
            name: &plan.name,
            path: &plan.path,
            overrides: &plan.override_texts(),
            hash: &format!("{:032x}", plan.hash),
        };
        let scenario = self
            .comparison
            .report(&[self.variant.version], reference, Some(plan));
        let timed = scenario.versions[0].steps.iter().filter_map(|step| {
            let (sum, runs) = self.step_times.get(&step.index)?;
            Some(ExecutedTimelineStep {
                index: step.index,
                action: step.action.to_string(),
                at_ns: (sum / u128::from(*runs)) as u64,
            })
        });
        let mut steps: Vec<ExecutedTimelineStep> = timed.collect();
        steps.compact_sort_by_key(|step| step.at_ns);
        let summary = VariantSummary {
            label: self.variant.label(),
            figures: self.metric_summaries(baseline, variants),
            steps,
            change: None,
        };
        (scenario, summary)
    }

    /// Returns the mean of each metric, and its difference from `baseline`. The significance level is
    /// divided among the `variants` that are compared with the baseline.
    fn metric_summaries(
        &self,
        baseline: Option<&VariantTally<'_>>,
        variants: usize,
    ) -> BTreeMap<String, VariantMetricStats> {
        let before = baseline.map_or(&[][..], |baseline| &baseline.values);
        let differences: Vec<Vec<i64>> = (self.values.iter().zip(before))
            .map(|(after, before)| after.iter().zip(before).map(|(a, b)| a - b).collect())
            .collect();
        let paired = means_with_intervals(&differences);
        let tests = |metric| variants * divisor_of_level(metric, &paired);

        let means = Metric::ALL
            .into_iter()
            .zip(means_with_intervals(&self.values));
        let figure = |(metric, MeanDifference { mean, low, high }): (Metric, MeanDifference)| {
            let index = metric as usize;
            let is_compared = baseline.is_some_and(|baseline| baseline.has_metric(metric));
            let against_first = is_compared.then(|| paired[index]);
            let figure = VariantMetricStats {
                mean,
                low: low.max(0.0),
                high,
                against_first,
                effect: baseline.zip(against_first).map(|(baseline, interval)| {
                    let differences = &differences[index];
                    let of_means =
                        judge_effect(&before[index], differences, interval, tests(metric));
                    let verdicts = self.pair_verdicts(baseline, metric);
                    prefer_exact_test(metric, verdicts, interval.mean, of_means)
                }),
            };
            (metric.name().to_owned(), figure)
        };
        (means.filter(|(metric, _)| self.has_metric(*metric)))
            .map(figure)
            .collect()
    }

    /// Counts the seeds in which only one of the two runs has any of `metric`, and the other is
    /// conclusive.
    fn pair_verdicts(&self, baseline: &VariantTally<'_>, metric: Metric) -> PairedVerdicts {
        let before = baseline.values[metric as usize].iter();
        let after = self.values[metric as usize].iter();

        let mut verdicts = PairedVerdicts::default();
        for (seed, (before, after)) in before.zip(after).enumerate() {
            if *before > 0 && *after == 0 && self.conclusive[seed] {
                verdicts.gone += 1;
            } else if *before == 0 && *after > 0 && baseline.conclusive[seed] {
                verdicts.new += 1;
            }
        }
        verdicts
    }
}

/// Returns the effect on `metric`, given the conclusion of the t test, `of_means`.
///
/// The exact test alone decides a share of runs. It also decides a count of harm, if its mean has
/// moved the same way: one run with a huge count can hide from the t test that all others went to
/// zero.
fn prefer_exact_test(
    metric: Metric,
    verdicts: PairedVerdicts,
    mean_difference: f64,
    of_means: VariantMetricVerdict,
) -> VariantMetricVerdict {
    let is_share = metric.unit() == MetricUnit::Runs;
    if !is_share && !HARM_COUNTS.contains(&metric) {
        return of_means;
    }

    let is_significant = verdicts.is_significant();
    if is_significant && verdicts.gone > verdicts.new && mean_difference < 0.0 {
        VariantMetricVerdict::Lower
    } else if is_significant && verdicts.new > verdicts.gone && mean_difference > 0.0 {
        VariantMetricVerdict::Higher
    } else if is_share && of_means != VariantMetricVerdict::Negligible {
        VariantMetricVerdict::WithinNoise
    } else {
        of_means
    }
}

/// Returns the number by which a variant's significance level is divided for `metric`. Lost writes
/// are the worst harm, so they get half of the level, and the other noisy metrics share the rest.
fn divisor_of_level(metric: Metric, paired: &[MeanDifference]) -> usize {
    let noisy = paired
        .iter()
        .filter(|difference| difference.is_noisy())
        .count();
    match paired.get(Metric::LostWrites as usize) {
        Some(lost) if lost.is_noisy() && metric == Metric::LostWrites => 2,
        Some(lost) if lost.is_noisy() => 2 * (noisy - 1),
        Some(_) | None => noisy,
    }
}

/// Judges the `differences` from the baseline's values `before`, given their `interval` and the
/// number of `tests` in the comparison.
fn judge_effect(
    before: &[i64],
    differences: &[i64],
    interval: MeanDifference,
    tests: usize,
) -> VariantMetricVerdict {
    let sum = |values: &[i64]| values.iter().copied().map(i128::from).sum::<i128>();
    let seeds = differences.len() as u64;
    let is_significant = seeds >= MIN_SEEDS && interval.is_significant(seeds, tests);
    let total = sum(differences);
    if differences.iter().any(|difference| *difference != 0) && !is_significant {
        VariantMetricVerdict::WithinNoise
    } else if total.abs() * 100 <= sum(before) {
        VariantMetricVerdict::Negligible
    } else if total < 0 {
        VariantMetricVerdict::Lower
    } else {
        VariantMetricVerdict::Higher
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exact_test_decides_shares_and_skewed_counts_of_harm() {
        use VariantMetricVerdict::{Higher, Lower, WithinNoise};

        for (metric, gone, new, mean, of_means, expected) in [
            (Metric::Bounces, 22, 0, -25.0, WithinNoise, Lower),
            (Metric::LostWrites, 0, 6, 3.0, WithinNoise, Higher),
            // Fewer runs bounce, but those bounce more.
            (Metric::Bounces, 22, 0, 25.0, WithinNoise, WithinNoise),
            // Every run still has errors, but fewer.
            (Metric::Failed, 0, 0, -40.0, Lower, Lower),
            (Metric::Flagged, 5, 0, -1.0, Lower, WithinNoise),
            (Metric::Connections, 22, 0, -1.0, WithinNoise, WithinNoise),
        ] {
            let found = prefer_exact_test(metric, PairedVerdicts { gone, new }, mean, of_means);
            assert_eq!(found, expected, "{metric:?}, {gone} to {new}");
        }
    }

    #[test]
    fn a_difference_counts_only_if_enough_seeds_agree() {
        for (differences, expected) in [
            (vec![-50, -40, -60, -55, -45], VariantMetricVerdict::Lower),
            (vec![50, 40, 60, 55, 45], VariantMetricVerdict::Higher),
            (vec![-50, -40, -60, -55], VariantMetricVerdict::WithinNoise),
            (
                vec![-50, -40, -60, -55, 1],
                VariantMetricVerdict::WithinNoise,
            ),
            (vec![-50, 0, 0, 0, 0], VariantMetricVerdict::WithinNoise),
            (vec![-1; 5], VariantMetricVerdict::Negligible),
            (vec![0], VariantMetricVerdict::Negligible),
        ] {
            let before = vec![100; differences.len()];
            let interval = means_with_intervals(std::slice::from_ref(&differences))[0];
            let found = judge_effect(&before, &differences, interval, 4);
            assert_eq!(found, expected, "{differences:?}");
        }
    }
}
