//! Forest plot: mean differences with confidence intervals, relative to zero.

use super::axis;
use crate::render::html::svg::{Svg, TextAnchor, text_width, truncate_to};

/// One row of the plot.
pub struct ForestPlotRow<'a> {
    /// The row's label.
    pub name: &'a str,
    pub mean: f64,
    pub low: f64,
    pub high: f64,
    /// `true` if the difference is too small or too uncertain to matter, which draws it grey.
    pub negligible: bool,
    /// The formatted mean.
    pub words: String,
    /// The text of the mean's tooltip.
    pub tooltip: String,
}

/// The width of the plot, in SVG units.
const WIDTH: f64 = 340.0;
const ROW: f64 = 36.0;
const EDGE: f64 = 8.0;

/// Draws the plot at panel size. `tick` formats the axis values.
pub fn intervals(differences: &[ForestPlotRow<'_>], tick: impl Fn(f64) -> String) -> Svg {
    let height = ROW * differences.len() as f64;
    let mut svg = Svg::new(WIDTH, height + 30.0);

    // The axis spans all intervals and zero.
    let finite = |value: f64| if value.is_finite() { value } else { 0.0 };
    let ends = differences
        .iter()
        .flat_map(|row| [row.low, row.high, row.mean, 0.0])
        .map(finite);
    let (min, max) = ends.fold((0.0_f64, 0.0_f64), |(min, max), value| {
        (min.min(value), max.max(value))
    });
    let span = if max > min { max - min } else { 1.0 };
    let x = |value: f64| EDGE + (finite(value) - min) / span * (WIDTH - 2.0 * EDGE);

    for (index, row) in differences.iter().enumerate() {
        let top = ROW * index as f64;
        let value_width = text_width(&row.words);
        svg.text(
            "label strong",
            (0.0, top + 13.0),
            &truncate_to(row.name, WIDTH - value_width - 12.0),
        );
        svg.anchored("label", (WIDTH, top + 13.0), TextAnchor::End, &row.words);

        let y = top + 25.0;
        svg.line("grid", (EDGE, y), (WIDTH - EDGE, y));
        svg.line("nought", (x(0.0), top + 18.0), (x(0.0), top + 32.0));
        // Only an interval that excludes zero, and is not negligible, shows a direction.
        let class = if row.negligible {
            "open"
        } else if row.high < 0.0 {
            "less"
        } else if row.low > 0.0 {
            "more"
        } else {
            "open"
        };
        svg.line(
            &format!("interval {class}"),
            (x(row.low), y),
            (x(row.high), y),
        );
        svg.dot(
            &format!("mean {class}"),
            (x(row.mean), y),
            4.5,
            &row.tooltip,
        );
    }

    let mut ticks: Vec<f64> = vec![min, 0.0, max];
    ticks.dedup();
    let labels: Vec<(f64, String)> = ticks.into_iter().map(|at| (x(at), tick(at))).collect();
    axis::draw_x_ticks(&mut svg, height + 2.0, WIDTH, &labels);
    svg
}
