//! Candidates for a smaller failing run, and the test of whether they still reproduce the failure.

use std::collections::BTreeSet;
use std::sync::Arc;

use rebound_engine::Schedule;
use rebound_sim::results::{CheckId, FindingIdentity, RunReport};
use rebound_sim::scenario::{Plan, validate_document};
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_128;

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
    pub fn rejected(cost: u64) -> ShrinkTrialResult {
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
    /// A program's failure that must recur too.
    pub failure: Option<FindingIdentity>,
    /// Set if the original finding depends on a step or fault. A candidate that also has the
    /// finding without any is then rejected, because its finding has another reason.
    pub by_steps: bool,
    /// The plan that is being minimised. Its programs take part in every candidate.
    pub original: Arc<Plan>,
}

/// The size limit for a candidate.
#[derive(Copy, Clone, Debug)]
pub(super) struct ShrinkSizeLimit {
    pub events: u64,
    pub commands: u64,
}

/// Returns the elements of the array `field` of `object`, or none if it is missing.
pub(super) fn list<'v>(object: &'v Value, field: &str) -> &'v [Value] {
    object[field].as_array().map_or(&[], Vec::as_slice)
}

/// The cost of building a world, in events of equal duration.
const WORLD_COST: u64 = 1_000;

impl ShrinkCandidate {
    /// Returns a hash for deduplication, or `None` if hashing would take longer than running.
    pub fn key(&self) -> Option<u128> {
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
        plan.extensions_mut().discards_server_logs = true;
        Some(plan)
    }

    /// Drops the choices that the run never used.
    pub(super) fn without_unmet(self, report: &RunReport) -> ShrinkCandidate {
        if report.unmet_choices.is_empty() {
            return self;
        }
        let unmet: BTreeSet<&String> = report.unmet_choices.iter().collect();
        let choices = self.choices.choices.iter();
        let met = choices.filter(|(name, _)| !unmet.contains(&name.to_string()));
        ShrinkCandidate {
            choices: Arc::new(met.map(|(name, answer)| (name.clone(), *answer)).collect()),
            scenario: self.scenario,
        }
    }

    /// Returns the candidate without its timeline and faults.
    pub(super) fn without_steps(&self) -> ShrinkCandidate {
        let mut scenario = self.scenario.clone();
        if let Some(fields) = scenario.as_object_mut() {
            fields.remove("timeline");
            fields.remove("faults");
        }
        ShrinkCandidate {
            scenario,
            choices: Arc::clone(&self.choices),
        }
    }

    /// Tests the candidate against `wanted`. A run that exceeds `most` is rejected.
    pub fn evaluate(&self, wanted: &ShrinkGoal, most: ShrinkSizeLimit) -> ShrinkTrialResult {
        let mut trial = self.run_once(wanted, most);
        if trial.reproduced.is_some() && wanted.by_steps {
            let idle = self.without_steps().run_once(wanted, most);
            trial.cost += idle.cost;
            if idle.reproduced.is_some() {
                trial.reproduced = None;
            }
        }
        trial
    }

    /// Runs the candidate once, with the original programs, and looks for the finding.
    pub fn run_once(&self, wanted: &ShrinkGoal, most: ShrinkSizeLimit) -> ShrinkTrialResult {
        let plan = self
            .plan()
            .and_then(|plan| plan.with_programs_of(&wanted.original).ok());
        let Some(mut plan) = plan else {
            return ShrinkTrialResult::rejected(WORLD_COST / 10);
        };

        // The simulator then stops a candidate that grows too large, and reports its budget.
        plan.limits.max_events = plan.limits.max_events.min(most.events);
        let behaviour = plan.behaviour;
        // Each cluster node has a table of 16,384 slots.
        let slots = plan.cluster.as_ref().map_or(0, |_| plan.nodes.len() as u64);
        let world = WORLD_COST * (1 + slots);

        // Choices that the schedule omits take their defaults, so the seed 0 only labels the run.
        let run = catch_panic(|| {
            ScenarioRunner::new(Arc::new(plan), behaviour).follow(0, &self.choices, &mut NoTrace)
        });
        // A panic is a different defect from the finding that is being preserved.
        let Ok(report) = run else {
            return ShrinkTrialResult::rejected(WORLD_COST);
        };

        // Copying and looking up a choice costs about four events.
        let choices = 4 * self.choices.choices.len() as u64;
        let cost = world + choices + report.events;

        let is_small = report.commands.issued <= most.commands;
        let is_complete = !report
            .findings_total
            .contains_key(CheckId::BudgetExceeded.name());
        let mut required = wanted.failure.iter().chain([&wanted.finding]);
        let has_findings = required.all(|finding| finding.find(&report).is_some());
        let reproduced = (is_small && is_complete && has_findings).then(|| Box::new(report));
        ShrinkTrialResult { reproduced, cost }
    }
}
