//! Screens changes against one harm, in a cheap form of its worst run.

use rebound_advice::rule::{ChangeAssessment, ChangeEffect, HarmAmounts, HarmKind};
use rebound_batch::Error;
use rebound_sim::results::Owner;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::measure::Trial;

use super::AdviceTarget;
use super::change::figures;
use super::runs::{AdviceRuns, ScreeningCase};
use crate::settings::FIRST_SEED;
use rebound_advice::change::Change;

/// The worst run of a harm, under a light load.
pub(crate) struct HarmScreening<'a> {
    runs: &'a AdviceRuns<'a>,
    target: AdviceTarget<'a>,
    case: ScreeningCase,
    unchanged: Trial,
    before: FailoverFigures,
}

impl<'a> HarmScreening<'a> {
    /// Returns `None` if the model cannot run the drill.
    pub(super) fn new(
        runs: &'a AdviceRuns<'a>,
        target: AdviceTarget<'a>,
    ) -> Result<Option<Self>, Error> {
        // The first of the bad runs is the most likely to have been screened already.
        let mut sampled = target.row.sample.runs.iter();
        let Some(bad) = sampled.find(|run| !target.kind.is_cured(target.harm, &run.harm)) else {
            return Ok(None);
        };
        let case = ScreeningCase {
            drill: target.row.failover,
            position: bad.position,
            seed_offset: bad.seed - FIRST_SEED,
            extreme: None,
        };
        // A light trial is the drill on the model, with one slow client in each group.
        let Some(unchanged) = runs.light_trial(&case, &[]) else {
            return Ok(None);
        };

        // A light load loses another number of writes. If it loses none, only the full drill can decide.
        let mut before = target.harm.clone();
        if let Some(light) = runs.screen(&unchanged, case.seed_offset)?
            && HarmKind::Loss.shows_in(&light)
        {
            before.harm.lost_writes = light.harm.lost_writes;
        }

        Ok(Some(HarmScreening {
            runs,
            target,
            case,
            unchanged,
            before,
        }))
    }

    /// Returns whether `change` alters the light run. One that the deployment has does not.
    pub(crate) fn is_altered_by(&self, change: &Change) -> bool {
        let changed = self
            .runs
            .light_trial(&self.case, std::slice::from_ref(change));
        changed.is_some_and(|trial| trial.plan.hash != self.unchanged.plan.hash)
    }

    /// Assesses `changes` in the light run. Returns `None` if it cannot run or does not finish.
    pub(crate) fn screen(&self, changes: &[Change]) -> Result<Option<ChangeAssessment>, Error> {
        // A change that causes a warning is a mistake, unless a further one removes the warning.
        if self.runs.cause_warning(self.case.drill, changes) {
            return Ok(Some(ChangeAssessment::NO_GAIN));
        }
        let Some(trial) = self.runs.light_trial(&self.case, changes) else {
            return Ok(None);
        };

        let harm = self.runs.screen(&trial, self.case.seed_offset)?;
        Ok(harm.map(|harm| self.target.assess(changes, &self.before, &harm)))
    }
}

impl AdviceTarget<'_> {
    /// Returns the effect of `changes` with which the drill has the answer `after`.
    pub(super) fn effect_of(self, changes: &[Change], after: &FailoverFigures) -> ChangeEffect {
        self.assess(changes, self.harm, after).effect
    }

    /// Applies the rule to the figures of the drill without and with `changes`.
    pub(super) fn assess(
        self,
        changes: &[Change],
        before: &FailoverFigures,
        after: &FailoverFigures,
    ) -> ChangeAssessment {
        let figures = figures(changes, before, after);
        let of_whole = figures.assess(self.kind.amounts(before, after));

        // A recipe is measured against the client's own part of an outage, if that is the larger one.
        let avoidable_ns = before
            .harm
            .outage_ns
            .saturating_sub(self.row.causes.imposed_outage_ns);
        if changes.iter().all(|change| change.recipe.is_some())
            && let Some(outage) = self.outage_of_client()
            && outage.owned_ns(Owner::Client) > avoidable_ns / 2
        {
            let part_ns = outage.owned_ns(Owner::Client);
            let amounts = HarmAmounts::of_client(before.outage(), after.outage(), part_ns);
            let of_part = figures.assess(amounts);
            if of_part.effect > of_whole.effect {
                return of_part;
            }
        }
        of_whole
    }
}
