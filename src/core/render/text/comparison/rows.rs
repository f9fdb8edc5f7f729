//! The rows of a comparison's tables, independent of the output format.

use std::collections::BTreeSet;
use std::iter::once;

use itertools::chain;
use rebound_batch::compare::{
    DistributionSummary, MeanDifference, Metric, MetricUnit, ScenarioComparison, VersionResults,
};

use rebound_sim::results::{ClientGroupReport, LatencyAndOutageReport};

use crate::render::document::Cell;
use crate::render::text::format::{grouped, share, short_span};

/// A row of a comparison's table: a label, and a cell for each behaviour.
pub type ComparisonRow = Vec<Cell>;

/// Returns a row with one of `numbers` in each column.
pub fn row_of_numbers(
    label: String,
    unit: MetricUnit,
    numbers: impl Iterator<Item = u64>,
) -> ComparisonRow {
    row_with_bars(label, numbers.map(|n| (n as f64, value(unit, n))).collect())
}

/// Each bar shows a value's share of the greatest in its row.
fn row_with_bars(label: String, cells: Vec<(f64, String)>) -> ComparisonRow {
    let most = cells
        .iter()
        .map(|(value, _)| *value)
        .fold(f64::MIN_POSITIVE, f64::max);
    let cells = cells
        .iter()
        .map(|(value, shown)| Cell::from(shown).bar(value / most));
    once(label.into()).chain(cells).collect()
}

/// The statistics shown for a metric.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum MetricAggregation {
    /// The share of the runs.
    Share,
    /// Mean, median, 99th percentile and maximum.
    Spread,
    MeanAndMax,
    /// The sum over all runs.
    Sum,
}

fn statistics_of(metric: Metric) -> MetricAggregation {
    match metric {
        Metric::Flagged
        | Metric::LostWriteRuns
        | Metric::TwoPrimariesRuns
        | Metric::StaleReadRuns => MetricAggregation::Share,
        Metric::Hops | Metric::Bounces => MetricAggregation::Spread,
        Metric::FlaggedClients
        | Metric::LongestChain
        | Metric::Failed
        | Metric::Postponed
        | Metric::LongestPostponement
        | Metric::HandOver
        | Metric::ReadOutage
        | Metric::WriteOutage
        | Metric::Connections
        | Metric::BusiestNode
        | Metric::Rush => MetricAggregation::MeanAndMax,
        Metric::Unfinished
        | Metric::DuplicateWrites
        | Metric::FullResyncs
        | Metric::PartialResyncs
        | Metric::LostWrites
        | Metric::WritesAtRisk
        | Metric::TwoPrimaries
        | Metric::StaleReads => MetricAggregation::Sum,
    }
}

/// Returns the rows of a scenario's main table.
pub fn figures(scenario: &ScenarioComparison) -> Vec<ComparisonRow> {
    let columns = &scenario.versions;
    let mut rows = Vec::new();
    for metric in Metric::ALL {
        // An earlier release did not measure every figure, and a zero would be a false claim.
        if !columns
            .iter()
            .all(|column| column.figures.contains_key(metric.name()))
        {
            continue;
        }

        let spread = |column: &VersionResults| spread(column, metric);
        let unit = metric.unit();
        let mut row = |statistic: &str, cell: &dyn Fn(&VersionResults) -> (f64, String)| {
            let label = format!("{}{statistic}", metric.words());
            rows.push(row_with_bars(label, columns.iter().map(cell).collect()));
        };
        let whole = |n: u64| (n as f64, value(unit, n));
        let average = |n: f64| (n, mean(unit, n));

        match statistics_of(metric) {
            MetricAggregation::Share => row("", &|column| {
                let part = sum(column, metric);
                let runs = column.verdicts.total();
                (part as f64, share(part, runs))
            }),
            MetricAggregation::Spread => {
                row(", mean", &|column| average(spread(column).mean));
                row(", p50", &|column| whole(spread(column).p50));
                row(", p99", &|column| whole(spread(column).p99));
                row(", max", &|column| whole(spread(column).max));
            }
            MetricAggregation::MeanAndMax => {
                row(", mean", &|column| average(spread(column).mean));
                row(", max", &|column| whole(spread(column).max));
            }
            MetricAggregation::Sum => row(", all runs", &|column| whole(sum(column, metric))),
        }

        if metric == Metric::WriteOutage {
            rows.extend(client_outages(columns));
            rows.extend(latency_rows(columns));
        }
    }
    rows.extend(error_rows(columns));
    rows
}

