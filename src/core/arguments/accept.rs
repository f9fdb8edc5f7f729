//! `--accept`, with which a test passes despite a failure that its user knows.

use clap::Args;
use rebound_trial::catalogue::TrialCommand;
use rebound_trial::judge::AcceptedFailure;

/// The option `--accept` of `test` and `merge`.
#[derive(Args)]
pub struct AcceptArgument {
    /// Let a test pass despite this failure, which the table still shows; repeatable
    #[arg(long, value_name = "FAILOVER[:CHECK[:REQUEST]]", value_delimiter = ',', value_parser = |text: &str| AcceptedFailure::parse(text, TrialCommand::Test))]
    pub accept: Vec<AcceptedFailure>,
}

impl AcceptArgument {
    pub fn is_given(&self) -> bool {
        !self.accept.is_empty()
    }
}
