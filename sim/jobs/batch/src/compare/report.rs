//! The report types of `rebound compare`: metrics and their differences between server behaviours.

use std::collections::BTreeMap;

use rebound_pool::sinks::metrics::RedirectPostponeTimeSeries;
use rebound_sim::results::RunCoverage;
use rebound_sim::scenario::FormerDefaults;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::findings::CheckFindingCounts;
use super::harms::HarmTable;
use super::variants::VariantComparison;
use rebound_sim::results::{
    CheckId, ClientGroupReport, StepSweepSummary, SweepSeedCoverage, TruncatedSeedList,
    VerdictCounts,
};

/// The report of a comparison: `rebound compare --format json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CompareReport {
    /// Always `rebound.compare/1`.
    pub schema: String,
    /// The model's version.
    pub model: String,
    /// The seeds, the same for every behaviour.
    pub seeds: SweepSeedCoverage,
    /// The method behind the confidence intervals.
    pub intervals: ConfidenceMethod,
    /// The results for each scenario.
    pub scenarios: Vec<ScenarioComparison>,
    /// The comparison of the scenarios with each other, each under one behaviour. Missing if
    /// behaviours were compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variants: Option<VariantComparison>,
    /// The harm to clients: a table for each scenario, or one for all `variants`. Missing with
    /// `--suggest`, and in reports of earlier releases.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tables: Vec<HarmTable>,
}

impl CompareReport {
    /// The value of [`CompareReport::schema`].
    pub const SCHEMA: &str = "rebound.compare/1";

    /// Returns a report without variants and tables.
    pub(super) fn new(
        model: &str,
        seeds: SweepSeedCoverage,
        scenarios: Vec<ScenarioComparison>,
    ) -> CompareReport {
        CompareReport {
            schema: CompareReport::SCHEMA.to_owned(),
            model: model.to_owned(),
            seeds,
            intervals: ConfidenceMethod {
                method: "paired t".to_owned(),
                level_percent: 95,
                resamples: 0,
            },
            scenarios,
            variants: None,
            tables: Vec::new(),
        }
    }
}

/// The method behind the confidence intervals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfidenceMethod {
    /// `paired t`. Older reports have `paired percentile bootstrap`.
    pub method: String,
    /// The confidence level, in percent.
    pub level_percent: u32,
    /// The number of resamples of a bootstrap, and otherwise zero.
    pub resamples: u64,
}

/// One scenario under each behaviour.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScenarioComparison {
    /// The scenario's name.
    pub scenario: String,
    /// The values that the scenario has taken from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    pub former_defaults: FormerDefaults,
    /// The scenario's path as given on the command line. Empty in reports of earlier releases.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub scenario_path: String,
    /// The overrides of `--set`, as `KEY=VALUE`, then the options that identify programs, such as
    /// `--program GROUP=COMMAND`. Missing if the command had neither.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
    /// Hash of the scenario file, 32 hexadecimal digits.
    pub scenario_hash: String,
    /// The behaviours, in the requested order.
    #[serde(rename = "behaviours")]
    pub versions: Vec<VersionResults>,
}

impl ScenarioComparison {
    /// Returns the overrides with which another command has the same findings. Only a comparison
    /// has `stale-read` on by default.
    pub fn overrides_to_reproduce(&self) -> Vec<String> {
        let mut overrides = self.overrides.clone();
        let check = CheckId::StaleRead.name();
        let mut columns = self.versions.iter();
        if columns.any(|column| column.findings.contains_key(check)) {
            overrides.push(format!("{check}=yes"));
        }
        overrides
    }
}

