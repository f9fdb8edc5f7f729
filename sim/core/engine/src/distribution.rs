//! Distributions of durations, as integer quantile tables that map one draw to nanoseconds.

use crate::normal_quantiles::{UPPER_HALF, UPPER_TAIL};
use crate::time::Duration;

/// The segments of a table. The last one is subdivided as often again, since the interesting delays
/// are in the tail.
const SEGMENTS: usize = 256;

/// A distribution of durations, ready to be sampled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Distribution {
    /// A fixed duration.
    Constant(Duration),
    /// A uniform distribution over `low..=high`.
    Uniform {
        /// The lower bound.
        low: Duration,
        /// The upper bound.
        high: Duration,
    },
    /// A shape given by its quantiles.
    Table(Box<QuantileTable>),
}

/// The quantiles of a distribution at i/256, and of its last segment at 255/256 + i/65,536.
///
/// Each takes 32 bits, so that a table stays in the cache.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuantileTable {
    /// The quantiles are in units of 2^`shift` ns. It is zero unless some exceed 4.2 s.
    shift: u32,
    body: [u32; SEGMENTS + 1],
    tail: [u32; SEGMENTS + 1],
}

impl Distribution {
    /// A log-normal distribution with the given median and 99th percentile.
    ///
    /// Its upper end is cut at the quantile 1 − 1/131,072, its lower at 1/512.
    ///
    /// # Errors
    /// If the median is zero or the percentile is below it.
    pub fn log_normal(median: Duration, p99: Duration) -> Result<Distribution, String> {
        if median == Duration::ZERO || p99 < median {
            return Err(format!(
                "log-normal with median {median} and p99 {p99}: expected 0 < median <= p99"
            ));
        }
        let ratio = log2_q32(p99.0) - log2_q32(median.0);
        let at = |quantile: i64| {
            let exponent = log2_q32(median.0) + ratio * i128::from(quantile) / (1 << 24);
            exp2_q32(exponent)
        };
        Ok(Distribution::from_quantiles(|p| {
            let half = 1 << 15;
            at(if p >= 255 << 8 {
                UPPER_TAIL[p - (255 << 8)]
            } else if p >= half {
                UPPER_HALF[(p - half) >> 8]
            } else if p == 0 {
                // The quantile at 0 is minus infinity; take 1/512, half a segment in.
                -UPPER_TAIL[128]
            } else {
                -UPPER_HALF[(half - p) >> 8]
            })
        }))
    }

    /// An exponential distribution with the given mean, cut at the quantile 1 − 1/131,072
    /// (11.8 times the mean).
    pub fn exponential(mean: Duration) -> Distribution {
        Distribution::from_quantiles(|p| {
            let of_mean = EXPONENTIAL[match p.checked_sub(LAST_SEGMENT) {
                Some(in_last) => SEGMENTS - 1 + in_last,
                None => p >> 8,
            }];
            saturate((of_mean * i128::from(mean.0)) >> 32)
        })
    }

    /// A measured distribution, given by points (quantile in parts per million, duration),
    /// interpolated linearly. Below the first point and above the last, the value is constant.
    ///
    /// # Errors
    /// If there are no points, or they do not increase.
    pub fn empirical(points: &[(u32, Duration)]) -> Result<Distribution, String> {
        let (Some(first), Some(last)) = (points.first(), points.last()) else {
            return Err("an empirical distribution needs at least one point".to_owned());
        };
        if last.0 > 1_000_000 {
            return Err(format!("quantile {} ppm is above 1,000,000", last.0));
        }
        for pair in points.windows(2) {
            if pair[0].0 >= pair[1].0 || pair[0].1 > pair[1].1 {
                return Err(format!(
                    "points must increase, but {} ppm is {} and then {} ppm is {}",
                    pair[0].0, pair[0].1, pair[1].0, pair[1].1
                ));
            }
        }

        Ok(Distribution::from_quantiles(|p| {
            // `p` counts 65,536ths. Quantiles are compared in 2⁻¹⁶ ppm, to stay in integers.
            let wanted = p as u128 * 1_000_000;
            let scaled = |ppm: u32| u128::from(ppm) << 16;
            let Some(next) = points.iter().position(|(ppm, _)| scaled(*ppm) >= wanted) else {
                return last.1.0;
            };
            if next == 0 {
                return first.1.0;
            }

            let (low_ppm, low) = points[next - 1];
            let (high_ppm, high) = points[next];
            let width = scaled(high_ppm) - scaled(low_ppm);
            let rise = u128::from(high.0 - low.0) * (wanted - scaled(low_ppm)) / width;
            low.0 + saturate(rise as i128)
        }))
    }

