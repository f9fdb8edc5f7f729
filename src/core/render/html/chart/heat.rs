//! Heat map of counts by row and virtual time.

use super::ChartWidth;
use super::axis::{self, AxisUnit};
use crate::render::html::svg::{Svg, TextAnchor, coordinate, text_width};

/// The data of a heat map.
pub struct HeatMapData<'a> {
    /// The name and cell values of each row. Rows may differ in length.
    pub rows: &'a [(String, Vec<f64>)],
    /// The vertical slot of each row, ascending. Skipped slots stay empty.
    pub slots: &'a [usize],
    /// The duration of a cell, in nanoseconds.
    pub cell_ns: u64,
    /// The label of the vertical axis.
    pub row_name: &'a str,
}

/// The number of colour shades.
const SHADES: usize = 6;
const TOP: f64 = 22.0;
const BELOW: f64 = 90.0;
const RIGHT: f64 = 6.0;

/// Draws the map, with the attributes by which scripts locate its cells.
pub fn heat_map(width: ChartWidth, heat: &HeatMapData<'_>) -> Svg {
    let rows = heat.slots.last().map_or(1, |last| last + 1);
    let columns = heat.rows.iter().map(|(_, cells)| cells.len()).max();
    let columns = columns.unwrap_or(0).max(1);
    let row_height = (300.0 / rows as f64).clamp(5.0, 16.0).floor();
    let widest = heat.rows.iter().map(|(name, _)| text_width(name));
    let left = widest.fold(0.0, f64::max).min(width.units() / 3.0) + 8.0;
    let right = width.units() - RIGHT;
    let cell = (right - left) / columns as f64;
    let floor = TOP + row_height * rows as f64;
    let mut svg = Svg::new(width.units(), floor + BELOW);
    svg.rect("ground", (left, TOP), (right - left, floor - TOP), "");

    let max = heat
        .rows
        .iter()
        .flat_map(|(_, cells)| cells)
        .fold(0.0, |max: f64, value| max.max(*value));
    // To keep the page small, each shade is one path and equal neighbours share a rectangle.
    let mut paths = vec![String::new(); SHADES];
    for ((_, cells), place) in heat.rows.iter().zip(heat.slots) {
        let y = TOP + row_height * *place as f64;
        let mut from = 0;
        for run in cells.chunk_by(|a, b| shade(*a, max) == shade(*b, max)) {
            if let Some(shade) = shade(run[0], max) {
                paths[shade].push_str(&format!(
                    "M{} {}h{}v{}H{}z",
                    coordinate(left + cell * from as f64),
                    coordinate(y),
                    coordinate(cell * run.len() as f64),
                    coordinate(row_height - 0.5),
                    coordinate(left + cell * from as f64)
                ));
            }
            from += run.len();
        }
    }
    for (shade, path) in paths.iter().enumerate() {
        if !path.is_empty() {
            svg.path(&format!("shade-{shade}"), path);
        }
    }
    svg.text("axis-name", (0.0, 12.0), heat.row_name);
    // Rows can be lower than a line of text, so a name that would overlap the last one is skipped.
    let mut free_from = f64::NEG_INFINITY;
    for ((name, _), place) in heat.rows.iter().zip(heat.slots) {
        let middle = TOP + row_height * (*place as f64 + 0.5);
        if middle - 6.0 < free_from {
            continue;
        }
        axis::draw_y_label(&mut svg, left, middle + 4.0, name);
        free_from = middle + 10.0;
    }
    let whole = columns as f64 * heat.cell_ns as f64;
    let wanted = if width == ChartWidth::Wide { 8 } else { 4 };
    let ticks = axis::time_ticks(whole, wanted, left, right);
    axis::draw_x_ticks(&mut svg, floor, right, &ticks);
    axis::draw_x_name(&mut svg, floor, right, "virtual time");
    svg.text("axis-name", (0.0, floor + 54.0), "per run, up to");
    draw_legend(&mut svg, floor + 60.0, max);
    svg.grid = Some(format!("{left:.1} {right:.1} {TOP} {row_height} {columns}"));
    svg
}

/// Returns the shade of a value, or `None` for zero. The square-root scale keeps a few redirects
/// visible next to many, and large values distinguishable.
fn shade(value: f64, max: f64) -> Option<usize> {
    if value <= 0.0 {
        return None;
    }
    let share = (value / max).sqrt();
    Some(((share * SHADES as f64).ceil() as usize).clamp(1, SHADES) - 1)
}

/// Rounds to two significant digits, but no finer than a tenth.
fn round_for_legend(value: f64) -> f64 {
    let unit = 10_f64.powf((value.max(1.0).log10().floor() - 1.0).max(-1.0));
    (value / unit).round() * unit
}

fn draw_legend(svg: &mut Svg, y: f64, max: f64) {
    let step = 54.0;
    for shade in 0..SHADES {
        let share = (shade + 1) as f64 / SHADES as f64;
        let x = step * shade as f64;
        svg.rect(&format!("shade-{shade}"), (x, y), (step - 2.0, 10.0), "");
        let end = axis::label(AxisUnit::Count, round_for_legend(max * share * share));
        svg.anchored("label", (x + step - 2.0, y + 24.0), TextAnchor::End, &end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_positive_value_has_a_shade() {
        assert_eq!(shade(0.0, 10.0), None);
        assert_eq!(shade(0.001, 1e9), Some(0));
        assert_eq!(shade(1e9, 1e9), Some(SHADES - 1));
        assert_eq!(shade(1.0, 1.0), Some(SHADES - 1));
    }
}
