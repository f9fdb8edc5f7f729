//! Small time-series chart, for side-by-side comparison.

use super::axis::{self, AxisUnit};
use crate::render::html::svg::{Svg, coordinate};

const WIDTH: f64 = 300.0;
const TOP: f64 = 8.0;
const PLOT: f64 = 84.0;
const LEFT: f64 = 46.0;

/// Draws the chart at panel size, with one of `values` for each bin of `step_ns`. `max` is the
/// maximum over all charts that share the scale, and the CSS `class` sets the colour. A line marks
/// each of the times in `marks_ns`.
pub fn time_series(class: &str, values: &[f64], step_ns: u64, max: f64, marks_ns: &[u64]) -> Svg {
    let floor = TOP + PLOT;
    let right = WIDTH - 4.0;
    let mut svg = Svg::new(WIDTH, floor + 24.0);
    let scale = axis::linear(max, 3);
    let top = scale.last().copied().unwrap_or(0.0).max(f64::MIN_POSITIVE);
    let y = |value: f64| floor - (value / top).clamp(0.0, 1.0) * PLOT;
    for tick in &scale {
        svg.line("grid", (LEFT, y(*tick)), (right, y(*tick)));
        let label = axis::label(AxisUnit::Count, *tick);
        axis::draw_y_label(&mut svg, LEFT, (y(*tick) + 4.0).min(floor), &label);
    }
    let whole = values.len().max(1) as f64;
    let x = |index: usize| LEFT + index as f64 / whole * (right - LEFT);
    draw_series(&mut svg, class, values, x, y);
    svg.line("axis", (LEFT, floor), (right, floor));
    let end = whole * step_ns as f64;
    for at in marks_ns {
        let x = LEFT + (*at as f64 / end).min(1.0) * (right - LEFT);
        svg.line("step", (x, TOP), (x, floor));
    }
    let ticks = axis::time_ticks(end, 4, LEFT, right);
    axis::draw_x_ticks(&mut svg, floor, WIDTH, &ticks);
    svg
}

/// Draws `values` as a filled step function. `x` maps a bin to its left edge, and `y` a value to
/// its height.
pub(super) fn draw_series(
    svg: &mut Svg,
    class: &str,
    values: &[f64],
    x: impl Fn(usize) -> f64,
    y: impl Fn(f64) -> f64,
) {
    if values.is_empty() {
        return;
    }
    let mut outline = String::new();
    for (index, value) in values.iter().enumerate() {
        let go = if index == 0 { "M" } else { "L" };
        let [left, right, top] = [x(index), x(index + 1), y(*value)].map(coordinate);
        outline.push_str(&format!("{go}{left} {top}H{right}"));
    }
    let area = format!("{outline}V{}H{}z", coordinate(y(0.0)), coordinate(x(0)));
    svg.path(&format!("area {class}"), &area);
    svg.path(&format!("course {class}"), &outline);
}
