//! Candidates for a smaller failing run, and the test of whether they still reproduce the failure.

use std::collections::BTreeSet;
use std::sync::Arc;

use rebound_engine::{Duration, Schedule};
use rebound_sim::results::{CheckId, FindingIdentity, Harm, RunReport, StepOutcome, StepReport};
use rebound_sim::scenario::{Plan, validate_document};
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_128;

use super::choices::replay_cost;
use super::steps::NeededStep;
use crate::panics::catch_panic;

/// A run without a seed: a scenario as JSON, and its non-default choices.
#[derive(Clone, Debug)]
pub(super) struct ShrinkCandidate {
    pub scenario: Value,
    pub choices: Arc<Schedule>,
}

/// The result of running a candidate.
#[derive(Debug)]
pub(super) struct ShrinkTrialResult {
    /// The report, if the candidate reproduces the finding.
    pub reproduced: Option<Box<RunReport>>,
    /// The cost of the trial, in events.
    pub cost: u64,
}

impl ShrinkTrialResult {
    pub(crate) fn rejected(cost: u64) -> ShrinkTrialResult {
        ShrinkTrialResult {
            reproduced: None,
            cost,
        }
    }
}

/// The condition that a candidate must meet.
#[derive(Clone, Debug)]
pub(super) struct ShrinkGoal {
    pub finding: FindingIdentity,
    /// Set if the finding is the original's main one. The report of a candidate must then lead with
    /// the same finding, and with the original's `worst_harm`.
    pub is_main_finding: bool,
    pub worst_harm: Option<Harm>,
    /// A program's failure that must recur too.
    pub failure: Option<FindingIdentity>,
    /// Set if the original finding depends on a step or fault. A candidate that also has the
    /// finding without any is then rejected, because its finding has another reason.
    pub by_steps: bool,
    /// The steps without which the original run lacks the finding, as `cause` reports them.
    pub needed_steps: Vec<NeededStep>,
    /// The plan that is being minimised. Its programs take part in every candidate.
    pub original: Arc<Plan>,
}

impl ShrinkGoal {
    /// Returns the plan of a candidate with the original programs, if it is valid and has the needed
    /// steps in their order.
    pub(super) fn plan_of(&self, candidate: &ShrinkCandidate) -> Option<Plan> {
        let plan = candidate.plan()?.with_programs_of(&self.original).ok()?;
        let mut steps = 0..plan.timeline.len();
        let mut needed = self.needed_steps.iter();
        let has_all = needed.all(|step| steps.any(|index| step.matches(&plan, index)));
        has_all.then_some(plan)
    }

    /// Returns whether a run reproduces the original finding and its harm.
    fn is_met_by(&self, report: &RunReport) -> bool {
        let mut required = self.failure.iter().chain([&self.finding]);
        let has_findings = required.all(|finding| finding.find(report).is_some());
        let worst_harm = report.harm.as_ref().and_then(|harm| harm.worst);
        let leads = worst_harm == self.worst_harm && self.finding.is_main_finding_of(report);
        has_findings && (leads || !self.is_main_finding)
    }
}

/// Returns the indices of the steps that have not taken effect in a new way. A bug may need a step
/// that fails, such as a `FAILOVER` that never ends, but no edit may make one more step fail.
fn newly_ineffective_steps(steps: &[StepReport], before: &[StepReport]) -> Vec<usize> {
    let count = |steps: &[StepReport], outcome: StepOutcome| {
        steps.iter().filter(|step| step.outcome == outcome).count()
    };
    let is_new = |step: &&StepReport| {
        step.outcome != StepOutcome::Applied
            && count(steps, step.outcome) > count(before, step.outcome)
    };
    steps.iter().filter(is_new).map(|step| step.index).collect()
}

/// The size limit for a candidate.
#[derive(Copy, Clone, Debug)]
pub(super) struct ShrinkSizeLimit {
    pub events: u64,
    pub commands: u64,
}

/// Returns the elements of the array `field` of `object`, or none if it is missing.
pub fn list<'v>(object: &'v Value, field: &str) -> &'v [Value] {
    object[field].as_array().map_or(&[], Vec::as_slice)
}

/// Returns the duration that `value` spells, if it is a string such as `"10ms"`.
pub fn duration(value: &Value) -> Option<Duration> {
    Duration::parse(value.as_str()?).ok()
}

/// The cost of validating a scenario, in events of equal duration.
const VALIDATION_COST: u64 = 200;

impl ShrinkCandidate {
    /// Returns a hash for deduplication, or `None` if hashing would take longer than running.
    pub(crate) fn key(&self) -> Option<u128> {
        if self.choices.choices.len() > 1_000 {
            return None;
        }
        let mut text = self.scenario.to_string();
        for (name, answer) in &self.choices.choices {
            text.push_str(&format!("\n{name} {answer:?}"));
        }
        Some(xxh3_128(text.as_bytes()))
    }

    /// Returns the plan, if the scenario is valid.
    pub fn plan(&self) -> Option<Plan> {
        let mut plan = validate_document(&self.scenario, "shrunk.json").ok()?;
        plan.execution.discards_server_logs = true;
        Some(plan)
    }

