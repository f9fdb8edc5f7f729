//! Accumulates the metrics of one scenario's runs, separately for each server behaviour compared.

use std::collections::BTreeMap;

use rebound_pool::sinks::metrics::TimeSeriesAccumulator;
use rebound_pool::sinks::metrics::{Metric, RunMetrics};
use serde::{Deserialize, Serialize};

use super::findings::FindingsTally;
use super::harms::{HarmTable, HarmTally};
use super::intervals::means_with_intervals;
use super::report::{DistributionSummary, MeanDifference, ScenarioComparison, VersionResults};
use crate::checkpoint::CheckpointScenarioRef;
use crate::own_versions::OwnVersions;
use rebound_sim::results::{
    ClientGroupTally, ReadOrWrite, RunCoverage, RunReport, StepSweepSummary, TruncatedSeedList,
    Verdict, VerdictCounts,
};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;

/// The results under one behaviour.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct VersionTally {
    /// For each metric, the values in the order of seeds.
    values: Vec<Vec<u64>>,
    /// A histogram of each client's longest outage, from nanoseconds to the number of clients.
    read_outages: BTreeMap<u64, u64>,
    write_outages: BTreeMap<u64, u64>,
    verdicts: VerdictCounts,
    /// The runs in which the stated rule applied to no request.
    #[serde(default)]
    untested_runs: u64,
    #[serde(default)]
    coverage: RunCoverage,
    /// Empty in format version 1, as is `groups`.
    #[serde(default)]
    found: FindingsTally,
    /// The application-level results of each client group.
    #[serde(default)]
    groups: Vec<ClientGroupTally>,
    /// Errors by code in format version 1. Later versions count them in `groups`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    errors: BTreeMap<String, u64>,
    worst: Option<(u64, u64)>,
    /// The lowest flagged seeds.
    flagged: Vec<u64>,
    series: TimeSeriesAccumulator,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    steps: Vec<StepSweepSummary>,
    /// Empty in the checkpoints of earlier releases.
    #[serde(default, skip_serializing_if = "HarmTally::is_empty")]
    harms: HarmTally,
}

impl VersionTally {
    /// Adds the runs of later seeds.
    fn append(&mut self, later: VersionTally) {
        for (values, more) in self.values.iter_mut().zip(later.values) {
            values.extend(more);
        }
        for (outages, more) in [
            (&mut self.read_outages, later.read_outages),
            (&mut self.write_outages, later.write_outages),
        ] {
            for (span, clients) in more {
                *outages.entry(span).or_default() += clients;
            }
        }

        self.verdicts.add(&later.verdicts);
        self.untested_runs += later.untested_runs;
        self.coverage.add(&later.coverage);
        self.found.append(&later.found);
        ClientGroupTally::merge_all(&mut self.groups, &later.groups);
        for (code, count) in later.errors {
            *self.errors.entry(code).or_default() += count;
        }

        // `worst` is the longest redirect chain of a flagged run, and its seed. On a tie, the lower
        // seed wins.
        self.worst = match (self.worst, later.worst) {
            (Some(ours), Some(theirs)) if theirs.0 > ours.0 => Some(theirs),
            (ours, theirs) => ours.or(theirs),
        };
        self.flagged.extend(later.flagged);
        self.flagged.truncate(MAX_LISTED_SEEDS);
        self.series.merge(&later.series);
        StepSweepSummary::merge_all(&mut self.steps, later.steps);
        self.harms.append(&later.harms);
    }
}

/// The maximum number of flagged seeds in a report.
const MAX_LISTED_SEEDS: usize = 10;

/// The runs of one scenario under several behaviours. The first is the baseline.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ComparisonTallies {
    /// The names of the metrics, in the order of their values.
    figures: Vec<String>,
    columns: Vec<VersionTally>,
}

