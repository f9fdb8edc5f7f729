//! Chooses a remedy for one harm after another, until the report has its few changes.

use itertools::Itertools;
use rebound_batch::Error;
use rebound_batch::advice::rule::{ChangeAssessment, ChangeEffect, worsens};
use rebound_batch::advice::search::ChangeProposal;
use rebound_import::variation::AssumedRange;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::{FailoverKind, TrialCommand::Init};

use super::change::DrillChange;
use super::experiment::{DrillExperiment, in_order, with_recommended};
use super::runs::AdviceRuns;
use super::safety::{SafetyCheck, SafetyFindings};
use super::screening::HarmScreening;
use super::{AdviceTarget, DrillAdvice, DrillRemedy, RecommendedChange, RemedyCost, client};
use crate::commands::init::Arguments;
use crate::commands::init::outcome::DrillOutcome;
use crate::commands::init::rehearsal::Rehearsal;

const NO_FIRM_ANSWER: &str = "Changes are tried only once the drill has a firm answer.";
const NO_MODEL: &str = "The model cannot try changes for this drill.";

/// The least that a change must achieve to get a place in the report.
#[derive(Copy, Clone)]
pub enum RemedyStandard {
    /// It removes most of the harm, and is no trade-off.
    PlainCure,
    AnyGain,
}

impl RemedyStandard {
    fn admits(self, assessment: ChangeAssessment) -> bool {
        match self {
            Self::PlainCure => assessment.effect >= ChangeEffect::Most && !assessment.has_price,
            Self::AnyGain => true,
        }
    }
}

pub struct RemedySearch<'a> {
    runs: AdviceRuns<'a>,
    safety: SafetyCheck,
    /// The recommended changes, in the order of their numbers.
    recommended: Vec<DrillChange>,
    /// The sets of changes that have been through the safety check.
    checked: Vec<(Vec<DrillChange>, SafetyFindings)>,
}

impl<'a> RemedySearch<'a> {
    pub fn new(rehearsal: &'a Rehearsal<'a>, rows: &[DrillOutcome], arguments: &Arguments) -> Self {
        let drills = FailoverKind::all_of(Init)
            .filter(|drill| {
                drill.is_default_in(Init) || rows.iter().any(|row| row.failover == *drill)
            })
            .collect_vec();
        let runs = AdviceRuns::new(rehearsal, arguments.seeds);

        RemedySearch {
            safety: SafetyCheck::new(&runs, &drills, arguments.jobs.threads()),
            runs,
            recommended: Vec::new(),
            checked: Vec::new(),
        }
    }

    pub(super) fn advise(
        &mut self,
        target: AdviceTarget<'_>,
        standard: RemedyStandard,
    ) -> Result<DrillAdvice, Error> {
        let mut advice = DrillAdvice {
            worst: target.kind,
            drill: target.row.drill.clone(),
            harm: target.harm,
            tried: 0,
            remedy: None,
            obstacle: None,
            missing_inputs: Vec::new(),
            general_remedy: None,
        };
        // Advice needs a drill that ran to its end without unknowns, and whose harm is not due to a
        // guessed client library.
        if target.row.whole_harm().is_none() {
            advice.obstacle = Some(NO_FIRM_ANSWER.to_owned());
            if target.row.library_dependence.is_some() {
                advice.missing_inputs.push("--client");
                advice.remedy = Some(DrillRemedy::withheld(&advice));
            }
            return Ok(advice);
        }
        let drill = self.runs.rehearsal.vary(target.row.failover, &[]);
        let Some((drill, screening)) = drill.zip(HarmScreening::new(&self.runs, target)?) else {
            advice.obstacle = Some(NO_MODEL.to_owned());
            return Ok(advice);
        };

        let mut candidates = screening.server_changes(&drill);
        candidates.extend(self.client_changes(target, &drill.plan, &mut advice));
        let mut experiment = DrillExperiment {
            runs: &self.runs,
            safety: &self.safety,
            recommended: &self.recommended,
            checked: &mut self.checked,
            screening,
            target,
            plan: &drill.plan,
            candidates,
            tried: 0,
            obstacle: None,
        };
        let found = experiment.find()?;
        advice.tried = experiment.tried;
        advice.obstacle = experiment.obstacle;

        if let Some(found) = found.filter(|found| standard.admits(found.assessment)) {
            self.recommend(target, found, &drill.plan, &mut advice)?;
            return Ok(advice);
        }

        // Without a server's file or a reply that shows `save`, the servers' settings are guesses.
        // A search that rests on guesses must not conclude that no change helps.
        let lacks_settings = self
            .runs
            .rehearsal
            .deployment
            .missing_source("save")
            .is_some();
        if lacks_settings || self.guesses_library(target) {
            advice.remedy = Some(DrillRemedy::withheld(&advice));
        }
        Ok(advice)
    }

