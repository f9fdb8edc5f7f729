//! Confidence intervals and significance of a mean difference, by the paired t test.
//!
//! A comparison often has only 5 to 20 seeds. The t test holds its level at those sizes, which a
//! percentile bootstrap does not.

use super::report::MeanDifference;

/// The probability with which a comparison may report a difference between equal versions.
const LEVEL: f64 = 0.05;

/// Beyond this many degrees of freedom, the quantiles change by less than 1%.
const MAX_DEGREES: u64 = 1_000;

/// Returns the probability that Student's t lies within `±t` (Abramowitz and Stegun, 26.7.3 and
/// 26.7.4).
fn central_probability(t: f64, degrees: u64) -> f64 {
    let tangent = t / (degrees as f64).sqrt();
    let cosine_squared = 1.0 / (1.0 + tangent * tangent);
    let mut term = 1.0;
    let mut series = 0.0;
    for power in (degrees % 2..degrees - 1).step_by(2) {
        series += term;
        term *= cosine_squared * (power + 1) as f64 / (power + 2) as f64;
    }
    if degrees.is_multiple_of(2) {
        tangent * cosine_squared.sqrt() * series
    } else {
        (tangent.atan() + tangent * cosine_squared * series) * std::f64::consts::FRAC_2_PI
    }
}

/// Returns the value that Student's t exceeds, in either direction, with probability `level`. It
/// has three decimals, so that it does not depend on the machine's `atan`.
fn critical_value(level: f64, seeds: u64) -> f64 {
    let degrees = seeds.saturating_sub(1).clamp(1, MAX_DEGREES);
    // Bisect over thousandths.
    let mut low = 0_u32;
    let mut high = 100_000_000;
    while high - low > 1 {
        let middle = low.midpoint(high);
        if central_probability(f64::from(middle) / 1e3, degrees) < 1.0 - level {
            low = middle;
        } else {
            high = middle;
        }
    }
    f64::from(high) / 1e3
}

/// Returns the mean and its 95% interval for each column of `differences`. A column has one value
/// per seed.
///
/// # Panics
/// If the columns differ in length.
pub(super) fn means_with_intervals(differences: &[Vec<i64>]) -> Vec<MeanDifference> {
    let count = differences.first().map_or(0, Vec::len);
    assert!(differences.iter().all(|column| column.len() == count));
    if count == 0 {
        return Vec::new();
    }

    let critical = critical_value(LEVEL, count as u64);
    let seeds = count as f64;
    let interval = |column: &Vec<i64>| {
        let mean = column.iter().copied().map(i128::from).sum::<i128>() as f64 / seeds;
        let deviations = column.iter().map(|value| *value as f64 - mean);
        let variance = deviations
            .map(|deviation| deviation * deviation)
            .sum::<f64>()
            / (seeds - 1.0).max(1.0);
        let margin = critical * (variance / seeds).sqrt();
        MeanDifference {
            mean,
            low: mean - margin,
            high: mean + margin,
        }
    };
    differences.iter().map(interval).collect()
}

impl MeanDifference {
    /// Returns whether the difference over `seeds` is significant as one of `tests` that a
    /// comparison makes. Together they err in at most 5% of comparisons (Bonferroni).
    pub fn is_significant(&self, seeds: u64, tests: usize) -> bool {
        let standard_error = (self.high - self.mean) / critical_value(LEVEL, seeds);
        // One seed gives no estimate of the variance.
        seeds > 1
            && self.mean.abs() > standard_error * critical_value(LEVEL / tests.max(1) as f64, seeds)
    }

    /// Returns whether the difference varies from seed to seed, so that chance could explain it.
    pub fn is_noisy(&self) -> bool {
        self.low < self.high
    }
}

#[cfg(test)]
mod tests {
    use rebound_generate::Draw;

    use super::*;

    #[test]
    fn equal_differences_give_an_empty_interval() {
        let found = means_with_intervals(&[vec![-3; 50], vec![0; 50]]);
        let fixed = |mean| MeanDifference {
            mean,
            low: mean,
            high: mean,
        };
        assert_eq!(found, [fixed(-3.0), fixed(0.0)]);
        assert!(found[0].is_significant(50, 24) && !found[1].is_significant(50, 1));
        assert!(!found[0].is_significant(1, 1));
        assert!(means_with_intervals(&[]).is_empty());
    }

    #[test]
    fn critical_values_match_the_published_tables() {
        for (level, seeds, expected) in [
            (0.05, 2, 12.706),
            (0.05, 5, 2.776),
            (0.05, 10, 2.262),
            (0.01, 20, 2.861),
            (0.05, 1_000_000, 1.962),
        ] {
            let found = critical_value(level, seeds);
            assert!((found - expected).abs() < 0.002, "{seeds}: {found}");
        }
    }

    #[test]
    fn eight_metrics_without_a_difference_rarely_show_one() {
        for seeds in [5, 10, 20] {
            let errs = |comparison: &u64| {
                let mut draw = Draw::of(*comparison, "test");
                // Outages and errors have long tails.
                let mut value = || draw.between(0, 30).pow(3) as i64;
                let mut column = |_| (0..seeds).map(|_| value() - value()).collect();
                let columns: Vec<Vec<i64>> = (0..8).map(&mut column).collect();
                (means_with_intervals(&columns).iter()).any(|mean| mean.is_significant(seeds, 8))
            };
            let errors = (0..1_000).filter(errs).count();
            assert!((1..=50).contains(&errors), "{seeds}: {errors}");
        }
    }
}
