//! `rebound sweep`: runs one scenario over a range of seeds, in parallel.

mod cases;
mod featured;
mod finished;
mod swarm;
mod text;

pub use featured::FeaturedRun;
pub use finished::FinishedSweep;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use rebound_batch::SweepOptions;
use rebound_batch::check::FileLocation;
use rebound_batch::sample::AimedSample;
use rebound_sim::scenario::programs::NO_SCENARIO;
use rebound_sim::scenario::{Plan, ScenarioError};
use rebound_sim::valkey::Behaviour;

use crate::arguments::baseline::BaselineArguments;
use crate::arguments::ci::CiArguments;
use crate::arguments::{
    AdviceArgument, FailOnArgument, JobsArgument, ModelOrServerArguments, ProgramArguments,
    ScenarioSource, SeedArguments, parse_wall_time, report_all,
};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::progress;
use crate::render::ci::{CiAssertionKind, CiCase, CiReport, SourceLocation};
use swarm::SwarmArguments;

/// Arguments of `rebound sweep`.
#[derive(Args)]
pub struct Arguments {
    /// A scenario file, or the name of a built-in scenario.
    /// Leave it out for a program that starts its own servers, such as a test suite
    #[arg(required_unless_present = ProgramArguments::TRAILING, default_value = NO_SCENARIO, hide_default_value = true)]
    scenario: PathBuf,
    #[command(flatten)]
    seeds: SeedArguments,
    #[command(flatten)]
    version: ModelOrServerArguments,
    #[command(flatten)]
    jobs: JobsArgument,
    /// Run every seed twice and compare
    #[arg(long)]
    verify: bool,
    /// Keep the distributions of chains, outages and redirects, for `rebound report`
    #[arg(long)]
    detail: bool,
    /// Add wall_ns, events_per_s and seeds_per_s to the JSON report, which then varies between runs
    #[arg(long, conflicts_with = "swarm")]
    timing: bool,
    /// Stop after this much wall time, such as 10m, as if interrupted
    #[arg(long, value_name = "DURATION", value_parser = parse_wall_time)]
    max_time: Option<Duration>,
    #[command(flatten)]
    baseline: BaselineArguments,
    #[command(flatten)]
    fail_on: FailOnArgument,
    #[command(flatten)]
    advice: AdviceArgument,
    #[command(flatten)]
    swarm: SwarmArguments,
    #[command(flatten)]
    formats: CiArguments,
    #[command(flatten)]
    programs: ProgramArguments,
}

/// Runs the sweep. The CI formats are written even if that fails.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    if arguments.swarm.swarm {
        return swarm::run(arguments, out);
    }
    let mut ci_report = CiReport::new("rebound sweep", &arguments.scenario);
    let outcome = sweep_and_print(arguments, &mut ci_report, out);
    arguments.formats.finish(ci_report, outcome, out)
}

/// Runs the sweep and prints its result, even if its checkpoint could not be saved.
fn sweep_and_print(
    arguments: &Arguments,
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (plan, version) = load(arguments, ci_report)?;
    // With `--shard`, `part_of` is the whole range, of which `seeds` is one part.
    let mut aimed_budget = 0;
    let (seeds, part_of) = arguments.seeds.resolve(|| {
        let sample = AimedSample::of_sweep(&plan, version);
        aimed_budget = sample.aimed_budget;
        sample.seeds
    })?;
    let earlier = arguments.baseline.load(&plan.name)?;
    let options = SweepOptions {
        plan,
        version,
        seeds,
        part_of,
        aimed_budget,
        threads: arguments.jobs.threads(),
        resume: arguments.seeds.resume.clone(),
        verify: arguments.verify,
        // The page needs the detail for its charts, but a checkpoint must keep its own setting.
        detail: arguments.detail
            || (arguments.formats.has_page() && arguments.seeds.resume.is_none()),
        max_time: arguments.max_time,
    };

    let result = progress::sweep(&options, out)?;
    let finished = FinishedSweep {
        timing: arguments.timing,
        fail_on: arguments.fail_on.owners(),
        requested: arguments.version.version.clone(),
        progress: Some(&result.progress),
        ..FinishedSweep::new(
            Some(&options.plan),
            version,
            &options.seeds,
            &result.report,
            &earlier,
        )
    };
    let finished = finished.with_growths(&earlier)?;
    let wants_fix = arguments
        .advice
        .is_wanted(out, arguments.formats.is_given());
    finished.print(wants_fix, ci_report, out)?;
    result.saved?;
    Ok(finished.exit(&arguments.baseline))
}

/// Loads the scenario and the behaviour. An invalid scenario also becomes a CI case with its
/// location.
fn load(
    arguments: &Arguments,
    ci_report: &mut CiReport,
) -> Result<(Arc<Plan>, &'static Behaviour), Failure> {
    let version = arguments.version.find()?;
    let mut broken = |place, message: String| {
        let case = CiCase::broken(CiAssertionKind::File, place, message.clone());
        ci_report.cases.push(case);
        message
    };

    let file = SourceLocation::of(&arguments.scenario);
    let source = ScenarioSource::resolve_scenario(&arguments.scenario)
        .map_err(|failure| Failure::usage(broken(file, failure.message)))?;
    let locate =
        |error: ScenarioError| broken((&FileLocation::of_error(&error)).into(), error.to_string());
    let plan = (source.load()).map_err(|errors| report_all(errors.into_iter().map(locate)))?;

    let plan = arguments.version.overrides.apply(&plan)?;
    let version = version.unwrap_or(plan.version);
    crate::arguments::check_runnable(&plan, version)?;
    Ok((arguments.programs.apply(Arc::new(plan))?, version))
}
