//! The document of a comparison of server versions.

use itertools::Itertools;
use rebound_batch::compare::{CompareReport, HarmTable, ScenarioComparison};
use rebound_sim::results::TruncatedSeedList;
use rebound_sim::valkey::Behaviour;

use super::differences;
use super::over_time::{self, ChartedRow};
use crate::output::{ReportView, Style};
use crate::render::document::html::anchor;
use crate::render::document::{
    Document, ListMarker, RichText, Table, command, fact, gap, heading, line, list, paragraph,
    subheading, title, warning, wide_paragraph,
};
use crate::render::report::command_line;
use crate::render::text::comparison::conclusion::{
    conclusion, flagged_by, next_command, sentences,
};
use crate::render::text::comparison::harms::{harm_table, too_few_seeds_note};
use crate::render::text::comparison::rows::{self, ComparisonRow};
use crate::render::text::format::{count, grouped, share, unvalidated_row};
use crate::render::text::programs;

pub fn document(view: ReportView, report: &CompareReport, warnings: &[Vec<String>]) -> Document {
    if view.is_quiet {
        let lines = verdicts(report);
        return list(&lines).or_in_terminal(lines.iter().map(line).collect());
    }

    let mut document = (title(super::title(report)) + flagged_shares(report)).not_in_terminal();
    for (index, scenario) in report.scenarios.iter().enumerate() {
        let name = line(RichText::bold(format!(
            "{}, seeds {}",
            scenario.scenario, report.seeds
        )));
        document += (index > 0).then(gap);
        document += heading(&scenario.scenario).or_in_terminal(name);

        // The report of an earlier release has no table of harms.
        let harms = report.tables.get(index);
        document += overview(
            scenario,
            harms,
            warnings.get(index).map_or(&[], Vec::as_slice),
        );
        document += view.is_page().then(|| descriptions(scenario));
        document += if view.is_verbose {
            details(view, report, scenario, harms)
        } else {
            gap() + line("--verbose prints every figure and difference.")
        };
    }
    document
}

/// Returns the conclusion, the table of harms, the warnings and the next command.
fn overview(
    scenario: &ScenarioComparison,
    harms: Option<&HarmTable>,
    warnings: &[String],
) -> Document {
    let mut overview = paragraph(conclusion(scenario, harms)).classed("answer");
    overview += harms.map(|harms| gap() + harm_table(harms) + gap());
    overview += sentences(scenario, harms);

    for column in &scenario.versions {
        if let Ok(real) = Behaviour::of_results(&column.version)
            && real.binaries().is_some()
        {
            overview += line(format!("{} is {}", real.name, real.options())).indented(2);
        }
        overview += unvalidated_row(column.not_compared.as_deref());
    }
    overview += harms.and_then(too_few_seeds_note).map(paragraph);

    let warnings: Document = warnings.iter().map(|text| warning(text)).collect();
    let next = next_command(scenario).map(|text| gap() + line("Next:") + command(text).indented(2));
    overview + warnings.below(gap()) + next
}

/// Says what each modelled version is, since the name of a proposal does not.
fn descriptions(scenario: &ScenarioComparison) -> Document {
    let mut facts = Document::default();
    for column in &scenario.versions {
        if let Ok(version) = Behaviour::of_results(&column.version)
            && version.binaries().is_none()
            && !version.summary.is_empty()
        {
            facts += fact(&column.version, version.summary);
        }
    }
    facts.below(subheading("Versions"))
}

/// Returns every figure and difference.
fn details(
    view: ReportView,
    report: &CompareReport,
    scenario: &ScenarioComparison,
    harms: Option<&HarmTable>,
) -> Document {
    let name = &scenario.scenario;
    let names = scenario
        .versions
        .iter()
        .map(|column| &*column.version)
        .collect_vec();

    let caption =
        format!("{name}: figures of a run; a bar shows a value's share of the greatest in its row");
    let mut details = subheading("Figures").or_in_terminal(gap());
    details += tabulate(&caption, "", &names, rows::figures(scenario));

    let flagged = flagged_by(scenario);
    if !flagged.is_empty() {
        let caption = format!("{name}: runs flagged by each check");
        details += gap() + tabulate(&caption, "runs flagged by", &names, flagged);
        details += (subheading("Worst runs") + worst_runs(scenario)).not_in_terminal();
    }

    details += difference_tables(view, report, scenario, harms);
    if view.is_page() {
        let rows = scenario.versions.iter().filter_map(|column| {
            Some(ChartedRow {
                name: &column.version,
                activity: column.course.as_ref()?,
                steps: &[],
            })
        });
        details += subheading("Over time") + over_time::panels(name, &rows.collect_vec());
        details += fact("scenario", &scenario.scenario_hash);
        details += programs::options(&scenario.overrides).map(|options| fact("programs", options));
    }
    details
}

