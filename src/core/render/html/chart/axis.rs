//! Axis ticks and their labels.

use rebound_engine::Duration;

use crate::render::html::svg::{Svg, TextAnchor, text_width};
use crate::render::text::format::grouped;

/// The unit of an axis.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum AxisUnit {
    Count,
    Nanos,
}

/// Returns about `wanted` ticks from zero to at least `max`. The step is 1, 2 or 5 times a power of
/// ten.
pub fn linear(max: f64, wanted: usize) -> Vec<f64> {
    if max.is_nan() || max <= 0.0 {
        return vec![0.0];
    }
    let rough = max / wanted.max(1) as f64;
    let power = 10_f64.powf(rough.log10().floor());
    let step = [1.0, 2.0, 5.0, 10.0]
        .into_iter()
        .map(|factor| factor * power)
        .find(|step| *step >= rough * 0.75)
        .unwrap_or(power * 10.0);
    let count = (max / step).ceil() as usize;
    (0..=count).map(|index| index as f64 * step).collect()
}

/// Returns the powers of ten in `min..=max`.
pub fn powers(min: u64, max: u64) -> Vec<u64> {
    let powers = (0..20).map(|exponent| 10_u64.pow(exponent));
    powers
        .filter(|power| (min.max(1)..=max).contains(power))
        .collect()
}

/// Formats a tick value compactly, such as `25k` or `2.5s`.
pub fn label(unit: AxisUnit, value: f64) -> String {
    match unit {
        AxisUnit::Nanos => Duration(value.max(0.0).round() as u64).to_string(),
        AxisUnit::Count if value >= 1e9 => format!("{}G", trim_decimals(value / 1e9)),
        AxisUnit::Count if value >= 1e6 => format!("{}M", trim_decimals(value / 1e6)),
        AxisUnit::Count if value >= 1e4 => format!("{}k", trim_decimals(value / 1e3)),
        AxisUnit::Count if value >= 1e3 => grouped(value.round() as u64),
        AxisUnit::Count => trim_decimals(value),
    }
}

/// Formats a number with up to three decimals and no trailing zeros.
fn trim_decimals(value: f64) -> String {
    let text = format!("{value:.3}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// The minimum gap between two labels.
pub const GAP: f64 = 8.0;

/// Draws the ticks of a horizontal axis and those labels that do not overlap. `right` is the right
/// edge of the chart.
pub fn draw_x_ticks(svg: &mut Svg, y: f64, right: f64, ticks: &[(f64, String)]) {
    let mut free_from = f64::NEG_INFINITY;
    for (x, text) in ticks {
        let half = text_width(text) / 2.0;
        // Shift the outermost labels inwards instead of clipping them.
        let middle = x.max(half).min(right - half);
        svg.line("tick", (*x, y), (*x, y + 4.0));
        if middle - half < free_from {
            continue;
        }
        svg.anchored("label", (middle, y + 18.0), TextAnchor::Middle, text);
        free_from = middle + half + GAP;
    }
}

/// Draws a label of the vertical axis, whose `baseline` ends before the plot's `left` edge.
pub fn draw_y_label(svg: &mut Svg, left: f64, baseline: f64, text: &str) {
    svg.anchored("label", (left - 6.0, baseline), TextAnchor::End, text);
}

/// Draws the name of the horizontal axis at `y`, below the ticks at its right end.
pub fn draw_x_name(svg: &mut Svg, y: f64, right: f64, name: &str) {
    svg.anchored("axis-name", (right, y + 36.0), TextAnchor::End, name);
}

/// Returns about `wanted` ticks for a time axis from zero at `left` to `end_ns` at `right`.
pub fn time_ticks(end_ns: f64, wanted: usize, left: f64, right: f64) -> Vec<(f64, String)> {
    let x = |tick: f64| left + tick / end_ns * (right - left);
    let mut ticks = linear(end_ns, wanted);
    ticks.retain(|tick| *tick <= end_ns);
    let labelled = |tick| (x(tick), label(AxisUnit::Nanos, tick));
    ticks.into_iter().map(labelled).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_are_round() {
        assert_eq!(linear(8.0, 4), [0.0, 2.0, 4.0, 6.0, 8.0]);
        assert_eq!(linear(0.7, 2), [0.0, 0.5, 1.0]);
        assert_eq!(linear(8.05, 4).len(), 6);
        assert_eq!(linear(0.0, 4), [0.0]);
        assert_eq!(linear(f64::NAN, 4), [0.0]);
        assert_eq!(powers(3, 1_000), [10, 100, 1_000]);
    }

    #[test]
    fn labels_are_short() {
        for (value, text) in [
            (0.0, "0"),
            (0.5, "0.5"),
            (1_000.0, "1,000"),
            (25_000.0, "25k"),
            (1.5e6, "1.5M"),
        ] {
            assert_eq!(label(AxisUnit::Count, value), text);
        }
        assert_eq!(label(AxisUnit::Nanos, 2.5e9), "2.5s");
    }
}
