//! The output of a finished test, shared by `test` and `merge`.

use std::path::Path;

use rebound_batch::suite::TestReport;
use rebound_sim::results::Verdict;

use super::KnownFailures;
use crate::exit::{Exit, Failure};
use crate::output::{Output, print_message};
use crate::render::ci::{CiAssertionKind, CiCase, CiCaseStatus, CiReport, SourceLocation};
use crate::render::report::{ReportDocument, page};
use crate::render::text::{failed_run::FailedRun, suite};
use crate::writer;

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
    let document = ReportDocument::Test(Box::new(report.clone()));
    ci_report.page = Some(Box::new(move || page(&document, &[])));
    out.report(report, |out| suite::text(out, report))?;
    for finding in report.results().flat_map(|(_, result)| result.findings()) {
        let file = Path::new(&finding.file);
        // The name has a hash of the contents, so an existing file has this scenario.
        if file.exists() {
            continue;
        }
        match writer::write_scenario(file, &finding.scenario) {
            // A test that passes needs no writable folder.
            Err(error) if exit == Exit::Clean => {
                print_message(&format!("warning: {}", error.message))
            }
            saved => saved?,
        }
    }
    Ok(exit)
}

fn add_cases(ci_report: &mut CiReport, report: &TestReport) {
    ci_report.series = format!("rebound test {}", report.mode.name());
    ci_report.heading = format!("{}: {}", suite::title(report), suite::headline(report));
    ci_report.table = suite::table(report);
    ci_report.figures = vec![("coverage", suite::notes(report).join(" "))];
    (ci_report.figures).extend(suite::legend(report).map(|line| ("note", line)));
    for (program, result) in report.results() {
        let finding = result.findings().next();
        let place = finding.map_or(ci_report.default_location.clone(), |finding| {
            SourceLocation::of(&finding.file)
        });
        let mut case = CiCase::pending(
            CiAssertionKind::Survives(result.failover.name()),
            place,
            &report.behaviour,
            format!("seed {}", report.seed),
        );
        case.scenario = format!("{} ({})", program.name, report.mode.name());
        case.status = match (result.verdict, report.verdict) {
            (Verdict::Inconclusive, Verdict::Clean) => CiCaseStatus::NotJudged,
            (verdict, _) => verdict.into(),
        };
        case.found = suite::outcome(result);
        case.course = result.changes.iter().map(|it| it.status).min();
        case.details = FailedRun::all(result)
            .iter()
            .flat_map(|run| run.facts(false))
            .collect();
        ci_report.cases.push(case);
    }
}
