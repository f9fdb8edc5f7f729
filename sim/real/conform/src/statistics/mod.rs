//! Statistics for comparing real and simulated runs: medians and significance.

pub(crate) mod exceedance;

use rebound_engine::CompactSort;

/// A value that was measured, with bounds on the true value.
#[derive(Copy, Clone, Debug)]
pub struct MeasurementWithBounds {
    pub lower_bound: u64,
    pub measured: u64,
    pub upper_bound: u64,
}

/// Returns the minimum, the upper median and the maximum.
pub fn min_median_max(values: &[f64]) -> Option<[f64; 3]> {
    let mut sorted = values.to_vec();
    sorted.compact_sort_by(f64::total_cmp);
    Some([*sorted.first()?, sorted[sorted.len() / 2], *sorted.last()?])
}

/// Returns the largest significant p-value by Holm's method, which keeps the probability of any
/// false difference at most `level`. It is negative if none is significant.
pub fn holm_threshold(mut p_values: Vec<f64>, level: f64) -> f64 {
    p_values.compact_sort_by(f64::total_cmp);
    let left = (1..=p_values.len()).rev();
    let differ = p_values.into_iter().zip(left);
    let differ = differ.take_while(|(one, left)| one * *left as f64 <= level);
    differ.last().map_or(-1.0, |(one, _)| one)
}
