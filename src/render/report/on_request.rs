//! The HTML page of `rebound test --on-request`.

use itertools::Itertools;
use rebound_batch::suite::OnRequestReport;
use rebound_sim::scenario::escape;

use super::assets;
use crate::render::html::{self, Cell, Markup, Table, command, markup};
use crate::render::text::on_request as words;

pub fn page(report: &OnRequestReport) -> String {
    const TITLE: &str = "Failovers on request";
    let rows = words::table(report);
    let mut table = rows[0]
        .iter()
        .map(String::as_str)
        .fold(Table::new("The figures of each failover"), Table::text);
    for row in &rows[1..] {
        table.row(row.iter().map(|cell| Cell::text(cell)).collect());
    }
    let paragraph = |text: String| markup!("<p>{}</p>\n", text);
    let sections = report.failovers.iter().map(|row| {
        html::section(
            &words::label(row),
            &words::diagnosis(row).map(paragraph).collect(),
        )
    });
    let output = report.output.iter().map(|it| escape(it)).join("\n");
    let parts: [Markup; 6] = [
        html::heading(TITLE, &markup!("{}", words::headline(report))),
        words::notes(report).into_iter().map(paragraph).collect(),
        table.render(),
        html::facts(&[("replay", command(&report.replay))]),
        sections.collect(),
        html::section("Output", &markup!("<pre>{}</pre>\n", output)),
    ];
    assets::page(TITLE, parts, None)
}
