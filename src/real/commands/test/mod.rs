//! `rebound test`: finds out which failovers a program survives.

mod control;
mod deployment;
mod known;
mod on_request;
mod output;
mod runner;
mod selection;

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use rebound_batch::{Shard, files};
use rebound_cli::arguments::baseline::BaselineArguments;
use rebound_cli::arguments::ci::CiArguments;
use rebound_cli::arguments::platform::PlatformArgument;
use rebound_cli::arguments::{
    AcceptArgument, JobsArgument, ModelOrServerArguments, ProgramArguments, TEST_DIRECTORY,
    check_runnable, one_of, parse_shard, parse_wall_time,
};
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::Output;
use rebound_cli::render::ci::CiReport;
use rebound_engine::Duration;
use rebound_real_jobs::program_test::{DiscoveryMode, TestDeployment, TestOptions, TestReport};
use rebound_trial::catalogue::FailoverSelection;
use rebound_trial::limits::HarmLimits;

use crate::progress;
pub use known::KnownFailures;
pub use output::print;
use runner::{TestRunnerArguments, WrappedCommand};

/// The runs of each program beyond the fixed ones. They are those that add the most coverage.
const DEFAULT_EXTRA_RUNS: u64 = 2;

const LIMITS: &str = "Limits that fail the test, whoever caused the harm";

/// Arguments of `rebound test`.
#[derive(Args)]
#[command(
    mut_arg("programs", |option| option.value_name("NAME=COMMAND").help("Test this command too, and show the results side by side")),
    mut_arg(ProgramArguments::TRAILING, |option| option.help("The program to test, which runs in virtual time")),
    mut_arg("servers", |option| option.help("The server binary [default: valkey-server or redis-server from PATH, or else the model]"))
)]
pub struct Arguments {
    /// A drill from `rebound init`, or another scenario, whose deployment replaces the built-in one;
    /// its own fault runs as the failover `drill`
    #[arg(conflicts_with = "mode")]
    drill: Option<PathBuf>,
    /// The way in which the program finds the primary; standalone is a pair that sends REDIRECT
    #[arg(long, default_value = "dns", value_parser = one_of(DiscoveryMode::ALL, |mode| mode.name().into()))]
    mode: DiscoveryMode,
    #[command(flatten)]
    managed: PlatformArgument,
    #[command(flatten)]
    on_request: on_request::OnRequestArguments,
    #[command(flatten)]
    runner: TestRunnerArguments,
    /// The failovers to run [default: all that fit the deployment]
    #[arg(long, alias = "failovers", value_name = "NAMES", value_delimiter = ',', value_parser = selection::parser())]
    failover: Vec<FailoverSelection>,
    /// Add runs to the fixed ones for this much wall time, instead of a number of them
    #[arg(long, value_name = "DURATION", value_parser = parse_wall_time)]
    max_time: Option<std::time::Duration>,
    /// Add this many runs to the fixed ones [default: 2 for each program, as many as --since had,
    /// or all with --shard]
    #[arg(long, value_name = "N", conflicts_with_all = ["max_time", "is_on_request"])]
    extra_runs: Option<u64>,
    /// The virtual time in which the program sends each kind of request, or completes its tests
    #[arg(long, default_value = "10s", value_parser = Duration::parse)]
    duration: Duration,
    /// The seed of every run
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Save the result and the scenarios of failures in this folder [default: rebound-test]
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Keep a checkpoint in this file, and continue from it if it exists
    #[arg(long, value_name = "FILE")]
    resume: Option<PathBuf>,
    /// Run only the Kth of N parts of the runs; auto/N takes K from a job array
    #[arg(long, value_name = "K/N", value_parser = parse_shard)]
    shard: Option<Shard>,
    #[command(flatten)]
    accept: AcceptArgument,
    #[command(flatten)]
    since: BaselineArguments,
    /// The longest acceptable outage [default: a client may take 10s longer than the servers]
    #[arg(long, value_name = "DURATION", value_parser = Duration::parse, help_heading = LIMITS)]
    max_outage: Option<Duration>,
    /// The most failed calls in one failover, as the program reports them in REBOUND_CALLS
    #[arg(long, value_name = "N", help_heading = LIMITS)]
    max_failed_calls: Option<u64>,
    /// The most lost writes in one failover
    #[arg(long, value_name = "N", help_heading = LIMITS)]
    max_lost_writes: Option<u64>,
    /// The most errors that the program prints in one failover and that are harm: those that continue
    /// after the servers have recovered, and those in a failover that needed none
    #[arg(long, value_name = "N", conflicts_with = "is_on_request", help_heading = LIMITS)]
    max_errors: Option<u64>,
    #[command(flatten)]
    jobs: JobsArgument,
    #[command(flatten)]
    version: ModelOrServerArguments,
    #[command(flatten)]
    formats: CiArguments,
    #[command(flatten)]
    programs: ProgramArguments,
}

