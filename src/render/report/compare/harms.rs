//! The HTML table with which a comparison's page opens: the harm to each client group.

use rebound_batch::compare::HarmTable;
use rebound_batch::own_versions::OwnVersions;

use crate::render::html::{self, Cell, Markup, Table, command, markup};
use crate::render::text::comparison::harms::{HarmGrid, HarmLine, HarmTone, stale_read_note};

/// Renders the table and its note. `corner` is the head of the labels' column.
pub fn table(corner: &str, harms: &HarmTable) -> Markup {
    let grid = HarmGrid::new(harms);
    let mut table = Table::new(&grid.caption).text(corner);
    for column in &grid.columns {
        table = table.column(&column.head.join(" "), column.align);
    }

    for row in &grid.rows {
        let mut cells = vec![Cell::text(&row.label)];
        for lines in &row.cells {
            cells.push(Cell::html(lines.iter().map(render_line).collect()));
        }
        table.row(cells);
    }

    markup!(
        "<div class=\"harms\">\n{}</div>\n{}{}",
        table.render(),
        html::caveats(stale_read_note(harms).as_slice()),
        harms.own_versions.as_ref().map(render_own_versions)
    )
}

fn render_own_versions(own: &OwnVersions) -> Markup {
    let mut html = html::caveats(&[own.describe()]);
    for (heading, line) in own.commands() {
        html.push(markup!("<p>{}<br>{}</p>\n", heading, command(line)));
    }
    html
}

fn render_line(line: &HarmLine) -> Markup {
    let class = match line.tone {
        HarmTone::Harm => "some",
        HarmTone::Wait => "wait",
        HarmTone::Absent => "none",
    };
    markup!("<div class=\"{}\">{}</div>", class, line.text)
}
