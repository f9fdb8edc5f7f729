//! `rebound conform`: compares the model with real servers in virtual time.

mod comparisons;
mod defects;
mod fleet;
mod runs;
mod scenarios;
mod servers;
mod text;

use std::path::PathBuf;

use clap::Args;
use rebound_batch::Seeds;
use rebound_cli::arguments::{OverrideArguments, version_named, warn_of_former_defaults};
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::interrupts;
use rebound_cli::output::{Output, print_message};
use rebound_conform::report::{ConformReport, ConformResults};

use comparisons::VirtualTimeCompareOptions;
use servers::VirtualTimeServerBinaries;

/// Arguments of `rebound conform`.
#[derive(Args)]
#[command(group = clap::ArgGroup::new("changed").arg("overrides").conflicts_with("random"))]
pub struct Arguments {
    /// Scenario files or built-in names [default: all with "live": true]
    #[arg(value_name = "SCENARIO")]
    scenarios: Vec<PathBuf>,
    /// A valkey-server or redis-server binary to run; can be repeated
    #[arg(long, value_name = "PATH", required = true)]
    server: Vec<PathBuf>,
    /// Compare every scenario of the folder, and list those that cannot be compared
    #[arg(long, conflicts_with_all = ["scenarios", "random"])]
    all: bool,
    /// The seeds of the runs, of which each side takes as many as it needs [default: 0..1000]
    #[arg(long, value_name = "A..B", conflicts_with = "seed")]
    seeds: Option<Seeds>,
    /// Also inject each defect into the model, and report whether the comparison detects it
    #[arg(long, conflicts_with = "random")]
    defects: bool,
    /// Generate a random scenario for each of these seeds
    #[arg(long, value_name = "A..B", conflicts_with_all = ["scenarios", "seed", "repeat"])]
    random: Option<Seeds>,
    /// Compare each random scenario on one of the servers, in turn, instead of on all
    #[arg(long, requires = "random")]
    rotate: bool,
    /// Save the generated scenarios and minimised differences in this folder
    #[arg(long, short, value_name = "DIR", requires = "random")]
    out: Option<PathBuf>,
    /// Number of smaller scenarios to try when minimising a difference
    #[arg(long, value_name = "N", requires = "random", default_value_t = 60)]
    tries: u32,
    /// Repeat this simulated run, and confirm or refute its findings
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Compare with this version of the model, whatever the server reports; can be repeated
    #[arg(long, value_name = "NAME")]
    version: Vec<String>,
    /// Run each scenario at least K times
    #[arg(long, value_name = "K", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    repeat: u32,
    /// Number of runs at a time
    #[arg(long, short, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=64))]
    jobs: u16,
    /// The folder to search for scenarios if none is given
    #[arg(long = "scenarios", value_name = "DIR", default_value = "scenarios")]
    folder: PathBuf,
    #[command(flatten)]
    overrides: OverrideArguments,
}

/// Compares the scenarios, or the generated ones, on every server.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let forced = arguments.version.iter().map(|name| version_named(name));
    let forced = forced.collect::<Result<Vec<_>, _>>()?;
    if let Some(folder) = &arguments.out {
        let failed = |error: std::io::Error| {
            Failure::usage(format!("cannot make folder {}: {error}", folder.display()))
        };
        std::fs::create_dir_all(folder).map_err(failed)?;
    }

    let servers = VirtualTimeServerBinaries::find(&arguments.server, forced.first().copied())?;
    let comparisons = VirtualTimeCompareOptions {
        arguments,
        servers: &servers,
        requested_versions: &forced,
        seeds: comparisons::checked_seeds(arguments)?,
    };
    let plans = scenarios::load_selected(arguments)?;
    interrupts::enable_graceful_stop()?;

    for plan in &plans {
        warn_of_former_defaults(plan, plan.version);
    }

    let mut results = ConformResults::default();
    let outcome = match &arguments.random {
        Some(seeds) => comparisons.compare_fleet(seeds, &mut results, out),
        None => comparisons.compare_scenarios(&plans, &mut results, out),
    };

    // The runs that were completed are printed before a failure is returned.
    let report = ConformReport::new(results);
    out.report(&report, |out| text::render(&report, out))?;
    outcome?;

    if report.runs.is_empty() {
        print_message(if report.skipped.is_empty() {
            "nothing to compare: no scenario says \"live\": true"
        } else {
            "nothing to compare: every scenario was skipped"
        });
        return Ok(Exit::NothingRan);
    }
    Ok(if report.differs() {
        Exit::Flagged
    } else {
        Exit::Clean
    })
}
