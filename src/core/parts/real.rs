//! The uses of real servers and programs in the core's commands.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::check::KeptTestFinder;
use rebound_batch::stored::RealJob;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::{RunReport, Verdict};
use rebound_sim::scenario::programs::ProgramLauncher;
use rebound_sim::valkey::Behaviour;

use crate::arguments::{ProgramArguments, RealServerArguments};
use crate::commands::{compare, merge};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::ci::CiReport;
use crate::render::report::PartDocument;

/// The part for real processes, as the core sees it.
pub trait RealProcesses: Sync {
    /// Returns one behaviour for every `group` values of `--server PATH`.
    fn servers(
        &self,
        arguments: &RealServerArguments,
        group: usize,
    ) -> Result<Vec<&'static Behaviour>, Failure>;

    /// Finds the executable of each `--program`, and that of the command after `--`.
    fn programs(&self, arguments: &ProgramArguments) -> Result<Arc<dyn ProgramLauncher>, Failure>;

    /// Returns whether `word` names an executable.
    fn is_program(&self, word: &str) -> bool;

    /// Removes the private directories of all runs, before the process exits at a signal.
    fn remove_run_directories(&self);

    /// Loads the run that a file of `serve --record` has.
    fn read_session(&self, path: &Path) -> Result<RunSpec, Failure>;

    /// Returns the title of the known hazard of released servers that a run shows.
    fn recognize_hazard(
        &self,
        case: &RunSpec,
        report: &RunReport,
    ) -> Result<Option<&'static str>, Failure>;

    /// Returns the function with which `check` repeats the failovers that `test` has saved.
    fn kept_test_finder(&self) -> KeptTestFinder;

    /// Judges a recorded run by the rules of `test`, if `test --on-request` has saved its scenario.
    fn judge_saved_test(&self, case: &RunSpec) -> Result<Option<SavedTestResult>, Failure>;

    /// Compares a run with the one that `test` has saved, and returns a sentence with the result.
    fn compare_with_saved_run(
        &self,
        case: &RunSpec,
        trace_hash: Option<&str>,
    ) -> Result<Option<String>, Failure>;

    /// Parses the JSON result of `job`. An error is the rest of a sentence about its file.
    fn parse_report(&self, job: RealJob, text: &str) -> Result<Box<dyn PartDocument>, String>;

    /// Reports the seeds that a checkpoint of `job` has finished.
    fn inspect_checkpoint(
        &self,
        job: RealJob,
        path: &Path,
    ) -> Result<Box<dyn PartDocument>, Failure>;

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

/// Returns the title of the known hazard that a run on real servers shows.
pub fn recognize_hazard(
    case: &RunSpec,
    report: &RunReport,
) -> Result<Option<&'static str>, Failure> {
    match super::real_processes() {
        Some(real) => real.recognize_hazard(case, report),
        None => Ok(None),
    }
}
