//! A confidence interval for a mean, which holds however often it is inspected.
//!
//! It inverts a sequential t-test: the likelihood ratio of a standard normal effect size to none,
//! for an unknown variance. That is exact only for normal values, so `tests` checks other shapes.

pub fn mean(values: &[i64]) -> Option<i64> {
    let sum: i128 = values.iter().copied().map(i128::from).sum();
    Some(sum.checked_div(values.len() as i128)? as i64)
}

/// Returns the distance from the mean of `values` beyond which they refute a mean with the `required`
/// evidence, or `None` if they are too few to refute any.
pub(crate) fn margin(values: &[i64], required: f64) -> Option<i64> {
    let count = values.len() as f64;

    // Outages come in steps, so a few changes can be exactly equal by chance, which looks like a
    // variance of zero. Tosses of a coin must be unlikely to agree that often.
    if (count - 1.0).exp2() < required {
        return None;
    }

    let mean = mean(values)?;
    let squares: f64 = values
        .iter()
        .map(|value| ((value - mean) as f64).powi(2))
        .sum();
    let ratio = (required * required * (count + 1.0)).powf(1.0 / count);
    let factor = (count + 1.0) * (ratio - 1.0) / (count * (count + 1.0 - ratio));
    (factor > 0.0).then(|| (factor * squares).sqrt() as i64)
}

/// Returns whether the mean change of a figure could come from a mere shift of a periodic timer.
///
/// The seed draws the time from the fault to each timer, but both builds get the same draw. A build
/// whose timer of 1 s runs 100 ms behind thus loses 100 ms in nine seeds of ten, and gains 900 ms in
/// the tenth. Until such a seed occurs, the changes look constant. The range of the figure estimates
/// the period, and the seeds must be enough to expect four of them, which misses all in 2% of samples.
pub(crate) fn may_be_timer_shift(pairs: &[[i64; 2]]) -> bool {
    let [old_range, new_range] = [0, 1].map(|build| {
        let values = pairs.iter().map(|pair| pair[build]);
        values.clone().max().unwrap_or(0) - values.min().unwrap_or(0)
    });
    let total: i64 = pairs.iter().map(|[old, new]| new - old).sum();
    total.abs() < 4 * old_range.min(new_range)
}
