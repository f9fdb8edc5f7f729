//! The part of the command line for real processes: `test`, `audit`, `serve` and `conform`, and
//! `--server` and programs in the core's commands.

mod commands;
mod documents;
mod launch;
mod patch;
mod processes;
mod progress;
mod render;
mod saved_runs;
mod session;

use std::process::ExitCode;

use rebound_cli::arguments::real::REAL_INPUTS;
use rebound_cli::commands::real::REAL_JOBS;
use rebound_cli::commands::schema::SchemaName;
use rebound_cli::hook::PartName;
use rebound_cli::interrupts::REMOVE_RUN_DIRECTORIES;
use rebound_cli::output::print_message;
use rebound_cli::parts::{Part, PartCommand};
use rebound_cli::render::hazard::FIND_HAZARD;
use rebound_conform::report::ConformReport;
use rebound_real_jobs::audit::{AuditReport, recognize_hazard};
use rebound_real_jobs::benchmark::BenchmarkReport;
use rebound_real_jobs::program_test::{OnRequestReport, TestReport};
use rebound_serve::{ClientRecordingFile, ServerAddresses};
use schemars::{Schema, schema_for};

use crate::commands::serve::ServeReport;
use crate::commands::{audit, conform, serve, test};

/// The part for real processes.
pub struct Real;

impl Part for Real {
    fn name(&self) -> PartName {
        PartName::Real
    }

    fn commands(&self) -> Vec<PartCommand> {
        vec![
            PartCommand::new("audit", audit::run),
            PartCommand::new("conform", conform::run),
            PartCommand::new("serve", serve::run),
            PartCommand::new("test", test::run),
        ]
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the other formats are not this part's"
    )]
    fn schema(&self, format: SchemaName) -> Option<Schema> {
        Some(match format {
            SchemaName::Addresses => schema_for!(ServerAddresses),
            SchemaName::Audit => schema_for!(AuditReport),
            SchemaName::Benchmark => schema_for!(BenchmarkReport),
            SchemaName::Conform => schema_for!(ConformReport),
            SchemaName::OnRequest => schema_for!(OnRequestReport),
            SchemaName::Serve => schema_for!(ServeReport),
            SchemaName::Session => schema_for!(ClientRecordingFile),
            SchemaName::Test => schema_for!(TestReport),
            _ => return None,
        })
    }

    fn provide_hooks(&self) {
        REAL_INPUTS.provide(&Real);
        REAL_JOBS.provide(&Real);
        FIND_HAZARD.provide(recognize_hazard);
        REMOVE_RUN_DIRECTORIES.provide(rebound_host::remove_run_directories_before_exit);
    }
}

/// Becomes the program of `serve`, if this process was started for that.
///
/// `serve` starts its program through a copy of Rebound, which sets the parent-death signal on Linux
/// and then execs the program. The result is the exit code if that fails.
pub fn exec_if_requested() -> Option<ExitCode> {
    rebound_host::trampoline::exec_if_requested(print_message).map(ExitCode::from)
}
