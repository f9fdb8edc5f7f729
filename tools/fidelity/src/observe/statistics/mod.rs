//! Statistics for comparing real and simulated runs: ranges and two-sample tests.

pub(crate) mod kuiper;

use rebound_conform::statistics::MeasurementWithBounds;

use kuiper::p_value;

/// The p-value below which two samples count as different.
pub(crate) const SIGNIFICANCE: f64 = 0.001;

/// After n runs, another may lie outside their range by this many times its width, divided by n.
const RANGE_PADDING: f64 = 4.0;

/// Returns the range in which further values are expected: that of `values`, padded on both sides.
pub(crate) fn expected_range(values: &[f64]) -> Option<(f64, f64)> {
    let (least, most) = min_and_max(values.iter().copied())?;
    let padding = (most - least) * RANGE_PADDING / values.len() as f64;
    Some((least - padding, most + padding))
}

/// Returns the minimum and the maximum.
pub(crate) fn min_and_max(values: impl IntoIterator<Item = f64>) -> Option<(f64, f64)> {
    let points = values.into_iter().map(|value| (value, value));
    points.reduce(|(least, most), (value, _)| (least.min(value), most.max(value)))
}

/// Returns the p-value of Kuiper's test. Each `real` value may be off by `tolerance`.
pub(crate) fn kuiper_p_value(real: &[f64], model: &[f64], tolerance: f64) -> f64 {
    let whole = |value: f64| (value.max(0.0) * 1e3).round() as u64;
    let real = real.iter().map(|value| MeasurementWithBounds {
        lower_bound: whole(value - tolerance),
        measured: whole(*value),
        upper_bound: whole(value + tolerance),
    });
    let model: Vec<u64> = model.iter().copied().map(whole).collect();
    p_value(&real.collect::<Vec<_>>(), &model)
}

/// Returns the two-sided p-value of a binomial test: `successes` successes in `trials` trials with
/// probability `share`.
pub(crate) fn binomial_p_value(successes: usize, trials: usize, share: f64) -> f64 {
    let mass = |times: usize| {
        let ways = (0..times).map(|i| (trials - i) as f64 / (i + 1) as f64);
        ways.product::<f64>()
            * share.powi(times as i32)
            * (1.0 - share).powi((trials - times) as i32)
    };
    let at_most: f64 = (0..=successes).map(mass).sum();
    let at_least: f64 = (successes..=trials).map(mass).sum();
    2.0 * at_most.min(at_least)
}

/// A time or duration in milliseconds.
pub type Millis = f64;
