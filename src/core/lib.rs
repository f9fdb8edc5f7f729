//! The core of Rebound's command line: the commands that run scenarios on the model, and the
//! arguments, renderers and writers that every command uses.
//!
//! The other commands belong to optional [`parts`], which depend on this crate and plug into it.

pub mod arguments;
pub mod cli;
pub mod commands;
pub mod exit;
pub mod help;
mod hints;
pub mod hook;
pub mod interrupts;
pub mod library;
pub mod output;
pub mod parts;
pub mod progress;
mod release;
pub mod render;
pub mod writer;

use std::path::PathBuf;
use std::process::ExitCode;

use rebound_batch::panics;

use cli::{Cli, CliCommand};
use exit::{Exit, Failure};
use output::{Output, print_failure, print_message};
use parts::Build;

/// Runs the command line with the parts of `build`.
pub fn main(build: Build) -> ExitCode {
    parts::install(build);
    let cli = match cli::parse() {
        Ok(cli) => cli,
        Err(code) => return code,
    };

    // A panic becomes one message and exit code 70. With `RUST_BACKTRACE` set, it is also printed.
    panics::install_hook(std::env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0"));
    let mut out = Output::new(&cli.global);
    let git_bisect = cli.global.git_bisect;
    let inputs = cli.input_files();
    let outcome = panics::catch_with_context(
        || "outside of any run".to_owned(),
        || {
            cli.check_is_built()?;
            cli.check_format()?;
            cli.prepare_outputs(&mut out)?;
            dispatch(&cli, &mut out)
        },
    )
    .unwrap_or_else(|panic| Err(panic.into()));

    // Output printed before a failure is still useful.
    let flushed = out.finish(outcome.is_ok());
    if flushed.is_ok() {
        for message in writer::describe_kept_files() {
            print_message(&message);
        }
    }
    let exit = match outcome.and_then(|exit| flushed.map(|()| exit)) {
        Ok(exit) => exit,
        Err(failure) => {
            explain_failure(&failure, &inputs);
            failure.exit
        }
    };
    interrupts::finish_termination();
    if git_bisect {
        exit.for_git_bisect()
    } else {
        exit.into()
    }
}

/// Prints the failure, or the answer to a log in place of a parser's complaint about that log.
fn explain_failure(failure: &Failure, inputs: &[PathBuf]) {
    let mut answers = Vec::new();
    if failure.exit == Exit::Usage {
        answers.extend(inputs.iter().filter_map(|input| hints::for_log(input)));
    }
    for answer in &answers {
        output::print_multiline(answer);
    }

    // With other inputs, the complaint may be about one of those.
    let has_only_logs = !inputs.is_empty() && answers.len() == inputs.len();
    if !(failure.is_of_input && has_only_logs) {
        print_failure(failure);
    }
}

fn dispatch(cli: &Cli, out: &mut Output) -> Result<Exit, Failure> {
    match &cli.command {
        CliCommand::Run(arguments) => commands::run::run(arguments, out),
        CliCommand::Sweep(arguments) => commands::sweep::run(arguments, out),
        CliCommand::Replay(arguments) => commands::replay::run(arguments, out),
        CliCommand::Cause(arguments) => commands::cause::run(arguments, out),
        CliCommand::Shrink(arguments) => commands::shrink::run(arguments, out),
        CliCommand::Compare(arguments) => commands::compare::run(arguments, out),
        CliCommand::Merge(arguments) => commands::merge::run(arguments, out),
        CliCommand::Bisect(arguments) => commands::bisect::run(arguments, out),
        CliCommand::Man(arguments) => commands::man::run(arguments, cli::command(), out),
        CliCommand::Report(arguments) => commands::report::run(arguments, out),
        CliCommand::Check(arguments) => commands::check::run(arguments, out),
        CliCommand::Scenarios(arguments) => commands::scenarios::run(arguments, out),
        CliCommand::Versions(arguments) => commands::versions::run(arguments, out),
        CliCommand::Libraries(arguments) => commands::libraries::run(arguments, out),
        CliCommand::Schema(arguments) => commands::schema::run(arguments, parts::schema, out),
        CliCommand::Completions(arguments) => {
            commands::completions::run(arguments, cli::command(), out)
        }
        CliCommand::Audit
        | CliCommand::CheckHistory
        | CliCommand::Conform
        | CliCommand::Drill
        | CliCommand::Explore
        | CliCommand::Init
        | CliCommand::Mutate
        | CliCommand::Serve
        | CliCommand::Test
        | CliCommand::Tui => cli.run_in_part(out),
    }
}
