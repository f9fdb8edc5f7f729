//! `rebound conform`: compares the model with real servers, live or recorded.

mod hosted;
mod list;
mod live;
mod random;
mod recorded;
mod repeated;
mod report;
mod scenarios;
mod stories;
mod trial;

pub use list::LiveSupportList;
pub use report::ConformReport;

use std::path::{Path, PathBuf};

use clap::Args;
use rebound_batch::Seeds;
use rebound_conform::live::{ServerBinary, end_servers_on_signals};
use rebound_sim::valkey::Behaviour;

use hosted::VirtualTimeServerBinaries;
use report::ConformResults;

use crate::arguments::{OverrideArguments, version_named};
use crate::exit::{Exit, Failure};
use crate::interrupts;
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
    /// Run the servers in real time, behind proxies, instead of in virtual time
    #[arg(long, requires = "server")]
    real_time: bool,
    /// Compare every scenario of the folder, and list those that cannot be compared
    #[arg(long, requires = "server", conflicts_with_all = ["scenarios", "random", "real_time", "record"])]
    all: bool,
    /// The seeds of the runs, of which each side takes as many as it needs [default: 0..1000]
    #[arg(long, value_name = "A..B", requires = "server", conflicts_with_all = ["seed", "real_time", "record"])]
    seeds: Option<Seeds>,
    /// Also inject each defect into the model, and report whether the comparison detects it
    #[arg(long, requires = "server", conflicts_with_all = ["random", "real_time", "record"])]
    defects: bool,
    /// Compare a recording, or a folder of them, instead; can be repeated
    #[arg(long, value_name = "FILE|DIR", conflicts_with_all = ["server", "scenarios", "seed", "repeat", "record", "timeout"])]
    recording: Vec<PathBuf>,
    /// List which scenarios can run in real time, and why the others cannot
    #[arg(long, conflicts_with_all = ["server", "recording", "seed", "repeat", "record", "timeout"])]
    list: bool,
    /// Generate a random scenario for each of these seeds
    #[arg(long, value_name = "A..B", requires = "server", conflicts_with_all = ["scenarios", "seed", "repeat", "record"])]
    random: Option<Seeds>,
    /// Compare each random scenario on one of the servers, in turn, instead of on all
    #[arg(long, requires = "random", conflicts_with_all = ["real_time", "record"])]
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
    /// Run each scenario at least K times; in real time, 5 or more compare distributions too
    #[arg(long, value_name = "K", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    repeat: u32,
    /// Save the recordings in this folder; implies --real-time
    #[arg(long, value_name = "DIR")]
    record: Option<PathBuf>,
    /// Seconds that servers may take to start and to synchronize, in real time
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

/// Lists the scenarios, compares recordings or runs servers, as the options ask.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    if arguments.list {
        return list::run(&arguments.scenarios, &arguments.folder, out);
    }

    let forced = arguments.version.iter().map(|name| version_named(name));
    let forced = forced.collect::<Result<Vec<_>, _>>()?;
    let mut results = if arguments.recording.is_empty() {
        run_servers(arguments, &forced, out)?
    } else {
        ConformResults {
            runs: recorded::run(&arguments.recording, single_version(&forced)?)?,
            ..ConformResults::default()
        }
    };

    // The runs that were completed are printed before a failure is returned.
    let failure = results.failure.take();
    let report = ConformReport::new(results);
    out.report(&report, |out| report.text(out))?;
    if let Some(failure) = failure {
        return Err(failure);
    }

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

/// Runs the servers in virtual time if the options and the platform allow it, or else in real time.
fn run_servers(
    arguments: &Arguments,
    forced: &[&'static Behaviour],
    out: &Output,
) -> Result<ConformResults, Failure> {
    if let Some(folder) = arguments.record.as_ref().or(arguments.out.as_ref()) {
        let failed = |error: std::io::Error| {
            Failure::usage(format!("cannot make folder {}: {error}", folder.display()))
        };
        std::fs::create_dir_all(folder).map_err(failed)?;
    }

    let paths = arguments.server.iter().map(|given| locate_server(given));
    let paths = paths.collect::<Result<Vec<_>, _>>()?;
    let binaries = paths
        .iter()
        .map(|path| ServerBinary::find(path, forced.first().copied()))
        .collect::<Result<Vec<_>, _>>()?;

    if !arguments.real_time && arguments.record.is_none() {
        let needs_virtual_time = arguments.all
            || arguments.defects
            || arguments.rotate
            || arguments.seeds.is_some()
            || forced.len() > 1;
        match VirtualTimeServerBinaries::probe(&paths, &binaries) {
            Ok(servers) => return hosted::run(arguments, &servers, forced, out),
            Err(failure) if needs_virtual_time => return Err(failure),
            Err(failure) => print_message(&format!(
                "warning: comparing in real time, which detects less: {}",
                failure.message
            )),
        }
    }

    single_version(forced)?;
    end_servers_on_signals(|| {
        print_message("stopped: the servers were shut down and their folders removed");
    })?;
    interrupts::delegate_first_signal();
    live::run(arguments, &binaries, out)
}

/// Looks up a bare name in `PATH`, unless this directory has such a file.
fn locate_server(given: &Path) -> Result<PathBuf, Failure> {
    if given.exists() {
        return Ok(given.to_owned());
    }
    rebound_host::find_server(given)
        .map_err(|why| Failure::usage(format!("--server {}: the program {why}", given.display())))
}

/// Returns the value of `--version` where only one is possible.
fn single_version(forced: &[&'static Behaviour]) -> Result<Option<&'static Behaviour>, Failure> {
    if forced.len() > 1 {
        return Err(Failure::usage(
            "--version is given more than once: expected one for recordings and in real time",
        ));
    }
    Ok(forced.first().copied())
}
