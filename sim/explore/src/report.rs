//! What came of an exploration.

use rebound_sim::results::CheckId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::bounds::Bounds;

/// What came of an exploration: `rebound explore --format json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExploreReport {
    /// Always `rebound.explore/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The behaviour that nodes follow.
    pub behaviour: String,
    /// What may happen, in any order.
    pub bounds: Bounds,
    /// How many different states there are.
    pub states: u64,
    /// The most steps that it takes to reach one of them.
    pub depth: u64,
    /// Whether these are all; otherwise the search was stopped.
    pub complete: bool,
    /// Why it was stopped, and what lay ahead; missing if it is complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Stopped>,
    /// Each check, and whether an order breaks it.
    pub checks: Vec<Explored>,
    /// What of the scenario has no part in the exploration, and why.
    pub left_out: Vec<String>,
}

impl ExploreReport {
    /// The value of [`ExploreReport::schema`].
    pub const SCHEMA: &str = "rebound.explore/1";
}

/// A search that did not come to its end.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Stopped {
    /// What stopped it.
    pub by: Limit,
    /// How many states there are five steps farther, if their number goes on changing with each step
    /// as it last did; missing if the search was too short to tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub estimate: Option<u64>,
}

/// What stops a search.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Limit {
    /// The number of states.
    States,
    /// The memory of the process.
    Memory,
    /// Whoever watched it.
    Interrupt,
}

impl Stopped {
    /// From the states that were reached at each depth. Those of the last are not all there are.
    pub(crate) fn new(by: Limit, widths: &[u64]) -> Stopped {
        let [earlier @ .., before, last, _] = widths else {
            return Stopped { by, estimate: None };
        };
        let next = |width: &u64| {
            let wider = (u128::from(*width) * u128::from(*last)).checked_div((*before).into())?;
            Some(u64::try_from(wider).unwrap_or(u64::MAX))
        };
        // The last whole depth, the one that was begun, and five more.
        let ahead = std::iter::successors(Some(*last), next).take(7);
        let estimate = ahead.fold(earlier.iter().sum::<u64>() + before, u64::saturating_add);
        Stopped {
            by,
            estimate: Some(estimate.max(widths.iter().sum())),
        }
    }
}

/// What came of a check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Explored {
    /// Which.
    pub check: CheckId,
    /// A shortest order that breaks it, if one does.
    pub broken: Option<Counterexample>,
}

/// An order that breaks a check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Counterexample {
    /// What happened, in so few clients and commands.
    pub bounds: Bounds,
    /// The steps, in words.
    pub steps: Vec<String>,
    /// A run that shows the same, as a scenario in which nothing is left to a seed; none if no run was
    /// found that does.
    pub run: Option<Value>,
}

impl Counterexample {
    /// The run as a file's text.
    pub fn text(&self) -> Option<String> {
        self.run.as_ref().map(rebound_batch::shrink::text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_continues_the_last_whole_step() {
        let estimate = |widths: &[u64]| Stopped::new(Limit::States, widths).estimate;
        assert_eq!(estimate(&[1, 2, 4, 3]), Some(511));
        assert_eq!(estimate(&[1, 8, 4, 1]), Some(16));
        assert_eq!(estimate(&[1, 10_000, 7]), Some(u64::MAX));
        assert_eq!(estimate(&[1, 9]), None);
    }
}
