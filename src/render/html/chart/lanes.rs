//! Panels of lanes that show states over time. They stand side by side where there is room.

use super::{ChartWidth, axis};
use crate::render::html::svg::{Svg, TextAnchor, text_width, truncate_to};

const LANE_HEIGHT: f64 = 22.0;
const TITLE_HEIGHT: f64 = 24.0;
const AXIS_HEIGHT: f64 = 30.0;
const MAX_LABEL_WIDTH: f64 = 88.0;
const GAP: f64 = 8.0;
/// The least width of a band, so that a short state stays visible.
const MIN_BAND_WIDTH: f64 = 2.0;

/// A period in one state.
pub struct LaneBand {
    pub from_ns: u64,
    pub until_ns: u64,
    pub class: &'static str,
    pub tooltip: String,
}

/// A titled group of lanes.
pub struct LanePanel<'a> {
    pub title: &'a str,
    /// Each lane's name and bands.
    pub lanes: Vec<(&'a str, Vec<LaneBand>)>,
    /// The instants that get a vertical line, each with its CSS class.
    pub marks: Vec<(u64, &'static str)>,
}

/// Draws two panels on the same time scale, from zero to `end_ns`.
pub fn lane_panels(panels: &[LanePanel<'_>; 2], end_ns: u64, width: ChartWidth) -> Svg {
    let lanes_height = panels[0].lanes.len() as f64 * LANE_HEIGHT;
    let height = TITLE_HEIGHT + lanes_height + AXIS_HEIGHT;
    let (panel_width, second_origin) = match width {
        ChartWidth::Wide => (width.units() / 2.0, (width.units() / 2.0, 0.0)),
        ChartWidth::Narrow => (width.units(), (0.0, height)),
    };
    let names = panels[0].lanes.iter().map(|(name, _)| text_width(name));
    let label_width = names.fold(0.0, f64::max).min(MAX_LABEL_WIDTH);
    let end = end_ns.max(1) as f64;
    let mut svg = Svg::new(width.units(), second_origin.1 + height);
    for (panel, origin) in panels.iter().zip([(0.0, 0.0), second_origin]) {
        let (left, right) = (
            origin.0 + label_width + 2.0 * GAP,
            origin.0 + panel_width - 2.0 * GAP,
        );
        let (top, bottom) = (
            origin.1 + TITLE_HEIGHT,
            origin.1 + TITLE_HEIGHT + lanes_height,
        );
        let x = |nanos: u64| left + (nanos as f64 / end).min(1.0) * (right - left);
        svg.text("strong", (left, top - GAP), TextAnchor::Start, panel.title);
        for (row, (name, bands)) in panel.lanes.iter().enumerate() {
            let y = top + row as f64 * LANE_HEIGHT;
            svg.text(
                "",
                (left - GAP, y + 15.0),
                TextAnchor::End,
                &truncate_to(name, label_width),
            );
            let length = |band: &LaneBand| x(band.until_ns) - x(band.from_ns);
            let (short, long): (Vec<_>, Vec<_>) =
                bands.iter().partition(|band| length(band) < MIN_BAND_WIDTH);
            for band in long.into_iter().chain(short) {
                let size = (length(band).max(MIN_BAND_WIDTH), LANE_HEIGHT - GAP);
                svg.rect(
                    band.class,
                    (x(band.from_ns), y + GAP / 2.0),
                    size,
                    &band.tooltip,
                );
            }
        }
        for (at, class) in &panel.marks {
            svg.line(class, (x(*at), top - GAP / 2.0), (x(*at), bottom));
        }
        svg.line("axis", (left, bottom), (right, bottom));
        axis::draw_x_ticks(
            &mut svg,
            bottom,
            origin.0 + panel_width,
            &axis::time_ticks(end, 5, left, right),
        );
    }
    svg
}