    /// Builds a table from the quantile function, which is evaluated at p/65,536.
    fn from_quantiles(quantile: impl Fn(usize) -> u64) -> Distribution {
        let longest = quantile(1 << 16);
        let shift = 32_u32.saturating_sub(longest.leading_zeros());
        let at = |p| (quantile(p) >> shift) as u32;
        Distribution::Table(Box::new(QuantileTable {
            shift,
            body: std::array::from_fn(|i| at(i << 8)),
            tail: std::array::from_fn(|i| at((255 << 8) + i)),
        }))
    }

    /// Returns the duration at quantile `raw` / 2⁶⁴. A uniform `raw` gives a sample.
    #[inline(always)]
    pub fn sample(&self, raw: u64) -> Duration {
        match self {
            Distribution::Constant(span) => *span,
            Distribution::Uniform { low, high } => {
                // The width includes both bounds, and so may not fit in 64 bits.
                let scaled = u128::from(raw) * u128::from(high.0 - low.0) + u128::from(raw);
                Duration(low.0 + (scaled >> 64) as u64)
            }
            Distribution::Table(table) => {
                let segment = (raw >> 56) as usize;
                let units = if segment < SEGMENTS - 1 {
                    interpolate(&table.body, segment, (raw << 8) >> 32)
                } else {
                    interpolate(&table.tail, (raw >> 48) as usize & 0xff, (raw << 16) >> 32)
                };
                Duration(units << table.shift)
            }
        }
    }

    /// Returns the longest duration that [`sample`](Self::sample) can give.
    pub fn longest(&self) -> Duration {
        self.sample(u64::MAX)
    }
}

/// Interpolates linearly at the fraction `part` / 2³² of `segment`.
#[inline]
fn interpolate(quantiles: &[u32; SEGMENTS + 1], segment: usize, part: u64) -> u64 {
    let low = quantiles[segment];
    let high = quantiles[segment + 1];
    u64::from(low) + ((u64::from(high - low) * part) >> 32)
}

fn saturate(value: i128) -> u64 {
    u64::try_from(value.max(0)).unwrap_or(u64::MAX)
}

/// The start of the last segment, in units of 1/65,536.
const LAST_SEGMENT: usize = (SEGMENTS - 1) << 8;

/// The quantiles of an exponential distribution in table order, as multiples of its mean, scaled by
/// 2³². They are computed at compile time, because a batch loads thousands of plans.
const EXPONENTIAL: [i128; 2 * SEGMENTS] = {
    let mut quantiles = [0; 2 * SEGMENTS];
    let mut index = 0;
    while index < quantiles.len() {
        let p = if index < SEGMENTS {
            index << 8
        } else {
            LAST_SEGMENT + index + 1 - SEGMENTS
        };
        let rest = if p == 1 << 16 {
            1
        } else {
            2 * ((1 << 16) - p as u64)
        };
        // −log2 of the remaining probability, then natural: × ln 2 (in 2⁻³²).
        let bits = (17_i128 << 32) - log2_q32(rest);
        quantiles[index] = (bits * 2_977_044_472) >> 32;
        index += 1;
    }
    quantiles
};

/// log2 of a positive integer, scaled by 2³², by repeated squaring.
const fn log2_q32(value: u64) -> i128 {
    assert!(value > 0, "logarithm of zero");
    let whole = value.ilog2();
    // The mantissa in [1, 2), scaled by 2⁶³.
    let mut mantissa = (value as u128) << (63 - whole);
    let mut fraction = 0_i128;
    let mut bits = 0;
    while bits < 32 {
        mantissa = (mantissa * mantissa) >> 63;
        fraction <<= 1;
        if mantissa >= 1 << 64 {
            mantissa >>= 1;
            fraction |= 1;
        }
        bits += 1;
    }
    (whole as i128) << 32 | fraction
}

