//! The items of the report of `rebound check`, and the file of regression seeds.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::CheckId;
use super::run::{RunReport, Verdict};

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
    /// Too few seeds were run to judge the expectation, and they do not refute it. For a regression
    /// seed: its run has tested nothing.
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

/// The file of regression seeds, `regressions.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RegressionSeedFile {
    /// Always `rebound.regressions/1`.
    pub schema: String,
    /// The seeds.
    pub regressions: Vec<RegressionSeed>,
}

impl RegressionSeedFile {
    /// The value of [`RegressionSeedFile::schema`].
    pub const SCHEMA: &str = "rebound.regressions/1";
}

/// A seed that once exposed a problem, with its expected result. An entry of the file may also have
/// a model version and a schedule, which this type ignores.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RegressionSeed {
    /// The scenario's path, relative to the regression file.
    pub scenario: String,
    /// The behaviour that nodes follow.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The verdict.
    pub verdict: Verdict,
    /// The checks that have a finding, in alphabetical order.
    pub findings: Vec<CheckId>,
    /// Hash of the trace, 32 hexadecimal digits; empty until it is known (`check --keep`
    /// fills it in).
    pub trace_hash: String,
    /// The reason for keeping the seed.
    pub note: String,
}

impl RegressionSeed {
    /// Compares `run` with the expected result.
    pub fn judge(&self, run: &RunReport) -> CheckOutcome {
        if self.verdict != run.verdict || self.sorted_findings() != checks_found(run) {
            CheckOutcome::Failed
        } else if self.trace_hash != run.trace_hash {
            CheckOutcome::Drifted
        } else {
            CheckOutcome::Passed
        }
    }

    /// Returns this entry with the result of `run` as the expected one.
    pub fn kept(&self, run: &RunReport) -> RegressionSeed {
        RegressionSeed {
            verdict: run.verdict,
            findings: checks_found(run),
            trace_hash: run.trace_hash.clone(),
            ..self.clone()
        }
    }

    /// Describes the expected result.
    pub fn expected(&self) -> String {
        format_outcome(self.verdict, &self.sorted_findings(), &self.trace_hash)
    }

    fn sorted_findings(&self) -> Vec<CheckId> {
        let mut findings = self.findings.clone();
        findings.sort_unstable_by_key(|check| check.name());
        findings.dedup();
        findings
    }
}

/// Describes the result of `run` in the format of [`RegressionSeed::expected`].
pub(crate) fn describe_outcome(run: &RunReport) -> String {
    format_outcome(run.verdict, &checks_found(run), &run.trace_hash)
}

/// Returns the checks that have a finding, sorted by name.
fn checks_found(run: &RunReport) -> Vec<CheckId> {
    let mut found: Vec<CheckId> = CheckId::ALL
        .into_iter()
        .filter(|check| run.found().any(|name| name == check.name()))
        .collect();
    found.sort_unstable_by_key(|check| check.name());
    found
}

fn format_outcome(verdict: Verdict, findings: &[CheckId], trace_hash: &str) -> String {
    let names: Vec<_> = findings.iter().map(|check| check.name()).collect();
    let findings = if names.is_empty() {
        String::new()
    } else {
        format!(" ({})", names.join(", "))
    };
    let trace = if trace_hash.is_empty() {
        "unknown"
    } else {
        trace_hash
    };
    format!("{}{findings}, trace {trace}", verdict.name())
}
