//! The tables of a comparison: for a terminal, in Markdown and as CSV.

use std::iter::{once, repeat_n};

use rebound_batch::compare::{CompareReport, Metric, ScenarioComparison};
use rebound_sim::results::SeedList;

use super::overview;
use crate::output::{Output, Style};
use crate::render::ci::markdown::escape;
use crate::render::text::comparison::conclusion::{flagged_by, sentences};
use crate::render::text::comparison::rows::{ComparisonRow, differences, figures};
use crate::render::text::format::{grouped, share, wrap};
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::{Left, Right};
use crate::render::text::width;

/// Returns the footnote to the table of differences.
fn method(report: &CompareReport) -> String {
    let intervals = &report.intervals;
    format!(
        "Mean difference of a run from the run with the same seed; in brackets the {} % interval \
         ({}, {} resamples).",
        intervals.level_percent, intervals.method, intervals.resamples
    )
}

/// The top left cell of the table of checks.
const FLAGGED_BY: &str = "runs flagged by";

fn seeds(report: &CompareReport) -> String {
    format!("{}..{}", report.seeds.from, report.seeds.to)
}

fn names(scenario: &ScenarioComparison) -> Vec<&str> {
    let columns = scenario.behaviours.iter();
    columns.map(|column| column.behaviour.as_str()).collect()
}

/// Returns the text for a terminal. `warnings` has a list for each scenario, or is empty.
pub fn terminal(out: &Output, report: &CompareReport, warnings: &[Vec<String>]) -> String {
    let mut text = String::new();
    for (index, scenario) in report.scenarios.iter().enumerate() {
        if !text.is_empty() {
            text.push('\n');
        }
        let title = format!("{}, seeds {}", scenario.scenario, seeds(report));
        let warnings = warnings.get(index).map_or(&[][..], Vec::as_slice);
        text.push_str(&overview::text(out, &title, scenario, warnings));
        if !out.verbose() {
            continue;
        }
        text.push('\n');
        let names = names(scenario);
        text.push_str(&text_table(out, "", &names, &figures(scenario)));
        let flagged_by = flagged_by(scenario);
        if !flagged_by.is_empty() {
            text.push('\n');
            text.push_str(&text_table(out, FLAGGED_BY, &names, &flagged_by));
        }
        let differences = differences(scenario);
        if let Some((first, others)) = names.split_first()
            && !differences.is_empty()
        {
            text.push('\n');
            let title = format!("Difference from {first}");
            text.push_str(&out.paint(Style::Bold, &title));
            text.push('\n');
            for (index, other) in others.iter().enumerate() {
                text.push('\n');
                let rows: Vec<ComparisonRow> = differences
                    .iter()
                    .map(|row| ComparisonRow {
                        label: row.label.clone(),
                        cells: vec![row.cells[index].clone()],
                        values: Vec::new(),
                    })
                    .collect();
                text.push_str(&text_table(out, other, &[], &rows));
            }
            text.push('\n');
            text.push_str(&out.paint(Style::Faint, wrap(&method(report), "").trim_end()));
            text.push('\n');
        }
    }
    text
}

/// Returns one line of verdicts for each scenario and behaviour, for `--quiet`.
pub fn verdicts(report: &CompareReport) -> String {
    let mut text = String::new();
    for scenario in &report.scenarios {
        for column in &scenario.behaviours {
            let verdicts = &column.verdicts;
            text.push_str(&format!(
                "{} under {}, seeds {}: {} clean, {} flagged ({}{}), {} inconclusive\n",
                scenario.scenario,
                column.behaviour,
                seeds(report),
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

/// Returns a suffix such as `: seeds 1, 4, 7, …`, or an empty string.
fn first_seeds(seeds: &SeedList) -> String {
    const SHOWN: usize = 3;
    let first = &seeds.first[..seeds.first.len().min(SHOWN)];
    if first.is_empty() {
        return String::new();
    }
    let more = if seeds.count > SHOWN as u64 {
        ", …"
    } else {
        ""
    };
    format!(": seeds {}{more}", first.join(", "))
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
    let mut text = String::new();
    for scenario in &report.scenarios {
        if !text.is_empty() {
            text.push('\n');
        }
        let names = names(scenario);
        text.push_str(&format!(
            "## {}, seeds {}\n\n",
            escape(&scenario.scenario),
            seeds(report)
        ));
        for (behaviour, sentence) in sentences(scenario) {
            text.push_str(&format!(
                "- **{}**: {}\n",
                escape(behaviour),
                escape(&sentence)
            ));
        }
        let flagged_by = flagged_by(scenario);
        if !flagged_by.is_empty() {
            text.push('\n');
            text.push_str(&markdown_table(FLAGGED_BY, &names, &flagged_by));
        }
        text.push('\n');
        text.push_str(&markdown_table("", &names, &figures(scenario)));
        let differences = differences(scenario);
        if let Some((first, others)) = names.split_first()
            && !differences.is_empty()
        {
            text.push('\n');
            text.push_str(&markdown_table(
                &format!("against {first}"),
                others,
                &differences,
            ));
            text.push_str(&format!("\n{}\n", method(report)));
        }
    }
    text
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
        for column in &scenario.behaviours {
            let mut line = |figure: &str, statistic: &str, value: String| {
                let cells = [&scenario.scenario, &column.behaviour, figure, statistic];
                let csv_field = cells.map(csv_field).join(",");
                text.push_str(&format!("{csv_field},{value}\n"));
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