/// 2^(1/2), 2^(1/4), 2^(1/8) …, scaled by 2⁶².
const ROOTS: [u128; 32] = {
    let mut roots = [2_u128 << 62; 32];
    let mut index = 0;
    while index < 32 {
        let square = if index == 0 {
            2_u128 << 62
        } else {
            roots[index - 1]
        };
        roots[index] = (square << 62).isqrt();
        index += 1;
    }
    roots
};

/// 2^(exponent / 2³²) rounded down to an integer, zero below 1, saturated above `u64`.
fn exp2_q32(exponent: i128) -> u64 {
    if exponent < 0 {
        return 0;
    }
    let whole = (exponent >> 32) as u32;
    if whole >= 64 {
        return u64::MAX;
    }
    // Multiply the square roots of two that the fraction's bits ask for.
    let mut product = 1_u128 << 62;
    for (bit, root) in (0..32).rev().zip(ROOTS) {
        if exponent >> bit & 1 == 1 {
            product = (product * root) >> 62;
        }
    }
    ((product << whole) >> 62) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn at_percent(distribution: &Distribution, percent: u64) -> u64 {
        distribution
            .sample((u128::from(percent) * (1 << 64) / 100) as u64)
            .0
    }

    #[test]
    fn logarithm_and_power_are_inverse() {
        for value in [1, 2, 3, 1_000, 123_456_789, u64::MAX / 3] {
            let back = exp2_q32(log2_q32(value));
            assert!(
                value.abs_diff(back) <= 1 + (value >> 28),
                "{value} came back as {back}"
            );
        }
    }

    /// Pinned: a change here changes every trace.
    #[test]
    fn log_normal_has_known_values() {
        let d =
            Distribution::log_normal(Duration::micros(200), Duration::millis(2)).expect("valid");
        assert_eq!(at_percent(&d, 50), 199_999);
        assert!(
            at_percent(&d, 99).abs_diff(2_000_000) < 25_000,
            "{}",
            at_percent(&d, 99)
        );
        let tenth = at_percent(&d, 10);
        // The 10 % quantile of a normal distribution is −1.28155, so 200 µs × 10^(−0.5509).
        assert!(tenth.abs_diff(56_255) < 100, "{tenth}");
        // The cut: 4.3259 standard deviations, 200 µs × 10^1.8595.
        assert!(
            d.longest().0.abs_diff(14_472_000) < 100_000,
            "{}",
            d.longest()
        );
    }

    #[test]
    fn exponential_has_its_mean() {
        let d = Distribution::exponential(Duration::millis(10));
        let draws = 1 << 16;
        let sum: u64 = (0..draws).map(|i| d.sample(i << 48 | 1 << 47).0).sum();
        assert!(
            (sum / draws).abs_diff(10_000_000) < 30_000,
            "mean {}",
            sum / draws
        );
        assert!(at_percent(&d, 50).abs_diff(6_931_471) < 5_000);
    }

    #[test]
    fn empirical_follows_its_points() {
        let points = [
            (0, Duration(100)),
            (500_000, Duration(200)),
            (1_000_000, Duration(1_000)),
        ];
        let d = Distribution::empirical(&points).expect("valid");
        assert_eq!(at_percent(&d, 0), 100);
        assert_eq!(at_percent(&d, 25), 150);
        assert!(at_percent(&d, 75).abs_diff(600) <= 1);
        assert_eq!(d.longest().0, 999);
        assert!(Distribution::empirical(&[]).is_err());
        assert!(Distribution::empirical(&[(2, Duration(5)), (1, Duration(6))]).is_err());
        assert!(Distribution::empirical(&[(1, Duration(5)), (2, Duration(4))]).is_err());
    }

    proptest! {
        #[test]
        fn a_higher_draw_is_never_a_shorter_span(
            median in 1u64..10_000_000_000, factor in 1u64..1_000, mut raws in any::<[u64; 2]>()
        ) {
            raws.sort_unstable();
            let (median, p99) = (Duration(median), Duration(median * factor));
            for d in [
                Distribution::log_normal(median, p99).expect("valid"),
                Distribution::exponential(median),
                Distribution::Uniform { low: median, high: p99 },
            ] {
                prop_assert!(d.sample(raws[0]) <= d.sample(raws[1]));
            }
        }
    }
}