/// Runs the test. The CI formats are written even if that fails.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let mut ci_report = CiReport::new(
        "rebound test",
        arguments.drill.clone().unwrap_or(".".into()),
    );
    let outcome = test_options(arguments).and_then(|(mut options, command)| {
        let mut known = KnownFailures::load(
            &arguments.accept,
            &arguments.since,
            &options.deployment.label(),
        )?;
        if arguments.on_request.is_on_request {
            return on_request::run(&command, &options, known.accepted, &mut ci_report, out);
        }

        known.has_own_size = arguments.max_time.is_some() || arguments.extra_runs.is_some();
        if !known.has_own_size && arguments.shard.is_none() {
            // Other runs than the baseline's could find a "new" failure in an unchanged program.
            let of_baseline = known.earlier.last().and_then(TestReport::extra_runs);
            let by_default = DEFAULT_EXTRA_RUNS * options.programs.len() as u64;
            options.extra_runs = Some(of_baseline.unwrap_or(by_default));
        }

        let (report, ended) = progress::test(&options, &known.earlier, known.accepted, out)?
            .map_err(|error| control::advise(error, &options))?;
        let exit = print(report, &known, &mut ci_report, out)?;
        Ok(ended.map(|()| exit)?)
    });
    arguments.formats.finish(ci_report, outcome, out)
}

/// Checks the arguments, and builds from them the deployment, the programs and the failovers.
fn test_options(arguments: &Arguments) -> Result<(TestOptions, WrappedCommand), Failure> {
    if !arguments.programs.is_given() {
        return Err(Failure::usage(
            "there is no program to test: put its command after --, as in `rebound test --mode sentinel -- python3 worker.py`",
        ));
    }
    if !(Duration::secs(5)..=Duration::secs(1200)).contains(&arguments.duration) {
        return Err(Failure::usage("--duration: expected 5s to 20m"));
    }

    let overrides = &arguments.version.overrides;
    let mut plan = deployment::plan(arguments)?;
    let mut programs = arguments.programs.clone();
    if let Some(password) = overrides.password() {
        // The replicas must log in too, unless a later --set says otherwise.
        let login = "primaryauth=yes".parse().map_err(Failure::usage)?;
        let changes = [vec![login], overrides.parse()?].concat();
        plan = Arc::new(plan.with_overrides(&changes).map_err(Failure::usage)?);
        // These two values turn `requirepass` on without naming a password.
        if !["yes", "true"].contains(&password) {
            programs.set_password(password);
        }
    }

    let without_steps = Arc::new(plan.with_steps(|_| false));
    let version = deployment::servers(arguments)?.unwrap_or(plan.version);
    // Several binaries are accepted only for a plan that changes versions, so the check of real
    // servers needs the drill's own steps.
    let checked_plan = if version.binaries().is_some() {
        &plan
    } else {
        &without_steps
    };
    check_runnable(checked_plan, version)?;

    let command = WrappedCommand::new(&arguments.runner, programs)?;
    let programs = command.programs.each_alone(&without_steps)?;
    let deployment = TestDeployment {
        plan,
        version,
        duration: arguments.duration,
        time_to_recover: arguments.max_outage,
    };
    let failovers = selection::resolve(&arguments.failover, &deployment)?;
    if let Some(folder) = &arguments.keep {
        files::prepare_folder(folder)?;
    }

    let options = TestOptions {
        deployment,
        programs,
        optional: selection::unnamed(&arguments.failover, &failovers),
        failovers,
        limits: HarmLimits {
            outage: arguments.max_outage,
            failed_calls: arguments.max_failed_calls,
            lost_writes: arguments.max_lost_writes,
            errors: arguments.max_errors,
        }
        .or_saved_in(&without_steps),
        seed: arguments.seed,
        folder: arguments.keep.clone().unwrap_or(TEST_DIRECTORY.into()),
        threads: arguments.jobs.threads(),
        max_time: arguments.max_time,
        extra_runs: arguments.extra_runs,
        shard: arguments.shard,
        resume: arguments.resume.clone(),
    };
    Ok((options, command))
}
