//! Kuiper's two-sample test of whether samples come from the same distribution.
//!
//! Its statistic is the largest amount by which one empirical distribution function exceeds the
//! other, plus the largest amount by which it falls below. Kolmogorov-Smirnov takes only the larger
//! of the two. If one sample lies entirely in the middle of the other's range, that statistic is
//! one half and needs about twenty values to be significant, while Kuiper's is one and needs five.
//! This is the case that separates a phase of fixed length from one of random length.

use rebound_conform::statistics::MeasurementWithBounds;

/// Cap on the statistic, in units of its spread. Beyond it the p-value (about 10⁻¹²) is lost in
/// rounding.
const MAX_STATISTIC: f64 = 4.0;

/// Returns the p-value: the probability that samples of these sizes from one distribution differ at
/// least this much. Each `real` value is taken, within its bounds, to be as close to `model` as
/// possible.
///
/// The result is exact given the ties: it counts all assignments of the pooled values to the two
/// samples.
pub(crate) fn p_value(real: &[MeasurementWithBounds], model: &[u64]) -> f64 {
    let mut pooled: Vec<u64> = real.iter().map(|value| value.measured).collect();
    pooled.extend(model);
    pooled.sort_unstable();
    let ends = (0..pooled.len()).map(|index| pooled.get(index + 1) != pooled.get(index));
    let sample = PooledSample {
        real: real.len() as i64,
        model: model.len() as i64,
        ends_tie: ends.collect(),
    };

    let k = sample.real as f64;
    let n = sample.model as f64;
    let limit = MAX_STATISTIC * (k * n * (k + n)).sqrt();
    let statistic = scaled_statistic(real, model).min(limit as i64);

    // The difference of the distribution functions is a multiple of this.
    let step = gcd(sample.real, sample.model).max(1);
    let mut probability_of_less = 0.0;
    let mut high = 0;
    while high < statistic {
        // Add the assignments whose largest difference is exactly `high`.
        probability_of_less += sample.probability_between(high - statistic, high)
            - sample.probability_between(high - statistic, high - step);
        high += step;
    }
    (1.0 - probability_of_less).clamp(0.0, 1.0)
}

/// Returns Kuiper's statistic, multiplied by the sizes of both samples.
pub(crate) fn scaled_statistic(real: &[MeasurementWithBounds], model: &[u64]) -> i64 {
    let sorted = |mut values: Vec<u64>| {
        values.sort_unstable();
        values
    };
    let least = sorted(real.iter().map(|value| value.lower_bound).collect());
    let most = sorted(real.iter().map(|value| value.upper_bound).collect());
    let model = sorted(model.to_vec());

    let up_to = |values: &[u64], limit: u64| values.partition_point(|v| *v <= limit) as i64;
    let k = real.len() as i64;
    let n = model.len() as i64;
    let above = most
        .iter()
        .map(|value| n * up_to(&most, *value) - k * up_to(&model, *value));
    let below = model
        .iter()
        .map(|value| k * up_to(&model, *value) - n * up_to(&least, *value));
    above.max().unwrap_or(0).max(0) + below.max().unwrap_or(0).max(0)
}

fn gcd(one: i64, other: i64) -> i64 {
    if other == 0 {
        one
    } else {
        gcd(other, one % other)
    }
}

/// The sorted values of both samples, to be assigned to the samples at random.
struct PooledSample {
    real: i64,
    model: i64,
    /// For each value, whether the next one differs. The distribution functions are compared only
    /// there.
    ends_tie: Vec<bool>,
}

impl PooledSample {
    /// Returns the probability that the difference of the distribution functions, multiplied by
    /// both sizes, always stays above `low` and at most `high`.
    fn probability_between(&self, low: i64, high: i64) -> f64 {
        let k = self.real;
        let n = self.model;

        // Indexed by the number of values assigned to the real sample so far.
        let mut probabilities = vec![0.0; k as usize + 1];
        probabilities[0] = 1.0;
        for (assigned, ends_tie) in (0..).zip(&self.ends_tie) {
            let unassigned = (k + n - assigned) as f64;
            // The next value joins either sample in proportion to the places that it has left.
            // Descending order lets the table be updated in place.
            for real in (0..=k.min(assigned)).rev() {
                let mass = probabilities[real as usize];
                if real < k {
                    probabilities[real as usize + 1] += mass * (k - real) as f64 / unassigned;
                }
                probabilities[real as usize] =
                    mass * (n - assigned + real).max(0) as f64 / unassigned;
            }

            // The distribution functions are defined only at the end of a run of equal values.
            if *ends_tie {
                for (real, mass) in (0..).zip(&mut probabilities) {
                    let difference = (k + n) * real - k * (assigned + 1);
                    if difference <= low || difference > high {
                        *mass = 0.0;
                    }
                }
            }
        }
        probabilities[k as usize]
    }
}
