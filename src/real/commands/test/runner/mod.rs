//! The options with which `test --on-request` stands between a test runner and its tests.

mod copies;
mod go_console;
mod relay;
mod repeats;
mod toolchains;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use rebound_cli::arguments::ProgramArguments;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::print_warning;
use rebound_real_jobs::program_test::{OnRequestReport, TestOptions};

use self::copies::CopiedPaths;
use self::relay::ProgramRelay;

#[derive(Args)]
pub struct TestRunnerArguments {
    /// With --on-request, give the command your environment, pass its output through, and report on
    /// standard error. If it asks for no failover, exit with its code
    #[arg(long, requires = "is_on_request")]
    transparent: bool,
    /// With --on-request, copy what the command writes to this file or folder out of the simulation
    #[arg(long, value_name = "PATH", requires = "is_on_request")]
    write: Vec<PathBuf>,
}

/// The command of `test --on-request`, with its connections to the world outside the simulation.
pub struct WrappedCommand {
    pub programs: ProgramArguments,
    pub relay: Arc<ProgramRelay>,
}

impl WrappedCommand {
    pub fn new(
        arguments: &TestRunnerArguments,
        mut programs: ProgramArguments,
    ) -> Result<WrappedCommand, Failure> {
        let coverage = toolchains::go_coverage_paths(&programs.trailing);
        let copies = CopiedPaths::new(&arguments.write, coverage)?;
        let relay = Arc::new(ProgramRelay::new(arguments.transparent, copies));

        crate::launch::programs::listen(&mut programs, relay.clone());
        if arguments.transparent {
            programs.inherit_environment(toolchains::replayed_variables());
        }
        Ok(WrappedCommand { programs, relay })
    }

    /// Returns the advice for a command that failed at its runner's own time limit.
    pub fn timeout_advice(&self, output: &[String]) -> Option<&'static str> {
        if self.relay.exit() == Some(Exit::Clean) {
            return None;
        }
        toolchains::timeout_advice(output)
    }

    /// Shows the warnings of a passed run to a user of `go test`, which discards the report.
    pub fn show_hidden_warnings(&self, warnings: &[String]) {
        if !warnings.is_empty() && toolchains::is_quiet_go_test(&self.programs.trailing) {
            // The report has them too, so an error is ignored.
            let _ = go_console::print(warnings);
        }
    }

    /// Makes the report's replay command work from any directory, and after the runner has deleted
    /// its test binary. Go and Cargo start each binary in the directory of its package.
    pub fn detach_replay(&self, options: &TestOptions, report: &mut OnRequestReport) {
        let is_temporary = toolchains::is_temporary(&self.programs.trailing[0]);
        if !is_temporary && !self.relay.is_transparent {
            return;
        }

        if let Err(failure) = self.rewrite_replay(options, report, is_temporary) {
            print_warning(&format!(
                "{}; the replay command may not work",
                failure.message
            ));
        }
    }

    fn rewrite_replay(
        &self,
        options: &TestOptions,
        report: &mut OnRequestReport,
        is_temporary: bool,
    ) -> Result<(), Failure> {
        let mut programs = self.programs.clone();
        if is_temporary {
            let folder = absolute(&options.folder)?;
            programs.trailing = toolchains::keep_binary(&programs.trailing, &folder)?;
        }

        let (_, plan) = &options.programs[0];
        let plan = programs.apply(Arc::clone(plan.without_programs()))?;
        report.replay = format!(
            "rebound replay {} --seed {} {}{}",
            plan.arguments_of_variant(&absolute(report.file.as_ref())?),
            options.seed,
            options.deployment.version.options(),
            report.trace.option()
        );

        // The printed command is no change of the user's.
        if let Some(inputs) = &mut report.trace.inputs {
            Arc::make_mut(inputs).command = plan.program_reports().swap_remove(0).command;
        }
        Ok(())
    }
}

fn absolute(path: &Path) -> Result<PathBuf, Failure> {
    std::path::absolute(path)
        .map_err(|error| Failure::usage(format!("cannot resolve {}: {error}", path.display())))
}
