//! The HTML page of a comparison of scenarios: of several files, `--vary` or `--suggest`.

use rebound_batch::compare::{CompareReport, HarmTable, VariantComparison};

use crate::render::html::{self, Cell, Markup, Table, markup};
use crate::render::report::commands_over_time::{self, CommandRateChartInput};
use crate::render::report::{assets, fix, trial};
use crate::render::text::comparison::rows::ComparisonRow;
use crate::render::text::comparison::standings::Standings;
use crate::render::text::comparison::variants::{
    HEADS, best, caption, caveats, conclusion, details, discarded, instructions, recipes, rows,
    title,
};

/// Renders the page.
pub fn page(
    report: &CompareReport,
    variants: &VariantComparison,
    harms: Option<&HarmTable>,
) -> String {
    let title = title(report);
    let rows = rows(variants);
    let caveats = caveats(report, variants);
    let activities = (report.scenarios.iter().zip(&variants.rows).zip(&rows)).filter_map(
        |((scenario, variant), row)| {
            Some(CommandRateChartInput {
                name: &row.label,
                activity: scenario.versions.first()?.course.as_ref()?,
                steps: &variant.steps,
            })
        },
    );
    let body = [
        html::heading(&title, &markup!("Model {}.", report.model)),
        Standings::of(report).map_or_else(Markup::default, render_standings),
        harms.map_or_else(Markup::default, |harms| {
            super::harms::table("Variant", harms)
        }),
        match conclusion(variants) {
            Some(conclusion) => html::answer(&caveats, &conclusion),
            None => html::caveats(&caveats),
        },
        render_table(report, &rows),
        render_effects(report, variants),
        how_to_apply(report, variants),
        trial::recipes(recipes(variants)),
        commands_over_time::section(&activities.collect::<Vec<_>>()),
    ];
    assets::page(&title, body, None)
}

fn render_standings(standings: Standings) -> Markup {
    let mut html = html::answer(&[], &standings.answer);
    for case in standings.cases {
        if !case.name.is_empty() {
            html.push(markup!("<p><strong>{}</strong></p>\n", case.name));
        }
        let rows = case
            .unbeaten
            .iter()
            .map(|row| markup!("<li>{}</li>\n", row));
        html.push(markup!("<ul>\n{}</ul>\n", rows.collect::<Markup>()));
    }
    html
}

fn render_table(report: &CompareReport, rows: &[ComparisonRow]) -> Markup {
    let table = Table::new(&caption(report)).text("Variant").wide();
    let mut table = table.numbers(HEADS);
    for row in rows {
        let cells = row.cells.iter().zip(&row.values);
        let cells = cells.map(|(shown, value)| Cell::number(shown, *value));
        table.row([Cell::text(&row.label)].into_iter().chain(cells));
    }
    table.render()
}

fn render_effects(report: &CompareReport, variants: &VariantComparison) -> Markup {
    let mut html = Markup::default();
    for row in details(report, variants, false) {
        html.push(markup!("<h3>{}</h3>\n", row.label));
        if !row.notes.is_empty() {
            html.push(html::paragraph(&row.notes.join(" ")));
        }
        if let Some(command) = row.command {
            html.push(markup!("<p>{}</p>\n", html::command(&command)));
        }
    }
    html.push(html::paragraphs(&discarded(variants)));
    if html == Markup::default() {
        return html;
    }
    html::section("Effects", &html)
}

fn how_to_apply(report: &CompareReport, variants: &VariantComparison) -> Markup {
    let Some((label, change)) = best(variants) else {
        return Markup::default();
    };
    let body = instructions(report, change)
        .into_iter()
        .map(fix::instruction);
    html::section(&format!("To apply \"{label}\""), &body.collect())
}
