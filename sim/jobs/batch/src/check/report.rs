//! The report of `rebound check`.

use rebound_sim::results::{MODEL, ScenarioTestResult, ScenarioTestTotals};
use rebound_sim::scenario::FormerDefaults;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::baseline::KeptHarmChange;
use super::retest::RetestedSeed;
use super::selection::SkippedFile;
use super::tasks::RegressionTask;
use super::versions::KeptVersionWarning;

/// The result of `rebound check --format json`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckReport {
    /// Always `rebound.check/1`.
    pub schema: String,
    /// The model's version.
    pub model: String,
    /// Regression seeds first, then the scenarios' expectations, each in the files' order.
    pub items: Vec<ScenarioTestResult>,
    /// The files of which nothing was checked. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<SkippedFile>,
    /// The kept seeds that run another version than their scenario names. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<KeptVersionWarning>,
    /// The scenarios that have taken values from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_defaults: Vec<ScenarioFormerDefaults>,
    /// The clear differences between the harm of kept seeds and their entries. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub harm_changes: Vec<KeptHarmChange>,
    /// The number of items with each outcome.
    pub totals: ScenarioTestTotals,
    /// In a retest, the findings of each item that are gone, remain or are new. Otherwise missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retested: Vec<RetestedSeed>,
    /// The commands to run next. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next: Vec<String>,
    /// The fewest seeds with which an expectation that needs no flagged run has passed.
    #[serde(skip)]
    pub smallest_clean_sample: Option<u64>,
}

/// A scenario whose seeds or expectations were checked under the defaults of format 1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScenarioFormerDefaults {
    /// The scenario's name.
    pub scenario: String,
    /// The values that it has taken.
    pub values: FormerDefaults,
}

impl ScenarioFormerDefaults {
    /// Returns those of `tasks`, each once.
    pub(super) fn of(tasks: &[RegressionTask]) -> Vec<ScenarioFormerDefaults> {
        let mut all = Vec::new();
        for task in tasks {
            let taken = ScenarioFormerDefaults {
                scenario: task.plan.name.clone(),
                values: task.plan.former_defaults(&[task.version]),
            };
            if !taken.values.is_empty() && !all.contains(&taken) {
                all.push(taken);
            }
        }
        all
    }
}

impl CheckReport {
    /// The value of [`CheckReport::schema`].
    pub const SCHEMA: &str = "rebound.check/1";

    /// Returns the report that has only these items.
    pub fn new(items: Vec<ScenarioTestResult>) -> CheckReport {
        CheckReport {
            schema: CheckReport::SCHEMA.to_owned(),
            model: MODEL.to_owned(),
            totals: ScenarioTestTotals::of(&items),
            items,
            skipped: Vec::new(),
            warnings: Vec::new(),
            former_defaults: Vec::new(),
            harm_changes: Vec::new(),
            retested: Vec::new(),
            next: Vec::new(),
            smallest_clean_sample: None,
        }
    }

    /// Adds the report of another folder.
    pub fn append(&mut self, other: CheckReport) {
        self.items.extend(other.items);
        self.totals = ScenarioTestTotals::of(&self.items);
        self.skipped.extend(other.skipped);
        self.warnings.extend(other.warnings);
        self.former_defaults.extend(other.former_defaults);
        self.harm_changes.extend(other.harm_changes);
        self.retested.extend(other.retested);
        self.next.extend(other.next);

        let samples = [self.smallest_clean_sample, other.smallest_clean_sample];
        self.smallest_clean_sample = samples.into_iter().flatten().min();
    }
}
