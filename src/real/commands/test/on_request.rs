//! `rebound test --on-request`: runs a test suite that asks for its own failovers.

use clap::Args;
use rebound_cli::commands::replay_files;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::{Output, ReportView, print_multiline};
use rebound_cli::render::ci::{CiAssertionKind, CiCase, CiReport, SourceLocation};
use rebound_cli::render::html::page;
use rebound_cli::render::text::programs;
use rebound_real_jobs::program_test::{OnRequestReport, TestOptions, test_on_request};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;
use rebound_trial::judge::{KeyStatement, TestAcceptance};

use super::runner::WrappedCommand;
use crate::render::text::on_request as words;

#[derive(Args)]
pub struct OnRequestArguments {
    /// Run the command once, with only the failovers that it asks for at REBOUND_CONTROL
    #[arg(long = "on-request", conflicts_with_all = ["failover", "max_time", "duration", "resume", "shard", "programs", "since", "exit_zero_on_findings"])]
    pub is_on_request: bool,
}

/// A test chooses its own failovers, so it has no use for a value that names one.
fn key_statements(accepted: &[TestAcceptance]) -> Result<Vec<KeyStatement>, Failure> {
    let statement = |value: &TestAcceptance| {
        value.keys().cloned().ok_or_else(|| {
            Failure::usage(format!(
                "--accept {value} cannot be used with --on-request: expected a check and a key, \
                 as in duplicate-write:visits:*"
            ))
        })
    };
    accepted.iter().map(statement).collect()
}

pub fn run(
    command: &WrappedCommand,
    options: &TestOptions,
    accepted: &[TestAcceptance],
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let mut report = test_on_request(options, &key_statements(accepted)?)?;
    if let Some(advice) = command.timeout_advice(&report.output) {
        report.program.warnings.insert(advice.to_owned());
    }

    // With `--transparent`, standard output belongs to the command. In an ordinary run it asked for
    // no failover, and its own exit code tells the whole result.
    let mut own_exit = None;
    if command.relay.is_transparent {
        out.use_standard_error();
        if report.is_ordinary_run {
            own_exit = command.relay.exit();
        }
    }

    // A runner wraps all test binaries of a project, and most have nothing to report.
    let is_report_wanted = out.json_wanted() || out.is_redirected() || out.verbose();
    if own_exit.is_none() || is_report_wanted {
        print(command, options, &mut report, out)?;
    } else if own_exit != Some(Exit::Clean) {
        // The simulation may be the reason for the failure.
        for warning in programs::warnings(std::slice::from_ref(&report.program)) {
            print_multiline(warning.trim());
        }
    }

    add_cases(ci_report, &report);
    let exit = own_exit.unwrap_or(report.verdict.into());
    ci_report.page = Some(Box::new(move || {
        page(
            "Failovers on request",
            words::document(ReportView::PAGE.brief(), &report),
        )
        .render()
    }));
    command.relay.check_delivery()?;
    Ok(exit)
}

/// Prints the report, and saves the files that its replay command needs.
fn print(
    command: &WrappedCommand,
    options: &TestOptions,
    report: &mut OnRequestReport,
    out: &mut Output,
) -> Result<(), Failure> {
    command.detach_replay(options, report);
    add_explanation(report, out);

    out.report(&*report, |out| {
        if command.relay.is_transparent {
            report.explanation.clone()
        } else {
            words::document(out.view(), report).text(out.view())
        }
    })?;
    replay_files::save_or_warn([(report.file.as_str(), &report.scenario)]);
    crate::saved_runs::record_runs([(report.file.as_str(), &report.trace)]);

    if report.verdict == Verdict::Clean {
        command.show_hidden_warnings(&words::warnings(report));
    }
    Ok(())
}

/// Renders the report without the program's output, which a test runner shows in its own way.
fn add_explanation(report: &mut OnRequestReport, out: &Output) {
    let output = std::mem::take(&mut report.output);
    report.explanation = words::document(out.view(), report).text(out.view());
    report.output = output;
}

fn add_cases(ci_report: &mut CiReport, report: &OnRequestReport) {
    ci_report.series = format!("rebound test --on-request {}", report.deployment());
    ci_report.heading = words::headline(report);

    let table = words::table(report, false);
    let notes = words::notes(report);
    ci_report.recipes.clone_from(&report.recipes);
    ci_report.document = words::body(ReportView::SUMMARY.brief(), report);

    let case = |failover, test: Option<&str>, verdict: Verdict| CiCase {
        scenario: escape(test.unwrap_or(&report.program.command)),
        status: verdict.into(),
        ..CiCase::pending(
            CiAssertionKind::Survives(failover),
            SourceLocation::of(&report.file),
            report.version,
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

    let run_result = report.remarks.iter().map(|remark| remark.result).max();
    let verdict = run_result.map_or(Verdict::Clean, |result| result.verdict());
    ci_report.cases.push(CiCase {
        found: notes.join(" "),
        details: vec![(CiCase::REPLAY, report.replay.clone())],
        ..case("the whole run", None, verdict)
    });
}
