//! The report of a sweep.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cause::{CauseSummary, Causes};
use super::detail::SweepDetailReport;
use super::resyncs::ResyncCounts;
use super::run::{
    BounceCounts, ClientCounts, CommandCounts, HandOverCounts, RedirectCounts, WriteCounts,
};
use super::service::ClientGroupReport;
use super::steps::{BudgetExhaustion, StepSweepSummary};
use super::{AimedRuns, CheckId, NotableRuns, OwnerTally, RareFinding, RunCoverage};
use crate::scenario::FormerDefaults;

/// The report of a sweep: `rebound sweep --format json`.
///
/// Without `--timing` it is the same, byte for byte, however many threads or machines shared the
/// work.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
// Unknown fields are allowed, because `rebound sweep` also prints a fix.
pub struct SweepReport {
    /// Always `rebound.sweep/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The values that the scenario has taken from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    pub former_defaults: FormerDefaults,
    /// The scenario's path, as given on the command line. Empty in older reports.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub scenario_path: String,
    /// The overrides of `--set`, as `KEY=VALUE`, then the options that identify programs, such as
    /// `--program GROUP=COMMAND`. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
    /// Hash of the scenario file, 32 hexadecimal digits.
    pub scenario_hash: String,
    /// The behaviour that nodes followed.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The rules that were taken from Valkey's source and never compared with a real server, such
    /// as `clusters of 9.2`. Missing if all were compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_compared: Option<String>,
    /// The proposed rule for the hand-over, if the scenario states one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stated_rule: Option<String>,
    /// The server binaries, if the nodes were real.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_servers: Option<super::RealServersReport>,
    /// The model's version.
    pub model: String,
    /// The seeds.
    pub seeds: SweepSeedCoverage,
    /// Runs by verdict.
    pub verdicts: VerdictCounts,
    /// The number of runs in which each timeline step took effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<StepSweepSummary>,
    /// The earliest point at which a budget stopped a run. Missing if every run reached its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<BudgetExhaustion>,
    /// The checks that are on by default and that the scenario turns off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks_off: Vec<CheckId>,
    /// Seeds whose run was flagged: all of them, up to the lowest 10,000. A checkpoint of a release
    /// that kept only ten contributes those ten.
    pub flagged_seeds: TruncatedSeedList,
    /// Seeds whose run was inconclusive: the lowest ten.
    pub inconclusive_seeds: TruncatedSeedList,
    /// The seeds with the longest chains of redirects, longest first, then lowest seed; at most
    /// ten, none without a redirect.
    pub worst_seeds: Vec<LongRedirectChainSeed>,
    /// Runs by their longest chain of redirects, shortest first; lengths that no run has are left
    /// out.
    #[serde(default)]
    pub longest_chains: Vec<ChainLengthBucket>,
    /// Findings of each check in all runs.
    pub findings: BTreeMap<String, u64>,
    /// Runs in which each check has a finding.
    pub finding_seeds: BTreeMap<String, u64>,
    /// The lowest seed with a finding of each check, as a decimal string.
    pub finding_first: BTreeMap<String, String>,
    /// The causes of the findings, by check.
    #[serde(default)]
    pub causes: Causes<CauseSummary>,
    /// Redirects that commands received.
    pub hops: RedirectCounts,
    /// The redirects of each bounced command after its first.
    pub bounces: BounceCounts,
    /// The hand-overs of all runs, and the requests that met them. Missing if there was no
    /// hand-over, or an earlier release ran some of the seeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hand_overs: Option<HandOverCounts>,
    /// The parts of the scenario that the runs exercised. Missing if an earlier release ran some of
    /// the seeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coverage: Option<RunCoverage>,
    /// The aimed runs. Of the other fields, only `coverage` includes them. Missing unless the sweep
    /// has looked for coincidences.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aimed: Option<AimedRuns>,
    /// Logical commands.
    pub commands: CommandCounts,
    /// Clients of all runs.
    pub clients: ClientCounts,
    /// Errors that reached applications, by code.
    pub errors: BTreeMap<String, u64>,
    /// The latencies, outages and errors of each client group in all runs, in the scenario's order.
    #[serde(default)]
    pub groups: Vec<ClientGroupReport>,
    /// The resyncs of each node in all runs.
    #[serde(default)]
    pub resyncs: BTreeMap<String, ResyncCounts>,
    /// Connections that were opened.
    pub connections_opened: u64,
    /// Lost and duplicated writes.
    pub writes: WriteCounts,
    /// The number of events.
    pub events: u64,
    /// A digest of all runs, 32 hexadecimal digits: equal for equal sweeps, whatever the number
    /// of threads and the order in which they worked.
    pub digest: String,
    /// Distributions over commands, clients, seeds and time. Present only with `--detail`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<SweepDetailReport>,
    /// The owners of the findings. Missing if no run was flagged.
    #[serde(default, skip_serializing_if = "OwnerTally::is_empty")]
    pub owners: OwnerTally,
    /// The worst runs. Missing if an earlier release ran some of the seeds.
    #[serde(default, skip_serializing_if = "NotableRuns::is_empty")]
    pub notable_runs: NotableRuns,
    /// Wall time of this process's share of the sweep, in nanoseconds; only with `--timing`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wall_ns: Option<u64>,
    /// Events per second of wall time; only with `--timing`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub events_per_s: Option<f64>,
    /// Seeds per second of wall time; only with `--timing`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seeds_per_s: Option<f64>,
    /// The system calls of programs that failed in this process's share of the sweep, because
    /// Rebound does not simulate them. Missing if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty", default)]
    pub unsupported_calls: BTreeSet<String>,
}

