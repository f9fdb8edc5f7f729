//! Compares the distributions of durations and counts between real and simulated runs.
//!
//! A single run can only be checked against the model's range. If a phase always lasts 640 ms on
//! real servers and 0 to 1,000 ms in the model, each real run is plausible alone, but ten of them
//! are not.
//!
//! The test needs 5 runs to tell a fixed delay from one that varies by 1 s, 10 runs if it varies by
//! 200 ms, and 20 runs if by 110 ms.

mod describe;
mod measurements;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_conform::agreement::{ComparedAspect, compared_aspect};
use rebound_conform::statistics::{MeasurementWithBounds, holm_threshold};
use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

use super::live_plan::after_warm_up;
use super::observed::ObservedRun;
use super::statistics::kuiper::p_value;
use crate::agreement::not_compared_reason;
use measurements::{PhaseOrCountMetricKey, TO_THE_END};

pub use measurements::PhaseTimesAndCounts;

/// The family-wise significance level for all comparisons of one scenario on one server.
const LEVEL: f64 = 0.001;
/// With fewer runs, even a constant against a wide range is not significant.
const MIN_RUNS: usize = 5;
/// Minimum number of model runs. It is rounded up to a multiple of the number of real runs.
const SEEDS: usize = 400;

/// Error of a duration in addition to the machine's lag. Polls are 5 ms apart, and real processing
/// takes time.
const JITTER: Duration = Duration::millis(20);
/// A count may be off by one part in this many, because faster clients do more in the same time.
const COUNT_TOLERANCE: u64 = 3;

/// Compares live runs of `plan` with the model's runs of it.
pub fn compare(
    plan: &Arc<Plan>,
    version: &'static Behaviour,
    real: &[PhaseTimesAndCounts],
) -> Vec<ComparedAspect> {
    if real.len() < MIN_RUNS {
        return not_compared(format!("only {} of the {MIN_RUNS} runs needed", real.len()));
    }
    let (later, begins) = after_warm_up(plan);
    let later = Arc::new(later);
    let mut runner = ScenarioRunner::new(later.clone(), version);
    let seeds = real.len() * SEEDS.div_ceil(real.len());
    let model: Vec<PhaseTimesAndCounts> = (0..seeds as u64)
        .map(|seed| {
            let mut observed = ObservedRun::new(&later, begins);
            runner.run(seed, &mut observed);
            PhaseTimesAndCounts::of(&later, &observed, Duration::ZERO)
        })
        .collect();
    compare_samples(plan, real, &model)
}

/// Returns the single row which reports that the distributions were not compared.
pub fn not_compared(why: String) -> Vec<ComparedAspect> {
    vec![not_compared_reason("lengths of phases, and counts", why)]
}

/// The samples and the test result of one metric.
struct MetricComparison<'a> {
    metric: &'a PhaseOrCountMetricKey,
    real: Vec<u64>,
    model: Vec<u64>,
    /// The p-value, or `None` if all values are equal within their error.
    probability: Option<f64>,
}

/// Tests each metric, with Holm's correction for their number, and groups the results into rows.
fn compare_samples(
    plan: &Plan,
    real: &[PhaseTimesAndCounts],
    model: &[PhaseTimesAndCounts],
) -> Vec<ComparedAspect> {
    let runs = real.iter().chain(model);
    let metrics = runs.flat_map(|run| run.values.iter().flat_map(BTreeMap::keys));
    let metrics: BTreeSet<&PhaseOrCountMetricKey> = metrics.collect();
    let compared = metrics
        .into_iter()
        .map(|metric| metric.compare(real, model));
    let compared: Vec<MetricComparison<'_>> = compared.collect();

    let p_values = compared
        .iter()
        .filter_map(|comparison| comparison.probability);
    let limit = holm_threshold(p_values.collect(), LEVEL);

    let title = |comparison: &MetricComparison<'_>| comparison.metric.row_title(plan);
    let rows = compared.chunk_by(|comparison, next| title(comparison) == title(next));
    let differs = |comparison: &&MetricComparison<'_>| {
        comparison
            .probability
            .is_some_and(|p_value| p_value <= limit)
    };
    rows.map(|row| {
        let differing = row.iter().filter(differs);
        let differences = differing.map(MetricComparison::to_mismatch);
        compared_aspect(title(&row[0]), row.len(), differences)
    })
    .collect()
}

impl PhaseOrCountMetricKey {
    /// Returns the bounds on a real measurement, given the lag of the servers and the driver.
    fn measurement_bounds(&self, measured: u64, late: Duration) -> MeasurementWithBounds {
        let by = match self {
            PhaseOrCountMetricKey::Phase(..) if measured == TO_THE_END => 0,
            PhaseOrCountMetricKey::Phase(..) => JITTER.as_nanos() + late.as_nanos(),
            PhaseOrCountMetricKey::Tries(..) | PhaseOrCountMetricKey::Clients(..) => {
                measured / COUNT_TOLERANCE
            }
        };
        MeasurementWithBounds {
            lower_bound: measured.saturating_sub(by),
            measured,
            upper_bound: measured + by,
        }
    }

    /// Tests the metric with each threshold for brief phases, and returns the less significant
    /// result.
    fn compare(
        &self,
        real: &[PhaseTimesAndCounts],
        model: &[PhaseTimesAndCounts],
    ) -> MetricComparison<'_> {
        let largest_error = real
            .iter()
            .map(|run| run.timing_error)
            .max()
            .unwrap_or_default();

        let [first, second] = [0, 1].map(|brief| {
            let value =
                |run: &PhaseTimesAndCounts| run.values[brief].get(self).copied().unwrap_or(0);
            let values =
                |runs: &[PhaseTimesAndCounts]| -> Vec<u64> { runs.iter().map(value).collect() };
            let ranges = real
                .iter()
                .map(|run| self.measurement_bounds(value(run), run.timing_error));
            let ranges: Vec<MeasurementWithBounds> = ranges.collect();
            let real = values(real);
            let model = values(model);

            // Values that differ by no more than the timing error leave nothing to test.
            let all = || real.iter().chain(&model).copied();
            let least = all().min().unwrap_or(0);
            let most = all().max().unwrap_or(0);
            let varies = most > self.measurement_bounds(least, largest_error).upper_bound;
            MetricComparison {
                metric: self,
                probability: varies.then(|| p_value(&ranges, &model)),
                real,
                model,
            }
        });

        let p_value =
            |compared: &MetricComparison<'_>| compared.probability.unwrap_or(f64::INFINITY);
        if p_value(&first) < p_value(&second) {
            second
        } else {
            first
        }
    }
}
