//! Outcomes of timeline steps, for one run and summed over many.

use std::sync::Arc;

use rebound_engine::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The outcome of a timeline step.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum StepOutcome {
    /// The step took effect. A failover has taken effect once a replica is promoted.
    Applied,
    /// The step started, and a fault or command of the same scenario stopped it. Scenarios do this
    /// on purpose, so it does not make a run inconclusive.
    Interrupted,
    /// The server or Sentinel answered with an error.
    Rejected,
    /// The step started and did not complete, although nothing interfered.
    Unfinished,
    /// The step had nothing to act on, such as a command for a dead node.
    NoEffect,
    /// The `when` condition never occurred.
    NeverTriggered,
    /// The run ended before the step was due.
    NotReached,
}

/// A timeline step in one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StepReport {
    /// The step's index in `timeline`.
    pub index: usize,
    /// The step's action, such as `FAILOVER TO new 6379 on old`.
    pub action: Arc<str>,
    /// True if the scenario allows the step to fail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_fail: bool,
    /// The outcome.
    pub outcome: StepOutcome,
    /// The reason why the step did not take effect, in full sentences. Missing if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// True if a command of the step never got its reply. A blocking command may rightly wait for
    /// ever, so only a comparison with another run can judge this.
    #[serde(skip)]
    pub lacks_reply: bool,
}

impl StepReport {
    /// Creates the report of a step that must not fail, without a reason.
    pub fn new(index: usize, action: Arc<str>, outcome: StepOutcome) -> StepReport {
        StepReport {
            index,
            action,
            may_fail: false,
            outcome,
            reason: None,
            lacks_reply: false,
        }
    }

    /// Returns whether this step keeps the run from being clean.
    pub fn failed(&self) -> bool {
        !self.may_fail
            && !matches!(
                self.outcome,
                StepOutcome::Applied | StepOutcome::Interrupted
            )
    }
}

/// A timeline step over many seeds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StepSweepSummary {
    /// The step's index in `timeline`.
    pub index: usize,
    /// The step's action, such as `FAILOVER TO new 6379 on old`.
    pub action: Arc<str>,
    /// Runs that were counted.
    pub runs: u64,
    /// Runs in which the step took effect.
    pub applied: u64,
    /// Runs in which the step failed and was not allowed to.
    pub failed: u64,
    /// The lowest seed in which the step failed, or else the lowest in which it did not take effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub example: Option<IneffectiveStepExample>,
}

/// A run in which a step did not take effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct IneffectiveStepExample {
    /// The seed, as a decimal string.
    pub seed: String,
    /// The reason why the step did not take effect.
    pub reason: String,
}

impl StepSweepSummary {
    /// Adds the steps of the run with `seed` to `sums`.
    pub fn add_run(sums: &mut Vec<StepSweepSummary>, seed: u64, steps: &[StepReport]) {
        let summaries = steps.iter().map(|step| StepSweepSummary {
            index: step.index,
            action: Arc::clone(&step.action),
            runs: 1,
            applied: u64::from(step.outcome == StepOutcome::Applied),
            failed: u64::from(step.failed()),
            example: step.reason.clone().map(|reason| IneffectiveStepExample {
                seed: seed.to_string(),
                reason,
            }),
        });
        StepSweepSummary::merge_all(sums, summaries);
    }

    /// Adds summaries of other seeds to `sums`. The result does not depend on the order of merging.
    pub fn merge_all(
        sums: &mut Vec<StepSweepSummary>,
        more: impl IntoIterator<Item = StepSweepSummary>,
    ) {
        for (index, other) in more.into_iter().enumerate() {
            match sums.get_mut(index) {
                Some(sum) => sum.merge(other),
                None => sums.push(other),
            }
        }
    }

    fn merge(&mut self, other: StepSweepSummary) {
        let theirs = other.example_rank();
        if theirs.is_some() && (self.example.is_none() || theirs < self.example_rank()) {
            self.example = other.example;
        }
        self.runs += other.runs;
        self.applied += other.applied;
        self.failed += other.failed;
    }

    /// The better example has the lower rank.
    fn example_rank(&self) -> Option<(bool, u64)> {
        let seed = self.example.as_ref()?.seed.parse().ok()?;
        Some((self.failed == 0, seed))
    }
}

/// The point at which a budget stopped a run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BudgetExhaustion {
    /// The virtual time at which the run stopped, in nanoseconds.
    pub at_ns: u64,
    /// The scenario's `phases.load_until`, in nanoseconds.
    pub planned_ns: u64,
    /// The setting that was exceeded, such as `budget.max_events`.
    pub setting: String,
    /// The value of that setting. If it is unset, the events that the run had taken.
    pub limit: u64,
    /// The events by which the run exceeded what its load explains. Missing unless that stopped it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unexplained_events: Option<u64>,
    /// The command that the run's programs sent most often, with its count. Missing if they sent none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub busiest_request: Option<String>,
}

impl BudgetExhaustion {
    /// Records that `setting` stopped a run at `at`, when its load was planned until `planned`.
    pub fn new(at: Time, planned: Time, setting: &str, limit: u64) -> BudgetExhaustion {
        BudgetExhaustion {
            at_ns: at.nanos(),
            planned_ns: planned.nanos(),
            setting: setting.to_owned(),
            limit,
            unexplained_events: None,
            busiest_request: None,
        }
    }

    /// Returns the sentence about the busiest request after a space, or else nothing.
    pub fn busiest_request_suffix(&self) -> String {
        match &self.busiest_request {
            Some(request) => format!(" The busiest request was {request}."),
            None => String::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_is_the_lowest_failed_seed_in_any_order() {
        let runs = [
            (1, StepOutcome::Applied),
            (2, StepOutcome::Interrupted),
            (9, StepOutcome::Rejected),
            (10, StepOutcome::NoEffect),
        ];
        for order in [[0, 1, 2, 3], [3, 2, 1, 0], [1, 3, 0, 2]] {
            let mut sums = Vec::new();
            for (seed, outcome) in order.map(|index| runs[index]) {
                let step = StepReport {
                    lacks_reply: false,
                    index: 0,
                    action: "FAILOVER on a".into(),
                    may_fail: false,
                    outcome,
                    reason: (outcome != StepOutcome::Applied).then(|| format!("{outcome:?}")),
                };
                StepSweepSummary::add_run(&mut sums, seed, &[step]);
            }
            let sum = &sums[0];
            assert_eq!((sum.runs, sum.applied, sum.failed), (4, 1, 2));
            let example = sum.example.as_ref().expect("an example");
            assert_eq!((&*example.seed, &*example.reason), ("9", "Rejected"));
        }
    }
}