/// The results under one behaviour.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VersionResults {
    /// The behaviour's name.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The rules that were read from Valkey's source but never compared with a real server, such as
    /// `clusters of 9.2`. Missing if all rules were compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_compared: Option<String>,
    /// Runs by verdict.
    pub verdicts: VerdictCounts,
    /// The parts of the scenario that the runs exercised. Missing if an earlier release ran some of
    /// the seeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coverage: Option<RunCoverage>,
    /// The number of runs in which each timeline step took effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<StepSweepSummary>,
    /// The findings of each check that has any, by the check's name. Missing in reports of earlier
    /// releases.
    #[serde(default)]
    pub findings: BTreeMap<String, CheckFindingCounts>,
    /// The distribution of each metric over the seeds, by name. Times are in nanoseconds.
    pub figures: BTreeMap<String, DistributionSummary>,
    /// Each client's longest time without a read served, in nanoseconds, over all clients of all
    /// runs.
    pub client_read_outages: DistributionSummary,
    /// Each client's longest time without a write served, in nanoseconds.
    pub client_write_outages: DistributionSummary,
    /// The application-level results of each client group over all runs, in the scenario's order.
    /// Missing in reports of earlier releases.
    #[serde(default)]
    pub groups: Vec<ClientGroupReport>,
    /// Errors that reached applications in all runs, by code.
    pub errors: BTreeMap<String, u64>,
    /// The flagged seeds.
    pub flagged_seeds: TruncatedSeedList,
    /// The first flagged seed with the longest redirect chain, as a decimal string.
    pub worst_seed: Option<String>,
    /// The mean paired difference from the first behaviour, for each metric. Null for the first
    /// behaviour.
    pub against_first: Option<BTreeMap<String, MeanDifference>>,
    /// The time series, summed over all runs. All behaviours of a scenario have the same bin width.
    /// Missing in reports of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub course: Option<RedirectPostponeTimeSeries>,
}

/// Summary statistics of a distribution.
#[derive(Copy, Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DistributionSummary {
    /// The mean.
    pub mean: f64,
    /// The median, by nearest rank.
    pub p50: u64,
    /// The 99th percentile, by nearest rank.
    pub p99: u64,
    /// The maximum.
    pub max: u64,
}

impl DistributionSummary {
    pub(super) fn of(values: &[u64]) -> DistributionSummary {
        let mut counts = BTreeMap::new();
        for value in values {
            *counts.entry(*value).or_insert(0) += 1;
        }
        DistributionSummary::of_counts(&counts)
    }

    /// Summarises a histogram that maps each value to its count.
    pub(super) fn of_counts(counts: &BTreeMap<u64, u64>) -> DistributionSummary {
        let total: u64 = counts.values().sum();
        let Some((max, _)) = counts.last_key_value() else {
            return DistributionSummary::default();
        };
        let ranked = |percent: u64| {
            let rank = (u128::from(total) * u128::from(percent))
                .div_ceil(100)
                .max(1);
            let mut below = 0_u128;
            let index = counts.iter().find(|(_, count)| {
                below += u128::from(**count);
                below >= rank
            });
            index.map_or(*max, |(value, _)| *value)
        };
        let weighted_values = counts
            .iter()
            .map(|(value, count)| u128::from(*value) * u128::from(*count));
        DistributionSummary {
            mean: weighted_values.sum::<u128>() as f64 / total as f64,
            p50: ranked(50),
            p99: ranked(99),
            max: *max,
        }
    }
}

/// The difference between a behaviour's mean and that of the first behaviour.
#[derive(Copy, Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MeanDifference {
    /// The mean difference.
    pub mean: f64,
    /// The lower end of the confidence interval.
    pub low: f64,
    /// The upper end of the confidence interval.
    pub high: f64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_nearest_ranks() {
        let values: Vec<u64> = (1..=100).rev().collect();
        let spread = DistributionSummary::of(&values);
        assert_eq!((spread.p50, spread.p99, spread.max), (50, 99, 100));
        assert!((spread.mean - 50.5).abs() < 1e-9);
        let one = DistributionSummary::of(&[7]);
        assert_eq!((one.p50, one.p99, one.max), (7, 7, 7));
        assert_eq!(DistributionSummary::of(&[]), DistributionSummary::default());
    }
}