impl ComparisonTallies {
    /// Returns empty results for this number of behaviours.
    pub(super) fn new(versions: usize) -> ComparisonTallies {
        let column = VersionTally {
            values: vec![Vec::new(); Metric::ALL.len()],
            ..VersionTally::default()
        };
        ComparisonTallies {
            figures: Metric::ALL.map(|metric| metric.name().to_owned()).to_vec(),
            columns: vec![column; versions],
        }
    }

    /// Adds the runs of one seed, in the order of the behaviours. Seeds must be added in ascending
    /// order.
    pub(super) fn add(&mut self, seed: u64, runs: &[(RunReport, RunMetrics)]) {
        let columns = &mut self.columns;
        assert_eq!(runs.len(), columns.len(), "one run for each version");

        for (column, run) in columns.iter_mut().zip(runs) {
            let (report, measures) = run;
            for (values, metric) in column.values.iter_mut().zip(Metric::ALL) {
                values.push(measures.value(metric));
            }
            for outage in &measures.outages[ReadOrWrite::Read as usize] {
                *column.read_outages.entry(*outage).or_default() += 1;
            }
            for outage in &measures.outages[ReadOrWrite::Write as usize] {
                *column.write_outages.entry(*outage).or_default() += 1;
            }

            if let Some(coverage) = &report.coverage {
                column.coverage.add(coverage);
            }
            column.untested_runs += u64::from(report.has_untested_rule());
            match report.verdict_among_seeds() {
                Verdict::Clean => column.verdicts.clean += 1,
                Verdict::Flagged => {
                    column.verdicts.flagged += 1;
                    if column.flagged.len() < MAX_LISTED_SEEDS {
                        column.flagged.push(seed);
                    }
                    let chain = report.hops.max_chain;
                    if column.worst.is_none_or(|(worst, _)| chain > worst) {
                        column.worst = Some((chain, seed));
                    }
                }
                Verdict::Inconclusive => column.verdicts.inconclusive += 1,
            }

            column.found.add(seed, report);
            column.harms.add(run, &runs[0]);
            StepSweepSummary::add_run(&mut column.steps, seed, &report.steps);
            column.series.merge(&measures.series);
            ClientGroupTally::merge_all(&mut column.groups, &measures.groups);
        }
    }

    /// Returns whether `metric` is an outage without an end under the first behaviour.
    pub(super) fn is_endless(&self, metric: Metric) -> bool {
        self.columns[0].harms.is_endless(metric.name())
    }

    /// Returns the number of finished seeds.
    pub(super) fn finished_seed_count(&self) -> u64 {
        let first = self.columns.first();
        first.map_or(0, |column| column.verdicts.total())
    }

    /// Returns whether both measure the same figures, which depends on the release.
    pub(super) fn has_figures_of(&self, other: &ComparisonTallies) -> bool {
        self.figures == other.figures
    }

    /// Checks that there is one value for each seed and figure under each of `versions`.
    pub(super) fn check(&self, versions: usize) -> Result<(), String> {
        if self.columns.len() != versions {
            return Err("its metrics do not match its versions".to_owned());
        }
        let seeds = self.finished_seed_count();
        let is_complete = |column: &VersionTally| {
            column.verdicts.total() == seeds
                && column.values.len() == self.figures.len()
                && (column.values.iter()).all(|values| values.len() as u64 == seeds)
        };
        if !self.columns.iter().all(is_complete) {
            return Err("its metrics do not match its finished seeds".to_owned());
        }
        Ok(())
    }

    /// Adds the runs of later seeds, under the same behaviours.
    pub(super) fn append(&mut self, later: ComparisonTallies) {
        for (column, later) in self.columns.iter_mut().zip(later.columns) {
            column.append(later);
        }
    }