fn difference_tables(
    view: ReportView,
    report: &CompareReport,
    scenario: &ScenarioComparison,
    harms: Option<&HarmTable>,
) -> Document {
    let rows = rows::differences(scenario);
    let ([first, others @ ..], [_, ..]) = (&scenario.versions[..], &rows[..]) else {
        return paragraph("No figure differs in any run.").not_in_terminal();
    };
    let name = format!("Difference from {}", first.version);
    let names = others.iter().map(|other| &*other.version).collect_vec();

    let joint = tabulate(&format!("{}: {name}", scenario.scenario), "", &names, rows);

    let intervals = &report.intervals;
    let method = format!(
        "Mean difference of a run from the run with the same seed; in brackets the {}% interval ({}).",
        intervals.level_percent, intervals.method
    );
    let mut section = subheading(RichText::bold(name));
    section += view
        .is_page()
        .then(|| differences::panels(first, others, harms));
    section += joint;
    section + gap() + wide_paragraph(RichText::styled(Style::Faint, method))
}

fn tabulate(caption: &str, corner: &str, heads: &[&str], rows: Vec<ComparisonRow>) -> Document {
    let mut table = Table::new(caption).text(corner).numbers(heads).wide();
    table.rows = rows;
    Document::from(table).indented(2)
}

/// Lists the run with the most findings of each check and behaviour, with its replay command.
fn worst_runs(scenario: &ScenarioComparison) -> Document {
    let overrides = scenario.overrides_to_reproduce();
    let file = command_line::scenario(&scenario.scenario_path, &scenario.scenario, &overrides);

    let mut runs = Document::default();
    for column in &scenario.versions {
        for (check, found) in &column.findings {
            let seed = &found.worst_seed;
            let own = found
                .worst_seed_findings
                .map_or("the most".to_owned(), grouped);
            let all = count(found.findings, "finding");
            let words = format!(
                "{}, {check}: seed {seed} has {own} of {all}.",
                column.version
            );
            let replay = command_line::for_seed("replay", &file, seed, &column.version);
            runs += (paragraph(words) + command(replay)).item(ListMarker::Plain);
        }
    }
    runs
}

/// Returns the share of flagged runs by scenario and behaviour, if there are several scenarios.
fn flagged_shares(report: &CompareReport) -> Option<Document> {
    let [first, _, ..] = &report.scenarios[..] else {
        return None;
    };
    let names = first.versions.iter().map(|column| &column.version);
    let table = Table::new("Flagged runs of each scenario").text("Flagged runs");
    let mut table = table.numbers(names).wide();

    for scenario in &report.scenarios {
        let name = &scenario.scenario;
        let mut cells = vec![RichText::from(name).linked_to(&format!("#{}", anchor(name)))];
        for verdicts in scenario.versions.iter().map(|column| &column.verdicts) {
            let style = if verdicts.flagged == 0 {
                Style::Faint
            } else {
                Style::Bad
            };
            cells.push(RichText::styled(
                style,
                share(verdicts.flagged, verdicts.total()),
            ));
        }
        table.row(cells);
    }
    Some(table.into())
}

/// Returns one line of verdicts for each scenario and behaviour, for `--quiet`.
fn verdicts(report: &CompareReport) -> Vec<String> {
    let mut lines = Vec::new();
    for scenario in &report.scenarios {
        for column in &scenario.versions {
            let verdicts = &column.verdicts;
            lines.push(format!(
                "{} under {}, seeds {}: {} clean, {} flagged ({}{}), {} inconclusive",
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
    lines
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
