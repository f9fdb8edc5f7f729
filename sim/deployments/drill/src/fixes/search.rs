//! Chooses a remedy for one harm after another. Each is measured on top of the earlier ones.

use itertools::Itertools;
use rebound_advice::rule::{ChangeEffect, HarmKind, worsens};
use rebound_advice::search::ChangeProposal;
use rebound_batch::Error;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::{FailoverKind, TrialCommand};

use super::change::{any_has, condition, instructions, is_trade_off};
use super::experiment::{AdmittedChanges, DrillExperiment, changes_for, in_order};
use super::runs::AdviceRuns;
use super::safety::{SafetyCheck, SafetyFindings};
use super::screening::HarmScreening;
use super::symptoms::client_groups;
use super::{
    AdviceObstacle, AdviceTarget, DrillAdvice, DrillRemedy, RecommendedChange, RemedyCost,
};
use crate::outcome::DrillOutcome;
use crate::rehearsal::Rehearsal;
use rebound_advice::change::Change;
use rebound_advice::remedy::Property;

/// The kinds of remedy that a search looks for.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum SearchStage {
    PlainFixes,
    /// Only the changes that other harms have added to the report.
    Credit,
    TradeOffs,
}

/// The most changes in one report. A deployment with default settings has this many risks.
const MAX_CHANGES: usize = 5;

/// The changes that have been chosen, and the runs that choose the next.
pub(super) struct RemedySearch<'a> {
    pub runs: AdviceRuns<'a>,
    /// True if a harm waits for a trade-off, so that the plain fixes of lesser ones must leave room.
    keeps_room: bool,
    safety: SafetyCheck,
    /// The remedies that have added the recommended changes, in order.
    remedies: Vec<DrillRemedy>,
}

impl<'a> RemedySearch<'a> {
    pub fn new(rehearsal: &'a Rehearsal<'a>, table: &'a [DrillOutcome]) -> Self {
        let drills = FailoverKind::all_of(TrialCommand::Drill)
            .filter(|drill| {
                drill.tests_every_fix() || table.iter().any(|row| row.failover == *drill)
            })
            .collect_vec();
        let runs = AdviceRuns::new(rehearsal, table);

        RemedySearch {
            keeps_room: false,
            safety: SafetyCheck::new(&runs, &drills),
            runs,
            remedies: Vec::new(),
        }
    }

    /// Returns the advice for one harm. A report has room for few changes, so the worst must come first.
    pub(crate) fn advise(
        &mut self,
        target: AdviceTarget<'_>,
        stage: SearchStage,
    ) -> Result<DrillAdvice, Error> {
        let mut advice = DrillAdvice {
            worst: target.kind,
            drill: target.row.drill.clone(),
            harm: target.harm.clone(),
            tried: 0,
            tried_changes: Vec::new(),
            remedy: None,
            obstacle: None,
            missing_inputs: Vec::new(),
        };

        // Advice needs a drill that ran to its end.
        if target.row.whole_harm().is_some() {
            advice.remedy = self.find_remedy(target, stage, &mut advice)?;
        } else {
            advice.obstacle = Some(AdviceObstacle::NoFirmAnswer);
        }

        // Without a server's file or a reply that shows `save`, the servers' settings are guesses.
        // A search that rests on guesses must not conclude that no change helps.
        let lacks_settings = self
            .runs
            .rehearsal
            .deployment
            .missing_source("save")
            .is_some();
        if let Some(remedy) = &mut advice.remedy {
            remedy.has_unknowns = target
                .row
                .figures
                .iter()
                .any(|figures| !figures.is_understood);
            advice.obstacle = None;
        } else if lacks_settings || self.guesses_library(target) {
            advice.remedy = Some(DrillRemedy::withheld(&advice));
        }
        Ok(advice)
    }

    /// An earlier change costs the reader nothing more, so new ones are only for the harm that it leaves.
    fn find_remedy(
        &mut self,
        target: AdviceTarget<'_>,
        stage: SearchStage,
        advice: &mut DrillAdvice,
    ) -> Result<Option<DrillRemedy>, Error> {
        let drill = target.row.failover;
        let Some(harm) = &self.runs.measure(drill, &[])? else {
            advice.obstacle = Some(AdviceObstacle::NoFirmAnswer);
            return Ok(None);
        };
        let effect = target.effect_of(&self.runs.earlier, harm);

        // Any failover has some outage, whereas a planned one need not lose a single write.
        let can_lose_nothing = target.kind == HarmKind::Loss && drill.properties().is_hand_over;
        let goal = if can_lose_nothing {
            ChangeEffect::Complete
        } else {
            ChangeEffect::Most
        };
        if effect >= goal {
            advice.obstacle = Some(AdviceObstacle::NotReproduced);
        } else if self.runs.is_over_budget() {
            advice.obstacle = Some(AdviceObstacle::OverBudget);
        } else if stage != SearchStage::Credit
            && let Some(row) = &self.runs.diagnose(drill, target.kind)?
        {
            let remaining = AdviceTarget {
                row,
                harm,
                ..target
            };
            if let Some(remedy) = self.new_remedy(remaining, stage, advice)? {
                return Ok(Some(remedy));
            }
        }

        if effect < ChangeEffect::Partial {
            return Ok(None);
        }
        self.earlier_remedy(target, effect)
    }

