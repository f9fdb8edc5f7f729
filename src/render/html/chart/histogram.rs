//! Log-log histogram with a separate bar for zero.

use super::ChartWidth;
use super::axis::{self, AxisUnit};
use crate::render::html::svg::{Svg, TextAnchor};
use crate::render::text::format::{grouped, short_span};

/// A histogram bin for the values in `from..to`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct HistogramBin {
    /// The inclusive lower bound.
    pub from: u64,
    /// The exclusive upper bound.
    pub to: u64,
    pub count: u64,
}

/// One series of a histogram.
pub struct HistogramSeries<'a> {
    /// The name of the counted items, for tooltips.
    pub name: &'a str,
    /// The CSS class that sets the colour.
    pub class: &'a str,
    /// The bins, in ascending order.
    pub columns: Vec<HistogramBin>,
}

/// The labels and unit of a histogram's axes.
#[derive(Copy, Clone)]
pub struct HistogramAxes<'a> {
    /// The label of the horizontal axis.
    pub x_label: &'a str,
    /// The unit of the horizontal axis.
    pub unit: AxisUnit,
    /// The tick label of the zero bar.
    pub zero_label: &'a str,
    /// The label of the vertical axis.
    pub y_label: &'a str,
}

const TOP: f64 = 22.0;
const PLOT: f64 = 170.0;
const BELOW: f64 = 42.0;
const LEFT: f64 = 50.0;
const RIGHT: f64 = 6.0;
/// The width of the zero bar and the gap after it.
const ZERO_BAR: f64 = 36.0;

/// Draws a histogram. The series stand side by side in each bin.
pub fn histogram(
    width: ChartWidth,
    axes: HistogramAxes<'_>,
    series: &[HistogramSeries<'_>],
) -> Svg {
    let mut svg = Svg::new(width.units(), TOP + PLOT + BELOW);
    let all = || series.iter().flat_map(|kind| &kind.columns);
    let max = all().map(|column| column.count).max().unwrap_or(0);
    let floor = TOP + PLOT;
    // The offset gives a count of one a visible bar.
    let height = |count: u64| match count {
        0 => 0.0,
        count => ((count as f64).log10() + 0.25) / ((max.max(1) as f64).log10() + 0.25) * PLOT,
    };
    let right = width.units() - RIGHT;
    for power in axis::powers(1, max) {
        let y = floor - height(power);
        svg.line("grid", (LEFT, y), (right, y));
        let label = axis::label(AxisUnit::Count, power as f64);
        svg.text("label", (LEFT - 6.0, y + 4.0), TextAnchor::End, &label);
    }
    svg.text("axis-name", (0.0, 12.0), TextAnchor::Start, axes.y_label);
    axis::draw_x_name(&mut svg, floor, right, axes.x_label);
    svg.line("axis", (LEFT, floor), (right, floor));

    let above = || all().filter(|column| column.from > 0);
    let low = above().map(|column| column.from).min().unwrap_or(1);
    let high = above().map(|column| column.to).max().unwrap_or(10);
    let (low, high) = (low as f64, (high as f64).max(low as f64 * 10.0));
    let begin = LEFT + ZERO_BAR;
    let x = |value: f64| {
        let share = (value.max(low) / low).ln() / (high / low).ln();
        begin + share.clamp(0.0, 1.0) * (right - begin)
    };
    for (index, kind) in series.iter().enumerate() {
        for column in &kind.columns {
            if column.count == 0 {
                continue;
            }
            let (left, end) = match column.from {
                0 => (LEFT + 4.0, LEFT + ZERO_BAR - 10.0),
                from => (x(from as f64), x(column.to as f64) - 1.0),
            };
            let part = ((end - left) / series.len() as f64).max(1.0);
            let high = height(column.count);
            svg.rect(
                kind.class,
                (left + part * index as f64, floor - high),
                (part, high),
                &tooltip(axes, kind.name, column),
            );
        }
    }
    let mut ticks = vec![(LEFT + (ZERO_BAR - 6.0) / 2.0, axes.zero_label.to_owned())];
    for power in axis::logarithmic(low as u64, high as u64) {
        ticks.push((x(power as f64), axis::label(axes.unit, power as f64)));
    }
    axis::draw_x_ticks(&mut svg, floor, right, &ticks);
    svg
}

fn tooltip(axes: HistogramAxes<'_>, name: &str, column: &HistogramBin) -> String {
    format!(
        "{}: {} {name}",
        range(axes.unit, column),
        grouped(column.count)
    )
}

/// Describes a bin's range, such as `1,024 to 1,535`.
pub fn range(unit: AxisUnit, column: &HistogramBin) -> String {
    match unit {
        AxisUnit::Count if column.to <= column.from + 1 => grouped(column.from),
        AxisUnit::Count => format!("{} to {}", grouped(column.from), grouped(column.to - 1)),
        AxisUnit::Nanos if column.to <= 1 => "none".to_owned(),
        AxisUnit::Nanos => format!("{} to {}", short_span(column.from), short_span(column.to)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_says_which_values_it_has() {
        let of = |from, to| HistogramBin { from, to, count: 1 };
        assert_eq!(range(AxisUnit::Count, &of(0, 1)), "0");
        assert_eq!(range(AxisUnit::Count, &of(1_024, 1_536)), "1,024 to 1,535");
        assert_eq!(range(AxisUnit::Nanos, &of(0, 1)), "none");
        assert_eq!(
            range(AxisUnit::Nanos, &of(1 << 20, 3 << 19)),
            "1.05ms to 1.57ms"
        );
    }
}
