//! The HTML page and the Markdown summary of the benchmark of builds.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_batch::benchmark::{BenchmarkReport, BenchmarkRow, BuildComparison};

use super::{assets, trial};
use crate::render::ci::markdown::{self, escape};
use crate::render::ci::trial::explanations;
use crate::render::html::chart::{outage_strips, phase_bars};
use crate::render::html::{self, Markup, markup};
use crate::render::text::benchmark as words;
use crate::render::text::benchmark::sentences::headline;
use crate::render::text::row::TrialRow;

const TITLE: &str = "Failover benchmark";

/// Returns the Markdown summary, with a section for each pair of builds.
pub fn markdown(report: &BenchmarkReport) -> String {
    let mut parts = report.comparisons.iter().map(|comparison| {
        let table = words::table(comparison);
        let rows = table.cells().into_iter().skip(1);
        let rows: Vec<_> = rows
            .map(|row| row.iter().map(|cell| escape(cell)).collect())
            .collect();
        let mut reach = String::new();
        for line in words::reach::details(comparison) {
            reach += &format!("{}\n\n", escape(&line));
        }
        format!(
            "## {TITLE}: {}\n\n**{}** {}\n\n{reach}{}\n{}\n{}",
            escape(&words::title(comparison)),
            escape(&headline(comparison)),
            words::totals(comparison),
            markdown::table(table.columns, &rows),
            escape(&words::legend(report, comparison)),
            explanations(&table.rows)
        )
    });
    parts.join("\n")
}

/// Returns a chart of the outages in the seeds that were measured on both builds, if there are any.
fn distributions(comparison: &BuildComparison, row: &BenchmarkRow) -> Markup {
    let labels = comparison.builds.each_ref().map(|build| &*build.label);
    let runs = row.result.runs.iter().zip(row.first_seed..);
    let seeds: Vec<_> = runs
        .filter_map(|([old, new], seed)| Some((seed, [old.sample()?, new.sample()?])))
        .collect();
    if seeds.is_empty() {
        return Markup::default();
    }
    outage_strips(&row.case, &row.description, labels, &seeds)
}

fn phases(comparison: &BuildComparison, row: &BenchmarkRow, shown: &TrialRow) -> Markup {
    if row.result.phases.is_empty() {
        return Markup::default();
    }
    let labels = comparison.builds.each_ref().map(|build| &*build.label);
    phase_bars(&shown.name, &shown.result, labels, &row.result.phases)
}

pub fn page(report: &BenchmarkReport) -> String {
    let sections = report.comparisons.iter().map(|comparison| {
        let table = words::table(comparison);
        let rows = comparison.cases.iter().zip(&table.rows);

        // The bars of a changed case stand above the table, and those of the others in their rows.
        let changed: Markup = rows
            .clone()
            .filter(|(row, _)| words::is_notable(row))
            .sorted_by_key(|(row, shown)| {
                let size = row.result.mean_outage.map(|mean| mean.change_ns.abs());
                Reverse((shown.severity, size))
            })
            .map(|(row, shown)| phases(comparison, row, shown))
            .collect();
        let details = rows.map(|(row, shown)| {
            let bars = (!words::is_notable(row)).then(|| phases(comparison, row, shown));
            markup!("{}{}", bars, distributions(comparison, row))
        });

        let reach = words::reach::details(comparison).into_iter();
        let reach: Markup = reach
            .map(|line| markup!("<p class=\"prose\">{}</p>\n", line))
            .collect();

        let body = markup!(
            "{}{}{}{}{}<p class=\"note\">{} The bar in a row is the second build's median.</p>\n",
            trial::verdict(words::tone(comparison, &table), &headline(comparison)),
            trial::paragraphs([words::totals(comparison)]),
            reach,
            changed,
            trial::table(&table, details),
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
