//! The HTML page of `rebound test --on-request`.

use itertools::Itertools;
use rebound_batch::program_test::OnRequestReport;
use rebound_sim::scenario::escape;

use super::{assets, trial};
use crate::render::html::{self, Markup, command, markup};
use crate::render::text::on_request as words;

pub fn page(report: &OnRequestReport) -> String {
    const TITLE: &str = "Failovers on request";
    let details = std::iter::repeat_with(Markup::default);
    let output = report.output.iter().map(|line| escape(line)).join("\n");
    let parts = [
        html::heading(TITLE, &markup!("{}", words::headline(report))),
        trial::paragraphs(words::notes(report)),
        trial::table(&words::table(report, false), details),
        trial::recipes(&report.recipes),
        html::facts(&[("replay", command(&report.replay))]),
        html::section("Output", &markup!("<pre>{}</pre>\n", output)),
    ];
    assets::page(TITLE, parts, None)
}
