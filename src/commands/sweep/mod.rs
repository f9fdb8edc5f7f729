//! `rebound sweep`: one scenario over a range of seeds, in parallel.

mod cases;
mod over;
mod swarm;
mod text;
mod timing;

pub use over::Over;
pub use timing::TimedReport;

use std::path::PathBuf;
use std::sync::Arc;
use std::time;

use clap::Args;
use rebound_batch::SweepOptions;
use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;

use crate::arguments::baseline::Since;
use crate::arguments::ci::Formats;
use crate::arguments::{Jobs, SeedArguments, Source, TargetArguments};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::progress;
use crate::render::ci::{Case, Checked, Place, Subject};
use swarm::SwarmArguments;

/// Arguments of `rebound sweep`.
#[derive(Args)]
pub struct Arguments {
    /// A scenario file, or the name of a built-in scenario
    scenario: PathBuf,
    #[command(flatten)]
    seeds: SeedArguments,
    #[command(flatten)]
    behaviour: TargetArguments,
    #[command(flatten)]
    jobs: Jobs,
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
    #[arg(long, value_name = "DURATION", value_parser = Duration::parse)]
    max_time: Option<Duration>,
    #[command(flatten)]
    since: Since,
    #[command(flatten)]
    swarm: SwarmArguments,
    /// The formats for build servers.
    #[command(flatten)]
    formats: Formats,
}

/// Runs the sweep, and writes the formats that are asked for however that ends.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    if arguments.swarm.swarm {
        return swarm::run(arguments, out);
    }
    arguments.formats.probe()?;
    let mut checked = Checked::new("rebound sweep", &arguments.scenario);
    let ended = printed(arguments, &mut checked, out);
    arguments.formats.finish(checked, ended, out)
}

/// Runs the sweep and prints its report.
fn printed(
    arguments: &Arguments,
    checked: &mut Checked,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (seeds, part_of) = arguments.seeds.share()?;
    let (plan, behaviour) = load(arguments, checked)?;
    let earlier = arguments.since.earlier(&plan.name)?;
    let options = SweepOptions {
        plan,
        behaviour,
        seeds,
        part_of,
        threads: arguments.jobs.threads(),
        resume: arguments.seeds.resume.clone(),
        verify: arguments.verify,
        detail: arguments.detail,
        max_time: arguments
            .max_time
            .map(|span| time::Duration::from_nanos(span.as_nanos())),
    };
    let swept = progress::sweep(&options, out)?;
    let over = Over {
        timing: arguments.timing,
        requested: arguments.behaviour.behaviour.clone(),
        ..Over::new(&options, &swept.report, Some(&swept.progress), &earlier)
    };
    over.print(checked, out)?;
    swept.saved?;
    Ok(over.exit(&arguments.since))
}

/// The scenario and the behaviour. A mistake in the scenario is noted with its place.
fn load(
    arguments: &Arguments,
    checked: &mut Checked,
) -> Result<(Arc<Plan>, &'static Behaviour), Failure> {
    let behaviour = arguments.behaviour.find()?;
    let mut broken = |place, message: String| {
        let case = Case::broken(Subject::File, place, message.clone());
        checked.cases.push(case);
        Failure::usage(message)
    };
    let source = Source::resolve_scenario(&arguments.scenario)
        .map_err(|failure| broken(Place::of(&arguments.scenario), failure.message))?;
    let plan = source
        .load()
        .map_err(|error| broken(Place::of_error(&error), error.to_string()))?;
    let behaviour = behaviour.unwrap_or(plan.behaviour);
    crate::arguments::check_runnable(&plan, behaviour)?;
    Ok((Arc::new(plan), behaviour))
}
