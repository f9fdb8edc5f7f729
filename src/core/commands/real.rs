//! The interface through which the core's commands hand a job to the part for real processes.

use std::path::PathBuf;

use rebound_batch::check::KeptTestFinder;
use rebound_batch::stored::RealJob;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::Verdict;

use super::{compare, merge};
use crate::exit::{Exit, Failure};
use crate::hook::{Hook, PartName};
use crate::output::Output;
use crate::render::ci::CiReport;

pub static REAL_JOBS: Hook<&dyn RealJobs> = Hook::new(PartName::Real);

/// The share of audits, benchmarks and tests in `check`, `replay`, `merge` and `compare`.
pub trait RealJobs: Sync {
    /// Returns the function with which `check` repeats the failovers that `test` has saved.
    fn kept_test_finder(&self) -> KeptTestFinder;

    /// Judges a recorded run by the rules of `test`, if `test --on-request` has saved its scenario.
    fn judge_saved_test(&self, case: &RunSpec) -> Result<Option<SavedTestResult>, Failure>;

    /// Runs `rebound merge` on the `shards` of `job`.
    fn merge(
        &self,
        job: RealJob,
        shards: &[PathBuf],
        arguments: &merge::Arguments,
        ci_report: &mut CiReport,
        out: &mut Output,
    ) -> Result<Exit, Failure>;

    /// Runs `rebound compare` as the benchmark of builds.
    fn benchmark(&self, arguments: &compare::Arguments, out: &mut Output) -> Result<Exit, Failure>;
}

/// The result of a replayed run by the rules of the test that has saved it.
pub struct SavedTestResult {
    pub verdict: Verdict,
    /// A line for each failover.
    pub text: String,
}
