//! The HTML table of all metrics for each compared server version.

use rebound_batch::compare::ScenarioComparison;

use crate::render::html::{self, Cell, Markup, Table, markup};
use crate::render::text::comparison::rows::{ComparisonRow, figures};
use crate::render::text::format::count;

/// Renders the table. Bars are relative to the maximum of their row.
pub fn table(scenario: &ScenarioComparison) -> Markup {
    let alike = |row: &ComparisonRow| row.cells.iter().all(|cell| *cell == row.cells[0]);
    let (same, differ): (Vec<ComparisonRow>, Vec<ComparisonRow>) =
        figures(scenario).into_iter().partition(alike);
    let mut html = markup!("<h3>Figures</h3>\n");
    if !differ.is_empty() {
        html.push(render_rows(scenario, &differ));
    }
    if !same.is_empty() {
        let figures = count(same.len() as u64, "figure");
        let summary = format!("{figures} the same under all versions");
        html.push(html::details(&summary, &render_rows(scenario, &same)));
    }
    html
}

fn render_rows(scenario: &ScenarioComparison, rows: &[ComparisonRow]) -> Markup {
    let caption = format!(
        "{}: figures of a run; a bar shows a value's share of the greatest in its row",
        scenario.scenario
    );
    let names = scenario.versions.iter().map(|column| &column.version);
    let mut table = Table::new(&caption).text("Figure").numbers(names).wide();
    for row in rows {
        let most = row.values.iter().copied().fold(0.0, f64::max);
        let mut cells = vec![Cell::text(&row.label)];
        for (shown, value) in row.cells.iter().zip(&row.values) {
            let part = if most > 0.0 { value / most } else { 0.0 };
            cells.push(Cell::number(shown, *value).bar(part));
        }
        table.row(cells);
    }
    table.render()
}
