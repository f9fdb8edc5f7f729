//! Screens changes against one harm, in a cheap form of its worst run.

use rebound_batch::Error;
use rebound_batch::advice::rule::{ChangeAssessment, ChangeEffect, HarmAmounts, HarmKind};
use rebound_batch::advice::server::{HarmSymptoms, ServerChange, SettingChange};
use rebound_sim::results::{Cause, CheckId, Owner};
use rebound_trial::figures::FailoverFigures;
use rebound_trial::measure::Trial;

use super::change::DrillChange;
use super::runs::{AdviceRuns, ScreeningCase};
use super::{AdviceTarget, client};
use crate::cause::RiskCause;
use crate::harm::DrillHarm;
use crate::settings::FIRST_SEED;

/// The worst run of a harm, under a light load.
pub struct HarmScreening<'a> {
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
        let Some(bad) = sampled.find(|run| {
            !target
                .kind
                .is_cured(target.harm.measured, run.harm.measured)
        }) else {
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
        let mut before = target.harm.measured;
        if let Some(light) = runs.screen(&unchanged, case.seed_offset)?
            && HarmKind::Loss.shows_in(light.measured)
        {
            before.lost_writes = light.measured.lost_writes;
        }

        Ok(Some(HarmScreening {
            runs,
            target,
            case,
            unchanged,
            before,
        }))
    }

    /// Returns the changes on the servers' side that act on a cause of the harm in `drill`.
    pub fn server_changes(&self, drill: &Trial) -> Vec<DrillChange> {
        let symptoms = symptoms(self.target);
        let alters_drill = |change: &DrillChange| {
            let changed = self
                .runs
                .light_trial(&self.case, std::slice::from_ref(change));
            changed.is_some_and(|trial| trial.plan.hash != self.unchanged.plan.hash)
        };

        // A cluster's primary that is cut off takes writes for the node timeout.
        let limits_loss = |change: &ServerChange| {
            let is_timeout = matches!(
                change,
                ServerChange::Setting(SettingChange::NodeTimeout { .. })
            );
            is_timeout && symptoms.loses_in_failover && !change.risks_data()
        };

        // The deployment's version decides, even if another one stands in for it.
        ServerChange::applicable(&drill.plan, drill.plan.behaviour)
            .into_iter()
            .filter(|change| change.suits_deployments())
            .filter(|change| change.addresses(&symptoms) || limits_loss(change))
            .map(DrillChange::Server)
            .filter(alters_drill)
            .collect()
    }

    /// Assesses `changes` in the light run. Returns `None` if it cannot run or does not finish.
    pub fn screen(&self, changes: &[DrillChange]) -> Result<Option<ChangeAssessment>, Error> {
        // A change that causes a warning is a mistake, unless a further one removes the warning.
        if self.runs.cause_warning(self.case.drill, changes) {
            return Ok(Some(ChangeAssessment::NO_GAIN));
        }
        let Some(trial) = self.runs.light_trial(&self.case, changes) else {
            return Ok(None);
        };

        let harm = self.runs.screen(&trial, self.case.seed_offset)?;
        Ok(harm.map(|harm| self.target.assess(changes, self.before, harm.measured)))
    }
}

impl AdviceTarget<'_> {
    pub(super) fn is_due_to_repetition(self) -> bool {
        self.kind == HarmKind::Loss
            && matches!(
                self.row.causes.loss,
                Some(RiskCause::RepeatedFailovers { .. })
            )
    }

    /// Returns the effect of `changes` with which the drill has the answer `after`.
    pub(super) fn effect_of(self, changes: &[DrillChange], after: DrillHarm) -> ChangeEffect {
        self.assess(changes, self.harm.measured, after.measured)
            .effect
    }

    /// Applies the rule to the figures of the drill without and with `changes`.
    pub(super) fn assess(
        self,
        changes: &[DrillChange],
        before: FailoverFigures,
        after: FailoverFigures,
    ) -> ChangeAssessment {
        let figures = DrillChange::figures(changes, before, after);
        let of_whole = figures.assess(self.kind.amounts(before, after));

        // A recipe is measured against the client's own part of an outage, if that is the larger one.
        let avoidable_ns = before
            .outage_ns
            .saturating_sub(self.row.causes.imposed_outage_ns);
        let is_recipe = |change: &DrillChange| matches!(change, DrillChange::Client(_));
        if changes.iter().all(is_recipe)
            && let Some(outage) = client::own_outage(self)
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

pub(super) fn symptoms(target: AdviceTarget<'_>) -> HarmSymptoms {
    let mut symptoms = HarmSymptoms::default();
    symptoms.fails_over_repeatedly = target.row.causes.repeated_failovers.is_some();
    let runs = target.row.evidence.iter();

    match target.kind {
        HarmKind::Outage => {
            for outage in runs.filter_map(|run| run.outage.as_ref()) {
                symptoms.add_outage(outage);
            }
        }
        // Only an end to those failovers is a cure.
        HarmKind::Loss if target.is_due_to_repetition() => {}
        HarmKind::Loss => {
            let blames_restart = runs.flat_map(|run| &run.reasons).any(|reason| {
                reason.check == CheckId::LostWrite.name() && reason.cause == Cause::Restart.name()
            });
            symptoms.loses_in_restart = blames_restart || target.harm.measured.loses_old_data;
            symptoms.loses_in_failover = !symptoms.loses_in_restart;
        }
    }
    symptoms
}
