//! The HTML section that plots how each compared server version differs from the first.

use itertools::Itertools;
use rebound_batch::compare::{
    ConfidenceMethod, HarmTable, Metric, MetricUnit, ScenarioComparison, VersionResults,
};

use crate::render::html::chart::{ForestPlotRow, intervals};
use crate::render::html::{Cell, Markup, Table, markup};
use crate::render::text::comparison::conclusion::{NEGLIGIBLE, matters};
use crate::render::text::comparison::harms::changes_of;
use crate::render::text::comparison::rows::{
    against_first, change, difference, differing_metrics, spread,
};
use crate::render::text::format::grouped;

/// Renders one forest plot for each metric in which any behaviour differs.
pub fn panels(
    method: &ConfidenceMethod,
    scenario: &ScenarioComparison,
    harms: Option<&HarmTable>,
) -> Markup {
    let Some((first, others)) = scenario.versions.split_first() else {
        return Markup::default();
    };
    let metrics = differing_metrics(others);
    let mut html = markup!("<h3>Difference from {}</h3>\n", first.version);
    if metrics.is_empty() {
        html.push(markup!("<p>No figure differs in any run.</p>\n"));
        return html;
    }

    html.push(markup!(
        "<p>Mean difference of a run from the run with the same seed; the bar is the {}% interval \
         ({}). Values left of the line are lower. A value is grey if chance could explain it \
         among this many figures, or if it is at most {}% of the mean under {}.</p>\n<div class=\"panels\">\n",
        method.level_percent,
        method.method,
        NEGLIGIBLE * 100.0,
        first.version
    ));

    let caption = format!("{}: differences from {}", scenario.scenario, first.version);
    let names = others.iter().map(|other| &other.version);
    let mut table = Table::new(&caption).text("Figure").numbers(names);
    for metric in metrics {
        html.push(render_panel(metric, others, first, harms));
        let mut row = vec![Cell::text(metric.words())];
        for other in others {
            row.push(match against_first(other, metric) {
                Some(estimate) => Cell::number(&difference(metric, estimate), estimate.mean),
                None => Cell::text(""),
            });
        }
        table.row(row);
    }

    markup!(
        "{}</div>\n<details><summary>The differences as a table</summary>\n{}</details>\n",
        html,
        table.render()
    )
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
) -> Markup {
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
    markup!(
        "<div class=\"panel\"><h4>{} <span class=\"faint\">{}</span></h4>\n{}</div>\n",
        metric.words(),
        unit,
        intervals(&rows, tick).render(&label, &markup!(" class=\"chart\""))
    )
}