    /// Returns the report. Without `plan` it cannot say which rules were never compared with a real
    /// server.
    pub(super) fn report(
        &self,
        versions: &[&'static Behaviour],
        scenario: CheckpointScenarioRef<'_>,
        plan: Option<&Plan>,
    ) -> ScenarioComparison {
        let former_defaults = plan.map(|plan| plan.former_defaults(versions));

        // Time series are comparable only if their bins are equally wide.
        let widths = self
            .columns
            .iter()
            .map(|column| column.series.bin_width_exponent());
        let widest = widths.max().unwrap_or(0);

        let mut differences = self.differences_from_first().into_iter();
        let columns = versions.iter().zip(&self.columns).enumerate();
        let versions = columns.map(|(index, (version, column))| {
            // The differences come behaviour by behaviour, with one for each metric.
            let against_first = (index > 0).then(|| {
                let named = self.figures.iter().cloned().zip(&mut differences);
                let measured = named.filter(|(name, _)| !column.harms.is_endless(name));
                measured.collect()
            });
            let figures = self.figures.iter().zip(&column.values);
            let mut errors = ClientGroupTally::errors_of(&column.groups);
            // Only a checkpoint of format version 1 has errors outside its groups.
            errors.extend(column.errors.clone());
            let coverage = column.coverage.if_complete(column.verdicts.total());
            VersionResults {
                version: version.name.to_owned(),
                not_compared: plan.and_then(|plan| plan.not_compared(version)),
                verdicts: column.verdicts.of_sample(column.untested_runs, coverage),
                coverage: coverage.cloned(),
                steps: column.steps.clone(),
                findings: column.found.report(),
                figures: figures
                    .map(|(name, values)| (name.clone(), DistributionSummary::of(values)))
                    .collect(),
                client_read_outages: DistributionSummary::of_counts(&column.read_outages),
                client_write_outages: DistributionSummary::of_counts(&column.write_outages),
                groups: column.groups.iter().map(ClientGroupTally::report).collect(),
                errors,
                flagged_seeds: TruncatedSeedList {
                    count: column.verdicts.flagged,
                    first: column.flagged.iter().map(u64::to_string).collect(),
                },
                worst_seed: column.worst.map(|(_, seed)| seed.to_string()),
                against_first,
                course: Some(column.series.report(widest)),
            }
        });

        ScenarioComparison {
            scenario: scenario.name.to_owned(),
            former_defaults: former_defaults.unwrap_or_default(),
            scenario_path: plan.map_or(scenario.path, |plan| &plan.path).to_owned(),
            overrides: scenario.overrides.to_vec(),
            scenario_hash: scenario.hash.to_owned(),
            versions: versions.collect(),
        }
    }

    /// Returns the table of harms. `results` is the [`report`](Self::report) for `versions`.
    pub(super) fn harm_table(
        &self,
        versions: &[&'static Behaviour],
        plan: Option<&Plan>,
        results: &ScenarioComparison,
        own_versions: Option<OwnVersions>,
    ) -> HarmTable {
        let columns = self.columns.iter().zip(versions).zip(&results.versions);
        let rows = columns
            .enumerate()
            .map(|(index, ((column, version), results))| {
                let is_baseline = index == 0;
                let harms = &column.harms;
                harms.report(version.name, version, plan, results, is_baseline)
            });
        HarmTable {
            rows: rows.collect(),
            own_versions,
        }
    }

    /// Returns the difference from the first behaviour, for each other behaviour and each metric.
    fn differences_from_first(&self) -> Vec<MeanDifference> {
        let Some((first, others)) = self.columns.split_first() else {
            return Vec::new();
        };
        let columns: Vec<Vec<i64>> = others
            .iter()
            .flat_map(|column| column.values.iter().zip(&first.values))
            .map(|(values, first)| {
                let pairs = values.iter().zip(first);
                pairs
                    .map(|(value, first)| to_signed(*value) - to_signed(*first))
                    .collect()
            })
            .collect();
        means_with_intervals(&columns)
    }
}

/// Metrics lie far below 2⁶², so their differences cannot overflow.
pub(super) fn to_signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX / 2)
}
