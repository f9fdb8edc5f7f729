//! The HTML page of `rebound test`.

use rebound_batch::program_test::{FailoverResult, TestReport};

use super::{assets, trial};
use crate::render::html::{self, Markup, markup};
use crate::render::text::suite::{self, ExplanationDetail};

const TITLE: &str = "Failover test";

fn details(result: &FailoverResult) -> Markup {
    markup!(
        "<p>{}</p>\n{}",
        result.description,
        trial::chart(result.decisive_run.as_ref())
    )
}

pub fn page(report: &TestReport) -> String {
    let tables = report.programs.iter().map(|program| {
        let name = (report.programs.len() > 1).then(|| markup!("<h2>{}</h2>\n", program.name));
        markup!(
            "{}{}",
            name,
            trial::table(
                &suite::program_table(report, program, ExplanationDetail::Full),
                program.failovers.iter().map(details)
            )
        )
    });
    let notes: Vec<_> = suite::legend(report, ExplanationDetail::Full)
        .chain([suite::notes(report).join(" ")])
        .collect();
    let parts = [
        html::heading(TITLE, &markup!("{}", suite::title(report))),
        trial::verdict(Some(suite::tone(report)), &suite::headline(report)),
        trial::paragraphs(suite::worst_harm(report)),
        tables.collect(),
        trial::recipes(report.recipes()),
        trial::section("Notes", &notes),
    ];
    assets::page(TITLE, parts, None)
}
