//! The report of `rebound check`.

use itertools::Itertools;
use rebound_sim::results::{MODEL, ScenarioTestResult, ScenarioTestTotals};
use rebound_sim::scenario::FormerDefaults;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::baseline::KeptHarmChange;
use super::execute::{RegressionTaskResult, is_untested};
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
    /// The indices of the `items` that pass because their findings were recorded. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub still_flagged: Vec<usize>,
    /// The indices of the `items` that left a part of their stated rule untested. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub untested_rules: Vec<usize>,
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
    /// True if the check was stopped, so that items or seeds are missing. Otherwise missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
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

    /// Returns the report that has only these results.
    pub fn new<'r>(results: impl IntoIterator<Item = &'r RegressionTaskResult>) -> CheckReport {
        let results = results.into_iter().collect_vec();
        let items = results
            .iter()
            .map(|result| result.item.clone())
            .collect_vec();
        let still_flagged = results.iter().positions(|result| result.is_still_flagged());
        let untested_rules = results.iter().positions(|result| result.has_untested_rule);

        CheckReport {
            schema: CheckReport::SCHEMA.to_owned(),
            model: MODEL.to_owned(),
            totals: ScenarioTestTotals::of(&items),
            items,
            still_flagged: still_flagged.collect(),
            untested_rules: untested_rules.collect(),
            stopped: false,
            skipped: Vec::new(),
            warnings: Vec::new(),
            former_defaults: Vec::new(),
            harm_changes: Vec::new(),
            retested: Vec::new(),
            next: Vec::new(),
            smallest_clean_sample: None,
        }
    }

    /// Returns whether the item at `index` is a seed or an expectation whose runs have tested nothing.
    pub fn is_untested(&self, index: usize) -> bool {
        is_untested(&self.items[index], self.untested_rules.contains(&index))
    }

    pub fn count_untested(&self) -> usize {
        let indices = 0..self.items.len();
        indices.filter(|index| self.is_untested(*index)).count()
    }

    /// Adds the report of another folder.
    pub fn append(&mut self, other: CheckReport) {
        let offset = self.items.len();
        let shift = |index: &usize| offset + index;
        self.still_flagged
            .extend(other.still_flagged.iter().map(shift));
        self.untested_rules
            .extend(other.untested_rules.iter().map(shift));

        self.items.extend(other.items);
        self.totals = ScenarioTestTotals::of(&self.items);
        self.skipped.extend(other.skipped);
        self.warnings.extend(other.warnings);
        self.former_defaults.extend(other.former_defaults);
        self.harm_changes.extend(other.harm_changes);
        self.retested.extend(other.retested);
        self.next.extend(other.next);
        self.stopped |= other.stopped;

        let samples = [self.smallest_clean_sample, other.smallest_clean_sample];
        self.smallest_clean_sample = samples.into_iter().flatten().min();
    }
}
