//! The chart of a run as rows of text, which line up with the rows of its figures.

use itertools::Itertools;
use rebound_sim::results::Owner;
use rebound_sim::scenario::escape;
use rebound_view::chart::{ChartBand, ChartBandKind, ChartSeries, RunChart};

use super::format::{count, rate, row, short_span};
use super::width;
use crate::render::document::VALUE_COLUMN;

const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// The columns right of the plots, for a note such as `max 12.3k`.
const NOTE_COLUMNS: usize = 14;

/// Formats a value of a series.
pub fn value_label(series: &ChartSeries, value: f64) -> String {
    if value == 0.0 {
        "0".to_owned()
    } else if series.is_latency {
        short_span(value as u64)
    } else {
        rate(value)
    }
}

/// Returns the rows, with at most `max_nodes` for roles.
pub fn rows(chart: &RunChart, max_nodes: usize, has_series: bool) -> String {
    if chart.is_empty() {
        return String::new();
    }

    // Each column merges as many bins as are needed for the run to fit the width.
    let bins = (chart.end_ns / chart.bin_ns) as usize + 1;
    let merged = bins.div_ceil(width::narrow() - VALUE_COLUMN - NOTE_COLUMNS);
    let columns = bins.div_ceil(merged);
    let lane = |bands: &[ChartBand]| draw_bands(bands, columns, chart.bin_ns * merged as u64);

    let mut text = row(
        "time",
        &format!(
            "0s {:·>1$}",
            format!(" {}", short_span(chart.end_ns)),
            columns.saturating_sub(3)
        ),
    );
    if !chart.events.is_empty() {
        text += &row("events", lane(&chart.events).trim_end());
    }

    let all_series = has_series.then(|| chart.series(merged));
    for series in all_series.into_iter().flatten() {
        let bars = series.values.iter().map(|value| {
            let height = value
                .filter(|value| *value > 0.0)
                .map(|value| series.height(value));
            height.map_or(' ', |height| {
                BARS[(height * (BARS.len() - 1) as f64).round() as usize]
            })
        });
        let label = format!(
            "{}{}",
            series.name,
            if series.is_latency { "" } else { "/s" }
        );
        text += &row(
            &label,
            &format!(
                "{}  max {}",
                bars.collect::<String>(),
                value_label(&series, series.range.1)
            ),
        );
    }

    for node in chart.main_nodes(max_nodes) {
        text += &row(
            &name_ending(&node.name, VALUE_COLUMN - 3),
            &lane(&node.bands),
        );
    }
    if chart.nodes.len() > max_nodes {
        text += &row(
            "",
            &format!(
                "and {}",
                count((chart.nodes.len() - max_nodes) as u64, "other node")
            ),
        );
    }

    if let Some(outage) = chart.outages.first() {
        let bar = lane(&outage.bands);
        // Explain the first symbol whose owner's name is not written in the bar.
        let mut owners = outage.bands.iter().map(|band| band.kind);
        let unnamed =
            owners.find(|owner| bar.contains(symbol(*owner)) && !bar.contains(owner.name()));
        let key = unnamed.map(|owner| format!("  {} {}", symbol(owner), owner.name()));
        text += &row("outage", (bar + &key.unwrap_or_default()).trim_end());
    }
    text
}

/// Shortens a name from the left, because the names of nodes tend to differ at their ends.
pub fn name_ending(name: &str, length: usize) -> String {
    let name = escape(name);
    match name.chars().count().saturating_sub(length) {
        0 => name,
        excess => format!("…{}", String::from_iter(name.chars().skip(excess + 1))),
    }
}

fn draw_bands(bands: &[ChartBand], columns: usize, column_ns: u64) -> String {
    let column = |nanos: u64| ((nanos / column_ns) as usize).min(columns - 1);
    let mut cells = vec![None; columns];
    // Short bands come last, so that they stay visible.
    for band in bands
        .iter()
        .sorted_by_key(|band| std::cmp::Reverse(band.until_ns - band.from_ns))
    {
        cells[column(band.from_ns)..=column(band.until_ns)].fill(Some(band.kind));
    }
    let stretches = cells.into_iter().dedup_with_count().map(|(length, kind)| {
        let name = kind
            .map(ChartBandKind::name)
            .filter(|name| name.len() < length)
            .unwrap_or_default();
        name.to_owned() + &kind.map_or(" ", symbol).repeat(length - name.len())
    });
    stretches.collect()
}

fn symbol(kind: ChartBandKind) -> &'static str {
    match kind {
        ChartBandKind::Primary => "━",
        ChartBandKind::Replica | ChartBandKind::Sentinel => "─",
        ChartBandKind::Unlinked => "┄",
        ChartBandKind::Starting | ChartBandKind::Outage(Owner::Unknown) => "?",
        ChartBandKind::Down => "×",
        ChartBandKind::Fault | ChartBandKind::Paused | ChartBandKind::Difference => "░",
        ChartBandKind::Step => "▼",
        ChartBandKind::Finding => "!",
        ChartBandKind::Outage(Owner::Scenario) => "░",
        ChartBandKind::Outage(Owner::Client) => "▒",
        ChartBandKind::Outage(Owner::Servers) => "▓",
    }
}
