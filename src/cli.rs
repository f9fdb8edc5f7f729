//! The command line as a whole: every command, and how a mistake is answered.

use std::io::{Write, stdout};
use std::num::{IntErrorKind, ParseIntError};
use std::process::ExitCode;

use clap::{Parser, Subcommand};

use crate::arguments::{Format, Global};
use crate::exit::{Exit, Failure};
use crate::output::{complain, complain_at_length, unless_left};
use crate::{
    behaviours, bisect, cause, check, check_history, compare, completions, conform, explore, man,
    merge, mutate, policies, replay, report, run, scenarios, schema, serve, shrink, sweep, tui,
};

/// Simulates Valkey failovers, deterministically: finds bounced clients, reproduces them, and
/// explains why.
#[derive(Parser)]
#[command(
    name = "rebound",
    version,
    subcommand_required = true,
    after_help = "Exit codes: 0 clean, 1 flagged, 2 bad usage or input, 3 inconclusive, \
                  4 nothing ran, 5 nondeterminism detected, 6 a regression drifted, \
                  70 internal error. --git-bisect makes 125 of all but the first two."
)]
pub struct Cli {
    /// The options that every command has.
    #[command(flatten)]
    pub global: Global,
    /// The command.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Subcommand)]
pub enum Command {
    /// Run a scenario once: a summary, what was found and why
    Run(run::Arguments),
    /// Run a scenario over a range of seeds, in parallel
    Sweep(sweep::Arguments),
    /// Compare behaviours and remedies on the same seeds
    Compare(compare::Arguments),
    /// Put the results of several sweeps or comparisons together
    Merge(merge::Arguments),
    /// Print a run event by event
    Replay(replay::Arguments),
    /// Say when it became inevitable that a run shows something, and what mattered
    Cause(cause::Arguments),
    /// Say which version, rule or remedy cures a finding, and which brings it
    Bisect(bisect::Arguments),
    /// Say which deliberately broken models scenarios notice, and which pass unseen
    Mutate(mutate::Arguments),
    /// Make a run as small as it can be while it still shows the same, as a scenario
    Shrink(shrink::Arguments),
    /// Search every order in which things can happen, within bounds
    Explore(explore::Arguments),
    /// Make a page of a run, a sweep, a comparison or a check, to view in a browser
    Report(report::Arguments),
    /// Step through a run in a terminal, forward and back
    Tui(tui::Arguments),
    /// Run all regression seeds and scenario expectations
    Check(check::Arguments),
    /// Decide whether recorded histories of any system are linearizable
    CheckHistory(check_history::Arguments),
    /// Compare the model with real servers, live or recorded
    Conform(conform::Arguments),
    /// Put a real client library through a scenario, whose servers listen on loopback
    Serve(serve::Arguments),
    /// List the built-in scenarios by topic, or print one to edit
    Scenarios(scenarios::Arguments),
    /// Show the behaviours that a node can have, side by side
    Behaviours(behaviours::Arguments),
    /// Show the client libraries that can be simulated, and where their parameters come from
    Policies(policies::Arguments),
    /// Print the JSON Schema of a file or of an output
    Schema(schema::Arguments),
    /// Print a shell's completion script
    Completions(completions::Arguments),
    /// Print or write the manual's pages
    Man(man::Arguments),
}

impl Command {
    /// The command's name.
    pub const fn name(&self) -> &'static str {
        match self {
            Command::Run(_) => "run",
            Command::Sweep(_) => "sweep",
            Command::Compare(_) => "compare",
            Command::Merge(_) => "merge",
            Command::Replay(_) => "replay",
            Command::Shrink(_) => "shrink",
            Command::Cause(_) => "cause",
            Command::Bisect(_) => "bisect",
            Command::Explore(_) => "explore",
            Command::Mutate(_) => "mutate",
            Command::Report(_) => "report",
            Command::Tui(_) => "tui",
            Command::Check(_) => "check",
            Command::CheckHistory(_) => "check-history",
            Command::Conform(_) => "conform",
            Command::Serve(_) => "serve",
            Command::Scenarios(_) => "scenarios",
            Command::Behaviours(_) => "behaviours",
            Command::Policies(_) => "policies",
            Command::Schema(_) => "schema",
            Command::Completions(_) => "completions",
            Command::Man(_) => "man",
        }
    }

    /// Whether the command can print in a format.
    ///
    /// # Errors
    /// A message that says which command can.
    pub fn prints(&self, format: Format) -> Result<(), Failure> {
        let drawn = match format {
            Format::Text | Format::Json => return Ok(()),
            Format::Mermaid => "mermaid",
            Format::Svg => "svg",
        };
        match self {
            Command::Replay(_) => Ok(()),
            Command::Run(_)
            | Command::Sweep(_)
            | Command::Compare(_)
            | Command::Merge(_)
            | Command::Bisect(_)
            | Command::Mutate(_)
            | Command::Man(_)
            | Command::Shrink(_)
            | Command::Cause(_)
            | Command::Explore(_)
            | Command::Report(_)
            | Command::Tui(_)
            | Command::Check(_)
            | Command::CheckHistory(_)
            | Command::Conform(_)
            | Command::Serve(_)
            | Command::Scenarios(_)
            | Command::Behaviours(_)
            | Command::Policies(_)
            | Command::Schema(_)
            | Command::Completions(_) => Err(Failure::usage(format!(
                "`rebound {}` has no --format {drawn}, only text and json: `rebound replay` \
                 draws runs",
                self.name()
            ))),
        }
    }
}

/// What is wrong with the command line, or its help. What the standard library says of numbers is put
/// in words of ours.
fn told(error: &clap::Error) -> String {
    let text = error.render().to_string();
    let source = std::error::Error::source(error);
    let Some(number) = source.and_then(|source| source.downcast_ref::<ParseIntError>()) else {
        return text;
    };
    let expected = match number.kind() {
        IntErrorKind::PosOverflow => "expected a smaller number",
        IntErrorKind::NegOverflow => "expected a larger number",
        IntErrorKind::Empty | IntErrorKind::InvalidDigit | IntErrorKind::Zero | _ => {
            "expected a whole number from 0 on"
        }
    };
    text.replacen(&number.to_string(), expected, 1)
}

/// Reads the command line; answers help and mistakes at once.
///
/// # Errors
/// The exit code, when there is nothing left to do.
pub fn parse() -> Result<Cli, ExitCode> {
    Cli::try_parse().map_err(|error| {
        let text = told(&error);
        if error.use_stderr() {
            let text = text.trim_end();
            complain_at_length(text.strip_prefix("error: ").unwrap_or(text));
            return match std::env::args_os().any(|argument| argument == "--git-bisect") {
                true => Exit::Usage.for_git_bisect(),
                false => Exit::Usage.into(),
            };
        }
        let mut stdout = stdout();
        let printed = stdout
            .write_all(text.as_bytes())
            .and_then(|()| stdout.flush());
        match unless_left(printed) {
            Ok(()) => Exit::Clean.into(),
            Err(failure) => {
                complain(&failure.message);
                failure.exit.into()
            }
        }
    })
}
