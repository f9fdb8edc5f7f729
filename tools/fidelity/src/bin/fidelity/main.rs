//! The program `fidelity`, which compares the model with recordings of real servers, and with
//! servers that run in real time.
//!
//! It exits with 0 if everything agrees, with 1 for a difference, and with 2 for an error.

mod list;
mod live;
mod random;
mod recorded;
mod repeated;
mod scenarios;
mod servers;
mod text;
mod trial;

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rebound_conform::report::{ConformReport, ConformResults};
use rebound_host::trampoline;
use rebound_sim::scenario::escape;

type Error = Box<dyn std::error::Error + Send + Sync>;

/// Compares Rebound's model with real servers that run on the wall clock, live or recorded
#[derive(Parser)]
#[command(name = "fidelity")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Compare recordings with the model
    Recordings(recorded::Arguments),
    /// Run scenarios on real servers in real time, behind proxies
    Live(live::Arguments),
    /// Run generated scenarios in real time, and minimise each difference
    Random(random::Arguments),
    /// List which scenarios can run in real time, and why the others cannot
    List {
        /// Scenario files, or folders of them
        #[arg(value_name = "SCENARIO", default_value = scenarios::LIBRARY)]
        scenarios: Vec<PathBuf>,
    },
}

fn main() -> ExitCode {
    // A server starts through a copy of this program, so that it dies with this process.
    if let Some(code) = trampoline::exec_if_requested(print_message) {
        return code.into();
    }

    run(Cli::parse().command).unwrap_or_else(|error| {
        print_message(&error.to_string());
        ExitCode::from(2)
    })
}

fn run(command: Command) -> Result<ExitCode, Error> {
    let mut results = ConformResults::default();
    let (outcome, json) = match command {
        Command::Recordings(arguments) => (recorded::run(&arguments, &mut results), arguments.json),
        Command::Live(arguments) => (live::run(&arguments, &mut results), arguments.json),
        Command::Random(arguments) => (random::run(&arguments, &mut results), arguments.json),
        Command::List { scenarios } => {
            print(&list::render(&scenarios)?)?;
            return Ok(ExitCode::SUCCESS);
        }
    };

    if results.runs.is_empty() {
        outcome?;
        return Err("nothing to compare: no scenario says \"live\": true".into());
    }

    // The runs that were completed are printed before a failure is returned.
    let report = ConformReport::new(results);
    if json {
        print(&(serde_json::to_string_pretty(&report)? + "\n"))?;
    } else {
        print(&text::render(&report))?;
    }
    outcome?;
    Ok(ExitCode::from(u8::from(report.differs())))
}

fn print(text: &str) -> std::io::Result<()> {
    std::io::stdout().write_all(text.as_bytes())
}

/// Prints to standard error. A message can quote a server's log, so its lines are escaped.
fn print_message(message: &str) {
    for line in message.lines() {
        eprintln!("fidelity: {}", escape(line));
    }
}
