//! `rebound conform`: compares the model with real servers, live or recorded.

mod list;
mod live;
mod random;
mod recorded;
mod repeated;
mod report;
mod scenarios;
mod stories;
mod trial;

pub use list::ConformList;
pub use report::ConformReport;

use std::path::PathBuf;

use clap::Args;
use rebound_batch::Seeds;
use rebound_conform::live::end_servers_on_signals;

use live::LiveComparisons;

use crate::arguments::{OverrideArguments, behaviour_named};
use crate::exit::{Exit, Failure};
use crate::output::{Output, print_message};

/// Arguments of `rebound conform`.
#[derive(Args)]
#[command(group = clap::ArgGroup::new("changed").arg("overrides").conflicts_with_all(["recording", "list", "random", "record"]))]
#[command(group = clap::ArgGroup::new("what").required(true).args(["server", "recording", "list"]))]
pub struct Arguments {
    /// Scenario files or built-in names [default: all with "live": true]
    #[arg(value_name = "SCENARIO")]
    scenarios: Vec<PathBuf>,
    /// A valkey-server or redis-server binary to run; can be repeated
    #[arg(long, value_name = "PATH")]
    server: Vec<PathBuf>,
    /// Compare a recording, or a folder of them, instead; can be repeated
    #[arg(long, value_name = "FILE|DIR", conflicts_with_all = ["server", "scenarios", "seed", "repeat", "record", "timeout"])]
    recording: Vec<PathBuf>,
    /// List which scenarios can run on real servers, and why the others cannot
    #[arg(long, conflicts_with_all = ["server", "recording", "seed", "repeat", "record", "timeout"])]
    list: bool,
    /// Generate a random scenario for each of these seeds
    #[arg(long, value_name = "A..B", requires = "server", conflicts_with_all = ["scenarios", "seed", "repeat", "record"])]
    random: Option<Seeds>,
    /// Save the generated scenarios and minimised differences in this folder
    #[arg(long, value_name = "DIR", requires = "random")]
    out: Option<PathBuf>,
    /// Number of smaller scenarios to try when minimising a difference
    #[arg(long, value_name = "N", requires = "random", default_value_t = 60)]
    tries: u32,
    /// Repeat this simulated run, and confirm or refute its findings
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Compare with this version of the model, whatever the server reports
    #[arg(long, value_name = "NAME", alias = "behavior")]
    behaviour: Option<String>,
    /// Run each scenario K times; with 5 or more, compare distributions too
    #[arg(long, value_name = "K", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    repeat: u32,
    /// Save the recordings in this folder
    #[arg(long, value_name = "DIR")]
    record: Option<PathBuf>,
    /// Seconds that servers may take to start and to synchronize
    #[arg(long, value_name = "S", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=3600))]
    timeout: u64,
    /// Number of runs at a time
    #[arg(long, short, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=64))]
    jobs: u16,
    /// The folder to search for scenarios if none is given
    #[arg(long = "scenarios", value_name = "DIR", default_value = "scenarios")]
    folder: PathBuf,
    #[command(flatten)]
    overrides: OverrideArguments,
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    if arguments.list {
        return list::run(&arguments.scenarios, &arguments.folder, out);
    }
    let forced = arguments
        .behaviour
        .as_deref()
        .map(behaviour_named)
        .transpose()?;
    let comparisons = if arguments.recording.is_empty() {
        end_servers_on_signals(|| {
            print_message("stopped: the servers were shut down and their folders removed");
        })?;
        live::run(arguments, forced, out)?
    } else {
        LiveComparisons {
            runs: recorded::run(&arguments.recording, forced)?,
            together: Vec::new(),
            failure: None,
        }
    };
    let report = ConformReport::new(comparisons.runs, comparisons.together);
    out.report(&report, |out| report.text(out))?;
    if let Some(failure) = comparisons.failure {
        return Err(failure);
    }
    if report.runs.is_empty() {
        print_message("nothing to compare: no scenario says \"live\": true");
        return Ok(Exit::NothingRan);
    }
    Ok(if report.differs() {
        Exit::Flagged
    } else {
        Exit::Clean
    })
}
