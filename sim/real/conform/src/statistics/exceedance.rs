//! A two-sample statistical test that compares a few real measurements with many simulated ones.
//!
//! It applies Fisher's exact test to the share of each sample beyond a threshold, tries every
//! threshold in both directions, and applies Bonferroni's correction for that. Unlike
//! Kolmogorov-Smirnov, it weighs the tails: three real values beyond all of the model's are
//! significant, wherever the others lie. For values of 0 and 1 it is Fisher's test of two rates.

use super::MeasurementWithBounds;

/// The result of the test.
#[derive(Copy, Clone, Debug, PartialEq)]
pub(crate) struct ExceedanceTestResult {
    /// The p-value, corrected for the thresholds and directions.
    pub p_value: f64,
    /// The smallest p-value of one threshold and direction.
    pub uncorrected_p_value: f64,
    /// `true` if a real value lies outside the model's range.
    pub has_outlier: bool,
}

/// Tests whether both samples come from one distribution. Each `real` value is taken, within its
/// bounds, to be as close to `model` as possible, which can only raise the p-value.
///
/// Returns `None` if all values are equal, because such samples cannot differ.
pub(crate) fn exceedance_test(
    real: &[MeasurementWithBounds],
    model: &[u64],
) -> Option<ExceedanceTestResult> {
    let sorted = |values: &mut dyn Iterator<Item = u64>| {
        let mut values: Vec<u64> = values.collect();
        values.sort_unstable();
        values
    };
    let model = sorted(&mut model.iter().copied());
    let measured = real.iter().map(|value| value.measured);
    let mut pooled = sorted(&mut measured.chain(model.iter().copied()));
    pooled.dedup();
    if pooled.len() < 2 {
        return None;
    }

    let least = sorted(&mut real.iter().map(|value| value.lower_bound));
    let most = sorted(&mut real.iter().map(|value| value.upper_bound));
    // For the nth largest or smallest real value, the model's values that are as extreme.
    let above =
        (least.iter().rev()).map(|value| model.len() - model.partition_point(|v| v < value));
    let below = (most.iter()).map(|value| model.partition_point(|v| v <= value));

    let mut uncorrected = 1.0_f64;
    let mut has_outlier = false;
    for (nth, extreme) in (1..).zip(above).chain((1..).zip(below)) {
        uncorrected = uncorrected.min(fisher_p_value((nth, real.len()), (extreme, model.len())));
        has_outlier |= extreme == 0 && !model.is_empty();
    }

    // Bonferroni's correction counts each threshold once in each direction.
    let thresholds = real.len().clamp(1, pooled.len() - 1);
    Some(ExceedanceTestResult {
        p_value: (2.0 * thresholds as f64 * uncorrected).min(1.0),
        uncorrected_p_value: uncorrected,
        has_outlier,
    })
}

/// Returns the one-sided p-value of Fisher's exact test: the probability that at least `hits` of
/// the `hits + model_hits` extreme values are among the `real` ones.
fn fisher_p_value((hits, real): (usize, usize), (model_hits, model): (usize, usize)) -> f64 {
    let extreme = hits + model_hits;
    let all = real + model;
    let ln_choose = |n: usize, k: usize| -> f64 {
        let factors = (0..k).map(|i| ((n - i) as f64 / (i + 1) as f64).ln());
        factors.sum()
    };

    // The hypergeometric probability of exactly `hits`.
    let ways = ln_choose(extreme, hits) + ln_choose(all - extreme, real - hits);
    let mut mass = (ways - ln_choose(all, real)).exp();
    if mass == 0.0 && hits * all < extreme * real {
        // The term underflows far below the mean, where the tail is the whole distribution.
        return 1.0;
    }

    // Each further term follows from the previous one by their ratio.
    let mut tail = mass;
    for x in hits..real.min(extreme) {
        mass *= ((extreme - x) * (real - x)) as f64;
        mass /= ((x + 1) * (model + x + 1 - extreme)) as f64;
        tail += mass;
    }
    tail.min(1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exact(values: impl IntoIterator<Item = u64>) -> Vec<MeasurementWithBounds> {
        let bounds = |measured| MeasurementWithBounds {
            lower_bound: measured,
            measured,
            upper_bound: measured,
        };
        values.into_iter().map(bounds).collect()
    }

    #[test]
    fn fishers_lady_tastes_tea() {
        assert!((fisher_p_value((4, 4), (0, 4)) - 1.0 / 70.0).abs() < 1e-12);
        assert!((fisher_p_value((3, 4), (1, 4)) - 17.0 / 70.0).abs() < 1e-12);
        assert!((fisher_p_value((1, 1_000), (1_000, 1_000)) - 1.0).abs() < 1e-12);
    }

    #[test]
    fn both_directions_count() {
        for (real, model) in [(0, 1), (1, 0)] {
            let result = exceedance_test(&exact([real; 4]), &[model; 100]).expect("two values");
            // Twice one in 104 choose 4.
            assert!((result.p_value * 4_598_126.0 - 2.0).abs() < 1e-6);
            assert!(result.has_outlier);
        }
        assert_eq!(exceedance_test(&exact([7; 4]), &[7; 100]), None);
    }

    /// Every way to pick 3 of 24 values is equally likely under the null hypothesis.
    #[test]
    fn no_level_is_exceeded_with_or_without_ties() {
        for tied in [1, 4, 12] {
            let mut p_values = Vec::new();
            for (a, b) in (0..24).flat_map(|a| (0..a).map(move |b| (a, b))) {
                for c in 0..b {
                    let rest = (0..24).filter(|value| ![a, b, c].contains(value));
                    let model: Vec<u64> = rest.map(|value| value / tied).collect();
                    let result =
                        exceedance_test(&exact([a, b, c].map(|value| value / tied)), &model);
                    p_values.push(result.expect("several values").p_value);
                }
            }
            for level in [0.005, 0.01, 0.05, 0.2] {
                let rejected = p_values.iter().filter(|p| **p <= level).count();
                assert!(rejected as f64 <= level * p_values.len() as f64, "{tied}");
            }
        }
    }
}
