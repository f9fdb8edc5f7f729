//! The chart of a run as SVG: events, measures and lanes, stacked on one time axis.

use itertools::{Itertools, chain};
use rebound_view::chart::{ChartBand, ChartBandKind, ChartLane, ChartSeries, RunChart};

use super::time_series::draw_series;
use super::{ChartFigure, ChartWidth, axis};
use crate::render::document::{Document, Table};
use crate::render::html::svg::{Svg, TextAnchor, text_width, truncate_to};
use crate::render::text::chart::{name_ending, value_label};
use crate::render::text::format::{count, short_span};
use crate::render::text::summary::short_time;

/// The height of a line of text, and of a lane.
const ROW: f64 = 18.0;
const PLOT_HEIGHT: f64 = 36.0;
const GAP: f64 = 6.0;
/// The least width of a band, so that an instant stays visible.
const MIN_BAND_WIDTH: f64 = 2.0;
const MAX_LABELLED_EVENTS: usize = 6;
const MAX_NODES: usize = 10;
const MAX_OUTAGES: usize = 3;

/// Renders the chart for a page, with its data as a table.
pub fn run_figure(chart: &RunChart, name: &str, caption: &str) -> Document {
    let mut table = Table::new(name)
        .number("From")
        .text("Subject")
        .text("Value");
    let mut add = |at: u64, subject: &str, value: &str| {
        table.row([&short_time(at), subject, value]);
    };

    for event in &chart.events {
        add(event.from_ns, event.kind.name(), &describe(event));
    }
    for lane in chain!(chart.main_nodes(MAX_NODES), &chart.outages) {
        for band in &lane.bands {
            add(band.from_ns, &lane.name, &describe(band));
        }
    }

    // The argument is the number of bins that are merged into one value.
    let all_series = chart.series(1);
    for bin in 0..chart.bins.len() {
        let mut values = all_series.iter().filter_map(|series| {
            let unit = if series.is_latency { "" } else { "/s" };
            Some(format!(
                "{} {}{unit}",
                series.name,
                value_label(series, series.values[bin]?)
            ))
        });
        add(bin as u64 * chart.bin_ns, "commands", &values.join(", "));
    }

    ChartFigure::new(name, caption, table).render(|width| draw(chart, width, None))
}

/// Renders the chart as an SVG file.
pub fn run_image(chart: &RunChart, title: &str) -> String {
    const STYLE: &str = concat!(include_str!("../palette.css"), include_str!("marks.css"));
    draw(chart, ChartWidth::Wide, Some(title)).render_file(title, STYLE)
}

fn describe(band: &ChartBand) -> String {
    let text = &band.text;
    let from = short_time(band.from_ns);
    match band.until_ns.saturating_sub(band.from_ns) {
        0 => format!("{text} at {from}"),
        length => format!("{text} from {from} ({})", short_span(length)),
    }
}

/// Draws the parts of the chart from top to bottom. The height is known only at the end.
fn draw(chart: &RunChart, width: ChartWidth, title: Option<&str>) -> Svg {
    let nodes = chart.main_nodes(MAX_NODES);
    let outages: Vec<_> = chart.outages.iter().take(MAX_OUTAGES).collect();
    let longest_name = nodes
        .iter()
        .chain(&outages)
        .map(|lane| lane.name.chars().count())
        .fold(6, usize::max);
    let name_length = longest_name.min(if width == ChartWidth::Wide { 20 } else { 12 });

    let mut canvas = StackedChart {
        chart,
        svg: Svg::new(width.units(), 0.0),
        name_length,
        left: text_width("n") * name_length as f64 + GAP,
        right: width.units() - GAP,
        y: 0.0,
    };

    if let Some(title) = title {
        canvas.heading("strong", title);
    }
    canvas.event_labels();
    for series in chart.series(1) {
        canvas.plot(&series);
    }
    canvas.lanes("Roles", &nodes, chart.nodes.len());
    canvas.lanes("Longest outage, by owner", &outages, chart.outages.len());

    let left = canvas.left;
    let right = canvas.right;
    let bottom = canvas.y + GAP;
    canvas.svg.line("axis", (left, bottom), (right, bottom));
    let ticks = axis::time_ticks(chart.end_ns as f64, 7, left, right);
    axis::draw_x_ticks(&mut canvas.svg, bottom, width.units(), &ticks);

    canvas.y = bottom + ROW + GAP;
    canvas.legend("role", &nodes);
    canvas.legend("owner", &outages);
    canvas.svg.with_height(canvas.y + GAP)
}

/// A chart that grows downwards.
struct StackedChart<'a> {
    chart: &'a RunChart,
    svg: Svg,
    /// The characters of a lane's name that fit left of the axis.
    name_length: usize,
    left: f64,
    right: f64,
    /// The bottom of the parts that are drawn.
    y: f64,
}

