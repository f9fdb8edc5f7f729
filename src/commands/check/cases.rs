//! What was judged, as the formats of build servers want it.

use std::sync::Arc;

use rebound_batch::Error;
use rebound_batch::check::{CheckError, Item, Judged, What};
use rebound_sim::results::{CheckId, CheckOutcome};
use rebound_sim::scenario::ExpectedVerdict;

use crate::render::ci::{Case, Checked, Ending, Place, Shown, Subject};

/// Adds what keeps things from being checked: mistakes in files, each with its place, and items
/// that could not be judged, with what was judged beside them.
pub fn add_broken(checked: &mut Checked, error: &CheckError) {
    let mistakes = error.mistakes.iter().map(|mistake| {
        let place = Place::from(&mistake.location);
        Case::broken(Subject::File, place, mistake.message.clone())
    });
    checked.cases.extend(mistakes);
    let items = error.items.iter().map(|(item, judged)| match judged {
        Ok(judged) => case(item, judged),
        Err(error) => broken(item, error),
    });
    checked.cases.extend(items);
}

/// Adds what was judged.
pub fn add(checked: &mut Checked, items: &[(Item, Judged)]) {
    let cases = items.iter().map(|(item, judged)| case(item, judged));
    checked.cases.extend(cases);
}

fn broken(item: &Item, error: &Error) -> Case {
    Case {
        ending: Ending::Broken,
        found: error.to_string(),
        ..blank(item)
    }
}

fn case(item: &Item, judged: &Judged) -> Case {
    let found = &judged.item;
    let differs = matches!(found.outcome, CheckOutcome::Drifted | CheckOutcome::Failed);
    Case {
        ending: match found.outcome {
            CheckOutcome::Passed => Ending::Passed,
            CheckOutcome::Drifted => Ending::Drifted,
            CheckOutcome::Failed => Ending::Failed,
            CheckOutcome::NotJudged => Ending::NotJudged,
        },
        expected: found.expected.clone(),
        found: found.found.clone(),
        shown_by: judged.seed.filter(|_| differs).map(|seed| Shown {
            seed,
            plan: Arc::clone(&item.plan),
            behaviour: item.behaviour,
            checks: unexpected(item),
        }),
        ..blank(item)
    }
}

/// The checks that are to find nothing, those first that are named.
fn unexpected(item: &Item) -> Vec<CheckId> {
    let expectation = match &item.what {
        What::Seed(_, regression) => {
            let is_new = |check: &CheckId| !regression.findings.contains(check);
            return CheckId::ALL.into_iter().filter(is_new).collect();
        }
        What::Expectation(place, _) => &item.plan.expect[*place],
    };
    let mut checks = expectation.never.clone();
    checks.extend(expectation.max_chain.map(|_| CheckId::Bounce));
    match expectation.verdict {
        ExpectedVerdict::Flagged => {}
        ExpectedVerdict::Clean | ExpectedVerdict::Share { .. } => checks.extend(CheckId::ALL),
    }
    checks
}

/// An item about which nothing is known yet.
fn blank(item: &Item) -> Case {
    let (subject, seeds) = match item.what {
        What::Seed(seed, _) => (Subject::Regression(seed), format!("seed {seed}")),
        What::Expectation(_, seeds) => (Subject::Expectation, format!("seeds 0..{seeds}")),
    };
    Case {
        scenario: Place::of(&item.plan.path).file,
        ..Case::pending(
            subject,
            Place::from(&item.location),
            item.behaviour.name,
            seeds,
        )
    }
}
