//! The output of a finished test, shared by `test` and `merge`.

use std::path::PathBuf;

use rebound_batch::files;
use rebound_cli::commands::replay_files;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::{Output, ReportView, print_message, print_warning};
use rebound_cli::render::ci::{CiAssertionKind, CiCase, CiCaseStatus, CiReport, SourceLocation};
use rebound_cli::render::report::page;
use rebound_cli::writer::{self, OutputKind};
use rebound_real_jobs::program_test::{FailoverResult, TestReport, TestedProgram};
use rebound_sim::results::Verdict;
use rebound_trial::judge::{Tolerance, verdict};

use super::KnownFailures;
use crate::documents::RealDocument;
use crate::render::text::suite::{self, ExplanationDetail};
use crate::render::text::suite_terminal::{self, NextSteps};
use crate::saved_runs;

/// The folder of the saved results, beside the scenarios.
const RESULTS_FOLDER: &str = "results";

/// Prints a report, saves the scenarios that its commands name, and adds its cases to `ci_report`.
pub fn print(
    mut report: TestReport,
    known: &KnownFailures<'_>,
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let exit = known.apply(&mut report);
    let report = &report;
    if out.json_wanted() || out.quiet() {
        suite::reuse_notes(report).for_each(|note| print_message(&note));
    }
    add_cases(ci_report, report);
    let document = RealDocument::of_test(report);
    ci_report.page = Some(Box::new(move || page(&document, &[])));

    let baseline = if exit == Exit::Flagged {
        known.baseline_offer(report)
    } else {
        None
    };
    let next = NextSteps {
        baseline,
        saved_result: save_result(report),
    };
    out.report(report, |out| {
        suite_terminal::document(out.view(), report, &next).text(out.view())
    })?;
    save_scenarios(report);
    record_runs(report);
    Ok(exit)
}

/// Saves the result for `rebound report`, and returns its path. It replaces that of the same programs
/// and deployment. A failure is only a warning, so that the verdict stands.
fn save_result(report: &TestReport) -> Option<PathBuf> {
    let folder = report.programs.first()?.folder()?.join(RESULTS_FOLDER);
    let path = folder.join(report.file_name());

    let saved = files::prepare_folder(&folder)
        .map_err(Failure::from)
        .and_then(|()| writer::write_json(&path, OutputKind::Report, report));
    match saved {
        Ok(()) => Some(writer::written_path(&path)),
        Err(failure) => {
            print_warning(&format!("{}; the result is not saved", failure.message));
            None
        }
    }
}

fn save_scenarios(report: &TestReport) {
    let mut scenarios = Vec::new();
    for (program, result) in report.results() {
        let file = program.file_without_finding(result);
        scenarios.extend(file.zip(result.scenario.as_ref()));
        for finding in result.findings() {
            scenarios.push((finding.file.clone(), &finding.scenario));
        }
    }
    replay_files::save_or_warn(
        scenarios
            .iter()
            .map(|(file, scenario)| (&**file, *scenario)),
    );
}

fn record_runs(report: &TestReport) {
    for (program, result) in report.results() {
        let file = program.file_without_finding(result);
        let of_findings = result
            .findings()
            .filter_map(|finding| Some((finding.file.as_str(), finding.trace.as_ref()?)));
        saved_runs::record_runs(of_findings.chain(file.as_deref().zip(result.trace.as_ref())));
    }
}

fn add_cases(ci_report: &mut CiReport, report: &TestReport) {
    ci_report.series = format!("rebound test {}", report.deployment());
    ci_report.heading = suite::verdict_line(report).plain();
    ci_report.document = crate::render::report::suite::body(ReportView::SUMMARY, report);

    for program in &report.programs {
        let rows = suite::program_table(report, program, ExplanationDetail::Full).rows;
        for (result, row) in program.failovers.iter().zip(&rows) {
            let case = case(report, program, result, &ci_report.default_location);
            ci_report.cases.push(case.with_row(row));
        }
    }

    ci_report.recipes = report.recipes().into_iter().cloned().collect();
}

fn case(
    report: &TestReport,
    program: &TestedProgram,
    result: &FailoverResult,
    default_location: &SourceLocation,
) -> CiCase {
    let place = match result.findings().next() {
        Some(finding) => SourceLocation::of(&finding.file),
        None => default_location.clone(),
    };
    let of_row = verdict(result.objections(), Tolerance::Known);
    CiCase {
        scenario: format!("{} ({})", program.name, report.deployment()),
        status: match (of_row, report.verdict) {
            (Verdict::Inconclusive, Verdict::Clean) => CiCaseStatus::NotJudged,
            (verdict, _) => verdict.into(),
        },
        course: result.changes.iter().map(|change| change.status).min(),
        ..CiCase::pending(
            CiAssertionKind::Survives(result.failover.name()),
            place,
            &report.version,
            format!("seed {}", report.seed),
        )
    }
}
