//! The comparison of a kept failover of `test` with the result and the harm that its entry has stored.

use rebound_batch::check::{
    BaselineComparison, CONFIRMED, KeptHarmChange, RegressionEntry, RegressionTask, UNCONFIRMED,
};
use rebound_trial::growth::{HarmChangeStatus, StoredHarm};
use rebound_trial::judge::Objection;

use super::result::worse_in;
use crate::program_test::{FailoverResult, KeptTest};

fn meaning(status: HarmChangeStatus) -> &'static str {
    match status {
        HarmChangeStatus::Regressed => CONFIRMED,
        HarmChangeStatus::Unconfirmed | HarmChangeStatus::Chance => UNCONFIRMED,
        HarmChangeStatus::Improved => "That is an improvement.",
    }
}

/// Compares a `row` with its entry, as `test --since` does, and returns the objections to it too.
/// Only a growth or a new failure costs further runs.
pub(super) fn compare_with_entry(
    test: &KeptTest,
    task: &RegressionTask,
    entry: &RegressionEntry,
    row: &FailoverResult,
) -> (BaselineComparison, Vec<Objection>) {
    let expected = entry.expected_test_result();
    let worse_failures = worse_in(&expected, row);

    let stored = entry.test_harm.as_ref().map(|worst| StoredHarm {
        worst,
        seeds: 1,
        has_other_traffic: true,
    });
    let harm_changes = |further: &[FailoverResult]| {
        let changes = stored.map(|stored| row.harm_changes_since(stored, further));
        changes.unwrap_or_default()
    };

    let has_grown = harm_changes(&[])
        .iter()
        .any(|harm| harm.change.is_regression());
    let mut further = Vec::new();
    if has_grown || !worse_failures.is_empty() {
        further = test.rows_of_further_seeds();
    }

    let mut comparison = BaselineComparison::default();
    let mut objections = Vec::new();
    for failure in worse_failures {
        let growth = failure.weigh(&further);
        objections.push(growth.objection());
        comparison
            .remarks
            .push(format!("{growth} {}", meaning(growth.status)));
    }
    for harm in harm_changes(&further) {
        objections.extend(Objection::of_change(harm.status));
        comparison
            .remarks
            .push(format!("{} {}", harm.change, meaning(harm.status)));
        comparison.harm.push(KeptHarmChange {
            scenario: task.plan.path.clone(),
            version: task.version.name.to_owned(),
            seed: entry.seed.clone(),
            change: harm.change,
            is_confirmed: harm.status == HarmChangeStatus::Regressed,
        });
    }

    comparison.has_regressed = objections.contains(&Objection::NewFailure);
    (comparison, objections)
}
