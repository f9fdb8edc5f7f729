//! The HTML page of `rebound test`.

use rebound_batch::suite::TestReport;

use super::assets;
use crate::render::html::{self, Cell, Markup, Table, command, markup};
use crate::render::text::suite;

pub fn page(report: &TestReport) -> String {
    let subtitle = markup!(
        "{}: <span class=\"verdict {}\">{}</span>",
        suite::title(report),
        suite::tone(report).name(),
        suite::headline(report)
    );
    let mut rows = suite::table(report);
    if report.programs.len() == 1 {
        // The result comes before the figures, so that a narrow screen shows it without scrolling.
        rows.iter_mut().for_each(|row| row[1..].rotate_right(1));
    }
    let mut table = rows[0].iter().map(String::as_str).fold(
        Table::new("The worst figures of each failover"),
        Table::text,
    );
    for row in &rows[1..] {
        table.row(row.iter().map(|cell| Cell::text(cell)).collect());
    }
    let failures = suite::failed_runs(report, usize::MAX)
        .into_iter()
        .map(|(heading, findings)| {
            let mut facts = vec![("why", markup!("{}", suite::explanation(&findings[0])))];
            facts.extend(
                findings[1..]
                    .iter()
                    .map(|other| ("also", markup!("{}", other.why))),
            );
            facts.extend([
                ("replay", command(&findings[0].replay)),
                ("keep", command(&findings[0].keep)),
            ]);
            html::section(&heading, &html::facts(&facts))
        });
    let notes = suite::legend(report).chain([suite::notes(report).join(" ")]);
    assets::page(
        "Failover test",
        [
            html::heading("Failover test", &subtitle),
            table.render(),
            notes.map(|text| markup!("<p>{}</p>\n", text)).collect(),
            failures.collect::<Markup>(),
        ],
        None,
    )
}
