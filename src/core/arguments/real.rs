//! The interface that turns options and files into real servers, programs and their results.

use std::path::Path;
use std::sync::Arc;

use rebound_batch::stored::RealJob;
use rebound_batch::verify::RunSpec;
use rebound_sim::scenario::programs::ProgramLauncher;
use rebound_sim::valkey::Behaviour;

use super::{ProgramArguments, RealServerArguments};
use crate::exit::Failure;
use crate::hook::{Hook, PartName};
use crate::render::report::PartDocument;

pub static REAL_INPUTS: Hook<&dyn RealInputs> = Hook::new(PartName::Real);

/// The inputs of the core's commands that only the part for real processes can read.
pub trait RealInputs: Sync {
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

    /// Loads the run that a file of `serve --record` has.
    fn read_session(&self, path: &Path) -> Result<RunSpec, Failure>;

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
}
