//! The HTML page of `rebound check`: all items with their replay commands, failures first.

use itertools::Itertools;
use rebound_batch::check::CheckReport;
use rebound_sim::results::{CheckOutcome, ScenarioTestKind, ScenarioTestResult, Verdict};

use super::assets;
use crate::render::html::chart::{BarSegment, share_bar};
use crate::render::html::{self, Cell, Markup, Table, command, markup};
use crate::render::text::format::{check_totals, count, grouped};
use crate::render::text::retest;

/// Returns the result on one line.
pub fn check_heading(report: &CheckReport) -> String {
    if report.retested.is_empty() {
        check_totals(&report.totals)
    } else {
        retest::totals(&report.retested)
    }
}

pub fn page(report: &CheckReport) -> String {
    let totals = &report.totals;
    let (verdict, word) = verdict(report);
    let subject = if report.retested.is_empty() {
        "Regression seeds, and what scenarios expect of each version"
    } else {
        "Kept seeds, retested"
    };
    let verdict = html::verdict(verdict, word);
    let subtitle = markup!("{}: {}. Model {}.", subject, verdict, report.model);

    let part = |name, class, count| BarSegment { name, class, count };
    let mut parts = vec![
        part("passed", "clean", totals.passed),
        part("drifted", "inconclusive", totals.drifted),
        part("failed", "flagged", totals.failed),
    ];
    if totals.not_judged > 0 {
        parts.push(part("not judged", "inconclusive", totals.not_judged));
    }
    let shares = share_bar("Items by outcome", &parts);

    let warnings = report
        .warnings
        .iter()
        .map(|warning| html::prose(&warning.to_string()));
    let skipped = report
        .skipped
        .iter()
        .map(|file| markup!("<strong>{}</strong>: {}", file.file, file.reason));
    let body = [
        html::heading("Check", &subtitle),
        shares,
        render_retest(report),
        render_next(&report.next),
        list_section("Warnings", warnings),
        render_matrix(report),
        render_filter_bar(report),
        render_items(report),
        list_section("Skipped", skipped),
    ];
    assets::page("Check", body, None)
}

/// Returns the overall result as a verdict, which selects the colour, and as text.
pub fn verdict(report: &CheckReport) -> (Verdict, &'static str) {
    let totals = &report.totals;
    if report.items.is_empty() {
        (Verdict::Inconclusive, "nothing was checked")
    } else if totals.failed > 0 {
        (Verdict::Flagged, "failed")
    } else if totals.drifted > 0 {
        (Verdict::Inconclusive, "drifted")
    } else if totals.not_judged > 0 {
        (Verdict::Inconclusive, "partly not judged")
    } else {
        (Verdict::Clean, "passed")
    }
}

/// Renders the totals of a retest, and a row for each seed. Empty for any other check.
fn render_retest(report: &CheckReport) -> Markup {
    if report.retested.is_empty() {
        return Markup::default();
    }

    let heads = [
        "Scenario",
        "Seed",
        "Kept under",
        "Gone",
        "Remaining",
        "New",
        "Not judged",
    ];
    let table = Table::new("The findings of each kept seed");
    let mut table = heads.into_iter().fold(table, Table::text);
    for seed in &report.retested {
        let mut cells = vec![
            Cell::text(&seed.scenario),
            Cell::text(&seed.seed),
            Cell::text(&seed.kept_under),
            Cell::text(&seed.gone.join(", ")),
        ];
        for checks in [&seed.remaining, &seed.new] {
            cells.push(Cell::html(markup!(
                "<span class=\"some\">{}</span>",
                checks.join(", ")
            )));
        }
        let checks = seed.not_judged.join(", ");
        cells.push(Cell::text(&match &seed.doubt {
            Some(doubt) if checks.is_empty() => doubt.clone(),
            Some(doubt) => format!("{checks}: {doubt}"),
            None => checks,
        }));
        table.row(cells);
    }

    markup!(
        "{}{}{}",
        html::answer(&[], &format!("{}.", check_heading(report))),
        table.render(),
        html::caveats(retest::limits(&report.retested).as_slice())
    )
}

fn render_next(commands: &[String]) -> Markup {
    let lines = commands.iter();
    lines
        .map(|line| markup!("<p>Next: {}</p>\n", command(line)))
        .collect()
}

/// An item with its index in the report, which its HTML anchor uses.
type NumberedCheckItem<'a> = (usize, &'a ScenarioTestResult);

