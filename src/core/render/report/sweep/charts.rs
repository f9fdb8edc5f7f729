//! The charts of a sweep's HTML report: verdicts, redirect chains, outages and a heat map.

use itertools::Itertools;
use maud::html;
use rebound_sim::results::{
    HeatMapRow, HistogramBucket, RedirectHeatMap, SweepDetailReport, SweepReport,
};
use rebound_sim::scenario::shell_word;
use serde::Serialize;

use crate::render::document::{
    Cell, Document, Table, command, figure, heading, line, next_command,
};
use crate::render::html::chart::{
    AxisUnit, BarSegment, ChartFigure, HeatMapData, HistogramAxes, HistogramSeries, heat_map,
    histogram, legend, range, share_bar,
};
use crate::render::report::command_line::{for_seed_of, scenario_of};
use crate::render::text::format::{grouped, share, short_span, version_options};

/// Renders the bar of runs by verdict.
pub fn verdicts(report: &SweepReport) -> Document {
    let verdicts = &report.verdicts;
    let part = |class, count| BarSegment {
        name: class,
        class,
        count,
    };
    share_bar(
        "Runs by verdict",
        &[
            part("clean", verdicts.clean),
            part("flagged", verdicts.flagged),
            part("inconclusive", verdicts.inconclusive),
        ],
    )
}

/// Renders the histogram of commands by number of redirects and bounces.
pub fn chains(report: &SweepReport, detail: &SweepDetailReport) -> Document {
    if report.hops.total == 0 {
        return Document::default();
    }

    let kinds = [
        ("redirects", "hops", histogram_bins(&detail.chains)),
        ("bounces", "bounces", histogram_bins(&detail.bounces)),
    ];
    let axes = HistogramAxes {
        x_label: "redirects, bounces of one command",
        unit: AxisUnit::Count,
        y_label: "commands",
    };
    let caption = "Commands that ended, by number of redirects and by number of bounces, if they \
                   had any. Heights are logarithmic.";
    let figure = histogram_figure("Redirects and bounces per command", caption, axes, &kinds);
    heading("Redirects per command") + figure
}

/// Renders the histogram of clients by their longest outage.
pub fn outages(report: &SweepReport, detail: &SweepDetailReport) -> Document {
    let mut services = report
        .groups
        .iter()
        .flat_map(|group| [group.reads, group.writes]);
    if services.all(|service| service.clients_with_outage == 0) {
        return Document::default();
    }

    let kinds = [
        ("reads", "reads", histogram_bins(&detail.read_outages_ns)),
        ("writes", "writes", histogram_bins(&detail.write_outages_ns)),
    ];
    let axes = HistogramAxes {
        x_label: "longest outage of a client",
        unit: AxisUnit::Nanos,
        y_label: "clients",
    };
    let caption = "Clients of all runs by the longest time in which their reads, or their writes, \
                   went unserved: from the first that was redirected, postponed, refused or lost \
                   to the next that was served.";
    let figure = histogram_figure("Longest outage per client", caption, axes, &kinds);
    heading("Unavailability") + figure
}

/// Renders a histogram figure. Each series is a name, a CSS class and its bins.
fn histogram_figure(
    name: &str,
    caption: &str,
    axes: HistogramAxes<'_>,
    kinds: &[(&str, &str, Vec<HistogramBucket>)],
) -> Document {
    let head = match axes.unit {
        AxisUnit::Nanos => "Outage",
        AxisUnit::Count => "Redirects",
    };
    let heads = kinds
        .iter()
        .map(|(name, ..)| format!("{}, by {name}", axes.y_label));
    let mut table = Table::new(name).text(head).numbers(heads);
    // The table has a row for every bin that occurs in any series.
    let bins = kinds.iter().flat_map(|(_, _, bins)| bins);
    for (from, to) in bins.map(|bin| (bin.from, bin.to)).sorted().dedup() {
        let column = HistogramBucket { from, to, count: 0 };
        let mut row = vec![Cell::from(range(axes.unit, &column))];
        for (_, _, columns) in kinds {
            let found = columns.iter().find(|column| column.from == from);
            let count = found.map_or(0, |column| column.count);
            row.push(Cell::count(count));
        }
        table.row(row);
    }

    // A bar for the commands without a bounce would look like the most bounces.
    let is_drawn = |bin: &HistogramBucket| bin.from > 0 || axes.unit == AxisUnit::Nanos;
    let series = kinds.iter().map(|(name, class, columns)| HistogramSeries {
        name: match axes.unit {
            AxisUnit::Count => "commands",
            AxisUnit::Nanos => name,
        },
        class,
        columns: columns.iter().copied().filter(is_drawn).collect(),
    });
    let series: Vec<HistogramSeries<'_>> = series.collect();

    let mut figure = ChartFigure::new(name, caption, table);
    figure.below = legend(kinds.iter().map(|(name, class, _)| (*class, line(name))));
    figure.render(|width| histogram(width, axes, &series))
}

fn histogram_bins(buckets: &[HistogramBucket]) -> Vec<HistogramBucket> {
    let column = |bucket: &HistogramBucket| HistogramBucket {
        to: bucket.to.max(bucket.from.saturating_add(1)),
        ..*bucket
    };
    buckets.iter().map(column).collect()
}

