//! The "Over time" section of a comparison: one small chart for each row, on shared scales.

use rebound_batch::compare::{ExecutedTimelineStep, RedirectPostponeTimeSeries};
use strum::{IntoStaticStr, VariantArray};

use crate::render::document::{Document, RichText, Table, list, paragraph};
use crate::render::html::chart::{AxisUnit, label, panel, time_series};
use crate::render::text::format::short_span;

/// A quantity that is charted over time.
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
enum TimeSeriesMetric {
    Redirects,
    Postponed,
    Served,
    Failed,
}

impl TimeSeriesMetric {
    const fn label(self) -> &'static str {
        match self {
            TimeSeriesMetric::Redirects => "Redirects per second",
            TimeSeriesMetric::Postponed => "Commands postponed at a time",
            TimeSeriesMetric::Served => "Commands served per second",
            TimeSeriesMetric::Failed => "Commands failed per second",
        }
    }

    /// Returns the mean per run for each time bin.
    fn mean_per_bin(self, course: &RedirectPostponeTimeSeries) -> Vec<f64> {
        let (sums, scale) = match self {
            TimeSeriesMetric::Redirects => (&course.redirects, 1e9),
            TimeSeriesMetric::Postponed => (&course.postponed_ns, 1.0),
            TimeSeriesMetric::Served => (&course.served, 1e9),
            TimeSeriesMetric::Failed => (&course.failed, 1e9),
        };
        let pairs = sums.iter().zip(&course.covered_ns);
        pairs
            .map(|(sum, covered)| match covered {
                0 => 0.0,
                covered => *sum as f64 * scale / *covered as f64,
            })
            .collect()
    }
}

/// The runs of one behaviour or variant.
pub struct ChartedRow<'a> {
    pub name: &'a str,
    pub activity: &'a RedirectPostponeTimeSeries,
    /// The steps to mark, in the order of their times.
    pub steps: &'a [ExecutedTimelineStep],
}

/// Returns one row of charts for each measure. `subject` begins the captions of their tables.
pub fn panels(subject: &str, rows: &[ChartedRow<'_>]) -> Document {
    let Some(first) = rows.first() else {
        let note = "This report has no event times, because an earlier release wrote it. Run the \
                    comparison again.";
        return paragraph(note).classed("note");
    };
    let mut section = paragraph(format!(
        "A run's average in each {} of virtual time. All charts of a kind have the same scale.",
        short_span(first.activity.bin_ns)
    ));
    for &measure in TimeSeriesMetric::VARIANTS {
        section += render_row(subject, measure, rows);
    }

    let describe =
        |step: &ExecutedTimelineStep| format!("{}: {}", short_span(step.at_ns), step.action);
    for row in rows {
        let summary = format!("The steps of {}, which the dashed lines mark", row.name);
        section += list(row.steps.iter().map(describe)).folded(summary);
    }
    section
}

/// Renders one measure as a chart for each row, all with the same maximum, and as a table.
fn render_row(subject: &str, measure: TimeSeriesMetric, rows: &[ChartedRow<'_>]) -> Document {
    let values: Vec<Vec<f64>> = rows
        .iter()
        .map(|row| measure.mean_per_bin(row.activity))
        .collect();
    let max = values.iter().flatten().copied().fold(0.0, f64::max);
    let name = paragraph(RichText::bold(measure.label()));
    if max == 0.0 {
        return name + paragraph("None in any run.");
    }

    let mut panels = Document::default();
    for (row, values) in rows.iter().zip(&values) {
        let ChartedRow { name, activity, .. } = row;
        let marks: Vec<u64> = row.steps.iter().map(|step| step.at_ns).collect();
        let chart = time_series(measure.into(), values, activity.bin_ns.max(1), max, &marks);
        let (index, peak) = peak(values);
        let peak_label = label(AxisUnit::Count, round_to_three_digits(peak));
        let alt_text = format!(
            "{} under {name}: at most {peak_label} at {}",
            measure.label(),
            short_span(activity.bin_ns.saturating_mul(index as u64))
        );
        panels += panel(name, &format!("at most {peak_label}"), &alt_text, &chart);
    }

    let table = Document::from(values_table(subject, measure, rows, &values));
    name + panels.classed("panels") + table.folded(format!("{} as a table", measure.label()))
}

fn values_table(
    subject: &str,
    measure: TimeSeriesMetric,
    rows: &[ChartedRow<'_>],
    values: &[Vec<f64>],
) -> Table {
    let title = format!("{subject}: {}", measure.label().to_lowercase());
    let mut table = Table::new(&title)
        .number("From")
        .numbers(rows.iter().map(|row| row.name));
    let bins = values.iter().map(Vec::len).max().unwrap_or(0);
    let bin_ns = rows.first().map_or(0, |row| row.activity.bin_ns);
    for index in 0..bins {
        let mut row = vec![short_span(bin_ns.saturating_mul(index as u64))];
        for value in values.iter().map(|values| values.get(index)) {
            let shown = value.map(|value| label(AxisUnit::Count, round_to_three_digits(*value)));
            row.push(shown.unwrap_or_default());
        }
        table.row(row);
    }
    table
}

/// Rounds to three significant digits.
fn round_to_three_digits(value: f64) -> f64 {
    if value <= 0.0 {
        return 0.0;
    }
    let unit = 10_f64.powf(value.log10().floor() - 2.0);
    (value / unit).round() * unit
}

/// Returns the index and value of the first maximum.
fn peak(values: &[f64]) -> (usize, f64) {
    let higher = |peak: (usize, f64), next: (usize, f64)| if next.1 > peak.1 { next } else { peak };
    values.iter().copied().enumerate().fold((0, 0.0), higher)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_become_rates_of_a_run() {
        let course = RedirectPostponeTimeSeries {
            bin_ns: 1 << 27,
            covered_ns: vec![2_000_000_000, 500_000_000, 0],
            redirects: vec![4, 1, 0],
            served: vec![0, 0, 0],
            failed: vec![0, 0, 0],
            postponed_ns: vec![1_000_000_000, 0, 0],
        };
        assert_eq!(
            TimeSeriesMetric::Redirects.mean_per_bin(&course),
            [2.0, 2.0, 0.0]
        );
        assert_eq!(
            TimeSeriesMetric::Postponed.mean_per_bin(&course),
            [0.5, 0.0, 0.0]
        );
        assert_eq!(peak(&[1.0, 3.0, 3.0]), (1, 3.0));
        assert_eq!(
            (round_to_three_digits(0.0), round_to_three_digits(1_234.0)),
            (0.0, 1_230.0)
        );
    }
}