impl SweepReport {
    /// The value of [`SweepReport::schema`].
    pub const SCHEMA: &str = "rebound.sweep/1";

    /// The most seeds that [`SweepReport::flagged_seeds`] lists.
    pub const MAX_FLAGGED_SEEDS: usize = 10_000;

    /// Adds the speed of a process that ran `seeds` with `events` in the wall time `elapsed`.
    pub fn add_timing(&mut self, elapsed: Duration, seeds: u64, events: u64) {
        let rate = |count: u64| {
            let per_second = count as f64 / elapsed.as_secs_f64().max(1e-9);
            (per_second * 10.0).round() / 10.0
        };
        self.wall_ns = Some(elapsed.as_nanos().try_into().unwrap_or(u64::MAX));
        self.events_per_s = Some(rate(events));
        self.seeds_per_s = Some(rate(seeds));
    }

    /// Returns the findings that only aimed runs have, the worst harm first.
    pub fn rare_findings(&self) -> &[RareFinding] {
        self.aimed.as_ref().map_or(&[], |aimed| &aimed.findings)
    }

    /// Returns whether an ordinary or an aimed run is flagged.
    pub fn is_flagged(&self) -> bool {
        self.verdicts.flagged > 0 || !self.rare_findings().is_empty()
    }
}

/// The seeds of a sweep.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Display)]
#[serde(deny_unknown_fields)]
#[display("{from}..{to}")]
pub struct SweepSeedCoverage {
    /// The first, as a decimal string.
    pub from: String,
    /// One more than the last, as a decimal string.
    pub to: String,
    /// The number of seeds that were run.
    pub done: u64,
}

/// Runs by verdict.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VerdictCounts {
    /// Every step took effect, and no check has a finding.
    pub clean: u64,
    /// At least one finding.
    pub flagged: u64,
    /// No finding, but a step did not take effect, a budget ran out, or a part of a stated rule never ran.
    pub inconclusive: u64,
}

impl VerdictCounts {
    /// Returns the final counts. No run is clean if the sample leaves a stated rule untested. The rule
    /// applied to no request in `untested` runs, which is all that an earlier release has recorded.
    #[must_use]
    pub fn of_sample(&self, untested: u64, coverage: Option<&RunCoverage>) -> VerdictCounts {
        let mut counts = self.clone();
        if untested == self.total() || coverage.is_some_and(RunCoverage::has_untested_rule) {
            counts.inconclusive += std::mem::take(&mut counts.clean);
        }
        counts
    }

    /// Adds the counts of `others`.
    pub fn add(&mut self, others: &VerdictCounts) {
        self.clean += others.clean;
        self.flagged += others.flagged;
        self.inconclusive += others.inconclusive;
    }

    /// Returns the number of runs.
    pub const fn total(&self) -> u64 {
        self.clean + self.flagged + self.inconclusive
    }
}

/// The size and the first members of a set of seeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TruncatedSeedList {
    /// The number of seeds.
    pub count: u64,
    /// The lowest of them in ascending order, as decimal strings: at most 10,000 of a sweep's
    /// flagged seeds, and otherwise at most ten. The list is complete if its length is `count`.
    pub first: Vec<String>,
}

/// A seed with a long redirect chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LongRedirectChainSeed {
    /// The seed, as a decimal string.
    pub seed: String,
    /// The longest chain of redirects in its run.
    pub max_chain: u64,
}

/// The number of runs whose longest redirect chain is within a range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChainLengthBucket {
    /// The minimum length.
    pub from: u64,
    /// The maximum length, inclusive.
    pub to: u64,
    /// The number of runs.
    pub seeds: u64,
}
