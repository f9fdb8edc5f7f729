//! The report of the model checker: its bounds, and a verdict for each check.

use rebound_sim::results::CheckId;
use rebound_sim::scenario::FormerDefaults;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::bounds::ExplorationBounds;

/// The result of model checking: `rebound explore --format json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExploreReport {
    /// Always `rebound.explore/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The values that the scenario has taken from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    pub former_defaults: FormerDefaults,
    /// The behaviour that nodes follow.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The bounds that were explored.
    pub bounds: ExplorationBounds,
    /// The number of distinct states.
    pub states: u64,
    /// The greatest number of steps needed to reach a state.
    pub depth: u64,
    /// True if the search finished, false if it was stopped.
    pub complete: bool,
    /// The reason for stopping, with an estimate of the remaining work. Missing if the search is
    /// complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<EarlyStopDetails>,
    /// True if a part of the scenario's stated rule applied to no request in the explored states.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub untested_rule: bool,
    /// The sentence that names those parts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub untested: Option<String>,
    /// The result of each check.
    pub checks: Vec<CheckVerdict>,
    /// The parts of the scenario that the exploration ignores, with the reasons.
    pub left_out: Vec<String>,
}

impl ExploreReport {
    /// The value of [`ExploreReport::schema`].
    pub(crate) const SCHEMA: &str = "rebound.explore/1";
}

/// The circumstances of a search that was stopped early.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EarlyStopDetails {
    /// The limit that stopped it.
    pub by: ExploreStopReason,
    /// The estimated number of states five steps deeper, extrapolated from the latest growth rate.
    /// Missing if the search was too short.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub estimate: Option<u64>,
}

/// The reason that a search was stopped.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ExploreStopReason {
    /// The number of states.
    States,
    /// The memory of the process.
    Memory,
    /// An interruption by the user.
    Interrupt,
}

impl EarlyStopDetails {
    /// Estimates from the number of states at each depth. The last depth is incomplete.
    pub(crate) fn new(by: ExploreStopReason, widths: &[u64]) -> EarlyStopDetails {
        let [earlier @ .., before, last, _] = widths else {
            return EarlyStopDetails { by, estimate: None };
        };
        let next = |width: &u64| {
            let wider = (u128::from(*width) * u128::from(*last)).checked_div((*before).into())?;
            Some(u64::try_from(wider).unwrap_or(u64::MAX))
        };
        // The last complete depth, the incomplete one, and five more.
        let ahead = std::iter::successors(Some(*last), next).take(7);
        let estimate = ahead.fold(earlier.iter().sum::<u64>() + before, u64::saturating_add);
        EarlyStopDetails {
            by,
            estimate: Some(estimate.max(widths.iter().sum())),
        }
    }
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckVerdict {
    /// The check.
    pub check: CheckId,
    /// A shortest interleaving that violates the check, if there is one.
    pub broken: Option<Counterexample>,
}

/// An interleaving that violates a check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Counterexample {
    /// The bounds within which it was found.
    pub bounds: ExplorationBounds,
    /// A description of each step.
    pub steps: Vec<String>,
    /// A scenario that reproduces the violation in a timed run, independently of the seed. Null if
    /// none was found.
    pub run: Option<Value>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_continues_the_last_whole_step() {
        let estimate =
            |widths: &[u64]| EarlyStopDetails::new(ExploreStopReason::States, widths).estimate;
        assert_eq!(estimate(&[1, 2, 4, 3]), Some(511));
        assert_eq!(estimate(&[1, 8, 4, 1]), Some(16));
        assert_eq!(estimate(&[1, 10_000, 7]), Some(u64::MAX));
        assert_eq!(estimate(&[1, 9]), None);
    }
}
