//! Chart of served and failed commands over time, with numbered marks.

use super::ChartWidth;
use super::axis::{self, AxisUnit};
use super::time_series::draw_series;
use crate::render::html::svg::{Svg, text_width};

/// The data of the chart.
pub struct ServedAndFailedRates<'a> {
    /// Commands served per second, for each time bin.
    pub served: &'a [f64],
    /// Commands failed per second, for each time bin.
    pub failed: &'a [f64],
    /// The duration of a bin, in nanoseconds.
    pub step_ns: u64,
    /// The times of the marks in nanoseconds, in ascending order. They are numbered from 1.
    pub marks: &'a [u64],
    pub scale: CommandRateScale,
}

/// The extent of the axes, which several charts can share.
#[derive(Copy, Clone, Default)]
pub struct CommandRateScale {
    pub served: f64,
    pub failed: f64,
    pub end_ns: f64,
}

const LEFT: f64 = 46.0;
/// The bottom of the row of the marks' numbers.
const MARKS: f64 = 16.0;
/// The height of a plot's name.
const NAME: f64 = 34.0;
/// Marks that are closer than this share a label, such as `10–12`.
const LABEL_WIDTH: f64 = 44.0;

/// Draws the chart. Failures are often rare, so they have a plot and a scale of their own.
pub fn command_rates(of: &ServedAndFailedRates<'_>, width: ChartWidth) -> Svg {
    let right = width.units() - 4.0;
    let plots = [
        ("served", of.served, of.scale.served, 72.0),
        ("failed", of.failed, of.scale.failed, 48.0),
    ];
    let bottom = MARKS
        + plots
            .iter()
            .map(|(_, _, _, height)| NAME + height)
            .sum::<f64>();
    let mut svg = Svg::new(width.units(), bottom + 24.0);
    let end_ns = of.scale.end_ns.max(1.0);
    let x = |ns: f64| LEFT + (ns / end_ns).min(1.0) * (right - LEFT);

    let mut floor = MARKS;
    for (class, values, max, height) in plots {
        let name = format!("{class} per second");
        svg.text("axis-name", (0.0, floor + 21.0), &name);
        floor += NAME + height;

        let ticks = axis::linear(max, 2);
        let top = ticks.last().copied().unwrap_or(0.0).max(f64::MIN_POSITIVE);
        let y = |value: f64| floor - (value / top).clamp(0.0, 1.0) * height;
        for tick in ticks {
            svg.line("grid", (LEFT, y(tick)), (right, y(tick)));
            let label = axis::label(AxisUnit::Count, tick);
            axis::draw_y_label(&mut svg, LEFT, y(tick) + 4.0, &label);
        }

        let start_of = |bin: usize| x(bin as f64 * of.step_ns as f64);
        draw_series(&mut svg, class, values, start_of, y);
    }

    svg.line("axis", (LEFT, bottom), (right, bottom));
    let ticks = axis::time_ticks(end_ns, 6, LEFT, right);
    axis::draw_x_ticks(&mut svg, bottom, width.units(), &ticks);
    let marks: Vec<f64> = of.marks.iter().map(|at| x(*at as f64)).collect();
    draw_marks(&mut svg, &marks, bottom, right);
    svg
}

/// Draws a line at each of `marks`, and a label for each group of close ones.
fn draw_marks(svg: &mut Svg, marks: &[f64], bottom: f64, right: f64) {
    for x in marks {
        svg.line("step", (*x, MARKS), (*x, bottom));
    }
    let last_label = right - LABEL_WIDTH;
    let mut first = 0;
    while let Some(start) = marks.get(first) {
        let is_close = |x: &&f64| x.min(last_label) < start + LABEL_WIDTH;
        let count = marks[first..].iter().take_while(is_close).count().max(1);
        let label = match count {
            1 => (first + 1).to_string(),
            _ => format!("{}–{}", first + 1, first + count),
        };
        let x = (start - 4.0).min(right - text_width(&label));
        svg.text("strong", (x, MARKS - 4.0), &label);
        first += count;
    }
}
