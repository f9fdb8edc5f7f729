//! A sweep's JSON report, with the fields that the released `SweepReport` cannot gain.

use std::collections::BTreeSet;

use rebound_advice::report::FindingFix;
use rebound_batch::SweepProgress;
use rebound_sim::results::{NotableRuns, OwnerTally, SweepExtensions, SweepReport};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The report of a sweep: `rebound sweep --format json`.
///
/// Without `--timing` it is the same, byte for byte, however many threads or machines shared the
/// work.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SweepReport")]
pub struct PrintedSweepReport {
    #[serde(flatten)]
    report: SweepReport,
    /// The owners of the findings. Missing if no run was flagged.
    #[serde(default, skip_serializing_if = "OwnerTally::is_empty")]
    pub owners: OwnerTally,
    /// The worst runs. Missing if an earlier release ran some of the seeds.
    #[serde(default, skip_serializing_if = "NotableRuns::is_empty")]
    pub notable_runs: NotableRuns,
    /// The change that reduces the worst harm of the worst seed. Missing if no run was flagged, if the
    /// scenario is not at hand, or with `--no-advice`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fix: Option<FindingFix>,
    /// Wall time of this process's share of the sweep, in nanoseconds; only with `--timing`.
    #[serde(skip_serializing_if = "Option::is_none")]
    wall_ns: Option<u64>,
    /// Events per second of wall time; only with `--timing`.
    #[serde(skip_serializing_if = "Option::is_none")]
    events_per_s: Option<f64>,
    /// Seeds per second of wall time; only with `--timing`.
    #[serde(skip_serializing_if = "Option::is_none")]
    seeds_per_s: Option<f64>,
    /// The system calls of programs that failed in this process's share of the sweep, because
    /// Rebound does not simulate them. Missing if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty", default)]
    pub unsupported_calls: BTreeSet<String>,
}

impl PrintedSweepReport {
    pub fn into_extensions(self) -> SweepExtensions {
        SweepExtensions {
            owners: self.owners,
            notable: self.notable_runs,
        }
    }

    /// Adds the figures of `timing`, if given, to `report`.
    pub fn new(
        report: &SweepReport,
        extensions: &SweepExtensions,
        timing: Option<&SweepProgress>,
    ) -> PrintedSweepReport {
        let rate = |count: u64, timing: &SweepProgress| {
            let per_second = count as f64 / timing.elapsed.as_secs_f64().max(1e-9);
            (per_second * 10.0).round() / 10.0
        };
        PrintedSweepReport {
            report: report.clone(),
            owners: extensions.owners.clone(),
            notable_runs: extensions.notable.clone(),
            fix: None,
            unsupported_calls: BTreeSet::new(),
            wall_ns: timing.map(|timing| timing.elapsed.as_nanos().try_into().unwrap_or(u64::MAX)),
            events_per_s: timing.map(|timing| rate(timing.events, timing)),
            seeds_per_s: timing.map(|timing| rate(timing.seeds, timing)),
        }
    }
}
