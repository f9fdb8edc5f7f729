//! The list of subcommands, and the parsing of the command line.

use std::io::{IsTerminal, Write, stdout};
use std::num::{IntErrorKind, ParseIntError};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::builder::StyledStr;
use clap::{Arg, ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};
use itertools::Itertools;
use rebound_sim::scenario::escape;

use crate::arguments::paths::{CommandPaths, PathRole, role};
use crate::arguments::{ProgramArguments, is_input_file, spellings};
use crate::commands::{
    bisect, cause, check, compare, completions, libraries, man, merge, replay, report, run,
    scenarios, schema, shrink, sweep, versions,
};
use crate::exit::{Exit, Failure};
use crate::hook::PartName;
use crate::output::{
    ColorMode, GlobalOptions, MESSAGE_COLOR, Output, OutputFormat, ignore_broken_pipe,
    print_failure, print_usage_error,
};
use crate::parts;

/// A deterministic simulator of Valkey failovers that finds redirect loops
#[derive(Parser)]
#[command(
    name = "rebound",
    bin_name = "rebound",
    version = crate::release::RELEASE.as_str(),
    subcommand_required = true,
    after_help = "Exit codes: 0 clean, 1 flagged, 2 bad usage or input, 3 inconclusive, \
                  4 nothing ran, 5 nondeterminism detected, 6 a regression drifted, \
                  70 internal error."
)]
pub struct Cli {
    #[command(flatten)]
    pub global: GlobalOptions,
    #[command(subcommand)]
    pub command: CliCommand,
    #[arg(skip)]
    command_name: String,
    #[arg(skip)]
    command_matches: ArgMatches,
    /// The definition of the subcommand, which is kept because it takes long to build.
    #[arg(skip)]
    definition: clap::Command,
}

/// A subcommand with its arguments. Those of an optional part get theirs from that part.
#[derive(Subcommand)]
pub enum CliCommand {
    /// Find out which failovers your application or client library survives
    Test,
    /// Find out whether a build of the server breaks failover
    Audit,
    /// Find the risks in your deployment's failovers, and their fixes
    Drill,
    /// Write a starter scenario, or one from your deployment's files
    Init,
    /// Run a scenario once and explain its findings
    Run(run::Arguments),
    /// Run a scenario, or your program in it, over many seeds
    Sweep(sweep::Arguments),
    /// Benchmark two builds, or compare versions and settings
    Compare(compare::Arguments),
    /// Combine the shards of a sweep, test, comparison or audit
    Merge(merge::Arguments),
    /// Print a run event by event
    Replay(replay::Arguments),
    /// Find the root cause of a finding
    Cause(cause::Arguments),
    /// Find the version, rule or remedy that fixes a finding
    Bisect(bisect::Arguments),
    /// Test whether scenarios detect bugs injected into the model
    Mutate,
    /// Minimise a run while preserving its finding
    Shrink(shrink::Arguments),
    /// Model-check every interleaving, within bounds
    Explore,
    /// Write an HTML report of a run, sweep, comparison or check
    Report(report::Arguments),
    /// Step through a run in a terminal, forward and back
    Tui,
    /// Test expectations and regression seeds, or keep a seed
    Check(check::Arguments),
    /// Check recorded histories of any system for linearizability
    CheckHistory,
    /// Compare the model with real servers
    Conform,
    /// Serve a scenario on loopback ports, in real time
    Serve,
    /// List the built-in scenarios by topic, or print one to edit
    #[command(alias = "list")]
    Scenarios(scenarios::Arguments),
    /// List the server versions and remedies that can be simulated
    Versions(versions::Arguments),
    /// List the client libraries that can be simulated
    Libraries(libraries::Arguments),
    /// Print the JSON Schema of a file or output format
    Schema(schema::Arguments),
    /// Print a shell completion script
    Completions(completions::Arguments),
    /// Print or write the man pages
    Man(man::Arguments),
}

