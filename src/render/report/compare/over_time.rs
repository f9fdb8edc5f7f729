//! The "Over time" section of a comparison: one small chart per behaviour, on shared scales.

use rebound_batch::compare::{RedirectPostponeTimeSeries, ScenarioComparison};
use strum::{IntoStaticStr, VariantArray};

use crate::render::html::chart::{AxisUnit, label, time_series};
use crate::render::html::{Cell, Markup, Table, markup};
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

/// Renders the section, with one row of charts per measure.
pub fn panels(scenario: &ScenarioComparison) -> Markup {
    let activities: Vec<(&str, &RedirectPostponeTimeSeries)> = scenario
        .versions
        .iter()
        .filter_map(|column| Some((column.version.as_str(), column.course.as_ref()?)))
        .collect();
    let Some((_, first)) = activities.first() else {
        return markup!(
            "<h3>Over time</h3>\n<p class=\"note\">This report has no event times, because an \
             earlier release wrote it. Run the comparison again.</p>\n"
        );
    };
    let mut html = markup!(
        "<h3>Over time</h3>\n<p>A run's average in each {} of virtual time. All charts of a kind have the \
         same scale.</p>\n",
        short_span(first.bin_ns)
    );
    for &measure in TimeSeriesMetric::VARIANTS {
        html.push(render_row(scenario, measure, &activities));
    }
    html
}

/// Renders one measure as a chart for each behaviour, all with the same maximum, and as a table.
fn render_row(
    scenario: &ScenarioComparison,
    measure: TimeSeriesMetric,
    activities: &[(&str, &RedirectPostponeTimeSeries)],
) -> Markup {
    let values: Vec<Vec<f64>> = activities
        .iter()
        .map(|(_, activity)| measure.mean_per_bin(activity))
        .collect();
    let max = values
        .iter()
        .flatten()
        .fold(0.0, |max: f64, value| max.max(*value));
    let mut html = markup!("<h4>{}</h4>\n", measure.label());
    if max == 0.0 {
        html.push(markup!("<p>None under any version.</p>\n"));
        return html;
    }

    html.push(markup!("<div class=\"panels\">\n"));
    for ((name, activity), values) in activities.iter().zip(&values) {
        let chart = time_series(measure.into(), values, activity.bin_ns.max(1), max);
        let (index, peak) = peak(values);
        let peak_label = label(AxisUnit::Count, round_to_three_digits(peak));
        let alt_text = format!(
            "{} under {name}: at most {peak_label} at {}",
            measure.label(),
            short_span(activity.bin_ns.saturating_mul(index as u64))
        );
        html.push(markup!(
            "<div class=\"panel\"><p class=\"name\">{} <span class=\"faint\">at most {}</span></p>\n\
             {}</div>\n",
            name,
            peak_label,
            chart.render(&alt_text, &markup!(" class=\"chart\""))
        ));
    }

    let table = values_table(scenario, measure, activities, &values);
    markup!(
        "{}</div>\n<details><summary>{} as a table</summary>\n{}</details>\n",
        html,
        measure.label(),
        table.render()
    )
}

fn values_table(
    scenario: &ScenarioComparison,
    measure: TimeSeriesMetric,
    activities: &[(&str, &RedirectPostponeTimeSeries)],
    values: &[Vec<f64>],
) -> Table {
    let title = format!("{}: {}", scenario.scenario, measure.label().to_lowercase());
    let names = activities.iter().map(|(name, _)| name);
    let mut table = Table::new(&title).number("From").numbers(names);
    let bins = values.iter().map(Vec::len).max().unwrap_or(0);
    let bin_ns = activities.first().map_or(0, |(_, course)| course.bin_ns);
    for index in 0..bins {
        let from = bin_ns.saturating_mul(index as u64);
        let mut row = vec![Cell::number(&short_span(from), from as f64)];
        row.extend(values.iter().map(|values| match values.get(index) {
            Some(value) => Cell::number(
                &label(AxisUnit::Count, round_to_three_digits(*value)),
                *value,
            ),
            None => Cell::text(""),
        }));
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