/// Renders the table of scenarios by behaviours. Each cell links to its worst item.
fn render_matrix(report: &CheckReport) -> Markup {
    let versions: Vec<_> = report
        .items
        .iter()
        .map(|item| &*item.version)
        .unique()
        .collect();
    let scenarios: Vec<_> = report
        .items
        .iter()
        .map(|item| &*item.scenario)
        .unique()
        .collect();
    let items = report
        .items
        .iter()
        .enumerate()
        .into_group_map_by(|(_, item)| &*item.scenario);

    let table = Table::new("Scenarios and versions").text("Scenario");
    let mut table = versions.iter().copied().fold(table, Table::text).wide();
    for scenario in &scenarios {
        let items = &items[scenario];
        let mut cells = vec![Cell::text(scenario)];
        for version in &versions {
            let matching = items.iter().filter(|(_, item)| item.version == *version);
            let worst = matching.min_by_key(|(_, item)| outcome_sort_key(item.outcome));
            cells.push(match worst {
                Some((number, item)) => {
                    let word = outcome_badge(item.outcome);
                    Cell::html(markup!("<a href=\"#item-{}\">{}</a>", number, word))
                }
                None => Cell::text(""),
            });
        }
        table.row(cells);
    }

    let scenarios = count(scenarios.len() as u64, "scenario");
    let versions = count(versions.len() as u64, "version");
    html::details(&format!("{scenarios} under {versions}"), &table.render())
}

fn outcome_badge(outcome: CheckOutcome) -> Markup {
    markup!(
        "<span class=\"outcome {0}\">{0}</span>",
        outcome_name(outcome)
    )
}

const fn outcome_name(outcome: CheckOutcome) -> &'static str {
    match outcome {
        CheckOutcome::Passed => "passed",
        CheckOutcome::Drifted => "drifted",
        CheckOutcome::Failed => "failed",
        CheckOutcome::NotJudged => "unjudged",
    }
}

/// Returns the sort key, which is lowest for the worst outcome.
const fn outcome_sort_key(outcome: CheckOutcome) -> u8 {
    match outcome {
        CheckOutcome::Failed => 0,
        CheckOutcome::Drifted => 1,
        CheckOutcome::NotJudged => 2,
        CheckOutcome::Passed => 3,
    }
}

/// Renders the filter bar. It stays hidden until `filter.js` activates it.
fn render_filter_bar(report: &CheckReport) -> Markup {
    let totals = &report.totals;
    let button = |value, label, count: u64, pressed| {
        markup!(
            "<button type=\"button\" value=\"{}\" aria-pressed=\"{}\">{} ({})</button>\n",
            value,
            pressed,
            label,
            grouped(count)
        )
    };
    markup!(
        "<div class=\"filter no-print\" role=\"group\" aria-label=\"Filter the items\" hidden>\n\
         {}{}{}{}{}<button type=\"button\" class=\"only\" hidden></button>\n\
         <label>containing <input type=\"search\"></label>\n<output></output>\n</div>\n",
        button(
            "problems",
            "Problems",
            totals.failed + totals.drifted,
            "true"
        ),
        button("all", "All", report.items.len() as u64, "false"),
        button("failed", "Failed", totals.failed, "false"),
        button("drifted", "Drifted", totals.drifted, "false"),
        button("passed", "Passed", totals.passed, "false")
    )
}

fn render_items(report: &CheckReport) -> Markup {
    // The sort is stable, so items with the same outcome keep their order.
    let items =
        (report.items.iter().enumerate()).sorted_by_key(|(_, item)| outcome_sort_key(item.outcome));
    let items: Markup = items.map(render_item).collect();
    markup!("<h2>Items</h2>\n<ol class=\"items\">\n{}</ol>\n", items)
}

/// Renders a list below a heading, unless it is empty.
fn list_section(title: &str, entries: impl ExactSizeIterator<Item = Markup>) -> Markup {
    if entries.len() == 0 {
        return Markup::default();
    }
    let entries: Markup = entries.map(|it| markup!("<li>{}</li>\n", it)).collect();
    markup!("<h2>{}</h2>\n<ul>\n{}</ul>\n", title, entries)
}

fn render_item((number, item): NumberedCheckItem<'_>) -> Markup {
    let kind = match item.kind {
        ScenarioTestKind::Regression => "regression, seed",
        ScenarioTestKind::Expectation => "seeds",
    };
    // A seed of real software can pass with a remark on its harm.
    let has_remark = item.kind == ScenarioTestKind::Regression && item.found != item.expected;
    let is_shown = item.outcome != CheckOutcome::Passed || has_remark;
    let found = is_shown.then(|| html::prose(&item.found));
    let facts = [
        ("found", found),
        ("expected", Some(markup!("{}", item.expected))),
        ("note", item.note.as_ref().map(|note| markup!("{}", note))),
        ("replay", item.replay.as_deref().map(command)),
    ];
    let facts = facts
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)));
    markup!(
        "<li id=\"item-{0}\" data-outcome=\"{1}\">\n<div class=\"item-head\">{2}\
         <span class=\"of\"><strong>{3}</strong> under {4}</span> <span>{5} {6}</span></div>\n{7}</li>\n",
        number,
        outcome_name(item.outcome),
        outcome_badge(item.outcome),
        item.scenario,
        item.version,
        kind,
        item.seeds,
        html::facts(&facts.collect::<Vec<_>>())
    )
}
