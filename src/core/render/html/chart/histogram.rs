//! A histogram with bars of equal width and logarithmic height.

use itertools::Itertools;
use rebound_sim::results::HistogramBucket;

use super::ChartWidth;
use super::axis::{self, AxisUnit};
use crate::render::html::svg::{Svg, text_width};
use crate::render::text::format::{grouped, short_span};

/// One series of a histogram.
pub struct HistogramSeries<'a> {
    /// The name of the counted items, for tooltips.
    pub name: &'a str,
    /// The CSS class that sets the colour.
    pub class: &'a str,
    /// The bins, in ascending order.
    pub columns: Vec<HistogramBucket>,
}

/// The labels and unit of a histogram's axes.
#[derive(Copy, Clone)]
pub struct HistogramAxes<'a> {
    /// The label of the horizontal axis.
    pub x_label: &'a str,
    /// The unit of the horizontal axis.
    pub unit: AxisUnit,
    /// The label of the vertical axis.
    pub y_label: &'a str,
}

const TOP: f64 = 22.0;
const PLOT: f64 = 170.0;
const BELOW: f64 = 42.0;
const LEFT: f64 = 50.0;
const RIGHT: f64 = 6.0;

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
        axis::draw_y_label(&mut svg, LEFT, y + 4.0, &label);
    }
    svg.text("axis-name", (0.0, 12.0), axes.y_label);
    axis::draw_x_name(&mut svg, floor, right, axes.x_label);
    svg.line("axis", (LEFT, floor), (right, floor));

    let slots = slots(all());
    let slot_width = (right - LEFT) / slots.len().max(1) as f64;
    let middle = |slot: usize| LEFT + (slot as f64 + 0.5) * slot_width;
    let bar_width = (slot_width * 0.8 / series.len() as f64).min(40.0);
    for (index, kind) in series.iter().enumerate() {
        let offset = (index as f64 - series.len() as f64 / 2.0) * bar_width;
        for column in kind.columns.iter().filter(|column| column.count > 0) {
            let slot = slots.partition_point(|slot| slot.from < column.from);
            let high = height(column.count);
            svg.rect(
                kind.class,
                (middle(slot) + offset, floor - high),
                (bar_width, high),
                &tooltip(axes, kind.name, column),
            );
        }
    }

    // Label only every `step`th bin, so that the labels do not overlap.
    let labels = || slots.iter().map(|slot| range(axes.unit, slot));
    let widest = labels().map(|label| text_width(&label)).fold(0.0, f64::max);
    let step = ((widest + axis::GAP) / slot_width) as usize + 1;
    let ticks = (0..slots.len()).map(middle).zip(labels()).step_by(step);
    axis::draw_x_ticks(&mut svg, floor, right, &ticks.collect_vec());
    svg
}

/// Returns the ranges of the horizontal axis: one for each bin, and one for each gap between bins.
fn slots<'a>(bins: impl Iterator<Item = &'a HistogramBucket>) -> Vec<HistogramBucket> {
    let edges = bins.flat_map(|bin| [bin.from, bin.to]).sorted().dedup();
    let slot = |(from, to): (u64, u64)| HistogramBucket { from, to, count: 0 };
    edges.tuple_windows().map(slot).collect()
}

fn tooltip(axes: HistogramAxes<'_>, name: &str, column: &HistogramBucket) -> String {
    format!(
        "{}: {} {name}",
        range(axes.unit, column),
        grouped(column.count)
    )
}

/// Describes a bin's range, such as `1,024 to 1,535`.
pub fn range(unit: AxisUnit, column: &HistogramBucket) -> String {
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
    fn series_share_slots_and_a_gap_takes_one() {
        let of = |from, to| HistogramBucket { from, to, count: 0 };
        let bins = [of(1, 2), of(8, 12), of(1, 2)];
        assert_eq!(slots(bins.iter()), [of(1, 2), of(2, 8), of(8, 12)]);
    }

    #[test]
    fn a_column_says_which_values_it_has() {
        let of = |from, to| HistogramBucket { from, to, count: 1 };
        assert_eq!(range(AxisUnit::Count, &of(0, 1)), "0");
        assert_eq!(range(AxisUnit::Count, &of(1_024, 1_536)), "1,024 to 1,535");
        assert_eq!(range(AxisUnit::Nanos, &of(0, 1)), "none");
        assert_eq!(
            range(AxisUnit::Nanos, &of(1 << 20, 3 << 19)),
            "1.05ms to 1.57ms"
        );
    }
}
