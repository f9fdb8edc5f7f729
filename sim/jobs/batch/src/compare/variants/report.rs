//! The report types for comparing scenario variants: metrics, differences and suggested changes.

use std::collections::BTreeMap;

use rebound_pool::sinks::metrics::Metric;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::compare::report::MeanDifference;
pub use rebound_advice::patch::TimelineStepEdit;
pub use rebound_advice::report::SuggestedScenarioChange;

/// A comparison of scenarios with each other: of several files, `--vary` or `--suggest`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VariantComparison {
    /// One row for each entry of `scenarios`. The first is the baseline, and in a grid so is the
    /// first of each case. Suggested changes follow it, the best first.
    pub rows: Vec<VariantSummary>,
    /// The search of `--suggest`. Missing in other comparisons.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub search: Option<SuggestionScreening>,
}

/// The results of one variant of a scenario.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VariantSummary {
    /// A short name: a file, a setting with its value, or a change.
    pub label: String,
    /// Each metric by name. Times are in nanoseconds. Lost writes are missing if their check is
    /// off, and an outage is missing if a client never recovered from it.
    pub figures: BTreeMap<String, VariantMetricStats>,
    /// The timeline steps that ran, in the order of their mean times.
    pub steps: Vec<ExecutedTimelineStep>,
    /// The change that `--suggest` made. Missing for the baseline and in other comparisons.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<SuggestedScenarioChange>,
}

impl VariantSummary {
    /// Returns the figure of `metric`, if it was measured.
    pub fn figure(&self, metric: Metric) -> Option<&VariantMetricStats> {
        self.figures.get(metric.name())
    }

    /// Returns the effect on `metric`, if both this variant and the baseline measured it.
    pub fn effect(&self, metric: Metric) -> Option<VariantMetricVerdict> {
        self.figure(metric)?.effect
    }
}

/// One metric of one variant.
#[derive(Copy, Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VariantMetricStats {
    /// The mean per run.
    pub mean: f64,
    /// The lower end of the mean's confidence interval.
    pub low: f64,
    /// The upper end of the mean's confidence interval.
    pub high: f64,
    /// The mean paired difference from the baseline. Null for the baseline.
    pub against_first: Option<MeanDifference>,
    /// The conclusion from that difference. Null for the baseline.
    pub effect: Option<VariantMetricVerdict>,
}

/// The conclusion from the difference between a variant and the baseline in one metric.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum VariantMetricVerdict {
    /// The variant's mean is significantly lower.
    Lower,
    /// The variant's mean is significantly higher.
    Higher,
    /// The runs differ, but these seeds do not show in which direction.
    WithinNoise,
    /// All runs are equal, or the difference is at most 1% of the baseline's mean.
    Negligible,
}

/// A timeline step with the time at which it ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExecutedTimelineStep {
    /// The step's index in `timeline`.
    pub index: usize,
    /// The step's action, such as `FAILOVER TO new 6379 on old`.
    pub action: String,
    /// The virtual time in nanoseconds; over several runs, the mean of those in which it ran.
    pub at_ns: u64,
}

/// The changes that `--suggest` tried and did not rank.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SuggestionScreening {
    /// The seeds on which every change ran, as decimal strings. The ranking uses other seeds.
    pub screening_seeds: Vec<String>,
    /// The changes that were not ranked.
    pub discarded: Vec<DiscardedSuggestion>,
    /// True if the search was stopped, so that changes are missing. Otherwise missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
}

/// A change that was tried and not ranked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DiscardedSuggestion {
    /// Its short name.
    pub label: String,
    /// The reason, such as `no gain`.
    pub reason: String,
}
