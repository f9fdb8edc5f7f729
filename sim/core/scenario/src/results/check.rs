//! The items of the report of `rebound check`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::RunCoverage;

/// The result for one regression seed or expectation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScenarioTestResult {
    /// A regression seed or an expectation.
    pub kind: ScenarioTestKind,
    /// The scenario's path.
    pub scenario: String,
    /// The behaviour that nodes followed.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The seed, or the range of seeds as `A..B`.
    pub seeds: String,
    /// The outcome.
    pub outcome: CheckOutcome,
    /// The expected result, as text.
    pub expected: String,
    /// The actual result, as text.
    pub found: String,
    /// The note of a regression seed, or the reason of an expectation of real servers. Missing if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The command that reproduces a difference.
    pub replay: Option<String>,
    /// The parts of the scenario that its runs exercised. Missing for a retest and a kept test.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coverage: Option<RunCoverage>,
    /// The parts that it needs, and that its runs did not exercise. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub untested: Vec<String>,
    /// The limits of the result, as `run` or `sweep` prints them. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub caveats: Vec<String>,
}

/// The kind of a checked item.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ScenarioTestKind {
    /// A seed of the regression file.
    Regression,
    /// An entry of a scenario's `expect`.
    Expectation,
}

/// The outcome of a checked item.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum CheckOutcome {
    /// As expected.
    Passed,
    /// The verdict and the findings are as expected, but the trace hash differs.
    Drifted,
    /// Not as expected.
    Failed,
    /// The runs do not refute it, but they are too few or have not tested it.
    NotJudged,
}

/// The number of items with each outcome.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScenarioTestTotals {
    /// As expected.
    pub passed: u64,
    /// As expected, but with another trace hash.
    pub drifted: u64,
    /// Not as expected.
    pub failed: u64,
    /// Neither refuted nor confirmed, for lack of seeds or of a fault. Missing if there are none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub not_judged: u64,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl ScenarioTestTotals {
    /// Counts the outcomes of `items`.
    pub fn of(items: &[ScenarioTestResult]) -> ScenarioTestTotals {
        let mut totals = ScenarioTestTotals::default();
        for item in items {
            match item.outcome {
                CheckOutcome::Passed => totals.passed += 1,
                CheckOutcome::Drifted => totals.drifted += 1,
                CheckOutcome::Failed => totals.failed += 1,
                CheckOutcome::NotJudged => totals.not_judged += 1,
            }
        }
        totals
    }
}
