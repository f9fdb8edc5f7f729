//! The HTML section that plots how each compared server version differs from the first.

use itertools::Itertools;
use rebound_batch::compare::{HarmTable, Metric, MetricUnit, VersionResults};

use crate::render::document::{Document, paragraph};
use crate::render::html::chart::{ForestPlotRow, intervals, panel};
use crate::render::text::comparison::conclusion::{NEGLIGIBLE, matters};
use crate::render::text::comparison::harms::changes_of;
use crate::render::text::comparison::rows::{
    against_first, change, difference, differing_metrics, spread,
};
use crate::render::text::format::grouped;

/// Renders one forest plot for each metric in which any behaviour differs.
pub fn panels(
    first: &VersionResults,
    others: &[VersionResults],
    harms: Option<&HarmTable>,
) -> Document {
    let legend = format!(
        "The bar is the interval, and values left of the line are lower. A value is grey if chance \
         could explain it among this many figures, or if it is at most {}% of the mean under {}.",
        NEGLIGIBLE * 100.0,
        first.version
    );
    let metrics = differing_metrics(others).into_iter();
    let panels: Document = metrics
        .map(|metric| render_panel(metric, others, first, harms))
        .collect();
    paragraph(legend) + panels.classed("panels")
}

/// Formats a change relative to the first value. A large one is clearer as a factor.
fn relative_change(ratio: f64) -> String {
    if ratio >= 9.0 {
        format!("×{}", grouped((ratio + 1.0).round() as u64))
    } else if ratio.abs() < 0.001 {
        "under 0.1%".to_owned()
    } else {
        format!("{:+.1}%", ratio * 100.0)
    }
}

/// Renders the forest plot of one metric, with a row for each behaviour that has a difference from
/// `first`.
fn render_panel(
    metric: Metric,
    others: &[VersionResults],
    first: &VersionResults,
    harms: Option<&HarmTable>,
) -> Document {
    let before = spread(first, metric).mean;
    let mut rows: Vec<ForestPlotRow<'_>> = Vec::new();
    for (index, other) in (1..).zip(others) {
        let Some(estimate) = against_first(other, metric) else {
            continue;
        };
        let changes = changes_of(harms, index).unwrap_or_default();
        let name = other.version.as_str();
        let absolute = change(metric, estimate.mean);
        let words = match metric.unit() {
            MetricUnit::Count | MetricUnit::Nanos if before > 0.0 && estimate.mean != 0.0 => {
                format!("{absolute} ({})", relative_change(estimate.mean / before))
            }
            MetricUnit::Runs | MetricUnit::Count | MetricUnit::Nanos => absolute,
        };
        rows.push(ForestPlotRow {
            name,
            mean: estimate.mean,
            low: estimate.low,
            high: estimate.high,
            negligible: !matters(metric, other, first, changes),
            words,
            tooltip: format!("{name}: {}", difference(metric, estimate)),
        });
    }

    let labels = rows.iter().map(|row| &row.tooltip).join("; ");
    let label = format!("{}: {labels}", metric.words());
    let tick = |value: f64| {
        if value == 0.0 {
            "0".to_owned()
        } else {
            change(metric, value)
        }
    };
    let unit = match metric.unit() {
        MetricUnit::Runs => "share of runs",
        MetricUnit::Count | MetricUnit::Nanos => "",
    };
    panel(metric.words(), unit, &label, &intervals(&rows, tick))
}
