//! Converts the results of `rebound check` to CI test cases, one per regression or expectation.

use std::sync::Arc;

use rebound_batch::check::{
    KeptSeedChange, KeptVersionWarning, RegressionCheckError, RegressionTask, RegressionTaskKind,
    RegressionTaskResult, SkippedFile,
};
use rebound_sim::results::{CheckId, CheckOutcome};
use rebound_sim::scenario::ExpectedVerdict;

use crate::render::ci::{
    CiAssertionKind, CiCase, CiCaseStatus, CiReport, Reproducer, SourceLocation,
};

const STILL_FLAGGED: &str = "still flagged, as recorded";

/// Adds the cases of a check that failed with `error`: invalid files, items that could not run, and
/// the items that did.
pub fn add_broken(ci_report: &mut CiReport, error: &RegressionCheckError) {
    let mistakes = error.mistakes.iter().map(|mistake| {
        let index = SourceLocation::from(&mistake.location);
        CiCase::broken(CiAssertionKind::File, index, mistake.message.clone())
    });
    ci_report.cases.extend(mistakes);
    let items = error.items.iter().map(|(item, judged)| match judged {
        Ok(judged) => to_ci_case(item, judged),
        Err(error) => CiCase {
            status: CiCaseStatus::Broken,
            found: error.to_string(),
            ..pending_case(item)
        },
    });
    ci_report.cases.extend(items);
}

/// Adds a case for each item, with the caveats that "passed" would hide.
pub fn add(
    ci_report: &mut CiReport,
    items: &[(RegressionTask, RegressionTaskResult)],
    changes: &[Option<KeptSeedChange>],
    warnings: &[KeptVersionWarning],
) {
    for (index, (item, judged)) in items.iter().enumerate() {
        let mut case = to_ci_case(item, judged);

        let change = changes.get(index).and_then(Option::as_ref);
        if change.is_some_and(|it| it.has_remarks) && case.status == CiCaseStatus::Passed {
            case.details.push(("result", case.found.clone()));
        }

        if judged.is_still_flagged() {
            case.details.push((STILL_FLAGGED, case.found.clone()));
        }

        let own_warning = warnings.iter().find(|warning| {
            warning.scenario == item.plan.path
                && warning.version == item.version.name
                && warning.seed == judged.item.seeds
        });
        if let Some(warning) = own_warning {
            case.details.push(("warning", warning.to_string()));
        }

        for caveat in &judged.item.caveats {
            case.details.push(("warning", caveat.clone()));
        }

        ci_report.cases.push(case);
    }
    ci_report
        .warnings
        .extend(warnings.iter().map(ToString::to_string));
}

/// Adds a case for each file of which nothing was checked.
pub fn add_skipped(ci_report: &mut CiReport, files: &[SkippedFile]) {
    let cases = files.iter().map(|skipped| {
        let place = SourceLocation::of(&skipped.file);
        CiCase {
            status: CiCaseStatus::Skipped,
            ..CiCase::broken(CiAssertionKind::Expectation, place, skipped.reason.clone())
        }
    });
    ci_report.cases.extend(cases);
}

fn to_ci_case(item: &RegressionTask, judged: &RegressionTaskResult) -> CiCase {
    let found = &judged.item;
    let differs = matches!(found.outcome, CheckOutcome::Drifted | CheckOutcome::Failed);
    let reproducer = match judged.seed {
        Some(seed) if differs => Some(Reproducer {
            seed,
            plan: Arc::clone(&item.plan),
            version: item.version,
            checks: forbidden_checks(item),
        }),
        _ => None,
    };

    CiCase {
        status: match found.outcome {
            CheckOutcome::Passed => CiCaseStatus::Passed,
            CheckOutcome::Drifted => CiCaseStatus::Drifted,
            CheckOutcome::Failed => CiCaseStatus::Failed,
            // A regression seed is untested if its run proves nothing, as when no fault fired.
            CheckOutcome::NotJudged if judged.is_untested() => CiCaseStatus::Inconclusive,
            CheckOutcome::NotJudged => CiCaseStatus::NotJudged,
        },
        expected: found.expected.clone(),
        found: found.found.clone(),
        details: kept_test_details(item, judged),
        reproducer,
        ..pending_case(item)
    }
}

/// A kept test has no single run that a reproducer could explain, and it can pass with harm.
fn kept_test_details(
    item: &RegressionTask,
    judged: &RegressionTaskResult,
) -> Vec<(&'static str, String)> {
    let is_kept_test = matches!(item.what, RegressionTaskKind::Seed(..))
        && judged.seed.is_none()
        && judged.run.is_none();
    let mut details = Vec::new();
    if is_kept_test && judged.item.outcome == CheckOutcome::Passed {
        details.push(("result", judged.item.found.clone()));
    }
    if is_kept_test && let Some(replay) = &judged.item.replay {
        details.push((CiCase::REPLAY, replay.clone()));
    }
    details
}

/// Returns the checks that must have no finding, with the explicitly named ones first.
fn forbidden_checks(item: &RegressionTask) -> Vec<CheckId> {
    let expectation = match &item.what {
        RegressionTaskKind::Seed(_, expected) => {
            let is_new = |check: &CheckId| !expected.contains(check);
            return CheckId::ALL.into_iter().filter(is_new).collect();
        }
        RegressionTaskKind::Expectation(index, _) => &item.plan.expect[*index],
    };
    let mut checks = expectation.never.clone();
    checks.extend(expectation.max_chain.map(|_| CheckId::Bounce));
    match expectation.verdict {
        ExpectedVerdict::Flagged => {}
        ExpectedVerdict::Clean | ExpectedVerdict::Share { .. } => checks.extend(CheckId::ALL),
    }
    checks
}

/// Returns the item's case without a result.
fn pending_case(item: &RegressionTask) -> CiCase {
    let (subject, seeds) = match item.what {
        RegressionTaskKind::Seed(seed, _) => {
            (CiAssertionKind::Regression(seed), format!("seed {seed}"))
        }
        RegressionTaskKind::Expectation(_, seeds) => {
            (CiAssertionKind::Expectation, format!("seeds 0..{seeds}"))
        }
    };
    CiCase {
        scenario: SourceLocation::of(&item.plan.path).file,
        ..CiCase::pending(
            subject,
            SourceLocation::from(&item.location),
            item.version.name,
            seeds,
        )
    }
}
