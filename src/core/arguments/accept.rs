//! `--accept`, with which a test passes despite a failure that its user knows.

use clap::Args;
use rebound_trial::judge::TestAcceptance;

/// The option `--accept` of `test` and `merge`.
#[derive(Args)]
pub struct AcceptArgument {
    /// Let a test pass despite a failure, which the table still shows: duplicate-write:KEY,
    /// lost-write:KEY or lost-message:KEY in every failover, or FAILOVER, FAILOVER:CHECK or
    /// FAILOVER:CHECK:REQUEST; repeatable
    #[arg(long, value_name = "FAILURE", value_delimiter = ',')]
    pub accept: Vec<TestAcceptance>,
}

impl AcceptArgument {
    pub fn is_given(&self) -> bool {
        !self.accept.is_empty()
    }
}
