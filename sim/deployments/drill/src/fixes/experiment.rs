//! The experiment that tests changes against one harm of a drill, and against the other drills.

use itertools::Itertools;
use rebound_advice::remedy::{Property, Situation};
use rebound_advice::rule::{ChangeAssessment, ChangeEffect};
use rebound_advice::search::{self, ChangeExperiment, ChangeProposal};
use rebound_advice::symptom::{HarmSymptoms, Symptom};
use rebound_batch::Error;
use rebound_sim::scenario::Plan;
use rebound_trial::figures::FailoverFigures;

use super::change::is_trade_off;
use super::runs::AdviceRuns;
use super::safety::{RemedyObjection, SafetyCheck, SafetyFindings};
use super::screening::HarmScreening;
use super::{AdviceObstacle, AdviceTarget};
use rebound_advice::change::Change;

/// The changes that an experiment may recommend.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum AdmittedChanges {
    Plain,
    All,
    /// The report has a trade-off, on which no plain fix must rest.
    TradeOffs,
}

pub(super) struct DrillExperiment<'a> {
    pub runs: &'a AdviceRuns<'a>,
    pub safety: &'a SafetyCheck,
    /// The sets of changes that have been through the safety check.
    pub checked: Vec<(Vec<Change>, SafetyFindings)>,
    pub screening: HarmScreening<'a>,
    pub target: AdviceTarget<'a>,
    /// The drill's scenario.
    pub plan: &'a Plan,
    pub candidates: Vec<Change>,
    pub admitted: AdmittedChanges,
    /// The number of changes that the report has room for.
    pub room: usize,
    /// True if a change was left out only because it is a trade-off.
    pub has_deferred: bool,
    /// The reason why the most promising change was not accepted, or not tried.
    pub obstacle: Option<AdviceObstacle>,
}

/// Returns `changes` in the order in which an operator makes them. A setting may rely on a new process.
pub(super) fn in_order(changes: &[Change]) -> Vec<Change> {
    let mut ordered = changes.to_vec();
    ordered.sort_by_key(|change| change.remedy.topology().is_none());
    ordered
}

/// Returns the changes with a `property` that act on the `symptoms`, the most promising first.
pub(super) fn changes_for(plan: &Plan, symptoms: &HarmSymptoms, property: Property) -> Vec<Change> {
    let situation = Situation {
        plan,
        // The deployment's version decides, even if another one stands in for it.
        version: plan.version,
        symptoms,
    };
    let mut changes = situation.candidates();
    changes.retain(|change| change.remedy.has(property));
    changes
}

