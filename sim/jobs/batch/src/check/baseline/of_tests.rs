//! The comparison of a kept failover of `test` with the harm that its entry has stored.

use rebound_sim::harm_change::HarmChange;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::growth::{FURTHER_SEEDS, HarmChangeStatus, StoredHarm};

use super::{BaselineComparison, CONFIRMED, KeptHarmChange, UNCONFIRMED};
use crate::check::file::RegressionEntry;
use crate::check::tasks::RegressionTask;
use crate::program_test::KeptTest;

impl RegressionTask {
    /// Compares the `figures` of a row with those of its entry, as `test --since` does. Only a
    /// growth costs further runs.
    pub(in crate::check) fn compare_kept_test(
        &self,
        test: &KeptTest,
        entry: &RegressionEntry,
        figures: Option<&FailoverFigures>,
    ) -> BaselineComparison {
        let mut comparison = BaselineComparison::default();
        let Some((worst, figures)) = entry.test_harm.as_ref().zip(figures) else {
            return comparison;
        };
        let stored = StoredHarm { worst, seeds: 1 };
        let changes = stored.changes_in(figures);

        let mut by_seed = vec![Some(figures.clone())];
        if changes.iter().any(HarmChange::is_regression) {
            let further = 1..=FURTHER_SEEDS;
            by_seed.extend(further.map(|distance| test.figures_of_further_seed(distance)));
        }

        for change in changes {
            let status = stored.weigh(change, &by_seed).status;
            let meaning = match status {
                HarmChangeStatus::Regressed => CONFIRMED,
                HarmChangeStatus::Unconfirmed | HarmChangeStatus::Chance => UNCONFIRMED,
                HarmChangeStatus::Improved => "That is an improvement.",
            };
            let is_confirmed = status == HarmChangeStatus::Regressed;

            comparison.has_regressed |= is_confirmed;
            comparison.remarks.push(format!("{change} {meaning}"));
            comparison.harm.push(KeptHarmChange {
                scenario: self.plan.path.clone(),
                version: self.version.name.to_owned(),
                seed: entry.seed.clone(),
                change,
                is_confirmed,
            });
        }
        comparison
    }
}
