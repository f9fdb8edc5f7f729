//! `rebound mutate`: tests whether scenarios detect bugs injected into the model.

mod text;

use std::path::PathBuf;

use clap::Args;
use rebound_cli::arguments::{
    JobsArgument, ProgramArguments, SeedRange, VersionAndSetArguments, parse_seed_range,
};
use rebound_cli::commands::compare::plans;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::Output;
use rebound_cli::render::text::former_defaults;
use rebound_mutate::{MutateOptions, MutateReport};
use rebound_sim::scenario::defect_named;
use rebound_sim::valkey::InjectedDefect;

use crate::progress;

/// Arguments of `rebound mutate`.
#[derive(Args)]
pub struct Arguments {
    /// Scenario files or built-in names
    #[arg(required = true)]
    scenarios: Vec<PathBuf>,
    /// The seeds; B is excluded
    #[arg(long, value_name = "A..B", value_parser = parse_seed_range, default_value = "0..20")]
    seeds: SeedRange,
    #[command(flatten)]
    version: VersionAndSetArguments,
    /// Inject only these defects, such as pause-lifted-early
    #[arg(long, value_name = "DEFECT,…", value_delimiter = ',', value_parser = defect_named)]
    broken: Vec<InjectedDefect>,
    #[command(flatten)]
    jobs: JobsArgument,
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let defects = match arguments.broken[..] {
        [] => InjectedDefect::ALL.to_vec(),
        _ => arguments.broken.clone(),
    };
    let overrides = &arguments.version.overrides;
    overrides.parse_modelled()?;
    let options = MutateOptions {
        plans: plans(
            &arguments.scenarios,
            overrides,
            &ProgramArguments::default(),
            &[],
        )?,
        version: arguments.version.find()?,
        seeds: arguments.seeds.seeds.clone(),
        defects,
        threads: arguments.jobs.threads(),
    };
    let report = progress::mutate(&options, out)?;
    out.report(&report, |out| {
        let scenarios = report.scenarios.iter();
        let warnings =
            scenarios.map(|results| former_defaults::text(out, &results.former_defaults));
        warnings.collect::<String>() + &text::text(out, &report)
    })?;
    Ok(verdict(&report))
}

/// Flags a scenario that detects no defect or fails without one. Neither guards against anything.
fn verdict(report: &MutateReport) -> Exit {
    let mut scenarios = report.scenarios.iter();
    if report.stopped && scenarios.all(|scenario| scenario.unexpected.is_none()) {
        Exit::Inconclusive
    } else if report.scenarios.iter().all(|scenario| scenario.can_fail()) {
        Exit::Clean
    } else {
        Exit::Flagged
    }
}
