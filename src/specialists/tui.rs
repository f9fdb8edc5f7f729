//! `rebound tui`: steps through a run in a terminal, forward and back.

use clap::Args;
use rebound_cli::arguments::{SeededRunArguments, TimeWindowArguments};
use rebound_cli::commands::cause;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::Output;

use crate::viewer as tui;

/// Arguments of `rebound tui`.
#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    run: SeededRunArguments,
    /// Follow this client, such as app/3 [default: that of the most important finding]
    #[arg(long, value_name = "CLIENT")]
    client: Option<String>,
    #[command(flatten)]
    window: TimeWindowArguments,
    /// Mark the steps, losses and choices that `rebound cause` finds decisive
    #[arg(long)]
    cause: bool,
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    if out.json_wanted() {
        return Err(Failure::usage(
            "tui draws on a terminal and prints no JSON: rebound replay --state does",
        ));
    }
    let case = arguments.run.case()?;
    let case = out.with_spinner(&case.title(), || case.recorded())?;
    arguments.run.trace().verify(&case)?;
    let chosen = arguments.client.as_deref();
    let chosen = chosen.map(|client| case.names().client_named(client));
    let chosen = chosen.transpose().map_err(Failure::usage)?;
    let (from, until) = arguments.window.times()?;
    tui::check_terminal()?;
    let marks = if arguments.cause {
        cause::of(&case, out)?.marks()
    } else {
        Vec::new()
    };
    tui::open(&case, chosen, from..until, marks, out)
}
