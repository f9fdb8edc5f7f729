//! The page and the summary of `rebound check`: the terminal's items, the worst first, and a table of all.

use itertools::Itertools;
use rebound_batch::check::CheckReport;
use rebound_sim::results::CheckOutcome;

use crate::output::ReportView;
use crate::render::document::{Cell, Document, RichText, Table, line, title};
use crate::render::html::chart::{BarSegment, share_bar};
use crate::render::html::{self, HtmlPage};
use crate::render::text::check;
use crate::render::text::format::count;
use crate::render::text::keep_advice::KeepAdvice;

/// A stored result has no `advice`.
pub fn page(report: &CheckReport, advice: &[Option<KeepAdvice>]) -> HtmlPage {
    let (verdict, word) = check::verdict(report);
    let mut opening = title(RichText::from("Check: ") + RichText::verdict(verdict, word));
    opening += line(check::totals(report)).classed("answer") + shares(report);
    html::page("Check", opening + body(ReportView::PAGE, report, advice))
}

/// Returns all that follows the totals.
pub fn body(view: ReportView, report: &CheckReport, advice: &[Option<KeepAdvice>]) -> Document {
    let item = |index: usize| {
        check::item(
            view,
            report,
            index,
            advice.get(index).and_then(Option::as_ref),
        )
    };
    let worst_first =
        (0..report.items.len()).sorted_by_key(|index| rank(report.items[*index].outcome));
    let is_folded = |index: &usize| {
        report.retested.is_empty() && report.items[*index].outcome == CheckOutcome::Passed
    };
    let (passed, others): (Vec<usize>, Vec<usize>) = worst_first.partition(is_folded);

    let mut body = check::caveats(view, report);
    body += others.into_iter().map(item).collect::<Document>();
    body += Document::from(check::too_few_seeds_note(report)) + check::closing(report);
    body += matrix(report);

    let summary = format!("{} passed", count(passed.len() as u64, "item"));
    body + passed
        .into_iter()
        .map(item)
        .collect::<Document>()
        .folded(summary)
}

fn shares(report: &CheckReport) -> Document {
    let totals = &report.totals;
    let part = |name, class, count| BarSegment { name, class, count };
    let mut parts = vec![
        part("passed", "clean", totals.passed),
        part("drifted", "inconclusive", totals.drifted),
        part("failed", "flagged", totals.failed),
    ];
    if totals.not_judged > 0 {
        parts.push(part("not judged", "inconclusive", totals.not_judged));
    }
    share_bar("Items by outcome", &parts)
}

/// Returns the table of scenarios by behaviours. Each cell links to its worst item.
fn matrix(report: &CheckReport) -> Document {
    let items = || report.items.iter();
    let versions = items().map(|item| &item.version).unique().collect_vec();
    let by_scenario = items()
        .enumerate()
        .into_group_map_by(|(_, item)| &item.scenario);

    let table = Table::new("Scenarios and versions").text("Scenario");
    let mut table = table.texts(&versions).wide();
    for scenario in items().map(|item| &item.scenario).unique() {
        let mut cells = vec![Cell::from(scenario)];
        for version in &versions {
            let matching = by_scenario[scenario]
                .iter()
                .filter(|(_, item)| item.version == **version);
            let worst = matching.min_by_key(|(_, item)| rank(item.outcome));
            let link = worst.map(|(index, _)| {
                check::outcome(report, *index, 0).linked_to(&format!("#item-{index}"))
            });
            cells.push(link.unwrap_or_default().into());
        }
        table.row(cells);
    }

    let scenarios = count(by_scenario.len() as u64, "scenario");
    let versions = count(versions.len() as u64, "version");
    Document::from(table).folded(format!("{scenarios} under {versions}"))
}

/// Returns the sort key, which is lowest for the worst outcome.
const fn rank(outcome: CheckOutcome) -> u8 {
    match outcome {
        CheckOutcome::Failed => 0,
        CheckOutcome::Drifted => 1,
        CheckOutcome::NotJudged => 2,
        CheckOutcome::Passed => 3,
    }
}
