//! The harm of a retested seed, compared with the harm that it was kept with.
//!
//! A patch can silence a check by doing something worse, as when a client sleeps instead of
//! following a redirect. Its finding is then replaced, and not gone.

use rebound_sim::results::{CheckId, Harm, RunHarm};
use rebound_trial::comparison::replacement;

use super::evidence::{FindingFate, RetestEvidence, RetestWitness};
use super::target::SeedRetest;
use crate::check::baseline::KeptBaseline;
use crate::check::file::RegressionEntry;
use crate::error::Error;

impl SeedRetest<'_> {
    /// Adds the changes of harm in the seed's run, and fails the retest for one that outweighs a
    /// kept finding.
    ///
    /// # Errors
    /// If the model panics.
    pub(super) fn judge_harm(
        &self,
        harm: &RunHarm,
        evidence: &mut RetestEvidence,
    ) -> Result<(), Error> {
        let entry = self.entry_with_harm()?;
        let Some(baseline) = KeptBaseline::of(&self.task, &entry, self.seed) else {
            let reason = "the entry has no harm to compare with, so keep it again";
            evidence.doubt.get_or_insert(reason.to_owned());
            return Ok(());
        };
        evidence.harm_changes = baseline.changes_in(harm);

        let is_outweighed = |harm| replacement(&evidence.harm_changes, harm).is_some();
        let harm_of = |check: CheckId| check.description().harm;
        for check in self.kept_checks() {
            if let Some(fate @ FindingFate::Gone) = evidence.fates.get_mut(check.name())
                && is_outweighed(harm_of(check))
            {
                *fate = FindingFate::Replaced;
            }
        }

        let least = self.kept_checks().map(harm_of).max();
        if is_outweighed(least.unwrap_or(Harm::Unnoticed)) {
            evidence.witness = Some(RetestWitness::Seed(self.seed));
        }
        Ok(())
    }

    /// Returns the entry. If it lacks the harm, the model measures that under the kept version.
    fn entry_with_harm(&self) -> Result<RegressionEntry, Error> {
        let has_harm = KeptBaseline::of(&self.task, self.entry, self.seed).is_some();
        if has_harm || self.entry.has_real_software() {
            return Ok(self.entry.clone());
        }

        let run = self.kept.measure(self.seed, None)?;
        let mut entry = self.entry.kept_with_harm(&self.kept.plan, &run);
        entry.further_runs = Some(self.kept.measure_further_runs(
            self.seed,
            &entry,
            run.effective_events(),
        ));
        Ok(entry)
    }
}
