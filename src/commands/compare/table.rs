//! Renders the tables of `rebound compare` for a terminal, in Markdown and as CSV.

use std::iter::{once, repeat_n};

use itertools::Itertools;
use rebound_batch::compare::{CompareReport, Metric, ScenarioComparison};
use rebound_sim::results::TruncatedSeedList;

use super::{harm_table, overview};
use crate::output::{Output, Style};
use crate::render::ci::markdown::escape;
use crate::render::text::comparison::conclusion::{flagged_by, largest_change, sentences};
use crate::render::text::comparison::harms::too_few_seeds_note;
use crate::render::text::comparison::rows::{ComparisonRow, differences, figures};
use crate::render::text::format::{grouped, share, wrap};
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::{Left, Right};
use crate::render::text::width;

/// Returns the footnote to the table of differences.
fn method_footnote(report: &CompareReport) -> String {
    let intervals = &report.intervals;
    format!(
        "Mean difference of a run from the run with the same seed; in brackets the {}% interval \
         ({}).",
        intervals.level_percent, intervals.method
    )
}

/// The top left cell of the table of checks.
const FLAGGED_BY: &str = "runs flagged by";

fn version_names(scenario: &ScenarioComparison) -> Vec<&str> {
    let columns = scenario.versions.iter();
    columns.map(|column| column.version.as_str()).collect()
}

/// Returns the text for a terminal. `warnings` has a list for each scenario, or is empty.
pub fn terminal(out: &Output, report: &CompareReport, warnings: &[Vec<String>]) -> String {
    let texts = report.scenarios.iter().zip(&report.tables).enumerate().map(
        |(index, (scenario, harms))| {
            let title = format!("{}, seeds {}", scenario.scenario, report.seeds);
            let warnings = warnings.get(index).map_or(&[][..], Vec::as_slice);
            let mut parts = vec![overview::text(out, &title, scenario, harms, warnings)];
            if out.verbose() {
                parts.extend(verbose_paragraphs(out, report, scenario));
            }
            parts.join("\n")
        },
    );
    texts.format("\n").to_string()
}

/// Returns the paragraphs that only `--verbose` prints.
fn verbose_paragraphs(
    out: &Output,
    report: &CompareReport,
    scenario: &ScenarioComparison,
) -> Vec<String> {
    let names = version_names(scenario);
    let mut parts = vec![text_table(out, "", &names, &figures(scenario))];
    let flagged_by = flagged_by(scenario);
    if !flagged_by.is_empty() {
        parts.push(text_table(out, FLAGGED_BY, &names, &flagged_by));
    }
    let differences = differences(scenario);
    if let Some((first, others)) = names.split_first()
        && !differences.is_empty()
    {
        parts.push(out.paint(Style::Bold, &format!("Difference from {first}")) + "\n");
        for (index, other) in others.iter().enumerate() {
            let row = |row: &ComparisonRow| ComparisonRow {
                label: row.label.clone(),
                cells: vec![row.cells[index].clone()],
                values: Vec::new(),
            };
            let rows: Vec<ComparisonRow> = differences.iter().map(row).collect();
            parts.push(text_table(out, other, &[], &rows));
        }
        parts.push(out.paint(Style::Faint, wrap(&method_footnote(report), "").trim_end()) + "\n");
    }
    parts
}

/// Returns one line of verdicts for each scenario and behaviour, for `--quiet`.
pub fn verdicts(report: &CompareReport) -> String {
    let mut text = String::new();
    for scenario in &report.scenarios {
        for column in &scenario.versions {
            let verdicts = &column.verdicts;
            text.push_str(&format!(
                "{} under {}, seeds {}: {} clean, {} flagged ({}{}), {} inconclusive\n",
                scenario.scenario,
                column.version,
                report.seeds,
                grouped(verdicts.clean),
                grouped(verdicts.flagged),
                share(verdicts.flagged, verdicts.total()),
                first_seeds(&column.flagged_seeds),
                grouped(verdicts.inconclusive)
            ));
        }
    }
    text
}

/// Returns the verdicts as a Markdown list.
pub fn markdown_verdicts(report: &CompareReport) -> String {
    let verdicts = verdicts(report);
    let items = verdicts.lines().map(|line| format!("- {}\n", escape(line)));
    items.collect()
}

/// Returns a suffix such as `: seeds 1, 4, 7, …`, or an empty string.
fn first_seeds(seeds: &TruncatedSeedList) -> String {
    const SHOWN: usize = 3;
    let first = seeds.first.iter().take(SHOWN).join(", ");
    if first.is_empty() {
        first
    } else if seeds.count > SHOWN as u64 {
        format!(": seeds {first}, …")
    } else {
        format!(": seeds {first}")
    }
}

