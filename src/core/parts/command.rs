//! A subcommand of an optional part.

use clap::{ArgMatches, Args, Command};

use crate::exit::{Exit, Failure};
use crate::output::Output;

type MatchedCommand = dyn Fn(&ArgMatches, &mut Output) -> Result<Exit, Failure>;

/// The arguments and the function of a subcommand that the core lists.
pub struct PartCommand {
    pub(super) name: &'static str,
    augment: fn(Command) -> Command,
    run: Box<MatchedCommand>,
}

impl PartCommand {
    pub fn new<A: Args + 'static>(
        name: &'static str,
        run: fn(&A, &mut Output) -> Result<Exit, Failure>,
    ) -> PartCommand {
        let parse_and_run = move |matches: &ArgMatches, out: &mut Output| {
            let arguments = A::from_arg_matches(matches).map_err(Failure::usage)?;
            run(&arguments, out)
        };
        PartCommand {
            name,
            augment: A::augment_args,
            run: Box::new(parse_and_run),
        }
    }

    pub(super) fn add_arguments(&self, subcommand: Command) -> Command {
        // The comment on the type of the arguments must not replace the core's description.
        let about = subcommand.get_about().cloned().unwrap_or_default();
        (self.augment)(subcommand).about(about).long_about(None)
    }

    pub fn run(&self, matches: &ArgMatches, out: &mut Output) -> Result<Exit, Failure> {
        (self.run)(matches, out)
    }
}