impl DrillExperiment<'_> {
    /// Returns the best changes that are safe.
    pub fn find(&mut self) -> Result<Option<ChangeProposal<Change>>, Error> {
        if let Some(found) = search::find(self)? {
            return Ok(Some(found));
        }
        let Some(safeguard) = self.safeguard() else {
            return Ok(None);
        };

        let best = search::propose(self)?.into_iter().next();
        let Some(mut proposal) = best.filter(|best| !best.changes.contains(&safeguard)) else {
            return Ok(None);
        };
        proposal.changes.insert(0, safeguard);
        proposal.assessment = self
            .confirm(&proposal.changes)?
            .unwrap_or(ChangeAssessment::NO_GAIN);
        Ok(proposal.assessment.is_accepted().then_some(proposal))
    }

    /// An operator often cannot change the application. If `found` has only recipes, this puts changes
    /// of the deployment before them that help by themselves, and returns the answer with only those.
    pub fn add_deployment_fix(
        &mut self,
        found: &mut ChangeProposal<Change>,
    ) -> Result<Option<FailoverFigures>, Error> {
        if found.changes.iter().any(|change| change.recipe.is_none()) {
            return Ok(None);
        }

        // A procedure comes last, because it is of no use in an accident.
        let candidates = &mut self.candidates;
        candidates.retain(|change| change.recipe.is_none() && !is_trade_off(change));
        candidates.sort_by_key(|change| change.remedy.is_procedure());
        let Some(own) = self.find()?.filter(|own| !own.assessment.has_price) else {
            return Ok(None);
        };

        let changes = [own.changes.as_slice(), &found.changes].concat();
        let least_effect = found.assessment.effect.min(self.goal());
        let is_as_good = self.confirm(&changes)?.is_some_and(|together| {
            together.effect >= least_effect && together.has_price == found.assessment.has_price
        });
        if !is_as_good {
            return Ok(None);
        }

        found.changes = changes;
        let drill = self.target.row.failover;
        self.runs.measure(drill, &in_order(&own.changes))
    }

    /// Returns a change that may make a withheld one safe: restarts then keep the data or the roles, or
    /// clients leave a former primary.
    fn safeguard(&self) -> Option<Change> {
        let Some(AdviceObstacle::Unsafe {
            objection: RemedyObjection::Withheld(_, answers),
            ..
        }) = &self.obstacle
        else {
            return None;
        };

        let [_, after] = &**answers;
        let mut symptoms = HarmSymptoms::default();
        symptoms.add(Symptom::Disruption);
        if after.loses_old_data {
            symptoms.add(Symptom::LossInRestart);
        }

        let safeguards = changes_for(self.plan, &symptoms, Property::Safeguards);
        safeguards.into_iter().next()
    }

    fn defers(&mut self, assessment: ChangeAssessment) -> bool {
        let is_deferred = self.admitted == AdmittedChanges::Plain && assessment.has_price;
        self.has_deferred |= is_deferred;
        is_deferred
    }
}

impl ChangeExperiment for DrillExperiment<'_> {
    type Change = Change;
    type Error = Error;

    /// Any failover has some outage, and any crash can lose the write that is in flight.
    fn goal(&self) -> ChangeEffect {
        ChangeEffect::Most
    }

    fn candidates(&mut self, _: &[Change]) -> Result<Vec<Change>, Error> {
        Ok(self.candidates.clone())
    }

    /// It takes more work to change all clients than to change the servers.
    fn is_last_resort(&self, change: &Change) -> bool {
        change.recipe.is_some()
    }

    fn screen(&mut self, changes: &[Change]) -> Result<Option<ChangeAssessment>, Error> {
        self.screening.screen(&in_order(changes))
    }

    /// Measures the changes with all clients and seeds, and then checks them in the other drills.
    fn confirm(&mut self, changes: &[Change]) -> Result<Option<ChangeAssessment>, Error> {
        let changes = &in_order(changes);
        let with = changes
            .iter()
            .map(|change| change.phrase(self.plan))
            .join(" and ");
        if changes.len() > self.room {
            self.obstacle.get_or_insert(AdviceObstacle::NoRoom { with });
            return Ok(None);
        }

        if self.runs.is_over_budget() {
            self.obstacle.get_or_insert(AdviceObstacle::OverBudget);
            return Ok(None);
        }

        let Some(harm) = self.runs.measure(self.target.row.failover, changes)? else {
            return Ok(None);
        };
        let mut assessment = self.target.assess(changes, self.target.harm, &harm);
        if !assessment.is_accepted() {
            return Ok(Some(assessment));
        }

        assessment.has_price |= changes.iter().any(is_trade_off);
        if self.defers(assessment) {
            return Ok(None);
        }

        let findings = self.safety.run(self.runs, self.target, changes)?;
        if let Some(objection) = findings.objection {
            self.obstacle
                .get_or_insert(AdviceObstacle::Unsafe { with, objection });
            return Ok(None);
        }
        assessment.has_price |= findings.is_trade_off;
        if self.defers(assessment) {
            return Ok(None);
        }
        if self.admitted == AdmittedChanges::TradeOffs && !assessment.has_price {
            self.obstacle.get_or_insert(AdviceObstacle::NoRoom { with });
            return Ok(None);
        }

        self.checked.push((changes.clone(), findings));
        Ok(Some(assessment))
    }
}
