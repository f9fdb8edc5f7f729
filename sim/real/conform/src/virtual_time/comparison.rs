//! Statistical comparison of real-server runs with model runs, metric by metric.

use std::collections::BTreeSet;
use std::fmt::Write;

use schemars::JsonSchema;
use serde::Serialize;

use super::metric::{ComparedMetricUnit, ComparedRunMetrics, RunMetricKey};
use crate::agreement::{ComparedAspect, compared_aspect, mismatch_at, sanitize};
use crate::statistics::{MeasurementWithBounds, exceedance, holm_threshold, min_median_max};

/// An event in at least one of this many model runs should occur in some real run.
const COMMON: usize = 4;

/// The result of comparing real runs with the model's.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct DistributionComparison {
    /// The number of runs on real servers.
    pub real_runs: usize,
    /// The number of runs of the model.
    pub model_runs: usize,
    /// The bound on the probability that any row differs although the model is correct.
    pub level: f64,
    /// One row for each metric that some run has. Causes come before their effects.
    pub rows: Vec<MetricComparisonRow>,
    /// The smallest p-value of any row, threshold and direction, without correction.
    #[serde(skip)]
    pub(super) uncorrected: f64,
    /// `true` if the model has two values at least as large and two at least as small as each real
    /// one. More runs of the model cannot then turn a single real run into an outlier.
    #[serde(skip)]
    pub(super) is_typical: bool,
    /// `true` if no real run has an event that is common in the model.
    #[serde(skip)]
    pub(super) lacks_common_event: bool,
}

/// One metric's values on both sides.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct MetricComparisonRow {
    /// The nodes or clients concerned. `a > b` is what `a` does to or at `b`.
    pub subject: String,
    /// The quantity. It has no name from the scenario, so it can group differences.
    pub kind: String,
    /// The runs of real servers that have the metric, its median and its range.
    pub real: String,
    /// The same for the model.
    pub model: String,
    /// The p-value of this row alone.
    pub p_value: f64,
    /// `true` if the difference is significant after the correction for all rows and stages.
    pub differs: bool,
    /// `true` if a real value lies outside the model's range by more than the tolerance.
    pub has_outlier: bool,
}

impl MetricComparisonRow {
    /// Returns the subject and the kind.
    pub fn what(&self) -> String {
        format!("{}: {}", self.subject, self.kind)
    }
}

impl DistributionComparison {
    /// Compares the samples. Rows differ by Holm's method at `stage_level`, which is this stage's
    /// part of `level`.
    pub(super) fn of(
        real: &[ComparedRunMetrics],
        model: &[ComparedRunMetrics],
        level: f64,
        stage_level: f64,
    ) -> DistributionComparison {
        let mut comparison = DistributionComparison {
            real_runs: real.len(),
            model_runs: model.len(),
            level,
            rows: Vec::new(),
            uncorrected: 1.0,
            is_typical: true,
            lacks_common_event: false,
        };

        let keys = real.iter().chain(model).flat_map(|run| run.values.keys());
        let mut p_values = Vec::new();
        for key in keys.collect::<BTreeSet<_>>() {
            let real = metric_sample(key, real);
            let model = metric_sample(key, model);
            let bounds = real.iter().map(|&measured| {
                let (least, most) = key.unit.tolerated_range(measured);
                MeasurementWithBounds {
                    lower_bound: least,
                    measured,
                    upper_bound: most,
                }
            });
            let bounds: Vec<_> = bounds.collect();
            // `is_typical`, `uncorrected` and `lacks_common_event` do not decide whether a row
            // differs. They tell the sequential test whether to take more runs.
            comparison.is_typical &= bounds.iter().all(|value| is_typical(value, &model));

            let result = exceedance::exceedance_test(&bounds, &model);
            if let Some(result) = result {
                p_values.push(result.p_value);
            }
            let uncorrected = result.map_or(1.0, |result| result.uncorrected_p_value);
            comparison.uncorrected = comparison.uncorrected.min(uncorrected);
            comparison.lacks_common_event |= key.unit != ComparedMetricUnit::Nanoseconds
                && nonzero_counts(&real).is_empty()
                && nonzero_counts(&model).len() * COMMON >= model.len();

            comparison.rows.push(MetricComparisonRow {
                subject: key.subject.clone(),
                kind: key.kind.clone(),
                real: describe(key.unit, &real),
                model: describe(key.unit, &model),
                p_value: result.map_or(1.0, |result| result.p_value),
                differs: false,
                has_outlier: result.is_some_and(|result| result.has_outlier),
            });
        }

        let limit = holm_threshold(p_values, stage_level);
        for row in &mut comparison.rows {
            row.differs = row.p_value <= limit;
        }
        comparison
    }