/// Returns the distribution of `metric` over the runs of one behaviour.
pub fn spread(column: &VersionResults, metric: Metric) -> DistributionSummary {
    let spread = column.figures.get(metric.name());
    spread.copied().unwrap_or_default()
}

/// Returns the sum of `metric` over all runs.
pub fn sum(column: &VersionResults, metric: Metric) -> u64 {
    (spread(column, metric).mean * column.verdicts.total() as f64).round() as u64
}

/// Returns percentiles of the outages over all clients of all runs.
fn client_outages(columns: &[VersionResults]) -> Vec<ComparisonRow> {
    let row = |name: &str, of: fn(&VersionResults) -> u64| {
        let label = format!("a client's {name}");
        row_of_numbers(label, MetricUnit::Nanos, columns.iter().map(of))
    };
    vec![
        row("read outage, p50", |column| column.client_read_outages.p50),
        row("read outage, p99", |column| column.client_read_outages.p99),
        row("write outage, p50", |column| {
            column.client_write_outages.p50
        }),
        row("write outage, p99", |column| {
            column.client_write_outages.p99
        }),
    ]
}

/// Returns each client group's latencies over all runs and, if there are several groups, its
/// longest outage.
fn latency_rows(columns: &[VersionResults]) -> Vec<ComparisonRow> {
    type LatencyGetter = fn(&LatencyAndOutageReport) -> u64;
    let latencies: [(&str, LatencyGetter); 4] = [
        ("latency, p50", |service| service.latency.p50_ns),
        ("latency, p99", |service| service.latency.p99_ns),
        ("latency, p99.9", |service| service.latency.p999_ns),
        ("latency, max", |service| service.latency.max_ns),
    ];
    let outage: (&str, LatencyGetter) = ("outage, max", |service| service.longest_outage_ns);
    type ReadOrWriteGetter = fn(&ClientGroupReport) -> &LatencyAndOutageReport;
    let kinds: [(&str, ReadOrWriteGetter); 2] = [
        ("read", |group| &group.reads),
        ("write", |group| &group.writes),
    ];

    let groups = columns.first().map_or(&[][..], |column| &column.groups);
    let has_several_groups = groups.len() > 1;
    let mut rows = Vec::new();
    for (index, group) in groups.iter().enumerate() {
        for (kind, of) in kinds {
            let service_in = |column: &VersionResults| {
                let service = column.groups.get(index).map(of);
                service.copied().unwrap_or_default()
            };
            let services: Vec<_> = columns.iter().map(service_in).collect();
            if services.iter().all(|service| service.latency.count == 0) {
                continue;
            }

            let prefix = if has_several_groups {
                format!("{}: ", group.group)
            } else {
                String::new()
            };
            for (statistic, pick) in chain!(latencies, has_several_groups.then_some(outage)) {
                let label = format!("{prefix}{kind} {statistic}");
                let values = services.iter().map(pick);
                rows.push(row_of_numbers(label, MetricUnit::Nanos, values));
            }
        }
    }
    rows
}

/// Returns a row for each error code.
fn error_rows(columns: &[VersionResults]) -> Vec<ComparisonRow> {
    let codes: BTreeSet<&String> = columns.iter().flat_map(|c| c.errors.keys()).collect();
    let row = |code: &String| {
        let count = |column: &VersionResults| column.errors.get(code).copied().unwrap_or(0);
        let label = format!("{code} errors, all runs");
        row_of_numbers(label, MetricUnit::Count, columns.iter().map(count))
    };
    codes.into_iter().map(row).collect()
}

