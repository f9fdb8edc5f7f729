//! The command line of Rebound, a deterministic simulator of Valkey failovers.

mod arguments;
mod behaviours;
mod bisect;
mod cause;
mod check;
mod check_history;
mod ci;
mod cli;
mod compare;
mod completions;
mod conform;
mod diagram;
mod exit;
mod explore;
mod figures;
mod help;
mod html;
mod internal;
mod interrupts;
mod library;
mod man;
mod merge;
mod mutate;
mod output;
mod policies;
mod progress;
mod replay;
mod report;
mod run;
mod scenarios;
mod schema;
mod serve;
mod service;
mod shrink;
mod since;
mod summary;
mod sweep;
mod tui;
mod visible;
mod width;

use std::process::ExitCode;

use cli::{Cli, Command};
use exit::{Exit, Failure};
use output::{Output, complain};

fn main() -> ExitCode {
    if let Some(code) = rebound_conform::live::become_server::if_asked(complain) {
        return code.into();
    }
    let Cli { global, command } = match cli::parse() {
        Ok(cli) => cli,
        Err(code) => return code,
    };
    internal::listen();
    let mut out = Output::new(&global);
    let outcome = internal::guard(
        || "outside of any run".to_owned(),
        || {
            command.prints(global.format)?;
            dispatch(command, &mut out)
        },
    )
    .and_then(|outcome| outcome);
    // Output printed before a failure is still useful.
    let flushed = out.flush();
    let exit = match outcome.and_then(|exit| flushed.map(|()| exit)) {
        Ok(exit) => exit,
        Err(failure) => {
            complain(&failure.message);
            failure.exit
        }
    };
    if global.git_bisect {
        exit.for_git_bisect()
    } else {
        exit.into()
    }
}

fn dispatch(command: Command, out: &mut Output) -> Result<Exit, Failure> {
    match command {
        Command::Run(arguments) => run::run(&arguments, out),
        Command::Sweep(arguments) => sweep::run(&arguments, out),
        Command::Replay(arguments) => replay::run(&arguments, out),
        Command::Cause(arguments) => cause::run(&arguments, out),
        Command::Shrink(arguments) => shrink::run(&arguments, out),
        Command::Explore(arguments) => explore::run(&arguments, out),
        Command::Tui(arguments) => tui::run(&arguments, out),
        Command::Compare(arguments) => compare::run(&arguments, out),
        Command::Merge(arguments) => merge::run(&arguments, out),
        Command::Bisect(arguments) => bisect::run(&arguments, out),
        Command::Mutate(arguments) => mutate::run(&arguments, out),
        Command::Man(arguments) => man::run(&arguments, cli::command(), out),
        Command::Serve(arguments) => serve::run(&arguments, out),
        Command::Conform(arguments) => conform::run(&arguments, out),
        Command::Report(arguments) => report::run(&arguments, out),
        Command::Check(arguments) => check::run(&arguments, out),
        Command::CheckHistory(arguments) => check_history::run(&arguments, out),
        Command::Scenarios(arguments) => scenarios::run(&arguments, out),
        Command::Behaviours(arguments) => behaviours::run(&arguments, out),
        Command::Policies(arguments) => policies::run(&arguments, out),
        Command::Schema(arguments) => schema::run(&arguments, out),
        Command::Completions(arguments) => completions::run(&arguments, cli::command(), out),
    }
}