    /// Returns the rows that differ.
    pub fn differences(&self) -> impl Iterator<Item = &MetricComparisonRow> {
        self.rows.iter().filter(|row| row.differs)
    }

    /// Returns whether any row differs.
    pub fn differs(&self) -> bool {
        self.differences().next().is_some()
    }

    /// Returns the rows in the form that all comparators share.
    pub fn observations(&self) -> Vec<ComparedAspect> {
        let rows = self.rows.iter().map(|row| {
            let differences = row.differs.then(|| mismatch_at(0.0, &row.real, &row.model));
            compared_aspect(row.what(), 1, differences)
        });
        rows.collect()
    }

    /// Returns a table of all rows, or of those that differ, and a line that states the test.
    pub fn table(&self, all_rows: bool) -> String {
        let mut lines = vec![["", "real servers", "model", ""].map(str::to_owned)];
        for row in self.rows.iter().filter(|row| all_rows || row.differs) {
            let verdict = if row.differs {
                format!("DIFFERS, p = {:.0e}", row.p_value)
            } else {
                "agrees".to_owned()
            };
            lines.push([
                sanitize(&row.what()),
                row.real.clone(),
                row.model.clone(),
                verdict,
            ]);
        }

        let width = |column: usize| {
            let widths = lines.iter().map(|line| line[column].chars().count());
            widths.max().unwrap_or(0)
        };
        let [first, second, third] = [0, 1, 2].map(width);
        let mut table = String::new();
        for [what, real, model, verdict] in &lines {
            let line = format!("  {what:<first$}  {real:<second$}  {model:<third$}  {verdict}");
            let _ = writeln!(table, "{}", line.trim_end());
        }

        let _ = writeln!(
            table,
            "  {} of {} rows differ: Fisher's exact test with Holm's correction, level {}%",
            self.differences().count(),
            self.rows.len(),
            self.level * 100.0
        );
        table
    }
}

/// Returns the sample of a metric.
fn metric_sample(key: &RunMetricKey, runs: &[ComparedRunMetrics]) -> Vec<u64> {
    let absent = (key.unit != ComparedMetricUnit::Nanoseconds).then_some(0);
    let value = |run: &ComparedRunMetrics| run.values.get(key).copied().or(absent);
    runs.iter().filter_map(value).collect()
}

/// Returns whether `model` has two values that are as large as `real`, and two that are as small.
fn is_typical(real: &MeasurementWithBounds, model: &[u64]) -> bool {
    let as_large = model.iter().filter(|value| **value >= real.lower_bound);
    let as_small = model.iter().filter(|value| **value <= real.upper_bound);
    as_large.count().min(as_small.count()) >= 2
}

fn nonzero_counts(counts: &[u64]) -> Vec<f64> {
    let positive = counts.iter().filter(|count| **count > 0);
    positive.map(|count| *count as f64).collect()
}

/// Describes a sample by its median and range. Counts are those of the runs that have any.
fn describe(unit: ComparedMetricUnit, sample: &[u64]) -> String {
    let (values, suffix) = match unit {
        ComparedMetricUnit::Nanoseconds => {
            let millis = sample.iter().map(|nanos| (*nanos as f64 / 1e6).round());
            (millis.collect(), " ms".to_owned())
        }
        ComparedMetricUnit::Events | ComparedMetricUnit::Commands => {
            let counts = nonzero_counts(sample);
            let suffix = format!(" in {}/{} runs", counts.len(), sample.len());
            (counts, suffix)
        }
    };
    match min_median_max(&values) {
        None => "never".to_owned(),
        Some([least, _, most]) if least == most => format!("{least}{suffix}"),
        Some([least, median, most]) => format!("{median} ({least} to {most}){suffix}"),
    }
}
