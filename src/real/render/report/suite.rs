//! The document of `rebound test` below its title, for a page and for a summary.

use rebound_cli::output::ReportView;
use rebound_cli::render::document::{Document, heading, list, paragraph, paragraphs};
use rebound_cli::render::report::trial;
use rebound_cli::render::text::row::TrialRow;
use rebound_real_jobs::program_test::{FailoverResult, TestReport};

use crate::render::text::suite::{self, ExplanationDetail};

pub fn body(view: ReportView, report: &TestReport) -> Document {
    let mut body = paragraphs(suite::worst_harm(report)).classed("answer");
    body += paragraphs(suite::harm_changes(report).chain(suite::bounce_cause(report)));

    let has_several = report.programs.len() > 1;
    if has_several {
        body += suite::table_of_programs(report);
    }
    for program in &report.programs {
        let table = suite::program_table(report, program, ExplanationDetail::Full);
        body += has_several.then(|| heading(&program.name));
        body += trial::table(view, &table, |index| {
            details(&program.failovers[index], &table.rows[index])
        });
    }

    let notes = suite::legend(report, ExplanationDetail::Full).chain(suite::notes(report));
    body + suite::contract(report) + suite::recipes(report) + list(notes).below(heading("Notes"))
}

fn details(result: &FailoverResult, row: &TrialRow) -> Document {
    paragraph(&result.description) + trial::chart(result.decisive_run.as_ref(), row)
}
