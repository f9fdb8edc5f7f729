//! The command line of Rebound, a deterministic simulator of Valkey failovers.

mod arguments;
mod cli;
mod commands;
mod exit;
mod help;
mod interrupts;
mod library;
mod output;
mod panic;
mod progress;
mod render;

use std::process::ExitCode;

use cli::Command;
use exit::{Exit, Failure};
use output::{Output, print_message};

fn main() -> ExitCode {
    if let Some(code) = rebound_conform::live::trampoline::exec_if_requested(print_message) {
        return code.into();
    }
    let cli = match cli::parse() {
        Ok(cli) => cli,
        Err(code) => return code,
    };
    panic::install_hook();
    let mut out = Output::new(&cli.global);
    let git_bisect = cli.global.git_bisect;
    let outcome = panic::catch(
        || "outside of any run".to_owned(),
        || {
            cli.check_format()?;
            dispatch(cli.command, &mut out)
        },
    )
    .and_then(|outcome| outcome);
    // Output printed before a failure is still useful.
    let flushed = out.flush();
    let exit = match outcome.and_then(|exit| flushed.map(|()| exit)) {
        Ok(exit) => exit,
        Err(failure) => {
            print_message(&failure.message);
            failure.exit
        }
    };
    if git_bisect {
        exit.for_git_bisect()
    } else {
        exit.into()
    }
}

fn dispatch(command: Command, out: &mut Output) -> Result<Exit, Failure> {
    match command {
        Command::Run(arguments) => commands::run::run(&arguments, out),
        Command::Sweep(arguments) => commands::sweep::run(&arguments, out),
        Command::Replay(arguments) => commands::replay::run(&arguments, out),
        Command::Cause(arguments) => commands::cause::run(&arguments, out),
        Command::Shrink(arguments) => commands::shrink::run(&arguments, out),
        Command::Explore(arguments) => commands::explore::run(&arguments, out),
        Command::Tui(arguments) => commands::tui::run(&arguments, out),
        Command::Compare(arguments) => commands::compare::run(&arguments, out),
        Command::Merge(arguments) => commands::merge::run(&arguments, out),
        Command::Bisect(arguments) => commands::bisect::run(&arguments, out),
        Command::Mutate(arguments) => commands::mutate::run(&arguments, out),
        Command::Man(arguments) => commands::man::run(&arguments, cli::command(), out),
        Command::Serve(arguments) => commands::serve::run(&arguments, out),
        Command::Conform(arguments) => commands::conform::run(&arguments, out),
        Command::Report(arguments) => commands::report::run(&arguments, out),
        Command::Check(arguments) => commands::check::run(&arguments, out),
        Command::CheckHistory(arguments) => commands::check_history::run(&arguments, out),
        Command::Scenarios(arguments) => commands::scenarios::run(&arguments, out),
        Command::Behaviours(arguments) => commands::behaviours::run(&arguments, out),
        Command::Policies(arguments) => commands::policies::run(&arguments, out),
        Command::Schema(arguments) => commands::schema::run(&arguments, out),
        Command::Completions(arguments) => {
            commands::completions::run(&arguments, cli::command(), out)
        }
    }
}
