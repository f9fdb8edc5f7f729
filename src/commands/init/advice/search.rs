//! Chooses a remedy for one harm after another, until the report has its few changes.

use itertools::{Itertools, chain};
use rebound_batch::Error;
use rebound_batch::advice::server::rule::{MAX_CHANGES, worsens};
use rebound_import::variation::AssumedRange;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::{FailoverKind, TrialCommand::Init};

use super::change::DrillChange;
use super::runs::AdviceRuns;
use super::safety::{RemedyObjection, SafetyCheck, SafetyFindings};
use super::screening::HarmScreening;
use super::{AdviceTarget, DrillAdvice, DrillRemedy, RecommendedChange, RemedyCost, client};
use crate::commands::init::Arguments;
use crate::commands::init::outcome::DrillOutcome;
use crate::commands::init::rehearsal::Rehearsal;

const NO_FIRM_ANSWER: &str = "Changes are tried only once the drill has a firm answer.";
const NO_MODEL: &str = "The model cannot try changes for this drill.";
const NO_ROOM: &str = "Make the recommended changes first, and then run the drills again.";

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

    pub(super) fn advise(&mut self, target: AdviceTarget<'_>) -> Result<DrillAdvice, Error> {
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
        let (known, new): (Vec<_>, Vec<_>) = candidates
            .iter()
            .cloned()
            .partition(|change| self.recommended.contains(change));

        // A change that is recommended anyway costs the reader nothing.
        let mut proposals = screening.proposals(&known)?;
        advice.tried = known.len();
        if proposals.is_empty() && self.recommended.len() < MAX_CHANGES {
            proposals = screening.proposals(&candidates)?;
            advice.tried = candidates.len();
        } else if !new.is_empty() {
            advice.obstacle = Some(NO_ROOM.to_owned());
        }

        for changes in proposals {
            self.confirm(target, &changes, &drill.plan, &mut advice)?;
            if advice.remedy.is_some() {
                advice.obstacle = None;
                return Ok(advice);
            }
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

    /// Makes `changes` the remedy if they are safe, and cure the harm with all clients and seeds.
    fn confirm(
        &mut self,
        target: AdviceTarget<'_>,
        changes: &[DrillChange],
        plan: &Plan,
        advice: &mut DrillAdvice,
    ) -> Result<(), Error> {
        let new = changes
            .iter()
            .filter(|change| !self.recommended.contains(change));
        let all = chain(&self.recommended, new).cloned().collect_vec();
        if all.len() > MAX_CHANGES {
            advice.obstacle.get_or_insert(NO_ROOM.to_owned());
            return Ok(());
        }

        let findings = self.check_safety(target, changes, &all)?;
        if let Some(objection) = &findings.objection {
            let with = changes
                .iter()
                .map(|change| change.phrase(plan))
                .join(" and ");
            advice.obstacle.get_or_insert(objection.describe(&with));
            return Ok(());
        }

        let drill = target.row.failover;
        if let Some(harm) = self.runs.measure(drill, changes)?
            && target.is_cured_by(changes, target.harm.measured, harm.measured)
        {
            self.recommended = all;
            let parts = self.instructions(drill, changes, plan, advice);
            advice.remedy = Some(DrillRemedy {
                set: changes
                    .iter()
                    .flat_map(|change| change.overrides(plan))
                    .collect(),
                costs: self.costs(changes, &findings)?,
                costs_at_extremes: findings.describe_costs_at_extremes(),
                untried_drills: findings.untried_drills.into_iter().collect(),
                untried_assumptions: findings.untried_assumptions.into_iter().collect(),
                ..DrillRemedy::new(parts, harm)
            });
        }
        Ok(())
    }

    /// Checks `changes` alone, and as a part of `all` that a reader would then make.
    fn check_safety(
        &mut self,
        target: AdviceTarget<'_>,
        changes: &[DrillChange],
        all: &[DrillChange],
    ) -> Result<SafetyFindings, Error> {
        if let Some((_, findings)) = self.checked.iter().find(|(known, _)| known == changes) {
            return Ok(findings.clone());
        }

        let safety = &self.safety;
        // A disaster is a loss of old data, or an outage that lasts until a repair. Its cure may
        // lengthen an outage that ends.
        let mut findings = SafetyFindings::new(target.kind.is_disaster(target.harm.measured));
        safety.run(&self.runs, &safety.as_assumed, changes, &mut findings)?;
        let extremes = safety.extremes_for(&self.runs, changes);
        safety.run(&self.runs, &extremes, changes, &mut findings)?;
        if findings.objection.is_none() {
            // The delay that an earlier change may add is no objection to this one.
            let has_delay = self.checked.iter().any(|(_, earlier)| {
                earlier.objection.is_none() && earlier.may_add_delay && !earlier.costs.is_empty()
            });
            let mut together = SafetyFindings::new(findings.may_add_delay || has_delay);
            safety.run(&self.runs, &safety.as_assumed, all, &mut together)?;
            findings.objection = together
                .objection
                .map(Box::new)
                .map(RemedyObjection::Together);
        }

        self.checked.push((changes.to_vec(), findings.clone()));
        Ok(findings)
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
