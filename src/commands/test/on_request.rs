//! `rebound test --on-request`: runs a test suite that asks for its own failovers.

use std::path::Path;

use clap::Args;
use rebound_batch::suite::{OnRequestReport, TestOptions, test_on_request};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;

use crate::exit::{Exit, Failure};
use crate::output::{Output, print_message};
use crate::render::ci::{CiAssertionKind, CiCase, CiReport, SourceLocation};
use crate::render::report::on_request::page;
use crate::render::text::on_request as words;
use crate::writer;

#[derive(Args)]
pub struct OnRequestArguments {
    /// Run the command once, with only the failovers that it asks for at REBOUND_CONTROL
    #[arg(long = "on-request", conflicts_with_all = ["failover", "max_time", "duration", "resume", "shard", "programs", "accept", "since", "exit_zero_on_findings"])]
    pub is_on_request: bool,
}

pub fn run(
    options: &TestOptions,
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let report = test_on_request(options)?;
    add_cases(ci_report, &report);
    out.report(&report, |out| words::text(out, &report))?;
    if let Err(error) = writer::write_scenario(Path::new(&report.file), &report.scenario) {
        print_message(&format!("warning: {}", error.message));
    }
    let exit = report.verdict.into();
    ci_report.page = Some(Box::new(move || page(&report)));
    Ok(exit)
}

fn add_cases(ci_report: &mut CiReport, report: &OnRequestReport) {
    ci_report.series = format!("rebound test --on-request {}", report.mode.name());
    (ci_report.heading, ci_report.table) = (words::headline(report), words::table(report).cells());
    let case = |subject, test: Option<&str>, verdict: Verdict, found| CiCase {
        scenario: escape(test.unwrap_or(&report.program.command)),
        status: verdict.into(),
        found,
        details: vec![("replay", report.replay.clone())],
        ..CiCase::pending(
            subject,
            SourceLocation::of(&report.file),
            report.behaviour,
            format!("seed {}", report.seed),
        )
    };
    for row in &report.failovers {
        let mut case = case(
            CiAssertionKind::Survives(row.failover),
            row.test.as_deref(),
            row.result.verdict(),
            words::outcome(row),
        );
        case.details
            .splice(..0, words::diagnosis(row).map(|it| ("why", it)));
        ci_report.cases.push(case);
    }
    let own = report.remarks.iter().map(|it| it.result).max();
    let verdict = own.map_or(Verdict::Clean, |it| it.verdict());
    ci_report.cases.push(case(
        CiAssertionKind::Survives("the whole run"),
        None,
        verdict,
        words::notes(report).join(" "),
    ));
}
