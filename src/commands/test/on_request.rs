//! `rebound test --on-request`: runs a test suite that asks for its own failovers.

use clap::Args;
use rebound_batch::suite::{OnRequestReport, TestOptions, test_on_request};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;

use crate::commands::replay_files;
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::ci::{CiAssertionKind, CiCase, CiReport, SourceLocation, markdown, trial};
use crate::render::report::on_request::page;
use crate::render::text::on_request as words;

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
    replay_files::save_or_warn([(report.file.as_str(), &report.scenario)]);
    let exit = report.verdict.into();
    ci_report.page = Some(Box::new(move || page(&report)));
    Ok(exit)
}

fn add_cases(ci_report: &mut CiReport, report: &OnRequestReport) {
    ci_report.series = format!("rebound test --on-request {}", report.deployment());
    ci_report.heading = words::headline(report);

    let table = words::table(report, false);
    let notes = words::notes(report);
    ci_report.table = table.cells();
    ci_report.explanations = trial::explanations(&table.rows);
    if !notes.is_empty() {
        let replay = markdown::code_block(std::slice::from_ref(&report.replay));
        ci_report.explanations +=
            &format!("{}\n{replay}", trial::list("The whole run", notes.clone()));
    }

    let case = |failover, test: Option<&str>, verdict: Verdict| CiCase {
        scenario: escape(test.unwrap_or(&report.program.command)),
        status: verdict.into(),
        ..CiCase::pending(
            CiAssertionKind::Survives(failover),
            SourceLocation::of(&report.file),
            report.behaviour,
            format!("seed {}", report.seed),
        )
    };
    for (result, row) in report.failovers.iter().zip(&table.rows) {
        let case = case(
            result.failover,
            result.test.as_deref(),
            result.result.verdict(),
        );
        ci_report.cases.push(case.with_row(row));
    }

    let own = report.remarks.iter().map(|remark| remark.result).max();
    let verdict = own.map_or(Verdict::Clean, |result| result.verdict());
    ci_report.cases.push(CiCase {
        found: notes.join(" "),
        details: vec![(CiCase::REPLAY, report.replay.clone())],
        ..case("the whole run", None, verdict)
    });
}
