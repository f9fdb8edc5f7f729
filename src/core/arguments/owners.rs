//! `--fail-on`, which selects the findings that decide the exit code.

use clap::Args;
use rebound_sim::results::Owner;

use super::checks::one_of;

/// The owners whose findings fail a command.
#[derive(Args, Clone)]
pub struct FailOnArgument {
    /// Fail only for the findings of these owners, and for those whose owner is unknown
    #[arg(long, value_name = "OWNERS", value_delimiter = ',', value_parser = one_of(Owner::ALL, |owner| owner.name().into()))]
    fail_on: Option<Vec<Owner>>,
}

impl FailOnArgument {
    /// Returns `None` if the option was not given.
    pub fn owners(&self) -> Option<&[Owner]> {
        self.fail_on.as_deref()
    }
}