/// Returns each behaviour's difference from the baseline, for the metrics in which any differs.
pub fn differences(scenario: &ScenarioComparison) -> Vec<ComparisonRow> {
    let others = scenario.versions.get(1..).unwrap_or_default();
    let row = |metric: Metric| {
        let cell = |column: &VersionResults| {
            against_first(column, metric).map_or_else(String::new, |d| difference(metric, d))
        };
        let cells = once(metric.words().to_owned()).chain(others.iter().map(cell));
        cells.map(Cell::from).collect()
    };
    differing_metrics(others).into_iter().map(row).collect()
}

/// Returns the difference of a column from the first one in `metric`, if the report has it.
pub fn against_first(column: &VersionResults, metric: Metric) -> Option<MeanDifference> {
    column.against_first.as_ref()?.get(metric.name()).copied()
}

/// Returns the metrics in which any of `others` differs from the first column.
pub fn differing_metrics(others: &[VersionResults]) -> Vec<Metric> {
    let differs = |metric: &Metric| {
        let mut estimates = others
            .iter()
            .filter_map(|column| against_first(column, *metric));
        estimates
            .any(|estimate| estimate.mean != 0.0 || estimate.low != 0.0 || estimate.high != 0.0)
    };
    Metric::ALL.into_iter().filter(differs).collect()
}

/// Formats a signed difference in the unit of `metric`.
pub fn change(metric: Metric, value: f64) -> String {
    let sign = if value < 0.0 { "-" } else { "+" };
    match metric.unit() {
        MetricUnit::Runs => format!("{:+.1}%", value * 100.0),
        unit @ (MetricUnit::Count | MetricUnit::Nanos) => {
            format!("{sign}{}", mean(unit, value.abs()))
        }
    }
}

/// Formats a mean difference with its confidence interval.
pub fn difference(metric: Metric, MeanDifference { mean, low, high }: MeanDifference) -> String {
    let text = |value| change(metric, value);
    let exact = low == high;
    if exact {
        text(mean)
    } else {
        format!("{} [{}, {}]", text(mean), text(low), text(high))
    }
}

/// Formats a mean with three significant digits.
pub fn mean(unit: MetricUnit, mean: f64) -> String {
    match unit {
        MetricUnit::Runs | MetricUnit::Count => format_rounded(mean),
        MetricUnit::Nanos => short_span(mean.round() as u64),
    }
}

/// Formats a value with two decimals below 10, one below 100, and none above.
fn format_rounded(value: f64) -> String {
    if value >= 100.0 || value == 0.0 {
        grouped(value.round() as u64)
    } else if value >= 10.0 {
        format!("{value:.1}")
    } else {
        format!("{value:.2}")
    }
}

pub fn value(unit: MetricUnit, value: u64) -> String {
    match unit {
        MetricUnit::Runs | MetricUnit::Count => grouped(value),
        MetricUnit::Nanos => short_span(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_have_three_digits() {
        for (nanos, text) in [(0, "0s"), (123_456, "123us"), (1_999_999_999, "2s")] {
            assert_eq!(short_span(nanos), text);
        }
        for (number, text) in [
            (0.0, "0"),
            (1.234, "1.23"),
            (12.34, "12.3"),
            (1234.5, "1,235"),
        ] {
            assert_eq!(format_rounded(number), text);
        }
    }

    #[test]
    fn an_exact_difference_has_no_interval() {
        let exact = MeanDifference {
            mean: -1.0,
            low: -1.0,
            high: -1.0,
        };
        assert_eq!(difference(Metric::Flagged, exact), "-100.0%");
        let uncertain = MeanDifference {
            mean: 2_500_000.0,
            low: -1_000.0,
            high: 5_000_000.0,
        };
        assert_eq!(
            difference(Metric::WriteOutage, uncertain),
            "+2.5ms [-1us, +5ms]"
        );
    }
}
