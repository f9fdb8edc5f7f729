//! The HTML page of `rebound test`.

use rebound_batch::suite::TestReport;

use super::assets;
use crate::render::html::{self, Cell, Markup, Table, command, markup};
use crate::render::text::{failed_run::FailedRun, suite};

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
    let failures = suite::failed_runs(report).map(|(heading, run)| {
        let facts = run.facts(true).into_iter().map(|(label, fact)| {
            (
                label,
                if FailedRun::is_command(label) {
                    command(&fact)
                } else {
                    markup!("{}", fact)
                },
            )
        });
        html::section(&heading, &html::facts(&Vec::from_iter(facts)))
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