    /// Drops the choices that the run never used.
    pub(super) fn without_unmet(self, report: &RunReport) -> ShrinkCandidate {
        if report.unmet_choices.is_empty() {
            return self;
        }
        let unmet: BTreeSet<&String> = report.unmet_choices.iter().collect();
        let met = self
            .choices
            .filtered(&|_, name| !unmet.contains(&name.to_string()));
        ShrinkCandidate {
            choices: Arc::new(met),
            scenario: self.scenario,
        }
    }

    /// Returns the candidate without the timeline steps at these indices.
    fn without_timeline_steps(mut self, indices: &[usize]) -> ShrinkCandidate {
        let steps = list(&self.scenario, "timeline").iter().enumerate();
        let kept = steps.filter(|(index, _)| !indices.contains(index));
        self.scenario["timeline"] = kept.map(|(_, step)| step.clone()).collect();
        self
    }

    /// Tests the candidate against `wanted`, and returns it without the steps that its edit has left
    /// without effect. `before` has the outcomes of the steps without that edit.
    pub(crate) fn evaluate(
        self,
        wanted: &ShrinkGoal,
        most: ShrinkSizeLimit,
        before: &[StepReport],
    ) -> (ShrinkCandidate, ShrinkTrialResult) {
        let ineffective_steps = |trial: &ShrinkTrialResult| match &trial.reproduced {
            Some(report) => newly_ineffective_steps(&report.steps, before),
            None => Vec::new(),
        };

        let first = self.reproduce(wanted, most);
        let ineffective = ineffective_steps(&first);
        if ineffective.is_empty() {
            return (self, first);
        }

        let pruned = self.without_timeline_steps(&ineffective);
        let mut second = pruned.reproduce(wanted, most);
        second.cost += first.cost;
        if !ineffective_steps(&second).is_empty() {
            second.reproduced = None;
        }
        (pruned, second)
    }

    /// Looks for the finding, for the original's reason. A run that exceeds `most` is rejected.
    fn reproduce(&self, wanted: &ShrinkGoal, most: ShrinkSizeLimit) -> ShrinkTrialResult {
        let Some(plan) = wanted.plan_of(self) else {
            return ShrinkTrialResult::rejected(VALIDATION_COST);
        };

        let mut trial = self.run_once(plan.clone(), wanted, most);
        if trial.reproduced.is_some() && wanted.by_steps {
            let idle = self.run_without_steps(&plan, wanted, most);
            trial.cost += idle.cost;
            if idle.reproduced.is_some() {
                trial.reproduced = None;
            }
        }
        trial
    }

    /// Looks for the finding in `plan` without its timeline and faults.
    pub(super) fn run_without_steps(
        &self,
        plan: &Plan,
        wanted: &ShrinkGoal,
        most: ShrinkSizeLimit,
    ) -> ShrinkTrialResult {
        let mut idle = plan.with_steps(|_| false);
        idle.faults.specs.clear();
        self.run_once(idle, wanted, most)
    }

    /// Runs `plan` with the candidate's choices, and looks for the finding.
    fn run_once(
        &self,
        mut plan: Plan,
        wanted: &ShrinkGoal,
        most: ShrinkSizeLimit,
    ) -> ShrinkTrialResult {
        // The simulator then stops a candidate that grows too large, and reports its budget.
        plan.limits.max_events = plan.limits.max_events.min(most.events);
        let plan = Arc::new(plan);

        // Choices that the schedule omits take their defaults, so the seed 0 only labels the run.
        let run = catch_panic(|| {
            let mut runner = ScenarioRunner::new(Arc::clone(&plan), plan.version);
            runner.follow(0, &self.choices, &mut NoTrace)
        });
        // A panic is a different defect from the finding that is being preserved.
        let Ok(report) = run else {
            return ShrinkTrialResult::rejected(plan.work_of(0));
        };

        let cost = plan.work_of(report.effective_events()) + replay_cost(&self.choices);

        let is_small = report.commands.issued <= most.commands;
        let is_complete = !report
            .findings_total
            .contains_key(CheckId::BudgetExceeded.name());
        let is_same_bug = is_small && is_complete && wanted.is_met_by(&report);
        let reproduced = is_same_bug.then(|| Box::new(report));
        ShrinkTrialResult { reproduced, cost }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(outcomes: &[StepOutcome]) -> Vec<StepReport> {
        let report = |(index, outcome): (usize, &_)| StepReport::new(index, "".into(), *outcome);
        outcomes.iter().enumerate().map(report).collect()
    }

    #[test]
    fn a_step_may_stay_without_effect_but_may_not_lose_it() {
        use StepOutcome::{Applied, NoEffect, Unfinished};
        let before = steps(&[Applied, Applied, Unfinished]);

        assert!(newly_ineffective_steps(&steps(&[Applied, Unfinished]), &before).is_empty());
        assert_eq!(
            newly_ineffective_steps(&steps(&[Applied, NoEffect, Unfinished]), &before),
            [1]
        );
    }
}