impl Cli {
    /// Checks that this build has the subcommand.
    pub fn check_is_built(&self) -> Result<(), Failure> {
        let name = &self.command_name;
        match PartName::of_command(name) {
            Some(part) if parts::command(name).is_none() => {
                Err(part.missing_for(&format!("`rebound {name}`")))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Runs a subcommand of an optional part.
    pub fn run_in_part(&self, out: &mut Output) -> Result<Exit, Failure> {
        let command = parts::command(&self.command_name).expect("the command is built");
        command.run(&self.command_matches, out)
    }

    /// Checks every output path, and directs `out` to the file of `--out`.
    pub fn prepare_outputs(&self, out: &mut Output) -> Result<(), Failure> {
        let paths = CommandPaths::new(&self.definition, &self.command_matches);
        paths.check()?;

        if let Some(file) = paths.redirection() {
            out.redirect(file.path.to_owned(), file.kind);
        }
        Ok(())
    }

    /// Returns the positional inputs, as they were typed.
    pub fn input_files(&self) -> Vec<PathBuf> {
        self.definition
            .get_positionals()
            .filter(|argument| role(&self.command_name, argument) == Some(PathRole::Input))
            .filter_map(|argument| self.command_matches.get_raw(argument.get_id().as_str()))
            .flatten()
            .map(PathBuf::from)
            .collect()
    }

    /// Checks that the subcommand supports `--format`.
    pub fn check_format(&self) -> Result<(), Failure> {
        let format = match self.global.format {
            OutputFormat::Text | OutputFormat::Json => return Ok(()),
            OutputFormat::Mermaid => "mermaid",
            OutputFormat::Svg => "svg",
        };
        if matches!(self.command, CliCommand::Replay(_)) {
            return Ok(());
        }
        Err(Failure::usage(format!(
            "`rebound {}` has no --format {format}, only text and json: `rebound replay` draws runs",
            self.command_name
        )))
    }
}

/// Renders a usage error or the help, replacing the standard library's messages about integers.
fn render_error(error: &clap::Error) -> StyledStr {
    let text = error.render();
    let source = std::error::Error::source(error);
    let Some(number) = source.and_then(|source| source.downcast_ref::<ParseIntError>()) else {
        return text;
    };
    let expected = match number.kind() {
        IntErrorKind::PosOverflow => "expected a smaller number",
        IntErrorKind::NegOverflow => "expected a larger number",
        IntErrorKind::Empty | IntErrorKind::InvalidDigit | IntErrorKind::Zero | _ => {
            "expected a whole number, 0 or more"
        }
    };
    text.ansi()
        .to_string()
        .replacen(&number.to_string(), expected, 1)
        .into()
}

/// Returns the definition of the command line, with its help.
pub fn command() -> clap::Command {
    let program = Cli::command().mut_subcommands(parts::add_arguments);
    crate::help::arrange(program.mut_subcommands(spellings::add))
}

/// Matches the command line. `--` introduces a program, unless it only ends the options, as in
/// `rebound run -- scenario.json`.
fn match_arguments() -> Result<ArgMatches, clap::Error> {
    let matches = command().try_get_matches();
    let may_be_inputs = matches.as_ref().map_or(true, |matches| {
        let subcommand = matches.subcommand().map(|(_, arguments)| arguments);
        let first_word = subcommand.and_then(|arguments| {
            arguments
                .try_get_one::<String>(ProgramArguments::TRAILING)
                .ok()?
        });
        first_word.is_some_and(|word| is_input_file(word))
    });
    if !may_be_inputs {
        return matches;
    }

    // Clap cannot remove an argument, but one that has a long name is no longer positional.
    let disable = |argument: Arg| {
        if argument.get_id() == ProgramArguments::TRAILING {
            argument.last(false).long(ProgramArguments::TRAILING)
        } else {
            argument
        }
    };
    let without_program = command().mut_subcommands(|subcommand| subcommand.mut_args(disable));
    without_program.try_get_matches().or(matches)
}

/// Parses the command line. For help and usage errors, it prints the text and returns the exit
/// code.
pub fn parse() -> Result<Cli, ExitCode> {
    let cli = match_arguments().and_then(|mut matches| {
        let mut cli = Cli::from_arg_matches(&matches)?;
        (cli.command_name, cli.command_matches) = matches.remove_subcommand().unwrap_or_default();
        cli.definition = command()
            .find_subcommand(&cli.command_name)
            .expect("clap has matched this name")
            .clone();

        if cli.global.json {
            cli.global.format = OutputFormat::Json;
        }
        cli.global.git_bisect &= crate::help::option_applies_to("git_bisect", &cli.command_name);
        MESSAGE_COLOR.get_or_init(|| cli.global.color);
        Ok(cli)
    });
    cli.map_err(print_help_or_error)
}

/// Prints what clap returned instead of arguments: a usage error to standard error, or the help or
/// the version to standard output.
fn print_help_or_error(error: clap::Error) -> ExitCode {
    // The message quotes arguments, and a line break in a file name must not forge a line.
    let escaped = std::env::args_os()
        .map(|argument| escape(&argument.to_string_lossy()))
        .collect_vec();

    // Parsing has stopped, so the options that shape the message are read from the words.
    let words = || {
        escaped
            .iter()
            .take_while(|word| *word != "--")
            .flat_map(|word| word.splitn(2, '='))
    };
    let color = words()
        .skip_while(|word| *word != "--color")
        .nth(1)
        .and_then(|name| ColorMode::from_str(name, false).ok());
    let color = MESSAGE_COLOR.get_or_init(|| color.unwrap_or(ColorMode::Auto));

    // Parse the escaped words again, with the abridged help for `-h` or no arguments at all.
    let wants_short_help = !error.use_stderr() && words().contains(&"-h");
    let is_short = escaped.len() == 1 || wants_short_help;
    let program = if is_short {
        crate::help::abridge(command())
    } else {
        command()
    };
    let mut error = program
        .clone()
        .try_get_matches_from(&escaped)
        .err()
        .unwrap_or(error);

    if error.use_stderr() {
        if let Some(answer) = crate::hints::for_rejected_log(&error) {
            crate::output::print_multiline(&answer);
        } else {
            crate::hints::improve(&mut error, &program, &escaped);
            print_usage_error(&render_error(&error));
        }
        return if words().contains(&"--git-bisect") {
            Exit::Usage.for_git_bisect()
        } else {
            Exit::Usage.into()
        };
    }

    let text = render_error(&error);
    let mut stdout = stdout();
    let printed = if color.applies(stdout.is_terminal()) {
        write!(stdout, "{}", text.ansi())
    } else {
        write!(stdout, "{text}")
    };
    match ignore_broken_pipe(printed.and_then(|()| stdout.flush())) {
        Ok(()) => Exit::Clean.into(),
        Err(failure) => {
            print_failure(&failure);
            failure.exit.into()
        }
    }
}