    /// Returns the first remedy that acts on a cause of the harm, and with which it has `effect`.
    fn earlier_remedy(
        &self,
        target: AdviceTarget<'_>,
        effect: ChangeEffect,
    ) -> Result<Option<DrillRemedy>, Error> {
        let symptoms = target.symptoms();
        let is_credible = |change: &Change| {
            let limits_loss =
                target.kind == HarmKind::Loss && change.remedy.has(Property::LimitsLoss);
            limits_loss || change.remedy.addresses(&symptoms)
        };
        let drill = target.row.failover;
        let mut count = 0;

        for remedy in &self.remedies {
            let so_far = &self.runs.earlier[..count + remedy.changes.len()];
            let (before, own) = so_far.split_at(count);
            count = so_far.len();

            // A change that leaves the drill as it was must not get the credit of an earlier one.
            let alters_drill = self.runs.hashes(drill, before) != self.runs.hashes(drill, so_far);
            if !alters_drill || !own.iter().any(is_credible) {
                continue;
            }

            if let Some(harm) = self.runs.harm_with_only(drill, so_far)?
                && target.effect_of(so_far, &harm) >= effect
            {
                return Ok(Some(DrillRemedy {
                    harm,
                    is_partial: effect == ChangeEffect::Partial,
                    is_repeated: true,
                    ..remedy.clone()
                }));
            }
        }
        Ok(None)
    }

    /// Searches for further changes. `target` is the drill with the earlier ones.
    fn new_remedy(
        &mut self,
        target: AdviceTarget<'_>,
        stage: SearchStage,
        advice: &mut DrillAdvice,
    ) -> Result<Option<DrillRemedy>, Error> {
        let runs = &self.runs;
        let drill = runs.trial(target.row.failover, Vec::new(), &runs.earlier);
        let Some((drill, screening)) = drill.zip(HarmScreening::new(runs, target)?) else {
            advice.obstacle = Some(AdviceObstacle::NoModel);
            return Ok(None);
        };

        let mut candidates = self.candidates(target, &drill.plan, advice);
        candidates.retain(|change| screening.is_altered_by(change));
        advice.tried = candidates.len();
        advice.tried_changes = candidates
            .iter()
            .map(|change| change.phrase(&drill.plan))
            .collect();

        let admitted = self.admitted(stage);
        let mut has_deferred = false;
        if admitted == AdmittedChanges::Plain {
            has_deferred = candidates.iter().any(is_trade_off);
            candidates.retain(|change| !is_trade_off(change));
        }

        let mut experiment = DrillExperiment {
            admitted,
            has_deferred,
            room: self.room(stage),
            runs,
            safety: &self.safety,
            checked: Vec::new(),
            screening,
            target,
            plan: &drill.plan,
            candidates,
            obstacle: None,
        };
        let Some(mut found) = experiment.find()? else {
            advice.obstacle = experiment.obstacle;
            self.keeps_room |= experiment.has_deferred;
            return Ok(None);
        };

        let without_recipe = experiment.add_deployment_fix(&mut found)?;
        found.changes = in_order(&found.changes);
        let mut checked = experiment.checked.into_iter();
        let (_, findings) = checked
            .find(|(changes, _)| *changes == found.changes)
            .expect("they were confirmed");
        let remedy = self.recommend(target.row.failover, &found, &findings, &drill.plan, advice)?;

        // Its figures are of this drill, so the uses of the remedy for others lack them.
        Ok(Some(DrillRemedy {
            without_recipe,
            ..remedy
        }))
    }

    fn admitted(&self, stage: SearchStage) -> AdmittedChanges {
        if stage == SearchStage::PlainFixes {
            AdmittedChanges::Plain
        } else if self.remedies.iter().any(|remedy| remedy.is_trade_off) {
            AdmittedChanges::TradeOffs
        } else {
            AdmittedChanges::All
        }
    }

    /// Returns the number of changes that the report can still take in `stage`.
    fn room(&self, stage: SearchStage) -> usize {
        let kept = usize::from(self.keeps_room && stage == SearchStage::PlainFixes);
        MAX_CHANGES.saturating_sub(self.runs.earlier.len() + kept)
    }

