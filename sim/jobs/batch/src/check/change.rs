//! The difference between a kept seed's result and its entry, which `check --keep` would record.

use std::cmp::Ordering;

use rebound_sim::results::{CheckId, CheckOutcome, RunReport};

use super::baseline::{BaselineComparison, KeptHarmChange};
use super::file::RegressionEntry;
use super::tasks::RegressionTask;
use rebound_trial::paired::{is_conclusive, rules_out};

/// The change of a kept seed that does not have its recorded result. Each list has the names of
/// checks, or of an audit's symptom.
#[derive(Clone, Debug, Default)]
pub struct KeptSeedChange {
    /// The kept findings that no run has, although each could have shown them.
    pub gone: Vec<String>,
    /// The kept findings that the seed's run lacks, but that are not ruled out.
    pub unconfirmed: Vec<String>,
    /// The findings that were not kept.
    pub new: Vec<String>,
    /// True if the seed does not fail, although its run differs from the kept one.
    pub has_drifted: bool,
    /// The clear differences from the stored harm.
    pub harm: Vec<KeptHarmChange>,
    /// True if the item's result remarks on its harm, on its findings or on other seeds.
    pub has_remarks: bool,
    /// True if further runs confirm more harm, or another cause or owner.
    pub has_regressed: bool,
    /// True if the scenario no longer tests a part that the entry has recorded.
    pub has_lost_coverage: bool,
    /// True if the seed was kept under another model version, which may explain the change.
    pub is_of_other_model: bool,
    /// True if real servers or programs take part in the run.
    pub has_real_software: bool,
    /// The shell words that name the run: its scenario, programs, seed and version.
    pub arguments: String,
}

impl KeptSeedChange {
    /// Returns a change of `entry` with no differences yet.
    pub fn of_entry(task: &RegressionTask, entry: &RegressionEntry) -> KeptSeedChange {
        KeptSeedChange {
            is_of_other_model: entry.other_model_error().is_some(),
            has_real_software: entry.has_real_software(),
            arguments: format!(
                "{} --seed {} {}",
                task.plan.arguments(),
                entry.seed,
                task.version.options()
            ),
            ..KeptSeedChange::default()
        }
    }

    /// Compares `entry` with `found`, the entry that expects the first of `runs`. The others are
    /// further attempts to reproduce the kept findings.
    pub(super) fn of_runs(
        task: &RegressionTask,
        entry: &RegressionEntry,
        found: &RegressionEntry,
        runs: &[&RunReport],
        outcome: CheckOutcome,
    ) -> KeptSeedChange {
        let mut change = KeptSeedChange::of_entry(task, entry);
        change.has_drifted = matches!(outcome, CheckOutcome::Drifted | CheckOutcome::Passed);

        for &check in &entry.findings {
            if check.is_inconclusive() || found.findings.contains(&check) {
                continue;
            }
            // A failed step or a check that is off also removes a finding, and fixes nothing.
            // A seed that does not fail has lost its finding only to another seed.
            let is_ruled_out = runs.iter().all(|run| rules_out(check, &task.plan, run));
            if outcome == CheckOutcome::Failed && is_ruled_out {
                change.gone.push(check.name().to_owned());
            } else {
                change.unconfirmed.push(check.name().to_owned());
            }
        }

        // An entry that names no crash site expects any.
        let has_new_crash = !entry.crashes.is_empty() && !found.crashes.is_subset(&entry.crashes);
        for &check in &found.findings {
            let is_new_crash = check == CheckId::ServerCrash && has_new_crash;
            if is_new_crash || !entry.findings.contains(&check) {
                change.new.push(check.name().to_owned());
            }
        }

        if let (Some(kept), Some(now)) = (&entry.symptom, &found.symptom) {
            let name = kept.name.clone();
            match now.compare_figure(kept) {
                Some(Ordering::Less) if runs.iter().all(|run| is_conclusive(run)) => {
                    change.gone.push(name);
                }
                Some(Ordering::Less) => change.unconfirmed.push(name),
                Some(Ordering::Greater) => change.new.push(name),
                Some(Ordering::Equal) | None => {}
            }
        }
        change
    }

    /// Adds the differences in harm and in the identities of findings.
    pub fn with(mut self, comparison: BaselineComparison) -> KeptSeedChange {
        self.has_remarks = !comparison.remarks.is_empty();
        self.has_regressed = comparison.has_regressed;
        self.harm = comparison.harm;

        self.has_lost_coverage = !comparison.untested.is_empty();
        if self.has_lost_coverage {
            self.unconfirmed.append(&mut self.gone);
        }
        self
    }

    /// Returns whether recording the change hides nothing: it expects neither a new finding nor more
    /// harm, and forgets no finding that may still be there.
    pub fn is_safe_to_keep(&self) -> bool {
        let is_explained = self.has_drifted || !self.gone.is_empty();
        is_explained && !self.has_regressed && self.new.is_empty() && self.unconfirmed.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_drift_or_a_finding_that_is_gone_is_safe_to_keep() {
        let names = |text: &str| text.split_whitespace().map(str::to_owned).collect();
        for (gone, unconfirmed, new, has_drifted, is_safe) in [
            ("bounce", "", "", false, true),
            ("", "", "", true, true),
            ("", "", "", false, false),
            ("bounce", "", "lost-write", false, false),
            ("bounce", "lost-write", "", false, false),
        ] {
            let change = KeptSeedChange {
                gone: names(gone),
                unconfirmed: names(unconfirmed),
                new: names(new),
                has_drifted,
                ..KeptSeedChange::default()
            };
            assert_eq!(change.is_safe_to_keep(), is_safe, "{change:?}");
        }
    }
}