impl StackedChart<'_> {
    fn x(&self, nanos: u64) -> f64 {
        self.left + (nanos as f64 / self.chart.end_ns as f64).min(1.0) * (self.right - self.left)
    }

    fn heading(&mut self, class: &str, text: &str) {
        let text = truncate_to(text, self.right - self.left);
        self.svg.text(class, (self.left, self.y + ROW - 2.0), &text);
        self.y += ROW + 3.0;
    }

    fn label(&mut self, below: f64, text: &str) {
        axis::draw_y_label(&mut self.svg, self.left, self.y + below, text);
    }

    fn band(&mut self, class: &str, band: &ChartBand, height: f64) {
        let left = self.x(band.from_ns);
        let class = format!("{class} is-{}", band.kind.name());
        let width = (self.x(band.until_ns) - left).max(MIN_BAND_WIDTH);
        self.svg
            .rect(&class, (left, self.y), (width, height), &describe(band));
    }

    /// Draws the events behind the next part.
    fn shade(&mut self, height: f64) {
        for event in &self.chart.events {
            let is_thin = self.x(event.until_ns) - self.x(event.from_ns) <= MIN_BAND_WIDTH;
            self.band(if is_thin { "instant" } else { "period" }, event, height);
        }
    }

    /// Draws a labelled bar for the first events and for every finding, and counts the rest.
    fn event_labels(&mut self) {
        let mut unlabelled = 0;
        for (index, event) in self.chart.events.iter().enumerate() {
            if index >= MAX_LABELLED_EVENTS && event.kind != ChartBandKind::Finding {
                unlabelled += 1;
                continue;
            }

            let text = truncate_to(&event.text, self.right);
            let start = self.x(event.from_ns);
            let width = text_width(&text);
            let (x, anchor) = if start + width <= self.right {
                (start, TextAnchor::Start)
            } else {
                (self.x(event.until_ns).max(width), TextAnchor::End)
            };
            self.svg
                .anchored("label", (x, self.y + 12.0), anchor, &text);
            self.y += ROW - 3.0;
            self.band("event-bar", event, GAP);
            self.y += GAP;
        }

        if unlabelled > 0 {
            self.heading(
                "axis-name",
                &format!("and {}", count(unlabelled, "later event")),
            );
        }
    }

    /// Draws one series with its title and range: a rate as a line, and a latency as dots.
    fn plot(&mut self, series: &ChartSeries) {
        self.heading("axis-name", series.title);
        self.shade(PLOT_HEIGHT);
        self.label(8.0, &value_label(series, series.range.1));
        self.label(PLOT_HEIGHT, &value_label(series, series.range.0));
        self.y += PLOT_HEIGHT;
        let floor = self.y;
        self.y += GAP;
        self.svg
            .line("grid", (self.left, floor), (self.right, floor));

        let edges: Vec<_> = (0..=series.values.len() as u64)
            .map(|bin| self.x(bin * self.chart.bin_ns))
            .collect();
        let y = |value| floor - series.height(value) * PLOT_HEIGHT;
        if series.is_latency {
            // A line would claim a latency for the intervals in which no command ended.
            for (value, edges) in series.values.iter().zip(edges.windows(2)) {
                if let Some(value) = *value {
                    self.svg.dot(
                        series.name,
                        (edges[0].midpoint(edges[1]), y(value)),
                        1.7,
                        &value_label(series, value),
                    );
                }
            }
        } else {
            let values: Vec<_> = series.values.iter().flatten().copied().collect();
            draw_series(&mut self.svg, series.name, &values, |bin| edges[bin], y);
        }
    }

    fn lanes(&mut self, title: &str, lanes: &[&ChartLane], total: usize) {
        match lanes.len() {
            0 => return,
            shown if shown < total => {
                self.heading("axis-name", &format!("{title} ({shown} of {total})"))
            }
            _ => self.heading("axis-name", title),
        }
        self.shade(lanes.len() as f64 * ROW);
        for lane in lanes {
            self.y += GAP / 2.0;
            self.label(10.0, &name_ending(&lane.name, self.name_length));
            // A short band is widened, and must cover its successor.
            for band in lane.bands.iter().rev() {
                self.band("state", band, ROW - GAP);
            }
            self.y += ROW - GAP / 2.0;
        }
    }

    fn legend(&mut self, title: &str, lanes: &[&ChartLane]) {
        if lanes.is_empty() {
            return;
        }
        self.label(13.0, &format!("{title}:"));
        let mut x = self.left;
        for name in lanes
            .iter()
            .flat_map(|lane| &lane.bands)
            .map(|band| band.kind.name())
            .unique()
        {
            let width = ROW + GAP + text_width(name);
            if x + width > self.right {
                (x, self.y) = (self.left, self.y + ROW);
            }
            self.svg
                .rect(&format!("is-{name}"), (x, self.y + 4.0), (10.0, 10.0), "");
            self.svg.text("label", (x + 14.0, self.y + 13.0), name);
            x += width;
        }
        self.y += ROW;
    }
}