    fn guesses_library(&self, target: AdviceTarget<'_>) -> bool {
        !self
            .runs
            .rehearsal
            .possible_libraries(target.row.failover)
            .is_empty()
    }

    /// Returns the new changes that act on a cause of the harm in `plan`, and notes in `advice` what
    /// takes the place of a recipe.
    fn candidates(
        &self,
        target: AdviceTarget<'_>,
        plan: &Plan,
        advice: &mut DrillAdvice,
    ) -> Vec<Change> {
        let mut symptoms = target.symptoms();
        if !self.guesses_library(target) {
            symptoms.harmed_groups = client_groups(plan);
        } else if target.outage_of_client().is_some() {
            advice.missing_inputs.push("--client");
        }

        let mut candidates = changes_for(plan, &symptoms, Property::SuitsDeployments);
        candidates.retain(|change| !self.runs.earlier.contains(change));
        candidates
    }

    /// Adds confirmed changes to the report.
    fn recommend(
        &mut self,
        drill: FailoverKind,
        found: &ChangeProposal<Change>,
        findings: &SafetyFindings,
        plan: &Plan,
        advice: &mut DrillAdvice,
    ) -> Result<DrillRemedy, Error> {
        let harm = self
            .runs
            .measure(drill, &found.changes)?
            .expect("they were confirmed");
        let costs = self.costs(&found.changes, findings)?;

        let mut set = self
            .remedies
            .last()
            .map_or(Vec::new(), |remedy| remedy.set.clone());
        let mut parts = Vec::new();
        for change in &found.changes {
            set.extend(change.overrides());
            parts.push(RecommendedChange {
                is_optional: found.assessment.has_price,
                ..self.instructions(drill, change, plan, advice)
            });
            self.runs.earlier.push(change.clone());
        }

        let mut cautions: Vec<String> = findings.describe_grave_cost().into_iter().collect();
        if any_has(&found.changes, Property::NeedsValkey9) {
            cautions.push("It needs Valkey 9.".to_owned());
        }

        let remedy = DrillRemedy {
            cautions,
            set,
            costs_at_extremes: findings.describe_light_costs(&costs),
            costs,
            untried_drills: findings.untried_drills.iter().copied().collect(),
            untried_assumptions: findings.untried_assumptions.iter().copied().collect(),
            is_partial: found.assessment.effect == ChangeEffect::Partial,
            is_trade_off: found.assessment.has_price,
            ..DrillRemedy::new(parts, harm)
        };
        self.remedies.push(remedy.clone());
        Ok(remedy)
    }

    fn costs(
        &self,
        changes: &[Change],
        findings: &SafetyFindings,
    ) -> Result<Vec<RemedyCost>, Error> {
        let mut costs = Vec::new();
        let as_assumed = findings
            .costs
            .iter()
            .filter(|(case, _)| case.extreme.is_none());

        for (case, _) in as_assumed.unique_by(|(case, _)| case.drill.name()) {
            let old = self.runs.sample_with_only(case.drill, &self.runs.earlier)?;
            let new = self
                .runs
                .sample_with_only(case.drill, &self.runs.after_earlier(changes))?;
            let Some((old, new)) = old.zip(new) else {
                continue;
            };

            let overall = old.worst().zip(new.worst());
            let in_position = old.worst_in(case.position).zip(new.worst_in(case.position));
            for (position, answers) in [(None, overall), (Some(case.position), in_position)] {
                if let Some((before, after)) = answers
                    && worsens(&before, &after)
                {
                    costs.push(RemedyCost {
                        drill: case.drill.name(),
                        position,
                        before,
                        after,
                    });
                    break;
                }
            }
        }
        Ok(costs)
    }

    /// Returns the instructions for the next change, and notes the input that it lacks.
    fn instructions(
        &self,
        drill: FailoverKind,
        change: &Change,
        plan: &Plan,
        advice: &mut DrillAdvice,
    ) -> RecommendedChange {
        let rehearsal = self.runs.rehearsal;
        let condition = condition(
            change.remedy,
            plan,
            rehearsal,
            &rehearsal.assumptions(drill),
        );
        if let Some(condition) = &condition {
            advice.missing_inputs.push(condition.input);
        }

        // The steps start from the deployment that the earlier changes leave.
        let current = self.runs.trial(drill, Vec::new(), &self.runs.earlier);
        let current = current.as_ref().map_or(plan, |trial| &trial.plan);
        RecommendedChange {
            number: self.runs.earlier.len() + 1,
            with: change.phrase(plan),
            condition: condition.map(|condition| condition.describe()),
            instructions: instructions(change, rehearsal.deployment, &self.runs.earlier, current),
            is_optional: false,
            needs_order: change.remedy.has(Property::NeedsOrder),
            drill,
        }
    }
}
