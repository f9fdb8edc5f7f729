//! The core's interfaces to real servers and programs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::check::KeptTestFinder;
use rebound_batch::stored::RealJob;
use rebound_batch::verify::RunSpec;
use rebound_cli::arguments::real::RealInputs;
use rebound_cli::arguments::{ProgramArguments, RealServerArguments};
use rebound_cli::commands::real::{RealJobs, SavedTestResult};
use rebound_cli::commands::{compare, merge};
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::Output;
use rebound_cli::render::ci::CiReport;
use rebound_cli::render::report::PartDocument;
use rebound_host::programs::ProgramCommand;
use rebound_real_jobs::{program_test, stored};
use rebound_sim::scenario::programs::ProgramLauncher;
use rebound_sim::valkey::Behaviour;

use crate::documents::RealDocument;
use crate::render::text::on_request::replayed_result;
use crate::{Real, commands, launch, saved_runs, session};

impl RealInputs for Real {
    fn servers(
        &self,
        arguments: &RealServerArguments,
        group: usize,
    ) -> Result<Vec<&'static Behaviour>, Failure> {
        launch::servers::probe(arguments, group, &[])
    }

    fn programs(&self, arguments: &ProgramArguments) -> Result<Arc<dyn ProgramLauncher>, Failure> {
        launch::programs::resolve(arguments, None)
    }

    fn is_program(&self, word: &str) -> bool {
        ProgramCommand::resolve(vec![word.into()], Vec::new()).is_ok()
    }

    fn read_session(&self, path: &Path) -> Result<RunSpec, Failure> {
        session::read(path)
    }

    fn compare_with_saved_run(
        &self,
        case: &RunSpec,
        trace_hash: Option<&str>,
    ) -> Result<Option<String>, Failure> {
        saved_runs::comparison::compare(case, trace_hash)
    }

    fn parse_report(&self, job: RealJob, text: &str) -> Result<Box<dyn PartDocument>, String> {
        Ok(Box::new(RealDocument::parse(job, text)?))
    }

    fn inspect_checkpoint(
        &self,
        job: RealJob,
        path: &Path,
    ) -> Result<Box<dyn PartDocument>, Failure> {
        Ok(Box::new(RealDocument(stored::inspect(job, path)?)))
    }
}

impl RealJobs for Real {
    fn kept_test_finder(&self) -> KeptTestFinder {
        program_test::find_kept_test
    }

    fn judge_saved_test(&self, case: &RunSpec) -> Result<Option<SavedTestResult>, Failure> {
        let report = program_test::judge_saved_run(case)?;
        Ok(report.map(|report| SavedTestResult {
            verdict: report.verdict,
            text: replayed_result(&report),
        }))
    }

    fn merge(
        &self,
        job: RealJob,
        shards: &[PathBuf],
        arguments: &merge::Arguments,
        ci_report: &mut CiReport,
        out: &mut Output,
    ) -> Result<Exit, Failure> {
        commands::merge::run(job, shards, arguments, ci_report, out)
    }

    fn benchmark(&self, arguments: &compare::Arguments, out: &mut Output) -> Result<Exit, Failure> {
        commands::benchmark::run(arguments, out)
    }
}
