//! The HTML page and the Markdown summary of the benchmark of builds.

use itertools::Itertools;
use rebound_batch::benchmark::{BenchmarkReport, BenchmarkRow, BuildComparison};

use super::{assets, trial};
use crate::render::ci::markdown::{self, escape};
use crate::render::ci::trial::explanations;
use crate::render::html::chart::outage_strips;
use crate::render::html::{self, Markup, markup};
use crate::render::text::benchmark as words;

const TITLE: &str = "Failover benchmark";

pub fn markdown(report: &BenchmarkReport) -> String {
    let mut parts = report.comparisons.iter().map(|comparison| {
        let table = words::table(comparison);
        let rows = table.cells().into_iter().skip(1);
        let rows = Vec::from_iter(rows.map(|row| row.iter().map(|it| escape(it)).collect()));
        format!(
            "## {TITLE}: {}\n\n**{}** {}\n\n{}\n{}\n{}",
            escape(&words::title(comparison)),
            escape(&words::headline(comparison)),
            words::totals(&table),
            markdown::table(table.columns, &rows),
            escape(&words::legend(report, comparison)),
            explanations(&table.rows)
        )
    });
    parts.join("\n")
}

fn distributions(comparison: &BuildComparison, row: &BenchmarkRow) -> Markup {
    let labels = comparison.builds.each_ref().map(|it| &*it.label);
    let runs = row.result.runs.iter().zip(row.first_seed..);
    let seeds = Vec::from_iter(
        runs.filter_map(|([old, new], seed)| Some((seed, [old.sample()?, new.sample()?]))),
    );
    let chart =
        (!seeds.is_empty()).then(|| outage_strips(row.case, &row.description, labels, &seeds));
    chart.unwrap_or_default()
}

pub fn page(report: &BenchmarkReport) -> String {
    let sections = report.comparisons.iter().map(|comparison| {
        let table = words::table(comparison);
        let body = markup!(
            "{}{}{}<p class=\"note\">{} Bars show the median outage of the second build.</p>\n",
            trial::verdict(table.tone(), &words::headline(comparison)),
            trial::paragraphs([words::totals(&table)]),
            trial::table(
                &table,
                comparison
                    .cases
                    .iter()
                    .map(|row| distributions(comparison, row))
            ),
            words::legend(report, comparison)
        );
        html::section(&words::title(comparison), &body)
    });
    let heading = html::heading(
        TITLE,
        &markup!("Each build goes through the same failovers, with the same seeds."),
    );
    assets::page(TITLE, [heading, sections.collect()], None)
}
