//! All changes of a report as one procedure, and their effect on every drill.

use std::sync::Arc;

use itertools::Itertools;
use rebound_advice::remedy::Property;
use rebound_advice::rule::{ChangeEffect, HarmKind};
use rebound_advice::steps::Runbook;
use rebound_batch::Error;
use rebound_import::changes::CombinedChanges;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::figures::FailoverFigures;
use schemars::JsonSchema;
use serde::Serialize;

use super::runs::AdviceRuns;
use super::{ChangeInstructions, DrillAdvice, RecommendedChange, distinct_changes};
use crate::outcome::DrillOutcome;
use rebound_advice::change::Change;

const NOT_NOW: &str = "Do not run these steps now. They replace your own procedure, for use once the \
    other changes are finished.";

/// The changes of a report, combined so that each process restarts at most once.
#[derive(Clone, Serialize, JsonSchema)]
pub struct ChangeProcedure {
    /// The changes in order. Unlike those of `advice`, the steps of an edit end before any restart.
    pub changes: Vec<RecommendedChange>,
    /// The restarts that deploy all edits, and the last check. Null if no server changes.
    pub rollout: Option<Runbook>,
    /// Each drill before and after the changes that are not optional. Empty if there are none.
    pub drills: Vec<FixedDrill>,
}

/// The answers of a drill without and with all plain fixes.
#[derive(Clone, Serialize, JsonSchema)]
pub struct FixedDrill {
    pub drill: String,
    /// Null if the drill did not run.
    pub before: Option<FailoverFigures>,
    /// Null without a firm answer.
    pub after: Option<FailoverFigures>,
    /// The numbers of the changes that each remove a fifth or more of a harm that is left.
    pub helped_by: Vec<usize>,
}

impl ChangeProcedure {
    pub(super) fn new(runs: &AdviceRuns<'_>, advice: &[DrillAdvice]) -> Option<ChangeProcedure> {
        let mut changes = distinct_changes(advice).cloned().collect_vec();
        let mut combined = CombinedChanges::new(runs.rehearsal.deployment);
        let mut restarted_for = Vec::new();

        for (index, recommended) in changes.iter_mut().enumerate() {
            let ChangeInstructions::Runbook(own) = &mut recommended.instructions else {
                continue;
            };

            let remedy = runs.earlier[index].remedy;
            if remedy.is_procedure() {
                own.preconditions.insert(0, NOT_NOW.to_owned());
            } else if let Some(plan) = running_plan(runs, recommended.drill, index) {
                let (runbook, needs_restarts) = combined.add(remedy, &plan);
                *own = runbook;
                if needs_restarts {
                    restarted_for.push((recommended.number, recommended.is_optional));
                }
            }
        }

        let numbers = restarted_for.iter().map(|(number, _)| number).join(" or ");
        let are_optional = restarted_for.iter().all(|(_, is_optional)| *is_optional);
        let skip_if = are_optional.then(|| format!("you have not made change {numbers}"));

        let plan = running_plan(runs, changes.last()?.drill, changes.len());
        Some(ChangeProcedure {
            rollout: plan.and_then(|plan| combined.rollout(&plan, skip_if.as_deref())),
            changes,
            drills: Vec::new(),
        })
    }

    /// Returns the number of changes before the first optional one.
    pub fn plain_count(&self) -> usize {
        let changes = self.changes.iter();
        changes.take_while(|change| !change.is_optional).count()
    }

    pub(super) fn compare_drills(
        &mut self,
        runs: &AdviceRuns<'_>,
        table: &[DrillOutcome],
    ) -> Result<(), Error> {
        let plain = &runs.earlier[..self.plain_count()];
        if plain.is_empty() {
            return Ok(());
        }

        // A drill that does not fit the deployment has no result.
        let rows = table.iter().filter(|row| row.result().is_some());
        self.drills = rows.map(|row| compare(runs, row, plain)).try_collect()?;
        Ok(())
    }
}

/// Returns the scenario of `drill` with those of the first `count` changes that need no restart.
fn running_plan(runs: &AdviceRuns<'_>, drill: FailoverKind, count: usize) -> Option<Arc<Plan>> {
    let mut live = runs.earlier[..count].to_vec();
    live.retain(|change| !change.remedy.has(Property::NeedsRestart));
    Some(runs.trial(drill, Vec::new(), &live)?.plan)
}

fn improves(before: &FailoverFigures, after: &FailoverFigures) -> bool {
    [HarmKind::Loss, HarmKind::Outage].into_iter().any(|kind| {
        let effect = kind.amounts(before, after).effect();
        kind.shows_in(before) && effect >= ChangeEffect::Partial
    })
}

fn compare(
    runs: &AdviceRuns<'_>,
    row: &DrillOutcome,
    plain: &[Change],
) -> Result<FixedDrill, Error> {
    let mut fixed = FixedDrill {
        drill: row.drill.clone(),
        before: row.harm().cloned(),
        after: None,
        helped_by: Vec::new(),
    };
    let harm_with = |count: usize| runs.harm_with_only(row.failover, &plain[..count]);

    let Some(mut previous) = row.whole_harm().cloned() else {
        return Ok(fixed);
    };
    fixed.after = harm_with(plain.len())?;
    let Some(last) = &fixed.after else {
        return Ok(fixed);
    };

    for number in 1..=plain.len() {
        // No further run can find a gain that lasts.
        if !improves(&previous, last) {
            break;
        }
        if let Some(harm) = harm_with(number)? {
            if improves(&previous, &harm) {
                fixed.helped_by.push(number);
            }
            previous = harm;
        }
    }
    Ok(fixed)
}
