//! The experiment that tests changes against one harm of a drill, and against the other drills.

use itertools::Itertools;
use rebound_batch::Error;
use rebound_batch::advice::rule::{ChangeAssessment, ChangeEffect, MAX_CHANGES};
use rebound_batch::advice::search::{self, ChangeExperiment, ChangeProposal};
use rebound_batch::advice::server::ServerChange;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::FailoverKind;

use super::AdviceTarget;
use super::change::DrillChange;
use super::runs::AdviceRuns;
use super::safety::{RemedyObjection, SafetyCheck, SafetyFindings};
use super::screening::HarmScreening;

const NO_ROOM: &str = "Make the recommended changes first, and then run the drills again.";

pub(super) struct DrillExperiment<'a> {
    pub runs: &'a AdviceRuns<'a>,
    pub safety: &'a SafetyCheck,
    /// The changes that the report already has.
    pub recommended: &'a [DrillChange],
    /// The sets of changes that have been through the safety check.
    pub checked: &'a mut Vec<(Vec<DrillChange>, SafetyFindings)>,
    pub screening: HarmScreening<'a>,
    pub target: AdviceTarget<'a>,
    /// The drill's scenario.
    pub plan: &'a Plan,
    pub candidates: Vec<DrillChange>,
    /// The number of candidates that were screened.
    pub tried: usize,
    /// The reason why the most promising change was not accepted, or not tried.
    pub obstacle: Option<String>,
}

/// Returns `changes` in the order in which an operator makes them. A setting may rely on a new process.
pub(super) fn in_order(changes: &[DrillChange]) -> Vec<DrillChange> {
    let mut ordered = changes.to_vec();
    ordered.sort_by_key(|change| !matches!(change, DrillChange::Server(ServerChange::Topology(_))));
    ordered
}

/// Returns the `recommended` changes, followed by those of `changes` that are new.
pub(super) fn with_recommended(
    recommended: &[DrillChange],
    changes: &[DrillChange],
) -> Vec<DrillChange> {
    let new = changes
        .iter()
        .filter(|change| !recommended.contains(change));
    recommended.iter().chain(new).cloned().collect()
}

impl DrillExperiment<'_> {
    /// Returns the best changes. One that is recommended anyway costs the reader nothing, so new ones
    /// are tried only if no such change removes most of the harm.
    pub fn find(&mut self) -> Result<Option<ChangeProposal<DrillChange>>, Error> {
        let all = self.candidates.clone();
        self.candidates
            .retain(|change| self.recommended.contains(change));
        self.tried = self.candidates.len();

        let known = search::find(self)?;
        let is_cure = |found: &ChangeProposal<_>| found.assessment.effect >= ChangeEffect::Most;
        if self.tried == all.len() || known.as_ref().is_some_and(is_cure) {
            return Ok(known);
        }
        if self.recommended.len() >= MAX_CHANGES {
            self.obstacle = Some(NO_ROOM.to_owned());
            return Ok(known);
        }

        self.tried = all.len();
        self.candidates = all;
        search::find(self)
    }

    /// Checks `changes` alone, and as a part of `all` that a reader would then make.
    fn check_safety(
        &mut self,
        changes: &[DrillChange],
        all: &[DrillChange],
    ) -> Result<SafetyFindings, Error> {
        let AdviceTarget { kind, harm, .. } = self.target;
        let safety = self.safety;

        // A disaster is a loss of old data, or an outage that lasts until a repair.
        let mut findings = SafetyFindings::new(kind.is_disaster(harm.measured));
        safety.run(self.runs, &safety.as_assumed, changes, &mut findings)?;
        let extremes = safety.extremes_for(self.runs, changes);
        safety.run(self.runs, &extremes, changes, &mut findings)?;

        if findings.objection.is_none() && all.len() > self.recommended.len() {
            let mut together = SafetyFindings::new(findings.may_add_delay);
            safety.run(self.runs, &safety.as_assumed, all, &mut together)?;
            findings.objection = together
                .objection
                .map(Box::new)
                .map(RemedyObjection::Together);

            // The costs of the earlier changes are no price of this one.
            together
                .costs
                .retain(|(case, _)| !self.has_earlier_cost(case.drill));
            findings.is_trade_off |= together.is_trade_off && !together.costs.is_empty();
            findings.joint_costs = together.costs;
        }

        // A change that is recommended already has had its check, beside fewer other changes.
        let is_new = all.len() > self.recommended.len();
        match self.checked.iter_mut().find(|(known, _)| known == changes) {
            Some((_, earlier)) if !is_new => return Ok(earlier.clone()),
            Some((_, earlier)) => earlier.clone_from(&findings),
            None => self.checked.push((changes.to_vec(), findings.clone())),
        }
        Ok(findings)
    }

    fn has_earlier_cost(&self, drill: FailoverKind) -> bool {
        self.checked
            .iter()
            .filter(|(changes, _)| {
                changes
                    .iter()
                    .all(|change| self.recommended.contains(change))
            })
            .flat_map(|(_, findings)| findings.costs.iter().chain(&findings.joint_costs))
            .any(|(case, _)| case.drill == drill)
    }
}

impl ChangeExperiment for DrillExperiment<'_> {
    type Change = DrillChange;

    /// Any failover has some outage, and any crash can lose the write that is in flight.
    fn goal(&self) -> ChangeEffect {
        ChangeEffect::Most
    }

    fn candidates(&mut self, _: &[DrillChange]) -> Result<Vec<DrillChange>, Error> {
        Ok(self.candidates.clone())
    }

    /// It takes more work to change all clients than to change the servers.
    fn is_last_resort(&self, change: &DrillChange) -> bool {
        matches!(change, DrillChange::Client(_))
    }

    fn screen(&mut self, changes: &[DrillChange]) -> Result<Option<ChangeAssessment>, Error> {
        self.screening.screen(&in_order(changes))
    }

    /// Checks the changes in the other drills, and then measures them with all clients and seeds.
    fn confirm(&mut self, changes: &[DrillChange]) -> Result<Option<ChangeAssessment>, Error> {
        let changes = &in_order(changes);
        let all = with_recommended(self.recommended, changes);
        if all.len() > MAX_CHANGES {
            self.obstacle.get_or_insert(NO_ROOM.to_owned());
            return Ok(None);
        }

        let findings = self.check_safety(changes, &all)?;
        if let Some(objection) = &findings.objection {
            let mut phrases = changes.iter().map(|change| change.phrase(self.plan));
            self.obstacle
                .get_or_insert(objection.describe(&phrases.join(" and ")));
            return Ok(None);
        }

        let Some(harm) = self.runs.measure(self.target.row.failover, changes)? else {
            return Ok(None);
        };
        let mut assessment = self
            .target
            .assess(changes, self.target.harm.measured, harm.measured);
        assessment.has_price |= findings.is_trade_off;
        Ok(Some(assessment))
    }
}
