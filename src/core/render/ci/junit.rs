//! JUnit XML, with a test suite for each scenario and a test case for each [`CiCase`].

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use rebound_recipes::RecipeExcerpt;
use rebound_sim::scenario::escape;

use super::report::{CiCase, CiCaseStatus, CiReport};
use crate::exit::Failure;
use crate::render::text::recipe;

/// Renders the XML document.
pub fn document(ci_report: &CiReport) -> Result<String, Failure> {
    let mut report = Report::new(ci_report.command);
    for (scenario, cases) in ci_report.by_scenario() {
        let mut suite = TestSuite::new(escape(scenario));
        suite.extra.insert("file".into(), escape(scenario).into());
        for case in cases {
            suite.add_test_case(test_case(case, &ci_report.recipes));
        }
        report.add_test_suite(suite);
    }
    let skipped = format!(" skipped=\"{}\"", report.skipped);
    let xml = report
        .to_string()
        .map_err(|error| Failure::usage(format!("cannot write JUnit XML: {error}")))?;
    // The JUnit schema allows `skipped` on a suite, but not on the root element.
    Ok(xml.replacen(&skipped, "", 1))
}

/// Converts a scenario path to a class name. CI systems treat the part before the last dot as a
/// package.
fn class_name(scenario: &str) -> String {
    let stem = scenario.strip_suffix(".json").unwrap_or(scenario);
    // A scenario outside the repository has an absolute path.
    let stem = stem.trim_start_matches('/');
    escape(&stem.replace('.', "-").replace('/', ".")).to_string()
}

fn test_case(case: &CiCase, recipes: &[RecipeExcerpt]) -> TestCase {
    let mut test = TestCase::new(escape(&case.name()), status(case));
    test.set_classname(class_name(&case.scenario));
    if is_gitlab() {
        test.extra
            .insert("file".into(), escape(&case.place.file).into());
    }

    // A failure has its details in its description.
    let mut output = Vec::new();
    let lacks_description = matches!(case.status, CiCaseStatus::Passed | CiCaseStatus::NotJudged);
    if lacks_description && !case.details.is_empty() {
        output = case.detail_lines();
    }

    // CI systems show each case alone, so each failure needs its own copy of the recipes.
    let has_remedy = case.details.iter().any(|(label, _)| *label == "remedy");
    if has_remedy || case.status == CiCaseStatus::Failed {
        for excerpt in recipes {
            if excerpt.helps {
                output.push(recipe::heading(excerpt));
                output.extend(recipe::notes(excerpt));
                output.extend(recipe::lines(excerpt));
            } else {
                output.extend(recipe::facts(excerpt));
            }
        }
    }

    if !output.is_empty() {
        test.set_system_out(output.join("\n"));
    }
    test
}

/// Returns whether this is a GitLab job. GitLab needs a `file` attribute on a case to link it, but
/// Jenkins' xUnit plugin rejects that attribute.
fn is_gitlab() -> bool {
    std::env::var_os("GITLAB_CI").is_some_and(|value| !value.is_empty())
}

fn status(case: &CiCase) -> TestCaseStatus {
    let kind = match case.status {
        CiCaseStatus::Passed => return TestCaseStatus::success(),
        CiCaseStatus::NotJudged | CiCaseStatus::Skipped => {
            let mut status = TestCaseStatus::skipped();
            status.set_message(case.message());
            return status;
        }
        CiCaseStatus::Failed | CiCaseStatus::Drifted => NonSuccessKind::Failure,
        CiCaseStatus::Inconclusive | CiCaseStatus::Broken => NonSuccessKind::Error,
    };
    let mut status = TestCaseStatus::non_success(kind);
    status
        .set_type(case.status.name())
        .set_message(case.message())
        .set_description(case.description());
    status
}
