//! The HTML report of `rebound compare`.

mod differences;
mod harms;
mod metrics;
mod over_time;
mod summary;
mod variants;

use itertools::Itertools;
use rebound_batch::compare::{CompareReport, ScenarioComparison};

use super::assets;
use crate::render::html::{self, Markup, markup};
use crate::render::text::format::{grouped, unvalidated};
use crate::render::text::programs;

/// Renders the page.
pub fn page(report: &CompareReport) -> String {
    if let Some(variants) = &report.variants {
        return variants::page(report, variants, report.tables.first());
    }

    let seeds = format!("seeds {}", report.seeds);
    let title = match &report.scenarios[..] {
        [only] => format!("{}: versions compared over {seeds}", only.scenario),
        _ => format!("Versions compared over {seeds}"),
    };
    let columns = report
        .scenarios
        .iter()
        .take(1)
        .flat_map(|scenario| &scenario.versions);
    let names = columns.map(|column| &column.version).join(", ");
    let below = markup!(
        "{}, each under the same {} seeds. Model {}.",
        names,
        grouped(report.seeds.done),
        report.model
    );

    let mut body = html::heading(&title, &below);
    if report.scenarios.is_empty() {
        body.push(markup!("<p>Nothing was compared.</p>\n"));
    }
    body.push(summary::scenarios(report));
    for (number, scenario) in report.scenarios.iter().enumerate() {
        body.push(render_section(report, number, scenario));
    }
    assets::page(&title, [body], None)
}

/// Renders a note for each behaviour whose rules were not validated against a real server.
fn unvalidated_notes(scenario: &ScenarioComparison) -> Markup {
    let columns = scenario.versions.iter();
    let notes = columns.filter_map(|column| column.not_compared.as_deref());
    notes
        .map(|what| markup!("<p class=\"faint\">{}.</p>\n", unvalidated(what)))
        .collect()
}

fn render_section(report: &CompareReport, number: usize, scenario: &ScenarioComparison) -> Markup {
    let harms = report.tables.get(number);
    markup!(
        "<section>\n<h2>{}</h2>\n{}{}{}{}{}{}\
         <p class=\"faint\">Scenario <code>{}</code>{}</p>\n</section>\n",
        scenario.scenario,
        harms.map(|harms| harms::table("Version", harms)),
        summary::section(number, scenario, harms),
        metrics::table(scenario),
        unvalidated_notes(scenario),
        differences::panels(&report.intervals, scenario, harms),
        over_time::panels(scenario),
        scenario.scenario_hash,
        programs::options(&scenario.overrides).map_or_else(Markup::default, |options| markup!(
            ", with <code>{}</code>",
            options
        ))
    )
}