/// Renders `rows` under the header `corner` and `names`, split to fit the terminal.
pub(super) fn text_table(
    out: &Output,
    corner: &str,
    names: &[&str],
    rows: &[ComparisonRow],
) -> String {
    let columns = rows.iter().map(|row| row.cells.len()).max().unwrap_or(0);
    let mut table = AlignedTable::new(2, once(Left).chain(repeat_n(Right, columns)));
    table.push(once(corner).chain(names.iter().copied()));
    for row in rows {
        table.push(once(&row.label).chain(&row.cells));
    }
    table.render_split(out, width::table())
}

pub fn markdown(report: &CompareReport) -> String {
    let mut parts = Vec::new();
    for (scenario, harms) in report.scenarios.iter().zip(&report.tables) {
        let title = escape(&scenario.scenario);
        let names = version_names(scenario);
        parts.push(format!("## {title}, seeds {}\n", report.seeds));
        parts.push(harm_table::markdown(harms));
        if let Some(change) = largest_change(scenario) {
            parts.push(escape(&change) + "\n");
        }
        let item =
            |(name, text): (&str, String)| format!("- **{}**: {}\n", escape(name), escape(&text));
        parts.push(
            sentences(scenario, Some(harms))
                .into_iter()
                .map(item)
                .collect(),
        );
        parts.extend(too_few_seeds_note(harms).map(|note| escape(note) + "\n"));

        let flagged_by = flagged_by(scenario);
        if !flagged_by.is_empty() {
            parts.push(markdown_table(FLAGGED_BY, &names, &flagged_by));
        }
        parts.push(markdown_table("", &names, &figures(scenario)));

        let differences = differences(scenario);
        if let Some((first, others)) = names.split_first()
            && !differences.is_empty()
        {
            let corner = format!("against {first}");
            parts.push(markdown_table(&corner, others, &differences));
            parts.push(method_footnote(report) + "\n");
        }
    }
    parts.join("\n")
}

pub(super) fn markdown_table(corner: &str, names: &[&str], rows: &[ComparisonRow]) -> String {
    let mut text = format!("| {corner} | {} |\n", names.join(" | "));
    text.push_str(&format!("|---|{}\n", "--:|".repeat(names.len())));
    for row in rows {
        text.push_str(&format!("| {} | {} |\n", row.label, row.cells.join(" | ")));
    }
    text
}

/// Returns one CSV line for each figure. Times are in nanoseconds.
pub fn csv(report: &CompareReport) -> String {
    let mut text = "scenario,behaviour,figure,statistic,value\n".to_owned();
    for scenario in &report.scenarios {
        for column in &scenario.versions {
            let mut line = |figure: &str, statistic: &str, value: String| {
                let cells = [&scenario.scenario, &column.version, figure, statistic];
                let cells = cells.map(csv_field).join(",");
                text.push_str(&format!("{cells},{value}\n"));
            };

            let outages = [
                ("client-read-outage", column.client_read_outages),
                ("client-write-outage", column.client_write_outages),
            ];
            let figures = Metric::ALL.into_iter().filter_map(|metric| {
                let spread = column.figures.get(metric.name())?;
                Some((metric.name(), *spread))
            });
            for (name, spread) in figures.chain(outages) {
                line(name, "mean", spread.mean.to_string());
                line(name, "p50", spread.p50.to_string());
                line(name, "p99", spread.p99.to_string());
                line(name, "max", spread.max.to_string());
            }

            for (code, count) in &column.errors {
                line(&format!("errors {code}"), "sum", count.to_string());
            }
            for (name, difference) in column.against_first.iter().flatten() {
                line(name, "difference", difference.mean.to_string());
                line(name, "difference low", difference.low.to_string());
                line(name, "difference high", difference.high.to_string());
            }
        }
    }
    text
}

/// Quotes a field if RFC 4180 requires it.
pub(super) fn csv_field(cell: &str) -> String {
    // A spreadsheet would evaluate the cell as a formula.
    if cell.trim_start().starts_with(['=', '+', '-', '@']) {
        return csv_field(&format!("'{cell}"));
    }
    if cell.contains([',', '"', '\n', '\r']) {
        format!("\"{}\"", cell.replace('"', "\"\""))
    } else {
        cell.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_quoted_where_they_must_be() {
        assert_eq!(csv_field("plain"), "plain");
        assert_eq!(csv_field("a,\"b\""), "\"a,\"\"b\"\"\"");
    }
}
