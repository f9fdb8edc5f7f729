//! All caveats of a result, for the commands that print only its verdict: `check` and `bisect`.

use itertools::{Itertools, chain};
use rebound_batch::verify::RunSpec;
use rebound_sim::results::{RunReport, SweepReport, Verdict};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;

use super::warnings::{self, SimulatedVersions};
use super::{SummaryOpening, coverage};

/// Returns the caveats and warnings that `run` prints.
pub fn of_run(case: &RunSpec, report: &RunReport) -> Vec<String> {
    let is_flagged = report.verdict == Verdict::Flagged;
    let untested = report.coverage.iter();
    let untested = untested.flat_map(|record| coverage::untested_parts(record, is_flagged));

    let all = chain!(
        SummaryOpening::run_caveats(report),
        untested,
        warnings::of_run(case, None, report)
    );
    all.unique().collect()
}

/// Returns the caveats and warnings that `sweep` prints.
pub fn of_sample(plan: &Plan, version: &'static Behaviour, report: &SweepReport) -> Vec<String> {
    let is_flagged = report.is_flagged();
    let untested = report.coverage.iter();
    let untested = untested.flat_map(|record| coverage::untested_parts(record, is_flagged));

    let all = chain!(
        SummaryOpening::sweep_caveats(report),
        untested,
        of_scenario(plan, version),
        warnings::of_result(plan, &report.groups, &report.writes)
    );
    all.unique().collect()
}

/// Returns the warnings that need no run.
pub fn of_scenario(plan: &Plan, version: &'static Behaviour) -> Vec<String> {
    let versions = SimulatedVersions {
        simulated: &[version],
        requested: &[],
    };
    warnings::of_scenario(plan, versions)
}
