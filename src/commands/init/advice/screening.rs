//! Finds the changes that cure one harm in a cheap form of its worst run.

use rebound_batch::Error;
use rebound_batch::advice::server::rule::{HarmKind, cures_client, is_price_of_failover, worsens};
use rebound_batch::advice::server::{HarmSymptoms, ServerChange};
use rebound_sim::results::{Cause, CheckId, Owner};
use rebound_trial::figures::FailoverFigures;
use rebound_trial::measure::Trial;

use super::change::DrillChange;
use super::runs::{AdviceRuns, ScreeningCase};
use super::{AdviceTarget, client};
use crate::arguments::RunArguments;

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
            seed_offset: bad.seed - RunArguments::DEFAULT_SEED,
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

        // The deployment's version decides, even if another one stands in for it.
        ServerChange::applicable(&drill.plan, drill.plan.behaviour)
            .into_iter()
            .filter(|change| change.suits_deployments() && change.addresses(&symptoms))
            .map(DrillChange::Server)
            .filter(alters_drill)
            .collect()
    }

    /// Returns the figures with `changes`, if those cure the harm.
    pub fn cure(&self, changes: &[DrillChange]) -> Result<Option<FailoverFigures>, Error> {
        let variations = self.runs.variations(self.case.drill, changes);
        if self
            .runs
            .rehearsal
            .warns_about(self.case.drill, &variations)
        {
            return Ok(None);
        }
        let Some(trial) = self.runs.light_trial(&self.case, changes) else {
            return Ok(None);
        };

        let harm = self.runs.screen(&trial, self.case.seed_offset)?;
        let figures = harm.map(|harm| harm.measured);
        Ok(figures.filter(|after| self.target.is_cured_by(changes, self.before, *after)))
    }

    /// Returns the sets of `candidates` that cure the harm, the best first.
    pub fn proposals(&self, candidates: &[DrillChange]) -> Result<Vec<Vec<DrillChange>>, Error> {
        let kind = self.target.kind;
        let mut cures: Vec<(DrillChange, FailoverFigures)> = Vec::new();
        let mut others = Vec::new();

        for change in candidates {
            let Some(figures) = self.cure(std::slice::from_ref(change))? else {
                others.push(change.clone());
                continue;
            };

            // A later candidate is a larger change, so it must halve the harm again. To change all
            // clients is the last resort.
            let beaten = cures.iter().position(|(_, smaller)| {
                matches!(change, DrillChange::Server(_))
                    && kind.shows_in(*smaller)
                    && kind.is_cured(*smaller, figures)
            });
            cures.insert(beaten.unwrap_or(cures.len()), (change.clone(), figures));
        }

        if cures.is_empty() {
            return Ok(self.combination(others)?.into_iter().collect());
        }
        Ok(cures.into_iter().map(|(change, _)| vec![change]).collect())
    }

    /// One mistake can hide the effect of fixing another. This tries all changes at once, and then
    /// drops each that is not needed, the largest first.
    fn combination(
        &self,
        mut changes: Vec<DrillChange>,
    ) -> Result<Option<Vec<DrillChange>>, Error> {
        if changes.len() < 2 || self.cure(&changes)?.is_none() {
            return Ok(None);
        }

        for index in (0..changes.len()).rev() {
            let dropped = changes.remove(index);
            if changes.is_empty() || self.cure(&changes)?.is_none() {
                changes.insert(index, dropped);
            }
        }

        // A setting may rely on a new process.
        changes.sort_by_key(|change| {
            !matches!(change, DrillChange::Server(ServerChange::Topology(_)))
        });
        Ok(Some(changes))
    }
}

impl AdviceTarget<'_> {
    /// Returns whether `changes` remove most of the harm, without adding another to the same drill.
    pub(super) fn is_cured_by(
        self,
        changes: &[DrillChange],
        before: FailoverFigures,
        after: FailoverFigures,
    ) -> bool {
        let is_excused = changes.iter().any(DrillChange::enables_failover)
            && is_price_of_failover(before, after);
        if worsens(before, after) && !is_excused {
            return false;
        }

        let is_recipe = |change: &DrillChange| matches!(change, DrillChange::Client(_));
        if changes.iter().all(is_recipe)
            && let Some(outage) = client::own_outage(self)
            && cures_client(
                before.outage(),
                after.outage(),
                outage.owned_ns(Owner::Client),
            )
        {
            return true;
        }
        self.kind.is_cured(before, after)
    }
}

fn symptoms(target: AdviceTarget<'_>) -> HarmSymptoms {
    let mut symptoms = HarmSymptoms::default();
    let runs = target.row.evidence.iter();

    match target.kind {
        HarmKind::Outage => {
            for outage in runs.filter_map(|run| run.outage.as_ref()) {
                symptoms.add_outage(outage);
            }
        }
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
