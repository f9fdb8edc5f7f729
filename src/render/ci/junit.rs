//! JUnit XML: a suite for each scenario, a test case for each thing that was checked.

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use rebound_sim::scenario::plain;

use super::report::{CaseStatus, CiCase, CiReport};
use crate::exit::Failure;

/// The document.
///
/// # Errors
/// If it cannot be made, which would be a defect.
pub fn document(ci_report: &CiReport) -> Result<String, Failure> {
    let mut report = Report::new(ci_report.command);
    for suite in suites(ci_report) {
        report.add_test_suite(suite);
    }
    let skipped = format!(" skipped=\"{}\"", report.skipped);
    let xml = report
        .to_string()
        .map_err(|error| Failure::usage(format!("cannot write JUnit XML: {error}")))?;
    // The schema knows this attribute of suites, and not of the whole.
    Ok(xml.replacen(&skipped, "", 1))
}

/// The suites in the order in which their scenarios are first met.
fn suites(ci_report: &CiReport) -> Vec<TestSuite> {
    let mut suites: Vec<(&str, TestSuite)> = Vec::new();
    for case in &ci_report.cases {
        let index = suites.iter().position(|(name, _)| *name == case.scenario);
        let index = index.unwrap_or_else(|| {
            let mut suite = TestSuite::new(plain(&case.scenario));
            let file = plain(&case.scenario);
            suite.extra.insert("file".into(), file.into());
            suites.push((&case.scenario, suite));
            suites.len() - 1
        });
        suites[index].1.add_test_case(test_case(case));
    }
    suites.into_iter().map(|(_, suite)| suite).collect()
}

/// A scenario as build servers read a class: they take what is before the last dot for its package.
fn class_name(scenario: &str) -> String {
    let stem = scenario.strip_suffix(".json").unwrap_or(scenario);
    // One outside the repository has its whole path.
    let stem = stem.trim_start_matches('/');
    plain(&stem.replace('.', "-").replace('/', ".")).to_string()
}

fn test_case(case: &CiCase) -> TestCase {
    let mut test = TestCase::new(plain(&case.name()), status(case));
    test.set_classname(class_name(&case.scenario));
    if is_gitlab() {
        test.extra
            .insert("file".into(), plain(&case.place.file).into());
    }
    if case.status == CaseStatus::Passed && !case.details.is_empty() {
        test.set_system_out(case.detail_lines().join("\n"));
    }
    test
}

/// GitLab links a case to its file if the case itself names it, and Jenkins' xUnit plugin refuses a
/// document in which one does.
fn is_gitlab() -> bool {
    std::env::var_os("GITLAB_CI").is_some_and(|value| !value.is_empty())
}

fn status(case: &CiCase) -> TestCaseStatus {
    let kind = match case.status {
        CaseStatus::Passed => return TestCaseStatus::success(),
        CaseStatus::NotJudged => {
            let mut status = TestCaseStatus::skipped();
            status.set_message(case.message());
            return status;
        }
        CaseStatus::Failed | CaseStatus::Drifted => NonSuccessKind::Failure,
        CaseStatus::Inconclusive | CaseStatus::Broken => NonSuccessKind::Error,
    };
    let mut status = TestCaseStatus::non_success(kind);
    status
        .set_type(case.status.name())
        .set_message(case.message())
        .set_description(case.description());
    status
}
