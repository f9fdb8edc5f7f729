//! The summary of a comparison: flagged runs by check and behaviour, the conclusion, and the
//! commands that replay the worst runs.

use rebound_batch::compare::{CheckFindingCounts, CompareReport, HarmTable, ScenarioComparison};

use crate::render::html::{self, Cell, Markup, Table, anchor, command, markup};
use crate::render::report::command_line;
use crate::render::text::comparison::conclusion::{checks, conclusion, sentences};
use crate::render::text::comparison::harms::too_few_seeds_note;
use crate::render::text::format::{grouped, share};

/// Renders the share of flagged runs by scenario and behaviour. Empty for a single scenario.
pub fn scenarios(report: &CompareReport) -> Markup {
    let [first, _, ..] = &report.scenarios[..] else {
        return Markup::default();
    };
    let table = Table::new("Flagged runs of each scenario").text("Scenario");
    let names = first.versions.iter().map(|column| &column.version);
    let mut table = table.numbers(names).wide();
    for scenario in &report.scenarios {
        let name = &scenario.scenario;
        let link = markup!("<a href=\"#{}\">{}</a>", anchor(name), name);
        let flagged = scenario.versions.iter().map(|column| {
            let flagged = column.verdicts.flagged;
            let runs = column.verdicts.total();
            Cell::html(colour_by_runs(flagged, markup!("{}", share(flagged, runs))))
        });
        table.row([Cell::html(link)].into_iter().chain(flagged));
    }
    table.render()
}

/// Renders the summary of one scenario. `number` is its index, which keeps element IDs unique.
pub fn section(number: usize, scenario: &ScenarioComparison, harms: Option<&HarmTable>) -> Markup {
    let checks = checks(scenario);
    let name = &scenario.scenario;
    let caption = format!("{name}: runs flagged by each check");
    let mut table = Table::new(&caption).text("Version").numbers(&checks);
    let caption = format!("{name}: the run with the most findings of each check");
    let mut worst = Table::new(&caption)
        .text("Version")
        .text("Check")
        .number("Seed")
        .number("Findings in that seed")
        .number("In all runs")
        .text("Replay");

    // Each count above zero in the first table links to a row of the second.
    let mut shown = 0;
    for (column, (version, sentence)) in scenario.versions.iter().zip(sentences(scenario, harms)) {
        let mut cells = vec![Cell::text(version)];
        for check in &checks {
            let Some(found) = column.findings.get(*check) else {
                cells.push(Cell::html(colour_by_runs(0, markup!("0"))));
                continue;
            };
            shown += 1;
            let id = format!("worst-{number}-{shown}");
            let link = markup!("<a href=\"#{}\">{}</a>", id, grouped(found.runs));
            cells.push(Cell::html(colour_by_runs(found.runs, link)));
            worst.row(worst_run(scenario, version, check, found, &id));
        }
        table.row_with_note(cells, markup!("{}", sentence));
    }

    let worst = (shown > 0).then(|| markup!("<h3>Worst runs</h3>\n{}", worst.render()));
    let answer = html::answer(&[], &conclusion(scenario, harms));
    let note = harms.and_then(too_few_seeds_note);
    let note = note.map(|note| markup!("<p class=\"faint\">{}</p>\n", note));
    markup!("{}{}{}{}", answer, table.render(), note, worst)
}

fn worst_run(
    scenario: &ScenarioComparison,
    version: &str,
    check: &str,
    found: &CheckFindingCounts,
    id: &str,
) -> Vec<Cell> {
    let seed = &found.worst_seed;
    let file = command_line::scenario(
        &scenario.scenario_path,
        &scenario.scenario,
        &scenario.overrides_to_reproduce(),
    );
    let line = command_line::for_seed("replay", &file, seed, version);
    vec![
        Cell::html(markup!("<span id=\"{}\">{}</span>", id, version)),
        Cell::text(check),
        Cell::text(seed),
        found
            .worst_seed_findings
            .map_or(Cell::text("not recorded"), Cell::count),
        Cell::count(found.findings),
        Cell::html(command(&line)),
    ]
}

/// Colours `shown` by whether any runs were flagged.
fn colour_by_runs(runs: u64, shown: Markup) -> Markup {
    let class = if runs == 0 { "none" } else { "some" };
    markup!("<span class=\"{}\">{}</span>", class, shown)
}
