//! Comparison of the distributions of durations and counts over several live runs with the model's.
//!
//! A single run can only be checked against the model's range. If a phase always lasts 640 ms on
//! real servers and 0 to 1,000 ms in the model, each real run is plausible alone, but ten of them
//! are not.

mod describe;
mod measurements;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kuiper::{Blurred, probability};
use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::Runner;

use super::live_plan::at_peace;
use super::observed::Seen;
use crate::agreement::{self, observation};
use crate::{Observation, Outcome};
use measurements::{Measure, TO_THE_END};

pub use measurements::Measured;

/// The family-wise significance level for all comparisons of one scenario on one server.
const LEVEL: f64 = 0.001;
/// With fewer runs, even a constant against a wide range is not significant.
const FEWEST: usize = 5;
/// Minimum number of model runs. It is rounded up to a multiple of the number of real runs.
const SEEDS: usize = 400;

/// Error of a duration in addition to the machine's lag. Polls are 5 ms apart, and real processing
/// takes time.
const JITTER: Duration = Duration::millis(20);
/// A count may be off by one part in this many, because faster clients do more in the same time.
const PART: u64 = 3;

/// Compares live runs of `plan` with the model's runs of it.
pub fn compare(
    plan: &Arc<Plan>,
    behaviour: &'static Behaviour,
    real: &[Measured],
) -> Vec<Observation> {
    if real.len() < FEWEST {
        return not_compared(format!("{} runs of {FEWEST} at least", real.len()));
    }
    let (later, begins) = at_peace(plan);
    let later = Arc::new(later);
    let mut runner = Runner::new(later.clone(), behaviour);
    let seeds = real.len() * SEEDS.div_ceil(real.len());
    let model: Vec<Measured> = (0..seeds as u64)
        .map(|seed| {
            let mut seen = Seen::new(&later, begins);
            runner.run(seed, &mut seen);
            Measured::of(&later, &seen, Duration::ZERO)
        })
        .collect();
    observe(plan, real, &model)
}

/// Returns the single row which reports that the distributions were not compared.
pub fn not_compared(why: String) -> Vec<Observation> {
    vec![agreement::not_compared(
        "lengths of phases, and counts",
        why,
    )]
}

/// The samples and the test result of one metric.
struct Compared<'a> {
    measure: &'a Measure,
    real: Vec<u64>,
    model: Vec<u64>,
    /// The p-value, or `None` if all values are equal within their error.
    probability: Option<f64>,
}

fn observe(plan: &Plan, real: &[Measured], model: &[Measured]) -> Vec<Observation> {
    let runs = real.iter().chain(model);
    let measures = runs.flat_map(|run| run.values.iter().flat_map(BTreeMap::keys));
    let measures: BTreeSet<&Measure> = measures.collect();
    let compared = measures.into_iter().map(|one| one.compare(real, model));
    let compared: Vec<Compared<'_>> = compared.collect();
    let limit = holm(compared.iter().filter_map(|one| one.probability).collect());
    let what = |one: &Compared<'_>| one.measure.row(plan);
    let rows = compared.chunk_by(|one, next| what(one) == what(next));
    let differs = |one: &&Compared<'_>| one.probability.is_some_and(|by_chance| by_chance <= limit);
    rows.map(|row| {
        let differing = row.iter().filter(differs);
        let differences = differing.map(Compared::difference).collect();
        observation(what(&row[0]), row.len(), differences)
    })
    .collect()
}

/// Returns the largest significant p-value by Holm's method, which keeps the probability of any
/// false difference at most [`LEVEL`].
fn holm(mut probabilities: Vec<f64>) -> f64 {
    probabilities.sort_by(f64::total_cmp);
    let left = (1..=probabilities.len()).rev();
    let differ = probabilities.into_iter().zip(left);
    let differ = differ.take_while(|(one, left)| one * *left as f64 <= LEVEL);
    differ.last().map_or(-1.0, |(one, _)| one)
}

impl Measure {
    /// Returns the bounds on a real measurement, given the lag of the servers and the driver.
    fn blurred(&self, measured: u64, late: Duration) -> Blurred {
        let by = match self {
            Measure::Phase(..) if measured == TO_THE_END => 0,
            Measure::Phase(..) => JITTER.as_nanos() + late.as_nanos(),
            Measure::Tries(..) | Measure::Clients(..) => measured / PART,
        };
        Blurred {
            least: measured.saturating_sub(by),
            measured,
            most: measured + by,
        }
    }

    /// Tests the metric with each threshold for brief phases, and returns the less significant
    /// result.
    fn compare(&self, real: &[Measured], model: &[Measured]) -> Compared<'_> {
        let latest = real.iter().map(|run| run.late).max().unwrap_or_default();
        let [one, other] = [0, 1].map(|brief| {
            let value = |run: &Measured| run.values[brief].get(self).copied().unwrap_or(0);
            let values = |runs: &[Measured]| -> Vec<u64> { runs.iter().map(value).collect() };
            let blurred = real.iter().map(|run| self.blurred(value(run), run.late));
            let blurred: Vec<Blurred> = blurred.collect();
            let (real, model) = (values(real), values(model));
            let all = || real.iter().chain(&model).copied();
            let (least, most) = (all().min().unwrap_or(0), all().max().unwrap_or(0));
            let varies = most > self.blurred(least, latest).most;
            Compared {
                measure: self,
                probability: varies.then(|| probability(&blurred, &model)),
                real,
                model,
            }
        });
        let by_chance = |compared: &Compared<'_>| compared.probability.unwrap_or(f64::INFINITY);
        if by_chance(&one) < by_chance(&other) {
            other
        } else {
            one
        }
    }
}
