//! The HTML page of `rebound test`.

use rebound_batch::suite::{FailoverResult, TestReport};

use super::{assets, trial};
use crate::render::html::{self, Markup, command, markup};
use crate::render::text::{failed_run::FailedRun, suite};

const TITLE: &str = "Failover test";

fn details(result: &FailoverResult) -> Markup {
    let runs = FailedRun::all(result).into_iter().map(|run| {
        let facts = run.facts(false).into_iter().map(|(label, fact)| {
            let is_command = FailedRun::is_command(label);
            (
                label,
                if is_command {
                    command(&fact)
                } else {
                    html::prose(&fact)
                },
            )
        });
        html::facts(&Vec::from_iter(facts))
    });
    markup!(
        "<p>{}</p>\n{}{}",
        result.description,
        Markup::from_iter(runs),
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
                &suite::program_table(program),
                program.failovers.iter().map(details)
            )
        )
    });
    let parts = [
        html::heading(TITLE, &markup!("{}", suite::title(report))),
        trial::verdict(Some(suite::tone(report)), &suite::headline(report)),
        trial::paragraphs(suite::worst_harm(report)),
        tables.collect(),
        trial::paragraphs(suite::best_change(report)),
        trial::paragraphs(suite::legend(report).chain([suite::notes(report).join(" ")])),
    ];
    assets::page(TITLE, parts, None)
}