/// Renders a note on how to get the charts that need `--detail`.
pub fn without_detail(report: &SweepReport) -> Document {
    let words = "This report has neither the distribution of outages nor the times of redirects. To \
                 get them, sweep with `--detail`, or run:";
    let line = format!(
        "rebound report {} --seeds {} {}",
        scenario_of(report),
        shell_word(&report.seeds.to_string()),
        version_options(&report.version)
    );
    heading("Unavailability, and redirects over time") + next_command(words, line)
}

/// The data for the heat map's script.
#[derive(Serialize)]
struct HeatMapScriptData<'a> {
    #[serde(flatten)]
    map: &'a RedirectHeatMap,
    /// For each row, the command that replays its worst seed.
    stories: Vec<String>,
}

/// Returns the JSON for the heat map's script.
pub fn map_data(report: &SweepReport, map: &RedirectHeatMap) -> Option<String> {
    let stories = map
        .rows
        .iter()
        .map(|row| for_seed_of("replay", report, worst_seed(row)));
    let stories = stories.collect();
    serde_json::to_string(&HeatMapScriptData { map, stories }).ok()
}

/// Returns the row's seed with the most redirects, or its first seed if an older report lacks that.
fn worst_seed(row: &HeatMapRow) -> &str {
    match &*row.worst_seed {
        "" => &row.from,
        seed => seed,
    }
}

/// Renders the heat map of redirects by seed and time.
pub fn redirects(map: &RedirectHeatMap) -> Document {
    let has_redirects = map
        .rows
        .iter()
        .any(|row| row.redirects.iter().any(|count| *count > 0));
    if !has_redirects {
        return Document::default();
    }

    let per_row = map.seeds_per_row.max(1);
    let first = map.rows.first().map_or(0, |row| parse_seed(&row.from));
    // A sweep has at most 64 rows, but an edited report could make the map arbitrarily tall.
    let place = |from: u64| (from.saturating_sub(first) / per_row).min(255) as usize;
    let name = |from: u64| match per_row {
        1 => from.to_string(),
        _ => format!("{from}…"),
    };

    let mut rows: Vec<(String, Vec<f64>)> = Vec::new();
    let mut slots = Vec::new();
    for row in &map.rows {
        let from = parse_seed(&row.from);
        let runs = row.runs.max(1) as f64;
        let cells = row.redirects.iter().map(|count| *count as f64 / runs);
        rows.push((name(from), cells.collect()));
        slots.push(place(from));
    }

    let table = rows_as_table(map);
    let (each, which_seed) = match per_row {
        1 => ("a row is a seed".to_owned(), ""),
        many => (
            format!("a row is {} neighbouring seeds", grouped(many)),
            ", of the row's seed with the most redirects",
        ),
    };
    let caption = format!(
        "Redirects in each {} of virtual time, per run; {each}. Point at the map, or move through \
         it with the arrow keys; a click or Enter shows the command that replays the run from \
         there{which_seed}.",
        short_span(map.column_ns)
    );

    let mut chart = ChartFigure::new("Redirects by seed and time", &caption, table);
    chart.id = Some("heat");
    chart.below = figure(html! {
        output.readout {}
        div.story.no-print aria-live="polite" hidden { (command("").html()) }
    });
    let data = HeatMapData {
        rows: &rows,
        slots: &slots,
        cell_ns: map.column_ns.max(1),
        row_name: "seed",
    };
    let map = chart.render(|width| heat_map(width, &data));
    heading("Redirects over time") + map
}

/// Parses a seed leniently, since the report may have been edited.
fn parse_seed(text: &str) -> u64 {
    text.parse().unwrap_or(0)
}

/// Returns the heat map's table. It has each row's total and peak, since all cells would be
/// unreadable.
fn rows_as_table(map: &RedirectHeatMap) -> Table {
    let mut table = Table::new("Redirects by seed, and when most of them happened")
        .numbers(["From seed", "Runs", "Redirects"])
        .text("Peak interval")
        .numbers(["In that interval", "Worst seed"])
        .sortable();

    for row in &map.rows {
        let sum = row
            .redirects
            .iter()
            .fold(0_u64, |sum, count| sum.saturating_add(*count));
        // Among equal counts, the earliest interval wins.
        let busiest = row
            .redirects
            .iter()
            .enumerate()
            .max_by_key(|(place, count)| (**count, usize::MAX - place));
        let (when, most) = match busiest {
            Some((place, count)) if *count > 0 => {
                let begin = map.column_ns.saturating_mul(place as u64);
                let end = begin.saturating_add(map.column_ns);
                let when = format!("{} to {}", short_span(begin), short_span(end));
                let most = format!("{} ({})", grouped(*count), share(*count, sum));
                (
                    Cell::number(&when, begin as f64),
                    Cell::number(&most, *count as f64),
                )
            }
            Some(_) | None => (Cell::number("-", -1.0), Cell::count(0)),
        };

        table.row(vec![
            Cell::number(&row.from, parse_seed(&row.from) as f64),
            Cell::count(row.runs),
            Cell::count(sum),
            when,
            most,
            Cell::number(worst_seed(row), parse_seed(worst_seed(row)) as f64),
        ]);
    }
    table
}