    fn guesses_library(&self, target: AdviceTarget<'_>) -> bool {
        let ranges = self.runs.assumptions(target.row.failover);
        ranges
            .iter()
            .any(|range| range.subject == AssumedRange::LIBRARY)
    }

    /// Returns the recipes to try, and notes in `advice` what takes the place of a missing one.
    fn client_changes(
        &self,
        target: AdviceTarget<'_>,
        plan: &Plan,
        advice: &mut DrillAdvice,
    ) -> Vec<DrillChange> {
        if self.guesses_library(target) {
            if client::own_outage(target).is_some() {
                advice.missing_inputs.push("--client");
            }
            return Vec::new();
        }

        advice.general_remedy = client::general_remedy(target, plan);
        if target.harm.measured.loses_old_data && advice.is_for_loss() {
            return Vec::new();
        }
        client::recipes(plan).map(DrillChange::Client).collect()
    }

    /// Makes confirmed changes the remedy.
    fn recommend(
        &mut self,
        target: AdviceTarget<'_>,
        found: ChangeProposal<DrillChange>,
        plan: &Plan,
        advice: &mut DrillAdvice,
    ) -> Result<(), Error> {
        let drill = target.row.failover;
        let changes = &in_order(&found.changes);
        let harm = self.runs.measure(drill, changes)?;
        let checked = self.checked.iter().find(|(known, _)| known == changes);
        let (harm, (_, findings)) = harm.zip(checked).expect("the confirmation has both");

        self.recommended = with_recommended(&self.recommended, changes);
        let parts = self.instructions(drill, changes, plan, advice);
        let costs = self.costs(changes, findings)?;
        advice.obstacle = None;
        advice.remedy = Some(DrillRemedy {
            set: changes
                .iter()
                .flat_map(|change| change.overrides(plan))
                .collect(),
            costs_at_extremes: findings.describe_light_costs(&costs),
            costs,
            untried_drills: findings.untried_drills.iter().copied().collect(),
            untried_assumptions: findings.untried_assumptions.iter().copied().collect(),
            is_partial: found.assessment.effect == ChangeEffect::Partial,
            is_trade_off: found.assessment.has_price,
            ..DrillRemedy::new(parts, harm)
        });
        Ok(())
    }

    fn costs(
        &self,
        changes: &[DrillChange],
        findings: &SafetyFindings,
    ) -> Result<Vec<RemedyCost>, Error> {
        let mut costs = Vec::new();
        let as_assumed = findings
            .costs
            .iter()
            .filter(|(case, _)| case.extreme.is_none());
        for drill in as_assumed.map(|(case, _)| case.drill).dedup() {
            if let Some(before) = self.runs.measure(drill, &[])?
                && let Some(after) = self.runs.measure(drill, changes)?
                && worsens(before.measured, after.measured)
            {
                let drill = drill.drill_name();
                costs.push(RemedyCost {
                    drill,
                    before,
                    after,
                });
            }
        }
        Ok(costs)
    }

    /// Returns the instructions for recommended `changes`, and notes the inputs that they lack.
    fn instructions(
        &self,
        drill: FailoverKind,
        changes: &[DrillChange],
        plan: &Plan,
        advice: &mut DrillAdvice,
    ) -> Vec<RecommendedChange> {
        let rehearsal = self.runs.rehearsal;
        let ranges = self.runs.assumptions(drill);
        let mut parts = Vec::new();

        for (index, change) in self.recommended.iter().enumerate() {
            if !changes.contains(change) {
                continue;
            }
            let condition = change.condition(rehearsal, &ranges);
            if let Some(condition) = &condition {
                advice.missing_inputs.push(condition.input);
            }

            // The steps start from the deployment that the earlier changes leave.
            let earlier = self.runs.variations(drill, &self.recommended[..index]);
            let current = rehearsal.vary(drill, &earlier);
            parts.push(RecommendedChange {
                number: index + 1,
                with: change.phrase(plan),
                condition: condition.map(|condition| condition.describe()),
                instructions: change
                    .instructions(current.as_ref().map_or(plan, |trial| &trial.plan)),
            });
        }
        parts
    }
}
